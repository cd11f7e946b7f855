"""A hashed list joins several sources, and an allowlist exempts keys."""

import asyncio
import io
from pathlib import Path

import pytest

from silhouette_client import (
    Client,
    InvalidArgumentError,
    InvalidKeyError,
    ListTooShortError,
    SilhouetteWarning,
    Source,
    connect_async,
)


def test_files_and_keys_are_joined_and_the_allowlist_frees_a_page(client: Client, tmp_path: Path) -> None:
    feed, allowlist = tmp_path / "feed.csv", tmp_path / "allow.txt"
    feed.write_text("id,url,threat\n1,https://shared.example/kit,fraud\n2,https://good.example/,fraud\n")
    allowlist.write_text("good.example\n")
    sources = [Source(feed, column=("url", "threat")), Source(io.BytesIO(b"||ads.example^\n")), Source(["b.example/x"])]
    series = client.series("joined")
    published = series.publish_hashed(sources, keys="url", allow=[allowlist, Source(["ads.example/help"])])
    assert (published.entries, published.read.count, published.freed.count) == (3, 4, 1)
    assert "source 2: read: 1 entry" in published.summary

    asked = ["shared.example/kit/a", "shared.example", "good.example", "ads.example/a", "ads.example/help/b"]
    assert series.get_many(asked).values == ["fraud", None, None, "", None]


def test_ranges_have_values_and_allowed_addresses(client: Client) -> None:
    series = client.series("ranges")
    series.publish_hashed({"10.0.0.0/8": 1, "10.1.0.0-10.1.0.255": 2}, keys="ip", allow=["10.0.0.1"])
    found = series.get_many(["10.1.0.9", "10.200.0.1", "10.0.0.1", "2001:db8::1"])
    assert (found.values, found.matched[0]) == ([2, 1, None, None], "10.1.0.0/24")
    with pytest.raises(InvalidKeyError):
        series.get("a.example")


def test_a_source_that_fails_or_has_halved_is_named_and_replaces_nothing(client: Client) -> None:
    series, names = client.series("checked-sources"), [f"s{number}.example" for number in range(1_200)]

    def publish(second: Source) -> None:
        series.publish_hashed([Source(names[:1_000]), second], keys="domain")

    publish(Source(names[1_000:], name="hourly"))
    with pytest.raises(ListTooShortError, match=r"hourly has 99 entries, but had about 200.*--min-keys 1099"):
        publish(Source(names[1_000:1_099], name="hourly"))
    with pytest.raises(InvalidArgumentError, match="hourly: this is an HTML page"):
        publish(Source(io.StringIO("<html><body>Down</body></html>"), name="hourly"))
    assert series.get_many([names[-1]]).matched == [names[-1]]


def test_paths_are_not_silently_taken_for_keys(client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("allow.txt").write_text("a.example\n")
    series = client.series("paths")
    with pytest.warns(match="has no effect"), pytest.warns(SilhouetteWarning, match=r"pass Source\(path\)"):
        series.publish_hashed(["a.example"], keys="domain", allow=["allow.txt"])
    with pytest.raises(TypeError, match="sources and keys are mixed"):
        series.publish_hashed([Source("allow.txt"), "a.example"], keys="domain")
    with pytest.raises(TypeError, match="column belongs to one source"):
        series.publish_hashed([Path("allow.txt")], keys="domain", column=1)


def test_the_asynchronous_series_takes_the_same_sources(endpoint: str) -> None:
    async def publish() -> list[str | None]:
        async with connect_async(endpoint) as connected:
            series = connected.series("joined-async")
            sources = [Source(io.StringIO("a.example\n")), Source(["b.example"])]
            await series.publish_hashed(sources, keys="domain", allow=io.StringIO("@@||b.example^\n"))
            return list((await series.get_many(["a.example", "b.example"])).matched)

    assert asyncio.run(publish()) == ["a.example", None]
