"""Tunnels between hosts with public addresses, under a kernel with WireGuard and under one without."""

import subprocess
from pathlib import Path

import pytest

from labs.harness import Cluster, Lab, wait
from labs.harness.debian_kernel import PACKAGES, run_tests_under_debian
from labs.networks.public_hosts import PublicHost, add_clear_tunnel, tunnel_states
from labs.networks.wire import Call

pytestmark = [pytest.mark.soak, pytest.mark.needs(packages=[*PACKAGES, "wireguard-tools"])]

REMEDY = "has no WireGuard in its kernel; boot it"


def has_wireguard() -> bool:
    command = ["unshare", "--net", "ip", "link", "add", "type", "wireguard"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def exposure(cluster: Cluster) -> str:
    """The text of the open alerts about clear text."""
    return " ".join(f"{alert['text']}; {alert['remedy']}" for alert in cluster.host.alerts("tunnel-exposed"))


@pytest.mark.minutes(20)
@pytest.mark.parametrize("case", ["ipv4", "ipv6", "whole_hosts"])
def test_no_byte_of_a_call_is_on_the_wire(pytestconfig: pytest.Config, case: str):
    run_tests_under_debian(pytestconfig, str(Path(__file__).with_name("under_debian.py")), "-k", case)


@pytest.mark.minutes(10)
def test_without_wireguard_a_tunnel_goes_on_and_a_new_one_is_refused(request: pytest.FixtureRequest):
    if has_wireguard():
        run_tests_under_debian(request.config, request.node.nodeid, without_module="wireguard")
        return
    lab: Lab = request.getfixturevalue("lab")
    cluster = lab.cluster(kind=PublicHost, has_network=False)
    call = Call(lab, add_clear_tunnel(cluster))

    with call.losing_nothing():
        cluster.palisade("network tunnels --encrypt public")
        wait("an alert says what the tunnel needs", lambda: REMEDY in exposure(cluster), pause=1)
        assert tunnel_states(cluster) == {"exposed"}

    assert REMEDY in cluster.host.refusal("network add OTHER 10.2.0.0/24")

    cluster.palisade("network tunnels --encrypt never")
    cluster.palisade("network add OTHER 10.2.0.0/24")
    cluster.host.await_end_of_alert("tunnel-exposed")
