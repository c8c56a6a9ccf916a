"""Both disks of a mirror go, one after the other, and then the system. A database writes, and has no other copy."""

import re
import shutil
from pathlib import Path

import pytest

from labs.harness import Lab, run, wait
from labs.harness.debian import PATIENCE
from labs.tutorial.machines import BareHost, Premises
from labs.tutorial.page import script_to_install

SQLITE = "/opt/db/ld.so --library-path /opt/db /opt/db/sqlite3 /ledger.db"
INSERT = "INSERT INTO ledger VALUES (NULL, randomblob(20000)) RETURNING id"
# It prints the number of each row that is committed.
WRITER = f"while {SQLITE} '{INSERT}' >/tmp/id; do cat /tmp/id; done"
INSTALL = script_to_install("lxc btrfs-progs busybox-static bridge-utils iputils-ping")
ANSWERS = "--no-questions --bridge-on eth0"


class Database:
    def __init__(self, lab: Lab, host: BareHost) -> None:
        self.lab = lab
        self.host = host
        host.palisade(f"server add db --host {host.name} --memory 128M --copy-every off  # The disks alone must do.")
        program = shutil.which("sqlite3") or "sqlite3"
        libraries = re.findall(r"(/\S+) \(0x", run("ldd", program))
        folder = host.root / "root/db"
        folder.mkdir()
        for file in map(Path, [program, *libraries]):
            shutil.copy(file, folder / ("ld.so" if file.name.startswith("ld-") else file.name))
        host.inside("db", "mkdir", "-p", "/opt")
        host.palisade("server cp db db:/opt/db")
        self.sql("CREATE TABLE ledger (id INTEGER PRIMARY KEY, data)")
        self.write()

    def sql(self, statement: str) -> str:
        return self.host.inside("db", *SQLITE.split(), statement).strip()

    def acknowledged(self) -> int:
        printed = (self.lab.folder / "writer.log").read_text()
        return max(map(int, re.findall(r"^(\d+)\n", printed, re.MULTILINE)), default=0)

    def write(self) -> None:
        """Adds rows until the host's power goes."""
        self.lab.start("writer", *self.host.enter("palisade", "server", "exec", "db", "--", "sh", "-c", WRITER))
        self.await_rows()

    def await_rows(self) -> None:
        wanted = self.acknowledged() + 50
        wait("the database writes", lambda: self.acknowledged() >= wanted)

    def check_and_write(self) -> None:
        self.host.await_output("palisade server exec db -- echo here", "here")
        assert self.sql("PRAGMA integrity_check") == "ok"
        acknowledged = self.acknowledged()
        assert int(self.sql(f"SELECT COUNT(*) FROM ledger WHERE id <= {acknowledged}")) == acknowledged
        self.write()


def pool_alerts(host: BareHost) -> dict[str, str]:
    lasting = [alert for alert in host.rows("alerts") if alert["kind"].startswith("pool-") and not alert["ended_at"]]
    return {alert["kind"]: f"{alert['text']}; {alert['remedy']}" for alert in lasting}


def statuses(host: BareHost) -> list[str]:
    return [row["status"] for row in host.document("cluster status")["hosts"]]


def invitation(host: BareHost) -> str:
    return re.findall(r"palisade setup .*--join \S+", host.sh("palisade cluster token add --hosts 1"))[0]


def lose_disk(database: Database, disk: str, observer: BareHost) -> None:
    database.host.break_disk(disk)
    database.await_rows()
    wait("the alert", lambda: "pool-disk-failing" in pool_alerts(observer), PATIENCE)


def replace_disk(host: BareHost, observer: BareHost) -> None:
    def advice() -> list[str]:
        alert = pool_alerts(observer).get("pool-disk-failing", "")
        return re.findall(r"`(palisade storage replace \S+ missing .*?)`", alert)

    command = wait("the alert names a command", advice, PATIENCE)[0]
    host.add_disk("sdd")
    run("cp", "--archive", host.devices / "sdd", f"/proc/{host.init}/root/dev/")
    observer.sh(command.replace("NEW-DISK", "/dev/sdd"))
    wait("the alerts end", lambda: not pool_alerts(observer), PATIENCE)


def reinstall(host: BareHost, observer: BareHost) -> None:
    host.power_off()
    host.install_debian()
    host.power_on()
    host.sh(INSTALL)
    # The alert comes after 4 s, but a host can be replaced only once the log has it as inactive.
    wait("the host is inactive", lambda: "inactive" in statuses(observer), PATIENCE)
    assert "took the place of the host" in host.sh(f"{invitation(observer)} {ANSWERS}")


@pytest.mark.minutes(10)
@pytest.mark.needs(packages=["rclone", "sqlite3"])
def test_no_row_is_lost_with_both_disks_and_the_system(lab: Lab, debian: Path):
    premises = Premises(lab, debian, hosts=3)
    first, host, _ = premises.hosts
    for each in premises.hosts:
        each.sh(INSTALL)
    first.sh(f"palisade setup --new --server-addresses 192.0.2.20-192.0.2.99 {ANSWERS} --erase-disks sdb,sdc")
    for other in premises.hosts[1:]:
        other.sh(f"{invitation(first)} {ANSWERS} --erase-disks sdb,sdc")
    database = Database(lab, host)

    lose_disk(database, "sdb", observer=first)
    host.reboot()
    database.check_and_write()
    replace_disk(host, observer=first)
    lose_disk(database, "sdc", observer=first)
    reinstall(host, observer=first)

    database.check_and_write()
    assert len(statuses(first)) == len(premises.hosts)
    host.reboot()
    database.check_and_write()
