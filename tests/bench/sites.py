#!/usr/bin/env python3
"""Measures an export beside LXD, a backup beside bare restic, and a copy to a far site.

    tests/bench/sites.py --palisade target/release/palisade --guest LAYOUT [--rounds 5] [--mib 400] [--dir target] [ROW ...]

Needs root, and the packages lxd, lxd-client and restic. Exports and backups run in turns, and are timed
until their commands return. Each backup goes into a new repository in a folder. The site lies behind a link of
100 Mbit/s with a round trip of 80 ms, and gets random data. Its share of the link is given for the
transfer, and for the whole command. Prints JSON, with medians.
"""

import argparse
import fcntl
import json
import multiprocessing
import os
import select
import shutil
import struct
import time
from collections import deque
from pathlib import Path
from statistics import median
from typing import Any

from guests import BOOT, KEY, alternate, end_lxd, lxc, pack, prepare_lxd, start_lxd
from replication import INSIDE, Hosts, alone, run, timed

LINK_MBPS = 100
ONE_WAY_SECONDS = 0.040
TUNSETIFF = 0x400454CA
TUN_WITHOUT_HEADER = 0x1001

Figures = dict[str, Any]


def carry(ends: list[int]) -> None:
    """Passes each packet to the other end after its delay. Not every kernel has netem."""
    waiting: deque[tuple[float, int, bytes]] = deque()
    while True:
        pause = max(waiting[0][0] - time.monotonic(), 0) if waiting else None
        for end in select.select(ends, [], [], pause)[0]:
            waiting.append((time.monotonic() + ONE_WAY_SECONDS, sum(ends) - end, os.read(end, 2048)))
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(*waiting.popleft()[1:])


def far_link(folder: Path) -> list[str]:
    """Moves 127.0.0.2 behind the link. Returns the command prefix that runs a program there."""
    namespace = folder / "far"
    ends = []
    namespace.touch()
    run("unshare", f"--net={namespace}", "true")
    far = ["nsenter", f"--net={namespace}"]
    for number, there in [(1, []), (2, far)]:
        name = f"wire{number}"
        ends.append(os.open("/dev/net/tun", os.O_RDWR))
        fcntl.ioctl(ends[-1], TUNSETIFF, struct.pack("16sH22x", name.encode(), TUN_WITHOUT_HEADER))
        if there:
            run("ip", "link", "set", name, "netns", namespace)
        for line in [
            "ip link set lo up",
            "ip address flush dev lo",
            f"sysctl net.ipv4.conf.{name}.route_localnet=1",
            f"ip address add 127.0.0.{number}/24 dev {name} scope global",
            f"ip link set {name} txqueuelen 10000 up",
            f"tc qdisc add dev {name} root tbf rate {LINK_MBPS}mbit burst 64k latency 80ms",
        ]:
            run(*there, *line.split())
    multiprocessing.get_context("fork").Process(target=carry, args=(ends,), daemon=True).start()
    return far


def exports(hosts: Hosts, folder: Path, rounds: int) -> Figures:
    ours = folder / "ours.tar.zst"
    theirs = folder / "theirs.tar.zst"
    lxd = start_lxd(folder)
    sizes: dict[Path, list[int]] = {ours: [], theirs: []}

    def weigh(file: Path) -> None:
        sizes[file].append(file.stat().st_size)
        file.unlink()

    try:
        prepare_lxd(folder / "image.tar")
        time.sleep(BOOT)
        sides = {
            "palisade": (lambda _: hosts.palisade(f"server export first --out {ours}"), lambda: weigh(ours)),
            "lxd": (lambda _: lxc(f"export first {theirs} --compression zstd"), lambda: weigh(theirs)),
        }
        figures: Figures = alternate(rounds, sides)
    finally:
        end_lxd(lxd)
    size, lxd_size = map(median, sizes.values())
    return figures | {"bytes": size, "lxd_bytes": lxd_size, "size_times_lxd": size / lxd_size}


def backups(hosts: Hosts, folder: Path, rounds: int) -> Figures:
    ours = folder / "ours"
    theirs = folder / "theirs"
    os.environ.update(RESTIC_PASSWORD="bench", RESTIC_REPOSITORY=str(theirs), RESTIC_CACHE_DIR=str(folder / "cache"))

    def make() -> None:
        hosts.palisade(f"backup dataset add cloud --restic {ours}")
        hosts.palisade("backup job add nightly --dataset cloud --servers first")
        hosts.settle()

    def renew_ours() -> None:
        hosts.settle()
        hosts.palisade("backup job remove nightly")
        hosts.palisade("backup dataset remove cloud")
        shutil.rmtree(ours)
        make()

    def renew_theirs() -> None:
        shutil.rmtree(theirs, ignore_errors=True)
        run("restic", "init")
        # Like Palisade, it reads a new snapshot, of which nothing is cached.
        if snapshot.exists():
            run("btrfs", "subvolume", "delete", snapshot)
        run("btrfs", "subvolume", "snapshot", "-r", hosts.volume("first"), snapshot)

    snapshot = hosts.pool(1) / "bare"
    make()
    renew_theirs()
    sides = {
        "palisade": (lambda _: hosts.palisade("backup job run nightly"), renew_ours),
        "restic": (lambda _: run("restic", "backup", snapshot), renew_theirs),
    }
    figures: Figures = alternate(rounds, sides, "restic")
    return figures


def far_copies(hosts: Hosts, folder: Path, rounds: int, mib: int, far: list[str]) -> Figures:
    site = Hosts(hosts.program, folder / "site", 1, far, first=2)
    try:
        site.leader()

        def at_site(line: str) -> str:
            return str(run(*far, site.program, *line.split(), "--config", site.folders[2] / "palisade.toml"))

        at_site("storage init --loop 4G")
        hosts.palisade("site add offsite", stdin=at_site("site invite main"))
        hosts.palisade("server add noise --template busybox --grace 0")
        hosts.palisade("replication add geo --to-site offsite --every 24h --servers noise --no-measure")
        hosts.palisade("replication run geo")
        shares = []
        sending = []
        for _ in range(rounds):
            (hosts.volume("noise") / "rootfs/noise").write_bytes(b"".join(os.urandom(1 << 20) for _ in range(mib)))
            seconds = timed(lambda: hosts.palisade("replication run geo"))
            shares.append((mib << 23) / seconds / (LINK_MBPS * 1e6))
            rate = hosts.last_task()["rate"]
            sending.append(rate["mbps"] / LINK_MBPS)
        return {"share_while_sending": median(sending), "share_over_the_command": median(shares)}
    finally:
        site.end()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--guest", type=Path, required=True)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--mib", type=int, default=400, help="random data for the site")
    parser.add_argument("--dir", type=Path, default=Path("target"))
    parser.add_argument("rows", nargs="*", metavar="ROW", help="export, backup or site; all by default")
    options = parser.parse_args()
    if INSIDE not in os.environ:
        print(json.dumps(alone(options.dir), indent=1))
        return
    folder = Path(os.environ[INSIDE])
    folder.chmod(0o755)
    far = far_link(folder)
    image = pack(options.guest, folder, 0)
    hosts = Hosts(options.palisade.resolve(), folder / "hosts", 1)
    rows = {
        "export": lambda: exports(hosts, folder, options.rounds),
        "backup": lambda: backups(hosts, folder, options.rounds),
        "site": lambda: far_copies(hosts, folder, options.rounds, options.mib, far),
    }
    try:
        hosts.leader()
        (folder / "key").write_text(KEY)
        create = f"server add first --image {image} --ssh-key {folder / 'key'} --grace 0"
        for line in ["storage init --loop 4G", "network add LAN 10.9.0.0/24", create]:
            hosts.palisade(line)
        time.sleep(BOOT)
        print(json.dumps({name: row() for name, row in rows.items() if name in (options.rows or rows)}))
    finally:
        hosts.end()


if __name__ == "__main__":
    main()
