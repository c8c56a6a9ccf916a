"""Floods, a full store, and the cost of counting. Each flood has a fixed number of packets."""

import contextlib
import multiprocessing
import os
import secrets
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median

import sip
from audio import Voice, bound, losses, rtp
from checks import expect
from hoster import FINAL_AFTER, ProviderLab, Server, eventually, note, require
from peers import Call, place, register
from rack import Host, SetupError, inside, run, stat

FLOOD_SECONDS = 12
# 2,000 bridged calls, and the packets that they have in a second.
LEGS = 4000
PACKETS = 400_000
ROUNDS = 100
# The goals are printed, and fail no run.
GOAL_NS = 300
GOAL_CORES = 0.1


def paced(count: int, rate: int) -> Iterator[int]:
    began = time.monotonic()
    for number in range(count):
        if 0.002 < (early := began + number / rate - time.monotonic()):
            time.sleep(early)
        yield number


class FakeSystem(contextlib.ExitStack):
    """Sends SIP in the name of an empty server or a host, and of its carrier, to make calls faster
    than a real system can.
    """

    def __init__(self, system: Server | Host) -> None:
        super().__init__()
        number, process = (system.index, system.lab.host.first_process(system.name)) if isinstance(system, Server) else (250, system.init)
        self.local = (system.address, 5060)
        self.carrier = (f"198.19.{number}.1", 5060)
        self.outside = self.enter_context(bound(*self.carrier))
        with inside(process):
            self.inside = self.enter_context(bound(*self.local))

    def exchange(self, request: sip.Message, port: int = 0) -> sip.Message:
        answer = sip.response("200 OK", request.headers)
        for message, wire, target in ((request, self.inside, self.carrier), (answer, self.outside, self.local)):
            if port:
                here = f"IN IP4 {wire.getsockname()[0]}"
                message.headers["Content-Type"] = "application/sdp"
                message.body = f"v=0\r\no=- 1 1 {here}\r\ns=-\r\nc={here}\r\nt=0 0\r\nm=audio {port} RTP/AVP 0\r\n"
            wire.sendto(bytes(message), target)
        return answer

    def in_dialog(self, answer: sip.Message, number: int, method: str) -> sip.Message:
        request = sip.request(method, "100", self.local, self.carrier[0])
        request.headers |= {name: answer.headers[name] for name in ("From", "To", "Call-ID")} | {"CSeq": f"{number} {method}"}
        return request

    def dial(self, leg: int, filling: int = 1) -> sip.Message:
        invite = sip.request("INVITE", "100", self.local, self.carrier[0], to=f"030{leg:06}")
        invite.headers["X-Ticket"] = secrets.token_urlsafe(filling)
        answer = self.exchange(invite, 10000 + 2 * (leg % LEGS))
        self.inside.sendto(bytes(self.in_dialog(answer, 1, "ACK")), self.carrier)
        return answer

    def hang_up(self, answer: sip.Message) -> None:
        self.exchange(self.in_dialog(answer, 2, "BYE"))


def unknown_sources(server: Server) -> None:
    """Each second 1,000 requests, and 10,000 packets that each begin a stream, from 2,000 addresses."""
    for number in paced(1000 * FLOOD_SECONDS, 1000):
        source = (f"198.18.{100 + number % 2000 // 250}.{1 + number % 250}", 5060)
        with bound(*source) as wire:
            wire.sendto(bytes(sip.request(("INVITE", "REGISTER")[number % 2], str(50000 + number), source, server.address)), (server.address, 5060))
            for stream in range(10 * number, 10 * number + 10):
                # Above the server's own ports for audio, or it would send a call's audio to an
                # unknown source.
                wire.sendto(rtp(0, 1, 0, stream), (server.address, 20002 + 2 * (stream % 5000)))


def customer(server: Server) -> None:
    """Each second 5,000 messages of calls, and 15,000 packets that each begin a stream."""
    with FakeSystem(server) as fake_system:
        with inside(server.lab.host.first_process(server.name)):
            media = fake_system.enter_context(bound(server.address, 10000))
        for number in paced(1000 * FLOOD_SECONDS, 1000):
            fake_system.hang_up(fake_system.dial(number))
            for stream in range(15 * number, 15 * number + 15):
                media.sendto(rtp(0, 1, 0, stream), (fake_system.carrier[0], 10000 + stream % 30000))


def survive(lab: ProviderLab, server: Server, flood: Callable[[Server], None], flooded: Server) -> None:
    calls = [Call(server.phone(), server.phone(), 6) for _ in range(10)]
    for call in calls:
        call.caller.voice = Voice(lost=losses(lab.chance, 6, 10))
        for peer in call.peers:
            register(peer)
    flooder = multiprocessing.get_context("fork").Process(target=flood, args=(flooded,), daemon=True)
    flooder.start()
    try:
        time.sleep(4)
        place(calls)
    finally:
        flooder.join()
    if flooder.exitcode:
        raise SetupError("the flood was not sent")
    for call, record in zip(calls, server.records(calls), strict=True):
        expect(f"packets and loss of {record['id']}", [(stream["packets"], stream["lost"]) for leg in record["legs"] for stream in leg["streams"]
                                                       if stream["inbound"]], [(peer.audio.sent, len(peer.voice.lost)) for peer in call.peers])
        expect("messages that lack", {"INVITE", "200 OK", "ACK", "BYE"} - {message["label"] for message in server.trace(f"--call {record['id']}")}, set())


def floods(lab: ProviderLab) -> None:
    server = lab.server("asterisk")
    besieged = lab.server("kamailio", "besieged")
    noisy = lab.server("busybox", "noisy")
    with lab.checks.that("strangers who flood a neighbour cost no record, no message and no counted packet"):
        survive(lab, server, unknown_sources, besieged)
        expect("gaps", server.gaps(), [])
    with lab.checks.that("nor do they at the server that they flood"):
        survive(lab, besieged, unknown_sources, besieged)
    with lab.checks.that("nor does another customer's flood"):
        survive(lab, server, customer, noisy)
        expect("gaps", server.gaps(), [])
    with lab.checks.that("that customer's list says what it lacks"):
        eventually("an overload is told", lambda: any(gap["code"] == "overload" and gap["count"] for gap in noisy.gaps()), True)
    for system in (besieged, noisy):
        lab.remove_customer(system)


def full(lab: ProviderLab) -> None:
    modest = lab.server("kamailio", "modest")
    greedy = lab.server("busybox", "greedy")
    [record] = modest.records(place([Call(modest.phone(), modest.phone(), 1)]))
    messages = modest.trace(f"--call {record['id']}")
    size = lab.rows("calls keep")["size_bytes"]
    lab.host.palisade("calls keep --size 1M --confirm")
    with FakeSystem(greedy) as fake_system:
        fake_system.hang_up(first := fake_system.dial(0))
        for number in paced(10_000, 300):
            fake_system.hang_up(last := fake_system.dial(number, filling=600))
    time.sleep(2 * FINAL_AFTER)
    with lab.checks.that("a full store says what it has dropped, and stays within its size"):
        eventually("the list tells of it", lambda: any(gap["code"] == "calls_dropped" and gap["until"] for gap in greedy.gaps()), True)
        output = subprocess.run(lab.command(f"server trace {greedy.name} --call {first.headers['Call-ID']} --format json"),
                              capture_output=True, text=True, check=False).stderr
        require("full" in output, f"the trace of the first call says: {output}")
        eventually("bytes too many", lambda: max(0, sum(map(int, run(
            "find", lab.host.data() / "calls", "-ignore_readdir_race", "-type", "f", "-printf", "%s ").split())) - 2**20), 0)
    with lab.checks.that("it has the newest call, with messages"):
        require(last.headers["Call-ID"] in greedy.ended(), "it is not listed")
        require(greedy.trace(f"--call {last.headers['Call-ID']}"), "it has no messages")
    with lab.checks.that("another customer keeps his older call and its messages"):
        expect("calls, messages and gaps", (modest.calls(), modest.trace(f"--call {record['id']}"), modest.gaps()), ([record], messages, []))
    lab.host.palisade(f"calls keep --size {size >> 20}M")
    for server in (modest, greedy):
        lab.remove_customer(server)


def processor_seconds(processes: list[int]) -> float:
    return sum(int(ticks) for process in processes for ticks in stat(process)[11:13]) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def timed(lab: ProviderLab, cores: list[float]) -> Iterator[None]:
    """Adds the share of a core that the host's services use meanwhile."""
    services = [*lab.host.processes("serve"), *lab.host.processes("engines")]
    began = time.monotonic()
    used = processor_seconds(services)
    yield
    cores.append((processor_seconds(services) - used) / (time.monotonic() - began))


def cost(lab: ProviderLab) -> None:
    servers = bare, counted, copied = [lab.server("busybox", name) for name in ("bare", "counted", "copied")]
    run("cc", "-O2", "-o", sender := lab.folder / "streams", Path(__file__).with_name("streams.c"))
    paths = [word for server in servers for word in (f"/proc/{lab.host.first_process(server.name)}/ns/net", server.address)]
    uncounted = [("dev", server.port, way, "priority", 4) for server in (bare, copied) for way in ("ingress", "egress")]
    for slot in uncounted:
        lab.host.run("tc", "filter", "delete", *slot)

    def measure(sockets: int, peer: str) -> float:
        with copied.captured(Path(os.devnull), "-s", "64") as tcpdump:
            output = run("prlimit", f"--nofile={4 * sockets + 100}", sender, *map(str, (ROUNDS, LEGS, sockets)), peer, *paths)
            reading_ns = processor_seconds([tcpdump]) * 1e9 / (2 * LEGS * ROUNDS)
        samples = [[*map(float, line.split())] for line in output.splitlines()]
        counting_ns, copying_ns = (median(sample[path] - sample[0] for sample in samples) for path in (1, 2))
        note(f"sockets a side: {sockets}; a packet takes {median(sample[0] for sample in samples):.0f} ns; "
             f"the classifier adds {counting_ns:.0f} ns, and tcpdump {copying_ns + reading_ns:.0f} ns")
        return counting_ns

    with timed(lab, cores := []):
        time.sleep(5)
    with FakeSystem(counted) as fake_system:
        dialogs = [fake_system.dial(leg) for leg in paced(LEGS, 500)]
        with timed(lab, cores):
            own_ns = measure(LEGS, fake_system.carrier[0])
        for leg in paced(LEGS, 800):
            fake_system.hang_up(dialogs[leg])
    time.sleep(FINAL_AFTER)
    # For comparison: one socket leaves more of the processor's cache to the counters.
    measure(1, f"198.19.{counted.index}.2")
    if any(lab.host.run("tc", "filter", "show", *slot) for slot in uncounted):
        raise SetupError("the host has attached the classifier again, so nothing was measured without it")
    kernel = own_ns * PACKETS / 1e9
    services = cores[1] - cores[0]
    note(f"2,000 bridged calls take {kernel:.1%} of a core in the kernel, and {services:.1%} in the services")
    note(f"a packet costs {own_ns:.0f} ns (goal: {GOAL_NS}), and the calls {kernel + services:.1%} of a core (goal: {GOAL_CORES:.0%})")
    with lab.checks.that("every packet of the newest 500 legs was counted"):
        eventually("streams", lambda: sum(stream["packets"] == ROUNDS for row in counted.calls() for stream in row["legs"][0]["streams"]), 1000)
    for server in servers:
        lab.remove_customer(server)
