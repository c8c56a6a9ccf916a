"""A host is removed while Ceph has images of servers that have left it."""

import pytest

from labs.ceph.servers import LOCAL, add_container, once_settled
from labs.harness import Cluster, Lab, wait
from labs.harness.ceph import Ceph

BY_HAND = "--pool shared --failover manual --copy-every off  # The takeover is by hand, from one known copy."


@pytest.mark.minutes(1.5)
def test_another_host_inherits_the_images_of_a_removed_one(
    lab: Lab, cluster: Cluster, ceph: Ceph, subtests: pytest.Subtests
):
    host, _, dead = cluster.hosts

    def points_of_taken(kind: str) -> list[str]:
        return [point["id"] for point in host.points("taken") if point["kind"] == kind]

    moved = add_container(cluster, "moved", BY_HAND, dead)
    moved.write("older")
    taken = add_container(cluster, "taken", BY_HAND, dead)
    taken.write("older")
    once_settled(cluster, "server snapshot moved before")
    once_settled(cluster, f"server move moved --to h1 --pool {LOCAL}")
    once_settled(cluster, "server set taken --copy-every 1h  # The defaults copy no server in Ceph.")
    [copy] = wait("taken is copied", lambda: points_of_taken("replica"), pause=1)
    taken.write("newest")

    dead.power_off()
    host.once_ready(f"server takeover taken --point {copy} --force --i-know-the-source-is-off")
    host.once_ready(f"host remove {dead.name} --yes")

    with subtests.test("it keeps the writes that a takeover from a copy has left behind"):
        [left] = wait("data is left behind", lambda: points_of_taken("diverged"), pause=1)
        assert taken.mark() == "older"
        host.palisade(f"server cp taken:/mark {lab.folder}/left --from {left}")
        assert (lab.folder / "left").read_text() == "newest\n"
    with subtests.test("it has the snapshots too"):
        host.once_ready(f"server cp moved:/mark {lab.folder}/before --from before")
        assert (lab.folder / "before").read_text() == "older\n"
        assert ceph.images() == {moved.image, taken.image}
    with subtests.test("the images go with their servers"):
        host.once_ready("server remove moved --yes --purge")
        host.once_ready("server remove taken --yes --purge")
        wait("the images go", lambda: not ceph.images(), pause=2)
