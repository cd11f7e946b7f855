"""Rows of numbers come back as they were published, or are refused. `SILHOUETTE_SEED` chooses other rows."""

import asyncio
import os
import pickle
from collections.abc import Callable
from itertools import product
from typing import Any

import numpy as np
import numpy.typing as npt
import pytest

from silhouette_client import Client, RefusedError, Round, RoundSpec, connect_async

SEED = int(os.environ.get("SILHOUETTE_SEED", "127"))

RECORDED = ["?", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f2", "f4", "f8"]
"""The element types that a round can have."""

EVERY_TYPE = [*dict.fromkeys(np.dtype(code) for code in np.typecodes["All"]), np.dtype(">i4"), np.dtype(">f8")]

FLOATS = np.dtype((np.float32, 2))

NAMINGS: dict[str, Callable[[Client, Round], Round | str]] = {
    "start_round": lambda _, started: started,
    "id": lambda _, started: started.id,
    "get_round": lambda client, started: client.get_round(started.id),
    "list_rounds": lambda client, started: next(each for each in client.list_rounds() if each.uid == started.uid),
    "pickle": lambda _, started: pickle.loads(pickle.dumps(started)),
    "reused spec": lambda client, started: client.start_round(started.id, client.get_round(started.id).spec),
    "spec of 0.10": lambda client, started: client.start_round(
        started.id,
        RoundSpec(workers=started.spec.workers, value_type=bytes, fixed_value_bytes=started.spec.fixed_value_bytes),
    ),
}


def draw_rows(generator: np.random.Generator, dtype: np.dtype[Any], shape: tuple[int, ...]) -> list[npt.NDArray[Any]]:
    """Returns a row of zeros and ones, which every type holds, a row of random bits, and the type's extremes."""
    rows = [generator.integers(0, 2, shape).astype("M8[s]" if dtype.kind == "M" else dtype)]
    if dtype.kind in "iuf" and dtype.itemsize <= 8:
        rows.append(np.frombuffer(generator.bytes(rows[0].nbytes), dtype).reshape(shape))
    if dtype.kind in "iuf":
        limits = np.finfo(dtype) if dtype.kind == "f" else np.iinfo(dtype)
        rows.append(generator.choice(np.array([limits.min, limits.max], dtype), shape))
    return rows


def exactly(row: npt.NDArray[Any]) -> list[Any]:
    """Returns Python's numbers, which compare without rounding. NaN becomes `None`."""
    return [None if number != number else number for number in row.ravel().tolist()]


@pytest.mark.parametrize("element", RECORDED)
def test_rows_of_every_type_come_back_equal_or_are_refused(client: Client, element: str) -> None:
    generator = np.random.default_rng([SEED, RECORDED.index(element)])
    shape = tuple(generator.integers(1, 4, generator.integers(1, 4)).tolist())
    started = client.start_round(
        f"rows/{RECORDED.index(element)}", RoundSpec(workers=1000, value_type=np.dtype((element, shape)))
    )
    accepted, refused = {}, []
    for (naming, name), dtype in product(NAMINGS.items(), EVERY_TYPE):
        round = name(client, started)
        for index, row in enumerate(draw_rows(generator, dtype, shape)):
            key = f"{naming} {dtype.str} {dtype.char} {index}"
            try:
                client.publish_array(round, key, [key], row[np.newaxis])
            except TypeError, ValueError:
                assert dtype != np.dtype(element), f"{key} has the round's own type"
                assert index > 0 or dtype.kind not in "biuf", f"{key} has only zeros and ones"
                refused.append(key)
            else:
                accepted[key] = row
    assert refused
    ready = client.wait(client.seal_round(started))
    for round in [ready, *(name(client, started) for name in NAMINGS.values())]:
        found = client.get_array(round, [*accepted, *refused], mode="download")
        assert (found.dtype, found.shape[1:]) == (np.dtype(element), shape)
        assert np.ma.getmaskarray(found)[len(accepted) :].all()
        assert not np.ma.getmaskarray(found)[: len(accepted)].any()
        for (key, row), read in zip(accepted.items(), found.data, strict=False):
            assert exactly(read) == exactly(row), key
    client.delete_round(started)


def test_the_asynchronous_client_converts_rows_for_a_round_that_it_names(client: Client) -> None:
    async def exchange() -> list[Any]:
        async with connect_async() as other:
            await other.publish_array("rows/async", "w0", ["a"], np.array([[3, 4]], np.int32))
            await other.wait("rows/async")
            return list((await other.get_array("rows/async", ["a"])).tolist())

    client.start_round("rows/async", RoundSpec(workers=1, value_type=FLOATS))
    assert asyncio.run(exchange()) == [[3.0, 4.0]]


def test_a_start_with_other_rows_of_the_same_length_is_refused(client: Client) -> None:
    client.start_round("rows/other", RoundSpec(workers=1, value_type=FLOATS))
    with pytest.raises(RefusedError, match="row_type"):
        client.start_round("rows/other", RoundSpec(workers=1, value_type=np.dtype((np.int32, 2))))


def test_rows_are_neither_published_nor_read_as_single_values(client: Client) -> None:
    started = client.start_round("rows/single", RoundSpec(workers=1, value_type=FLOATS))
    names: list[Round | str] = [started, started.id]
    for round, value in product(names, [3.0, 3, "8 digits"]):
        with pytest.raises(ValueError, match="use publish_array"):
            client.publish(round, "w0", {"a": value})
    with pytest.raises(TypeError, match="publish_array takes rows"):
        client.publish(started, "w0", {"a": np.array([1, 2], np.float32)})
    client.publish_array(started, "w0", ["a"], [[1, 2]])
    client.wait(started)
    for round in names:
        for dtype in (float, np.dtype((np.int32, 2)), np.dtype((np.float32, (1, 2)))):
            with pytest.raises(ValueError, match="the round has rows"):
                client.get_array(round, ["a"], dtype)
        with pytest.raises(ValueError, match="the round has rows"):
            client.get(round, "a", float)
        assert client.get(round, "a") == np.array([1, 2], "<f4").tobytes()


def test_a_single_number_is_refused_in_a_round_of_bytes(client: Client) -> None:
    round = client.start_round("rows/bytes", RoundSpec(workers=1, value_type=bytes))
    for number in (3, 0.5):
        with pytest.raises(ValueError, match="add value_type=int or value_type=float"):
            client.publish(round, "w0", {"a": number})
        with pytest.raises(ValueError, match="add value_type=int or value_type=float"):
            client.publish_array(round, "w0", ["a"], [number])


def test_a_round_that_release_0_10_has_started_takes_rows_only_from_those_who_state_their_type(client: Client) -> None:
    client.start_round("rows/earlier", RoundSpec(workers=1, value_type=bytes, fixed_value_bytes=8))
    integers = np.array([[3, 4]], np.int32)
    with pytest.raises(ValueError, match="the result of start_round"):
        client.publish_array("rows/earlier", "w0", ["a"], integers)
    round = client.start_round("rows/earlier", RoundSpec(workers=1, value_type=FLOATS))
    with pytest.raises(RefusedError, match="row_type"):
        client.start_round("rows/earlier", RoundSpec(workers=1, value_type=np.dtype((np.int32, 2))))
    client.publish_array(round, "w0", ["a"], integers)
    client.wait(round)
    assert client.get_array("rows/earlier", ["a"]).tolist() == [[3, 4]]


def test_a_numpy_integer_beside_a_float_is_not_rounded(client: Client) -> None:
    round = client.start_round("rows/mixed", RoundSpec(workers=1, value_type=np.dtype((np.float64, 2))))
    with pytest.raises(ValueError, match="would change them"):
        client.publish_array(round, "w0", ["a"], [[np.int64(2**53 + 1), 0.5]])


@pytest.mark.parametrize(
    "options",
    [
        {"value_type": FLOATS, "fixed_value_bytes": 16},
        {"value_type": int, "max_value_bytes": 4},
        {"expected_lookups": 0},
        {"max_key_bytes": 0},
    ],
)
def test_a_spec_refuses_an_option_that_it_would_drop(options: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=list(options)[-1]):
        RoundSpec(workers=1, **options)


@pytest.mark.skipif(np.dtype(np.longdouble).itemsize == 8, reason="long double is float64 here")
def test_no_round_has_rows_whose_format_differs_between_machines(client: Client) -> None:
    with pytest.raises(TypeError, match="use rows of float64"):
        client.start_round("rows/long", RoundSpec(workers=1, value_type=np.dtype((np.longdouble, 2))))
