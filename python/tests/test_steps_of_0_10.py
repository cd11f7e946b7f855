"""A run that release 0.10 began continues.

That release saved the files in steps-0.10 at step 3. In step n, each worker published n under its own name, with the
public number n - 1. Its state is the sum of the other's values.
"""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from urllib.parse import quote

import pytest

from silhouette_client import Client, RefusedError, RoundSpec, Steps
from steps_support import rounds_of

WORKERS = ["a", "b"]
SPEC = RoundSpec(workers=WORKERS, max_pairs=2, value_type=int, retention=8 * 24 * 3600)
NOTES = RoundSpec(workers=WORKERS, max_pairs=2, max_key_bytes=128, max_value_bytes=65_535, plain=True)


def publish_as_0_10_did(client: Client, name: str, publications: int) -> None:
    """Makes the first few publications of steps 2 and 3, each of which had two rounds."""
    for number in range(publications):
        step, has_pairs, worker = 2 + number // 4, number % 4 >= 2, WORKERS[number % 2]
        value = step if has_pairs else json.dumps({"public": [step - 1]}).encode()
        round = client.start_round(f"{name}/step-{step}{'' if has_pairs else '-public'}", SPEC if has_pairs else NOTES)
        client.publish(round, worker, {worker: value})
        if worker == WORKERS[-1]:
            client.wait(round)


def resume(client: Client, name: str, folder: Path, worker: str) -> int:
    [other] = set(WORKERS) - {worker}
    with Steps(client, name, worker=worker, workers=WORKERS, folder=folder, spec=SPEC, resume=True) as run:
        while True:
            assert run.public == {each: [run.step - 1] for each in WORKERS}
            total = int(run.state) + client.get(run.round, other)
            if run.step == 6:
                run.finish()
                return total
            run.publish({worker: run.step + 1}, public=[run.step], state=b"%d" % total)


@pytest.mark.parametrize("publications", range(4, 9))
def test_it_continues_from_every_point_of_a_step(
    client: Client, name: str, tmp_path: Path, pool: ThreadPoolExecutor, publications: int
) -> None:
    publish_as_0_10_did(client, name, publications)
    for worker in WORKERS:
        saved = Path(__file__).parent / f"steps-0.10/{worker}.step"
        shutil.copy(saved, tmp_path / (quote(f"{name}/{worker}", safe="") + ".step"))
    assert list(pool.map(partial(resume, client, name, tmp_path), WORKERS)) == [21, 21]
    assert rounds_of(client, name) == []


def test_a_worker_of_that_release_cannot_go_on_beside_a_run(client: Client, name: str, tmp_path: Path) -> None:
    run = Steps(client, name, worker="a", workers=WORKERS, folder=tmp_path, spec=SPEC)
    with run, pytest.raises(RefusedError, match="update this worker"):
        client.start_round(f"{name}/step-1-public", NOTES)
