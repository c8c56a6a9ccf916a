#!/usr/bin/env python3
"""Runs a virtual machine under KVM and a container on three hosts of a Debian, with its kernel and the package. Needs root."""

import argparse
import json
import os
import signal
import subprocess
import sys
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from typing import Any

import kvm_hosts
import machine
from kvm_hosts import SUBNET
from machine import Failure, Machine, expect

VM = f"{SUBNET}.20"
BOX = f"{SUBNET}.21"
NEW_VM = "--engine qemu --image /srv/small --memory 160M --disk 32M --grace 20"
QEMU = "$(cat /var/lib/palisade-engines/servers/*/qemu.pid)"
# In seconds of the hosts' clocks.
SOON = 30
BOOT = 120


def answer(host: Machine, command: str) -> Any:
    """The JSON of a command, whatever its exit code."""
    return json.loads(host.attempt(f"palisade {command} --format json 2>/dev/null")[1])


def expect_refusal(host: Machine, command: str, words: str) -> None:
    code, output = host.attempt(f"palisade {command}")
    if code == 0 or words not in output:
        raise Failure(f"palisade {command} is not refused with {words!r}: {output}")


def inside(host: Machine, server: str, script: str) -> str:
    return host.sh(f"palisade server exec {server} -- sh -c '{script}'")


def wait_for_guest(host: Machine, server: str, address: str) -> None:
    """The guest takes commands, and the router reaches it."""
    host.wait_for(f"palisade server exec {server} -- true 2>/dev/null", BOOT)
    if subprocess.run(["ping", "-q", "-c", "1", "-w", "120", address], stdout=subprocess.DEVNULL, check=False).returncode:
        raise Failure(f"the router does not reach {server}")


def cluster(hosts: list[Machine]) -> None:
    first, *others = hosts
    print(first.sh("""
        [ "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs ]; grep -q lxc /sys/kernel/security/apparmor/profiles
        echo "Linux $(uname -r), $(qemu-system-x86_64 --version | sed 's/ (.*//; q'), LXC $(lxc-start --version), $(cd /sys/module; echo kvm_*)"
    """), flush=True)
    join = answer(first, f"setup --new --no-questions --bridge-on auto --server-addresses {VM}-{SUBNET}.99")["join"]
    for host in others:
        host.sh(f"palisade setup --no-questions --bridge-on auto --join '{join}'")
    for host in hosts:
        host.sh("palisade storage init --loop 2G; palisade storage init --kind qcow2")


def check(hosts: list[Machine]) -> None:
    """A host whose module was missing runs machines as soon as that is loaded."""
    last = hosts[2]
    module = last.sh("cd /sys/module; echo kvm_*")
    last.sh(f"rmmod {module}")
    last.wait_for("palisade storage list 2>&1 | grep kvm_device_missing >/dev/null", SOON)
    expect_refusal(last, f"server add early --host host3 {NEW_VM}", "kvm_device_missing")
    last.sh(f"modprobe {module}")
    last.wait_for("! palisade storage list 2>&1 | grep 'is not active' >/dev/null", SOON)


def limits(hosts: list[Machine]) -> None:
    host = hosts[0]
    host.sh(f"palisade server add box --host host1 --template busybox --address {BOX} --memory 64M --swap 0 --processes 40 --cpus 0.5")
    wait_for_guest(host, "box", BOX)
    cgroup = "/sys/fs/cgroup/lxc.payload.*"
    host.attempt("palisade server exec box -- dd if=/dev/zero of=/dev/null bs=200M count=1")
    host.attempt("palisade server exec box -- timeout 1 sh -c 'while :; do :; done'")
    host.attempt("palisade server exec box -- sh -c 'for n in $(seq 60); do sleep 5 & done; wait'")
    counts = host.sh(f"cat {cgroup}/{{memory.events,pids.events,cpu.stat}}")
    for what, counter in [("memory", "oom_kill"), ("processor", "nr_throttled")]:
        expect(f"the limit for {what} has held", f"\n{counter} " in counts and f"\n{counter} 0\n" not in counts, True)
    expect("the most processes", host.sh(f"cat {cgroup}/pids.peak"), "40")
    host.sh(f"grep -q '^lxc-.*(enforce)' /proc/$(find {cgroup} -name cgroup.procs -exec cat {{}} + | sed -n 1p)/attr/apparmor/current")
    host.wait_for("palisade server exec box -- sh -c 'echo kept >/root/mark' 2>/dev/null", SOON)


def start(hosts: list[Machine]) -> None:
    host = hosts[0]
    host.sh(f"palisade server add vm --host host1 --address {VM} {NEW_VM}")
    wait_for_guest(host, "vm", VM)
    expect("the guest's hypervisor", inside(host, "vm", 'dmesg | grep -o "Hypervisor detected.*"'), "Hypervisor detected: KVM")
    expect_confined(host)
    inside(host, "vm", "echo kept >/disk/mark; echo remembered >/mark")


def expect_confined(host: Machine) -> None:
    """The machine's QEMU on this host has KVM and vhost-net, and nothing else of the host."""
    expect("nested virtualization", inside(host, "vm", 'grep -cwE "svm|vmx" /proc/cpuinfo || true'), "0")
    host.sh(f"""
        cd /proc/{QEMU}; set -x
        [ $(ls -l fd | grep -cE '/dev/(kvm|vhost-net)$') = 2 ]
        [ -z "$(ls -A root/)" ]
        [ "$(awk '/^Uid/ {{ print $3 }}' status)" = "$(cat "$(dirname /var/lib/palisade-engines/servers/*/qemu.pid)/user.json")" ]
        grep -q '^Seccomp:.2' status
        grep -q '^0::/qemu[.]palisade-' cgroup
        [ $(cat /sys/fs/cgroup/qemu.*/pids.max) = 2048 ]
    """)


def snapshot(hosts: list[Machine]) -> None:
    """Nothing has synced the guest's file, so the agent's freeze must bring it into the snapshot."""
    host = hosts[0]
    inside(host, "vm", "echo written-just-before-the-snapshot >/disk/last")
    host.sh("palisade server snapshot vm one; grep -rq written-just-before-the-snapshot /var/lib/palisade-engines/pools/*/*/points")
    inside(host, "vm", "echo thawed >/disk/last")


def live_move(hosts: list[Machine]) -> None:
    expect_refusal(hosts[0], "server move vm --to host3 --live", "avx2, which the machine may use")
    for target in (hosts[1], hosts[0]):
        target.sh(f"palisade server move vm --to {target.name} --live")
        wait_for_guest(target, "vm", VM)
        expect(f"disk and memory on {target.name}", inside(target, "vm", "cat /disk/mark /mark").split(), ["kept", "remembered"])
        expect_confined(target)


def processor(hosts: list[Machine]) -> None:
    """The third host lacks AVX, so it neither gets a machine that needs it nor stands by for one."""
    host = hosts[0]
    expect_refusal(host, f"server add new --host host3 --cpu-model x86-64-v3 {NEW_VM}", "use --cpu-model x86-64-v2")
    host.sh("palisade server set vm --cpu-model x86-64-v3")
    for server in ("vm", "box"):
        host.wait_for(f"palisade server copy {server}", BOOT)
    outcomes = {server["name"]: server for server in answer(host, "readiness")["hosts"][0]["servers"]}
    expect("the forecast", (outcomes["vm"]["fate"], outcomes["vm"]["to"]["name"], outcomes["box"]["fate"]), ("fails_over", "host2", "fails_over"))


def failover(hosts: list[Machine]) -> None:
    """The first host loses its cable. Its kernel fences both servers, which start on the others."""
    former, host, _ = hosts
    for address in (VM, BOX):
        former.sh(f"ping -c 1 -w {SOON} {address}")
    kvm_hosts.set_cable(former, "down")
    for address in (VM, BOX):
        former.wait_for(f"! ping -c 1 -W 1 {address} >/dev/null", SOON)
    former.sh(f"kill -0 {QEMU}; pgrep -f 'lxc monitor'")
    for server, address, file in [("vm", VM, "/disk/mark"), ("box", BOX, "/root/mark")]:
        wait_for_guest(host, server, address)
        expect(f"the data of {server}", inside(host, server, f"cat {file}"), "kept")
    expect("the machine's host", answer(host, "server show vm")["host"]["name"], "host2")
    expect("AVX2 in the guest", inside(host, "vm", "grep -cw avx2 /proc/cpuinfo"), "1")
    kvm_hosts.set_cable(former, "up")
    former.wait_for("! ls -d /sys/fs/cgroup/* | grep -E '/(qemu|lxc[.]payload)[.]' >/dev/null", BOOT)


def stop(hosts: list[Machine]) -> None:
    expect("a graceful stop", "has stopped gracefully" in hosts[1].sh("palisade server stop vm"), True)
    for host in hosts:
        expect(f"failed units of {host.name}", host.sh("systemctl --failed --no-legend"), "")


STEPS = {step.__name__: step for step in (cluster, check, limits, start, snapshot, live_move, processor, failover, stop)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", choices=["bookworm", "trixie"], help="Debian 12 or 13")
    parser.add_argument("--palisade", type=Path, default=machine.SOURCE / "target/release/palisade", help="the program")
    parser.add_argument("--keep", action="store_true", help="keep the hosts running afterwards, until Ctrl-C")
    parser.add_argument("--attach", nargs="+", choices=STEPS, metavar="STEP", help="run these steps on the hosts that --keep keeps")
    parser.add_argument("--sh", nargs=2, metavar=("HOST", "SCRIPT"), help="only run this on a host that runs, such as host1")
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    work = machine.SOURCE / "target/test-kvm" / arguments.suite
    if arguments.sh:
        code, output = Machine(arguments.sh[0], work / arguments.sh[0]).attempt(arguments.sh[1], way="visitor")
        print(output, end="")
        return code
    if not arguments.in_namespace:
        subprocess.run([machine.HERE / "build.sh", machine.BUILT, arguments.suite], check=True)
        enter = ["nsenter", "--net", "--target", (work / "router.pid").read_text()] if arguments.attach else ["unshare", "--net"]
        os.execvp(enter[0], [*enter, sys.executable, "-B", *sys.argv, "--in-namespace"])
    print(f"{arguments.suite}: the hosts run {'with nested KVM' if kvm_hosts.has_nested_kvm() else 'on an emulated processor'}", flush=True)
    hosts = [Machine(f"host{number}", work / f"host{number}") for number in (1, 2, 3)]
    with nullcontext() if arguments.attach else kvm_hosts.booted(hosts, arguments.suite, arguments.palisade.resolve(), work):
        has_passed = all(hosts[0].has_passed(name, partial(STEPS[name], hosts)) for name in arguments.attach or STEPS)
        if arguments.keep:
            print("the hosts run on; use --attach or --sh, and end them with Ctrl-C", flush=True)
            signal.pause()
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
