"""A verified check, from the keys to their verdicts."""

import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal, NamedTuple

import numpy as np

from . import buckets
from .band import find_band
from .encryption import decrypt, make_query
from .errors import CallError, require
from .manifest import accept_list
from .retrieval import download_encoding, fetch_hint, send_queries
from .transport import Message, Server

DOWNLOADS_FORBIDDEN = 2


class Result(NamedTuple):
    """The verdict on one key. Only a listed key has an entry and a value."""

    verdict: Literal["listed", "unlisted", "invalid"]
    entry: bytes | None = None
    value: bytes | None = None


class Check(NamedTuple):
    """The outcome of a call, with one result for each key."""

    results: list[Result]
    possibly_old: bool


class RowSum(NamedTuple):
    """What the server claims to be the sum of a bucket's selected rows."""

    part_index: int
    number: int
    data: bytes


@dataclass
class Reader:
    """Checks keys in one series, at a server that it does not trust."""

    server: Server
    series: str
    public_key: bytes
    now_ms: Callable[[], int] = lambda: time.time_ns() // 10**6
    random_bytes: Callable[[int], bytes] = secrets.token_bytes
    latest_signed_ms: int = 0

    def check(self, keys: list[bytes], *, dummies: int = 0, download: bool = False) -> Check:
        """Returns the verdicts on all keys, or raises an error."""
        # Steps 1 and 2.
        response = self.server.call("GetShape", series=self.series, as_list=True, accepts_hashed=True)
        manifest = accept_list(response, self.series, self.public_key, self.now_ms())
        is_supported = manifest.key_kind in (buckets.KEY_KIND_TEXT, buckets.KEY_KIND_HEX)
        require(is_supported, "this reader knows only text and hex", "CLIENT_TOO_OLD")
        possibly_old = response.possibly_old or manifest.signed_ms < self.latest_signed_ms
        self.latest_signed_ms = max(self.latest_signed_ms, manifest.signed_ms)

        # Step 3.
        normal_forms = [buckets.normalise(manifest.key_kind, key) for key in keys]
        numbers = self.choose_buckets(manifest, normal_forms + [None] * dummies)

        # Steps 4 to 7.
        if download and response.shape.downloads == DOWNLOADS_FORBIDDEN:
            raise CallError("the server forbids downloads")
        sums = self.download(manifest, numbers) if download else self.query(manifest, numbers)

        # Step 8.
        verified = verify_buckets(manifest, sums)
        return Check([reach_verdict(manifest, verified, normal_form) for normal_form in normal_forms], possibly_old)

    def choose_buckets(self, manifest: Message, normal_forms: list[bytes | None]) -> list[list[int]]:
        """Returns the numbers of the buckets to fetch from each part. Dummies and invalid keys get random ones."""
        lookups = []
        for normal_form in normal_forms:
            random_hash = self.random_bytes(16)
            key_hash = random_hash if normal_form is None else buckets.hash_key(manifest, normal_form)
            lookups.append(buckets.bucket_numbers(manifest, key_hash))
        return [
            list(range(part.buckets)) if len(lookups) >= part.buckets else [lookup[index] for lookup in lookups]
            for index, part in enumerate(manifest.parts)
        ]

    def query(self, manifest: Message, numbers: list[list[int]]) -> list[RowSum]:
        """Fetches the sums by private queries."""
        shapes = [part.shape for part in manifest.parts]
        indices = list(range(len(shapes)))
        sharing_sets = [indices] if buckets.parts_share_queries(manifest) else [[index] for index in indices]

        encrypted = []
        for sharing in sharing_sets:
            first = sharing[0]
            queries = [make_query(shapes[first], number, self.random_bytes(32)) for number in numbers[first]]
            answers = send_queries(self.server, [shapes[index] for index in sharing], [query for query, _ in queries])
            for index, of_part in zip(sharing, answers, strict=True):
                for number, answer, (_, secret) in zip(numbers[index], of_part, queries, strict=True):
                    encrypted.append((index, number, answer, secret))
        hints = [fetch_hint(self.server, shape) for shape in shapes]

        # Nothing is decrypted until everything has arrived.
        return [
            RowSum(index, number, decrypt(shapes[index], answer, hints[index], secret))
            for index, number, answer, secret in encrypted
        ]

    def download(self, manifest: Message, numbers: list[list[int]]) -> list[RowSum]:
        """Computes the sums from the encodings of all parts."""
        encodings = [download_encoding(self.server, part.shape) for part in manifest.parts]
        sums = []
        for index, part in enumerate(manifest.parts):
            for number in numbers[index]:
                rows = encodings[index][find_band(part.shape, number).selected_rows]
                sums.append(RowSum(index, number, rows.sum(axis=0, dtype=np.uint8).tobytes()))
        return sums


def verify_buckets(manifest: Message, sums: list[RowSum]) -> dict[tuple[int, int], bytes]:
    """Returns the buckets by part and number. It checks all of them, and its error does not say which is wrong."""
    verified = {}
    all_are_right = True
    for index, number, data in sums:
        part = manifest.parts[index]
        bucket = find_band(part.shape, number).unmask(data)
        if bucket is not None and buckets.leads_to_root(manifest, part, number, bucket):
            verified[index, number] = bucket
        else:
            all_are_right = False
    require(all_are_right, "a bucket is missing or wrong")
    return verified


def reach_verdict(manifest: Message, verified: dict[tuple[int, int], bytes], normal_form: bytes | None) -> Result:
    """Searches the bucket of the key's own part."""
    if normal_form is None:
        return Result("invalid")
    if manifest.key_kind == buckets.KEY_KIND_HEX and manifest.hash_digits not in (0, len(normal_form)):
        return Result("invalid")
    key_hash = buckets.hash_key(manifest, normal_form)
    index = buckets.own_part(manifest, key_hash)
    number = buckets.bucket_numbers(manifest, key_hash)[index]
    value = buckets.search(manifest, manifest.parts[index], verified[index, number], key_hash)
    if value is not None:
        return Result("listed", normal_form, value)
    return Result("invalid" if ends_in_line_break(normal_form) else "unlisted")


def ends_in_line_break(key: bytes) -> bool:
    """Returns whether a key is UTF-8 that ends in LF or CR."""
    try:
        return key.decode().endswith(("\n", "\r"))
    except UnicodeDecodeError:
        return False
