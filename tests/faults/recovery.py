#!/usr/bin/env python3
"""Follows each chapter of docs/disaster-recovery.md, with servers, jobs and a repository, until the phones ring.

    tests/faults/recovery.py --palisade target/release/palisade [--only chapters|two-hosts]

Needs root. One cluster goes through all disasters in turn. A chapter without a function here fails
the test. Then each of two hosts dies in turn, and `host run-alone` takes over on the other.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

from rack import (
    LEASE,
    TESTS,
    Failure,
    Host,
    Rack,
    SetupError,
    answering,
    exit_on_signals,
    run,
    wait,
)
from telephony import Customer, Exchange, voicemails_in
from watcher import Watcher

# `rack` has put tests/protection first on the path.
# isort: split
from asterisk import LAYOUT

PAGE = TESTS.parent / "docs/disaster-recovery.md"
PASSWORD = "Qm4-rt8-Zp2w-restic"


class Company:
    """acme and bolt run on h1, with the defaults. From the end of the first chapter on, bolt has only backups."""

    def __init__(self, rack: Rack, guest: Path) -> None:
        self.rack = rack
        rack.start(pool="6G")
        self.h1, self.h2, self.h3 = rack.hosts
        self.site = rack.add_host(pool="4G")
        self.exchange = Exchange(rack)
        self.exchange.customers += [Customer(rack, name, self.h1, guest) for name in ("acme", "bolt")]
        self.acme, self.bolt = self.exchange.customers
        self.ring()
        self.repository = rack.folder / "repository"
        self.kept_keys = rack.folder / "keys"
        self.repository.mkdir(mode=0o700)
        self.h1.palisade(f"backup dataset add cloud --restic {self.repository} --host h3 --with-state --password-stdin", PASSWORD)
        self.h1.palisade("site add offsite", self.site.palisade("site invite main"))
        self.site.palisade("site map main LAN --to LAN")
        self.h1.palisade("backup job add nightly --dataset cloud --every 24h")
        self.h1.palisade("replication add geo --to-site offsite --customer acme --every 24h --no-measure")
        for line in ("backup job run nightly", "replication run geo"):
            self.h1.palisade(line)
        self.h1.copy_routinely()
        self.copied = {customer.name: set(customer.voicemails) for customer in self.exchange.customers}

    def ring(self, *customers: Customer) -> None:
        for customer in customers or self.exchange.customers:
            self.exchange.ring(customer)

    def serves(self, host: Host, *customers: Customer) -> None:
        """The phones ring, and the voicemails from before the first copy are there."""
        self.ring(*customers)
        for customer in customers:
            if lost := self.copied[customer.name] - voicemails_in(host, customer.server):
                raise Failure(f"{customer.server} lacks the voicemails {sorted(lost)}")

    def await_inactive(self, asked: Host, dead: Host) -> None:
        wait(f"{dead.name} is inactive", lambda: any(
            (host["name"], host["status"]) == (dead.name, "inactive") for host in asked.read("/cluster")["hosts"]), pause=1)

    def no_majority(self) -> None:
        for customer in self.exchange.customers:
            self.h1.await_fence(customer.server, "gateway")
        self.lose_majority(unplugged=[])
        self.h1.once_ready("network set LAN --fence majority  # The chapter also speaks of servers with a lease.")
        self.h1.once_ready("server set bolt-pbx --copy-every off  # Three chapters also speak of servers without a copy.")
        wait("bolt-pbx has no copy", lambda: all(point["kind"] != "replica" for point in self.h1.read("/vps/bolt-pbx/points")["items"]))
        self.h1.standby_of("acme-pbx")
        self.h1.await_fence("acme-pbx", "majority")
        self.ring()
        self.lose_majority(unplugged=[self.acme])
        self.h1.once_ready("network set LAN --fence gateway")

    def lose_majority(self, unplugged: list[Customer]) -> None:
        self.h2.power_off()
        self.h3.power_off()
        time.sleep(LEASE + 2)
        wait("the servers with a lease are unplugged", lambda: not answering((host.address for host in unplugged), 2), pause=1)
        for customer in self.exchange.customers:
            if customer not in unplugged:
                self.ring(customer)
        if unplugged:
            self.h1.palisade("host run-alone --yes")
            self.ring(*unplugged)
        self.h2.power_on()
        self.h3.power_on()
        self.serves(self.h1, self.acme, self.bolt)

    def check_host(self) -> None:
        run(self.rack.program, "log", "verify", "--data", self.h1.data())
        self.h1.palisade("projections rebuild")
        self.h1.signal("serve", signal.SIGTERM)
        shutil.rmtree(self.h1.data() / "projections.sled")
        self.h1.start("serve")
        self.h1.once_ready("cluster status --state-hash")
        self.ring()

    def back_up_keys(self) -> None:
        shutil.copytree(self.h1.data() / "secrets", self.kept_keys / "secrets")
        shutil.copy2(self.h1.folder / "secrets.key", self.kept_keys)
        self.ring(self.acme)

    def lose_keys(self) -> None:
        hosts = (self.h1, self.h2, self.h3)
        for host in hosts:
            host.signal("serve", signal.SIGTERM)
            shutil.rmtree(host.data() / "secrets")
        for host in hosts:
            host.start("serve")
        self.ring()
        shutil.copytree(self.kept_keys / "secrets", self.h1.data() / "secrets", dirs_exist_ok=True)
        shutil.copy2(self.kept_keys / "secrets.key", self.h1.folder)
        self.h1.once_ready("replication run geo")
        self.ring(self.acme)

    def refusing_host(self) -> None:
        """h3 loses its log. The repository's dataset was added there."""
        self.h3.power_off()
        shutil.rmtree(self.h3.data() / "wal")
        self.await_inactive(self.h1, self.h3)
        self.h1.once_ready("host remove h3 --yes")
        self.h3 = self.rack.join_host(self.h1, pool="4G")
        wait("three hosts vote", lambda: sorted(host["role"] for host in self.h1.read("/cluster")["hosts"]
                                               if host["status"] == "active") == ["follower", "follower", "leader"], pause=1)
        self.h1.once_ready("backup job run nightly")
        self.ring()

    def lost_host(self) -> None:
        self.h1.copy_routinely()
        # The cluster chooses the standby. From here on, `h2` is that host.
        if self.h1.standby_of("acme-pbx") != self.h2.name:
            self.h2, self.h3 = self.h3, self.h2
        self.h1.power_off()
        wait("acme-pbx fails over", lambda: self.h2.read("/vps/acme-pbx?usage=false")["host"]["name"] == self.h2.name, pause=1)
        self.h2.palisade("server remove bolt-pbx --yes")
        self.h2.palisade("backup restore bolt-pbx")
        self.serves(self.h2, self.acme, self.bolt)
        wait("acme-pbx is copied again without a person", lambda: any(
            (point["kind"], point["host"]["name"]) == ("replica", self.h3.name) for point in self.h2.read("/vps/acme-pbx/points")["items"]), pause=1)

    def last_host(self) -> None:
        """The host that ran acme is lost too. The last one goes on alone."""
        self.h2.power_off()
        last = self.h3
        last.signal("serve", signal.SIGKILL)
        run(self.rack.program, "log", "stats", "--data", last.data())
        last.palisade("recover --force-new-cluster")
        last.start("serve")
        stranded = wait("an alert names the servers of the lost hosts", lambda: [
            alert for alert in last.read("/alerts")["items"] if alert["kind"] == "server-stranded"], pause=1)
        for alert in sorted(stranded, key=lambda alert: "takeover" in alert["remedy"]):
            for line in re.findall("`palisade ([^`]*)`", alert["remedy"]):
                last.once_ready(line)
        self.serves(last, self.acme, self.bolt)

    def damaged_log(self) -> None:
        last = self.h3
        for number in range(8):
            last.palisade(f"allow 192.0.2.{number} --note damaged-here")
        last.signal("serve", signal.SIGKILL)
        file = max(path for path in (last.data() / "wal").glob("*.wal") if b"damaged-here" in path.read_bytes())
        content = bytearray(file.read_bytes())
        content[[found.start() for found in re.finditer(b"damaged-here", content)][-4]] ^= 0x10
        file.write_bytes(content)
        last.palisade("recover --accept-tail-loss")
        last.start("serve")
        last.once_ready("server restart acme-pbx")
        self.serves(last, self.acme, self.bolt)
        began = datetime.now(UTC)
        last.once_ready("backup job run nightly")

        def has_new_state() -> bool:
            at = last.read("/datasets")["items"][0]["repository"]["state_backed_up_at"]
            return bool(at) and began < datetime.fromisoformat(at)

        # It follows the run. An earlier state does not know whose the restored bolt-pbx is.
        wait("the state is backed up", has_new_state, pause=1)

    def everything(self) -> None:
        """Each of the three ways in turn."""
        self.h3.power_off()
        self.site.palisade("site takeover main --all --i-know-the-source-is-off")
        self.serves(self.site, self.acme)
        self.site.power_off()

        new = self.rack.add_host(pool="4G", has_network=False)
        restic = ["restic", "dump", "--no-lock", "--no-cache", "--tag", "palisade-state", "latest", "state"]
        state = self.rack.folder / "state"
        keys = {"RESTIC_REPOSITORY": str(self.repository), "RESTIC_PASSWORD": PASSWORD}
        state.touch(mode=0o600)
        state.write_bytes(subprocess.run(restic, env=os.environ | keys, capture_output=True, check=True).stdout)
        new.signal("serve", signal.SIGTERM)
        new.palisade(f"recover --from-state {state}")
        new.start("serve")
        for line in ("backup restore acme-pbx --with-trunks", "backup restore bolt-pbx --with-trunks"):
            new.once_ready(line)
        self.serves(new, self.acme, self.bolt)
        new.power_off()

        [disk] = new.engines.glob("pools/*/pool.img")
        wait("the disk is free", lambda: not run("losetup", "--associated", disk))
        successor = self.rack.add_host(pool=None)
        successor.palisade(f"storage adopt --path {disk.rename(self.rack.folder / 'pool.img')}")
        self.serves(successor, self.acme, self.bolt)


CHAPTERS: dict[str, Callable[[Company], None]] = {
    "While there is no majority": Company.no_majority,
    "Check a host": Company.check_host,
    "Back up the keys of passwords": Company.back_up_keys,
    "The keys of passwords are lost": Company.lose_keys,
    "A host refuses to start": Company.refusing_host,
    "Virtual servers of a lost host": Company.lost_host,
    "The other hosts are gone for good": Company.last_host,
    "The end of a log is damaged": Company.damaged_log,
    "Everything is lost": Company.everything,
}


def chapters(rack: Rack, guest: Path) -> Iterator[str]:
    """Names each part of the story before it plays it."""
    company = Company(rack, guest)
    for chapter, follow in CHAPTERS.items():
        yield chapter
        follow(company)


def two_hosts(rack: Rack, guest: Path) -> Iterator[str]:
    """Only the first host votes. The one that dies runs the server."""
    rack.add_switch()
    first = rack.add_host(pool="6G")
    second = rack.join_host(first, pool="6G")
    exchange = Exchange(rack)
    exchange.customers.append(acme := Customer(rack, "acme", first, guest))
    exchange.ring(acme)
    watcher = rack.enter_context(Watcher(rack.hosts, first.servers()))
    for dead, survivor in ((first, second), (second, first)):
        yield f"Of two hosts, {dead.name} dies and returns"
        rack.copy_routinely()
        copied = voicemails_in(first, acme.server)
        exchange.ring(acme)
        before_death = voicemails_in(first, acme.server)
        dead.power_off()
        survivor.palisade("host run-alone --all --yes")
        acme.voicemails.clear()
        exchange.ring(acme)
        dead.power_on()
        [alert] = wait("an alert names the data left behind", lambda: [
            alert for alert in first.read("/alerts")["items"] if alert["kind"] == "left-behind"], pause=1)
        rack.settle()
        exchange.ring(acme)
        watcher.judge()
        if (owner := first.read(f"/vps/{acme.server}?usage=false")["host"]["name"]) != survivor.name:
            raise Failure(f"{acme.server} is on {owner} again")
        if lost := (copied | acme.voicemails) - voicemails_in(first, acme.server):
            raise Failure(f"{acme.server} lacks the voicemails {sorted(lost)}")
        restore = alert["remedy"].split("`")[1].removeprefix("palisade ")
        first.once_ready(restore)
        former = restore.partition("--as ")[2].split()[0]
        if differing := before_death ^ voicemails_in(first, former):
            raise Failure(f"the data left behind is not that of {dead.name} at its death: see the voicemails {sorted(differing)}")
        first.palisade(f"server stop {former} --grace 0")
        first.once_ready(f"server remove {former} --yes")
        wait("that alert ends", lambda: all(alert["kind"] != "left-behind" for alert in first.read("/alerts")["items"]), pause=1)
        watcher.judge()


STORIES = {"chapters": chapters, "two-hosts": two_hosts}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--only", choices=STORIES)
    parser.add_argument("--guest", type=Path, default=LAYOUT, help="the OCI layout of the reference guest")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    options = parser.parse_args()
    if differing := set(re.findall("(?m)^## (.*)", PAGE.read_text())) ^ {*CHAPTERS, "See also"}:
        print(f"{PAGE.name} and this test differ in the chapters {sorted(differing)}", file=sys.stderr)
        return 1
    exit_on_signals()
    began = time.monotonic()
    for story in [options.only] if options.only else STORIES:
        part = "The set-up"
        with Rack(options.palisade, options.dir) as rack:
            try:
                for part in STORIES[story](rack, options.guest):
                    print(f"{time.monotonic() - began:5.0f} s  {part}", flush=True)
            except (Failure, SetupError) as error:
                rack.keep_logs(options.dir / "test-recovery")
                print(f"{part} FAILED: {error}; logs in {options.dir / 'test-recovery'}", file=sys.stderr)
                return 1 if isinstance(error, Failure) else 2
    print(f"{time.monotonic() - began:5.0f} s  passed: the phones rang after each")
    return 0


if __name__ == "__main__":
    sys.exit(main())
