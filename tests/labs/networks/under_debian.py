"""A call between hosts with public addresses is recorded, while its tunnel is encrypted and its keys rotate.

These tests need a kernel with WireGuard, so test_encryption.py runs them in an emulated machine. Where this machine's
kernel has it, `scripts/lab.sh tests/labs/networks/under_debian.py` runs them directly.
"""

import base64
import contextlib
import json
import os
import shutil
import signal
import socket

import pytest

from labs.harness import Host, Lab, wait
from labs.harness.providers import TUNNEL_PORT, tunnel_head, tunnels
from labs.harness.switch import ip
from labs.networks.endpoints import EXPERIMENT, MARKED_FRAME, MTU, Endpoint, echoes, open_tap
from labs.networks.public_hosts import Pair, PublicHost, PublicHost6, add_clear_tunnel, tunnel_states
from labs.networks.wire import EXPEDITED, Call, Packet, count_clear, is_seen, recording

pytestmark = pytest.mark.minutes(15)

LANE_PORTS = {4787, 4788}
TO_LANES = "udp dport 4787-4788"
# Encrypted, a packet of the call has this many bytes of UDP, and no other packet has.
ENCRYPTED_BYTES = 296
ENCRYPTED_BYTES_OVER_IPV6 = 312
MTU_OVER_IPV6 = 1430
HOSTS_TUNNEL = "palisade-hosts"
OWN_FIREWALL = (
    "add table inet own; add chain inet own input { type filter hook input priority 0; }; "
    'add rule inet own input iifname "palisade-wg*" counter drop'
)


def takes_clear_frame(pair: Pair) -> bool:
    """Sends a frame for the second host's tunnel from the first host's address, but from the switch."""
    frame = MARKED_FRAME + os.urandom(46)
    datagram = tunnel_head(tunnels(pair.second)[HOSTS_TUNNEL]) + frame
    ip(f"route replace {pair.second.address} dev switch")
    with (
        open_tap(pair.second.init, HOSTS_TUNNEL, EXPERIMENT) as tap,
        Endpoint(pair.lab.switch.router.pid, pair.first.address).open() as sender,
        contextlib.suppress(TimeoutError),
    ):
        tap.settimeout(3)
        sender.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)
        sender.bind((pair.first.address, 0))
        sender.sendto(datagram, (pair.second.address, TUNNEL_PORT))
        return tap.recv(100) == frame
    return False


def kernel_keys(hosts: list[Host], kind: str = "public-key") -> set[str]:
    listing = "".join(host.run("wg", "show", "all", kind) for host in hosts)
    return {line.split()[1] for line in listing.splitlines()}


def last_handshakes(hosts: list[Host]) -> list[str]:
    """Those of the odd lane. WireGuard makes a handshake by itself only after two minutes."""
    return [host.run("wg", "show", "palisade-wg1", "latest-handshakes") for host in hosts]


def encrypted_audio(packets: list[Packet], size: int = ENCRYPTED_BYTES) -> list[Packet]:
    return [packet for packet in packets if packet.port in LANE_PORTS and len(packet.body) == size]


def check_changeover(pair: Pair, call: Call, subtests: pytest.Subtests) -> None:
    with subtests.test("with closed ports the call goes on in clear text"), call.losing_nothing():
        pair.lab.switch.drop(TO_LANES)
        pair.encrypts = True
        pair.until("the hosts have keys", lambda: all(seen["keys"] for seen in pair.seen.values()))
        pair.go_on(8)
        assert pair.lanes() == {None}

    with subtests.test("so it does where a host's firewall drops what comes out of WireGuard"), call.losing_nothing():
        pair.second.run("nft", OWN_FIREWALL)
        pair.lab.switch.mend()
        pair.until("it drops a probe", lambda: "packets 0 " not in pair.second.run("nft", "list table inet own"))
        pair.go_on(8)
        assert pair.lanes() == {None}

    with subtests.test("the tunnel changes over during the call"), call.losing_nothing():
        pair.second.run("nft", "delete table inet own")
        pair.await_encryption()


def check_wire(pair: Pair, call: Call, subtests: pytest.Subtests) -> None:
    is_ipv6 = ":" in pair.first.address
    mtu = MTU_OVER_IPV6 if is_ipv6 else MTU
    with recording(pair.lab) as packets:
        with subtests.test("packets of the full size pass at the first attempt, and so do longer ones"):
            for size in (mtu - 80, mtu - 60, mtu - 59, mtu, 3000):
                assert echoes(pair.guests[0], pair.guests[1], size, seconds=10)

        with subtests.test("all keys are replaced during the call"), call.losing_nothing():
            keys = kernel_keys(pair.hosts)
            pair.generation = 3
            pair.until("no key is left", lambda: pair.generations() == {2, 3})
            pair.until("both hosts use the newest", lambda: pair.lanes() == {"Odd"})
            assert len(kernel_keys(pair.hosts) - keys) == 4

        with subtests.test("the engine services restart during the call, and end no session"), call.losing_nothing():
            keys = kernel_keys(pair.hosts)
            handshakes = last_handshakes(pair.hosts)
            for host in pair.hosts:
                host.signal("engines", signal.SIGKILL)
                host.start("engines")
            pair.go_on(3)
            assert kernel_keys(pair.hosts) == keys
            assert last_handshakes(pair.hosts) == handshakes

    audio = encrypted_audio(packets, ENCRYPTED_BYTES_OVER_IPV6 if is_ipv6 else ENCRYPTED_BYTES)
    print(f"{len(packets)} packets were recorded, {len(audio)} of them of the call")
    with subtests.test("meanwhile no byte of the call was on the wire"):
        assert count_clear(packets) == 0
        assert {packet.port for packet in audio} == LANE_PORTS

    with subtests.test("its packets had the mark for voice, and the long ones had none"):
        assert {packet.tos for packet in audio} == {EXPEDITED}
        assert {packet.tos for packet in packets if len(packet.body) > 1000} == {0}

    with subtests.test("only IPv6 had fragments on the wire"):
        assert any(packet.is_fragment for packet in packets) == is_ipv6


def check_no_way_back(pair: Pair, call: Call, subtests: pytest.Subtests) -> None:
    with subtests.test("a clear frame is refused"):
        assert not takes_clear_frame(pair)

    with subtests.test("closed ports, a flush of nftables and lost devices bring no clear text back"):
        with recording(pair.lab) as packets:
            pair.lab.switch.drop(TO_LANES)
            pair.until("the tunnel is silent", lambda: pair.silent)
            pair.go_on(15)
            pair.lab.switch.mend()
            call.go_on(1)

            pair.first.run("nft", "flush ruleset")
            wait("the rules are back", lambda: pair.first.run("nft", "list tables"))

            pair.first.signal("engines", signal.SIGKILL)
            pair.first.ip("link delete palisade-wg0", "link delete palisade-wg1")
            # The service gets no input from the log, as after a boot.
            pair.first.start("engines")
            call.go_on(2)
        assert count_clear(packets) == 0


def check_private_keys(pair: Pair) -> None:
    reports = json.dumps(list(pair.seen.values()))
    logs = "".join((host.folder / "engines.log").read_text() for host in pair.hosts)
    keys = kernel_keys(pair.hosts, "private-key")
    assert len(keys) == 4
    for key in keys:
        raw = base64.b64decode(key)
        for form in (key, raw.hex(), ", ".join(map(str, raw))):
            assert form not in reports + logs


@pytest.mark.parametrize("kind", [PublicHost, PublicHost6], ids=["ipv4", "ipv6"])
def test_engine_services_encrypt_a_call_and_never_fall_back(lab: Lab, kind: type[Host], subtests: pytest.Subtests):
    pair = Pair(lab, kind)
    call = Call(lab, pair.guests)
    with subtests.test("control: a clear tunnel shows the call, and takes a clear frame"):
        assert is_seen(lab, call)
        assert takes_clear_frame(pair)

    check_changeover(pair, call, subtests)
    check_wire(pair, call, subtests)
    check_no_way_back(pair, call, subtests)
    with subtests.test("no log and no report has a private key"):
        check_private_keys(pair)

    with subtests.test("a host that loses `wg` keeps its tunnel, and encrypts again when it is back"):
        program = shutil.which("wg")
        # Only this host's namespace has the mount.
        pair.second.run("mount", "--bind", "/dev/null", program)
        pair.until(
            "the lack is known", lambda: pair.seen[pair.second]["lack"] == "Program" and not pair.lane_of(pair.first)
        )
        call.go_on(2)
        with call.losing_nothing():
            pair.second.run("umount", program)
            pair.await_encryption()

    with subtests.test("turning encryption off leaves no device and no rule"):
        pair.encrypts = False
        pair.go_on(1)
        call.go_on(1)
        rest = pair.second.run("sh", "-c", "ip link; ip rule; ip -6 rule; nft list ruleset")
        assert "palisade-wg" not in rest
        assert "lookup 7103" not in rest


def test_whole_hosts_exchange_their_keys_through_the_log(lab: Lab, subtests: pytest.Subtests):
    cluster = lab.cluster(kind=PublicHost, has_network=False)
    call = Call(lab, add_clear_tunnel(cluster))
    with subtests.test("control: the clear tunnel shows the call"):
        assert is_seen(lab, call)

    with subtests.test("with the default setting, the hosts change over during the call"), call.losing_nothing():
        cluster.palisade("network tunnels --encrypt public")
        wait("all tunnels are encrypted", lambda: tunnel_states(cluster) == {"encrypted"}, pause=2)

    with recording(lab) as packets, subtests.test("they replace all keys during the call"), call.losing_nothing():
        keys = kernel_keys(cluster.hosts)
        cluster.palisade("network tunnels --rotate")
        wait("no old key is left", lambda: keys.isdisjoint(kernel_keys(cluster.hosts)), pause=2)
        assert tunnel_states(cluster) == {"encrypted"}

    with subtests.test("meanwhile no byte of the call was on the wire"):
        assert count_clear(packets) == 0
        assert encrypted_audio(packets)
