"""The README's commands, in a checkout and a home folder whose paths have spaces, with stand-ins for what compiles."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PROGRAMS = (ROOT / "deploy/programs").read_text().split()
COPIED = ["Makefile", "deploy/deploy.mk", "deploy/programs", "kind/kind.mk", "web/web.mk", "tests/tests.mk"]
COPIED += [
    "tests/extras.mk",
    "tests/soak.mk",
    "bench/bench.mk",
    "tests/harness/src/binaries.rs",
    "tools/target-folder.sh",
]
COPIED += [f"tests/tools/{name}.sh" for name in ("count-skipped", "side-by-side", "test-threads")]
REPLACED = ["tools/setup.sh", "tests/tools/fetch-platform.sh", "tests/tools/build-released.sh"]
REPLACED += [
    "deploy/image/build.sh",
    "kind/cluster.sh",
    "kind/demo.sh",
    "tests/tools/check-go-worker.sh",
    ".ci/lanes.sh",
]

# Adds a line to the log, with the program's name and arguments. Tabs separate them.
RECORD = """line=${0##*/}; for word; do line="$line\t$word"; done; echo "$line" >>"$HOME/log"\n"""


def write_program(path: Path, script: str = RECORD) -> None:
    """Writes a shell script."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}")
    path.chmod(0o755)


@pytest.fixture(params=["by default", "by configuration", "by variable"])
def target(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Enters a copy of the Makefile and its scripts, and returns the target directory, which has all programs."""
    checkout, home = tmp_path / "my clone", tmp_path / "my home"
    for name in COPIED:
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, checkout / name)
    for name in REPLACED:
        write_program(checkout / name)
    (checkout / "python").mkdir()
    (checkout / "lib.rs").touch()
    (checkout / "Cargo.toml").write_text('[package]\nname = "a"\nversion = "1.0.0"\n[lib]\npath = "lib.rs"\n')
    # The real Cargo finds the target directory.
    write_program(home / "bin/cargo", f'[ "$1" != metadata ] || exec "{shutil.which("cargo")}" "$@"\n{RECORD}')
    for name in ("pip", "python"):
        write_program(home / ".cache/silhouette/python/bin" / name)

    for name in list(os.environ):
        if name.startswith(("CARGO_", "MAKE", "SILHOUETTE_", "TEST")):
            monkeypatch.delenv(name)
    monkeypatch.setenv("RUSTUP_HOME", os.environ.get("RUSTUP_HOME", str(Path.home() / ".rustup")))
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("PATH", str(home / "bin"), prepend=os.pathsep)
    monkeypatch.chdir(checkout)

    target = checkout / ("target" if request.param == "by default" else "my builds")
    if request.param == "by configuration":
        (checkout / ".cargo").mkdir()
        (checkout / ".cargo/config.toml").write_text('build.target-dir = "my builds"\n')
    if request.param == "by variable":
        monkeypatch.setenv("CARGO_TARGET_DIR", "my builds")
    for name in ("debug/silhouette-demo", *(f"release/{program}" for program in PROGRAMS)):
        write_program(target / name)
    return target


def make(*arguments: str) -> list[list[str]]:
    """Returns the commands that the stand-ins were given."""
    log = Path.home() / "log"
    log.write_text("")
    made = subprocess.run(["make", *arguments], capture_output=True, text=True, check=False)
    assert made.returncode == 0, made.stdout + made.stderr
    return [line.split("\t") for line in log.read_text().splitlines()]


def filters(commands: list[list[str]]) -> list[list[str]]:
    """Returns what each call of `cargo test` passes to its tests."""
    calls = [command for command in commands if command[:2] == ["cargo", "test"]]
    return sorted(call[call.index("--") + 1 :] if "--" in call else [] for call in calls if "--doc" not in call)


@pytest.mark.usefixtures("target")
def test_the_demonstration_runs() -> None:
    assert make("demo", "GRAPH=my edges")[-1] == ["silhouette-demo", "--graph", "my edges"]


@pytest.mark.usefixtures("target")
def test_all_programs_are_installed_with_the_man_pages_that_the_help_cites() -> None:
    assert ["silhouettectl", "man", "--dir", str(Path.home() / ".local/share/man/man1")] in make("install")
    assert {path.name for path in (Path.home() / ".local/bin").iterdir()} == set(PROGRAMS)


def test_the_image_for_kind_gets_the_programs_that_were_built(target: Path) -> None:
    assert ["build.sh", "--programs", str(target / "debug")] in make("kind-demo", "COMPILE_IN_DOCKER=")


@pytest.mark.usefixtures("target")
def test_the_short_and_the_long_tests_are_together_all_that_ci_runs() -> None:
    assert filters(make("test")) == [["--skip", "long::"]] * 3
    assert filters(make("test-long")) == [["long::"]] * 3
    assert filters(make("system", "unit")) == [[]] * 3


def test_the_python_package_is_installed_once_and_finds_the_programs(target: Path) -> None:
    write_program(Path.home() / ".cache/silhouette/python/bin/python", f'set -- "$CARGO_TARGET_DIR"\n{RECORD}')
    commands = make("test")
    assert sum(command[-1] == "./python" for command in commands) == 1
    assert ["python", str(target)] in commands


@pytest.mark.usefixtures("target")
def test_the_programs_of_the_last_release_are_built_once() -> None:
    _, commit, folder, *programs = make("released-programs")[-1]
    assert (Path(folder), set(programs)) == (Path.home() / ".cache/silhouette/released" / commit, set(PROGRAMS))
    write_program(Path(folder, programs[-1]))
    assert "build-released.sh" not in [command[0] for command in make("released-programs")]


def refusal(command: str, parts: str) -> str:
    """Returns the error of a command that must fail."""
    made = subprocess.run(["make", command, f"PARTS={parts}"], capture_output=True, text=True, check=False)
    assert made.returncode != 0, made.stdout
    return made.stderr


def known_parts(command: str) -> list[str]:
    """Returns the parts that a command offers in place of an unknown one."""
    [parts] = re.findall(r"choose from: ([a-z -]+)", refusal(command, "unknown"))
    return str(parts).split()


@pytest.mark.usefixtures("target")
def test_only_the_named_parts_run() -> None:
    assert [command[-1] for command in make("bench", "PARTS=scan okvs") if command[0] == "cargo"] == ["scan", "okvs"]
    assert make("ci-extras", "PARTS=go")[-1][0] == "check-go-worker.sh"
    assert make("ci-extras") == [["lanes.sh", "extras"]]


@pytest.mark.usefixtures("target")
def test_a_part_that_fails_does_not_stop_the_next() -> None:
    write_program(Path("tests/tools/check-go-worker.sh"), "exit 1")
    refusal("ci-extras", "go year")
    assert "long::year::" in (Path.home() / "log").read_text()


@pytest.mark.usefixtures("target")
@pytest.mark.parametrize(("command", "part"), [("bench", "okvs"), ("ci-extras", "go")])
def test_a_misspelt_part_is_refused_before_anything_runs(command: str, part: str) -> None:
    assert "there is no part 'brwoser'" in refusal(command, f"{part} brwoser")
    assert {part, "browser"} < set(known_parts(command))
    assert not (Path.home() / "log").exists()


@pytest.mark.usefixtures("target")
@pytest.mark.parametrize(("command", "prefix"), [("bench", "bench-run-"), ("ci-extras", "extra-")])
def test_the_parts_that_are_offered_are_those_with_a_rule(command: str, prefix: str) -> None:
    rules = [line.split(":")[0] for path in Path().glob("*/*.mk") for line in path.read_text().splitlines()]
    targets = {name for rule in rules if rule.startswith(prefix) for name in rule.split()}
    assert targets == {prefix + part for part in known_parts(command)}


@pytest.mark.usefixtures("target")
def test_the_second_tier_runs_every_part() -> None:
    parts = known_parts("ci-extras")
    write_program(Path.home() / "bin/make")
    subprocess.run([ROOT / ".ci/lanes.sh", "extras"], check=True)
    made = re.findall(r"\textra-([a-z-]+)\t", (Path.home() / "log").read_text())
    assert sorted(made) == sorted(parts)


@pytest.mark.parametrize(
    ("cores", "gibibytes", "limits", "threads"),
    [
        (2, 16, {}, 4),
        (16, 64, {"cpu.max": "max 100000", "memory.max": "max"}, 32),
        (16, 8, {}, 8),
        (16, 64, {"cpu.max": "150000 100000"}, 3),
        (16, 64, {"memory.max": str(2 << 30)}, 2),
        (16, 64, {"memory.max": str(512 << 20)}, 1),
    ],
)
def test_two_system_tests_run_per_core_if_there_is_enough_memory(
    cores: int, gibibytes: int, limits: dict[str, str], threads: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_program(tmp_path / "nproc", f"echo {cores}")
    write_program(tmp_path / "sysctl", "exit 1")
    write_program(tmp_path / "getconf", f'if [ "$1" = PAGE_SIZE ]; then echo 4096; else echo {gibibytes << 18}; fi')
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    for name, limit in limits.items():
        (tmp_path / name).write_text(f"{limit}\n")
    assert int(subprocess.check_output([ROOT / "tests/tools/test-threads.sh", tmp_path])) == threads
