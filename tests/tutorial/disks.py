"""Both disks of a mirror go, one after the other, and then the system. A database writes, and has no other copy."""

import json
import re
import shutil
import subprocess
import threading
from pathlib import Path

from lab import Host, Lab, has, run, wait
from machines import Machine
from reader import script_to_install

SQLITE = "/opt/db/ld.so --library-path /opt/db /opt/db/sqlite3 /ledger.db"
# It prints the number of each row that is committed.
WRITER = f"while {SQLITE} 'INSERT INTO ledger VALUES (NULL, randomblob(20000)) RETURNING id' >/tmp/id; do cat /tmp/id; done"
ANSWERS = "--no-questions --bridge-on eth0"


class Disks:
    def __init__(self, lab: Lab, model: Machine, hosts: list[Host]) -> None:
        self.lab = lab
        self.model = model
        self.hosts = hosts
        self.acknowledged = 0
        self.first, self.host = hosts[:2]

    def sql(self, statement: str) -> str:
        return self.host.sh(f"palisade server exec db -- {SQLITE} '{statement}'").strip()

    def write(self) -> None:
        """Checks the rows, and adds further ones until the host's power goes."""
        self.host.wait_for("palisade server exec db -- echo here", "here")
        assert self.sql("PRAGMA integrity_check") == "ok"
        found = int(self.sql(f"SELECT COUNT(*) FROM ledger WHERE id <= {self.acknowledged}"))
        print(f"    {found} of {self.acknowledged} rows")
        assert found == self.acknowledged
        writer = subprocess.Popen(self.host.command(f'palisade server exec db -- sh -c "{WRITER}"'), stdout=subprocess.PIPE, text=True)
        self.lab.cleanup.callback(writer.wait)
        self.lab.cleanup.callback(writer.kill)

        def count() -> None:
            for line in writer.stdout or []:
                self.acknowledged = int(line)

        threading.Thread(target=count, daemon=True).start()
        self.await_rows()

    def await_rows(self) -> None:
        wanted = self.acknowledged + 50
        wait("the database writes", lambda: wanted <= self.acknowledged)

    def alerts(self) -> dict[str, str]:
        found = map(json.loads, self.first.sh("palisade alerts --format jsonl").splitlines())
        return {disk["kind"]: f"{disk['text']}; {disk['remedy']}" for disk in found if disk["kind"].startswith("pool-") and not disk["ended_at"]}

    def states(self) -> list[str]:
        return [host["status"] for host in json.loads(self.first.sh("palisade cluster status --format json"))["hosts"]]

    def lose(self, disk: str) -> None:
        self.host.break_disk(disk)
        self.await_rows()
        wait("the alert", lambda: "pool-disk-failing" in self.alerts())

    def install(self, host: Host) -> None:
        host.sh(script_to_install("lxc btrfs-progs busybox-static bridge-utils iputils-ping"))

    def invitation(self) -> str:
        return re.findall(r"palisade setup .*--join \S+", self.first.sh("palisade cluster token add --hosts 1"))[0]

    def set_up(self) -> None:
        for host in self.hosts:
            self.install(host)
            how = "palisade setup --new --server-addresses 192.0.2.20-192.0.2.99" if host is self.first else self.invitation()
            host.sh(f"{how} {ANSWERS} --erase-disks sdb,sdc")
        self.host.sh(f"palisade server add db --host {self.host.name} --memory 128M --copy-every off")
        program = shutil.which("sqlite3") or "sqlite3"
        folder = self.host.root / "root/db"
        folder.mkdir()
        for file in map(Path, [program, *re.findall(r"(/\S+) \(0x", run(["ldd", program]))]):
            shutil.copy(file, folder / ("ld.so" if file.name.startswith("ld-") else file.name))
        self.host.sh("palisade server exec db -- mkdir -p /opt; palisade server cp db db:/opt/db")
        self.sql("CREATE TABLE ledger (id INTEGER PRIMARY KEY, data)")
        self.write()

    def one_disk_goes(self) -> None:
        self.lose("sdb")

    def the_host_reboots(self) -> None:
        self.host.cut_the_power()
        self.host.switch_on()
        self.write()

    def the_disk_is_replaced(self) -> None:
        advice = wait("the alert", lambda: re.findall(r"`(palisade storage replace \S+ missing .*?)`", self.alerts().get("pool-disk-failing", "")))
        self.host.add_disk("sdd")
        run(["cp", "--archive", self.host.devices / "sdd", f"/proc/{self.host.init}/root/dev/"])
        self.first.sh(advice[0].replace("NEW-DISK", "/dev/sdd"))
        wait("the alerts end", lambda: not self.alerts())

    def the_other_disk_goes(self) -> None:
        self.lose("sdc")

    def the_system_is_reinstalled(self) -> None:
        self.host.cut_the_power()
        self.host.reinstall(self.model)
        self.host.switch_on()
        self.install(self.host)
        # The alert comes after 4 s, but a host can be replaced only once the log has it as inactive.
        wait("the host is inactive", lambda: "inactive" in self.states())
        has(self.host.sh(f"{self.invitation()} {ANSWERS}"), "took the place of the host")
        self.write()
        assert len(self.states()) == len(self.hosts)

    STEPS = (set_up, one_disk_goes, the_host_reboots, the_disk_is_replaced, the_other_disk_goes, the_system_is_reinstalled, the_host_reboots)
