"""A scheduled job cannot destroy the good list."""

import asyncio
from collections.abc import Iterator

import pytest

from silhouette_client import (
    Client,
    InvalidArgumentError,
    ListTooShortError,
    SigningKey,
    SilhouetteError,
    SilhouetteWarning,
    _native,
    connect_async,
)

NAMES = [f"s{number}.example" for number in range(100)]
NOTICE = ["You have exceeded your download limit."]


def test_another_signing_key_is_refused_before_the_entries_are_read(client: Client) -> None:
    series, key = client.series("pinned"), SigningKey.generate()

    def unread() -> Iterator[str]:
        yield pytest.fail("the entries were read")

    with pytest.raises(SilhouetteError, match=key.public_key) as refused:
        series.publish_hashed(unread(), keys="host", sign_with=SigningKey.generate(), public_key=key.public_key)
    assert refused.value.reason == "WRONG_SIGNER"
    with pytest.raises(SilhouetteError, match="no signing key"):
        series.publish_hashed(NAMES, keys="host", public_key=key.public_key)
    with pytest.raises(InvalidArgumentError, match="empty"):
        series.publish_hashed(NAMES, keys="host", sign_with=key, public_key=None)  # type: ignore[arg-type]
    assert series.publish_hashed(NAMES, keys="host", sign_with=key, public_key=key.public_key).round.id == "pinned/1"


def test_a_slow_run_does_not_replace_a_later_one(client: Client) -> None:
    hashed, unhashed = client.series("slow-hashed"), client.series("slow")
    before_hashed, before_unhashed = hashed.baseline(), unhashed.baseline()
    hashed.publish_hashed(["later.example"], keys="host")
    unhashed.publish_keys(["later.example"])
    with pytest.raises(SilhouetteError, match="after this run began"):
        hashed.publish_hashed(NAMES, keys="host", baseline=before_hashed)
    with pytest.raises(SilhouetteError, match="after this run began"):
        unhashed.publish_keys(NAMES, baseline=before_unhashed)
    assert "later.example" in hashed
    assert "later.example" in unhashed


def test_a_given_baseline_is_not_fetched_again(client: Client, endpoint: str, monkeypatch: pytest.MonkeyPatch) -> None:
    series, awaited = client.series("given"), connect_async(endpoint).series("given-async")
    baseline = series.baseline()
    monkeypatch.setattr(_native.Series, "baseline", lambda _: pytest.fail("a baseline was fetched"))
    assert series.publish_hashed(NAMES, keys="host", baseline=baseline).round.id == "given/1"
    assert asyncio.run(awaited.publish_hashed(NAMES, keys="host", baseline=baseline)).round.id == "given-async/1"


def test_a_long_value_that_multiplies_the_download_gets_a_warning(client: Client) -> None:
    entries = {f"key-{number}": "x" * (12_000 if number == 7 else 1) for number in range(100)}
    with pytest.warns(SilhouetteWarning, match="the longest has 12000 bytes"):
        client.series("padded").publish_hashed(entries, keys="text")


def test_a_notice_does_not_replace_a_list(client: Client) -> None:
    hashed, unhashed = client.series("notice-hashed"), client.series("notice")
    hashed.publish_hashed(NAMES, keys="text")
    unhashed.publish_keys(NAMES)
    with pytest.raises(ListTooShortError, match=r"--min-keys 1 .*\nIn Python, options are keyword arguments"):
        hashed.publish_hashed(NOTICE, keys="text")
    with pytest.raises(ListTooShortError, match="--min-keys 1"):
        unhashed.publish_keys(NOTICE, downloaded=True)


def test_one_rollback_removes_an_entry_that_was_published_twice(client: Client) -> None:
    series, bad = client.series("twice"), [*NAMES, "innocent.example"]
    good, first, second = (series.publish_hashed(names, keys="host").round for names in [NAMES, bad, bad])
    times = [each.hashed.changed_at for each in [good, first, second] if each.hashed]
    assert times[0] != times[1] == times[2]
    assert series.rollback().id == good.id
    assert "innocent.example" not in series
