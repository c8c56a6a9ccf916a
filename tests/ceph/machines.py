"""The reference guest as an emulated machine, with its disk in Ceph."""

from checks import expect
from ledger import Writer
from rack import wait
from room import TOOLS, Room, image_of
from storage import POOL


def machine(lab: Room) -> None:
    address = lab.create("pbx", f"--image {TOOLS}/reference-machine --engine qemu --allow-emulation --pool shared --memory 384M --grace 5")
    server = lab.server("pbx")
    writer = Writer((address, 3306))
    disk = f"{image_of(server)}-disk"
    writer.stop()
    with lab.that("a snapshot is taken while it runs"):
        lab.do("server snapshot pbx early")
    early = writer
    writer = Writer((address, 3306))
    with lab.that("it moves live without a copy, and a connection goes on"):
        lab.do("server move pbx --to h2 --live")
        task = lab.tasks("move")[0]
        expect("it is live, and keeps the volume", (task["live"], task["keeps_volume"]), (True, True))
        writer.await_rows()
        lab.await_release(lab.hosts[0], server)
    with lab.that("after a power cut it has every acknowledged row"):
        lab.await_safety("pbx")
        dead = lab.host_of("pbx")
        clients = lab.ceph.clients(disk) + lab.ceph.clients(image_of(server))
        dead.power_off()
        lab.expect_fenced(lab.await_takeover("pbx", dead), clients)
        expect(f"missing of {writer.acknowledged} rows", writer.missing_at(address), 0)
    lab.heal()
    with lab.that("it goes back to the snapshot, and with that into a local pool and back"):
        lab.do("server stop pbx")
        lab.do("server rollback pbx early --yes")
        lab.host_of("pbx").palisade("storage init --kind qcow2 --name machines")
        for line in ("server move pbx --pool machines", "server move pbx --pool shared", "server start pbx"):
            lab.do(line)
        expect("earlier rows that are missing, and whether later ones are", (early.missing_at(address), 0 < writer.missing_at(address)), (0, True))
    with lab.that("its deletion leaves no image"):
        lab.do("server remove pbx --yes --purge")
        wait("the images go", lambda: not lab.ceph.ask(f"rbd ls {POOL}"), pause=2)
