#!/usr/bin/env python3
"""One call lasts through seeded faults of management, beside a call to a plain container on the same host.

    tests/faults/management.py --palisade target/release/palisade [--seed 1] [--faults 30] [--only PATTERN]

    two phones ── switch, with the gateway ── br0 of h1 ── the server, and the plain container
                  switch `cluster`         ── eth1 of each host

Needs root. Both guests are the reference guest. Each echoes a packet every 20 ms, and stores a row every second.
The server has the defaults. It must not lose more packets or rows than the container, or start more often.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import contextlib
import itertools
import os
import random
import re
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from signal import SIGKILL, SIGSTOP, SIGTERM, Signals

from rack import (
    GATEWAY,
    LEASE,
    TESTS,
    Failure,
    Host,
    Rack,
    SetupError,
    SplitHost,
    answering,
    exit_on_signals,
    run,
    wait,
)

sys.path.append(str(TESTS / "ceph"))

from asterisk import LAYOUT
from ledger import Database, connect

SERVER = "pbx"
CONTROL = "10.77.0.200"
# Seconds for which a fault lasts: a lease would have ended, and a failover begun.
LASTS = LEASE + 5
MARIADB = 3306
# Neither guest makes the calls to itself that keep the reference guest busy.
QUIETEN = "echo '[startup_commands]' >etc/asterisk/cli.conf"
# The first process of the plain container, in its root. It waits for its NIC.
CONTAINER = f"""set -e
{QUIETEN}
for device in null zero random urandom; do touch dev/$device; mount --bind /dev/$device dev/$device; done
mount --types proc proc proc
until ip link set plain0 up 2>/dev/null; do sleep 0.1; done
ip link set lo up
ip address add {CONTROL}/24 dev plain0
ip route add default via {GATEWAY}
exec chroot . sh -ec 'install -d -o mysql /run/mysqld; install -d -o asterisk /run/asterisk
    mariadbd --user=mysql & exec asterisk -f -U asterisk -G asterisk'
"""


class Customer(contextlib.ExitStack):
    """A call to the echo of a guest, and a row a second for its database. None of its counts
    depends on timing.
    """

    def __init__(self, name: str, address: str) -> None:
        super().__init__()
        self.name = name
        self.database = (address, MARIADB)
        self.acknowledged: list[int] = []
        self.starts: set[int] = set()
        self.packets = self.lost_packets = 0
        self.is_over = threading.Event()
        connect(self.database).close()
        wait(f"{name} answers", lambda: answering([address], 1))
        self.call = self.enter_context(subprocess.Popen(
            [sys.executable, TESTS / "package/call.py", address], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.callback(self.call.kill)
        self.callback(self.is_over.set)
        threading.Thread(target=self.write, daemon=True).start()

    def write(self) -> None:
        rows = itertools.count(1)
        while not self.is_over.wait(1):
            with contextlib.suppress(OSError), Database(self.database) as database:
                while not self.is_over.wait(1):
                    database.execute(f"INSERT INTO ledger VALUES ({(row := next(rows))}, 'x')")
                    self.acknowledged.append(row)

    def hears_echo(self) -> bool:
        if self.call.poll() is None:
            print(file=self.call.stdin, flush=True)
        if counts := self.call.stdout.readline().split():
            self.packets, self.lost_packets = map(int, counts)
        return bool(counts)

    def harm(self) -> Counter[str]:
        """The damage to the customer's call and database so far."""
        is_cut = not self.hears_echo()
        earlier = len(self.acknowledged)
        wait(f"{self.name} stores a row", lambda: earlier < len(self.acknowledged))
        rows = list(self.acknowledged)
        with connect(self.database) as database:
            # These bits are the second at which MariaDB has started.
            self.starts.add(database.number("SELECT UUID_SHORT() >> 24"))
            kept = database.number(f"SELECT COUNT(*) FROM ledger WHERE id IN ({','.join(map(str, rows))})")
        return Counter({"cut calls": int(is_cut), "lost packets": self.lost_packets, "restarts": len(self.starts) - 1, "lost rows": len(rows) - kept})

    def hang_up(self) -> None:
        """Asterisk accepts the BYE only if it still knows the call."""
        if (status := self.call.communicate()[0].strip()) != "200":
            raise Failure(f"{self.name} has answered the BYE with {status or 'nothing'}")


class Lab:
    """The server and the plain container run on h1. The other methods are the steps of faults."""

    def __init__(self, rack: Rack) -> None:
        self.rack = rack
        rack.start(pool="6G", kind=SplitHost)
        self.host = rack.hosts[0]
        self.others = rack.hosts[1:]
        # The actions that end the present fault, besides `Rack.heal`.
        self.undo = rack.enter_context(contextlib.ExitStack())
        address = rack.create(SERVER, f"--image {LAYOUT} --memory 384M --grace 30 --root-password-stdin", "Vb7-kq2-Lm9x")
        self.start_container()
        wait(f"{SERVER} answers", lambda: answering([address], 1))
        self.host.inside(SERVER, "sh", "-ec", f"cd /; {QUIETEN}; systemctl restart asterisk")
        rack.copy_routinely()
        self.server = rack.enter_context(Customer("the server", address))
        self.control = rack.enter_context(Customer("the plain container", CONTROL))

    def start_container(self) -> None:
        """Namespaces and a port in the bridge, of which Palisade knows nothing. It ends with its host."""
        (root := self.host.folder / "plain").mkdir()
        run(TESTS / "guest/unpack.sh", root)
        command = self.host.enter("setsid", "--fork", "env", "--chdir", root, "unshare", "--pid", "--fork", "--mount", "--ipc", "--uts",
                                  "ip", "netns", "exec", "plain", "sh", "-c", CONTAINER)
        self.host.run("sh", "-ec", """mkdir -p /run/netns; mount --types tmpfs netns /run/netns; ip netns add plain
            ip link add plain up master br0 type veth peer name plain0 netns plain""")
        with open(self.host.folder / "plain.log", "w") as log:
            subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)

    def prepare(self, leader: Host) -> None:
        """A server that could not fail over would prove nothing."""
        self.rack.lead(leader)
        self.rack.settle()
        self.host.standby_of(SERVER)
        self.host.await_fence(SERVER, "gateway")

    def repair(self) -> None:
        self.undo.close()
        self.rack.heal()
        self.rack.settle()

    def switch(self) -> None:
        self.rack.drop(*(f"iifname {host.port}" for host in self.rack.hosts))

    def mute(self) -> None:
        self.rack.drop(f"iifname {self.host.port}")

    def deaf(self) -> None:
        self.rack.drop(f"oifname {self.host.port}")

    def cable(self) -> None:
        run("ip", "link", "set", self.host.port, "down")
        self.undo.callback(run, "ip", "link", "set", self.host.port, "up")

    def large_frames(self) -> None:
        self.rack.drop(*(f"{side} {self.host.port} meta length > 1000" for side in ("iifname", "oifname")))
        # Pings and heartbeats are small. This entry is not.
        addresses = " ".join(f"203.0.113.{last}" for last in range(1, 128, 2))
        with contextlib.suppress(Failure):
            self.others[0].palisade(f"deny {addresses} --for 20s --note {'x' * 200}", seconds=3)

    def flap(self) -> None:
        for _ in range(2):
            self.cut()
            time.sleep(8)
            self.rack.mend_links()
            time.sleep(1)
        self.cut()

    def cut(self) -> None:
        self.rack.cut_from_cluster(self.host)

    def cut_all(self) -> None:
        for host in self.rack.hosts:
            self.rack.cut_from_cluster(host)

    def flush(self) -> None:
        self.host.run("nft", "flush", "ruleset")

    def hang_disk(self) -> None:
        self.hang([self.host])

    def hang_disks(self) -> None:
        self.hang(self.rack.hosts)

    def hang(self, hosts: list[SplitHost]) -> None:
        for host in hosts:
            self.undo.enter_context(host.hung_disk())
        # A frozen disk blocks only writers.
        with contextlib.suppress(Failure):
            self.others[0].palisade("deny 198.51.100.9 --for 20s", seconds=3)

    def power_of_standby(self) -> None:
        self.rack.named(self.host.standby_of(SERVER)).power_off()

    def power_of_others(self) -> None:
        for host in self.others:
            host.power_off()


Step = Callable[[Lab], None]


def send(number: Signals, *services: str, everywhere: bool = False) -> Step:
    def step(lab: Lab) -> None:
        for host in lab.rack.hosts if everywhere else [lab.host]:
            for service in services:
                host.signal(service, number)

    return step


PALISADE = ("serve", "engines", "fence-agent")
# The faults hit h1 unless they name other hosts. Hosts that lose the management switch continue
# over the phones' switch; "no path" cuts that too.
KINDS: dict[str, tuple[Step, ...]] = {
    "management switch": (Lab.switch,),
    "management port": (Lab.mute, Lab.deaf),
    "management cable": (Lab.cable,),
    "management port sends nothing": (Lab.mute,),
    "management port receives nothing": (Lab.deaf,),
    "management port loses large frames": (Lab.large_frames,),
    "no path to the others": (Lab.cut,),
    "no path to the others, flapping": (Lab.flap,),
    "no path to the others, rules flushed": (Lab.cut, Lab.flush),
    "no path to the others, fence agent killed": (Lab.cut, send(SIGKILL, "fence-agent")),
    "no path between any hosts": (Lab.cut_all,),
    "serve killed": (send(SIGKILL, "serve"),),
    "serve frozen": (send(SIGSTOP, "serve"),),
    "serve killed everywhere": (send(SIGKILL, "serve", everywhere=True),),
    "serve frozen everywhere": (send(SIGSTOP, "serve", everywhere=True),),
    "engines killed": (send(SIGKILL, "engines"),),
    "engines frozen": (send(SIGSTOP, "engines"),),
    "engines killed everywhere": (send(SIGKILL, "engines", everywhere=True),),
    "engines frozen everywhere": (send(SIGSTOP, "engines", everywhere=True),),
    "engines and fence agent killed": (send(SIGKILL, "engines", "fence-agent"),),
    "fence agent frozen": (send(SIGSTOP, "fence-agent"),),
    "all three processes killed": (send(SIGKILL, *PALISADE),),
    "all three processes frozen": (send(SIGSTOP, *PALISADE),),
    "all three processes killed everywhere": (send(SIGKILL, *PALISADE, everywhere=True),),
    "stopped in order, engines first": (send(SIGTERM, "engines", "serve"),),
    "stopped in order everywhere": (send(SIGTERM, "serve", "engines", everywhere=True),),
    "system disk hangs": (Lab.hang_disk,),
    "system disk hangs everywhere": (Lab.hang_disks,),
    "the standby loses its power": (Lab.power_of_standby,),
    "both other hosts lose their power": (Lab.power_of_others,),
}


def in_words(harm: Counter[str]) -> str:
    return ", ".join(f"{count} {what}" for what, count in harm.items() if count) or "unharmed"


def play(rack: Rack, kinds: list[str], chance: random.Random) -> None:
    lab = Lab(rack)
    failed = []
    customers = (lab.server, lab.control)
    before = [customer.harm() for customer in customers]
    for number, kind in enumerate(kinds, 1):
        lab.prepare(leader := chance.choice(rack.hosts))
        print(f"{number:3} {time.strftime('%H:%M:%S', time.gmtime())} {kind} ({leader.name} led): ", end="", flush=True)
        for step in KINDS[kind]:
            step(lab)
        time.sleep(LASTS)
        lab.repair()
        after = [customer.harm() for customer in customers]
        server, control = (new - old for new, old in zip(after, before))
        print(f"server {in_words(server)}; container {in_words(control)}; load {os.getloadavg()[0]:.0f}", flush=True)
        if control["cut calls"]:
            raise SetupError("the call to the plain container has ended")
        if server["cut calls"]:
            raise Failure(f"the call has ended at fault {number}")
        failed += [str(number)] * bool(server - control)
        before = after
    for customer, harm in zip(customers, before):
        customer.hang_up()
        print(f"{customer.name}: {in_words(harm)} in {len(kinds)} faults, with {customer.packets:,} packets and {len(customer.acknowledged):,} rows")
    if failed:
        raise Failure(f"the server was worse off than the plain container at the faults {', '.join(failed)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1, help="chooses the order and the leaders")
    parser.add_argument("--faults", type=int, help="how many; without it, each kind once")
    parser.add_argument("--only", default="", metavar="PATTERN", help="only the kinds that match")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    options = parser.parse_args()
    if not (kinds := [kind for kind in KINDS if re.search(options.only, kind)]):
        parser.error(f"no kind matches '{options.only}'. The kinds are: {'; '.join(KINDS)}")
    if options.faults is not None and options.faults < 1:
        parser.error("--faults must be 1 or more")
    chance = random.Random(options.seed)
    logs = options.dir / "test-management"
    chance.shuffle(kinds)
    exit_on_signals()
    with Rack(options.palisade, options.dir) as rack:
        try:
            play(rack, list(itertools.islice(itertools.cycle(kinds), options.faults or len(kinds))), chance)
        except (Failure, SetupError) as error:
            rack.keep_logs(logs)
            print(f"seed {options.seed} FAILED: {error}; logs in {logs}", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
