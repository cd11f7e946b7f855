"""How a client finds nodes, and proves who it is."""

import copy
import os
import subprocess
import sys
import time
from pathlib import Path
from subprocess import PIPE

import pytest

from nodes import PROGRAMS
from silhouette_client import (
    InvalidArgumentError,
    RefusedError,
    RoundSpec,
    SilhouetteError,
    SilhouetteWarning,
    UnreachableError,
    connect,
)
from silhouette_client.node import free_addresses


def test_a_worker_has_a_token(secured: tuple[str, Path]) -> None:
    address, folder = secured
    with connect(address, ca_certificate=folder / "certs/ca.crt", token_file=folder / "w0.token") as client:
        levels = client.start_round("levels-token", RoundSpec(workers=1, value_type=int))
        with pytest.raises(RefusedError) as caught:
            client.publish(levels, "w1", {"vertex-17": 3})
        assert caught.value.reason == "FORBIDDEN"
        client.publish(levels, "w0", {"vertex-17": 3})
        client.wait(levels)
        assert copy.copy(client).get(levels, "vertex-17", int) == 3


def test_an_administrator_has_a_directory(secured: tuple[str, Path]) -> None:
    address, folder = secured
    with connect(address, tls_dir=folder / "certs/administrator") as client:
        client.delete_round(client.start_round("deleted", RoundSpec(workers=1)))
    with connect(address, timeout=0.5) as stranger, pytest.raises(SilhouetteError):
        stranger.list_rounds()


def test_variables_of_the_command_line_count(secured: tuple[str, Path], monkeypatch: pytest.MonkeyPatch) -> None:
    address, folder = secured
    administrator = folder / "certs/administrator"
    monkeypatch.setenv("SILHOUETTECTL_ENDPOINTS", f" {address}, ")
    monkeypatch.setenv("SILHOUETTECTL_CACERT", str(folder / "certs/ca.crt"))
    monkeypatch.setenv("SILHOUETTECTL_TOKEN_FILE", str(folder / "w0.token"))
    monkeypatch.setenv("SILHOUETTECTL_TIMEOUT", "20s")
    with connect() as worker, pytest.raises(RefusedError):
        worker.delete_round(worker.start_round("levels-kept", RoundSpec(workers=1)))
    monkeypatch.setenv("SILHOUETTECTL_CERT", str(administrator / "tls.crt"))
    monkeypatch.setenv("SILHOUETTECTL_KEY", str(administrator / "tls.key"))
    with connect() as client:
        client.delete_round("levels-kept")
    # An argument replaces what is in the environment.
    with connect(token_file=folder / "w0.token") as worker, pytest.raises(RefusedError):
        worker.seal_round(worker.start_round("levels-open", RoundSpec(workers=1)))


def test_one_node_of_three_is_not_a_majority(endpoint: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with connect(endpoint, trust="majority") as client:
        levels = client.start_round("levels-trusted", RoundSpec(workers=1, value_type=int))
        client.publish(levels, "w0", {"vertex-17": 3})
        with pytest.warns(SilhouetteWarning, match="one node says who votes"):
            assert client.get_many(client.wait(levels), ["vertex-17"], mode="pir") == [3]
    endpoints = [endpoint, *free_addresses(2)]
    with connect(endpoints) as client:
        assert client.get(levels, "vertex-17") == 3
    with connect(endpoints, trust="majority", timeout=0.3) as client, pytest.raises(UnreachableError):
        copy.copy(client).get(levels, "vertex-17")
    monkeypatch.setenv("SILHOUETTECTL_TRUST", "majority")
    with connect(endpoints, timeout=0.3) as client, pytest.raises(UnreachableError):
        client.get(levels, "vertex-17")
    with connect(endpoints, trust="any-node") as client:
        assert client.get(levels, "vertex-17") == 3


def test_wrong_settings_are_refused_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(InvalidArgumentError, match="endpoint"):
        connect([])
    with pytest.raises(InvalidArgumentError):
        connect("nowhere")
    with pytest.raises(TypeError, match=r"endpoints are addresses.* not int"):
        connect(7601)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="did you mean 'token_file'"):
        connect(tokenfile="w0.token")  # type: ignore[call-arg]
    with pytest.raises(ValueError, match="timeout"):
        connect(timeout=-1)
    with pytest.raises(ValueError, match="any-node or majority"):
        connect(trust="all")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="need each other"):
        connect(ca_certificate="ca.crt", certificate="tls.crt")
    with pytest.raises(InvalidArgumentError, match="missing"):
        connect(tls_dir=tmp_path / "missing")
    monkeypatch.setenv("SILHOUETTECTL_TIMEOUT", "soon")
    with pytest.raises(ValueError, match="soon"):
        connect()


def test_blank_variables_count_as_not_set(endpoint: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("CACERT", "TOKEN_FILE", "TIMEOUT", "TRUST"):
        monkeypatch.setenv(f"SILHOUETTECTL_{name}", " ")
    with connect(endpoint) as client:
        assert client.start_round("blank", RoundSpec(workers=1)).phase == "open"


def test_a_killed_process_leaves_no_node_behind(tmp_path: Path) -> None:
    program = "import silhouette_client as sc; node = sc.LocalNode(); print(node.endpoint, flush=True); input()"
    environment = {**os.environ, "TMPDIR": str(tmp_path), "PATH": str(PROGRAMS)}
    with subprocess.Popen([sys.executable, "-c", program], env=environment, stdin=PIPE, stdout=PIPE) as owner:
        assert owner.stdout
        endpoint = owner.stdout.readline().decode().strip()
        assert list(tmp_path.iterdir())
        owner.kill()
    for _ in range(600):
        if not list(tmp_path.iterdir()):
            break
        time.sleep(0.1)
    assert not list(tmp_path.iterdir())
    with connect(endpoint, timeout=0.2) as client, pytest.raises(UnreachableError):
        client.list_rounds()
