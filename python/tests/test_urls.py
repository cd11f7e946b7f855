"""URLs have the same normal form in Python as in Rust, which `web/tests/urls.test.ts` compares with Chromium."""

import json
import os
import random
import subprocess
from pathlib import Path

from nodes import PROGRAMS
from silhouette_client import Client, Invalid, Listed, SigningKey

SCHEMES = ["https://", "HTTP://user:secret@", "hxxp://", "", "(https://"]
LABELS = ["www.", "WWW.", "bücher.", "xn--a.", "%41.", "a$b.", ""]
PIECES = ["/", "//", "\\", "/./", "/../", "a", "B", "é", " ", "%41", "%2f", "%2e", "%", "?", "&", "&amp;", "#", "\0"]


def generated_urls() -> list[str]:
    draw = random.Random(os.environ.get("SILHOUETTE_SEED", "1"))
    pages = ("".join(draw.choices(PIECES, k=draw.randrange(12))) for _ in range(500))
    return [f"{draw.choice(SCHEMES)}{draw.choice(LABELS)}s{number}.example/{page}" for number, page in enumerate(pages)]


def public_urls() -> list[str]:
    """The inputs of the web platform's `urltestdata.json`, if `SILHOUETTE_URL_TESTS` names a copy."""
    path = os.environ.get("SILHOUETTE_URL_TESTS")
    cases = json.loads(Path(path).read_text(encoding="utf-8")) if path else []
    return [case["input"] for case in cases if isinstance(case, dict) and not any(map(is_surrogate, case["input"]))]


def is_surrogate(character: str) -> bool:
    return "\ud800" <= character <= "\udfff"


def forms_in_rust(urls: list[str]) -> list[str]:
    """The normal form of an invalid URL is empty."""
    given = b"".join(url.encode() + b"\xff" for url in urls)
    lines = subprocess.run(
        [PROGRAMS / "examples/url-normal-forms"], input=given, capture_output=True, check=True
    ).stdout
    return [bytes.fromhex(line).decode() for line in lines.decode().split("\n")[:-1]]


def test_a_url_is_found_under_the_normal_form_that_rust_gives_it(client: Client) -> None:
    urls = generated_urls() + public_urls()
    forms = forms_in_rust(urls)
    assert 0 < forms.count("") < len(urls) / 2
    key = SigningKey.generate()
    series = client.series("normal-forms", public_key=key.public_key)
    # An entry would hide the longer ones below it, so each list has forms with the same number of steps.
    steps = [sum(map(form.count, "./?&")) - form.count("/?") for form in forms]
    for count in set(steps):
        group = [(url, form) for url, form, own in zip(urls, forms, steps, strict=True) if own == count]
        # Publishers skip a host of one label.
        group = [(url, form) for url, form in group if form == "" or any(mark in form for mark in "./:")]
        series.delete()
        series.publish_hashed([f"http://{form}" for _, form in group if form], keys="url", min_keys=0, sign_with=key)
        results = series.check([url for url, _ in group], mode="download").results
        assert [None if isinstance(each, Invalid) else each for each in results] == [
            Listed(form, "") if form else None for _, form in group
        ]
