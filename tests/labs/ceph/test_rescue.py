"""Ceph is full and has to be emptied, or has outlived its cluster."""

import pytest

from labs.ceph.servers import Server, add_container, await_alert_about_ceph, once_settled
from labs.harness import TIMEOUT, Cluster, Lab, wait
from labs.harness.ceph import POOL, Ceph, CephClient
from labs.harness.cluster import ADD_NETWORK


@pytest.mark.minutes(1.5)
def test_a_full_ceph_lets_servers_go(cluster: Cluster, ceph: Ceph):
    writing = add_container(cluster, "writing")
    deleted = add_container(cluster, "deleted")
    pbx = add_container(cluster, "pbx")
    for server in (writing, deleted, pbx):
        server.write(server.name)
    once_settled(cluster, "server remove deleted")
    pbx.write_40_mib()

    with ceph.full():
        await_alert_about_ceph(cluster.host, "full")
        writing.begin_write()
        cluster.settle()
        assert "no room to keep its data" in cluster.host.refusal("server remove writing")
        once_settled(cluster, "server remove writing --purge")
        once_settled(cluster, "server remove deleted --purge")
        wait("their images go", lambda: ceph.images() == {pbx.image}, pause=1)

    cluster.host.await_end_of_alert("ceph-down")
    pbx.write("afterwards")


@pytest.mark.minutes(2)
def test_a_deleted_server_comes_back_and_a_new_cluster_adopts_it(lab: Lab, cluster: Cluster, ceph: Ceph):
    pbx = add_container(cluster, "pbx")
    pbx.write("synced")
    pbx.write("older", is_synced=False)
    once_settled(cluster, "server remove pbx")
    once_settled(cluster, "server undelete pbx")
    assert pbx.mark() == "older"

    once_settled(cluster, "server snapshot pbx before")
    pbx.write("newest")
    original = pbx.row()
    new = lab.cluster(hosts=1, kind=CephClient, pool=None)
    new.palisade(ADD_NETWORK)
    new.host.once_ready(ceph.init_line)
    new.palisade(f"storage adopt --path {POOL}")
    assert new.host.servers() == [], "an image that a host has open must be left alone"

    for host in cluster.hosts:
        host.power_off()
    holdings = "/storage/pools/shared/holdings"
    wait("Ceph forgets the client", lambda: new.host.read(holdings)["items"], 2 * TIMEOUT, pause=2)
    new.palisade(f"storage adopt --path {POOL}")

    adopted = Server(new, "pbx")
    assert adopted.id == original["id"]
    assert adopted.row()["address"] == original["address"]
    assert adopted.mark() == "newest"
    new.palisade(f"server cp pbx:/mark {lab.folder}/before --from before")
    assert (lab.folder / "before").read_text() == "older\n"
