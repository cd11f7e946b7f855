"""A list of a realistic size fits the page's small machine. The soak runs this with optimised programs.

The 768 MiB hold the node, the publishing job, nginx, systemd and two readers, without swap.
"""

import random
import threading
from concurrent.futures import ThreadPoolExecutor

from machine import JOB, LISTED, NEIGHBOUR, Machine

URLS = 300_000
REPLACEMENTS = 20
LIMIT_BYTES = 768 << 20


def feed(seed: int) -> list[str]:
    """URLs of about 80 characters. A third are on 100 shared hosts, and each of the others has a domain of its own."""
    bits = random.Random(seed).getrandbits
    hosts = (f"login.site-{bits(48):x}.com" if n % 3 else f"forms.shared-{n % 100}.com" for n in range(URLS))
    return [f"https://{host}/account/{bits(64):x}/verify.php?id={bits(32)}" for host in hosts]


def read_control_group(machine: Machine, version_1: str, version_2: str) -> str:
    return machine.run(f"cd /sys/fs/cgroup; cat memory/memory.{version_1} || cat memory.{version_2}", "root")


def test_300_000_urls_are_replaced_under_lookups_within_768_mib(machine: Machine) -> None:
    assert int(read_control_group(machine, "limit_in_bytes", "max")) == LIMIT_BYTES
    node_id = "systemctl show --value --property MainPID silhouette"
    node = machine.run(node_id).strip()
    finished = threading.Event()

    def keep_checking(key: str) -> int:
        checks = 0
        while not finished.is_set():
            assert machine.is_listed(key) == (key == LISTED)
            checks += 1
        return checks

    with ThreadPoolExecutor() as pool:
        readers = [pool.submit(keep_checking, key) for key in (LISTED, NEIGHBOUR)]
        try:
            for seed in range(1 + REPLACEMENTS):
                urls = feed(seed)
                machine.write_feed(LISTED, *urls)
                machine.run(JOB)
                assert machine.is_listed(urls[-1])
        finally:
            finished.set()
        checks = sum(reader.result() for reader in readers)

    assert checks > REPLACEMENTS
    assert machine.run(node_id).strip() == node
    assert "oom_kill 0" in read_control_group(machine, "oom_control", "events")
    print(f"{checks} checks; the node's peak memory, its disk, and the last job:")
    print(machine.run(f"grep VmHWM /proc/{node}/status; du -sh /var/lib/silhouette", "root"))
    print(machine.run("sudo journalctl -u silhouette-list@blocklist -n 14"))
