#!/usr/bin/env python3
"""A month of operations on three hosts and a site, in a seeded order, with calls between the steps.

    tests/faults/month.py --palisade target/release/palisade [--seed 1] [--steps 40] [STEP ...]
    tests/faults/month.py --palisade target/release/palisade @tests/faults/months/each-kind

Needs root. After each step a call from the carrier must ring the right customer's phones, on UDP,
TCP and TLS, and leave a voicemail. A server that is stopped or suspended must take none. A watcher on
the wire checks that each address has one holder. At the end every voicemail must be in its server, or
in data that an alert names as left behind. What `readiness` says before a host dies must come true.
The first customer's ports are closed: only its phones' address may reach its database, and a stranger only SIP.
Each silence of a server must have one record in `outages`, and each move a person or a fault in `history`.
A step may name its choices, as in `move:acme:h2`. A failure stores its steps in a file, which `@FILE` replays.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import random
import re
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

from month_outages import Follower, Probe, trace_moves
from rack import Failure, Found, Host, Rack, Row, SetupError, exit_on_signals, wait
from storage import Ceph, CephClient
from telephony import NOTICES_WITHIN, WAKES_WITHIN, Customer, Exchange, voicemails_in
from watcher import Watcher, sources

# `rack` has put tests/protection first on the path.
# isort: split
from asterisk import LAYOUT

# The first customer keeps the defaults. The second one fails over manually, and `retarget` gives it
# a job of its own.
CUSTOMERS = {"acme": "automatic", "bolt": "manual"}
FLOATING = "10.77.0.150"
SIP = 5060
SSH = 22
DATABASE = 3306
# Prints what becomes of a connection to an address and a port.
KNOCK = """import socket, sys
try:
    socket.create_connection((sys.argv[1], int(sys.argv[2])), 0.5)
    print("accepted")
except TimeoutError:
    print("dropped")
except OSError:
    print("refused")"""

Named = TypeVar("Named", Host, Customer)


class AddressWatcher(Watcher):
    """Also sees two servers with one address on the same host, by their MAC addresses."""

    def __init__(self, hosts: list[Host], servers: list[Row]) -> None:
        super().__init__(hosts, [*servers, servers[0] | {"address": FLOATING}])
        self.spans = {server["name"]: [] for server in servers}
        self.holders: dict[str, set[str]] = {}

    def note(self, link: str, frame: bytes, at: float) -> None:
        mac, address = sources(frame)
        if address in self.names and link in self.links:
            self.holders.setdefault(socket.inet_ntoa(address), set()).add(mac.hex(":"))
        super().note(link, frame, at)

    def judge(self) -> list[float]:
        with self.lock:
            for address, macs in self.holders.items():
                if 1 < len(macs):
                    raise Failure(f"{address} was used by {' and '.join(sorted(macs))}")
        return super().judge()


class Script:
    """The steps so far with their choices. Unlike a seed, they keep their meaning when the kinds or their weights change."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.steps: list[str] = []
        self.choices: list[str] = []

    def begin(self, step: str) -> str:
        """Returns the step's kind."""
        kind, *self.choices = step.split(":")
        self.steps.append(kind)
        return kind

    def choose(self, among: dict[str, Found]) -> Found:
        word = self.choices.pop(0) if self.choices else self.chance.choice(list(among))
        if word not in among:
            raise SetupError(f"step {len(self.steps)} cannot choose '{word}' now, only {' or '.join(among)}")
        self.steps[-1] += f":{word}"
        return among[word]


def by_name(things: Iterable[Named]) -> dict[str, Named]:
    return {thing.name: thing for thing in things}


def knock(customer: Customer, port: int, prefix: Iterable[str] = ()) -> str:
    """Connects from the switch, or from the namespace that the command prefix `prefix` enters."""
    line = [*prefix, sys.executable, "-c", KNOCK, customer.address, str(port)]
    return subprocess.run(line, capture_output=True, text=True, check=True).stdout.strip()


def check_closed(customer: Customer) -> None:
    wait("a stranger reaches SIP", lambda: knock(customer, SIP) == "accepted")
    for port in (SSH, DATABASE):
        if (outcome := knock(customer, port)) != "dropped":
            raise Failure(f"a stranger's connection to port {port} of {customer.server} is {outcome}")
    wait("the phones' address reaches the database", lambda: knock(customer, DATABASE, customer.office.enter()) == "accepted")


class Month:
    """A hosting company. Each step returns None if it has nothing to do now."""

    def __init__(self, rack: Rack, options: argparse.Namespace, script: Script) -> None:
        self.rack = rack
        self.script = script
        self.choose = script.choose
        rack.start(pool="8G", kind=CephClient if options.shared else Host)
        self.hosts = list(rack.hosts)
        self.site = rack.add_host(pool="8G")
        self.exchange = Exchange(rack)
        self.customers = self.exchange.customers
        # The customers whose servers must not run, each with the command that ends that.
        self.silent: dict[str, str] = {}
        self.at_site: set[str] = set()
        # The customers who have changed clusters. Their connections stayed behind, so no host wakes
        # their phones.
        self.unwoken: set[str] = set()
        self.snapshots: dict[str, str] = {}
        self.drained: Host | None = None
        self.copies: list[str] = []
        self.with_own_job: set[str] = set()
        self.count = self.forecasts = 0
        for host, name in zip(self.hosts, list(CUSTOMERS)[:options.customers]):
            self.customers.append(Customer(rack, name, host, options.guest, ("udp", "tcp", "tls")))
        if options.shared:
            self.share()
        self.protect()
        self.watcher = rack.enter_context(AddressWatcher(rack.hosts, self.host.servers()))
        self.probe = rack.enter_context(Probe({customer.server: customer.address for customer in self.customers}))
        self.followers = [Follower(options.client, self.hosts, whose) for whose in (None, "acme") if options.client]
        for follower in self.followers:
            rack.callback(follower.close)

    def take(self, step: str) -> str | None:
        if not (done := STEPS[self.script.begin(step)][0](self)):
            self.script.steps.pop()
        return done

    def share(self) -> None:
        ceph = Ceph(self.rack)
        for host in self.hosts:
            host.once_ready(ceph.init_line)
        for customer in self.customers:
            self.do(f"server move {customer.server} --pool shared")

    def is_shared(self, server: str) -> bool:
        return bool(self.host.read(f"/vps/{server}?usage=false").get("shared_with"))

    def protect(self) -> None:
        first = self.customers[0].server
        self.host.palisade(f"server set {first} --allow-address {FLOATING}")
        unit = f"[Service]\nExecStartPre=-+/bin/ip address add {FLOATING}/24 dev eth0\n"
        self.host.inside(first, "tee", "/etc/systemd/system/asterisk.service.d/floating.conf", stdin=unit)
        self.host.inside(first, "ip", "address", "add", f"{FLOATING}/24", "dev", "eth0")
        if knock(self.customers[0], SSH) == "dropped":
            raise Failure(f"a port of {first} is closed without a rule")
        self.host.palisade(f"server ports {first} --open {DATABASE} --from phones")
        self.host.palisade(f"server ports {first} --close-others")
        self.host.palisade("site add offsite", self.site.palisade("site invite main"))
        self.site.palisade("site map main LAN --to LAN")
        self.host.palisade("backup dataset add vault --host h3 --keep-last 2")
        self.host.palisade("backup job add nightly --dataset vault --every 24h")
        self.host.palisade("replication add geo --to-site offsite --every 24h --no-measure")
        for customer in self.customers:
            self.exchange.ring(customer)
            if CUSTOMERS[customer.name] == "manual":
                self.do(f"server set {customer.server} --failover manual  # Takeovers and restores by hand need a server that waits.")
        check_closed(self.customers[0])
        self.run_jobs()

    @property
    def host(self) -> Host:
        """Any host of the source that is powered on."""
        return next(host for host in self.hosts if host.machine)

    def off(self) -> list[Host]:
        return [host for host in self.hosts if not host.machine]

    def has_source(self) -> bool:
        return len(self.off()) < 2

    def settle(self) -> None:
        def is_quiet() -> bool:
            seen = {host["name"]: host["status"] == "active" for host in self.host.read("/cluster")["hosts"]}
            tasks = self.host.read("/vps-tasks")["items"]
            is_busy = any(task["state"] == "running" or (task["cleaning_up"] and not self.off()) for task in tasks)
            is_run = any((job["last_run"] or {}).get("state") == "running" for job in self.host.read("/schedules")["items"])
            return seen == {host.name: bool(host.machine) for host in self.hosts} and not is_busy and not is_run

        if self.has_source():
            wait("the source comes to rest", is_quiet, 900, pause=1)

    def do(self, line: str) -> str:
        """Runs a command at the source. A copy that a job has just begun may delay it."""
        for attempts_left in (2, 1, 0):
            self.settle()
            try:
                output = self.host.palisade(line)
                self.watcher.judge() if hasattr(self, "watcher") else None
                return output
            except Failure as failure:
                if not attempts_left or not re.search("is busy|runs already|is not ready|does not answer", str(failure)):
                    raise
                time.sleep(3)
        return ""

    def host_of(self, server: str) -> Host:
        return self.rack.named(self.host.read(f"/vps/{server}?usage=false")["host"]["name"])

    def at_home(self) -> Customer | None:
        """A customer whose server runs at the source."""
        running = [customer for customer in self.customers if customer.name not in self.at_site and customer.name not in self.silent]
        return self.choose(by_name(running)) if running and self.has_source() else None

    def other_host(self, than: Host | None) -> Host | None:
        others = [host for host in self.hosts if host.machine and host not in (than, self.drained)]
        return self.choose(by_name(others)) if others else None

    def run_jobs(self) -> str | None:
        if self.off() or len(self.at_site) == len(self.customers):
            return None
        # The defaults copy no server in a shared pool.
        if any(customer.name not in self.at_site | self.with_own_job and not self.is_shared(customer.server) for customer in self.customers):
            self.settle()
            self.host.copy_routinely()
        for job in [*self.with_own_job - self.at_site, "geo"]:
            self.do(f"replication run {job}")
        self.do("backup job run nightly")
        return "all jobs"

    def move(self) -> str | None:
        if not (customer := self.at_home()) or not (to := self.other_host(self.host_of(customer.server))):
            return None
        self.do(f"server move {customer.server} --to {to.name}")
        return f"{customer.server} to {to.name}"

    def drain(self) -> str | None:
        if self.off() or not (customer := self.at_home()):
            return None
        host, verb = (self.drained, "undrain") if self.drained else (self.host_of(customer.server), "drain")
        self.do(f"host {verb} {host.name} --deadline 1s")
        self.drained = None if self.drained else host
        return f"{verb} {host.name}"

    def retarget(self) -> str | None:
        customer = self.at_home()
        if not customer or CUSTOMERS[customer.name] != "manual" or not (to := self.other_host(self.host_of(customer.server))):
            return None
        target = f"--to {to.name}  # Only a job of one's own has a target to change."
        if customer.name in self.with_own_job:
            self.do(f"replication set {customer.name} {target}")
        else:
            self.do(f"replication add {customer.name} --customer {customer.name} --every 24h --no-measure {target}")
            self.do(f"replication run {customer.name}")
            self.with_own_job.add(customer.name)
        return f"{customer.name} to {to.name}"

    def roll_back(self) -> str | None:
        """Takes a snapshot, or goes back to the one before."""
        if self.off() or not (customer := self.at_home()):
            return None
        self.count += 1
        if not (label := self.snapshots.pop(customer.name, None)):
            self.snapshots[customer.name] = f"s{self.count}"
            self.do(f"server snapshot {customer.server} s{self.count}")
            return f"snapshot of {customer.server}"
        had = voicemails_in(self.host, customer.server)
        output = self.do(f"server rollback {customer.server} {label} --yes")
        [kept] = set(re.findall(r"before-rollback-\d+", output))
        [point] = [point["id"] for point in self.host.read(f"/vps/{customer.server}/points?per=200")["items"] if point["keeper"] == kept]
        if lost := had - self.look_at(f"backup restore {point} --as {customer.server}-old --isolated"):
            raise Failure(f"the snapshot {kept} lacks the voicemails {sorted(lost)}")
        customer.voicemails -= had - voicemails_in(self.host, customer.server)
        return f"{customer.server} to {label}"

    def update(self) -> str | None:
        """A good update, or one whose command fails."""
        if self.off() or not (customer := self.at_home()):
            return None
        if self.choose({"good": True, "bad": False}):
            self.do(f"server update {customer.server} -- touch /etc/updated")
            return f"{customer.server} well"
        try:
            self.do(f"server update {customer.server} -- rm /usr/sbin/asterisk /absent")
        except Failure as failure:
            if "was rolled back" not in str(failure):
                raise
            return f"{customer.server} badly, and back"
        raise Failure(f"a bad update of {customer.server} has passed")

    def look_at(self, restore: str) -> set[str]:
        """The voicemails in a recovery point. A drained host takes no server, not even a temporary
        one.
        """
        if self.drained:
            self.do(f"host undrain {self.drained.name} --deadline 1s")
            self.drained = None
        self.do(restore)
        name = restore.partition("--as ")[2].split()[0]
        found = voicemails_in(self.host, name)
        self.host.palisade(f"server stop {name} --grace 0")
        self.do(f"server remove {name} --yes")
        return found

    def copy(self) -> str | None:
        """Makes a second server from a customer's data, or deletes that again."""
        if self.off() or self.drained or not (customer := self.at_home()):
            return None
        if self.copies:
            self.do(f"server remove {self.copies[0]} --yes")
            return f"delete {self.copies.pop()}"
        line = self.choose({"clone": f"server clone {customer.server} trial", "restore": f"backup restore {customer.server} --as trial"})
        self.do(line)
        self.do("server set trial --exclude-from-backup always")
        self.copies.append("trial")
        # Asterisk shows the second word once its request has had no answer for 32 s.
        wait("the copy tries to register", lambda: re.search("Unregistered|Rejected", self.registrations("trial")), pause=1)
        if not any(alert["kind"] == "trunks-off" for alert in self.host.read("/alerts")["items"]):
            raise Failure("no alert says that the copy's trunks are off")
        return line

    def registrations(self, server: str) -> str:
        return self.host.inside(server, "sh", "-c", "asterisk -rx 'pjsip show registrations' || true")

    def silence(self) -> str | None:
        """Stops a server or suspends its customer, or ends that."""
        if not self.has_source():
            return None
        customer = self.choose(by_name(self.customers))
        if line := self.silent.get(customer.name):
            if customer.name not in self.at_site and not self.host_of(customer.server).machine:
                return None
            self.do(self.silent.pop(customer.name))
            return line
        is_suspended = customer.name in self.at_site or self.choose({"suspend": True, "stop": False})
        lines = (f"customer suspend {customer.name} --reason unpaid --confirm", f"customer resume {customer.name}")
        line, self.silent[customer.name] = lines if is_suspended else (f"server stop {customer.server}", f"server start {customer.server}")
        self.do(line)
        owner = self.site if customer.name in self.at_site else self.host
        wait(f"{customer.server} stops", lambda: owner.read(f"/vps/{customer.server}?usage=false")["state"] == "stopped", pause=1)
        return line

    def restart_palisade(self) -> str | None:
        if self.off():
            return None
        host = self.choose(by_name(self.hosts))
        host.signal("serve", signal.SIGKILL)
        host.start("serve")
        return host.name

    def kill_host(self) -> str | None:
        """A host dies, and a person does what the alert says."""
        if self.off() or not (customer := self.at_home()):
            return None
        dead = self.host_of(customer.server)
        lost = [resident for resident in self.customers if self.host_of(resident.server) is dead]
        # The backups are on h3. Without them, a server needs the copy that may be on its way.
        can_restore = dead.name != "h3" and not self.drained and not self.copies
        if not can_restore:
            self.settle()
        running = [resident for resident in lost if resident.name not in self.at_site and resident.name not in self.silent]
        for resident in running:
            if CUSTOMERS[resident.name] == "automatic":
                self.await_protection(resident.server)
        newest = {resident.server: str(time.time()) for resident in running if self.is_shared(resident.server)}
        for server, text in newest.items():
            self.host.inside(server, "dd", "of=/newest", stdin=text)
            # Asterisk does not sync a voicemail.
            self.host.inside(server, "sync", "--file-system", "/")
        answers = [self.forecast(dead)]
        dead.power_off()
        # A copy may have ended between the query and the host's failure.
        answers.append(self.forecast(dead))
        self.settle()
        done = []
        for resident in running:
            hold = self.await_failover(resident.server, dead) if CUSTOMERS[resident.name] == "automatic" else "manual"
            self.compare(resident.server, dead, [answer.get(resident.server) for answer in answers])
            if can_restore and resident.server not in newest and hold == "manual":
                self.do(f"server remove {resident.server} --yes")
                self.do(f"backup restore {resident.server}")
                self.snapshots.pop(resident.name, None)
                done.append(f", {resident.server} is restored ({hold})")
            elif hold:
                self.do(f"server takeover {resident.server} --force --i-know-the-source-is-off")
                done.append(f", {resident.server} is taken over ({hold})")
        for server, text in newest.items():
            self.settle()
            if self.host.inside(server, "cat", "/newest") != text:
                raise Failure(f"{server} is in a shared pool, and has lost its newest write")
            done.append(f", {server} has its newest write")
        return dead.name + "".join(done)

    def await_protection(self, server: str) -> None:
        """Whatever the steps before have done, the defaults must make the server ready for a failover again."""
        def is_protected() -> bool:
            readiness = self.host.read("/readiness")
            return any(server in host["fail_over"] for host in readiness["hosts"]) or any(
                gap["kind"] == "held" and server in gap["servers"] for gap in readiness["gaps"])

        wait(f"the defaults protect {server}", is_protected, pause=1)

    def forecast(self, host: Host) -> dict[str, tuple[str, str | None]]:
        """What `readiness` predicts for each server of a host: the outcome, and the host to which
        it would fail over.
        """
        other = next(candidate for candidate in self.hosts if candidate is not host)
        [answer] = [row for row in other.read("/readiness")["hosts"] if row["name"] == host.name]
        return {server["name"]: (server["fate"], server["to"]["name"] if server["fate"] == "fails_over" else None) for server in answer["servers"]}

    def compare(self, server: str, dead: Host, readiness: list[tuple[str, str | None] | None]) -> None:
        points = self.host.read(f"/vps/{server}/points?per=200")["items"]
        has_copy = self.is_shared(server) or any(point["kind"] == "replica" and point["host"]["name"] != dead.name for point in points)
        now = self.host_of(server)
        outcome = ("needs_person" if has_copy else "no_copy", None) if now is dead else ("fails_over", now.name)
        if outcome not in readiness:
            raise Failure(f"`readiness` said {readiness[0]} of {server}, and it came to {outcome}")
        self.forecasts += 1

    def await_failover(self, server: str, dead: Host) -> str | None:
        """Why a failover waits for a person, as an alert must say: only if it would be the third of an hour."""
        def hold() -> str | None:
            reason = (self.host.read(f"/vps/{server}?usage=false")["failover"] or {}).get("reason")
            is_reported = any(alert["kind"] == "failover-held" for alert in self.host.read("/alerts")["items"])
            return str(reason) if is_reported and reason == "repeated" else None

        wait(f"{server} fails over", lambda: self.host_of(server) is not dead or hold(), pause=1)
        return hold() if self.host_of(server) is dead else None

    def bring_back(self) -> str | None:
        """One host boots, or two if the source is off."""
        if not self.off():
            return None
        hosts: list[Host] = []
        while not hosts or not self.has_source():
            hosts.append(self.choose(by_name(self.off())))
            hosts[-1].power_on()
        self.settle()
        return " and ".join(host.name for host in hosts)

    def lose_source(self) -> str | None:
        if self.off() or self.at_site or self.copies or not self.at_home():
            return None
        self.run_jobs()
        for host in self.hosts:
            host.power_off()
        self.site.palisade("site takeover main --all --i-know-the-source-is-off")
        self.at_site = {customer.name for customer in self.customers if customer.name not in self.silent}
        self.unwoken |= self.at_site
        return f"the site runs {', '.join(sorted(self.at_site))}"

    def fail_back(self) -> str | None:
        if not self.at_site or not self.has_source():
            return None
        to = self.other_host(None) if self.choose({"home": False, "to": True}) else None
        line = "site failback offsite --all" + (f" --to {to.name}" if to else "")
        self.do(line)
        self.unwoken |= self.at_site
        self.at_site.clear()
        wait("the site removes its servers", lambda: not self.site.servers() and not self.site.open_tasks(), pause=1)
        return line

    def check(self) -> None:
        for customer in self.customers:
            if customer.name in self.silent:
                self.exchange.stays_silent(customer)
                continue
            seconds = NOTICES_WITHIN if customer.name in self.unwoken else WAKES_WITHIN
            self.unwoken.discard(customer.name)
            if 1 < (late := self.exchange.ring(customer, seconds)):
                print(f"{'':13}the last phone of {customer.name} rang {late:.0f} s after the first", flush=True)
            if customer is self.customers[0]:
                check_closed(customer)
        self.watcher.judge()
        self.probe.collect(self.site, is_site=True)
        if self.has_source():
            self.probe.collect(self.host, is_site=False)
            for follower in self.followers:
                follower.compare(self.host)

    def judge_records(self) -> str:
        wait("the last outages end", lambda: all(outage["until"] for outage in self.host.read("/outages")["items"]), pause=1)
        self.probe.collect(self.host, is_site=False)
        moves = trace_moves(self.host, [customer.server for customer in self.customers])
        return f"{self.probe.judge()}; {moves} moves lead back to a person or a fault"

    def close(self) -> str:
        """Brings all hosts back, and looks for every voicemail where Palisade says that data is."""
        while self.off():
            self.take("bring-back")
            self.check()
        self.take("fail-back")
        for name in list(self.silent):
            self.do(self.silent.pop(name))
        self.check()
        records = self.judge_records()
        missing = set().union(*(customer.voicemails - voicemails_in(self.host, customer.server) for customer in self.customers))
        count = len(missing)
        looks = 0
        self.settle()
        while alerts := [alert for alert in self.host.read("/alerts")["items"] if alert["kind"] == "left-behind"]:
            missing -= self.look_at(alerts[0]["remedy"].split("`")[1].removeprefix("palisade "))
            looks += 1
        if missing:
            raise Failure(f"the voicemails {sorted(missing)} are in no server, and in nothing that an alert has named")
        total = sum(len(customer.voicemails) for customer in self.customers)
        return f"{total} voicemails: {total - count} in their servers, {count} in the {looks} volumes that alerts have named; {records}"


# Each kind of step, and how often it is drawn.
STEPS: dict[str, tuple[Callable[[Month], str | None], int]] = {
    "run-jobs": (Month.run_jobs, 2), "move": (Month.move, 2), "drain": (Month.drain, 2), "retarget": (Month.retarget, 1),
    "roll-back": (Month.roll_back, 4), "copy": (Month.copy, 2), "silence": (Month.silence, 3), "update": (Month.update, 2),
    "restart-palisade": (Month.restart_palisade, 1), "kill-host": (Month.kill_host, 4), "bring-back": (Month.bring_back, 6),
    "lose-source": (Month.lose_source, 2), "fail-back": (Month.fail_back, 5),
}


def play(rack: Rack, options: argparse.Namespace, script: Script) -> None:
    month = Month(rack, options, script)
    began = time.monotonic()
    urn = [name for name, (_, weight) in STEPS.items() for _ in range(weight)]
    for number in range(1, (len(options.named) or options.steps) + 1):
        while True:
            name = options.named[number - 1] if options.named else script.chance.choice(urn)
            if done := month.take(name):
                break
            if options.named:
                raise SetupError(f"step {number}, {name}, has nothing to do")
        print(f"{number:3} {time.monotonic() - began:5.0f} s  {script.steps[-1]}: {done}", flush=True)
        month.check()
    print(f"seed {options.seed} passed; {month.close()}; {month.forecasts} forecasts came true; {month.watcher.frames:,} frames watched")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, fromfile_prefix_chars="@")
    parser.add_argument("named", nargs="*", metavar="STEP", help=f"these steps in place of drawn ones: {', '.join(STEPS)}")
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--steps", type=int, default=40)
    parser.add_argument("--customers", type=int, choices=(1, 2), default=2)
    parser.add_argument("--shared", action="store_true", help="the servers begin in a pool of Ceph, where a host's death may lose no write")
    parser.add_argument("--client", type=Path, help="a Python with the generated client, on which the manual's follower runs")
    parser.add_argument("--guest", type=Path, default=LAYOUT, help="the OCI layout of the reference guest")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    options = parser.parse_intermixed_args()
    for name in {step.partition(":")[0] for step in options.named} - set(STEPS):
        parser.error(f"'{name}' is no step; choose among {', '.join(STEPS)}")
    exit_on_signals()
    script = Script(options.seed)
    logs = options.dir / "test-month" / f"seed-{options.seed}{'-shared' * options.shared}"
    with Rack(options.palisade, options.dir) as rack:
        try:
            play(rack, options, script)
        except (Failure, SetupError) as error:
            rack.keep_logs(logs)
            words = [f"--customers={options.customers}", *["--shared"] * options.shared, *(script.steps or ["--steps=0"])]
            (logs / "steps").write_text("".join(f"{word}\n" for word in words))
            print(f"seed {options.seed} FAILED: {error}; logs in {logs}\n"
                  f"replay: {sys.argv[0]} --palisade {options.palisade} @{logs}/steps", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
