"""What workers do with the client."""

import asyncio
import os
import pickle
import pty
import signal
import subprocess
import sys
import termios
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import silhouette_graph
from forks import run_forked
from nodes import PROGRAMS, running_node
from silhouette_client import (
    AsyncClient,
    Client,
    Published,
    RefusedError,
    Round,
    RoundGoneError,
    RoundSpec,
    SilhouetteError,
    TimedOutError,
    UnreachableError,
    connect,
    connect_async,
)
from silhouette_client._values import Pairs, Value
from silhouette_client.node import free_addresses


def publish_alone(client: Client, id: str, pairs: Pairs, value_type: type[Value] | None = None) -> Round:
    """Publishes as the only worker of a new round, and waits until that is ready."""
    round = client.start_round(id, RoundSpec(workers=1, value_type=value_type))
    client.publish(round, "worker-0", pairs)
    return client.wait(round)


def test_a_small_node_refuses_a_bound_that_it_cannot_keep_and_takes_a_round_without_one(tmp_path: Path) -> None:
    configuration = tmp_path / "node.yaml"
    configuration.write_text(f"memory: {{budget_bytes: {64 << 20}}}")
    with running_node(tmp_path, "--dev", "--config", str(configuration)) as address, connect(address) as client:
        with pytest.raises(RefusedError) as refused:
            client.start_round("small", RoundSpec(workers=1, max_pairs=1_000_000))
        assert refused.value.reason == "MEMORY_BUDGET_EXCEEDED"
        assert 0 < client.start_round("small", RoundSpec(workers=1)).reserved_bytes < 64 << 20


def test_a_round_is_described_as_it_goes_on(client: Client) -> None:
    spec = RoundSpec(workers=("a", "b"), max_pairs=100, deadline=600.0, on_deadline="seal", retention=60.0)
    started = client.start_round("described", spec)
    assert client.start_round("described", spec).uid == started.uid
    assert (started.phase, started.spec, started.workers) == ("open", spec, ())
    client.publish("described", "a", {"key": "1"})
    assert client.get_round(started).workers == ("a",)
    sealed = client.seal_round(started)
    assert sealed.phase in ("sealed", "ready")
    ready = client.wait("described")
    assert (ready.phase, ready.workers_published, ready.workers_expected) == ("ready", 1, 2)
    assert "described" in [round.id for round in client.list_rounds()]
    client.delete_round(started)
    assert "described" not in [round.id for round in client.list_rounds()]
    with pytest.raises(RoundGoneError):
        client.wait(started)


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("bytes", [b"", b"\x00\xff"]),
        ("str", ["", "größe"]),
        ("int", [-(2**63), 2**63 - 1]),
        ("float", [0.1, float("-inf")]),
    ],
)
def test_values_come_back_as_they_were(client: Client, name: str, values: list[Value]) -> None:
    round = publish_alone(client, f"values/{name}", dict(enumerate(values)), type(values[0]))
    assert client.get_many(round, [0, 1, 2], type(values[0])) == [*values, None]


def test_a_plain_round_is_read_like_any_other(client: Client) -> None:
    round = client.start_round("plain", RoundSpec(workers=1, value_type=int, plain=True))
    client.publish(round, "worker-0", {"a": 1, "b": 2})
    assert client.wait(round).spec.plain
    assert client.get_many(round, ["b", "absent"], int) == [2, None]


def test_keys_are_the_same_in_every_form(client: Client) -> None:
    round = publish_alone(client, "keys", {np.int32(7): 1, "größe": 2, b"\xff": 3}, int)
    assert client.get_many(round, [7, "7", b"7", np.uint8(7), "größe", b"\xff"], int) == [1, 1, 1, 1, 2, 3]


def test_numbers_are_what_the_command_line_reads(client: Client, endpoint: str) -> None:
    publish_alone(client, "numbers", {"third": 1 / 3}, float)
    command = [PROGRAMS / "silhouettectl", "--endpoints", endpoint, "round", "get", "numbers", "third"]
    shown = subprocess.run([*command, "--value-type", "f64"], check=True, capture_output=True, text=True).stdout
    assert str(1 / 3) in shown


def test_numbers_of_one_publication_have_one_type(client: Client) -> None:
    client.start_round("mixed", RoundSpec(workers=1, value_type=float))
    with pytest.raises(TypeError, match="value_type") as caught:
        client.publish("mixed", "worker-0", {"a": 1, "b": 0.5})
    assert caught.value.__notes__ == ["at position 1"]
    client.publish("mixed", "worker-0", {"a": 1, "b": 0.5}, value_type=float)
    assert client.get_many(client.wait("mixed"), ["a", "b"], float) == [1.0, 0.5]


def test_what_is_no_key_or_value_is_refused_before_anything_is_sent(client: Client) -> None:
    client.start_round("refused", RoundSpec(workers=1))
    for pairs in ({"a": None}, {"a": [1]}, {1.5: 1}, {None: 1}, {"a": 2**63}, ["abc"], [("a",)], 7):
        with pytest.raises((TypeError, ValueError, OverflowError)):
            client.publish("refused", "worker-0", pairs)  # type: ignore[arg-type]
    assert client.get_round("refused").workers == ()


@pytest.mark.parametrize("dtype", ["int64", "uint64", "float64", "int16", "float32"])
def test_arrays_go_in_and_out(client: Client, dtype: str) -> None:
    keys, values = np.arange(1000), np.linspace(0, 30_000, 1000).astype(dtype)
    round = client.start_round(f"arrays/{dtype}", RoundSpec(workers=1, value_type=np.dtype(dtype)))
    client.publish_array(round, "worker-0", keys, values)
    found = client.get_array(client.wait(round), np.array([[0, 999], [1000, 500]]), dtype)
    assert found.dtype == dtype
    assert found.mask.tolist() == [[False, False], [True, False]]
    assert found.compressed().tolist() == values[[0, 999, 500]].tolist()


def test_keys_in_a_list_stay_whole(client: Client) -> None:
    round, keys = client.start_round("whole-keys", RoundSpec(workers=1, value_type=int)), [b"a\0", b"a", b"b\0\0"]
    with pytest.raises(TypeError, match="not float"):
        client.publish_array(round, "w0", ["a", np.nan], [1, 2])  # type: ignore[arg-type]
    client.publish_array(round, "w0", keys, [1, 2, 3])
    assert client.get_many(client.wait(round), [*keys, b"b"]) == [1, 2, 3, None]
    assert client.get_array(round, keys).tolist() == [1, 2, 3]


def test_masked_elements_are_not_published(client: Client) -> None:
    round = client.start_round("masked", RoundSpec(workers=1, value_type=float))
    client.publish(round, "w0", zip("abc", np.ma.array([1.5, 2.5, 3.5], mask=[False, True, False]), strict=True))
    assert client.get_many(client.wait(round), ["a", "b", "c"]) == [1.5, None, 3.5]


def test_an_int_is_not_rounded_to_a_float(client: Client) -> None:
    round = client.start_round("inexact", RoundSpec(workers=1, value_type=float))
    for number in (2**53 + 1, np.int64(2**53 + 1)):
        with pytest.raises(ValueError, match="too many digits"):
            client.publish(round, "w0", {"a": number}, value_type=float)
        with pytest.raises(ValueError, match="too many digits"):
            client.publish_array(round, "w0", ["a", "b"], [number, 0.5])  # type: ignore[arg-type]
    client.publish_array(round, "w0", ["a", "b"], [2**53, 0.5])
    assert client.get_many(client.wait(round), ["a", "b"]) == [2.0**53, 0.5]


def test_a_data_frame_is_not_taken_for_keys(client: Client) -> None:
    round, table = publish_alone(client, "frame", {"name": "a column"}), pd.DataFrame({"name": ["a"]})
    with pytest.raises(TypeError, match="not a table"):
        client.get_many(round, table, str)
    with pytest.raises(TypeError, match="not a table"):
        client.get_array(round, table, int)


def test_a_round_that_records_its_type_gives_values_back_in_it(client: Client) -> None:
    spec = RoundSpec(workers=2, value_type=int, retention=60.0)
    round = client.start_round("typed", spec)
    assert (round.spec, spec.value_type, spec.fixed_value_bytes) == (spec, "i64", 8)
    with pytest.raises(ValueError, match="i64"):
        client.publish(round, "a", {"half": 0.5})
    client.publish_array("typed", "a", [1, 2, 3], np.ma.array([3.0, np.nan, 4.0], mask=[False, True, False]))
    client.publish(round, "b", {4: 2**62 + 1})
    client.wait(round)
    found = client.get_array("typed", [1, 2, 3, 4])
    assert (found.dtype, found.tolist()) == ("int64", [3, None, 4, 2**62 + 1])
    assert (client.get("typed", 1), client.get_array(round, [1], float).tolist()) == (3, [3.0])
    with pytest.raises(ValueError, match="i64"):
        client.get(round, 1, str)


def test_numbers_need_a_round_that_records_their_type(client: Client) -> None:
    round = client.start_round("untyped-numbers", RoundSpec(workers=2))
    for number in (3, 0.5):
        with pytest.raises(ValueError, match="add value_type=int or value_type=float"):
            client.publish(round, "a", {"key": number})
        with pytest.raises(ValueError, match="add value_type=int or value_type=float"):
            client.publish_array(round, "a", ["key"], [number])
    assert client.get_round(round).workers == ()


def test_numbers_that_numpy_would_round_stay_exact_or_are_refused(client: Client) -> None:
    rows = client.start_round("large-rows", RoundSpec(workers=2, value_type=np.dtype((np.uint64, 2))))
    client.publish_array(rows, "a", ["a", b"\xff"], [[2**63 + 1, 1], [2**53 + 1, 2.0]])  # type: ignore[arg-type]
    client.publish_array(rows, "b", ["b"], pd.DataFrame({"x": [2**53 + 1], "y": [2.0]}))
    found = client.get_array(client.wait(rows), ["a", b"\xff", "b"])  # type: ignore[arg-type]
    assert found.tolist() == [[2**63 + 1, 1], [2**53 + 1, 2], [2**53 + 1, 2]]

    single = client.start_round("nullable", RoundSpec(workers=1, value_type=int))
    with pytest.raises(TypeError, match="not a table"):
        client.publish(single, "a", pd.DataFrame({"rank": [1]}, index=["a"]))
    client.publish_array(single, "a", [1, 2], pd.Series([2**53 + 1, None], dtype="Int64"))
    assert client.get_many(client.wait(single), [1, 2]) == [2**53 + 1, None]


def test_rows_of_numbers_go_in_and_out(client: Client) -> None:
    row = np.dtype((np.float32, 3))
    round = client.start_round("rows", RoundSpec(workers=2, value_type=row))
    rows = np.ma.array([[0.1, np.nan, 0], [1, 2, 3], [4, 5, 6]], np.float32, mask=[[0, 0, 0], [0, 1, 0], [0, 0, 0]])
    with pytest.raises(ValueError, match="would change them"):
        client.publish_array(round, "a", ["x"], [[0.1, 2, 3]])
    with pytest.raises(ValueError, match=r"the round's rows \(3,\), but values \(1, 2\)"):
        client.publish_array(round, "a", ["x"], [[1, 2]])
    client.publish_array(round, "a", ["x", "y", "z"], rows)
    client.publish_array(round, "b", [7], np.array([[7, 8, 9]], ">i8"))
    found = client.get_array(client.wait(round), [["x", "y"], ["z", 7]])
    assert (found.dtype, found.shape, found[0, 0].tobytes()) == (np.float32, (2, 2, 3), rows[0].tobytes())
    assert found.reshape(4, 3)[1:].tolist() == [[None] * 3, [4, 5, 6], [7, 8, 9]]
    assert [client.get_array("rows", ["z"], dtype).tolist() for dtype in (row, None)] == [[[4, 5, 6]]] * 2
    for name, dtype in [("rows", np.dtype((np.float64, 3))), (round, np.dtype((np.int32, 3)))]:
        with pytest.raises((TypeError, ValueError), match="rows"):
            client.get_array(name, ["z"], dtype)


def test_rows_are_not_published_as_single_numbers(client: Client) -> None:
    round = client.start_round("not-rows", RoundSpec(workers=1, value_type=float))
    with pytest.raises(ValueError, match="rows need a round for them"):
        client.publish_array(round, "a", ["x"], np.ones((1, 2), np.float32))


def test_other_rounds_do_not_guess_their_type(client: Client) -> None:
    round = publish_alone(client, "untyped", {"a": (3).to_bytes(8, "little")})
    with pytest.raises(TypeError, match="dtype"):
        client.get_array(round, ["a"])
    assert client.get_array(round, ["a"], int).tolist() == [3]
    with pytest.raises(TypeError, match="value_type"):
        client.get(round, "a")
    with pytest.raises(TypeError, match="use get"):
        client.get_many(round, "ab", int)


def test_absent_keys_may_be_left_undefined(client: Client) -> None:
    spec = RoundSpec(workers=1, fixed_value_bytes=2, absent_keys="undefined")
    assert client.start_round("short", spec).spec.absent_keys == "undefined"


def test_large_unsigned_numbers_survive(client: Client) -> None:
    round = client.start_round("hashes", RoundSpec(workers=1, value_type=np.uint64))
    client.publish_array(round, "worker-0", ["a"], np.array([2**64 - 1], dtype="uint64"))
    assert client.get_array(client.wait(round), ["a"], "uint64").tolist() == [2**64 - 1]


def test_lookups_of_nothing_find_nothing(client: Client) -> None:
    round = publish_alone(client, "nothing", {})
    assert client.get_many(round, [], int) == []
    assert client.get_many(round, [], int, exactly=3) == []
    assert client.get(round, "key", bytes) is None


def test_a_refusal_says_why(client: Client) -> None:
    round = client.start_round("conflict", RoundSpec(workers=2, value_type=int))
    client.publish(round, "a", {"key": 1})
    with pytest.raises(RefusedError) as caught:
        client.publish(round, "b", {"key": 2})
    error = caught.value
    assert (error.reason, error.key, error.is_retryable) == ("KEY_CONFLICT", b"key", False)
    assert error.request_id is not None
    assert error.request_id in str(error)


def test_errors_survive_pickling(client: Client) -> None:
    with pytest.raises(SilhouetteError) as caught:
        client.get_round("missing")
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (type(copy), copy.reason, str(copy)) == (RefusedError, "ROUND_NOT_FOUND", str(caught.value))


def test_timeouts_are_told_apart(client: Client) -> None:
    client.start_round("waits", RoundSpec(workers=1))
    with pytest.raises(TimedOutError) as late:
        client.wait("waits", timeout=0.01)
    assert isinstance(late.value, TimeoutError)
    [nobody] = free_addresses(1)
    with connect(nobody, timeout=0.1) as lost, pytest.raises(UnreachableError) as unreachable:
        lost.list_rounds()
    assert isinstance(unreachable.value, ConnectionError)
    assert unreachable.value.is_retryable


def test_a_closed_client_says_so(client: Client) -> None:
    client.close()
    with pytest.raises(ValueError, match="closed"):
        client.list_rounds()


def test_threads_go_on_while_one_waits(client: Client) -> None:
    round = client.start_round("threads", RoundSpec(workers=2, value_type=int))
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(client.wait, round)
        for worker in ("a", "b"):
            client.publish(round, worker, {worker: 1})
        assert waiting.result().phase == "ready"


def test_copies_and_forked_processes_connect_anew(client: Client) -> None:
    publish_alone(client, "copies", {"key": 17}, int)
    assert pickle.loads(pickle.dumps(client)).get("copies", "key", int) == 17
    run_forked(read_in_child, client)


def read_in_child(client: Client) -> None:
    assert client.get("copies", "key", int) == 17


WAITING = """
import signal
import silhouette_client as s
# A background job inherits that interrupts are ignored.
signal.signal(signal.SIGINT, signal.default_int_handler)
client = s.connect()
round = client.start_round("interrupted", s.RoundSpec(workers=1))
print("waiting", flush=True)
client.wait(round)
"""


def test_an_interrupt_ends_a_wait(endpoint: str) -> None:
    program = subprocess.Popen(
        [sys.executable, "-c", WAITING], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    assert program.stdout is not None
    assert program.stdout.readline() == "waiting\n"
    program.send_signal(signal.SIGINT)
    _, errors = program.communicate(timeout=60)
    assert errors.endswith("KeyboardInterrupt\n")
    assert program.returncode == -signal.SIGINT


WATCHED = """
import silhouette_client as s
s._progress.BAR_DELAY = 0
s.connect().wait("watched")
"""


def test_a_terminal_shows_who_is_waited_for(client: Client) -> None:
    client.start_round("watched", RoundSpec(workers=2, value_type=int))
    client.publish("watched", "a", {"a": 1})
    screen, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, 80))
    with subprocess.Popen([sys.executable, "-c", WATCHED], stderr=terminal) as program:
        # Once the program has ended, too, nothing can come any more, and reading fails.
        os.close(terminal)
        shown = b""
        while b"waiting: 1/2 workers" not in shown:
            shown += os.read(screen, 1024)
        client.publish("watched", "b", {"b": 1})
    assert program.returncode == 0
    os.close(screen)


def test_a_cancelled_task_ends_its_call(endpoint: str) -> None:
    async def cancel() -> None:
        async with connect_async(endpoint) as client:
            await client.start_round("cancelled", RoundSpec(workers=1))
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(client.wait("cancelled"), 0.01)
            assert (await client.get_round("cancelled")).phase == "open"

    asyncio.run(cancel())


@pytest.mark.parametrize("kinds", [(Client, AsyncClient), (silhouette_graph.Run, silhouette_graph.AsyncRun)])
def test_both_kinds_of_clients_have_the_same_methods(kinds: tuple[type, type]) -> None:
    methods = [{name for name in vars(kind) if not name.startswith("_")} for kind in kinds]
    assert methods[0] == methods[1]


@pytest.mark.filterwarnings("error")
def test_a_restart_succeeds_and_a_second_run_fails(client: Client) -> None:
    round = client.start_round("compared", RoundSpec(workers=1, value_type=int))
    client.publish(round, "w0", {"k": 1, "l": 2})
    client.wait(round)
    assert client.publish(round, "w0", {"l": 2, "k": 1}) == Published(pairs=2, already=True)
    for keys, values in [(["k", "l"], [1, 3]), (["k"], [1])]:
        with pytest.raises(RefusedError, match="give its rounds new names") as refused:
            client.publish_array(round, "w0", keys, values)
        assert refused.value.reason == "PUBLICATION_DIFFERS"


def test_values_may_be_long_only_if_their_length_is_left_out(client: Client) -> None:
    left_out = RoundSpec(workers=1, retention=600.0)
    stated = RoundSpec(workers=1, retention=600.0, max_value_bytes=64, expected_lookups=6)
    assert (left_out.max_value_bytes, left_out.expected_lookups) == (None, None)
    round = client.start_round("length-left-out", pickle.loads(pickle.dumps(left_out)))
    assert round.spec == left_out
    client.publish(round, "w0", {"k": b"v" * 1024})
    assert client.get(client.wait(round), "k", bytes) == b"v" * 1024
    with pytest.raises(RefusedError) as refused:
        client.publish(client.start_round("length-stated", stated), "w0", {"k": b"v" * 65})
    assert refused.value.reason == "VALUE_TOO_LONG"


def test_a_long_wait_and_its_timeout_name_the_missing_workers(client: Client, caplog: pytest.LogCaptureFixture) -> None:
    round = client.start_round("late", RoundSpec(workers=["north", "south"], max_pairs=10))
    client.publish(round, "north", {})
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(client.wait, round, timeout=300)
        while not (caplog.records or waiting.done()):
            time.sleep(0.1)
        with pytest.raises(TimedOutError, match="late is still waiting for south"):
            client.wait(round, timeout=3)
        client.seal_round(round)
        assert waiting.result().workers == ("north",)
    assert caplog.records[0].name == "silhouette_client"
    assert caplog.records[0].getMessage().endswith("late is still waiting for south")
    assert caplog.records[-1].getMessage() == "late was sealed early, with 1 of 2 workers (north)"


def test_only_a_plain_round_is_listed(client: Client) -> None:
    plain = client.start_round("listed", RoundSpec(workers=1, max_pairs=10, value_type=float, plain=True))
    client.publish(plain, "w0", {7: 0.5, "-1": 2.0})
    assert client.pairs(client.wait(plain), float, key_type=int) == {7: 0.5, -1: 2.0}
    assert list(client.pairs("listed", bytes, key_type=bytes)) == [b"-1", b"7"]
    padded = client.start_round("padded", RoundSpec(workers=1, max_pairs=10, value_type=int, plain=True))
    client.publish(padded, "w0", {"007": 1, "7": 2})
    with pytest.raises(ValueError, match="not a valid int; list it with key_type=bytes"):
        client.pairs(client.wait(padded), key_type=int)

    private = client.start_round("unlisted", RoundSpec(workers=1, max_pairs=10))
    client.publish(private, "w0", {})
    with pytest.raises(SilhouetteError, match="plain=True") as refused:
        client.pairs(client.wait(private))
    assert refused.value.reason == "ROUND_NOT_PLAIN"


def test_an_exchange_waits_for_all_workers_and_can_be_repeated(client: Client, endpoint: str) -> None:
    spec = RoundSpec(workers=["ann", "bob"], value_type=float)
    with pytest.raises(TimedOutError, match="bob"):
        client.exchange("exchanged", spec, "ann", {"a": 1}, timeout=0.1)

    async def bob() -> Round:
        async with connect_async(endpoint) as other:
            return await other.exchange("exchanged", spec, "bob", pd.Series({"b": 0.5}))

    assert asyncio.run(bob()).workers_published == 2
    assert client.get_many(client.exchange("exchanged", spec, "ann", {"a": 1}), ["a", "b"]) == [1.0, 0.5]
    with pytest.raises(RefusedError, match="different"):
        client.exchange("exchanged", spec, "ann", {"a": 2})


def test_an_exchange_with_values_of_the_wrong_type_starts_no_round(client: Client) -> None:
    with pytest.raises(SilhouetteError, match="numbers need a round that records their type"):
        client.exchange("untyped-exchange", RoundSpec(workers=1), "worker-0", {"a": 1})
    assert "untyped-exchange" not in [round.id for round in client.list_rounds()]
