"""Judges the fence with which a takeover shuts the former host out of an image."""

import os
import signal
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

from labs.ceph.servers import Server, once_settled, tasks
from labs.harness import Cluster, Host, Row, run, wait
from labs.harness.ceph import POOL, Ceph, running, send

LATE_WRITE = b"late" * 1024
# btrfs leaves the first 64 KiB of its device alone.
LATE_WRITE_AT = 8192
LEAST_FENCE = timedelta(days=9 * 365)


def set_fence(cluster: Cluster, fence: str) -> None:
    reason = "Ceph must fence a client that lives, and the gateway would keep its server."
    once_settled(cluster, f"network set LAN --fence {fence}  # {reason}")


def await_fencing(asked: Host, earlier: Iterable[Row] = ()) -> Row:
    """Waits until a takeover that is not among the earlier ones has fenced a client, and returns its task."""
    known = {task["id"] for task in earlier}

    def fencing() -> list[Row]:
        return [task for task in tasks(asked, "takeover") if task["id"] not in known and task["fenced"]]

    return wait("a takeover fences", fencing, pause=0.3)[0]


def assert_fenced(ceph: Ceph, takeover: Row, clients: list[str]) -> None:
    """The task names these clients, and Ceph refuses them for years."""
    assert clients, "the image had no client"
    blocklist = ceph.blocklist()
    for client in clients:
        assert client in takeover["fenced"], f"{client} is not among the task's {takeover['fenced']}"
        assert client in blocklist, f"Ceph does not refuse {client}: {blocklist}"
        until = datetime.fromisoformat(blocklist[client])
        assert until > datetime.now(UTC) + LEAST_FENCE, f"Ceph refuses {client} only until {until}"


def write_late(ceph: Ceph, host: Host, server: Server) -> str:
    """Lets a fenced host reach Ceph again, and writes through its client. Returns what came of it.

    This cannot wait until the server runs elsewhere. The hosts share a kernel, which does not mount a btrfs again
    while its first mount is stalled.
    """
    if not host.machine:
        return "the host is off"
    ways = [
        f"ip saddr {ceph.host.address}",
        f"ip daddr {ceph.host.address}",
        f"arp saddr ip {host.address}",
        f"arp daddr ip {host.address}",
    ]
    run("nft", "; ".join(f"insert rule bridge switch forward {way} accept" for way in ways))
    send(running(host, "qemu-storage-daemon"), signal.SIGCONT)
    try:
        with open(f"/proc/{host.init}/root{server.folder_on(host)}/image.raw", "r+b", buffering=0) as image:
            os.pwrite(image.fileno(), LATE_WRITE, LATE_WRITE_AT)
            os.fsync(image.fileno())
    except OSError as error:
        return str(error.strerror)
    return "acknowledged"


def has_late_write(ceph: Ceph, server: Server) -> bool:
    """Whether the write of `write_late` is in the image."""
    prefix = ceph.ask(f"rbd info {POOL}/{server.image}")["block_name_prefix"]
    copy = ceph.host.folder / "first-object"
    ceph.run("rados", "--pool", POOL, "get", f"{prefix}.{0:016x}", copy)
    return LATE_WRITE in copy.read_bytes()
