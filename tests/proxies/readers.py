"""Three clients that check a listed key. Each returns its verdict, or its error followed by the reason in brackets."""

import subprocess

from silhouette_client import SilhouetteError, connect

from servers import HERE, LISTED, SERIES, Provider, run


def series_check(provider: Provider, endpoint: str, *flags: str) -> list[str]:
    key = f"--public-key={provider.public_key}"
    return ["silhouettectl", "series", "check", SERIES, LISTED, key, f"--endpoints={endpoint}", *flags]


def command(provider: Provider, endpoint: str, seconds: int = 30) -> str:
    words = series_check(provider, endpoint, "--quiet", f"--timeout={seconds}s")
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    return done.stdout.splitlines()[1].split()[0] if done.stdout else done.stderr.strip()


def python(provider: Provider, endpoint: str, seconds: int = 30) -> str:
    try:
        with connect(endpoint, timeout=seconds) as client:
            return client.series(SERIES, public_key=provider.public_key).check([LISTED]).results[0].verdict
    except SilhouetteError as error:
        return f"{error} [{error.reason}]"


def node_js(provider: Provider, endpoint: str, seconds: int = 30) -> str:
    return run(
        "node",
        "--no-warnings",
        "--use-env-proxy",
        HERE / "reader.js",
        endpoint,
        SERIES,
        provider.public_key,
        LISTED,
        str(seconds),
    )
