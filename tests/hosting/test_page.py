"""The promises of docs/guides/hosting.md. The tests share a machine, and each leaves the list in service."""

import base64
import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from machine import JOB, LISTED, NEIGHBOUR, SETTINGS, SETUP, Machine, commands, wait_until

KEYS = "/etc/silhouette/keys/blocklist"
NINE_YEARS_SECONDS = 9 * 365 * 86_400


@contextmanager
def overriding_the_job(machine: Machine, settings: str) -> Iterator[None]:
    """Adds settings to the job's [Service] section, in a drop-in that is removed afterwards."""
    folder = "/run/systemd/system/silhouette-list@.service.d"
    machine.run(f"mkdir {folder}; cat >{folder}/test.conf; systemctl daemon-reload", "root", f"[Service]\n{settings}\n")
    try:
        yield
    finally:
        machine.run(f"rm -r {folder}; systemctl daemon-reload", "root")


def test_the_printed_command_tells_a_listed_page_from_its_neighbour(machine: Machine) -> None:
    assert machine.is_listed(LISTED)
    assert not machine.is_listed(NEIGHBOUR)
    assert machine.heartbeats() > 0
    assert re.search(r"Kind of keys: +url\n.*Downloads: +closed\n", machine.announcement, re.DOTALL)
    [look] = commands("Know when it fails")
    assert "verified at https://lists.example/" in machine.run(look)


def test_no_credential_needs_renewing_by_hand(machine: Machine) -> None:
    for file in ("certs/ca.crt", "certs/administrator/tls.crt", "tls/tls.crt"):
        machine.run(f"sudo openssl x509 -in /etc/silhouette/{file} -checkend {NINE_YEARS_SECONDS}")
    claims = machine.run(f"sudo cat {KEYS}/token").split(".")[1]
    assert json.loads(base64.urlsafe_b64decode(claims + "=="))["exp"] > time.time() + NINE_YEARS_SECONDS

    serial = "openssl s_client -connect lists.example:443 | openssl x509 -noout -serial"
    before = machine.run(serial)
    machine.run("systemctl is-active certbot.timer; sudo certbot renew --force-renewal --no-random-sleep-on-renew")
    wait_until(lambda: machine.run(serial) != before)


def test_the_script_can_run_again_while_the_backup_key_is_offline(machine: Machine) -> None:
    machine.run(f"sudo mv {KEYS}/backup.key /root")
    assert machine.run(SETUP) == machine.announcement
    machine.run(f"sudo test ! -e {KEYS}/backup.key; sudo mv /root/backup.key {KEYS}")


def test_the_list_and_its_timer_return_after_a_crash_of_the_machine(machine: Machine) -> None:
    machine.reboot()
    assert machine.is_listed(LISTED)
    before = machine.heartbeats()
    machine.write_feed(LISTED, "https://fresh.example/")
    machine.schedule("OnActiveSec=1s")
    wait_until(lambda: machine.heartbeats() > before)
    machine.schedule("OnCalendar=2199-01-01")
    assert machine.is_listed("https://fresh.example/")


@pytest.mark.parametrize(
    ("mishap", "cause"),
    [
        ("rm /srv/feeds/urls.txt", "404"),
        ("echo '<html><body>Maintenance</body></html>' >/srv/feeds/urls.txt", "HTML page"),
        ("systemctl stop nginx", "readers cannot check it at https://lists.example/"),
    ],
)
def test_a_failure_stops_the_heartbeat_and_leaves_the_list(machine: Machine, mishap: str, cause: str) -> None:
    before = machine.heartbeats()
    machine.run(mishap, "root")
    machine.refusal(JOB)
    log = machine.run("sudo journalctl --sync; sudo journalctl -u silhouette-list@blocklist")
    assert cause in log
    assert "secret" not in log
    assert machine.heartbeats() == before

    machine.run("sudo systemctl start nginx")
    assert machine.is_listed(LISTED)
    machine.write_feed(LISTED)
    machine.run(JOB)
    assert machine.heartbeats() == before + 1


def test_a_list_that_has_halved_is_not_published_and_sends_no_heartbeat(machine: Machine) -> None:
    def sends_heartbeat(entries: int) -> bool:
        before = machine.heartbeats()
        machine.write_feed(LISTED, *(f"https://site{number}.example/" for number in range(entries - 1)))
        machine.attempt(JOB)
        return machine.heartbeats() > before

    assert [sends_heartbeat(entries) for entries in (900, 150, 150, 800)] == [True, False, False, True]
    machine.run(f"sudo sed -i 's/^FLAGS=/&--min-keys 1/' {SETTINGS}")
    assert sends_heartbeat(1)
    machine.run(f"sudo sed -i 's/--min-keys 1//' {SETTINGS}")
    machine.reboot()
    assert machine.is_listed(LISTED)
    assert sends_heartbeat(1)


def test_the_job_can_be_started_many_times_in_quick_succession(machine: Machine) -> None:
    # A job that ends at once would reach systemd's default limit on a slow machine too.
    with overriding_the_job(machine, "ExecStart=\nExecStart=/bin/true"):
        starts = [machine.attempt(JOB) for _ in range(12)]
    assert [start.stderr for start in starts if start.returncode != 0] == []


def test_the_job_says_if_systemd_passes_no_credentials(machine: Machine) -> None:
    with overriding_the_job(machine, "LoadCredential="):
        machine.refusal(JOB)
    machine.run("journalctl --sync", "root")
    assert "LoadCredential=" in machine.run("sudo journalctl -u silhouette-list@blocklist")


def test_the_systems_folder_of_cas_counts_beside_ssl_cert_file(machine: Machine) -> None:
    machine.run("sudo install -m 644 /etc/silhouette/certs/ca.crt /srv/other-ca.crt")
    check = f"SSL_CERT_FILE=/srv/other-ca.crt {machine.reader_command(NEIGHBOUR)}"
    assert "unlisted" in machine.run(check, "guest")
    assert "set SSL_CERT_FILE" in machine.refusal(f"SSL_CERT_DIR=/srv/feeds {check}", "guest")
    # The server has no feed, but its status shows that its certificate was accepted.
    download = "silhouette-admin series publish other --keys url --from https://lists.example/feed --dry-run"
    assert "404" in machine.refusal(f"SSL_CERT_FILE=/srv/other-ca.crt {download}", "root")


def test_a_stranger_reaches_only_lookups(machine: Machine) -> None:
    listeners = [line.split()[3] for line in machine.run("ss --no-header -ltn").splitlines()]
    assert {address.split(":")[-1] for address in listeners if not address.startswith("127.")} == {"80", "443"}
    for path in ("silhouette.v1.Rounds/DeleteRound", "silhouette.v1.Rounds/StartRound", "metrics"):
        assert "404" in machine.refusal(f"curl -sSf --data '' https://lists.example/{path}", "guest")
    assert "UNAUTHENTICATED" in machine.refusal(machine.reader_command(LISTED) + " --mode download", "guest")


def test_another_user_can_neither_change_a_list_nor_read_a_secret(machine: Machine) -> None:
    machine.run("sudo install -m 644 /etc/silhouette/certs/ca.crt /srv")
    for change in ("delete blocklist --yes", "publish blocklist --keys url --from /srv/feeds/urls.txt"):
        assert "TLS_REQUIRED" in machine.refusal(f"silhouettectl series {change}", "guest")
        assert "UNAUTHENTICATED" in machine.refusal(f"silhouettectl series {change} --cacert /srv/ca.crt", "guest")
    machine.refusal("curl --fail http://127.0.0.1:7603/metrics", "guest")
    accessible = machine.attempt("find /etc/silhouette /var/lib/silhouette -type f -readable -o -writable", "guest")
    assert sorted(accessible.stdout.split()) == ["/etc/silhouette/node.yaml", "/etc/silhouette/site.conf"]
    assert "Permission denied" in machine.refusal(f"cat {KEYS}/signing.key", "silhouette")
    # systemd rates a unit without a sandbox at 9 of 10.
    machine.run("systemd-analyze security --threshold=25 silhouette silhouette-list@blocklist")


def test_nginx_records_no_reader_and_lets_pages_read_its_refusals(machine: Machine) -> None:
    logs = "cat /var/log/nginx/*.log"
    before = machine.run(logs, "root")
    flood = "curl -si -H 'Origin: https://app.example' 'https://lists.example/readyz?[1-500]'"
    responses = machine.run(flood).lower().split("http/1.1 ")[1:]
    assert {response[:3] for response in responses} == {"200", "429"}
    for response in responses:
        assert response.count("access-control-allow-origin: *") == 1
        assert ("retry-after: 1" in response) == response.startswith("429")
    assert machine.is_listed(LISTED)
    assert machine.run(logs, "root") == before


def test_a_rollback_lasts_until_the_job_is_resumed(machine: Machine) -> None:
    roll_back, resume = commands("Roll back")
    machine.write_feed(LISTED, NEIGHBOUR)
    machine.run(JOB)
    assert machine.is_listed(NEIGHBOUR)
    machine.run(roll_back + SETUP)
    assert not machine.is_listed(NEIGHBOUR)
    machine.write_feed(LISTED, "https://resumed.example/")
    machine.run(resume + "systemctl is-enabled silhouette-list@blocklist.timer")
    assert machine.is_listed("https://resumed.example/")


def test_a_second_list_has_its_own_keys_and_can_be_removed(machine: Machine) -> None:
    machine.write("/srv/drop.txt", "198.51.100.0/24\n")
    # As Windows saves it.
    machine.write("/etc/silhouette/lists/bad-ranges.conf", '\ufeff# Ranges\r\nFEED=/srv/drop.txt\r\nKEYS="ip"\r\n')
    machine.run(r"sudo sed -i 's/downloads: \[\]/downloads: [bad-ranges]/' /etc/silhouette/node.yaml")
    both = machine.run(SETUP)
    assert len(set(re.findall("[0-9a-f]{64}", both))) == 4
    second = both.removesuffix(machine.announcement)
    assert re.search(r"Kind of keys: +ip\n.*Downloads: +open\n", second, re.DOTALL)
    check = second[second.index("silhouettectl") :].strip()
    assert "unlisted" in machine.run(f"{check} --mode download", "guest")

    machine.run(f"sudo rm /etc/silhouette/lists/bad-ranges.conf; {SETUP}")
    machine.refusal(check, "guest")
    assert "bad-ranges" not in machine.run("systemctl list-timers")


@pytest.mark.parametrize(
    ("file", "edit", "cause"),
    [
        (SETTINGS, "s/^HEARTBEAT/HEARTBEET/", "must begin with FEED="),
        (SETTINGS, "s/^FEED=.*/FEED=urls.txt/", "set FEED in"),
        ("/etc/silhouette/node.yaml", "s/^web:/wep:/", "wep"),
        ("/etc/nginx/conf.d/silhouette.conf", "s/server_name lists/server_name old.lists/", "serves old.lists"),
    ],
)
def test_the_script_names_a_mistake_and_the_list_stays(machine: Machine, file: str, edit: str, cause: str) -> None:
    machine.run(f"sudo sed --in-place=.good '{edit}' {file}")
    message = machine.refusal(SETUP)
    machine.run(f"sudo mv {file}.good {file}")
    assert cause in message
    assert machine.is_listed(LISTED)


def test_the_script_does_not_hide_an_existing_site(machine: Machine) -> None:
    own, ours = "/etc/nginx/sites-enabled/own", "/etc/nginx/conf.d/silhouette.conf"
    machine.run(f"sed s/silhouette/own/g {ours} >{own}; mv {ours} /root", "root")
    assert "conflicting server name" in machine.refusal(SETUP)
    machine.run(f"test ! -e {ours}; rm {own}; mv /root/silhouette.conf {ours}", "root")


def test_readers_need_no_update_when_the_owner_changes_to_the_backup_key(machine: Machine) -> None:
    machine.run(f"cd {KEYS}; mv backup.key signing.key; mv backup.pub signing.pub", "root")
    announcement = machine.run(SETUP)
    assert machine.is_listed(LISTED)
    assert len(set(re.findall("[0-9a-f]{64}", machine.announcement + announcement))) == 3
    machine.announcement = announcement


def test_removal_leaves_nothing_and_a_backup_brings_the_list_back(machine: Machine) -> None:
    [remove] = commands("Remove everything")
    machine.run(f"sudo cp -a /etc/silhouette /root/backup\n{remove}")
    assert machine.run("sudo find /etc /usr/local /var/lib -name '*silhouette*'") == ""
    assert machine.run("ss --no-header -ltn 'sport = 7604'") == ""
    assert machine.run(f"sudo mv /root/backup /etc/silhouette; {SETUP}") == machine.announcement
    assert machine.is_listed(LISTED)
    assert "*-*-* *:00:00" in machine.run("systemctl show --property TimersCalendar silhouette-list@blocklist.timer")
