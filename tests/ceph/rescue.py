"""Ceph is full and has to be emptied, or has outlived its cluster."""

from checks import expect, open_alerts
from rack import TIMEOUT, wait
from room import SMALL, Room, image_of
from storage import POOL


def empty(lab: Room) -> None:
    images = {}
    for name in ("writing", "deleted", "pbx"):
        lab.create(name, f"{SMALL} --pool shared")
        lab.write(name, name, is_synced=True)
        images[name] = image_of(lab.server(name))
    with lab.that("a deleted server comes back with its last write"):
        lab.write("pbx", "last")
        lab.do("server remove pbx")
        lab.do("server undelete pbx")
        lab.holds("pbx", "last")
    lab.do("server remove deleted")
    lab.sh("pbx", "dd if=/dev/urandom of=/big bs=1M count=40 conv=fsync")
    lab.ceph.set_ratios(0.001)
    try:
        wait("the alert", lambda: "is full" in str(lab.host.read("/alerts")["items"]), pause=1)
        lab.sh("writing", "trap '' HUP; dd if=/mark of=/waiting conv=fsync >/dev/null 2>&1 &")
        with lab.that("a server that waits for a write, and a deleted one, leave a full Ceph"):
            lab.do("server remove writing")
            lab.do("server remove deleted --purge")
            wait("their images go", lambda: lab.ceph.ask(f"rbd ls {POOL}") == [images["pbx"]], pause=1)
    finally:
        lab.ceph.set_ratios(0.95)
    wait("the alert ends", lambda: "ceph-down" not in open_alerts(lab.host), pause=1)


def adopt(lab: Room) -> None:
    lab.write("pbx", "older", is_synced=True)
    lab.do("server snapshot pbx before")
    lab.write("pbx", "newest", is_synced=True)
    server = lab.server("pbx")
    old = list(lab.hosts)
    new = lab.add_host(None, kind=type(lab.host))
    new.once_ready(lab.ceph.init_line)
    with lab.that("an image that a host has open is left alone"):
        new.palisade(f"storage adopt --path {POOL}")
        expect("the servers of the new cluster", new.servers(), [])
    for host in old:
        host.power_off()
    with lab.that("a new cluster adopts the server with its last write and its snapshot"):
        wait("Ceph forgets the client", lambda: new.read("/storage/pools/shared/holdings")["items"], 2 * TIMEOUT, pause=2)
        new.palisade(f"storage adopt --path {POOL}")
        expect("its id and address", [lab.server("pbx")[key] for key in ("id", "address")], [server["id"], server["address"]])
        lab.holds("pbx", "newest")
        new.palisade(f"server cp pbx:/mark {lab.folder}/before --from before")
        expect("the snapshot's file", (lab.folder / "before").read_text(), "older\n")


def rescue(lab: Room) -> None:
    empty(lab)
    adopt(lab)
