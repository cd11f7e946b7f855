"""One worker that trains a model of clicks with the others. The README beside it says who learns what."""

import argparse

import numpy as np
from silhouette_client import RoundSpec, Steps, connect

ROW = np.dtype((np.float32, 16))
BATCH, STEPS, RATE, CLIP, NOISE = 8, 30, 0.5, 1.0, 0.1

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("clicks", help="a file with an item's number per line, followed by 1 for a click or else 0")
parser.add_argument("--items", required=True, help="the round that has a vector for each item")
parser.add_argument("--run", required=True, help="the name of this run, with which the ids of its rounds begin")
parser.add_argument("--worker", required=True, help="the name of this worker")
parser.add_argument("--workers", required=True, help="the names of all workers, separated by commas")
parser.add_argument("--resume", action="store_true", help="continue from the step that is saved in the folder steps")
args = parser.parse_args()
names, clicks = args.workers.split(","), np.loadtxt(args.clicks, dtype=np.int64, ndmin=2)
if clicks.shape[1] != 2 or not np.isin(clicks[:, 1], (0, 1)).all():
    parser.error(f"each line of {args.clicks} must have an item's number, and then 0 or 1")

client = connect()
items, spec = client.wait(args.items), RoundSpec(workers=names, value_type=ROW, plain=True)
settings = {"items": items.uid, "batch": BATCH, "steps": STEPS, "rate": RATE, "clip": CLIP, "noise": NOISE}
options = {"settings": settings, "inputs": [args.clicks], "state": np.zeros((2, 16)).tobytes(), "resume": args.resume}
run = Steps(client, args.run, worker=args.worker, workers=names, folder="steps", spec=spec, **options)
while True:
    # All workers have the same shared weights. Each adds personal ones, which it never publishes.
    shared, personal = np.frombuffer(run.state).reshape(2, 16)
    if run.step > 0:
        shared = shared - RATE * client.get_array(run.round, names).filled().mean(axis=0)
    if run.step == STEPS:
        break
    batch = clicks.take(range(run.step * BATCH, (run.step + 1) * BATCH), axis=0, mode="wrap")
    # An unknown item counts as zeros, since failing here would tell the nodes something about the batch.
    vectors = client.get_array(items, batch[:, 0], ROW, exactly=BATCH).filled(0)
    gradient = vectors.T @ (1 / (1 + np.exp(-vectors @ (shared + personal))) - batch[:, 1]) / BATCH
    noisy = gradient / max(1, np.linalg.norm(gradient) / CLIP) + np.random.default_rng().normal(0, NOISE, 16)
    state = np.stack([shared, personal - RATE * gradient]).tobytes()
    run.publish({args.worker: noisy.astype(np.float32)}, state=state)
np.savetxt(f"{args.worker}.model", [shared, personal])
