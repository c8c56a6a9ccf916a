"""A virtual machine under KVM and a container, on three hosts of a Debian with its own kernel and the package."""

import json
import re
import shlex
import subprocess
from typing import Any

import pytest

from labs.harness import Lab
from labs.harness.switch import ip
from labs.systems.debian import Debian
from labs.systems.kvm_hosts import SUBNET, boot_hosts

ADDRESSES = {"vm": f"{SUBNET}.20", "box": f"{SUBNET}.21"}
NEW_VM = "--engine qemu --image /srv/small --memory 160M --disk 32M --grace 20"
QEMU_PID = "$(cat /var/lib/palisade-engines/servers/*/qemu.pid)"
# In seconds of the hosts' clocks.
SOON = 30
BOOT = 120
# Prints the versions, and fails unless the host is what the lab stands for.
CHECK = """
[ "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs ]
grep -q lxc /sys/kernel/security/apparmor/profiles
qemu=$(qemu-system-x86_64 --version | sed 's/ (.*//; q')
echo "Linux $(uname -r), $qemu, LXC $(lxc-start --version), $(cd /sys/module; echo kvm_*)"
"""
# Fails unless the machine's QEMU has KVM and vhost-net, and nothing else of its host.
IS_CONFINED = f"""
cd /proc/{QEMU_PID}; set -x
[ $(ls -l fd | grep -cE '/dev/(kvm|vhost-net)$') = 2 ]
[ -z "$(ls -A root/)" ]
user=$(cat "$(dirname /var/lib/palisade-engines/servers/*/qemu.pid)/user.json")
[ "$(awk '/^Uid/ {{ print $3 }}' status)" = "$user" ]
grep -q '^Seccomp:.2' status
grep -q '^0::/qemu[.]palisade-' cgroup
[ $(cat /sys/fs/cgroup/qemu.*/pids.max) = 2048 ]
"""


def answer(host: Debian, command: str) -> Any:
    """The JSON of a command, whatever its exit code."""
    _, output = host.attempt(f"palisade {command} --format json 2>/dev/null")
    return json.loads(output)


def refusal(host: Debian, command: str) -> str:
    code, output = host.attempt(f"palisade {command}")
    assert code, f"`palisade {command}` has succeeded: {output}"
    return output


def inside(host: Debian, server: str, script: str) -> str:
    return host.sh(f"palisade server exec {server} -- sh -c {shlex.quote(script)}")


def await_guest(host: Debian, server: str) -> None:
    """The guest takes commands, and the router reaches it."""
    host.wait_for(f"palisade server exec {server} -- true 2>/dev/null", BOOT)
    ping = subprocess.run(["ping", "-q", "-c", "1", "-w", "120", ADDRESSES[server]], capture_output=True, check=False)
    assert ping.returncode == 0, f"the router does not reach {server}"


def assert_confined(host: Debian) -> None:
    assert inside(host, "vm", 'grep -cwE "svm|vmx" /proc/cpuinfo || true') == "0", "the guest could nest machines"
    host.sh(IS_CONFINED)


def form_cluster(hosts: list[Debian]) -> None:
    first, *others = hosts
    print(first.sh(CHECK))
    addresses = f"{SUBNET}.20-{SUBNET}.99"
    join = answer(first, f"setup --new --no-questions --bridge-on auto --server-addresses {addresses}")["join"]
    for host in others:
        host.sh(f"palisade setup --no-questions --bridge-on auto --join '{join}'")
    for host in hosts:
        host.sh("palisade storage init --loop 2G; palisade storage init --kind qcow2")


def reload_kvm(host: Debian) -> None:
    """A host whose module was missing runs machines as soon as that is loaded."""
    module = host.sh("cd /sys/module; echo kvm_*")
    host.sh(f"rmmod {module}")
    host.wait_for("palisade storage list 2>&1 | grep kvm_device_missing >/dev/null", SOON)
    assert "kvm_device_missing" in refusal(host, f"server add early --host {host.name} {NEW_VM}")
    host.sh(f"modprobe {module}")
    host.wait_for("! palisade storage list 2>&1 | grep 'is not active' >/dev/null", SOON)


def exceed_limits_of_container(host: Debian) -> None:
    limits = "--memory 64M --swap 0 --processes 40 --cpus 0.5"
    host.sh(f"palisade server add box --host {host.name} --template busybox --address {ADDRESSES['box']} {limits}")
    await_guest(host, "box")
    host.attempt("palisade server exec box -- dd if=/dev/zero of=/dev/null bs=200M count=1")
    host.attempt("palisade server exec box -- timeout 1 sh -c 'while :; do :; done'")
    host.attempt("palisade server exec box -- sh -c 'for n in $(seq 60); do sleep 5 & done; wait'")

    cgroup = "/sys/fs/cgroup/lxc.payload.*"
    assert re.search("^oom_kill [1-9]", host.sh(f"cat {cgroup}/memory.events"), re.MULTILINE)
    assert re.search("^nr_throttled [1-9]", host.sh(f"cat {cgroup}/cpu.stat"), re.MULTILINE)
    assert host.sh(f"cat {cgroup}/pids.peak") == "40"
    process = f"$(find {cgroup} -name cgroup.procs -exec cat {{}} + | sed -n 1p)"
    host.sh(f"grep -q '^lxc-.*(enforce)' /proc/{process}/attr/apparmor/current")
    host.wait_for("palisade server exec box -- sh -c 'echo kept >/root/mark' 2>/dev/null", SOON)


def start_machine(host: Debian) -> None:
    host.sh(f"palisade server add vm --host {host.name} --address {ADDRESSES['vm']} {NEW_VM}")
    await_guest(host, "vm")
    assert inside(host, "vm", 'dmesg | grep -o "Hypervisor detected.*"') == "Hypervisor detected: KVM"
    assert_confined(host)
    inside(host, "vm", "echo kept >/disk/mark; echo remembered >/mark")


def take_snapshot(host: Debian) -> None:
    """Nothing has synced the guest's file, so the agent's freeze must bring it into the snapshot."""
    text = "written-just-before-the-snapshot"
    inside(host, "vm", f"echo {text} >/disk/last")
    host.sh("palisade server snapshot vm one")
    host.sh(f"grep -rq {text} /var/lib/palisade-engines/pools/*/*/points")
    inside(host, "vm", "echo thawed >/disk/last")


def move_live(target: Debian) -> None:
    target.sh(f"palisade server move vm --to {target.name} --live")
    await_guest(target, "vm")
    assert inside(target, "vm", "cat /disk/mark /mark").split() == ["kept", "remembered"]
    assert_confined(target)


def require_newer_processor(host: Debian) -> None:
    """host3 lacks AVX, so it neither gets a machine that needs it nor stands by for one."""
    assert "use --cpu-model x86-64-v2" in refusal(host, f"server add new --host host3 --cpu-model x86-64-v3 {NEW_VM}")
    host.sh("palisade server set vm --cpu-model x86-64-v3")
    for server in ADDRESSES:
        host.wait_for(f"palisade server copy {server}", BOOT)
    forecasts = {server["name"]: server for server in answer(host, "readiness")["hosts"][0]["servers"]}
    assert forecasts["vm"]["fate"] == "fails_over"
    assert forecasts["vm"]["to"]["name"] == "host2"
    assert forecasts["box"]["fate"] == "fails_over"


def fail_over(former: Debian, other: Debian) -> None:
    """A host loses its cable. Its kernel fences both servers, which start on the others."""
    for address in ADDRESSES.values():
        former.sh(f"ping -c 1 -w {SOON} {address}")
    ip(f"link set {former.name} down")
    for address in ADDRESSES.values():
        former.wait_for(f"! ping -c 1 -W 1 {address} >/dev/null", SOON)
    # Both still run, so it is the fence that has silenced them.
    former.sh(f"kill -0 {QEMU_PID}; pgrep -f 'lxc monitor'")

    await_guest(other, "vm")
    assert inside(other, "vm", "cat /disk/mark") == "kept"
    await_guest(other, "box")
    assert inside(other, "box", "cat /root/mark") == "kept"
    assert answer(other, "server show vm")["host"]["name"] == "host2"
    assert inside(other, "vm", "grep -cw avx2 /proc/cpuinfo") == "1"

    ip(f"link set {former.name} up")
    former.wait_for("! ls -d /sys/fs/cgroup/* | grep -E '/(qemu|lxc[.]payload)[.]' >/dev/null", BOOT)


@pytest.mark.minutes(15)
@pytest.mark.needs(tools=["kvm", "package"])
def test_a_machine_and_a_container_are_confined_move_and_fail_over(release: str, lab: Lab):
    hosts = boot_hosts(lab, release)
    host1, host2, host3 = hosts
    form_cluster(hosts)
    reload_kvm(host3)
    exceed_limits_of_container(host1)
    start_machine(host1)
    take_snapshot(host1)

    assert "avx2, which the machine may use" in refusal(host1, "server move vm --to host3 --live")
    move_live(host2)
    move_live(host1)

    require_newer_processor(host1)
    fail_over(host1, host2)

    assert "has stopped gracefully" in host2.sh("palisade server stop vm")
    for host in hosts:
        host.assert_no_unit_has_failed()
