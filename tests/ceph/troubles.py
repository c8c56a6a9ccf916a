"""Ceph fails while the hosts stay healthy."""

import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from checks import expect, open_alerts
from failovers import await_fence, write_late
from rack import answering, wait
from room import LOCAL, SMALL, Room
from storage import POOL, running, send

# The least duration of a fault in seconds: longer than any failover waits.
LASTS = 60
QUOTA = 5 << 30


def endure(lab: Room, word: str, begin: Callable[[], object], end: Callable[[], object]) -> None:
    def is_reported() -> bool:
        return any(alert["kind"] == "ceph-down" and not alert["ended_at"] and (word == "full") == ("is full" in str(alert))
                   for alert in lab.host.read("/alerts")["items"])

    def is_about_free_space(alert: dict[str, Any]) -> bool:
        """A full pool is nearly full too, once a host has measured it again."""
        return word == "full" and alert["kind"] == "pool-nearly-full" and "the pool shared " in alert["text"]

    def blamed() -> set[str]:
        return {alert["kind"] for alert in lab.host.read("/alerts")["items"] if not alert["ended_at"] and not is_about_free_space(alert)}

    first = lab.host.first_process("pbx")
    before = open_alerts(lab.host)
    began = time.monotonic()
    with ThreadPoolExecutor() as threads:
        try:
            begin()
            with lab.that(f"an alert says that Ceph is {word}"):
                wait("the alert", is_reported, pause=1)
            writing = threads.submit(lab.host.run, "timeout", 600, "dd", "if=/etc/passwd", "conv=fsync",
                                     f"of={lab.host.engines}/pools/shared/{lab.server('pbx')['id']}/mount/{word}")
            with lab.that("a server in a local pool is served as ever"):
                lab.write("local", word, is_synced=True)
                for line in (f"server snapshot local {word}", "server restart local", "server list", "storage list"):
                    lab.host.palisade(line, seconds=90)
                wait("it answers", lambda: answering([lab.addresses["local"]]))
            time.sleep(max(began + LASTS - time.monotonic(), 0))
            with lab.that("a write waits, and no other alert blames anything"):
                expect("the write has ended", writing.done(), False)
                expect("new alerts", blamed() - before - {"backups-lacking"}, {"ceph-down"})
        finally:
            end()
        writing.result()
    with lab.that("afterwards the server goes on, and was neither moved nor restarted"):
        wait("the alert ends", lambda: "ceph-down" not in open_alerts(lab.host), pause=1)
        lab.write("pbx", word, is_synced=True)
        lab.do(f"server snapshot pbx {word}")
        expect("takeovers, and its first process", (lab.tasks("takeover"), lab.host.first_process("pbx")), ([], first))


def lose_link(lab: Room) -> None:
    """Only the server's host loses Ceph, with a write on its way."""
    cut = lab.host
    server = lab.server("pbx")
    ceph = lab.ceph.host.address
    lab.drop(f"ip saddr {cut.address} ip daddr {ceph}", f"ip saddr {ceph} ip daddr {cut.address}")
    lab.sh("pbx", "trap '' HUP; dd if=/mark of=/waiting conv=fsync >/dev/null 2>&1 &")
    wait("the alert", lambda: "ceph-down" in open_alerts(cut), pause=1)
    cut.palisade("server takeover pbx --no-wait")
    await_fence(lab, cut, [])
    write_late(lab, cut, server)
    lab.await_takeover("pbx", cut)
    lab.await_release(cut, server)


def quota(lab: Room) -> None:
    """Ceph knows a pool's free space, and enforces its quota, only with a manager."""
    lab.ceph.start_manager()
    lab.create("pbx", f"{SMALL} --template registrar --pool shared")
    lab.create("local", f"{SMALL} --template registrar --pool {LOCAL}")
    lab.await_safety("pbx")

    def set_quota(size: int) -> None:
        lab.ceph.run("ceph", "osd", "pool", "set-quota", POOL, "max_bytes", size)

    with lab.that("the pool's size is its quota"):
        set_quota(QUOTA)
        wait("the size", lambda: str(QUOTA) in lab.host.palisade("storage list --format json"), 3 * LASTS, pause=5)
    endure(lab, "full", lambda: set_quota(1 << 20), lambda: set_quota(0))


def troubles(lab: Room) -> None:
    lab.create("pbx", f"{SMALL} --template registrar --pool shared")
    lab.create("local", f"{SMALL} --template registrar --pool {LOCAL}")
    lab.await_safety("pbx")
    osd = running(lab.ceph.host, "ceph-osd")

    def resume() -> None:
        """The only OSD of a pool can go on delaying all requests after a pause, until it peers again."""
        send(osd, signal.SIGCONT)
        lab.ceph.run("ceph", "osd", "down", 0)

    endure(lab, "stalled", lambda: send(osd, signal.SIGSTOP), resume)
    # Without a manager Ceph enforces no quota, so the OSD itself is declared full.
    lab.sh("pbx", "dd if=/dev/urandom of=/big bs=1M count=40 conv=fsync")
    endure(lab, "full", lambda: lab.ceph.set_ratios(0.001), lambda: lab.ceph.set_ratios(0.95))
    with lab.that("a server whose client of Ceph has died is started again"):
        first = lab.host.first_process("pbx")
        send(running(lab.host, "qemu-storage-daemon"), signal.SIGKILL)
        wait("the server ends", lambda: first not in running(lab.host, ""))
        lab.holds("pbx", "full")
        lab.write("pbx", "again", is_synced=True)
    with lab.that("a person takes a server from a host that alone has lost Ceph"):
        lose_link(lab)
        lab.holds("pbx", "again")
