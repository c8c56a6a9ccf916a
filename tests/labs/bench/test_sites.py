"""An export beside LXD, a backup beside bare restic, and a copy to a far site."""

import fcntl
import os
import select
import shutil
import struct
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from statistics import median

import pytest

from labs.bench import lxd
from labs.bench.forked import Forked
from labs.bench.measuring import in_turns, timed
from labs.bench.memory import MIB
from labs.bench.recording import Benchmark
from labs.bench.servers import await_rest, last_task, pool_of, volume_of, write_noise
from labs.harness import Cluster, Host, Lab, inside

pytestmark = [
    pytest.mark.bench(name="sites", rounds=3, peers=["lxd", "restic"]),
    pytest.mark.needs(packages=[*lxd.PACKAGES, "restic"]),
    pytest.mark.minutes(2),
]

LINK_MBPS = 100
ONE_WAY_SECONDS = 0.040
TUNSETIFF = 0x400454CA
TUN_WITHOUT_HEADER = 0x1001


@pytest.fixture
def image(lab: Lab, bench: Benchmark) -> Path:
    return lxd.pack_image(lab.folder, 0)


@pytest.fixture
def cluster(lab: Lab, image: Path) -> Cluster:
    """One host, with the reference guest as the server `first`."""
    cluster = lab.cluster(hosts=1)
    cluster.palisade(f"server add first {lxd.options_for_image(lab, image)}")
    return cluster


def test_palisade_and_lxd_export_the_reference_guest(lab: Lab, cluster: Cluster, image: Path, bench: Benchmark):
    peer = lxd.Lxd(lab, cluster.host, image)
    file = lab.folder / "export.tar.zst"
    our_sizes: list[int] = []
    their_sizes: list[int] = []

    def export(program: Callable[[str], object], line: str, sizes: list[int]) -> float:
        seconds = timed(program, line)
        sizes.append(file.stat().st_size)
        file.unlink()
        return seconds

    figures = in_turns(
        bench.rounds,
        "lxd",
        lambda: export(cluster.palisade, f"server export first --out {file}", our_sizes),
        lambda: export(peer.lxc, f"export first {file} --compression zstd", their_sizes),
    )
    bench.record(figures, "export")
    ours = median(our_sizes)
    theirs = median(their_sizes)
    bench.record({"bytes": ours, "lxd_bytes": theirs, "size_times_lxd": ours / theirs}, "export")


def test_palisade_and_restic_back_it_up_into_a_new_repository(lab: Lab, cluster: Cluster, bench: Benchmark):
    host = cluster.host
    repository = lab.folder / "repository"
    snapshot = pool_of(host) / "bare"
    restic = ["env", "RESTIC_PASSWORD=bench", "restic", "--repo", repository, "--cache-dir", lab.folder / "cache"]
    time.sleep(lxd.BOOT)

    def with_palisade() -> float:
        host.palisade(f"backup dataset add cloud --restic {repository}")
        host.palisade("backup job add nightly --dataset cloud --servers first")
        await_rest(cluster)
        seconds = timed(host.palisade, "backup job run nightly")
        await_rest(cluster)
        host.palisade("backup job remove nightly")
        host.palisade("backup dataset remove cloud")
        shutil.rmtree(repository)
        return seconds

    def with_restic() -> float:
        host.run(*restic, "init")
        # Like Palisade, it reads a new snapshot, of which nothing is cached.
        host.run("btrfs", "subvolume", "snapshot", "-r", volume_of(host, "first"), snapshot)
        await_rest(cluster)
        seconds = timed(host.run, *restic, "backup", snapshot)
        host.run("btrfs", "subvolume", "delete", snapshot)
        shutil.rmtree(repository)
        return seconds

    bench.record(in_turns(bench.rounds, "restic", with_palisade, with_restic), "backup")


def carry(near: int, far: int) -> None:
    """Passes each packet to the other end after its delay. Not every kernel has netem."""
    waiting: deque[tuple[float, int, bytes]] = deque()
    while True:
        pause = max(waiting[0][0] - time.monotonic(), 0) if waiting else None
        for end in select.select([near, far], [], [], pause)[0]:
            other_end = far if end == near else near
            waiting.append((time.monotonic() + ONE_WAY_SECONDS, other_end, os.read(end, 2048)))
        while waiting and waiting[0][0] <= time.monotonic():
            _, end, packet = waiting.popleft()
            os.write(end, packet)


def add_slow_route(lab: Lab, host: Host, other: Host) -> int:
    """The host sends its packets for the other into a device. Returns the file that reads them."""
    with inside(host.init):
        end = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(end, TUNSETIFF, struct.pack("16sH22x", b"far", TUN_WITHOUT_HEADER))
    lab.callback(os.close, end)
    host.ip("link set far txqueuelen 10000 up", f"route add {other.address} dev far src {host.address}")
    host.run("tc", "-batch", "-", stdin=f"qdisc add dev far root tbf rate {LINK_MBPS}mbit burst 64k latency 80ms")
    return end


def test_random_data_is_copied_to_a_site_behind_a_slow_link(lab: Lab, bench: Benchmark):
    mib = lab.size(1, 400)
    main = lab.cluster(hosts=1).host
    site = lab.cluster(hosts=1, has_network=False).host
    near = add_slow_route(lab, main, site)
    far = add_slow_route(lab, site, main)
    Forked(lab, lambda: carry(near, far))
    main.palisade("site add offsite", stdin=site.palisade("site invite main"))
    main.palisade("server add noise --template busybox --grace 0")
    main.palisade("replication add geo --to-site offsite --every 24h --servers noise --no-measure")
    main.palisade("replication run geo")

    for _ in range(bench.rounds):
        write_noise(main, "noise", mib)
        seconds = timed(main.palisade, "replication run geo")
        share = 8 * mib * MIB / seconds / (LINK_MBPS * 1e6)
        assert share < 1, "the copy has not taken the slow link"
        bench.record({"share_over_the_command": share}, "site")
        bench.record({"share_while_sending": last_task(main)["rate"]["mbps"] / LINK_MBPS}, "site")
