"""Readers keep getting verdicts while servers, addresses and resolvers fail."""

import contextlib
import functools
import itertools
import os
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from silhouette_client import Series, TimedOutError, UnreachableError, connect

from readers import command
from servers import BLACK_HOLE, HERE, HOSTS, LISTED, MIRRORS, PROXY, SERIES, URL, Provider, paused, wait_until

NAMES = ["mirrors.example:7601", "https://mirrors.example:7604/"]


@pytest.fixture(autouse=True)
def restore_hosts(hosts: Path) -> Iterator[None]:
    yield
    hosts.write_text(HOSTS)


@pytest.mark.parametrize("endpoint", [*NAMES, "https://lists.example:8443/in-turn/"])
def test_a_paused_mirror_costs_no_lookup(provider: Provider, endpoint: str) -> None:
    with connect(endpoint, system_ca=True) as client:
        series = client.series(SERIES, public_key=provider.public_key, mode="pir")
        for mirror in provider.mirrors:
            with paused(mirror):
                assert all(LISTED in series for _ in range(4))


@pytest.mark.parametrize("endpoint", NAMES)
def test_a_reader_leaves_a_paused_mirror_even_if_an_outage_has_used_up_its_second_attempts(
    provider: Provider, endpoint: str
) -> None:
    def succeeds(series: Series) -> bool:
        with contextlib.suppress(TimedOutError, UnreachableError):
            return LISTED in series
        return False

    for stays_paused, resumes in itertools.permutations(provider.mirrors):
        with connect(endpoint, system_ca=True) as client:
            assert LISTED in client.series(SERIES, mode="pir")
            series = client.series(SERIES, mode="pir", deadline=2)
            with paused(stays_paused):
                with paused(resumes):
                    assert not succeeds(series)
                wait_until(functools.partial(succeeds, series))


@pytest.mark.parametrize("endpoint", NAMES)
def test_an_address_that_drops_packets_is_passed_over(
    provider: Provider, endpoint: str, hosts: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts.write_text(f"{BLACK_HOLE} mirrors.example\n{MIRRORS[0]} mirrors.example\n")
    assert socket.getaddrinfo("mirrors.example", 1)[0][4][0] == BLACK_HOLE, "the resolver has changed the order"
    monkeypatch.setenv("SILHOUETTECTL_SYSTEM_CA", "true")
    assert command(provider, endpoint) == "listed"


@pytest.mark.parametrize("endpoint", NAMES)
def test_new_connections_use_the_last_addresses_while_the_name_does_not_resolve(
    provider: Provider, endpoint: str, hosts: Path
) -> None:
    with connect(endpoint, system_ca=True) as client:
        series = client.series(SERIES, mode="pir")
        assert LISTED in series
        hosts.write_text("")
        for mirror in provider.mirrors:
            with paused(mirror):
                assert LISTED in series


@pytest.mark.timeout(900)
@pytest.mark.parametrize("provider", ["current", "released"], indirect=True)
def test_readers_behind_a_proxy_get_every_verdict_while_the_provider_changes(provider: Provider) -> None:
    in_office = ["ip", "netns", "exec", "office"]
    without_proxy = subprocess.run([*in_office, "curl", "--silent", URL], check=False)
    assert without_proxy.returncode == 7, "the office has another way out"

    end = time.monotonic() + (600 if os.environ.get("SILHOUETTE_SOAK") else 0)
    words = [
        *in_office,
        "env",
        f"HTTPS_PROXY={PROXY}",
        sys.executable,
        HERE / "office.py",
        URL,
        SERIES,
        provider.public_key,
    ]
    checks: Counter[str] = Counter()
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as office:

        def all_read_the_newest_list() -> None:
            missing = Counter(agent=2, python=2, command=2)
            while +missing:
                reader, outcome = office.stdout.readline().strip().split(" ", 1)
                assert outcome.isdigit(), f"{reader}, after {checks}: {outcome}"
                checks[reader] += 1
                missing[reader] -= int(outcome) == provider.lists

        all_read_the_newest_list()
        while provider.lists == 1 or time.monotonic() < end:
            for mirror in provider.mirrors:
                with paused(mirror):
                    provider.publish()
                    all_read_the_newest_list()
                    provider.nginx.send_signal(signal.SIGHUP)
                    all_read_the_newest_list()
                all_read_the_newest_list()
        office.communicate()
    print(f"{provider.lists} lists, {dict(checks)}")
