"""Tests of the steps before and after MkDocs."""

import subprocess
from pathlib import Path

import pytest

import dialect
from check_site import faults
from pages import PageError, Pages, navigation


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def test_a_file_outside_the_manual_becomes_a_page(tmp_path: Path) -> None:
    write(tmp_path, {"docs/a.md": "[`run`](../.ci/run)", ".ci/run": "make ci"})
    Pages(tmp_path, tmp_path / "out").write()
    assert (tmp_path / "out/a.md").read_text() == "[`run`](repository/dot-ci/run.md)\n"
    assert "make ci" in (tmp_path / "out/repository/dot-ci/run.md").read_text()


def test_untracked_files_of_a_linked_folder_are_not_published(tmp_path: Path) -> None:
    write(tmp_path, {"docs/README.md": "[a](../deploy)", "deploy/node.yaml": "", "deploy/signing.key": ""})
    subprocess.run(["git", "init"], cwd=tmp_path, check=True)
    subprocess.run(["git", "add", "deploy/node.yaml"], cwd=tmp_path, check=True)
    Pages(tmp_path, tmp_path / "out").write()
    assert {path.name for path in (tmp_path / "out/repository/deploy").iterdir()} == {"folder.md", "node.yaml.md"}


@pytest.mark.parametrize("address", ["missing.md", "../missing.rs", "../../outside.md"])
def test_a_link_must_lead_into_the_repository(tmp_path: Path, address: str) -> None:
    write(tmp_path, {"clone/docs/README.md": f"[a]({address})", "outside.md": ""})
    with pytest.raises(PageError, match="is not in the repository"):
        Pages(tmp_path / "clone", tmp_path / "out").write()


def test_the_navigation_follows_the_readme_and_misses_no_page(tmp_path: Path) -> None:
    readme = "| topic | pages |\n|---|---|\n| Start | [a](a.md) |\n| Lists | [c](c.md) [a](a.md) [b](b.md) [c](c.md) |"
    write(tmp_path, {"README.md": readme, "a.md": "", "b.md": "", "c.md": ""})
    assert navigation(tmp_path) == ["README.md", {"Start": ["a.md"]}, {"Lists": ["c.md", "b.md"]}]
    with pytest.raises(PageError, match="needs a link to new"):
        navigation(write(tmp_path, {"new.md": ""}))


def test_only_the_last_row_leads_to_further_pages(tmp_path: Path) -> None:
    readme = "| Start | [a](a.md) |\n| More | [b](x/b.md) [d](d.md) |"
    write(tmp_path, {"README.md": readme, "a.md": "[e](e.md)", "x/b.md": "[a](../a.md) [c](../c.md)"})
    write(tmp_path, {"c.md": "", "d.md": ""})
    assert navigation(tmp_path) == ["README.md", {"Start": ["a.md"]}, {"More": ["x/b.md", "c.md", "d.md"]}]
    with pytest.raises(PageError, match=r"needs a link to e\.md"):
        navigation(write(tmp_path, {"e.md": ""}))


def test_code_has_no_links() -> None:
    assert dialect.links("`f[0](x)` [a](a.md)\n```go\ng[T](y)\n```\n[b]: b.md") == ["a.md", "b.md"]


def test_a_block_stays_in_its_list_item() -> None:
    translated = dialect.translate("1. a\n   ```yaml\n   - b\n   ```\n2. c\n")
    assert translated == "\n1. a\n    ```yaml\n    - b\n    ```\n\n2. c\n"


@pytest.mark.parametrize(
    ("html", "fault"),
    [
        ('<a href="b.html">', "b.html is not a file of the site"),
        ('<a href="/a.html">', "/a.html is not a file of the site"),
        ('<a href="a.html#end">', "a.html#end names a missing anchor"),
        ('<img src="//cdn.example/a.png">', "//cdn.example/a.png is loaded from another host"),
    ],
)
def test_a_fault_in_the_built_site_is_named(tmp_path: Path, html: str, fault: str) -> None:
    write(tmp_path, {"index.html": html, "a.html": '<a id="top" href="#top"><a href="https://lists.example/">'})
    assert list(faults(tmp_path)) == [f"index.html: {fault}"]
