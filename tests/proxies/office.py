"""Checks keys through the agent, Python and `series check` until standard input ends.

Usage: office.py URL SERIES PUBLIC_KEY

Each check prints a line with its reader, and the number of the list that it has read or what has gone wrong.
"""

import json
import os
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from collections.abc import Callable

from silhouette_client import connect

from servers import LISTED, UNLISTED, running, wait_until

URL, SERIES, PUBLIC_KEY = sys.argv[1:]
FLAGS = [SERIES, "--endpoints", URL, "--public-key", PUBLIC_KEY]
KEYS = [LISTED, UNLISTED]
AGENT = "http://127.0.0.1:7606"
# Together, the readers stay a little below the manual's rate limit.
REST_SECONDS = 1

# The id of the list, and the verdict of each key.
Checked = tuple[str, list[str]]

without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
series = connect(URL).series(SERIES, public_key=PUBLIC_KEY)
has_ended = threading.Event()


def read_answer(text: bytes) -> Checked:
    answer = json.loads(text)
    return answer["roundId"], [result["verdict"] for result in answer["results"]]


def agent() -> Checked:
    body, headers = json.dumps({"keys": KEYS}).encode(), {"Content-Type": "application/json"}
    try:
        with without_proxy.open(urllib.request.Request(f"{AGENT}/v1/lists/{SERIES}/check", body, headers)) as response:
            return read_answer(response.read())
    except urllib.error.HTTPError as error:
        raise RuntimeError(error.read()) from error


def python() -> Checked:
    checked = series.check(KEYS)
    return checked.round_id, [result.verdict for result in checked.results]


def command() -> Checked:
    done = subprocess.run(
        ["silhouettectl", "series", "check", *FLAGS, *KEYS, "-o=json"], capture_output=True, check=False
    )
    if not done.stdout:
        raise RuntimeError(done.stderr)
    return read_answer(done.stdout)


def keep_checking(reader: Callable[[], Checked]) -> None:
    while not has_ended.wait(REST_SECONDS):
        try:
            round_id, verdicts = reader()
            outcome = round_id.split("/")[-1] if verdicts == ["listed", "unlisted"] else f"wrong verdicts {verdicts}"
        except Exception as error:
            outcome = repr(error)
        os.write(sys.stdout.fileno(), f"{reader.__name__} {outcome}\n".encode())


# Beside other tests, a busy machine alone could miss the default deadline.
deadline = [] if os.environ.get("SILHOUETTE_SOAK") else ["--deadline=30s"]
with running("silhouettectl", "agent", *FLAGS, *deadline):
    wait_until(lambda: without_proxy.open(f"{AGENT}/readyz"))
    threads = [threading.Thread(target=keep_checking, args=[reader]) for reader in (agent, python, command)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    has_ended.set()
    for thread in threads:
        thread.join()
