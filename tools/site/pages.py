"""Collects the site's pages: the manual, the files of the repository that it links to, and the Python reference."""

import ast
import os
import posixpath
import re
import subprocess
from functools import partial
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import dialect

PICTURES = {".png", ".svg"}
NOT_SEARCHED = "---\nsearch: {exclude: true}\n---\n"
# For the Python reference, the pages outside docs/ and those below, which would otherwise crowd out the guides.
RANKED_LOWER = "---\nsearch: {boost: 0.5}\n---\n"
# The beginnings of their paths. The index and the glossary have a few words of almost every question.
BACKGROUND_PAGES = (
    "README.md",
    "internals/",
    "reference/glossary.md",
    "reference/hashed-lists.md",
    "reference/operator-events.md",
    "reference/verified-check.md",
)


class PageError(Exception):
    """A fault in the manual that its author must fix."""


class Pages:
    """Writes the manual to a folder for MkDocs. Whatever it links to outside docs/ becomes a page under repository/."""

    def __init__(self, checkout: Path, output: Path) -> None:
        self._checkout = checkout.resolve()
        self._docs = self._checkout / "docs"
        self._output = output
        self._sources = sorted(self._docs.rglob("*.md"))
        self._broken_links: list[str] = []

    def write(self) -> None:
        """Writes all pages and pictures."""
        # The list grows as links are found.
        for source in self._sources:
            destination = self._destination(source)
            destination.parent.mkdir(parents=True, exist_ok=True)
            destination.write_bytes(source.read_bytes() if source.suffix in PICTURES else self._page(source).encode())
        if self._broken_links:
            raise PageError("\n".join(self._broken_links))

    def _destination(self, source: Path) -> Path:
        if source.is_relative_to(self._docs):
            path = self._output / source.relative_to(self._docs)
        else:
            # MkDocs and many web servers hide names that begin with a dot.
            parts = (re.sub(r"^\.", "dot-", part) for part in source.relative_to(self._checkout).parts)
            path = self._output.joinpath("repository", *parts)
        if source.is_dir():
            return path / "folder.md"
        return path if source.suffix in {".md", *PICTURES} else path.with_name(f"{path.name}.md")

    def _page(self, source: Path) -> str:
        heading = f"{NOT_SEARCHED}# `{source.relative_to(self._checkout)}`\n\n"
        if source.is_dir():
            return f"{heading}This folder of the repository contains:\n\n{self._listing(source)}"
        text = source.read_text(encoding="utf-8", errors="replace")
        if source.suffix != ".md":
            fence = "```" + max(re.findall("`+", text), default="")
            return f"{heading}{fence}{source.suffix[1:]}\n{text}\n{fence}\n"
        page = dialect.translate(dialect.replace_links(text, partial(self._follow, source)))
        is_background = os.path.relpath(source, self._docs).startswith(("..", *BACKGROUND_PAGES))
        return RANKED_LOWER + page if is_background else page

    def _listing(self, folder: Path) -> str:
        """Links to a folder's files. Its subfolders are only named, or the site would hold the whole repository."""
        names = {path.name for path in folder.iterdir()}
        if (self._checkout / ".git").exists():
            # A file that Git does not track may be private. In a container, the checkout may have another owner.
            command = ["git", "-c", f"safe.directory={self._checkout}", "ls-files", "-z"]
            tracked = subprocess.check_output(command, cwd=folder, text=True)
            names &= {path.partition("/")[0] for path in tracked.split("\0")}
        return "".join(
            f"- `{name}/`\n" if (folder / name).is_dir() else f"- [`{name}`]({self._include(folder, folder / name)})\n"
            for name in sorted(names)
        )

    def _follow(self, source: Path, address: str) -> str:
        url = urlsplit(address)
        if url.scheme or url.netloc or not url.path:
            return address
        target = (source.parent / unquote(url.path)).resolve()
        if not target.exists() or not target.is_relative_to(self._checkout):
            self._broken_links.append(f"{source.relative_to(self._checkout)}: {address} is not in the repository")
            return address
        return url._replace(path=self._include(source, target)).geturl()

    def _include(self, source: Path, target: Path) -> str:
        """Adds a link's target to the site, and returns its address there."""
        if target not in self._sources:
            self._sources.append(target)
        return quote(os.path.relpath(self._destination(target), self._destination(source).parent))


def navigation(docs: Path) -> list[str | dict[str, list[str]]]:
    """Makes a section of each row of the table in README.md. A page stands where it is first linked without an anchor.

    The links of the last row are entrances: each is followed by the remaining pages that it links to.
    """
    unlisted = {str(page.relative_to(docs)) for page in docs.rglob("*.md")} - {"README.md"}

    def take_pages(text: str, folder: str = "") -> list[str]:
        addresses = (posixpath.normpath(posixpath.join(folder, address)) for address in dialect.links(text))
        pages = [address for address in dict.fromkeys(addresses) if address in unlisted]
        unlisted.difference_update(pages)
        return pages

    rows = re.findall(r"^\| (.+?) \|(.*)", (docs / "README.md").read_text(encoding="utf-8"), re.MULTILINE)
    *sections, (last_title, entrances) = [(title, pages) for title, text in rows if (pages := take_pages(text))]
    last_pages = []
    for entrance in entrances:
        text = (docs / entrance).read_text(encoding="utf-8")
        last_pages += [entrance, *take_pages(text, posixpath.dirname(entrance))]
    if unlisted:
        raise PageError(f"docs/README.md needs a link to {', '.join(sorted(unlisted))}")
    return ["README.md", *({title: pages} for title, pages in sections), {last_title: last_pages}]


def python_reference(package: Path) -> str:
    """Returns a page for mkdocstrings with a package's exports, and the options and aliases in their signatures."""
    modules = {path.stem: ast.parse(path.read_bytes()) for path in sorted(package.glob("*.py"))}
    exports: list[str] = []
    types: list[tuple[str, str]] = []
    for module, tree in modules.items():
        for statement in tree.body:
            match statement:
                case ast.Assign(targets=[ast.Name("__all__")], value=value) if module == "__init__":
                    exports = ast.literal_eval(value)
                case ast.TypeAlias(name=ast.Name(name)):
                    types.append((module, name))
                case ast.ClassDef(name=name) if name.endswith("Options"):
                    types.append((module, name))

    # Functions such as `connect` come first, since a program begins with them. The asynchronous classes come last.
    exports.sort(key=lambda name: (name[0].isupper(), name.startswith("Async"), name))
    blocks = [f"{RANKED_LOWER}# `{package.name}`", ast.get_docstring(modules["__init__"]) or ""]
    blocks += [f"::: {package.name}.{name}" for name in exports]
    blocks += ["## Types in signatures", "These types describe arguments. The package does not export them."]
    blocks += [
        f"::: {package.name}.{module}.{name}\n    options: {{heading_level: 3}}"
        for module, name in types
        if name not in exports and not name.startswith("_")
    ]
    return "\n\n".join(blocks) + "\n"
