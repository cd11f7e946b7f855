"""One worker of a breadth-first search in a split graph. docs/guides/own-computation.md explains it."""

import argparse
import json
import logging
import re
import sys
from pathlib import Path

from silhouette_client import RoundSpec, SilhouetteError, Steps, connect

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("edges", type=Path, help="a file with two vertices per line: at least all edges of this worker")
parser.add_argument("--run", required=True, help="the name of this run, with which the ids of its rounds begin")
parser.add_argument("--worker", type=int, required=True, help="from 0; vertex v belongs to worker v mod WORKERS")
parser.add_argument("--workers", type=int, required=True, help="the number of workers")
parser.add_argument("--vertices", type=int, required=True, help="a public bound: all vertices are less than this")
parser.add_argument("--source", type=int, default=0, help="the vertex from which distances count (default: 0)")
parser.add_argument("--lookups", type=int, help="a public bound on a worker's neighbours (default: --vertices)")
parser.add_argument("--folder", default="steps", help="where the worker saves its latest step (default: steps)")
parser.add_argument("--resume", action="store_true", help="continue from the saved step, if there is one")
args = parser.parse_args()
if not (0 <= args.worker < args.workers and 0 <= args.source < args.vertices):
    parser.error("--worker must be less than --workers, and --source less than --vertices; both count from 0")
me, names = f"w{args.worker}", [f"w{number}" for number in range(args.workers)]
logging.basicConfig(level=logging.INFO, format=f"{me}: %(message)s")

try:
    edges, mine = list[tuple[int, int]](), range(args.worker, args.vertices, args.workers)
    for number, line in enumerate(args.edges.read_text("utf-8-sig", errors="replace").splitlines(), 1):
        if (edge := re.fullmatch(r"\s*(\d+)[\s,;]+(\d+)\s*", line)) and max(map(int, edge.groups())) < args.vertices:
            edges += [(int(u), int(v)) for u, v in (edge.group(1, 2), edge.group(2, 1)) if int(u) in mine]
        elif line.strip() and not line.startswith(("#", "%")):
            raise ValueError(f"{args.edges}, line {number}: expected two numbers less than --vertices")
    if len(neighbours := sorted({other for _, other in edges})) > (lookups := args.lookups or args.vertices):
        raise ValueError(f"this worker's vertices have {len(neighbours)} neighbours; raise --lookups")

    client, spec = connect(), RoundSpec(workers=names, value_type=int)
    settings = {"source": args.source, "vertices": args.vertices}
    options = {"settings": settings, "inputs": [args.edges], "resume": args.resume}
    with Steps(client, args.run, worker=me, workers=names, folder=args.folder, spec=spec, **options) as run:
        if run.step == 0:
            first = [(args.source, 0)] if args.source in mine else []
            run.publish(first, public=[len(first)], state=json.dumps(first).encode())
        distances: dict[int, int] = dict(json.loads(run.state))
        # All workers read the same counts, so all of them stop at the same step.
        while reached := sum(count for [count] in run.public.values()):
            logging.info("step %d, new vertices: %d", run.step, reached)
            # The call is padded, so the nodes do not learn the number of neighbours.
            found = dict(zip(neighbours, client.get_many(run.round, neighbours, exactly=lookups), strict=True))
            new = {own: run.step for own, other in edges if own not in distances and found[other] is not None}
            distances |= new
            run.publish(new, public=[len(new)], state=json.dumps(list(distances.items())).encode())
        run.finish()
except (SilhouetteError, OSError, ValueError) as error:
    sys.exit(f"error: {error}".replace("resume=True", "--resume"))
sys.stdout.writelines(f"{vertex}\t{distance}\n" for vertex, distance in sorted(distances.items()))
