"""Large hashed lists are read as a stream, and published in parts. A low limit on rounds makes the parts tiny."""

import asyncio
import hashlib
import io
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.client import IncompleteRead
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener

import pytest

from nodes import PROGRAMS, running_node
from silhouette_client import Client, SigningKey, _progress, connect, connect_async, lists

HASHES = [hashlib.sha1(b"%d" % number).hexdigest() for number in range(20_100)]
LISTED, UNLISTED = HASHES[:20_000], HASHES[20_000:]


@pytest.fixture(scope="module")
def limited(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    """A client of a node whose rounds are too small for 20,000 keys."""
    with running_node(tmp_path_factory.mktemp("limited"), "--dev") as address, connect(address) as client:
        limit = ["cluster", "limits", "max_bytes_per_round=65536", "--endpoints", address]
        subprocess.run([PROGRAMS / "silhouettectl", *limit], check=True, capture_output=True)
        yield client


def test_a_list_in_parts_is_published_read_and_rolled_back_as_one(limited: Client, tmp_path: Path) -> None:
    path, key = tmp_path / "breached.txt", SigningKey.generate()
    path.write_text("".join(f"{digits.upper()}:7\r\n" for digits in LISTED))
    breached = limited.series("breached", public_key=key.public_key)
    first = breached.publish_hashed(path, keys="hex", column=1, sign_with=key, fingerprint_bytes=5).round
    assert first.hashed is not None
    assert (first.hashed.parts, first.hashed.fingerprint_bytes) == (len(first.parts) + 1, 5)
    assert first.hashed.parts > 1
    assert 2**28 <= first.hashed.false_hits_one_in < 2**40
    assert tuple(each.uid for each in breached.rounds() if each.is_part) == first.parts
    for mode in ("pir", "download"):
        found = breached.get_many(LISTED[:40] + UNLISTED[:40], mode=mode)
        assert (found.matched, found.verified) == (LISTED[:40] + [None] * 40, True)

    second = breached.publish_hashed(iter(HASHES[40:]), keys="hex", sign_with=key).round
    assert second.hashed is not None
    assert second.hashed.fingerprint_bytes == 10
    assert second.hashed.parts > first.hashed.parts
    assert second.hashed.false_hits_one_in > 2**60
    assert (LISTED[0] in breached, UNLISTED[0] in breached) == (False, True)
    assert breached.rollback().id == first.id
    assert len(breached.rounds()) == first.hashed.parts
    # This reader has verified a later list, so it marks the restored one.
    found = breached.get_many([LISTED[0], UNLISTED[0]])
    assert (found.matched, found.possibly_old) == ([LISTED[0], None], True)


@pytest.mark.parametrize("is_terminal", [True, False])
def test_only_a_terminal_shows_a_bar_which_names_the_part(
    limited: Client, monkeypatch: pytest.MonkeyPatch, is_terminal: bool
) -> None:
    class Output(io.StringIO):
        def isatty(self) -> bool:
            return is_terminal

    monkeypatch.setattr(sys, "stderr", output := Output())
    monkeypatch.setattr(_progress, "BAR_DELAY", 0)
    monkeypatch.setattr(_progress, "PAUSE", 0.001)
    described = limited.series("shown").publish_hashed(LISTED, keys="hex").round.hashed
    assert described is not None
    assert (f"ing part 2 of {described.parts}" in output.getvalue()) == is_terminal


def test_lines_and_characters_may_span_blocks(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lists, "BLOCK_BYTES", 3)
    words, series = ["größe", "日本語", "word"], client.series("blocks")
    for file in (io.StringIO("\r\n".join(words)), io.BytesIO("\r\n".join(words).encode())):
        assert series.publish_hashed(file, keys="text").entries == len(words)
        assert series.get_many(words).matched == words


def test_an_error_while_reading_is_raised_and_publishes_nothing(client: Client) -> None:
    class DamagedFile(io.StringIO):
        def read(self, size: int | None = -1) -> str:
            return super().read(size) or f"{1 / 0}"

    def failing_keys() -> Iterator[str]:
        yield from LISTED
        raise ZeroDivisionError

    entries: Any
    for entries in (DamagedFile("\n".join(LISTED)), failing_keys()):
        with pytest.raises(ZeroDivisionError):
            client.series("interrupted").publish_hashed(entries, keys="hex")
    assert client.series("interrupted").rounds() == []


def test_a_download_that_breaks_off_is_not_published(client: Client) -> None:
    class Feed(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 100\r\n\r\na.example\n")

    with HTTPServer(("127.0.0.1", 0), Feed) as server:
        threading.Thread(target=server.handle_request).start()
        response = build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{server.server_port}/")
        with response, pytest.raises(IncompleteRead):
            client.series("cut").publish_hashed(response, keys="host")
    assert client.series("cut").rounds() == []


def test_a_cancelled_call_stops_reading_an_endless_pipe(endpoint: str, tmp_path: Path) -> None:
    os.mkfifo(pipe := tmp_path / "pipe")
    lines = b"# only a comment\n" * 100_000

    async def cancel_and_write_on() -> None:
        async with connect_async(endpoint) as client:
            publishing = asyncio.create_task(client.series("endless").publish_hashed(pipe, keys="hex"))
            with await asyncio.to_thread(pipe.open, "wb", buffering=0) as writer:
                await asyncio.to_thread(writer.write, lines)
                publishing.cancel()
                await asyncio.wait([publishing])
                for _ in range(10):
                    await asyncio.to_thread(writer.write, lines)

    with pytest.raises(BrokenPipeError):
        asyncio.run(cancel_and_write_on())


def test_an_unusable_temporary_folder_is_named(client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path / "missing"))
    pairs = ((str(number), bytes(1000)) for number in range(1_000_000))
    with pytest.raises(OSError, match=r"missing.*set TMPDIR"):
        client.series("spilled").publish_hashed(pairs, keys="text")
