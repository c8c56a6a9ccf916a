"""Who may read a customer's calls, what the files hold of them, and when they are erased."""

import subprocess
import time
from pathlib import Path

import pytest

from labs.calls.call import Call, ConfidentialCall, place
from labs.calls.system import TEMPLATES, USERS_PASSWORD, AddSystem, System, output_of, texts
from labs.harness import Host, Row, wait
from labs.harness.host import API_PORT
from labs.harness.phone import ECHO

pytestmark = pytest.mark.needs(templates=TEMPLATES)

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"


class User:
    """Someone who uses the command line from afar, with a token."""

    def __init__(self, host: Host, name: str, role: str) -> None:
        self.host = host
        self.mail = f"{name}@example.net"
        host.palisade(f"user add {self.mail} --role {role} --password-stdin --no-mail", USERS_PASSWORD)
        self.token = host.folder / f"{name}.token"
        self.token.touch(0o600)
        self.token.write_text(output_of(host, f"token create calls --user {self.mail}")["token"])

    def sees(self, line: str) -> str:
        host = self.host
        server = f"https://{host.address}:{API_PORT}"
        remote = f"--server {server} --ca {host.setting('cluster', 'ca')} --token-file {self.token}"
        words = f"{line} {remote} --format json".split()
        return subprocess.run([host.program, *words], capture_output=True, text=True, check=False).stdout


def ways_to(system: System, call: Call, record: Row) -> list[str]:
    """The commands that show a call."""
    return [
        "calls list",
        f"calls list --system {system.address}",
        f"server calls {system.name}",
        f"calls trace --system {system.address} --call {record['id']}",
        f"server trace {system.name} --call {record['id']}",
        f"server trace {system.name} --account {call.caller.account}",
    ]


def stored_calls(host: Host) -> str:
    """The contents of all files of the store, with each zstd frame unpacked."""
    parts = []
    for file in filter(Path.is_file, (host.data() / "calls").rglob("*")):
        data = file.read_bytes()
        parts.append(data)
        for frame in data.split(ZSTD_MAGIC)[1:]:
            unpacked = subprocess.run(["zstd", "-dc"], input=ZSTD_MAGIC + frame, capture_output=True, check=False)
            parts.append(unpacked.stdout)
    return b"".join(parts).decode(errors="replace")


def other_files_with(host: Host, text: str) -> list[str]:
    places = [host.data(), *host.folder.glob("*.log")]
    grep = ["grep", "-rlF", "-D", "skip", "--exclude-dir=calls", text, *map(str, places)]
    return subprocess.run(grep, capture_output=True, text=True, check=False).stdout.split()


@pytest.mark.minutes(4)
def test_a_customers_calls_are_read_only_by_him_and_are_erased_with_him(
    add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    system = add_system("kamailio", "leaving")
    other = add_system("asterisk", "staying")
    host = system.host
    mine = ConfidentialCall(system.phone(), system.phone(), 1)
    theirs = ConfidentialCall(other.phone(), other.phone(), 1)
    place([mine, theirs])
    [my_record] = system.records([mine])
    [their_record] = other.records([theirs])
    customer = User(host, "carl", f"partition-admin --customer {system.customer}")
    viewer = User(host, "vera", "viewer")

    with subtests.test("a customer reads his own calls, and no others"):
        for line in ways_to(system, mine, my_record):
            assert mine.call_id in customer.sees(line), line
        for line in [*ways_to(other, theirs, their_record), f"server trace {system.name} --call {their_record['id']}"]:
            assert theirs.call_id not in customer.sees(line), line
    with subtests.test("a viewer reads none"):
        assert system.name in viewer.sees("server list"), "her token does not work"
        for line in ways_to(system, mine, my_record):
            assert mine.call_id not in viewer.sees(line), line
    with subtests.test("reading is audited"):
        audit = f"audit list calls.read --user {customer.mail} --result success"
        wait("the audit has a record", lambda: output_of(host, audit), 30, pause=1)
    with subtests.test("the files are blanked, and no other file of the host has the call"):
        wait("the call is written", lambda: f"Call-ID: {mine.call_id}" in stored_calls(host), pause=2)
        mine.assert_blanked_in(stored_calls(host))
        assert not other_files_with(host, mine.call_id)
    with subtests.test("a customer can choose to have no messages kept"):
        host.palisade(f"calls keep --customer {system.customer} --message-days 0 --confirm")
        time.sleep(3)
        [record] = system.records(place([Call(system.phone(), ECHO, 1)]))
        assert not system.trace(f"--call {record['id']}")
        wait("the earlier ones are erased", lambda: f"Call-ID: {mine.call_id}" not in stored_calls(host), 90, pause=2)
    with subtests.test("purging a customer erases his calls, and no others"):
        assert mine.call_id in stored_calls(host), "his call was in no file before"
        system.purge()
        wait("no file has his call", lambda: mine.call_id not in stored_calls(host), 90, pause=2)
        assert mine.call_id not in str(output_of(host, "calls list"))
        theirs.assert_blanked_in(texts(other.trace(f"--call {their_record['id']}")))
