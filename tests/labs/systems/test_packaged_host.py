"""Debian 13 as a host under the packaged units, with the reference guest on btrfs and on OpenZFS."""

import json
import shlex

import pytest

from labs.harness import PROJECT, Lab, Row
from labs.harness.paths import REFERENCE_GUEST
from labs.systems.debian import HERE
from labs.systems.debian13 import TANK, Debian13

# For each store, the options of the server's pool and of the pool of its backups.
POOLS = {
    "btrfs": ("--loop 3G", "--loop 3G"),
    "zfs": ("--kind zfs --loop 3G", "--kind zfs --path tank"),
}
SET_UP = """
sh postinst configure
(palisade doctor || true) | grep 'fast-path' | tee /dev/stderr | grep '^good'
palisade cluster init --out new --device lo --host debian13=127.0.0.1:7100
palisade setup --from new/debian13
systemctl enable --now palisade
"""


def rows(machine: Debian13, command: str) -> list[Row]:
    return [json.loads(line) for line in machine.sh(f"palisade {command} --format jsonl 2>/dev/null").splitlines()]


class Server:
    """A server that is entered from the machine, without Palisade's help."""

    def __init__(self, machine: Debian13, name: str) -> None:
        self.machine = machine
        self.name = name

    def first_process(self) -> str:
        """A shell expression for its id."""
        [row] = [row for row in rows(self.machine, "server list") if row["name"] == self.name]
        return f"$(pgrep --oldest --parent $(cat /var/lib/palisade-engines/servers/{row['id']}/pid))"

    def enter(self, script: str) -> str:
        """The command that runs a script as the server's root."""
        return f"nsenter --target {self.first_process()} --all --root --wd /bin/sh -c {shlex.quote(script)}"

    def sh(self, script: str) -> str:
        return self.machine.sh(self.enter(script))

    def sql(self, statement: str) -> str:
        return self.sh(f"mariadb --batch --skip-column-names --execute {shlex.quote(statement)} pbx")

    def assert_healthy(self, ledger: str) -> None:
        """It has booted without a failure, is confined, and has these rows in whole tables."""
        has_booted = self.enter("systemctl is-system-running | grep -E 'running|degraded'")
        self.machine.wait_for(f"{has_booted} >/dev/null 2>&1")
        assert self.sh("systemctl --failed --no-legend") == ""
        self.sh("systemctl is-active asterisk && systemctl is-active mariadb")
        self.machine.sh(f"grep '^lxc-.*(enforce)' /proc/{self.first_process()}/attr/apparmor/current")
        assert self.sql("CHECK TABLE cdr, ledger").split().count("OK") == 2
        assert self.sql("SELECT GROUP_CONCAT(id ORDER BY id) FROM ledger") == ledger


def install(lab: Lab, machine: Debian13) -> None:
    """Does what the package does, and sets up a cluster of one host."""
    units = {f"/usr/lib/systemd/system/{unit.name}": unit for unit in (PROJECT / "packaging").glob("*.service")}
    machine.send({"/usr/bin/palisade": lab.program, "/root/postinst": PROJECT / "packaging/debian/postinst", **units})
    machine.sh(SET_UP)
    machine.wait_for("palisade network add LAN 10.1.0.0/24")
    machine.sh(f"zpool create -m none tank {TANK}")
    for store, (pool, vault) in POOLS.items():
        machine.sh(f"palisade storage init --name {store} {pool}")
        machine.sh(f"palisade storage init --name {store}-vault {vault}")


def back_up(machine: Debian13, job: str) -> str:
    """Runs a job, and returns whether its copy was full or incremental."""
    earlier = {task["id"] for task in rows(machine, "tasks --limit 200")}
    machine.sh(f"palisade backup job run {job}")
    [task] = [task for task in rows(machine, "tasks --limit 200") if task["id"] not in earlier and task["sync"]]
    assert task["attempt"] == 1
    assert task["fallback_reason"] is None
    return task["sync"]


def back_up_and_restore(machine: Debian13, store: str) -> None:
    """Leaves a restored server with the name of the store, and with the rows 1 to 4."""
    options = f"--pool {store} --image /srv/guest --root-password-stdin --grace 600"
    machine.sh(f"echo Vb7-kq2-Lm9x | palisade server add {store} {options}")
    server = Server(machine, store)
    server.assert_healthy(ledger="NULL")
    machine.sh(f"""
        palisade backup dataset add {store} --pool {store}-vault --keep-last 2
        palisade backup job add {store} --dataset {store} --servers {store}
        palisade backup job pause {store}
    """)
    for row, sync in enumerate(["full", "incremental", "incremental"], 1):
        server.sql(f"INSERT INTO ledger VALUES ({row}, 'before a backup')")
        assert back_up(machine, store) == sync
    server.sql("INSERT INTO ledger VALUES (9, 'after the last backup')")
    machine.sh(f"palisade server remove {store}; palisade backup restore {store}")
    server.assert_healthy(ledger="1,2,3")
    server.sql("INSERT INTO ledger VALUES (4, 'after the restore')")


def reboot(machine: Debian13) -> None:
    """A small server in each loop pool shows that the pool's data is back, too."""
    for store in POOLS:
        machine.sh(f"palisade server add small-{store} --pool {store} --memory 64M")
        Server(machine, f"small-{store}").sh("echo before the reboot >/root/mark")

    machine.reboot()

    count_running = """palisade server list --format jsonl | grep -c '"state":"running"'"""
    machine.wait_for(f"[ $({count_running}) = {2 * len(POOLS)} ]")
    for store in POOLS:
        assert Server(machine, f"small-{store}").sh("cat /root/mark") == "before the reboot"
        server = Server(machine, store)
        server.assert_healthy(ledger="1,2,3,4")
        # MariaDB says this only after a start on files that it had not closed.
        assert server.sh("journalctl -b -u mariadb | grep -ci 'crash recovery' || true") == "0"
    machine.assert_no_unit_has_failed()


@pytest.mark.soak
@pytest.mark.minutes(45)
@pytest.mark.usefixtures("debian13_is_built")
def test_servers_are_restored_and_come_back_after_a_reboot(lab: Lab, subtests: pytest.Subtests):
    machine = Debian13(lab)
    install(lab, machine)
    machine.send({"/srv/guest": REFERENCE_GUEST, "/root/priorities.sh": HERE / "priorities.sh"})
    for store in POOLS:
        with subtests.test(f"three backups and a restore on {store}"):
            back_up_and_restore(machine, store)
    with subtests.test("Palisade comes before busy guests, and a large job stalls no copy"):
        print(machine.sh("bash /root/priorities.sh"))
    with subtests.test("pools and servers are back after a reboot"):
        reboot(machine)
