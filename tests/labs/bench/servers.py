"""Servers in numbers, and their volumes in a pool."""

import os
from pathlib import Path

from labs.harness import Cluster, Host, Row, wait


def add_many(cluster: Cluster, count: int, options: str) -> None:
    """Makes small0, small1 and so on, all on h1."""
    for number in range(count):
        cluster.add_server(f"small{number}", f"{options} --no-wait")
        if number % 10 == 0:
            cluster.settle()

    def all_run() -> bool:
        return [server["state"] for server in cluster.host.servers()] == ["running"] * count

    wait("all servers run", all_run, pause=1)


def pool_of(host: Host) -> Path:
    """Only the host has it mounted."""
    return host.engines / "pools/btrfs/mount"


def volume_of(host: Host, server: str) -> Path:
    return pool_of(host) / "palisade/volumes" / host.server(server)["id"]


def write_noise(host: Host, server: str, mib: int) -> None:
    host.run("dd", "if=/dev/urandom", f"of={volume_of(host, server)}/rootfs/noise", "bs=1M", f"count={mib}")


def last_task(host: Host) -> Row:
    return host.read("/vps-tasks")["items"][0]


def await_rest(cluster: Cluster) -> None:
    """Waits until no task runs, and no pool has anything left to write or to delete."""

    def is_clean(host: Host) -> bool:
        # This wakes the cleaner of deleted subvolumes, which would sleep for up to 30 s.
        host.run("btrfs", "filesystem", "sync", pool_of(host))
        return not host.run("btrfs", "subvolume", "list", "-d", pool_of(host))

    cluster.settle()
    wait("the pools are clean", lambda: all(map(is_clean, cluster.hosts)))
    os.sync()
