"""How long a commit takes in a guest's volume, beside btrfs on an image that Palisade has not made."""

import contextlib
import os
import statistics
import time

from room import LOCAL, SMALL, Room
from storage import POOL

COMMITS = 1000
BLOCK = 4096


def mount_bare_image(lab: Room, name: str, option: str) -> str:
    lab.ceph.run("rbd", "create", f"{POOL}/{name}", "--size=64G", "--image-feature=layering,exclusive-lock")
    lab.host.run("sh", "-ec", f"""cd {lab.folder}; touch {name}.raw; mkdir {name}
        qemu-storage-daemon --daemonize --blockdev driver=rbd,node-name=bare,pool={POOL},image={name},conf={lab.ceph.configuration},cache.direct=on \\
            --export type=fuse,id=bare,node-name=bare,mountpoint=$PWD/{name}.raw,writable=on >{name}.log 2>&1
        mkfs.btrfs -q --nodiscard -m single {name}.raw; mount -o loop,noatime,{option} {name}.raw {name}
        losetup --direct-io=on $(findmnt -no source {name}) || true""")
    return f"/proc/{lab.host.init}/root{lab.folder}/{name}"


def commit(lab: Room) -> None:
    """A commit is what a database does with its log: it overwrites a block, and syncs it."""
    folders = {"bare": mount_bare_image(lab, "bare", "notreelog"), "usual": mount_bare_image(lab, "usual", "treelog")}
    for name, pool in (("shared", "shared"), ("local", LOCAL)):
        lab.create(name, f"{SMALL} --pool {pool} --disk 1G --copy-every off  # A copy would slow the local pool alone.")
        folders[name] = f"/proc/{lab.host.first_process(name)}/root"
        lab.sh(name, "touch /log")
    times: dict[str, list[float]] = {name: [] for name in folders}
    with contextlib.ExitStack() as undo:
        logs = {name: undo.enter_context(open(f"{folder}/log", "wb")).fileno() for name, folder in folders.items()}
        for number in range(COMMITS):
            for name in sorted(logs, reverse=bool(number % 2)):
                began = time.monotonic()
                os.pwrite(logs[name], os.urandom(BLOCK), number % 100 * BLOCK)
                os.fdatasync(logs[name])
                times[name].append(time.monotonic() - began)
    bare, usual, shared, local = (1000 * statistics.median(samples) for samples in times.values())
    print(f"  median of {COMMITS} commits: {shared:.2f} ms in the shared pool, {bare:.2f} ms on a bare image ({shared / bare:.2f} times), "
          f"{usual:.2f} ms there with btrfs's log tree ({shared / usual:.2f} times), {local:.2f} ms in a local pool; load {os.getloadavg()[0]:.1f}")
