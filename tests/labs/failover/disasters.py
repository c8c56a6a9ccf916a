"""The chapters of docs/disaster-recovery.md. One cluster goes through all of them in turn."""

import os
import re
import shutil
import signal
import subprocess
import time
from datetime import UTC, datetime

from labs.harness import LEASE, Host, Lab, run, wait
from labs.harness.cluster import ADD_NETWORK
from labs.harness.exchange import Customer, Exchange, voicemails_in
from labs.harness.host import remedies
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.probe import answering

PASSWORD = "Qm4-rt8-Zp2w-restic"


class Story:
    """acme and bolt run on h1, with the defaults. From the end of the first chapter on, bolt has only backups."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.cluster = lab.cluster(pool="6G")
        self.h1, self.h2, self.h3 = self.cluster.hosts
        self.site = lab.cluster(hosts=1).host
        self.exchange = Exchange(self.cluster)
        self.acme = Customer(self.cluster, "acme", self.h1, REFERENCE_GUEST)
        self.bolt = Customer(self.cluster, "bolt", self.h1, REFERENCE_GUEST)
        self.exchange.customers += [self.acme, self.bolt]
        self.ring(self.acme, self.bolt)
        self.kept_keys = lab.folder / "keys"
        self.repository = lab.folder / "repository"
        self.repository.mkdir(mode=0o700)
        options = f"--restic {self.repository} --host h3 --with-state --password-stdin"
        self.h1.palisade(f"backup dataset add cloud {options}", PASSWORD)
        self.h1.palisade("site add offsite", self.site.palisade("site invite main"))
        self.site.palisade("site map main LAN --to LAN")
        self.h1.palisade("backup job add nightly --dataset cloud --every 24h")
        self.h1.palisade("replication add geo --to-site offsite --customer acme --every 24h --no-measure")
        self.h1.palisade("backup job run nightly")
        self.h1.palisade("replication run geo")
        self.h1.copy_routinely()
        self.copied = {customer.name: set(customer.voicemails) for customer in self.exchange.customers}

    def ring(self, *customers: Customer) -> None:
        for customer in customers:
            self.exchange.ring(customer)

    def check_service(self, host: Host, *customers: Customer) -> None:
        """The phones ring, and the voicemails from before the first copy are there."""
        self.ring(*customers)
        for customer in customers:
            assert self.copied[customer.name] <= voicemails_in(host, customer.server)

    def no_majority(self) -> None:
        self.h1.await_fence("acme-pbx", "gateway")
        self.h1.await_fence("bolt-pbx", "gateway")
        self.lose_majority()
        self.ring(self.acme, self.bolt)
        self.regain_majority()

        self.h1.once_ready("network set LAN --fence majority  # The chapter also speaks of servers with a lease.")
        self.h1.once_ready("server set bolt-pbx --copy-every off  # Three chapters speak of servers without a copy.")
        wait("bolt-pbx has no copy", lambda: not self.h1.holders_of_copies("bolt-pbx"))
        self.h1.standby_of("acme-pbx")
        self.h1.await_fence("acme-pbx", "majority")
        self.ring(self.acme, self.bolt)
        with self.lab.probe.allowing_silence("acme-pbx"):
            self.lose_majority()
            wait("the server with a lease is unplugged", lambda: not answering([self.acme.address], 2), pause=1)
        self.ring(self.bolt)
        self.h1.palisade("host run-alone --yes")
        self.ring(self.acme)
        self.regain_majority()
        self.h1.once_ready("network set LAN --fence gateway")

    def lose_majority(self) -> None:
        self.h2.power_off()
        self.h3.power_off()
        time.sleep(LEASE + 2)

    def regain_majority(self) -> None:
        self.h2.power_on()
        self.h3.power_on()
        self.check_service(self.h1, self.acme, self.bolt)

    def check_host(self) -> None:
        run(self.lab.program, "log", "verify", "--data", self.h1.data())
        self.h1.palisade("projections rebuild")
        self.h1.signal("serve", signal.SIGTERM)
        shutil.rmtree(self.h1.data() / "projections.sled")
        self.h1.start("serve")
        self.h1.once_ready("cluster status --state-hash")
        self.ring(self.acme, self.bolt)

    def back_up_keys(self) -> None:
        shutil.copytree(self.h1.data() / "secrets", self.kept_keys / "secrets")
        shutil.copy2(self.h1.folder / "secrets.key", self.kept_keys)
        self.ring(self.acme)

    def lose_keys(self) -> None:
        for host in self.cluster.hosts:
            host.signal("serve", signal.SIGTERM)
            shutil.rmtree(host.data() / "secrets")
        for host in self.cluster.hosts:
            host.start("serve")
        self.ring(self.acme, self.bolt)
        shutil.copytree(self.kept_keys / "secrets", self.h1.data() / "secrets", dirs_exist_ok=True)
        shutil.copy2(self.kept_keys / "secrets.key", self.h1.folder)
        self.h1.once_ready("replication run geo")
        self.ring(self.acme)

    def refusing_host(self) -> None:
        """h3 loses its log. The repository's dataset was added there."""

        def roles(status: str) -> dict[str, str]:
            return {row["name"]: row["role"] for row in self.h1.read("/cluster")["hosts"] if row["status"] == status}

        self.h3.power_off()
        shutil.rmtree(self.h3.data() / "wal")
        wait("h3 is inactive", lambda: "h3" in roles("inactive"), pause=1)
        self.h1.once_ready("host remove h3 --yes")
        self.cluster.hosts.remove(self.h3)
        self.h3 = self.cluster.join()
        voters = ["follower", "follower", "leader"]
        wait("three hosts vote", lambda: sorted(roles("active").values()) == voters, pause=1)
        self.h1.once_ready("backup job run nightly")
        self.ring(self.acme, self.bolt)

    def lost_host(self) -> None:
        self.h1.copy_routinely()
        # The cluster chooses the standby. From here on, `h2` is that host, and `h3` the other.
        self.h2 = self.cluster.named(self.h1.standby_of("acme-pbx"))
        [self.h3] = set(self.cluster.hosts) - {self.h1, self.h2}
        self.lose(self.h1)
        wait("acme-pbx fails over", lambda: self.h2.server("acme-pbx")["host"]["name"] == self.h2.name, pause=1)
        self.h2.palisade("server remove bolt-pbx --yes")
        self.h2.palisade("backup restore bolt-pbx")
        self.check_service(self.h2, self.acme, self.bolt)
        wait("the defaults copy acme-pbx", lambda: self.h3.name in self.h2.holders_of_copies("acme-pbx"), pause=1)

    def lose(self, host: Host) -> None:
        """Its servers may be silent until the chapter has brought them back."""
        with self.lab.probe.allowing_silence():
            host.power_off()

    def last_host(self) -> None:
        """The host that ran acme is lost too. The last one goes on alone."""
        self.lose(self.h2)
        last = self.h3
        last.signal("serve", signal.SIGKILL)
        run(self.lab.program, "log", "stats", "--data", last.data())
        last.palisade("recover --force-new-cluster")
        last.start("serve")
        stranded = wait("an alert names the servers of lost hosts", lambda: last.alerts("server-stranded"), pause=1)
        for alert in sorted(stranded, key=lambda alert: "takeover" in alert["remedy"]):
            for line in remedies(alert):
                last.once_ready(line)
        self.check_service(last, self.acme, self.bolt)

    def damaged_log(self) -> None:
        last = self.h3
        for number in range(8):
            last.palisade(f"allow 192.0.2.{number} --note damaged-here")
        last.signal("serve", signal.SIGKILL)
        file = max(path for path in (last.data() / "wal").glob("*.wal") if b"damaged-here" in path.read_bytes())
        content = bytearray(file.read_bytes())
        notes = [found.start() for found in re.finditer(b"damaged-here", content)]
        content[notes[-4]] ^= 0x10
        file.write_bytes(content)
        last.palisade("recover --accept-tail-loss")
        last.start("serve")
        with self.lab.probe.allowing_silence("acme-pbx"):
            last.once_ready("server restart acme-pbx")
        self.check_service(last, self.acme, self.bolt)
        began = datetime.now(UTC)
        last.once_ready("backup job run nightly")

        def has_new_state() -> bool:
            at = last.read("/datasets")["items"][0]["repository"]["state_backed_up_at"]
            return bool(at) and datetime.fromisoformat(at) > began

        # It follows the run. An earlier state does not know whose the restored bolt-pbx is.
        wait("the state is backed up", has_new_state, pause=1)

    def everything(self) -> None:
        """Each of the three ways in turn."""
        self.lose(self.h3)
        self.site.palisade("site takeover main --all --i-know-the-source-is-off")
        self.check_service(self.site, self.acme)
        self.lose(self.site)
        restored = self.restore_from_repository()
        self.check_service(restored, self.acme, self.bolt)
        self.lose(restored)
        successor = self.adopt_pool_of(restored)
        self.check_service(successor, self.acme, self.bolt)

    def restore_from_repository(self) -> Host:
        new = self.lab.cluster(hosts=1, has_network=False).host
        restic = ["restic", "dump", "--no-lock", "--no-cache", "--tag", "palisade-state", "latest", "state"]
        keys = {"RESTIC_REPOSITORY": str(self.repository), "RESTIC_PASSWORD": PASSWORD}
        state = self.lab.folder / "state"
        state.touch(mode=0o600)
        state.write_bytes(subprocess.check_output(restic, env=os.environ | keys))
        new.signal("serve", signal.SIGTERM)
        new.palisade(f"recover --from-state {state}")
        new.start("serve")
        new.once_ready("backup restore acme-pbx --with-trunks")
        new.once_ready("backup restore bolt-pbx --with-trunks")
        return new

    def adopt_pool_of(self, dead: Host) -> Host:
        [disk] = dead.engines.glob("pools/*/pool.img")
        wait("the disk is free", lambda: not run("losetup", "--associated", disk))
        moved = disk.rename(self.lab.folder / "pool.img")
        successor = self.lab.cluster(hosts=1, pool=None).host
        successor.palisade(ADD_NETWORK)
        successor.palisade(f"storage adopt --path {moved}")
        return successor


CHAPTERS = {
    "While there is no majority": Story.no_majority,
    "Check a host": Story.check_host,
    "Back up the keys of passwords": Story.back_up_keys,
    "The keys of passwords are lost": Story.lose_keys,
    "A host refuses to start": Story.refusing_host,
    "Virtual servers of a lost host": Story.lost_host,
    "The other hosts are gone for good": Story.last_host,
    "The end of a log is damaged": Story.damaged_log,
    "Everything is lost": Story.everything,
}
