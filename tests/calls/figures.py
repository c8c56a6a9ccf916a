"""Compares the statistics of each stream with those that tshark finds in a capture at the same
port.
"""

import contextlib
import re
import time
import wave
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import sip
from audio import RATE, Voice, losses
from checks import expect
from hoster import FINAL_AFTER, ProviderLab, Server, note, require
from nat import Office
from peers import ECHO, Call, Peer, in_uri, place
from rack import GATEWAY, Row, run, wait
from softphones import Baresip, Linphone

SECONDS = 8
JITTER_WITHIN_MS = 0.1
STREAM = re.compile(r"(\S+) +(\d+) +(\S+) +(\d+) (0x\w+) .*? (\d+) +(-?\d+) \(\S+\)(?: +\S+){5} +(\S+)")
# Source, destination and SSRC.
Key = tuple[str, str, int]


class Counts(NamedTuple):
    packets: int
    lost: int
    jitter_ms: float | None


def of_tshark(capture: Path) -> dict[Key, Counts]:
    table = run("tshark", "-r", capture, "-q", "-z", "rtp,streams", "--enable-heuristic", "rtp_udp")
    return {(f"{in_uri(source)}:{source_port}", f"{in_uri(target)}:{target_port}", int(ssrc, 16)): Counts(int(packets), int(lost), float(jitter))
            for source, source_port, target, target_port, ssrc, packets, lost, jitter in STREAM.findall(table)}


def agree(records: list[Row], judged: dict[Key, Counts]) -> None:
    recorded = {(stream["source"], stream["destination"], stream["ssrc"]): Counts(*(stream[name] for name in Counts._fields))
           for record in records for leg in record["legs"] for stream in leg["streams"]}
    apart = {key: abs(counts.jitter_ms - judged[key].jitter_ms) for key, counts in recorded.items()
             if key in judged and counts[:2] == judged[key][:2] and counts.jitter_ms is not None}
    note(f"{len(apart)} of {len(judged)} streams have equal packets and loss; their jitter differs by up to {max(apart.values(), default=0):.3f} ms")
    wrong = [f"\n            {key}: {recorded.get(key)}, tshark {judged.get(key)}" for key in sorted(recorded | judged)
             if key not in apart or JITTER_WITHIN_MS < apart[key]]
    require(not wrong, "".join(wrong))


@contextlib.contextmanager
def compared(lab: ProviderLab, server: Server, title: str, streams: int) -> Iterator[None]:
    """Judges the calls that are made meanwhile, which must have at least this many streams."""
    lab.logs.mkdir(exist_ok=True)
    name = re.sub(r"\W+", "-", f"{server.kind} {title}")
    capture = lab.logs / f"{name}.pcap"
    before = {record["id"] for record in server.calls()}
    with server.captured(capture, "udp"):
        yield
    time.sleep(FINAL_AFTER)
    judged = of_tshark(capture)
    require(streams <= len(judged), f"{title}: tshark finds {len(judged)} of {streams} streams in {capture}")
    with lab.checks.that(f"{title}: the host agrees with tshark"):
        lab.keep(name, records := [record for record in server.calls() if record["id"] not in before])
        agree(records, judged)
    with lab.checks.that(f"{title}: `capture --calls` agrees with tshark"):
        agree(lab.rows(f"capture {capture} --calls"), judged)


def uneven(lab: ProviderLab, most: float) -> Voice:
    """The first and last packets are not reordered: tshark would otherwise report a loss below
    zero.
    """
    return Voice(delays=[0] * 10 + [lab.chance.uniform(0, most) for _ in range(SECONDS * RATE - 11)] + [most])


def voices(lab: ProviderLab) -> list[Voice]:
    return [Voice(), Voice(lost=losses(lab.chance, SECONDS, 28)), Voice(lost=losses(lab.chance, SECONDS, 6, burst=4), first_sequence=65400),
            uneven(lab, 0.015), uneven(lab, 0.07)]


def scripted(lab: ProviderLab, server: Server) -> None:
    for title, is_ipv6 in (("IPv4", False), ("IPv6", True)):
        calls = []
        for voice in voices(lab):
            calls.append(Call(server.phone(is_ipv6), server.phone(is_ipv6), SECONDS))
            calls[-1].caller.voice = voice
        with compared(lab, server, title, 4 * len(calls)):
            place(calls)


def machine(lab: ProviderLab) -> None:
    lab.host.palisade("storage init --kind qcow2 --name machines")
    server = lab.server("machine")
    # It has no default route, so its phones are on the switch.
    calls = [Call(Peer(server.address, str(account), GATEWAY, sip.password_of(account), 5000 + account), ECHO, SECONDS) for account in (100, 101, 102)]
    for call, voice in zip(calls, voices(lab), strict=False):
        call.caller.voice = voice
    with compared(lab, server, "a virtual machine", 2 * len(calls)):
        place(calls)
    lab.remove_customer(server)


class TalkingBaresip(Baresip):
    """A baresip that answers at once."""

    encryption = ""

    def launch(self, *words: object) -> None:
        with wave.open(str(self.folder / "voice.wav"), "wb") as voice:
            voice.setparams((1, 2, 8000, 0, "NONE", ""))
            voice.writeframes(bytes(range(160)) * 100 * 60)
        with open(self.folder / "config", "a") as config:
            config.write(f"audio_source aufile,{self.folder}/voice.wav\naudio_player aubridge,ear\nrtp_ports 30000-31000\n"
                         "module aufile.so\nmodule aubridge.so\nmodule srtp.so\n")
        accounts = self.folder / "accounts"
        accounts.write_text(f"{accounts.read_text().strip()};answermode=auto{self.encryption}\n")
        super().launch(*words)


class EncryptingBaresip(TalkingBaresip):
    encryption = ";mediaenc=srtp"


class TalkingLinphone(Linphone):
    # The daemon cannot play a file in place of a microphone.
    program = "linphonec"
    encryption = "none"

    def launch(self, *_: object) -> None:
        config = self.folder / "linphonerc"
        config.write_text(config.read_text().replace("[sip]", f"[sip]\nmedia_encryption={self.encryption}"))
        super().launch("-c", config)

    def order(self, line: str) -> None:
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()
        # It treats everything that it gets in one read as one command.
        time.sleep(0.5)


class EncryptingLinphone(TalkingLinphone):
    encryption = "srtp"


def softphones(lab: ProviderLab, server: Server) -> None:
    """Linphone calls baresip, each behind NAT, while the switch loses some of their audio."""
    for index, programs in enumerate(((TalkingLinphone, TalkingBaresip), (EncryptingLinphone, EncryptingBaresip))):
        with contextlib.ExitStack() as undo:
            caller, callee = (undo.enter_context(contextlib.closing(program(
                lab.folder / f"phone-{server.kind}-{number}", undo.enter_context(Office(f"10.77.0.{200 + 10 * server.index + number}")),
                server.address, number))) for number, program in enumerate(programs, 6 + 2 * index))
            wait("the phones register", lambda accounts=frozenset((caller.account, callee.account)): accounts <= {
                phone["account"] for phone in lab.host.read(f"/vps/{server.name}/phones")["items"]}, 30)
            caller.order("soundcard use files")
            caller.order(f"play {callee.folder}/voice.wav")
            title = f"Linphone and baresip, encryption {caller.encryption}"
            with compared(lab, server, title, 4), lab.losing(4, "dport"):
                caller.order(f"call sip:{callee.account}@{server.address}")
                time.sleep(SECONDS + 4)
                caller.order("terminate")
            with lab.checks.that(f"{title}: one call with both legs"):
                expect("accounts and encryption", [(leg["account"], leg["encrypted"]) for leg in server.calls()[0]["legs"]],
                       [(phone.account, caller.encryption == "srtp") for phone in (caller, callee)])
