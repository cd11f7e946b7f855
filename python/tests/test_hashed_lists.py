"""Hashed lists are published from files and objects, and read with and without the publisher's key."""

import asyncio
import gzip
import io
import json
import pickle
import stat
import subprocess
import warnings
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

from nodes import PROGRAMS
from silhouette_client import (
    Client,
    InvalidArgumentError,
    InvalidKeyError,
    ListExpiredError,
    ListNotSignedError,
    ListTooShortError,
    SigningKey,
    SilhouetteError,
    SilhouetteWarning,
    Tally,
    connect_async,
)

KNOWN_ANSWERS = Path(__file__).parents[2] / "lists/tests/known-answers.json"
FEED = "# id,url,score\n1,https://a.example/,7\n2,https://b.example/,9\n"


@pytest.mark.parametrize("kind", ["text", "hex", "host", "domain", "url", "ip"])
def test_typed_keys_match_their_known_normal_forms(client: Client, kind: Any) -> None:
    cases = [case for case in json.loads(KNOWN_ANSWERS.read_text())["keys"] if case["kind"] == kind]
    assert cases
    series = client.series(f"known-{kind}")
    for case in cases:
        # A range is an entry, although readers cannot ask for it.
        is_range = kind == "ip" and case["typed"] in ("192.0.2.0/24", "2001:db8::/32", "192.0.2.1-192.0.2.9")
        if case["normal"] is None and not is_range:
            with pytest.raises(InvalidKeyError):
                series.publish_hashed([case["typed"]], keys=kind)
    valid = [case for case in cases if case["normal"] is not None]
    series.publish_hashed([case["normal"] for case in valid], keys=kind)
    assert series.get_many([case["typed"] for case in valid]).matched == [case["normal"] for case in valid]
    for case in cases:
        if case["normal"] is None:
            with pytest.raises(InvalidKeyError) as raised:
                series.get(case["typed"])
            assert raised.value.reason == "INVALID_KEY"


def test_a_signed_list_says_what_matched_and_when_it_was_signed(client: Client) -> None:
    key, before = SigningKey.generate(), datetime.now(UTC) - timedelta(milliseconds=1)
    entries = {"a.example": "malware", "www.a.example": "malware", "B.example.": "phishing"}
    published = client.series("signed").publish_hashed(entries, keys="domain", sign_with=key, valid_for=3600)
    assert (published.entries, published.read, published.covered.count) == (2, Tally(3, '"a.example"'), 1)

    found = client.series("signed", public_key=key.public_key).get_many(["http://x.y.b.example/", "c.example"])
    assert (found.values, found.matched, found.verified) == (["phishing", None], ["b.example", None], True)
    assert found.signed_at is not None
    assert before <= found.signed_at <= datetime.now(UTC)
    described = published.round.hashed
    assert described is not None
    assert (described.keys, described.signer) == ("domain", key.public_key)
    assert described.expires_at == found.signed_at + timedelta(hours=1)
    assert [each.hashed for each in client.series("signed").rounds()] == [described]
    assert not client.series("signed").get_many(["a.example"]).verified


def test_a_reader_with_keys_accepts_only_their_signatures(client: Client) -> None:
    key, other = SigningKey.generate(), SigningKey.generate()
    client.series("by-key").publish_hashed(["a.example"], keys="host", sign_with=key)
    client.series("by-nobody").publish_hashed(["a.example"], keys="host")
    client.series("not-hashed").publish_keys(["a.example"])
    assert "a.example" in client.series("by-key", public_key=[other.public_key, key.public_key])
    for name in ("by-key", "by-nobody", "not-hashed"):
        series = client.series(name, public_key=other.public_key)
        for reader in (series, pickle.loads(pickle.dumps(series))):
            with pytest.raises(ListNotSignedError):
                reader.get("a.example")


def test_an_error_that_names_no_option_has_no_note_on_options(client: Client) -> None:
    key, other = SigningKey.generate(), SigningKey.generate()
    client.series("by-another").publish_hashed(["a.example"], keys="host", sign_with=other)
    with pytest.raises(ListNotSignedError) as caught:
        client.series("by-another", public_key=key.public_key).get("a.example")
    assert not hasattr(caught.value, "__notes__")


def test_an_expired_signature_is_refused(client: Client) -> None:
    key = SigningKey.generate()
    with pytest.warns(SilhouetteWarning, match="less than an hour"):
        client.series("expired").publish_hashed(["a.example"], keys="host", sign_with=key, valid_for=0.001)
    with pytest.raises(ListExpiredError, match="publish the list again"):
        client.series("expired", public_key=key.public_key).get("a.example")


@pytest.mark.parametrize("key", [None, "", " ", [], [None], iter(()), "abc"], ids=type)
def test_a_missing_public_key_does_not_turn_verification_off(client: Client, key: Any) -> None:
    with pytest.raises(InvalidArgumentError, match=r"public.key is"):
        client.series("any", public_key=key)


@pytest.mark.parametrize("key", [None, ""])
def test_a_missing_signing_key_does_not_publish_an_unsigned_list(client: Client, key: Any) -> None:
    with pytest.raises(InvalidArgumentError, match="sign_with is empty"):
        client.series("never-signed").publish_hashed(["a.example"], keys="host", sign_with=key)
    assert client.series("never-signed").rounds() == []


def test_a_key_file_is_private_and_never_overwritten_or_shown(client: Client, tmp_path: Path) -> None:
    path, key = tmp_path / "list.key", SigningKey.generate()
    key.save(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    with pytest.raises(FileExistsError):
        SigningKey.generate().save(path)
    pem = path.read_text()
    assert SigningKey(pem).public_key == key.public_key
    with pytest.raises(InvalidArgumentError) as as_path:
        client.series("any").publish_hashed(["a.example"], keys="host", sign_with=pem)
    with pytest.raises(InvalidArgumentError) as as_public:
        client.series("any", public_key=pem)
    assert pem.splitlines()[1] not in f"{key!r} {as_path.value} {as_public.value}"
    with pytest.raises(InvalidArgumentError, match=r"SigningKey\.generate"):
        SigningKey(key.public_key)


def test_a_key_of_the_command_line_signs_a_list(client: Client, tmp_path: Path) -> None:
    keygen = [PROGRAMS / "silhouettectl", "series", "keygen", tmp_path / "list.key"]
    public_key = subprocess.run(keygen, check=True, capture_output=True, text=True).stdout
    client.series("keygen").publish_hashed(["0xAB12"], keys="hex", sign_with=tmp_path / "list.key")
    assert "ab12" in client.series("keygen", public_key=public_key)


def test_a_file_is_read_from_its_path_or_while_it_is_open(client: Client, tmp_path: Path) -> None:
    path = tmp_path / "feed.csv.gz"
    path.write_bytes(gzip.compress(FEED.encode()))
    feed = client.series("feed")
    for file in (path, str(path), io.StringIO(FEED), io.BytesIO(path.read_bytes())):
        published = feed.publish_hashed(file, keys="host", column=("url", 3), value_type=int)
        assert (published.entries, published.skipped) == (2, Tally(0, None))
        assert feed.get("B.example") == 9
    feed.publish_hashed(path, keys="host", column=2)
    assert feed.get("B.example") == ""


def test_mistakes_name_the_argument_and_leave_the_list_in_service(client: Client) -> None:
    guarded, key = client.series("guarded"), SigningKey.generate()
    names = [f"s{number}.example" for number in range(3000)]
    guarded.publish_hashed(names, keys="host", sign_with=key)
    mistakes: list[tuple[Any, dict[str, Any], type[Exception], str]] = [
        (io.StringIO("<html><body>502</body></html>"), {}, InvalidArgumentError, "HTML page"),
        (io.StringIO(FEED), {}, InvalidArgumentError, "select the keys with --column url\nIn Python, options"),
        (io.StringIO("a b\nc d\n"), {}, InvalidArgumentError, "not valid for --keys host .* --keys and --column fit"),
        (io.StringIO(FEED), {"column": (2, 2), "value_type": int}, InvalidArgumentError, "line 2: .* valid i64"),
        (io.StringIO("||a.example^\n"), {}, SilhouetteWarning, "use --keys domain$"),
        ("missing.txt", {}, FileNotFoundError, "missing.txt"),
        ([], {}, ListTooShortError, "pass --min-keys 0"),
        (names[:100], {}, ListTooShortError, "100 entries"),
        (names, {"min_keys": 3001}, ListTooShortError, "3001"),
        (names, {}, ListNotSignedError, "--sign-with"),
        (names, {"valid_for": 60}, InvalidArgumentError, "no key"),
        (["a.example", "not a name"], {}, InvalidKeyError, "at position 1"),
        ([7], {}, TypeError, "not int"),
        (names, {"fingerprint_bytes": 4}, InvalidArgumentError, "fingerprint_bytes is from 5 to 16"),
        (names, {"column": 1}, TypeError, "from a file"),
        (names, {"minkeys": 1}, TypeError, "minkeys"),
        (b"a.example\n", {}, TypeError, "BytesIO"),
        (pd.DataFrame({"domain": names}), {}, TypeError, "one of its columns"),
        (pd.Series({"a.example": "b.example"}), {}, TypeError, r"items\(\)"),
    ]
    for entries, options, error, message in mistakes:
        with warnings.catch_warnings(action="error"), pytest.raises(error, match=message):
            guarded.publish_hashed(entries, keys="host", **options)
    with pytest.raises(InvalidArgumentError, match="the kinds are"):
        guarded.publish_hashed(names, keys="domains")  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="use publish_hashed"):
        guarded.publish({"a.example": 1}, keys="host")  # type: ignore[call-arg]
    with pytest.raises(SilhouetteError, match="has hashed lists"):
        guarded.publish_keys(names)
    assert [each.id for each in guarded.rounds()] == ["guarded/1"]
    with pytest.warns(SilhouetteWarning, match="has 100 entries"):
        assert guarded.publish_hashed(names[:100], keys="host", sign_with=key, min_keys=100).entries == 100


def test_a_column_of_a_frame_gives_keys_and_its_items_give_pairs(client: Client) -> None:
    frame, scores = pd.DataFrame({"host": ["a.example", "b.example"], "score": [0.5, 2.0]}), client.series("frame")
    scores.publish_hashed(frame[frame.score > 1].host, keys="host")
    assert scores.get_many(["a.example", "b.example"]).values == [None, ""]
    scores.publish_hashed(frame.set_index("host").score.items(), keys="host")
    assert scores.get("A.example") == 0.5


def test_text_keys_are_any_bytes_and_line_endings_give_a_warning(client: Client) -> None:
    words = client.series("words")
    with pytest.warns(SilhouetteWarning, match="line break") as given:
        words.publish_hashed([b"\xff", 17, "word\n"], keys="text")
    assert [warning.filename for warning in given] == [__file__]
    assert words.get_many([b"\xff", "17", "word"]).matched == [b"\xff", "17", None]


def test_a_signed_list_can_be_awaited(endpoint: str) -> None:
    key = SigningKey.generate()

    async def publish_and_read() -> None:
        async with connect_async(endpoint) as client:
            rules = io.StringIO("||a.example^\n")
            published = await client.series("awaited").publish_hashed(rules, keys="domain", sign_with=key)
            assert published.read.count == 1
            found = await client.series("awaited", public_key=key.public_key).get_many(["www.a.example"])
            assert (found.matched, found.verified) == (["a.example"], True)
            with pytest.raises(ListNotSignedError):
                await client.series("awaited", public_key=SigningKey.generate().public_key).contains("a.example")

    asyncio.run(publish_and_read())
