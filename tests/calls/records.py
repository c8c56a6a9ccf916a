"""Tests what is stored of calls and accounts, who may read it, and what happens to it in a move."""

import base64
import secrets
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from audio import Voice, losses
from checks import expect
from hoster import PASSWORD, POOL, ProviderLab, Server, eventually, require
from load import FakeSystem
from peers import ECHO, Call, place, register
from rack import Row, run, wait


@dataclass
class Confidential(Call):
    """A call with a key in its SDP, a text, and DTMF in a request."""

    def __post_init__(self) -> None:
        self.key = base64.b64encode(secrets.token_bytes(30)).decode()
        self.text = f"my PIN is {secrets.token_hex(6)}"
        self.caller.attributes = [f"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{self.key}"]
        self.during = Confidential.confide

    async def confide(self) -> None:
        for method, kind, body in (("MESSAGE", "text/plain", self.text), ("INFO", "application/dtmf-relay", "Signal=7\r\nDuration=160\r\n")):
            message = self.caller.in_dialog(method)
            message.headers["Content-Type"] = kind
            message.body = body
            await self.caller.ask(message)

    def is_blanked_in(self, text: str) -> None:
        expect("lacking", [part for part in ("INVITE sip:", "MESSAGE sip:", "INFO sip:", "BYE sip:", "a=crypto", "Digest") if part not in text], [])
        expect("readable", [secret for secret in (self.key, self.text, "Signal=7", *self.caller.proofs) if secret in text], [])


def texts(messages: list[Row]) -> str:
    return "".join(message["text"] for message in messages)


def share(lab: ProviderLab) -> None:
    """The part that runs in CI: it does not depend on the machine's speed, and needs no template
    and no tshark.
    """
    server = lab.server("reference")
    lossy = Call(server.desk(100), server.desk(101), 3)
    refused = Call(server.desk(102), "999")
    private = Confidential(server.desk(103), ECHO, 1)
    trunk = Call(server.carrier(), ECHO, 1)
    lossy.caller.voice = Voice(lost=losses(lab.chance, 3, 28), first_sequence=65500)
    register(outdated := server.desk(104))
    calls = place([lossy, refused, private, trunk])
    outdated.password = "the-old-password"
    for peer in (outdated, server.desk(204)) * 2:
        register(peer)
    with lab.checks.that("each call is listed with its status and its side"):
        eventually("the calls", lambda: {key: (row["from"], row["to"], row["status"], row["legs"][0]["side"])
                                         for key, row in server.ended().items() if row["legs"][0]["inbound"]},
                   {call.call_id: (call.caller.account, call.number, 404 if call is refused else 200,
                                   "carrier" if call is trunk else "phone") for call in calls})
        expect("--failed", [row["to"] for row in server.calls("--failed")], ["999"])
    with lab.checks.that("the loss is counted to the packet"):
        eventually("packets and loss", lambda: [
            (stream["packets"], stream["lost"]) for row in server.ended().values() for stream in row["legs"][0]["streams"]
            if row["from"] == "100" and stream["inbound"]], [(108, 42)])
        expect("--account", [row["from"] for row in server.calls("--account 100")], ["100"])
    with lab.checks.that("the accounts that fail are listed"):
        eventually("accounts", lambda: {row["account"]: (row["status"], row["cause"]) for row in lab.rows(f"server phones {server.name} --failing")},
                   {"104": (401, "wrong_password"), "204": (401, "password_or_account")})
    with lab.checks.that("passwords, keys, texts and DTMF are blanked"):
        wait("the trace is whole", lambda: "BYE sip:" in texts(lab.host.read(f"/calls/trace?vps={server.name}&account=103")["messages"]))
        private.is_blanked_in(texts(server.trace("--account 103")))
    lab.remove_customer(server)


def named(lab: ProviderLab) -> None:
    """A telephone system that runs on the host itself."""
    address = lab.host.address
    lab.host.palisade(f"settings endpoints set {address} Office")
    with FakeSystem(lab.host) as fake_system, lab.checks.that("a named system has calls and messages, and no quality"):
        def ended() -> list[Row]:
            fake_system.hang_up(fake_system.dial(7))
            return [row for row in lab.rows(f"calls list --system {address}") if row["state"] == "completed"]
        call = wait("its call is listed", ended, pause=2)[0]
        expect("the call", (call["to"], call["status"], call["mos"]), ("030000007", 200, None))
        require("BYE sip:" in texts(lab.rows(f"calls trace --system {address} --call {call['id']}")), "the trace has no BYE")
    lab.host.palisade(f"settings endpoints remove {address}")


def stored(folder: Path) -> str:
    """The contents of all files, with each zstd frame unpacked."""
    magic = b"\x28\xb5\x2f\xfd"
    parts = []
    for file in filter(Path.is_file, folder.rglob("*")):
        parts.append(data := file.read_bytes())
        parts += [subprocess.run(["zstd", "-dc"], input=magic + frame, capture_output=True, check=False).stdout for frame in data.split(magic)[1:]]
    return b"".join(parts).decode(errors="replace")


def traces(lab: ProviderLab, server: Server) -> None:
    plain, hidden = (Confidential(server.phone(), server.phone(), 2) for _ in range(2))
    lossy = Call(server.phone(), server.phone(), 6)
    lossy.caller.voice = Voice(lost=losses(lab.chance, 6, 10))
    for peer in (*hidden.peers, *lossy.peers):
        peer.transport = "tls"
    records = server.records(place([plain, hidden, lossy]))
    for call, record, transport in ((plain, records[0], "udp"), (hidden, records[1], "reported")):
        messages = server.trace(f"--call {record['id']}")
        lab.keep(f"{server.kind}-trace-{transport}", [record, messages])
        with lab.checks.that(f"{call.caller.transport}: the trace has both legs once, and is blanked"):
            call.is_blanked_in(texts(messages))
            expect("transports", {message["transport"] for message in messages}, {transport})
            expect("BYE to the system", [message["inbound"] for message in messages if message["label"] == "BYE"], [True, False])
        with lab.checks.that(f"{call.caller.transport}: tshark reads the same messages from the capture file"):
            file = lab.folder / f"{call.call_id}.pcap"
            lab.host.palisade(f"server trace {server.name} --call {record['id']} --pcap {file}")
            read = run("tshark", "-r", file, "-Y", "sip && !_ws.malformed", "-T", "fields", "-e", "sip.Method", "-e", "sip.Status-Code")
            expect("messages", read.split(), [message["label"].split()[0] for message in messages])
            call.is_blanked_in(file.read_text(errors="replace"))
    with lab.checks.that("the audio of a call over TLS is counted"):
        expect("loss and blame", ([stream["lost"] for stream in records[2]["legs"][0]["streams"] if stream["inbound"]], records[2]["blame"]),
               ([30], "phone"))
    with lab.checks.that("--follow shows a call as it is made"):
        follow(lab, server)


def follow(lab: ProviderLab, server: Server) -> None:
    call = Call(server.phone(), ECHO, 1)
    output = lab.folder / "followed"
    register(call.caller)
    command = lab.command(f"server trace {server.name} --account {call.caller.account} --follow --format jsonl", seconds=12)
    with open(output, "w") as file, subprocess.Popen(command, stdout=file):
        wait("the registration is shown", lambda: "REGISTER" in output.read_text(), 6)
        place([call])
    lines = [line for line in output.read_text().splitlines() if call.call_id in line]
    require(any("BYE sip:" in line for line in lines), "the call's end is not shown")
    expect("messages", len(lines), sum(message["call_id"] == call.call_id for message in server.trace(f"--account {call.caller.account}")))


def privacy(lab: ProviderLab) -> None:
    server = lab.server("kamailio", "leaving")
    other = lab.server("asterisk")
    mine, theirs = place(Confidential(server.phone(), server.phone(), 1) for server in (server, other))
    [my_record] = server.records([mine])
    [their_record] = other.records([theirs])
    folder = lab.host.data() / "calls"
    for user, role in (("carl", f"partition-admin --customer {server.customer}"), ("vera", "viewer")):
        lab.host.palisade(f"user add {user}@example.net --role {role} --password-stdin --no-mail", PASSWORD)
        (lab.folder / user).touch(0o600)
        (lab.folder / user).write_text(lab.rows(f"token create calls --user {user}@example.net")["token"])

    def seen_by(user: str, line: str) -> str:
        remote = f"--server https://{lab.host.address}:8443 --ca {lab.host.setting('cluster', 'ca')} --token-file {lab.folder / user}"
        return subprocess.run([lab.program, *f"{line} {remote} --format json".split()], capture_output=True, text=True, check=False).stdout

    def ways_to(server: Server, call: Call, record: Row) -> list[str]:
        return ["calls list", f"calls list --system {server.address}", f"server calls {server.name}",
                f"calls trace --system {server.address} --call {record['id']}",
                f"server trace {server.name} --call {record['id']}", f"server trace {server.name} --account {call.caller.account}"]

    with lab.checks.that("a customer reads his own calls, and no others"):
        expect("closed", [line for line in ways_to(server, mine, my_record) if mine.call_id not in seen_by("carl", line)], [])
        ways = [*ways_to(other, theirs, their_record), f"server trace {server.name} --call {their_record['id']}"]
        expect("open", [line for line in ways if theirs.call_id in seen_by("carl", line)], [])
    with lab.checks.that("a viewer reads none"):
        require(server.name in seen_by("vera", "server list"), "her token does not work")
        expect("open", [line for line in ways_to(server, mine, my_record) if mine.call_id in seen_by("vera", line)], [])
    with lab.checks.that("reading is audited"):
        wait("a record", lambda: lab.rows("audit list calls.read --user carl@example.net --result success"), 30, pause=1)
    with lab.checks.that("the files are blanked, and no other file of the host has the call"):
        wait("the call is written", lambda: f"Call-ID: {mine.call_id}" in stored(folder), pause=2)
        mine.is_blanked_in(stored(folder))
        found = subprocess.run(["grep", "-rlF", "-D", "skip", "--exclude-dir=calls", mine.call_id, lab.host.data(), *lab.host.folder.glob("*.log")],
                               capture_output=True, text=True, check=False)
        expect("files", found.stdout.split(), [])
    with lab.checks.that("a customer can choose to have no messages kept"):
        lab.host.palisade(f"calls keep --customer {server.customer} --message-days 0 --confirm")
        time.sleep(3)
        [record] = server.records(place([Call(server.phone(), ECHO, 1)]))
        expect("messages", server.trace(f"--call {record['id']}"), [])
        wait("the earlier ones are erased", lambda: f"Call-ID: {mine.call_id}" not in stored(folder), 90, pause=2)
    with lab.checks.that("purging a customer erases his calls, and no others"):
        require(mine.call_id in stored(folder), "his call was in no file before")
        lab.remove_customer(server)
        wait("no file has his call", lambda: mine.call_id not in stored(folder), 90, pause=2)
        require(mine.call_id not in str(lab.rows("calls list")), "it is still listed")
        theirs.is_blanked_in(texts(other.trace(f"--call {their_record['id']}")))


def move(lab: ProviderLab) -> None:
    server = lab.server("kamailio", "moving")
    second, _ = (lab.join_host(lab.host, POOL) for _ in range(2))
    calls = []
    for target in (second, lab.host):
        calls += place([Call(server.phone(), server.phone(), 2)])
        server.records(calls)
        lab.when_free(f"server move {server.name} --to {target.name}")
        server.await_sip()
        time.sleep(3)
    with lab.checks.that("the list, the figures and the traces cover both hosts"):
        for call, record in zip(calls, server.records(calls), strict=True):
            expect("packets", [stream["packets"] for stream in record["legs"][0]["streams"] if stream["inbound"]], [call.caller.audio.sent])
            require(call.call_id in texts(server.trace(f"--call {record['id']}")), f"{record['id']} has no trace")
        expect("gaps", server.gaps(), [])
    with lab.checks.that("the list is whole without the other host, and a trace says that its messages are away"):
        lab.lead(lab.host)
        second.power_off()
        _, record = server.records(calls)
        expect("gaps", server.gaps(), [])
        output = subprocess.run(lab.command(f"server trace {server.name} --call {record['id']}"), capture_output=True, text=True, check=False)
        require(second.name in output.stderr, f"it says: {output.stderr}")
    with lab.checks.that("its messages are back after its power cut"):
        second.power_on()
        eventually("the trace", lambda: calls[1].call_id in texts(server.trace(f"--call {record['id']}")), True)
