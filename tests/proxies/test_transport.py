"""Which way requests take to a URL, and what they carry."""

import json
import urllib.request
from pathlib import Path
from typing import Any

import pytest
from silhouette_client import InvalidArgumentError, UnreachableError, connect

from readers import command, node_js, python
from servers import HERE, LISTED, PROXY, SERIES, URL, Provider, create_token, running, wait_for_page, wait_for_port

SITE = "https://lists.example:8443"
DEAD_PROXY = "http://10.1.0.1:1"


def take_requests() -> list[dict[str, Any]]:
    """Returns the calls that nginx has logged, and forgets them."""
    # Its only worker logs earlier requests before it answers this one.
    wait_for_page("http://lists.example/login/")
    log = Path("requests.log")
    requests = [json.loads(line) for line in log.read_text().splitlines()]
    log.write_text("")
    return [request for request in requests if "Retrieval" in request["path"]]


@pytest.mark.parametrize("url", [URL, URL.rstrip("/"), "https://lists.example:8412", "https://mirrors.example:7604"])
def test_one_url_serves_every_reader(provider: Provider, url: str) -> None:
    assert [reader(provider, url) for reader in (command, python, node_js)] == ["listed"] * 3


@pytest.mark.parametrize("mode", ["pir", "download"])
@pytest.mark.parametrize(("variable", "site"), [("https_proxy", SITE), ("HTTP_PROXY", "http://lists.example")])
def test_a_server_gets_neither_cookies_nor_the_credentials_for_the_proxy(
    provider: Provider, variable: str, site: str, mode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    take_requests()
    with monkeypatch.context() as patch:
        patch.setenv(variable, DEAD_PROXY)
        assert "the proxy cannot be reached" in python(provider, f"{site}/in-turn/", 1)
        patch.setenv(variable, PROXY.replace("-", "%2D"))
        with connect(f"{site}/in-turn/") as client:
            assert LISTED in client.series(SERIES, public_key=provider.public_key, mode=mode)
    assert {(request["cookie"], request["proxyCredentials"]) for request in take_requests()} == {("", "")}


def test_client_addresses_and_hosts_in_no_proxy_are_reached_directly(
    provider: Provider, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY"):
        monkeypatch.setenv(name, DEAD_PROXY)
    monkeypatch.setenv("NO_PROXY", "intranet.example, .lists.example")
    assert command(provider, URL) == "listed"
    monkeypatch.setenv("SILHOUETTECTL_CACERT", "certs/ca.crt")
    assert command(provider, "mirrors.example:7601") == "listed"


@pytest.mark.usefixtures("provider")
def test_a_token_goes_only_to_its_own_origin_and_never_in_plaintext() -> None:
    token = create_token("reader")
    take_requests()
    for path in ("moved", "elsewhere"):
        with connect(f"{SITE}/{path}/", token_file=token) as client:
            assert LISTED in client.series(SERIES)
    seen = {(request["host"], bool(request["token"])) for request in take_requests()}
    assert seen == {("lists.example", True), ("other.example", False)}
    with pytest.raises(InvalidArgumentError, match="use https"):
        connect("http://lists.example/in-turn/", token_file=token)


@pytest.mark.parametrize("path", ["queries-only", "few-downloads"])
def test_a_reader_queries_if_a_gateway_refuses_its_download(provider: Provider, path: str) -> None:
    take_requests()
    with connect(f"{SITE}/{path}/") as client:
        series = client.series(SERIES, public_key=provider.public_key)
        assert series.check([LISTED], exactly=100).results[0].verdict == "listed"
    assert any(request["path"].endswith("DownloadEncoding") for request in take_requests())


def test_a_reader_waits_as_long_as_retry_after_says(provider: Provider) -> None:
    take_requests()
    assert command(provider, f"{SITE}/strict/") == "listed"
    # A check has up to three calls. With the client's own pauses, each but the first would be refused five times.
    assert [request["status"] for request in take_requests()].count(429) <= 3


def test_retry_after_also_holds_up_later_lookups(provider: Provider) -> None:
    with connect(f"{SITE}/closed/", timeout=10) as client:
        for _ in range(3):
            take_requests()
            with pytest.raises(UnreachableError, match="429"):
                client.series(SERIES, public_key=provider.public_key).check([LISTED])
    assert take_requests() == []


@pytest.mark.usefixtures("provider")
def test_lookups_reuse_their_connections() -> None:
    take_requests()
    with connect(f"{SITE}/in-turn/") as client:
        assert all(LISTED in client.series(SERIES, mode="pir") for _ in range(50))
    # One is enough, unless a busy machine makes answers overdue.
    assert len({request["connection"] for request in take_requests()}) <= 20


def test_the_package_works_in_cloudflare_workers(provider: Provider) -> None:
    package = (HERE / "../../web").resolve()
    entry = Path(json.loads((package / "package.json").read_text())["exports"]["workerd"])
    Path("package").symlink_to(package / entry.parent)
    Path("worker.js").write_text(f"""
        import {{ connect }} from "./package/{entry.name}";
        export default {{
          async fetch() {{
            const client = await connect("http://lists.example/in-turn/");
            const series = client.series("{SERIES}", {{ publicKey: "{provider.public_key}" }});
            return Response.json(await series.has("{LISTED}"));
          }},
        }};
    """)
    kinds = {".js": "esModule", ".wasm": "wasm"}
    files = [Path("worker.js"), *(file for file in Path("package").iterdir() if file.suffix in kinds)]
    modules = ", ".join(f'(name = "{file}", {kinds[file.suffix]} = embed "{file}")' for file in files)
    Path("worker.capnp").write_text(f"""
        using Workerd = import "/workerd/workerd.capnp";
        const config :Workerd.Config = (
          services = [
            (name = "main", worker = (modules = [{modules}], compatibilityDate = "2026-01-01")),
            (name = "internet", network = (allow = ["private"])),
          ],
          sockets = [(name = "http", address = "127.0.0.1:8787", http = (), service = "main")],
        );
    """)
    with running(HERE / "node_modules/.bin/workerd", "serve", "worker.capnp"):
        wait_for_port("127.0.0.1:8787")
        assert [json.load(urllib.request.urlopen("http://127.0.0.1:8787")) for _ in range(6)] == [True] * 6
