"""The machine as a host under the packaged units, with the reference guest on btrfs and on OpenZFS."""

import json
import shlex
from pathlib import Path
from typing import Any

from debian13 import MACHINE, send, sh, wait_for
from machine import SOURCE, disk, expect

# For each store the pool of the server, and the pool of its backups.
POOLS = {
    "btrfs": ("--loop 3G", "--loop 3G"),
    "zfs": ("--kind zfs --loop 3G", "--kind zfs --path tank"),
}
ENGINES = "/var/lib/palisade-engines"


def rows(command: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in sh(f"palisade {command} --format jsonl 2>/dev/null").splitlines()]


def first_process(server: str) -> str:
    """A shell expression for the id of a server's first process."""
    (row,) = (row for row in rows("server list") if row["name"] == server)
    return f"$(pgrep --oldest --parent $(cat {ENGINES}/servers/{row['id']}/pid))"


def inside(server: str, script: str) -> str:
    """The command that runs a script as a server's root."""
    return f"nsenter --target {first_process(server)} --all --root --wd /bin/sh -c {shlex.quote(script)}"


def sql(server: str, statement: str) -> str:
    return sh(inside(server, f"mariadb --batch --skip-column-names --execute {shlex.quote(statement)} pbx"))


def expect_rows(server: str, ids: str) -> None:
    """The guest has booted without a failure, is confined, and has these rows in whole tables."""
    wait_for(inside(server, "systemctl is-system-running | grep -E 'running|degraded'") + " >/dev/null 2>&1")
    expect(f"failed units of {server}", sh(inside(server, "systemctl --failed --no-legend")), "")
    sh(inside(server, "systemctl is-active asterisk && systemctl is-active mariadb"))
    sh(f"grep '^lxc-.*(enforce)' /proc/{first_process(server)}/attr/apparmor/current")
    expect(f"tables of {server}", sql(server, "CHECK TABLE cdr, ledger").split().count("OK"), 2)
    expect(f"rows of {server}", sql(server, "SELECT GROUP_CONCAT(id ORDER BY id) FROM ledger"), ids)


def install(program: Path) -> None:
    """Does what the package does, and sets up a cluster of one host."""
    units = {f"/usr/lib/systemd/system/{unit.name}": unit for unit in (SOURCE / "packaging").glob("*.service")}
    send({"/usr/bin/palisade": program, "/root/postinst": SOURCE / "packaging/debian/postinst", **units})
    sh("""
        sh postinst configure
        (palisade doctor || true) | grep 'fast-path' | tee /dev/stderr | grep '^good'
        palisade cluster init --out new --device lo --host debian13=127.0.0.1:7100
        palisade setup --from new/debian13
        systemctl enable --now palisade
    """)
    wait_for("palisade network add LAN 10.1.0.0/24")
    sh(f"zpool create -m none tank {disk('tank')}")
    for store, (pool, vault) in POOLS.items():
        sh(f"palisade storage init --name {store} {pool}; palisade storage init --name {store}-vault {vault}")


def back_up(store: str) -> str:
    """Runs the job of a store, and returns whether its copy was full or incremental."""
    before = {task["id"] for task in rows("tasks --limit 200")}
    sh(f"palisade backup job run {store}")
    (task,) = (task for task in rows("tasks --limit 200") if task["id"] not in before and task["sync"])
    expect("the attempt, and the reason for another base", (task["attempt"], task["fallback_reason"]), (1, None))
    return str(task["sync"])


def back_up_and_restore(store: str) -> None:
    """Leaves a restored server of this name, with the rows 1 to 4."""
    sh(f"echo Vb7-kq2-Lm9x | palisade server add {store} --pool {store} --image /srv/guest --root-password-stdin --grace 600")
    expect_rows(store, "NULL")
    sh(f"""
        palisade backup dataset add {store} --pool {store}-vault --keep-last 2
        palisade backup job add {store} --dataset {store} --servers {store}
        palisade backup job pause {store}
    """)
    for row, sync in enumerate(["full", "incremental", "incremental"], 1):
        sql(store, f"INSERT INTO ledger VALUES ({row}, 'before a backup')")
        expect(f"backup {row} on {store}", back_up(store), sync)
    sql(store, "INSERT INTO ledger VALUES (9, 'after the last backup')")
    sh(f"palisade server remove {store}; palisade backup restore {store}")
    expect_rows(store, "1,2,3")
    sql(store, "INSERT INTO ledger VALUES (4, 'after the restore')")


def guest(program: Path, image: Path) -> None:
    install(program)
    send({"/srv/guest": image})
    for store in POOLS:
        back_up_and_restore(store)
        print(f"ok     three backups and a restore on {store}", flush=True)


def priorities() -> None:
    send({"/root/priorities.sh": SOURCE / "tests/systems/priorities.sh"})
    print(sh("bash /root/priorities.sh"), flush=True)


def reboot() -> None:
    """Runs after `guest`. A small server in each loop pool shows that the pool's data is back, too.
    """
    for store in POOLS:
        sh(f"palisade server add small-{store} --pool {store} --memory 64M")
        sh(inside(f"small-{store}", "echo before the reboot >/root/mark"))
    MACHINE.reboot()
    wait_for(f"[ $(palisade server list --format jsonl | grep -c '\"state\":\"running\"') = {2 * len(POOLS)} ]")
    for store in POOLS:
        expect(f"the file of small-{store}", sh(inside(f"small-{store}", "cat /root/mark")), "before the reboot")
        expect_rows(store, "1,2,3,4")
        # MariaDB says this only after a start on files that it had not closed.
        expect(f"recoveries of {store}", sh(inside(store, "journalctl -b -u mariadb | grep -ci 'crash recovery' || true")), "0")
    expect("failed units", sh("systemctl --failed --no-legend"), "")
    print("ok     pools and servers are back after a reboot", flush=True)
