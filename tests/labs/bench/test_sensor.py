"""The speed and the memory of the sensor: on a file, in a process of its own, and in a running host."""

import json
import re
import resource
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from labs.bench import memory
from labs.bench.hosts import capturing_host, serve_of
from labs.bench.recording import Benchmark
from labs.bench.traffic import End, frame, register, rejection, write_capture
from labs.harness import Host, Lab, run, sip, wait
from labs.harness.processes import family, processor_seconds

pytestmark = pytest.mark.minutes(1)

GUESSES_OF_A_SOURCE = 2
GUESSING_FRAMES_A_SECOND = 20_000
# One tcpreplay alone does not reach 500,000 frames a second.
SENDERS = 2


@pytest.fixture
def capture(lab: Lab) -> Path:
    """Phones and attackers, as `palisade bench traffic` generates them."""
    path = lab.folder / "traffic.cap"
    messages = lab.size(10_000, 1_000_000)
    run(lab.program, "bench", "traffic", "--messages", messages, "--out", path, "--truth", lab.folder / "truth.tsv")
    return path


def processor_seconds_of(*words: str | Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (after.ru_utime - before.ru_utime) + (after.ru_stime - before.ru_stime)


@pytest.mark.bench(name="sensor", rounds=3, peers=["sngrep", "tcpdump"])
@pytest.mark.needs(packages=["sngrep", "tcpdump"])
def test_palisade_sngrep_and_tcpdump_read_the_same_file(lab: Lab, bench: Benchmark, capture: Path):
    for _ in range(bench.rounds):
        stages = run(lab.program, "bench", "sensors", "--rounds", 1, "--capture", capture)
        for stage in map(json.loads, stages.splitlines()):
            bench.record(stage, f"stage-{stage['figure']}")
        ours = processor_seconds_of(lab.program, "capture", "--format", "jsonl", capture)
        tcpdump = processor_seconds_of("tcpdump", "-nn", "-r", capture)
        # That is sngrep's default number of dialogs. More would slow it down.
        sngrep = processor_seconds_of("sngrep", "-N", "-q", "-l", "20000", "-I", capture)
        bench.record({"palisade_capture_times": tcpdump / ours}, "tcpdump")
        bench.record({"palisade_capture_times": sngrep / ours}, "sngrep")


@pytest.mark.bench(name="sensor-tables", rounds=3)
def test_every_table_of_the_sensor_is_filled(lab: Lab, bench: Benchmark):
    for _ in range(bench.rounds):
        bench.record_output(run(lab.program, "bench", "sensors", "--tables"))


@pytest.mark.bench(name="sensor-flood", rounds=3)
def test_attackers_are_found_among_forged_sources(lab: Lab, bench: Benchmark):
    sources = lab.size(100_000, 12_000_000)
    for _ in range(bench.rounds):
        bench.record_output(run(lab.program, "bench", "sensors", "--flood", "--sources", sources))


def frames_read(host: Host) -> int:
    """The sensor's count once it no longer changes, so that the kernel's buffer is empty."""
    counts: list[int] = []

    def is_steady() -> bool:
        counts.append(host.read("/hosts")["items"][0]["sensor"]["packets"])
        return len(counts) > 1 and counts[-1] == counts[-2]

    wait("the sensor has read all frames", is_steady, pause=0.5)
    return counts[-1]


def replay(host: Host, capture: Path, frames_a_second: int, *options: object) -> str:
    """Sends a capture into the host's cable."""
    return run(
        "tcpreplay", "--quiet", "--preload-pcap", "--pps", frames_a_second, *options, "--intf1", host.name, capture
    )


def rejected_guesses(sources: int) -> Iterator[bytes]:
    system = End("192.0.2.10")
    for _ in range(GUESSES_OF_A_SOURCE):
        for number in range(sources):
            source = End(str(IPv4Address("20.0.0.0") + 7 * number))
            request = register("1001", source, system, 2, sip.token())
            yield frame(source, system, request)
            yield frame(system, source, rejection(request.headers, sip.token()))


@pytest.mark.bench(name="sensor-guesses", rounds=3)
@pytest.mark.needs(packages=["tcpreplay"])
def test_a_host_counts_the_guesses_of_many_sources_that_stay_below_the_limit(lab: Lab, bench: Benchmark):
    sources = lab.size(1_000, 50_000)
    guesses = lab.folder / "guesses.cap"
    write_capture(guesses, rejected_guesses(sources))
    for _ in range(bench.rounds):
        host = capturing_host(lab)
        serve = serve_of(host)
        read_before = frames_read(host)
        used = processor_seconds(serve)
        time.sleep(2 * GUESSES_OF_A_SOURCE * sources / GUESSING_FRAMES_A_SECOND + 1)
        bench.record({"idle_seconds": processor_seconds(serve) - used})

        held = memory.sum_of("VmRSS", family(serve))
        memory.reset_peaks(family(serve))
        used = processor_seconds(serve)
        replay(host, guesses, GUESSING_FRAMES_A_SECOND)
        time.sleep(1)
        bench.record({"processor_seconds": processor_seconds(serve) - used})
        bench.record({"grown_mib": memory.sum_of("VmHWM", family(serve)) - held})
        bench.record({"frames_read": frames_read(host) - read_before})
        host.power_off()


@pytest.mark.bench(name="sensor-frames", rounds=3)
@pytest.mark.needs(packages=["tcpreplay"])
def test_one_thread_of_the_sensor_reads_a_busy_device(lab: Lab, bench: Benchmark, capture: Path):
    options = ["--duration", lab.size(1, 4), "--loop", 0]
    for _ in range(bench.rounds):
        host = capturing_host(lab)
        for rate in (100_000, 500_000):
            read_before = frames_read(host)
            with ThreadPoolExecutor() as threads:
                senders = [threads.submit(replay, host, capture, rate // SENDERS, *options) for _ in range(SENDERS)]
            reports = "".join(sender.result() for sender in senders)
            sent = sum(map(int, re.findall(r"Actual: (\d+) packets", reports)))
            seconds = max(map(float, re.findall(r"sent in ([\d.]+) seconds", reports)))
            lost = sent - (frames_read(host) - read_before)
            bench.record({"rate_sent": round(sent / seconds), "lost_percent": round(100 * lost / sent, 3)}, rate)
        host.power_off()
