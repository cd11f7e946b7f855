"""Readers at a URL, with real proxies. `make ci-extras PARTS=proxies` runs these tests in their own namespaces."""

import contextlib
import os
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from servers import BLACK_HOLE, HERE, HOSTS, MIRRORS, PROXY_ADDRESS, Provider, run, running, wait_for_port

# The namespace `office` has no route, so it reaches only the proxy's address.
NETWORK = f"""
link set lo up
address add 10.0.0.10 dev lo
address add {MIRRORS[0]} dev lo
address add {MIRRORS[1]} dev lo
netns add office
link add proxy type veth peer name uplink netns office
address add 10.1.0.1/24 dev proxy
link set proxy up
neighbour add {BLACK_HOLE} lladdr 02:00:00:00:00:99 dev proxy
"""
OFFICE = """
link set lo up
address add 10.1.0.2/24 dev uplink
link set uplink up
"""


@pytest.fixture(scope="session", autouse=True)
def hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Sets up the network with its forward proxy, and returns the file that stands in for /etc/hosts."""
    if os.getpid() != 1 or run("ip", "link", "show", "up"):
        pytest.exit("these tests change the network, so they need namespaces; run make ci-extras PARTS=proxies")
    for name in [name for name in os.environ if name.lower().endswith("_proxy") or name.startswith("SILHOUETTECTL_")]:
        del os.environ[name]
    file = tmp_path_factory.mktemp("network") / "hosts"
    file.write_text(HOSTS)
    run("mount", "--bind", file, "/etc/hosts")
    # The resolver would otherwise put a name's local addresses first.
    file.with_name("gai.conf").write_text(f"precedence ::ffff:{BLACK_HOLE}/128 100\n")
    run("mount", "--bind", file.with_name("gai.conf"), "/etc/gai.conf")
    run("mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/run/netns")
    run("ip", "-batch", "-", text=NETWORK)
    run("ip", "-netns", "office", "-batch", "-", text=OFFICE)
    # Like a paused server, this port takes connections and never answers.
    with running("tinyproxy", "-d", "-c", HERE / "tinyproxy.conf"), socket.create_server(("lists.example", 8009)):
        wait_for_port(PROXY_ADDRESS)
        yield file


@pytest.fixture(scope="module")
def provider(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Provider]:
    """A provider whose CA the system trusts. With the parameter `released`, it runs the last release."""
    is_released = getattr(request, "param", None) == "released"
    server = f"{os.environ['RELEASED_PROGRAMS']}/silhouette-server" if is_released else "silhouette-server"
    folder = tmp_path_factory.mktemp("provider")
    with pytest.MonkeyPatch.context() as patch, contextlib.ExitStack() as stack:
        patch.chdir(folder)
        patch.delenv("SSL_CERT_DIR", raising=False)
        for name in ("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"):
            patch.setenv(name, str(folder / "certs/ca.crt"))
        yield Provider(stack, server)
