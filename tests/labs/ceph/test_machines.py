"""The reference guest as an emulated machine, with its disk in Ceph."""

import pytest

from labs.ceph.fences import assert_fenced
from labs.ceph.servers import Server, once_settled, tasks
from labs.harness import PROJECT, TIMEOUT, TOOLS, Cluster, Lab, run, wait
from labs.harness.ceph import Ceph
from labs.harness.ledger import Writer
from labs.harness.probe import answering

OPTIONS = f"--image {TOOLS}/reference-machine --engine qemu --allow-emulation --pool shared --memory 384M --grace 5"
# An emulated processor needs minutes for a boot.
BOOT_SECONDS = 5 * TIMEOUT


@pytest.mark.soak
@pytest.mark.minutes(15)
# The emulated processor is shared with a database that writes as fast as it can.
@pytest.mark.silence(30)
def test_a_machine_moves_live_fails_over_and_goes_back(
    lab: Lab, cluster: Cluster, ceph: Ceph, subtests: pytest.Subtests
):
    run(PROJECT / "tests/guest/machine.sh")
    address = cluster.add_server("pbx", OPTIONS, is_watched=False)
    wait("pbx answers", lambda: answering([address], 1), BOOT_SECONDS)
    lab.watch("pbx", address)
    pbx = Server(cluster, "pbx")
    before_snapshot = Writer((address, 3306))
    before_snapshot.stop()
    once_settled(cluster, "server snapshot pbx early")
    writer = Writer((address, 3306))

    with subtests.test("it moves live without a copy, and a connection goes on"):
        once_settled(cluster, "server move pbx --to h2 --live")
        move = tasks(cluster.host, "move")[0]
        assert move["live"]
        assert move["keeps_volume"]
        writer.await_rows()
        pbx.await_release(cluster.hosts[0])

    with subtests.test("after a power cut it has every acknowledged row"), lab.probe.allowing_silence("pbx"):
        pbx.await_safety()
        dead = pbx.host()
        clients = ceph.clients(f"{pbx.image}-disk") + ceph.clients(pbx.image)
        dead.power_off()
        assert_fenced(ceph, pbx.await_takeover(dead), clients)
        assert writer.missing_at(address) == 0
        lab.probe.await_answer("pbx", seconds=BOOT_SECONDS)
    cluster.heal()

    lab.probe.forget("pbx")
    with subtests.test("it goes back to the snapshot, and with that into a local pool and back"):
        once_settled(cluster, "server stop pbx")
        once_settled(cluster, "server rollback pbx early --yes")
        pbx.host().palisade("storage init --kind qcow2 --name machines")
        once_settled(cluster, "server move pbx --pool machines")
        once_settled(cluster, "server move pbx --pool shared")
        once_settled(cluster, "server start pbx")
        assert before_snapshot.missing_at(address) == 0
        assert writer.missing_at(address) > 0

    with subtests.test("its deletion leaves no image"):
        once_settled(cluster, "server remove pbx --yes --purge")
        wait("the images go", lambda: not ceph.images(), pause=2)
