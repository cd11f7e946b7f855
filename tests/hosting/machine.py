"""A small machine with a real systemd, as a container without a network. Its owner follows docs/guides/hosting.md."""

import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).parent
PAGE = (HERE / "../../docs/guides/hosting.md").read_text()
JOB = "sudo systemctl start silhouette-list@blocklist"
SETUP = "sudo hosting/setup.sh lists.example"
SETTINGS = "/etc/silhouette/lists/blocklist.conf"
LISTED, NEIGHBOUR = "https://forms.example/d/AbC", "https://forms.example/d/Mine"
TIME_LIMIT_SECONDS = 120

# systemd needs to mount file systems and to manage its own control groups.
# The memory limit covers the whole machine, without swap.
DOCKER_FLAGS = """
    --network none --add-host lists.example:127.0.0.1 --memory 768m --memory-swap 768m --stop-signal SIGRTMIN+3
    --cgroupns private --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt apparmor=unconfined --tmpfs /run
"""
BOOT = "mount --make-rshared / && umount --recursive /sys/fs/cgroup && exec /sbin/init"


def docker(*words: str | Path) -> str:
    return subprocess.run(["docker", *words], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def commands(heading: str) -> list[str]:
    """The page's blocks of commands under a heading."""
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)


def wait_until(holds: Callable[[], bool]) -> None:
    end = time.monotonic() + TIME_LIMIT_SECONDS
    while not holds():
        assert time.monotonic() < end, "timed out"
        time.sleep(0.2)


class Machine:
    def __init__(self, image: str) -> None:
        self.container = docker("run", "--detach", *DOCKER_FLAGS.split(), image, "sh", "-c", BOOT)
        self.folder = "/"
        # What the setup script has printed for readers.
        self.announcement = ""

    def prepare(self, archive: Path) -> None:
        """Provides what the page assumes: users, an ACME server, a feed, and the archive."""
        self.wait_for_boot()
        self.run((HERE / "surroundings.sh").read_text(), user="root")
        self.folder = "/home/owner"
        docker("cp", archive, f"{self.container}:{self.folder}")
        self.write_feed(LISTED)

    def set_up(self) -> None:
        certify, unpack, describe, run_script = commands("Set it up")
        self.run(certify)
        self.folder = self.run(f"{unpack} pwd").strip()
        self.run(f"export SUDO_EDITOR=/opt/fill-in-settings\n{describe}")
        self.announcement = self.run(run_script)

    def attempt(self, script: str, user: str = "owner", text: str = "") -> subprocess.CompletedProcess[str]:
        words = ["docker", "exec", "--interactive", "--user", user, "--workdir", self.folder, self.container]
        return subprocess.run([*words, "bash", "-ec", script], input=text, capture_output=True, text=True, check=False)

    def run(self, script: str, user: str = "owner", text: str = "") -> str:
        """Returns the output of commands that must succeed."""
        result = self.attempt(script, user, text)
        assert result.returncode == 0, f"{script}\n{result.stdout}{result.stderr}"
        return result.stdout

    def refusal(self, script: str, user: str = "owner") -> str:
        """Returns the messages of commands that must fail."""
        result = self.attempt(script, user)
        assert result.returncode != 0, f"{script}\n{result.stdout}{result.stderr}"
        return result.stderr

    def write(self, path: str, text: str) -> None:
        self.run(f"cat >{path}", "root", text)

    def write_feed(self, *lines: str) -> None:
        self.write("/srv/feeds/urls.txt", "\n".join(lines) + "\n")

    def schedule(self, setting: str) -> None:
        """Replaces the schedule of all lists' timers."""
        folder = "/etc/systemd/system/silhouette-list@.timer.d"
        override = f"[Timer]\nOnCalendar=\nRandomizedDelaySec=0\nAccuracySec=1s\n{setting}\n"
        self.run(f"mkdir -p {folder}; cat >{folder}/override.conf; systemctl daemon-reload", "root", override)

    def reader_command(self, key: str) -> str:
        """The command that the script has printed, for this key."""
        return (
            self.announcement[self.announcement.index("silhouettectl") :].replace("https://example.com/", key).strip()
        )

    def is_listed(self, key: str) -> bool:
        result = self.attempt(self.reader_command(key), "guest")
        assert result.returncode in (0, 8), result.stderr
        return result.returncode == 8

    def heartbeats(self) -> int:
        return self.run("cat /var/log/feeds.log", "root").count("GET /beat?id=secret")

    def reboot(self) -> None:
        """Kills all processes at once, and boots again."""
        docker("kill", self.container)
        docker("start", self.container)
        self.wait_for_boot()

    def wait_for_boot(self) -> None:
        state = "systemctl is-system-running"
        wait_until(lambda: self.attempt(state, "root").stdout.strip() in ("running", "degraded"))

    def remove(self) -> None:
        docker("rm", "--force", self.container)
