"""A host is removed while Ceph has images of servers that have left it."""

from checks import expect
from rack import wait
from room import LOCAL, SMALL, Room, image_of
from storage import POOL


def heirs(lab: Room) -> None:
    dead = lab.hosts[2]
    for name in ("moved", "taken"):
        lab.create(name, f"{SMALL} --pool shared --failover manual --copy-every off  # The takeover is by hand, from one known copy.", host=dead.name)
        lab.write(name, "older", is_synced=True)
    lab.do("server snapshot moved before")
    lab.do(f"server move moved --to h1 --pool {LOCAL}")
    lab.do("server set taken --copy-every 1h  # The defaults copy no server in Ceph.")

    def points(kind: str) -> list[str]:
        return [point["id"] for point in lab.host.read("/vps/taken/points")["items"] if point["kind"] == kind]

    [copy] = wait("taken is copied", lambda: points("replica"), pause=1)
    lab.write("taken", "newest", is_synced=True)
    images = sorted(image_of(server) for server in lab.host.servers())
    dead.power_off()
    lab.host.once_ready(f"server takeover taken --point {copy} --force --i-know-the-source-is-off")
    lab.host.once_ready(f"host remove {dead.name} --yes")
    with lab.that("another host keeps the writes that a takeover from a copy has left behind"):
        [left] = wait("data is left behind", lambda: points("diverged"), pause=1)
        lab.holds("taken", "older")
        lab.host.palisade(f"server cp taken:/mark {lab.folder}/left --from {left}")
        expect("its file", (lab.folder / "left").read_text(), "newest\n")
    with lab.that("it has the snapshots too"):
        lab.host.once_ready(f"server cp moved:/mark {lab.folder}/before --from before")
        expect("their file", (lab.folder / "before").read_text(), "older\n")
        expect("the images", sorted(lab.ceph.ask(f"rbd ls {POOL}")), images)
    with lab.that("the images go with their servers"):
        for name in ("moved", "taken"):
            lab.host.once_ready(f"server remove {name} --yes --purge")
        wait("they go", lambda: not lab.ceph.ask(f"rbd ls {POOL}"), pause=2)
