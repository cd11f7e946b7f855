"""The Rust examples of this manual and of the last release's compile with today's libraries, and run with a node.

`make ci-extras PARTS=rust-examples` runs these tests. They link with the libraries that the programs were built with.
"""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from silhouette_client import LocalNode, SigningKey, connect

ROOT = Path(__file__).parents[2]
# What the manual tells its readers to put into Cargo.toml.
DEPENDENCIES = ("silhouette_client", "tokio")
# The manual says to put an example without a `main` into such a function.
MAIN = "#[tokio::main]\nasync fn main() -> Result<(), Box<dyn std::error::Error>> {{\n{}\nOk(())\n}}\n"
# The example that checks keys shows no output, since that depends on the list.
VERDICTS = r"blocked\nnot checked: .+\n"


def git(*arguments: str) -> str:
    """Returns the output of a Git command."""
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)


def find_examples(*commit: str) -> list[object]:
    """Returns each example of a commit, or else of the checkout, with a pattern for its output."""
    examples: list[object] = []
    for page in git("grep", "--files-with-matches", "```rust", *commit, "--", "README.md", "docs").splitlines():
        text = git("show", page) if commit else (ROOT / page).read_text()
        blocks = re.findall(r"```rust\n(.*?)```\n(?:\n```text\n(.*?)```)?", text, re.DOTALL)
        for number, (code, shown) in enumerate(blocks, start=1):
            examples.append(pytest.param(code, re.escape(shown) or VERDICTS, id=f"{page}-{number}"))
    return examples


@pytest.fixture(scope="session")
def link_flags() -> list[str]:
    """The flags with which rustc finds the dependencies."""
    messages = map(json.loads, Path(os.environ["CARGO_MESSAGES"]).read_text().splitlines())
    files = [(each["target"]["name"], Path(file)) for each in messages for file in each.get("filenames", [])]
    # Cargo gives each library a folder of its own.
    folders = {f"-Ldependency={file.parent}" for _, file in files}
    return [*folders, *(f"--extern={name}={file}" for name, file in files if name in DEPENDENCIES)]


@pytest.mark.parametrize(("code", "expected"), find_examples() + find_examples(os.environ["RELEASED_COMMIT"]))
def test_an_example_compiles_and_runs(code: str, expected: str, link_flags: list[str], tmp_path: Path) -> None:
    key = SigningKey.generate()
    with LocalNode() as node, connect(node.endpoint) as client:
        client.series("blocklist").publish_hashed(["phishing.example"], keys="domain", sign_with=key)
        code = re.sub(r"[\w.-]+:7601", node.endpoint, code).replace("THE 64 DIGITS", key.public_key)
        source = tmp_path / "example.rs"
        source.write_text(code if "fn main(" in code else MAIN.format(code))
        subprocess.run(["rustc", "--edition=2024", source, f"--out-dir={tmp_path}", *link_flags], check=True)
        assert re.fullmatch(expected, subprocess.check_output([tmp_path / "example"], cwd=tmp_path, text=True))
