"""A reader with deadlines keeps getting verdicts through outages, forks and cancelled calls."""

import asyncio
import multiprocessing
import pickle
import threading
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import pytest

from forks import forked, run_forked
from nodes import running_node
from relay import Relay, running_relay
from silhouette_client import (
    CheckedKeys,
    Client,
    Listed,
    PossiblyOldWarning,
    RoundSpec,
    Series,
    SigningKey,
    SilhouetteWarning,
    TimedOutError,
    Unlisted,
    connect,
    connect_async,
)
from silhouette_client.node import free_addresses

SIGNER = SigningKey.generate()
ENTRIES = 200_000
LEAST_DOWNLOAD_BYTES = 10 * ENTRIES
"""The fingerprints alone. A query with its hint takes far less."""

POLL_SECONDS = 0.02
KEYS = ["a.example", "b.example"]
FIRST, SECOND = (Listed("a.example", ""), Unlisted()), (Unlisted(), Listed("b.example", ""))
LOOKUPS: list[Callable[[Series], object]] = [
    lambda series: "7" in series,
    lambda series: series.get("7"),
    lambda series: series.get_many(["7"]),
    lambda series: series.check(["7"]),
]


@pytest.fixture(scope="module")
def numbers(endpoint: str) -> str:
    """The name of a series whose download is much larger than a query."""
    with connect(endpoint) as client:
        client.series("back-end").publish_hashed(range(ENTRIES), keys="text", sign_with=SIGNER)
    return "back-end"


@pytest.fixture
def relay(endpoint: str) -> Iterator[Relay]:
    """A relay to the shared node."""
    with running_relay(endpoint) as relay:
        yield relay


def check_until(series: Series, holds: Callable[[CheckedKeys], bool]) -> CheckedKeys:
    """Checks the keys again and again. No check may fail meanwhile."""
    while not holds(checked := series.check(KEYS)):
        threading.Event().wait(POLL_SECONDS)
    return checked


@pytest.mark.parametrize("look_up", LOOKUPS)
def test_the_mode_of_a_series_applies_to_every_lookup_also_after_pickling(
    relay: Relay, numbers: str, look_up: Callable[[Series], object]
) -> None:
    with connect(relay.endpoint, discover_members=False) as client:
        copy = pickle.loads(pickle.dumps(client.series(numbers, public_key=SIGNER.public_key, mode="download")))
    with copy.client:
        look_up(copy)
    assert relay.down.carried_bytes > LEAST_DOWNLOAD_BYTES


def test_copies_of_a_client_download_a_round_once_even_if_each_is_closed(relay: Relay, client: Client) -> None:
    round = client.exchange(
        "for-tasks", RoundSpec(workers=1, value_type=int), "w0", {key: key for key in range(50_000)}
    )
    with connect(relay.endpoint, discover_members=False) as original:
        pickled = pickle.dumps(original)
    totals = []
    for key in range(5):
        with pickle.loads(pickled) as copy:
            assert copy.get_many(round, [key], mode="download") == [key]
        totals.append(relay.down.carried_bytes)
    assert totals[-1] < 1.1 * totals[0]


def test_the_mode_of_a_call_wins(relay: Relay, numbers: str) -> None:
    with connect(relay.endpoint, discover_members=False) as client:
        series = client.series(numbers, public_key=SIGNER.public_key, mode="download")
        assert series.get_many(["7"], mode="pir").values == [""]
        assert series.check(["7"], mode="auto").results == (Listed("7", ""),)
    assert relay.down.carried_bytes < LEAST_DOWNLOAD_BYTES


def test_the_deadline_ends_every_lookup_also_after_pickling(relay: Relay, numbers: str) -> None:
    relay.down.hold_after(0)
    # Without the deadline, these lookups would outlast the test's time limit.
    with connect(relay.endpoint, discover_members=False, timeout=3600) as client:
        copy = pickle.loads(pickle.dumps(client.series(numbers, public_key=SIGNER.public_key, deadline=0.05)))
    with copy.client:
        for look_up in LOOKUPS:
            with pytest.raises(TimedOutError) as raised:
                look_up(copy)
            assert (raised.value.reason, raised.value.is_retryable) == ("TIMED_OUT", True)
        relay.down.release()
        assert "7" in copy.client.series(numbers)


def test_an_awaited_lookup_has_the_deadline_too(relay: Relay, numbers: str) -> None:
    async def contains() -> bool:
        async with connect_async(relay.endpoint, discover_members=False, timeout=3600) as client:
            return await client.series(numbers, public_key=SIGNER.public_key, deadline=0.05).contains("7")

    relay.down.hold_after(0)
    with pytest.raises(TimedOutError):
        asyncio.run(contains())


@pytest.mark.parametrize("options", [{"mode": "copy"}, {"deadline": 0}, {"deadline": -1}, {"refresh": float("nan")}])
def test_a_wrong_option_is_reported_where_it_is_given(client: Client, options: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=next(iter(options))):
        client.series("any", **options)


def test_cancelling_a_lookup_does_not_restart_its_download(relay: Relay, numbers: str) -> None:
    async def download(is_cancelled: bool) -> int:
        before = relay.down.carried_bytes
        async with connect_async(relay.endpoint, discover_members=False) as client:
            series = client.series(numbers, public_key=SIGNER.public_key, mode="download")
            if is_cancelled:
                relay.down.hold_after(LEAST_DOWNLOAD_BYTES)
                lookup = asyncio.create_task(series.contains("7"))
                await asyncio.to_thread(relay.down.is_holding.wait)
                lookup.cancel()
                with pytest.raises(asyncio.CancelledError):
                    await lookup
                relay.down.release()
            assert await series.contains("7")
        return relay.down.carried_bytes - before

    assert asyncio.run(download(is_cancelled=True)) < 1.1 * asyncio.run(download(is_cancelled=False))


def test_the_cache_keeps_only_what_fits(relay: Relay, client: Client, numbers: str) -> None:
    client.series("back-end-other").publish_hashed(["7"], keys="text")

    def downloads_again(cache_bytes: int) -> bool:
        with connect(relay.endpoint, discover_members=False, cache_bytes=cache_bytes) as reader:
            assert all("7" in reader.series(name, mode="download") for name in (numbers, "back-end-other"))
            before = relay.down.carried_bytes
            assert "7" in reader.series(numbers, mode="download")
            return relay.down.carried_bytes - before > LEAST_DOWNLOAD_BYTES

    assert not downloads_again(100_000_000)
    with pytest.warns(SilhouetteWarning, match="cache_bytes"):
        assert downloads_again(1_000_000)
    with pytest.raises(ValueError, match="cache_bytes"):
        connect(cache_bytes=-1)


def test_with_refresh_lookups_send_nothing_also_after_pickling(relay: Relay, numbers: str) -> None:
    with connect(relay.endpoint, discover_members=False) as client:
        copy = pickle.loads(
            pickle.dumps(client.series(numbers, public_key=SIGNER.public_key, refresh=3600, deadline=60))
        )
    with copy.client:
        assert "7" in copy
        relay.down.hold_after(0)
        before = relay.up.carried_bytes
        for look_up in LOOKUPS * 100:
            look_up(copy)
        assert not copy.check(["7"]).possibly_old
        # Acknowledgements of the download may still be on their way, but 400 calls would take much more.
        assert relay.up.carried_bytes - before < 2_000


def test_in_an_outage_a_verified_download_answers_with_the_mark(tmp_path: Path) -> None:
    key, addresses = SigningKey.generate(), free_addresses(3)
    with connect(addresses[0]) as client:
        series = client.series("outage", public_key=key.public_key, mode="download")
        with running_node(tmp_path, "--dev", addresses=addresses):
            series.publish_hashed(["a.example"], keys="domain", sign_with=key)
            assert not series.check(KEYS).possibly_old
        checked = series.check(KEYS)
        assert (checked.results, checked.possibly_old, checked.verified) == (FIRST, True, True)
        with pytest.warns(PossiblyOldWarning, match="outage/1"):
            assert "a.example" in series
        with running_node(tmp_path, "--dev", addresses=addresses):
            assert check_until(series, lambda checked: not checked.possibly_old).results == FIRST


def follow_in_child(series: Series, parent: Connection) -> None:
    parent.send(series.check(KEYS))
    parent.send(check_until(series, lambda checked: checked.round_id == "forked/2" and not checked.possibly_old))


def test_a_forked_process_answers_from_the_inherited_copy_and_refreshes_it(tmp_path: Path) -> None:
    key, addresses = SigningKey.generate(), free_addresses(3)
    with connect(addresses[0]) as client:
        series = client.series("forked", public_key=key.public_key, refresh=0.1)
        with running_node(tmp_path, "--dev", addresses=addresses):
            series.publish_hashed(["a.example"], keys="domain", sign_with=key)
            assert series.check(KEYS).results == FIRST

        from_child, to_parent = multiprocessing.Pipe(duplex=False)
        with from_child, forked(follow_in_child, series, to_parent):
            # A child that fails then ends the waits for its messages.
            to_parent.close()
            inherited = from_child.recv()
            assert (inherited.results, inherited.verified) == (FIRST, True)
            assert check_until(series, lambda checked: checked.possibly_old).results == FIRST
            with running_node(tmp_path, "--dev", addresses=addresses), connect(addresses[0]) as publisher:
                publisher.series("forked").publish_hashed(["b.example"], keys="domain", sign_with=key)
                assert from_child.recv().results == SECOND
                assert check_until(series, lambda checked: checked.round_id == "forked/2").results == SECOND


def test_a_forked_process_that_only_closes_the_client_leaves_the_parent_alone(client: Client, numbers: str) -> None:
    series = client.series(numbers, public_key=SIGNER.public_key, refresh=0.1)
    assert "7" in series
    run_forked(client.close)
    assert series.check(["7"]).results == (Listed("7", ""),)
