"""The reference guest writes rows while its host fails."""

import contextlib
import os
import re
import shutil
import signal
import statistics
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from checks import expect
from dialler import Dialler, Line
from ledger import Writer, local_socket
from nat import Office
from rack import TIMEOUT, Failure, Host, Row, answering, family, run, wait
from room import PASSWORD, SMALL, TOOLS, Room, image_of
from softphones import Baresip
from storage import POOL, running, send
from telephony import open_to_offices

FAULTS: dict[str, Callable[[Room, Host], None]] = {
    "power": lambda _, host: host.power_off(),
    "cable": lambda lab, host: lab.drop(f"iifname {host.name}", f"oifname {host.name}"),
    "cluster link": Room.cut_from_cluster,
    "frozen host": lambda _, host: send(family(host.init), signal.SIGSTOP),
}
# After these faults, phones still reach the guest, or its kernel answers for it. Only a server with
# a lease then fails over.
WITH_LEASE = ("cluster link", "frozen host")
# A third failover of a server within an hour would wait for a person.
FOR_EACH_SERVER = 2
# btrfs leaves the first 64 KiB of its device alone.
MARK = b"late" * 1024
MARK_AT = 8192
# Ceph's fences last 3,600 s by default. No client has this address.
DEFAULT_FENCE_SECONDS = 3600
NO_CLIENT = "10.77.0.229:0/1"
JOURNAL = "journalctl --boot --unit mariadb --lines 60 --no-pager"


@dataclass
class Outcome:
    late: int
    seconds: float


def set_fence(lab: Room, fault: str) -> str:
    fence = "majority" if fault in WITH_LEASE else "gateway"
    lab.do(f"network set LAN --fence {fence}  # Ceph must fence a client that lives, and the gateway would keep its server.")
    return fence


def choose_fence(lab: Room, fault: str) -> None:
    lab.host.await_fence("pbx", set_fence(lab, fault))


def await_fence(lab: Room, asked: Host, earlier: list[Row]) -> Row:
    known = {task["id"] for task in earlier}
    return wait("a takeover fences", lambda: next(
        (task for task in lab.tasks("takeover", asked) if task["id"] not in known and task["fenced"]), None), pause=0.3)


def write_late(lab: Room, host: Host, server: Row) -> str:
    """Lets a fenced host reach Ceph again, and writes through its client. Returns what came of it.

    It cannot wait until the server runs: in one kernel, a btrfs is not mounted again while its first mount is stalled."""
    if not host.machine:
        return "the host is off"
    ways = (f"ip saddr {lab.ceph.host.address}", f"ip daddr {lab.ceph.host.address}", f"arp saddr ip {host.address}", f"arp daddr ip {host.address}")
    run("nft", "; ".join(f"insert rule bridge rack forward {way} accept" for way in ways))
    send(running(host, "qemu-storage-daemon"), signal.SIGCONT)
    try:
        with open(f"/proc/{host.init}/root{host.engines}/pools/shared/{server['id']}/image.raw", "r+b", buffering=0) as image:
            os.pwrite(image.fileno(), MARK, MARK_AT)
            os.fsync(image.fileno())
    except OSError as error:
        return str(error.strerror)
    return "acknowledged"


def late_writes(lab: Room, server: Row) -> int:
    prefix = lab.ceph.ask(f"rbd info {POOL}/{image_of(server)}")["block_name_prefix"]
    copy = lab.folder / "first-object"
    lab.ceph.run("rados", "--pool", POOL, "get", f"{prefix}.{0:016x}", copy)
    return copy.read_bytes().count(MARK)


@contextlib.contextmanager
def customer(lab: Room, number: int) -> Iterator[Dialler]:
    """The server `pbx`, a phone behind NAT, and a caller."""
    lab.addresses.clear()
    address = lab.create("pbx", "--image guest --pool shared --memory 512M --grace 1 --root-password-stdin", PASSWORD, f"h{1 + number % 3}")
    wait("pbx answers", lambda: answering([address], 1))
    open_to_offices(lab.host, "pbx")
    lab.sh("pbx", "sync -f /")
    with Office(f"10.77.0.{240 + number % 10}") as office, contextlib.closing(Baresip(lab.folder / f"phone-{number}", office, address)) as phone, \
            Dialler([Line("10.77.0.210", address, phone.account)]) as dialler:
        expect("silent phones", dialler.silent(dialler.lines, time.monotonic(), TIMEOUT), [])
        yield dialler
    lab.do("server remove pbx --yes --purge")


def evidence(lab: Room, earlier_journal: str) -> str:
    """Where InnoDB found the end of its log at both starts, and the generation of each mount of the image."""
    kernel = [line for line in run("dmesg").splitlines() if re.search("BTRFS.*(transid|replay|temp-fsid|csum|abort)", line)]
    return "\n".join(["before the fault:", earlier_journal, "after it:", lab.sh("pbx", JOURNAL), "the kernel:", *kernel[-40:]])


def fail_over(lab: Room, dialler: Dialler, fault: str) -> Outcome:
    choose_fence(lab, fault)
    lab.await_safety("pbx")
    journal = lab.sh("pbx", JOURNAL)
    server = lab.server("pbx")
    dead = lab.host_of("pbx")
    earlier = lab.tasks("takeover")
    [line] = dialler.lines
    other = lab.hosts[dead.number % 3]
    clients = lab.ceph.clients(image_of(server))
    writer = Writer(local_socket(dead, "pbx"))
    died = time.monotonic()
    FAULTS[fault](lab, dead)
    task = await_fence(lab, other, earlier)
    fenced = time.monotonic()
    dialler.dial([line], fenced)
    answer = write_late(lab, dead, server)
    lab.await_takeover("pbx", dead, other)
    started = time.monotonic()
    rang = wait("the phone rings", lambda: line.first_ring(fenced))
    if dead.machine:
        send(family(dead.init), signal.SIGCONT)
    lab.heal()
    lab.await_release(dead, server)
    lab.expect_fenced(task, clients)
    try:
        missing = writer.missing_at(server["address"])
    except Failure as failure:
        raise Failure(f"{fault}: {failure}\n{evidence(lab, journal)}") from failure
    print(f"  {fault}: fenced after {fenced - died:.1f} s, running after {started - died:.1f} s, rang after {rang - died:.1f} s; "
          f"{missing} of {writer.acknowledged} rows missing; late write: {answer}; load {os.getloadavg()[0]:.1f}", flush=True)
    if missing:
        # The next step would delete the server, and with it the image that shows why.
        raise Failure(f"{fault}: {missing} acknowledged rows are missing\n{evidence(lab, journal)}")
    return Outcome(late_writes(lab, server), rang - died)


def failovers(lab: Room) -> None:
    lab.do(f"image add guest {TOOLS}/reference-guest")
    faults = (list(FAULTS) * lab.count)[:lab.count]
    outcomes = []
    for number, first in enumerate(range(0, lab.count, FOR_EACH_SERVER)):
        with customer(lab, number) as dialler:
            outcomes += [fail_over(lab, dialler, fault) for fault in faults[first:first + FOR_EACH_SERVER]]
    seconds = [outcome.seconds for outcome in outcomes]
    print(f"  until the phone rang: {statistics.median(seconds):.1f} s ({min(seconds):.1f} to {max(seconds):.1f})")
    with lab.that(f"in {lab.count} failovers no acknowledged row is lost, and no late write arrives"):
        expect("late writes", sum(outcome.late for outcome in outcomes), 0)


def hour(lab: Room) -> None:
    """A frozen host wakes after a fence of Ceph's default length has ended."""
    lab.create("pbx", f"{SMALL} --pool shared")
    choose_fence(lab, "frozen host")
    lab.await_safety("pbx")
    lab.write("pbx", "newest", is_synced=True)
    (dead, other, _) = lab.hosts
    server = lab.server("pbx")
    guest = dead.first_process("pbx")
    for service in ("serve", "engines"):
        dead.signal(service, signal.SIGSTOP)
    # A btrfs that is stalled for an hour would hold up this whole machine. Only the client stays.
    send([guest], signal.SIGKILL)
    mount = f"{dead.engines}/pools/shared/{server['id']}/mount"
    device = dead.run("findmnt", "--noheadings", "--output=SOURCE", mount).strip()
    dead.run("losetup", "--detach", device)
    dead.run("umount", "--lazy", mount)
    wait("the loop device goes", lambda: server["id"] not in dead.run("losetup", "--list"))
    send(family(dead.init), signal.SIGSTOP)
    lab.await_takeover("pbx", dead, other)
    lab.ceph.run("ceph", "osd", "blocklist", "add", NO_CLIENT)
    expect("a default fence is listed", NO_CLIENT in lab.ceph.blocklist(), True)
    print("  fenced; waits for an hour", flush=True)
    wait("that fence ends", lambda: NO_CLIENT not in lab.ceph.blocklist(), DEFAULT_FENCE_SECONDS + 5 * TIMEOUT, pause=60)
    with lab.that("after that hour no write of the fenced client arrives"):
        answer = write_late(lab, dead, server)
        print(f"  late write: {answer}")
        expect("acknowledged, and arrived", (answer == "acknowledged", late_writes(lab, server)), (False, 0))
        expect("the file in pbx", other.inside("pbx", "cat", "/mark").strip(), "newest")


def control(lab: Room) -> None:
    """The other hosts get programs that only pretend to fence. They never attach the image, since two
    writers of one btrfs could harm this machine's kernel."""
    folder = lab.folder / "pretenders"
    (dead, *others) = lab.hosts
    folder.mkdir()
    for name, case in {"ceph": '*"blocklist add"*) exit', "rbd": '*"lock rm"*) exit', "qemu-storage-daemon": "*) exec sleep 600"}.items():
        (folder / name).write_text(f'#!/bin/sh\ncase "$*" in {case} ;; esac\nexec {shutil.which(name)} "$@"\n')
        (folder / name).chmod(0o755)
    for host in others:
        host.environment = [f"PATH={folder}:{os.environ['PATH']}"]
        host.signal("serve", signal.SIGKILL)
        host.signal("engines", signal.SIGKILL)
        host.repair()
    lab.settle()
    # This precedes the server's creation: its host keeps the gateway's lease until it learns of the
    # change.
    set_fence(lab, "cluster link")
    lab.create("pbx", f"{SMALL} --pool shared")
    lab.await_safety("pbx")
    server = lab.server("pbx")
    with lab.that("without the fence, the judge finds the late write"):
        lab.cut_from_cluster(dead)
        await_fence(lab, others[0], [])
        expect("the write, and how many arrived", (write_late(lab, dead, server), late_writes(lab, server)), ("acknowledged", 1))
