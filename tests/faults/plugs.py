#!/usr/bin/env python3
"""Does what a new user would, with every default: three hosts, six customers, then each host's plug in turn.

    tests/faults/plugs.py --palisade target/release/palisade [--customers 6] [--plugs 3]

Needs root. Before each death `readiness` must say that the host's servers fail over. Then every phone must ring
again, and the administrator must get one alarm. The host comes back, and so do its servers. At the end a host is
shut down in order, which must lose no write. Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import json
import re
import signal
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

import templates
from dialler import Dialler, Line
from nat import Office
from rack import (
    GATEWAY,
    TESTS,
    TIMEOUT,
    Failure,
    Host,
    Rack,
    Row,
    SetupError,
    answering,
    exit_on_signals,
    wait,
)
from softphones import Baresip

# `rack` has put tests/protection first on the path.
# isort: split
import sip

PYTHON = TESTS.parent / "target/tools/aiosmtpd/bin/python"
TEMPLATE = "asterisk"
ADMINISTRATOR = "olga@example.net"
MAIL_PORT = 2525
RINGS_WITHIN = 120
# Seconds between two default copies.
CYCLE = 300
# Seconds for which further mails are awaited: longer than any alert waits for the one that explains it.
QUIET = 100
# Mails that report no fault, and the notice that a cluster without a dataset gets.
NO_ALARM = re.compile("Resolved|Servers Back After Takeover|Backups Lacking")


class Trial:
    def __init__(self, rack: Rack, customers: int) -> None:
        self.rack = rack
        self.mailbox = rack.folder / "mail"
        rack.start(f'[outside]\nallow = ["{GATEWAY}/32"]  # The mail server has a private address.', pool="8G")
        self.receive_mail()
        first = rack.hosts[0]
        first.palisade(f"user add {ADMINISTRATOR} --role administrator --password-stdin", "three plain words here")
        first.palisade(f"mail set --host {GATEWAY} --port {MAIL_PORT} --encryption none --from palisade@example.net")
        first.palisade("mail test")
        for host in rack.hosts:
            templates.give(host, TEMPLATE)
        self.lines = [self.add_customer(number) for number in range(customers)]
        self.dialler = rack.enter_context(Dialler(self.lines))
        self.ring(time.monotonic())
        self.await_round()

    def await_round(self) -> None:
        """The accounts and the registrations must reach the other hosts within one cycle, without a command."""
        first = self.rack.hosts[0]
        since = datetime.now(UTC)

        def is_copied(name: str) -> bool:
            points = first.read(f"/vps/{name}/points")["items"]
            return any(point["kind"] == "replica" and since < datetime.fromisoformat(point["taken_at"]) for point in points)

        wait("the defaults copy every server again", lambda: all(map(is_copied, self.rack.addresses)), CYCLE + TIMEOUT, pause=2)
        print(f"the defaults have copied every server {(datetime.now(UTC) - since).seconds} s after the phones rang", flush=True)

    def receive_mail(self) -> None:
        server = subprocess.Popen([PYTHON, "-m", "aiosmtpd", "-n", "-l", f"{GATEWAY}:{MAIL_PORT}",
                                   "-c", "aiosmtpd.handlers.Mailbox", self.mailbox])
        self.rack.callback(server.wait)
        self.rack.callback(server.kill)
        wait("the mail server runs", self.mailbox.exists)

    def add_customer(self, number: int) -> Line:
        first = self.rack.hosts[0]
        name = f"customer{number}-pbx"
        began = time.monotonic()
        first.palisade(f"customer add customer{number} --template {TEMPLATE}")
        wait(f"{name} would fail over", lambda: any(name in host["fail_over"] for host in first.read("/readiness")["hosts"]))
        server = first.read(f"/vps/{name}?usage=false")
        copy = next(task for task in first.read("/vps-tasks")["items"] if task["kind"] == "replicate")
        print(f"{name} on {server['host']['name']} would fail over {time.monotonic() - began:.1f} s after `customer add` began; "
              f"its full copy took {copy['duration_ms'] / 1000:.1f} s", flush=True)
        address = self.rack.addresses[name] = server["address"]
        wait(f"{name} answers", lambda: answering([address]))
        first.inside(name, "sh", "-c", f"cat >/etc/{TEMPLATE}/accounts && systemctl reload {TEMPLATE}",
                     stdin="".join(f"{account} {sip.password_of(account)}\n" for account in range(100, 110)))
        phone = Baresip(self.rack.folder / f"phone-{name}", self.rack.enter_context(Office(f"10.77.0.{240 + number}")), address)
        self.rack.callback(phone.close)
        return Line(f"10.77.0.{210 + number}", address, phone.account)

    def ring(self, since: float) -> float:
        if silent := self.dialler.silent(self.lines, since, RINGS_WITHIN):
            raise Failure(f"{len(silent)} phones do not ring within {RINGS_WITHIN} s")
        return max(line.first_ring(since) or since for line in self.lines) - since

    def new_mails(self) -> list[str]:
        """The subjects of the mails since the last call."""
        subjects = []
        for mail in sorted((self.mailbox / "new").iterdir(), key=lambda file: file.stat().st_mtime):
            subjects += re.findall(r"(?m)^Subject: (.*)", mail.read_text())[:1]
            mail.unlink()
        return subjects

    def await_readiness(self, asked: Host) -> dict[str, Row]:
        def answer() -> dict[str, Row] | None:
            hosts = asked.read("/readiness")["hosts"]
            is_ready = sum(len(host["fail_over"]) for host in hosts) == len(self.lines)
            return {host["name"]: host for host in hosts} if is_ready else None

        self.rack.settle()
        return wait("every server would fail over", answer, pause=1)

    def await_failovers(self, readiness: Row, other: Host) -> None:
        targets = {server["name"]: server["to"]["name"] for server in readiness["servers"]}
        wait(f"the servers are on {json.dumps(targets)}", lambda: targets.items() <= {
            (server["name"], server["host"]["name"]) for server in other.servers() if server["state"] == "running"}, pause=1)

    def pull_plug(self, dead: Host, other: Host) -> None:
        readiness = self.await_readiness(other)[dead.name]
        before = self.new_mails()
        died = time.monotonic()
        dead.power_off()
        seconds = self.ring(died + 1) + 1
        self.await_failovers(readiness, other)
        time.sleep(max(died + QUIET - time.monotonic(), 0))
        mails = self.new_mails()
        print(f"{dead.name}: {', '.join(readiness['fail_over'])} failed over; all phones rang after {seconds:.1f} s; "
              f"mails: {mails}; before: {before}", flush=True)
        alarms = [subject for subject in mails if not NO_ALARM.search(subject)]
        if len(alarms) != 1 or dead.name not in alarms[0]:
            raise Failure("not one mail has told of it")
        dead.power_on()
        other.once_ready(f"server failback --all-of {dead.name} --now")
        self.ring(time.monotonic())

    def shut_down(self, host: Host, other: Host) -> None:
        readiness = self.await_readiness(other)[host.name]
        for name in readiness["fail_over"]:
            other.inside(name, "tee", "/last", stdin="the last write")
        # The hosts of a rack have no systemd, which would say that the machine is stopping.
        answer = host.folder / "systemctl"
        answer.write_text("#!/bin/sh\necho stopping\n")
        answer.chmod(0o755)
        host.run("mount", "--bind", answer, "/usr/bin/systemctl")
        began = time.monotonic()
        host.signal("serve", signal.SIGTERM)
        host.power_off()
        self.await_failovers(readiness, other)
        if lost := [name for name in readiness["fail_over"] if other.inside(name, "sh", "-c", "cat /last || true") != "the last write"]:
            raise Failure(f"the shutdown of {host.name} has lost the last write of {', '.join(lost)}")
        print(f"{host.name} was shut down in order, and lost no write; its servers ran after {time.monotonic() - began:.1f} s")
        self.ring(time.monotonic())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--customers", type=int, choices=range(3, 10), default=6)
    parser.add_argument("--plugs", type=int, choices=(1, 2, 3), default=3, help="the hosts that lose their power, the leader first")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    options = parser.parse_args()
    exit_on_signals()
    templates.fetch(options.palisade, TEMPLATE)
    with Rack(options.palisade, options.dir) as rack:
        try:
            trial = Trial(rack, options.customers)
            leader = rack.hosts.index(rack.leader())
            for index in range(leader, leader + options.plugs):
                trial.pull_plug(rack.hosts[index % 3], rack.hosts[(index - 1) % 3])
            trial.shut_down(rack.hosts[0], rack.hosts[1])
        except (Failure, SetupError) as error:
            rack.keep_logs(options.dir / "test-plugs")
            print(f"FAILED: {error}; logs in {options.dir / 'test-plugs'}", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
