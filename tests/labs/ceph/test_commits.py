"""How long a commit takes in a guest's volume, beside btrfs on an image that Palisade has not made."""

import contextlib
import os
import statistics
import time

import pytest

from labs.ceph.servers import LOCAL, add_container
from labs.harness import Cluster, Host
from labs.harness.ceph import POOL, Ceph

COMMITS = 1000
BLOCK = 4096
MOUNT_IMAGE = """
cd "$1"; name=$2 source=$3 option=$4
touch $name.raw
mkdir $name
qemu-storage-daemon --daemonize --blockdev driver=rbd,node-name=bare,$source,cache.direct=on \\
    --export type=fuse,id=bare,node-name=bare,mountpoint=$PWD/$name.raw,writable=on >$name.log 2>&1
mkfs.btrfs -q --nodiscard -m single $name.raw
mount -o loop,noatime,$option $name.raw $name
losetup --direct-io=on $(findmnt -no source $name) || true
"""


def mount_bare_image(ceph: Ceph, host: Host, name: str, option: str) -> str:
    ceph.run("rbd", "create", f"{POOL}/{name}", "--size=64G", "--image-feature=layering,exclusive-lock")
    source = f"pool={POOL},image={name},conf={ceph.configuration}"
    host.run("sh", "-ec", MOUNT_IMAGE, "-", host.folder, name, source, option)
    return f"/proc/{host.init}/root{host.folder}/{name}"


def root_of_new_server(cluster: Cluster, name: str, pool: str) -> str:
    options = f"--pool {pool} --disk 1G --copy-every off  # A copy would slow the local pool alone."
    add_container(cluster, name, options).sh("touch /log")
    return f"/proc/{cluster.host.first_process(name)}/root"


def median_milliseconds(folders: dict[str, str]) -> dict[str, float]:
    """Commits in these folders in turns. As a database does with its log, a commit overwrites a block and syncs it."""
    times: dict[str, list[float]] = {name: [] for name in folders}
    with contextlib.ExitStack() as files:
        logs = {name: files.enter_context(open(f"{folder}/log", "wb")).fileno() for name, folder in folders.items()}
        for number in range(COMMITS):
            for name in sorted(logs, reverse=bool(number % 2)):
                began = time.monotonic()
                os.pwrite(logs[name], os.urandom(BLOCK), number % 100 * BLOCK)
                os.fdatasync(logs[name])
                times[name].append(time.monotonic() - began)
    return {name: 1000 * statistics.median(samples) for name, samples in times.items()}


@pytest.mark.soak
@pytest.mark.bench
@pytest.mark.minutes(2)
@pytest.mark.parametrize("store", ["bluestore"])
def test_the_time_of_a_commit(cluster: Cluster, ceph: Ceph):
    medians = median_milliseconds(
        {
            "the shared pool": root_of_new_server(cluster, "shared", "shared"),
            "a bare image": mount_bare_image(ceph, cluster.host, "bare", "notreelog"),
            "a bare image with btrfs's log tree": mount_bare_image(ceph, cluster.host, "usual", "treelog"),
            "a local pool": root_of_new_server(cluster, "local", LOCAL),
        }
    )
    print(f"medians of {COMMITS} commits, at a load of {os.getloadavg()[0]:.1f}:")
    shared = medians["the shared pool"]
    for place, median in medians.items():
        print(f"{median:6.2f} ms in {place}; the shared pool takes {shared / median:.2f} times that")
