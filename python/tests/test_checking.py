"""`check` gives each key its own result, and an invalid key cannot pass for an unlisted one."""

import asyncio
import hashlib
import json
import pickle
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

from silhouette_client import (
    CheckedKeys,
    Client,
    Invalid,
    InvalidArgumentError,
    InvalidKeyError,
    Listed,
    SigningKey,
    Unlisted,
    connect,
    connect_async,
)

KNOWN_ANSWERS = Path(__file__).parents[2] / "lists/tests/known-answers.json"
KEYS = ["#top", "https://www.phishing.example/login", "news.example", "(https://phishing.example/login)"]
SIGNER = SigningKey.generate()
NOT_A_HOST = Invalid("not a valid host name, IP address or URL")
RESULTS = (NOT_A_HOST, Listed("phishing.example", 7), Unlisted(), NOT_A_HOST)


@pytest.fixture(scope="module")
def public_key(endpoint: str) -> str:
    """The key of the series `checked`."""
    key = SigningKey.generate()
    with connect(endpoint) as client:
        client.series("checked").publish_hashed({"phishing.example": 7}, keys="domain", sign_with=key)
    return key.public_key


def sha1(password: str) -> str:
    return hashlib.sha1(password.encode()).hexdigest()


def test_each_key_gets_its_own_result(client: Client, public_key: str) -> None:
    checked = client.series("checked", public_key=public_key).check(iter(KEYS), exactly=10)
    assert checked.results == RESULTS
    assert [result.verdict for result in checked.results] == ["invalid", "listed", "unlisted", "invalid"]
    assert (checked.round_id, checked.possibly_old, checked.verified) == ("checked/1", False, True)
    assert checked.signed_at is not None
    assert pickle.loads(pickle.dumps(checked)) == checked


def test_a_check_can_be_awaited(endpoint: str, public_key: str) -> None:
    async def check() -> CheckedKeys:
        async with connect_async(endpoint) as client:
            return await client.series("checked", public_key=public_key).check(KEYS)

    assert asyncio.run(check()).results == RESULTS


def test_code_that_expects_two_answers_fails(client: Client, public_key: str) -> None:
    checked = client.series("checked", public_key=public_key).check(KEYS)
    mistakes: list[tuple[Callable[[Any], object], Any]] = [(bool, checked), (any, checked), (all, checked.results)]
    for test, subject in [*mistakes, *((bool, result) for result in checked.results)]:
        with pytest.raises(TypeError):
            test(subject)
    assert not any(hasattr(checked.results[0], name) for name in ("match", "value"))


@pytest.mark.parametrize("keys", ["a.example", b"a.example", bytearray(b"a.example"), pd.DataFrame({"a.example": []})])
def test_one_key_or_a_table_is_not_taken_for_a_list_of_keys(client: Client, public_key: str, keys: Any) -> None:
    with pytest.raises(TypeError, match="keys are"):
        client.series("checked", public_key=public_key).check(keys)


def test_a_text_that_is_not_unicode_is_invalid_and_hides_nothing(client: Client, public_key: str) -> None:
    keys = json.loads(r'["\ud800.example", "phishing.example"]')
    assert client.series("checked", public_key=public_key).check(keys).results == RESULTS[:2]


@pytest.mark.usefixtures("public_key")
def test_there_is_no_verdict_without_a_public_key(client: Client) -> None:
    client.series("checked-pairs").publish({"a.example": 2})
    for name in ("checked", "checked-pairs"):
        with pytest.raises(ValueError, match="public_key="):
            client.series(name).check(["https://a.example/"])
    assert client.series("checked-pairs").get("a.example") == 2


@pytest.mark.parametrize("kind", ["text", "hex", "host", "domain", "url", "ip"])
def test_known_keys_get_their_known_verdicts_in_one_check(client: Client, kind: Any) -> None:
    cases = [case for case in json.loads(KNOWN_ANSWERS.read_text())["keys"] if case["kind"] == kind]
    series = client.series(f"checked-{kind}", public_key=SIGNER.public_key)
    series.publish_hashed([case["normal"] for case in cases if case["normal"] is not None], keys=kind, sign_with=SIGNER)
    results = series.check(case["typed"] for case in cases).results
    assert [None if isinstance(each, Invalid) else each for each in results] == [
        case["normal"] and Listed(case["normal"], "") for case in cases
    ]


def test_a_hash_of_another_length_is_invalid_and_fails_calls_with_two_answers(client: Client) -> None:
    series = client.series("checked-hashes", public_key=SIGNER.public_key)
    series.publish_hashed((sha1(str(number)) for number in range(122_000, 124_000)), keys="hex", sign_with=SIGNER)
    listed, invalid = series.check([sha1("123456"), "123456"]).results
    assert listed == Listed(sha1("123456"), "")
    assert invalid == Invalid("not a hash of 40 hexadecimal digits like the list's entries")
    for call in (series.__contains__, series.get, lambda key: series.get_many([key])):
        with pytest.raises(InvalidKeyError, match="40 hexadecimal digits"):
            call("123456")


def test_a_check_of_no_keys_is_an_error_unless_it_asks_for_lookups(client: Client, public_key: str) -> None:
    series = client.series("checked", public_key=public_key)
    with pytest.raises(InvalidArgumentError, match="no keys"):
        series.check([])
    assert series.check([], exactly=2).results == ()


def test_a_line_with_its_ending_is_never_unlisted(client: Client) -> None:
    series = client.series("checked-lines", public_key=SIGNER.public_key)
    series.publish_hashed(["ann@a.example"], keys="text", sign_with=SIGNER)
    results = series.check(["ann@a.example\n", "ann@a.example"]).results
    assert results == (Invalid("followed by a line break; remove it"), Listed("ann@a.example", ""))
    with pytest.raises(InvalidKeyError):
        series.get("ann@a.example\n")
