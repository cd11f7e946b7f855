"""Runs the program of a `LocalNode`, and stops it and deletes its folder once the process that wanted it has ended.

It is a process of its own, since one that is killed cannot clean up. Its arguments are the folder and the command.
"""

import os
import select
import shutil
import subprocess
import sys

PAUSE = 0.2
"""Seconds between two looks at the parent process."""


def supervise(folder: str, command: list[str]) -> None:
    """Runs the command until standard input has a byte or ends, or the parent process has ended."""
    parent = os.getppid()
    try:
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as node:
            # Processes that the parent has forked keep standard input open after it has ended.
            while os.getppid() == parent and not select.select([sys.stdin], [], [], PAUSE)[0]:
                pass
            node.kill()
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    supervise(sys.argv[1], sys.argv[2:])
