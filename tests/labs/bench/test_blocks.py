"""How soon a guesser of passwords is dropped: from the tenth rejection to the first packet that does not arrive."""

import math
import socket
import time
from multiprocessing.synchronize import Event

import pytest

from labs.bench import defences
from labs.bench.forked import FORK, Forked
from labs.bench.guessing import PORT, PROBES, Registrar, guess_and_probe, guess_steadily
from labs.bench.measuring import Stopwatch
from labs.bench.programs import HOST_TESTS, in_project
from labs.bench.recording import Benchmark
from labs.bench.traffic import End, registration
from labs.harness import Host, Lab, inside

GUESSER = "10.77.0.200"
# Seconds for which each program is busy after its start.
SETTLE = 3
HONEST_PHONES = 1_000
HONEST_FRAMES_A_SECOND = 20_000
# Each with the seconds for which it is attacked.
DEFENCES = {defences.palisade: 2, defences.fail2ban: 4, defences.crowdsec: 20}


@pytest.fixture(scope="module")
def host_tests() -> list[object]:
    in_project(*HOST_TESTS, "--no-run")
    return HOST_TESTS


@pytest.mark.bench(name="blocks", rounds=50)
@pytest.mark.minutes(5)
@pytest.mark.parametrize("lost_percent", [0, 20])
def test_three_hosts_drop_a_guesser(lab: Lab, bench: Benchmark, host_tests: list[object], lost_percent: int):
    settings = [
        f"PALISADE_LATENCY_LOSS={lost_percent}",
        f"PALISADE_LATENCY_RUNS={bench.rounds}",
        f"PALISADE_BINARY={lab.program}",
    ]
    output = in_project(*settings, *host_tests, "latency::", "--", "--nocapture")
    bench.record_output(output, "lost_percent", "host")


def send_honest_frames(host: Host, is_over: Event) -> float:
    """Sends registrations into the host's cable. Returns how many frames a second that were."""
    frames = []
    for number in range(HONEST_PHONES):
        phone = End(f"10.97.{number // 250}.{1 + number % 250}", PORT)
        frames += registration(str(1000 + number), phone, End("10.97.255.1"))
    sent = 0
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as cable:
        cable.bind((host.name, 0))
        watch = Stopwatch()
        while not is_over.is_set():
            time.sleep(0.0003)
            due = watch.seconds() * HONEST_FRAMES_A_SECOND
            while sent < due:
                cable.send(frames[sent % len(frames)])
                sent += 1
    return sent / watch.seconds()


@pytest.mark.minutes(1)
@pytest.mark.parametrize(
    "pace",
    [
        pytest.param(1_000, marks=pytest.mark.bench(name="blocks-loaded", rounds=200)),
        pytest.param(20, marks=pytest.mark.bench(name="blocks-slow", rounds=30)),
    ],
)
def test_a_sensor_that_reads_honest_traffic_drops_one_guesser_after_the_other(lab: Lab, bench: Benchmark, pace: int):
    machine = lab.switch.plug("guesser", GUESSER)
    machine.ip("route add local 10.99.0.0/16 dev lo")
    host = defences.palisade(lab)
    host.ip(f"route add 10.99.0.0/16 via {GUESSER}")
    # With this rule the fourth neighbour would be blocked before its tenth rejection.
    host.palisade("settings rule distributed-guessing off")
    is_over = FORK.Event()
    load = Forked(lab, lambda: send_honest_frames(host, is_over))
    registrar = Registrar(lab, host, lab.folder / "registrar.log")
    time.sleep(SETTLE)

    probes = {}
    with inside(machine.pid):
        for number in range(bench.rounds):
            source = f"10.99.{number // 250}.{1 + number % 250}"
            probes[source] = guess_and_probe(source, host.address, pace)
            time.sleep(0.3)
    is_over.set()

    delays = []
    for source, seen in registrar.stop().items():
        first_lost = seen.last_probe + 1
        lost_at = probes[source][first_lost] if first_lost < PROBES else math.inf
        delays.append(1_000 * (lost_at - seen.reached_limit_at()))
    delays.sort()
    assert delays[-1] < math.inf, f"a guesser was not dropped within {PROBES} probes: {delays}"
    bench.record({f"p{share}_ms": delays[math.ceil(len(delays) * share / 100) - 1] for share in (50, 99, 100)})
    bench.record({"frames_per_second": load.result()})


@pytest.mark.bench(name="blocks-peers", rounds=3, peers=["fail2ban", "crowdsec"])
@pytest.mark.minutes(2)
def test_palisade_fail2ban_and_crowdsec_drop_a_steady_guesser(lab: Lab, bench: Benchmark):
    machine = lab.switch.plug("guesser", GUESSER)
    log = lab.folder / "registrar.log"
    for _ in range(bench.rounds):
        for defence, seconds in DEFENCES.items():
            log.write_text("")
            host = defence(lab, log)
            registrar = Registrar(lab, host, log)
            time.sleep(SETTLE)
            with inside(machine.pid):
                sent = guess_steadily(GUESSER, host.address, 1_000, seconds)
            seen = registrar.stop()[GUESSER]
            host.power_off()

            first_lost = max(seen.requests) + 1
            assert first_lost < len(sent), f"{defence.__name__} has dropped nothing within {seconds} s"
            limit_at = seen.reached_limit_at()
            passed = sum(limit_at <= sent[number] for number in seen.requests)
            bench.record({"delays_ms": 1_000 * (sent[first_lost] - limit_at), "passed": passed}, defence.__name__)
