"""A series is replaced under its name, from both clients."""

import asyncio
import math
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pandas as pd
import pytest

from nodes import PROGRAMS, running_node
from silhouette_client import (
    Client,
    InvalidArgumentError,
    PossiblyOldWarning,
    RoundSpec,
    SilhouetteError,
    SilhouetteWarning,
    connect,
    connect_async,
)


def test_a_list_is_replaced_taken_back_and_deleted(client: Client) -> None:
    scores = client.series("scores")
    first = scores.publish([("a", 1), ("b", 2), ("a", 1)])
    assert (first.id, first.spec.small_hint, first.spec.retention) == ("scores/1", True, math.inf)
    scores.publish({"a": 10})
    found = scores.get_many(["a", "b"], mode="pir")
    assert (found.round_id, found.values) == ("scores/2", [10, None])
    assert "scores" in client.list_series()

    assert scores.rollback().id == "scores/1"
    assert scores.get("b") == 2
    scores.delete()
    assert scores.rounds() == []
    with pytest.raises(SilhouetteError, match="series scores"):
        scores.get("a")


def test_mistakes_leave_the_list_in_service(client: Client) -> None:
    countries = client.series("countries")
    countries.publish_keys(["de", "fr"])
    with pytest.raises(InvalidArgumentError, match="empty"):
        countries.publish_keys([])
    with pytest.raises(TypeError, match="publish_keys"):
        countries.publish(["it", "es"])  # type: ignore[list-item]
    with pytest.raises(TypeError, match="not one text"):
        countries.publish_keys("it")
    with pytest.raises(TypeError, match="retension"):
        countries.publish_keys(["it"], retension=60)  # type: ignore[call-arg]
    assert ("de" in countries, "it" in countries) == (True, False)
    countries.publish_keys([], allow_empty=True)
    assert "de" not in countries


@pytest.mark.parametrize("mode", ["r", "rb"])
def test_the_lines_of_an_open_file_are_keys_without_their_endings(client: Client, tmp_path: Path, mode: str) -> None:
    path = tmp_path / "list.txt"
    path.write_bytes(b"\xef\xbb\xbfa.test\r\n\nb.test \nc.test")
    lines = client.series(f"lines-{mode}")
    with path.open(mode) as file:
        lines.publish_keys(file)
    assert lines.get_many(["a.test", "b.test ", "c.test", "b.test"]).values == ["", "", "", None]


def test_other_keys_keep_their_line_endings_with_a_warning(client: Client) -> None:
    lines = client.series("read-lines")
    with pytest.warns(SilhouetteWarning, match="line break") as given:
        lines.publish_keys(["a.test", "b.test\n"])
    assert [warning.filename for warning in given] == [__file__]
    assert "b.test\n" in lines
    lines.publish_keys([b"\x01\n"])


def test_a_table_is_refused_as_keys_but_its_column_is_not(client: Client) -> None:
    table, domains = pd.DataFrame({"domain": ["a.test"]}), client.series("framed")
    with pytest.raises(TypeError, match="one of its columns"):
        domains.publish_keys(table)
    domains.publish_keys(table["domain"])
    assert "a.test" in domains


def test_a_series_can_be_awaited(endpoint: str) -> None:
    async def replace() -> list[bool]:
        async with connect_async(endpoint) as client:
            hosts = client.series("hosts")
            await hosts.publish_keys(["a.test"])
            await hosts.publish_keys(["b.test"], small_hint=False)
            replaced = await hosts.contains("a.test")
            await hosts.rollback()
            return [replaced, await hosts.contains("a.test")]

    assert asyncio.run(replace()) == [False, True]


def test_a_round_keeps_its_small_hint_and_its_endless_retention(client: Client) -> None:
    spec = RoundSpec(workers=1, max_pairs=2_000, small_hint=True, retention=math.inf)
    assert client.start_round("kept-for-ever", spec).spec == spec


def test_without_a_majority_results_are_marked_and_simple_calls_warn_once(tmp_path: Path) -> None:
    folders = [tmp_path / name for name in "abc"]
    for folder in folders:
        folder.mkdir()
    with running_node(folders[0]) as survivor, connect(survivor, discover_members=False) as client:
        blocklist = client.series("blocklist")
        with ExitStack() as others:
            endpoints = [survivor, *(others.enter_context(running_node(folder)) for folder in folders[1:])]
            create = [PROGRAMS / "silhouettectl", "cluster", "create", "--endpoints", ",".join(endpoints)]
            subprocess.run(create, check=True)
            blocklist.publish_keys(["a.test"])
            assert blocklist.get_many(["a.test"]).values == [""]
        assert blocklist.get_many(["a.test"]).possibly_old
        with pytest.warns(PossiblyOldWarning, match="blocklist/1") as given:
            assert ("a.test" in blocklist, blocklist.get("b.test")) == (True, None)
        assert [warning.filename for warning in given] == [__file__]
