"""The command line and Python treat the same bad input alike."""

import io
import subprocess
import threading
import uuid
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener

import pytest

from nodes import PROGRAMS
from silhouette_client import Client, SigningKey, SilhouetteError, SilhouetteWarning, Source

ERROR_PAGE = "<html>\n<head>\n</head>\n<body>\nDown\n</body>\n</html>\n"


def names(prefix: str, count: int) -> str:
    return "".join(f"{prefix}{number}.example\n" for number in range(count))


def ranges(last_row: str = "") -> str:
    return "range,owner\n" + "".join(f"10.0.{number}.0/25,x\n" for number in range(200)) + last_row


@dataclass(frozen=True)
class Case:
    """Two publications of files by name. Names with `allow` are allowlists, and those with `web` are downloaded."""

    before: dict[str, str]
    after: dict[str, str]
    message: str
    refused_by: tuple[str, ...] = ()
    options: dict[str, Any] = field(default_factory=lambda: {"keys": "domain"})


BOTH = ("command line", "Python")
LONG = {"long": names("a", 3_000)}
TABLE = {"keys": "ip", "column": "range,owner"}

CASES = {
    "an error page as an unhashed list": Case({"web": "a\n"}, {"web": ERROR_PAGE}, "is an HTML page", BOTH, {}),
    "an error page as a hashed list": Case(LONG, {"web": ERROR_PAGE}, "is an HTML page", BOTH),
    "a hosts file as an unhashed list": Case(
        {"list": "a\n"}, {"list": "0.0.0.0 a.example\n"}, "looks like a hosts file", BOTH, {}
    ),
    "a notice as an unhashed list": Case({"web": names("a", 200)}, {"web": "limit\n"}, "sent a notice", BOTH, {}),
    "a list that has halved": Case(LONG, {"long": names("a", 1_200)}, "cut off", BOTH),
    "an empty downloaded allowlist": Case(LONG, {**LONG, "web-allow": ""}, "download may have failed", BOTH[:1]),
    "an empty allowlist of the owner": Case(LONG, {**LONG, "allow": ""}, ""),
    "an allowlist that has halved": Case(
        {**LONG, "allow": names("b", 400)}, {**LONG, "allow": "@@||a1.example^\n"}, "from about 400 entries to 1"
    ),
    "allowlists in another order": Case(
        {**LONG, "allow-1": names("b", 900), "allow-2": names("c", 300)},
        {**LONG, "allow-2": names("c", 300), "allow-1": names("b", 900)},
        "",
    ),
    "a source that has halved": Case(
        {**LONG, "b": names("b", 500)}, {**LONG, "b": names("b", 5)}, "had about 500", BOTH
    ),
    "a small source that has halved": Case(
        {**LONG, "b": names("b", 150)}, {**LONG, "b": names("b", 60)}, "had about 150"
    ),
    "a source that has halved under a new path": Case(
        {**LONG, "monday": names("b", 500), "allow": names("c", 400)},
        {**LONG, "tuesday": names("b", 5), "allow": names("c", 400)},
        "the source in its place had about 500",
    ),
    "a whole source under a new path": Case({**LONG, "b": names("b", 500)}, {**LONG, "c": names("b", 500)}, ""),
    "an exception for the entry of another source": Case(
        {**LONG, "feed": "b.example\n"}, {**LONG, "feed": "b.example\n@@||a1.example^\n"}, "the rule is in feed"
    ),
    "a further source": Case({**LONG, "b": "b.example\n"}, {**LONG, "b": "b.example\n", "c": "c.example\n"}, ""),
    "sources that cannot be paired": Case(
        {**LONG, "b": "b.example\n", "c": "c.example\n"}, {**LONG, "d": "d.example\n"}, "was not compared"
    ),
    "a row that multiplies the cost": Case(
        {"table": ranges()},
        {"table": ranges(f"11.1.0.1-11.1.255.254,{'x' * 400}\n")},
        "the largest entry is 11.1.0.1-11.1.255.254",
        options=TABLE,
    ),
    "a row that no bucket can hold": Case(
        {"table": ranges()},
        {"table": ranges(f"11.1.0.1-11.1.255.254,{'x' * 2_200}\n")},
        "The largest entry is 11.1.0.1-11.1.255.254",
        BOTH,
        TABLE,
    ),
}


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The URL of a web server for the working directory."""
    monkeypatch.chdir(tmp_path)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


def by_command_line(endpoint: str, site: str, series: str, files: list[str], options: dict[str, Any]) -> str:
    """Publishes, and returns the warnings and the error."""
    command = [PROGRAMS / "silhouettectl", "series", "publish", series, "--endpoints", endpoint]
    for name in files:
        command += ["--allow" if "allow" in name else "--from", site + name if "web" in name else name]
    command += [f"--{flag}={value}" for flag, value in options.items()]
    lines = subprocess.run(command, env={}, capture_output=True, text=True, check=False).stderr.splitlines()
    return "\n".join(line for line in lines if line.startswith(("warning", "error")))


def by_python(client: Client, site: str, series: str, files: list[str], options: dict[str, Any]) -> str:
    """Publishes, and returns the warnings and the error."""
    download = build_opener(ProxyHandler({})).open
    with ExitStack() as stack, warnings.catch_warnings(record=True, action="always") as caught:
        opened = {
            name: stack.enter_context(download(site + name) if "web" in name else io.BytesIO(Path(name).read_bytes()))
            for name in files
        }
        try:
            if options:
                inputs = [Source(file, name=name, column=options.get("column")) for name, file in opened.items()]
                allow = [each for each in inputs if "allow" in str(each.name)]
                sources = [each for each in inputs if each not in allow]
                client.series(series).publish_hashed(sources, keys=options["keys"], allow=allow)
            else:
                client.series(series).publish_keys(opened[files[0]], downloaded="web" in files[0])
        except SilhouetteError as error:
            return str(error)
        return "\n".join(str(each.message) for each in caught)


@pytest.mark.parametrize("publisher", BOTH)
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_each_publisher_has_the_same_guards(
    case: Case, publisher: str, client: Client, endpoint: str, site: str
) -> None:
    run: Callable[..., str] = (
        partial(by_python, client) if publisher == "Python" else partial(by_command_line, endpoint)
    )
    series = client.series(f"guards-{uuid.uuid4()}")

    def publish(files: dict[str, str]) -> str:
        for name, content in files.items():
            Path(name).write_text(content)
        return run(site, series.name, list(files), case.options)

    assert publish(case.before) == ""
    said = publish(case.after)
    assert case.message in said if case.message else said == ""
    assert series.rounds()[-1].id == f"{series.name}/{1 if publisher in case.refused_by else 2}"
    series.delete()


def test_a_series_warns_if_it_would_refuse_what_it_publishes(client: Client) -> None:
    ours, other, entries = SigningKey.generate(), SigningKey.generate(), ["a.example"]
    series = partial(client.series, public_key=ours.public_key)
    series("own-key").publish_hashed(entries, keys="domain", sign_with=ours)
    with pytest.warns(SilhouetteWarning, match=f"will refuse the new list.*{other.public_key}"):
        series("foreign-key").publish_hashed(entries, keys="domain", sign_with=other)
    with pytest.warns(SilhouetteWarning, match="will refuse the new list, which is not signed"):
        series("without-key").publish_hashed(entries, keys="domain")
    with pytest.warns(SilhouetteWarning, match="will refuse the new list, which is not signed"):
        series("without-hashes").publish_keys(entries)


def test_a_minimum_of_keys_does_not_let_a_downloaded_error_page_through(client: Client) -> None:
    with pytest.raises(SilhouetteError, match="is an HTML page"):
        client.series("page").publish_keys(io.StringIO(ERROR_PAGE), downloaded=True, min_keys=5)


def test_an_empty_download_of_allowed_keys_gets_a_warning_even_if_it_is_not_a_file(client: Client) -> None:
    with pytest.warns(SilhouetteWarning, match="allowlist 1: it is empty"):
        client.series("no-keys").publish_hashed(["a.example"], keys="domain", allow=Source([], downloaded=True))


def test_a_url_in_place_of_a_path_gets_advice(client: Client) -> None:
    with pytest.raises(FileNotFoundError, match="urlopen"):
        client.series("by-url").publish_hashed("https://feeds.example/hosts.txt", keys="domain")
