"""A failover within Ceph copies nothing, and the former host can never write to the image again."""

import os
import shutil
import signal
from pathlib import Path

import pytest

from labs.ceph.fences import assert_fenced, await_fencing, has_late_write, set_fence, write_late
from labs.ceph.servers import FAILOVER_SECONDS, add_container, add_registrar
from labs.harness import TIMEOUT, Cluster, Lab, wait
from labs.harness.ceph import Ceph, send
from labs.harness.processes import family

# How long Ceph's fences last by default.
DEFAULT_FENCE_SECONDS = 3600
NO_CLIENT = "10.77.0.229:0/1"
# For each program, the branch of a shell's `case` with which it pretends. The image is never attached, since two
# writers of one btrfs could harm this machine's kernel.
PRETENCES = {
    "ceph": '*"blocklist add"*) exit',
    "rbd": '*"lock rm"*) exit',
    "qemu-storage-daemon": "*) exec sleep 600",
}


@pytest.mark.ci
@pytest.mark.minutes(1.5)
def test_a_failover_fences_the_dead_host_and_loses_no_write(lab: Lab, cluster: Cluster, ceph: Ceph):
    dead = cluster.hosts[2]
    pbx = add_registrar(cluster, "pbx", host=dead)
    pbx.write("older")
    clients = ceph.clients(pbx.image)
    pbx.await_safety()
    pbx.write("newest")

    with lab.probe.allowing_silence("pbx", seconds=FAILOVER_SECONDS):
        dead.power_off()
        takeover = pbx.await_takeover(dead)
        lab.probe.await_answer("pbx")
    assert pbx.mark() == "newest"
    assert takeover["keeps_volume"]
    assert_fenced(ceph, takeover, clients)

    # The host returns, and leaves the image alone.
    pbx.write("later")
    cluster.heal()
    pbx.await_release(dead)
    assert pbx.mark() == "later"
    pbx.write("last")


def write_pretenders(folder: Path) -> None:
    folder.mkdir()
    for name, branch in PRETENCES.items():
        (folder / name).write_text(f'#!/bin/sh\ncase "$*" in {branch} ;; esac\nexec {shutil.which(name)} "$@"\n')
        (folder / name).chmod(0o755)


@pytest.mark.minutes(1.5)
def test_the_late_write_is_found_if_the_hosts_only_pretend_to_fence(lab: Lab, cluster: Cluster, ceph: Ceph):
    """This shows that the other tests would notice a fence that does not hold."""
    dead, *others = cluster.hosts
    write_pretenders(lab.folder / "pretenders")
    for host in others:
        host.environment = [f"PATH={lab.folder}/pretenders:{os.environ['PATH']}"]
        host.signal("serve", signal.SIGKILL)
        host.signal("engines", signal.SIGKILL)
        host.repair()
    # This precedes the server's creation, or its host would keep the gateway's lease until it learns of the change.
    set_fence(cluster, "majority")
    pbx = add_container(cluster, "pbx")
    pbx.await_safety()

    cluster.cut_off(dead)
    await_fencing(others[0])

    assert write_late(ceph, dead, pbx) == "acknowledged"
    assert has_late_write(ceph, pbx)


@pytest.mark.soak
@pytest.mark.minutes(65)
def test_a_frozen_client_cannot_write_after_a_fence_of_the_default_length_has_ended(cluster: Cluster, ceph: Ceph):
    frozen, other, _ = cluster.hosts
    pbx = add_container(cluster, "pbx")
    set_fence(cluster, "majority")
    frozen.await_fence("pbx", "majority")
    pbx.await_safety()
    pbx.write("newest")

    guest = frozen.first_process("pbx")
    frozen.signal("serve", signal.SIGSTOP)
    frozen.signal("engines", signal.SIGSTOP)
    # A btrfs that is stalled for an hour would hold up this whole machine. Only the client stays.
    send([guest], signal.SIGKILL)
    mount = f"{pbx.folder_on(frozen)}/mount"
    device = frozen.run("findmnt", "--noheadings", "--output=SOURCE", mount).strip()
    frozen.run("losetup", "--detach", device)
    frozen.run("umount", "--lazy", mount)
    wait("the loop device goes", lambda: pbx.id not in frozen.run("losetup", "--list"))
    send(family(frozen.init), signal.SIGSTOP)
    pbx.await_takeover(frozen, asked=other)

    ceph.run("ceph", "osd", "blocklist", "add", NO_CLIENT)
    assert NO_CLIENT in ceph.blocklist()
    wait("that fence ends", lambda: NO_CLIENT not in ceph.blocklist(), DEFAULT_FENCE_SECONDS + 5 * TIMEOUT, pause=60)

    assert write_late(ceph, frozen, pbx) != "acknowledged"
    assert not has_late_write(ceph, pbx)
    assert other.inside("pbx", "cat", "/mark").strip() == "newest"
