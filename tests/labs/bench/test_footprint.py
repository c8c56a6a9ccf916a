"""The memory, disk and processor time of a host that is idle, and of one that follows many phones."""

import socket
import time

import pytest

from labs.bench import memory
from labs.bench.hosts import COUNTRIES, capturing_host, serve_of
from labs.bench.measuring import Stopwatch
from labs.bench.recording import Benchmark
from labs.bench.traffic import End, registration
from labs.harness import Host, Lab, inside, run, wait
from labs.harness.processes import family, processor_seconds

PHONES_OF_A_SYSTEM = 100
OFFICES_OF_A_SYSTEM = 4


def await_xdp(host: Host) -> None:
    wait("the host drops with XDP", lambda: "fast path: native on eth0" in str(host.get("/cluster")))


@pytest.mark.bench(name="idle", rounds=3)
@pytest.mark.minutes(1)
def test_a_new_host_idles(lab: Lab, bench: Benchmark):
    seconds = lab.size(0.5, 10)
    for _ in range(bench.rounds):
        host = capturing_host(lab, firewall='devices = ["eth0"]', settings=COUNTRIES)
        await_xdp(host)
        serve = serve_of(host)
        time.sleep(seconds)
        used = processor_seconds(serve)
        time.sleep(seconds)
        figures = {
            "percent_of_a_core": 100 * (processor_seconds(serve) - used) / seconds,
            "resident_mib": memory.resident(family(serve)),
            "rss_sum_mib": memory.sum_of("VmRSS", family(serve)),
            "program_mib": lab.program.stat().st_size / memory.MIB,
            "disk_mib": int(run("du", "--summarize", "--block-size=1", host.folder).split()[0]) / memory.MIB,
        }
        bench.record(figures)
        host.power_off()


def register_all(host: Host, systems: list[End], period: int, number_of_period: int) -> None:
    """Each phone registers once, spread evenly over the period."""
    count = len(systems) * PHONES_OF_A_SYSTEM
    with inside(host.init), socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as device:
        device.bind((host.device, 0))
        watch = Stopwatch()
        for number in range(count):
            time.sleep(max(0, period * number / count - watch.seconds()))
            user, system = divmod(number, len(systems))
            phone = End(f"198.18.{system}.{1 + user % OFFICES_OF_A_SYSTEM}", 20_000 + user)
            for frame in registration(str(100 + user), phone, systems[system], number_of_period, 2 * period):
                device.send(frame)


def last_entry(host: Host) -> int:
    return host.read("/log?per=1")["items"][0]["index"]


def phones_counted(host: Host) -> int:
    services = [system.get("service") or {} for system in host.read("/endpoints?per=100")["items"]]
    return sum(service.get("phones") or 0 for service in services)


@pytest.mark.bench(name="phones", rounds=3)
@pytest.mark.minutes(2)
def test_a_host_follows_many_phones_without_an_entry_in_its_log(lab: Lab, bench: Benchmark):
    period = lab.size(5, 60)
    systems = [End(f"198.51.100.{1 + index}", mac=bytes([2, 0, 0, 0, 0, index])) for index in range(lab.size(2, 100))]
    host = capturing_host(lab)
    serve = serve_of(host)
    for number, system in enumerate(systems, 1):
        host.request("PUT", f"/endpoints/{system.address}", {"name": f"pbx{number}"})
    # A host knows the phones only after the time that a registration lasts.
    for number in range(2):
        register_all(host, systems, period, number)

    for number in range(2, 2 + bench.rounds):
        entry = last_entry(host)
        used = processor_seconds(serve)
        watch = Stopwatch()
        register_all(host, systems, period, number)
        bench.record({"percent_of_a_core": 100 * (processor_seconds(serve) - used) / watch.seconds()})
        bench.record({"resident_mib": memory.resident(family(serve))})
        new_entries = last_entry(host) - entry
        assert new_entries == 0
        assert phones_counted(host) == len(systems) * PHONES_OF_A_SYSTEM
        file = host.data() / "phones"
        wait("the phones are on disk", file.exists)
        bench.record({"new_entries": new_entries, "file_bytes": file.stat().st_size})
