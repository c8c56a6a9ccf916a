"""The cost of counting audio, measured in turns beside a port without the classifier, and one with tcpdump."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median

import pytest

from labs.calls.checks import eventually, note
from labs.calls.fake_system import LEGS, FakeSystem, paced
from labs.calls.system import FINAL_AFTER, AddSystem, System
from labs.harness import Host, SetupError, run
from labs.harness.processes import stat

# The packets of 2,000 bridged calls in a second, and those that each stream has here.
PACKETS = 400_000
TURNS = 100
# The goals are printed, and fail no run.
GOAL_NS = 300
GOAL_CORES = 0.1


def own_seconds(processes: list[int]) -> float:
    """Their processor time without that of their descendants, which are the servers."""
    ticks = sum(int(count) for process in processes for count in stat(process)[11:13])
    return ticks / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def timed(host: Host, cores: list[float]) -> Iterator[None]:
    """Adds the share of a core that the host's services use meanwhile."""
    services = [*host.processes("serve"), *host.processes("engines")]
    began = time.monotonic()
    used = own_seconds(services)
    yield
    cores.append((own_seconds(services) - used) / (time.monotonic() - began))


def measure(sender: Path, systems: list[System], sockets: int, peer: str) -> float:
    """Sends all streams to a bare, a counted and a copied system. Returns the nanoseconds that counting adds."""
    ends = []
    for system in systems:
        ends += [f"/proc/{system.host.first_process(system.name)}/ns/net", system.address]
    with systems[2].captured(Path(os.devnull), "-s", "64") as tcpdump:
        output = run("prlimit", f"--nofile={4 * sockets + 100}", sender, TURNS, LEGS, sockets, peer, *ends)
        reading_ns = own_seconds([tcpdump]) * 1e9 / (2 * LEGS * TURNS)
    turns = [list(map(float, line.split())) for line in output.splitlines()]
    bare_ns = median(bare for bare, _, _ in turns)
    counting_ns = median(counted - bare for bare, counted, _ in turns)
    copying_ns = median(copied - bare for bare, _, copied in turns)
    note(
        f"sockets a side: {sockets}; a packet takes {bare_ns:.0f} ns; "
        f"the classifier adds {counting_ns:.0f} ns, and tcpdump {copying_ns + reading_ns:.0f} ns"
    )
    return counting_ns


def whole_streams(system: System) -> int:
    return sum(stream["packets"] == TURNS for row in system.calls() for stream in row["legs"][0]["streams"])


@pytest.mark.minutes(2)
def test_every_packet_of_8000_streams_is_counted(add_system: AddSystem) -> None:
    systems = [add_system("busybox", customer) for customer in ("bare", "counted", "copied")]
    bare, counted, copied = systems
    host = counted.host
    sender = counted.lab.folder / "streams"
    run("cc", "-O2", "-o", sender, Path(__file__).with_name("streams.c"))
    classifiers = [
        ("dev", system.port, way, "priority", 4) for system in (bare, copied) for way in ("ingress", "egress")
    ]
    for classifier in classifiers:
        host.run("tc", "filter", "delete", *classifier)

    cores: list[float] = []
    with timed(host, cores):
        time.sleep(5)
    with FakeSystem(counted) as fake:
        dialogs = [fake.dial(leg) for leg in paced(LEGS, 500)]
        with timed(host, cores):
            counting_ns = measure(sender, systems, LEGS, fake.carrier[0])
        for leg in paced(LEGS, 800):
            fake.hang_up(dialogs[leg])
    time.sleep(FINAL_AFTER)
    # For comparison: one socket leaves more of the processor's cache to the counters.
    measure(sender, systems, 1, f"198.19.{counted.index}.2")
    if any(host.run("tc", "filter", "show", *classifier) for classifier in classifiers):
        raise SetupError("the host has attached the classifier again, so nothing was measured without it")

    idle, busy = cores
    kernel = counting_ns * PACKETS / 1e9
    services = busy - idle
    note(f"2,000 bridged calls take {kernel:.1%} of a core in the kernel, and {services:.1%} in the services")
    note(f"a packet costs {counting_ns:.0f} ns (goal: {GOAL_NS})")
    note(f"the calls cost {kernel + services:.1%} of a core (goal: {GOAL_CORES:.0%})")
    eventually("the whole streams of the newest 500 legs", lambda: whole_streams(counted), 1000)
