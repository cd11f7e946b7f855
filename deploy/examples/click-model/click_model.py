"""One worker of federated learning, which trains a model of clicks. The README beside it says who learns what."""

import argparse

import numpy as np
from silhouette_client import Steps, connect

ROW = np.dtype((np.float32, 16))
BATCH, STEPS, RATE, CLIP, NOISE = 8, 300, 0.5, 1.0, 0.1

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("clicks", help="a file with an item's number per line, followed by 1 for a click or else 0")
parser.add_argument("--items", required=True, help="the round that has a vector for each item")
parser.add_argument("--run", required=True, help="the name of this run, with which the ids of its rounds begin")
parser.add_argument("--worker", required=True, help="the name of this worker")
parser.add_argument("--workers", required=True, help="the names of all workers, separated by commas")
parser.add_argument("--min-workers", type=int, help="the number of workers that a step needs (default: all)")
parser.add_argument("--resume", action="store_true", help="continue from the step that is saved in the folder steps")
args = parser.parse_args()
names, clicks = args.workers.split(","), np.loadtxt(args.clicks, dtype=np.int64, ndmin=2)
if clicks.shape[1] != 2 or not np.isin(clicks[:, 1], (0, 1)).all():
    parser.error(f"each line of {args.clicks} must have an item's number, and then 0 or 1")

client = connect()
items = client.wait(args.items)
with Steps(
    client,
    args.run,
    worker=args.worker,
    workers=names,
    folder="steps",
    array=ROW,
    settings={"items": items.uid, "batch": BATCH, "steps": STEPS, "rate": RATE, "clip": CLIP, "noise": NOISE},
    inputs=[args.clicks],
    state=np.zeros(16).tobytes(),
    resume=args.resume,
    min_workers=args.min_workers,
    grace_period=5,
    # Each step has whole models, and not their changes, so a worker that has missed some steps loses nothing.
    skip_missed=True,
) as run:
    while True:
        # All workers have the same shared weights. Each adds personal ones, which it never publishes.
        shared, personal = run.arrays.mean(axis=0) if run.step else np.zeros(16), np.frombuffer(run.state)
        if run.step == STEPS:
            break
        batch = clicks.take(range(run.step * BATCH, (run.step + 1) * BATCH), axis=0, mode="wrap")
        # An unknown item counts as zeros, since failing here would tell the nodes something about the batch.
        vectors = client.get_array(items, batch[:, 0], ROW, exactly=BATCH).filled(0)
        gradient = vectors.T @ (1 / (1 + np.exp(-vectors @ (shared + personal))) - batch[:, 1]) / BATCH
        noisy = gradient / max(1, np.linalg.norm(gradient) / CLIP) + np.random.default_rng().normal(0, NOISE, 16)
        model, state = (shared - RATE * noisy).astype(np.float32), (personal - RATE * gradient).tobytes()
        run.publish(array=model, public={"gradient": np.linalg.norm(noisy)}, state=state)
    run.finish()
np.savetxt(f"{args.worker}.model", [shared, personal])
