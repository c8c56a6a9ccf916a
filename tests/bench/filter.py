#!/usr/bin/env python3
"""Measures what the filter of a port costs the packets of a call, beside a bare bridge.

    tests/bench/filter.py --palisade target/release/palisade [--turns 1000] [--packets 200]

Needs root and a C compiler. The engine service starts three containers with the filter on. Server 1
may reach all networks; 200 networks are closed to server 2; server 3 is like the first, and has its
ports closed by 64 rules. Beside them on the bridge are a namespace without any rule, and one that
stands for the wire. filter.c sends RTP between the wire and each of the four, in turns, and counts
the processor time from `send` to `recv`. A ratio is the median of the turns' ratios. A call has as
many packets in each direction. Prints JSON.
"""

import argparse
import json
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

from failover import WAIT, fail, until

INSIDE = "PALISADE_FILTER_INSIDE"
BARE = 4
WIRE = 254
# The servers, each with what is closed: no network, 200 networks, or its own ports.
SERVERS = {1: "none", 2: "200", 3: "ports"}
SOURCES = ["Phones", {"Network": "203.0.113.0/24"}, {"Network": "2001:db8:1::/48"}]
RULES = [{"protocol": protocol, "ports": {"first": port, "last": port}, "from": SOURCES} for protocol in ("Udp", "Tcp") for port in range(100, 132)]
# The address of a phone behind the wire, and the start of those on the bridge.
FAMILIES = {"ipv4": ("198.51.100.1", "10.9.0.", 24), "ipv6": ("2001:db8::1", "fd09::", 64)}


def run(line):
    return subprocess.run(line.split(), check=True, capture_output=True, text=True).stdout


def order(folder, request):
    with socket.socket(socket.AF_UNIX) as service:
        service.connect(str(folder / "orders.sock"))
        service.sendall(json.dumps({"Order": request}).encode() + b"\n")
        result = next(reply["Result"] for reply in map(json.loads, service.makefile()) if "Result" in reply)
    if "Err" in result:
        fail(result["Err"]["detail"])


def start_server(folder, number):
    """Returns the PID of the container's first process."""
    fence = {"vps": [number] * 16, "epoch": 1}
    nic = {"bridge": "br9", "awaits_bridge": True, "mac": [2, 0, 0, 0, 9, number]}
    first, second = (nic | {"address": f"{on}{number}/{bits}", "gateway": f"{on}{WIRE}"} for _, on, bits in FAMILIES.values())
    definition = {"name": "pbx", "engine": "Lxc", "pool": "main", "memory_bytes": 64 << 20, "may_emulate": False}
    definition |= {"card": first, "more_addresses": [second], "options": [{"AddressFilter": "On"}]}
    if SERVERS[number] == "ports":
        definition["options"].append({"Ports": {"rules": RULES, "closes_others": True}})
    order(folder, {"MakeVolume": {"fence": fence, "pool": "main", "contents": {"Template": "busybox"}, "password": None}})
    order(folder, {"Start": [fence, definition]})
    monitor = (folder / "servers" / bytes(fence["vps"]).hex() / "pid").read_text().strip()
    return int(Path(f"/proc/{monitor}/task/{monitor}/children").read_text())


def start_namespace(number):
    """A namespace on the bridge. It ends with the process that is returned."""
    holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
    until("the namespace exists", lambda: Path(f"/proc/{holder.pid}/comm").read_text() == "cat\n", WAIT)
    run(f"ip link add port{number} up master br9 type veth peer name eth0 netns {holder.pid}")
    ip = f"nsenter --net --target {holder.pid} ip"
    run(f"{ip} link set eth0 up")
    for phone, on, bits in FAMILIES.values():
        at_once = "nodad" if ":" in on else ""
        run(f"{ip} address add {on}{number}/{bits} dev eth0 {at_once}")
        if number == WIRE:
            run(f"{ip} address add {phone} dev eth0 {at_once}")
        else:
            run(f"{ip} route add default via {on}{WIRE}")
    if number == WIRE:
        for phone, on, _ in FAMILIES.values():
            for guest in (*SERVERS, BARE):
                run(f"{ip} route add {on}{guest} dev eth0 src {phone}")
    return holder


def measure(sender, pids, family, options):
    phone, on, _ = FAMILIES[family]
    namespace = {number: f"/proc/{pid}/ns/net" for number, pid in pids.items()}
    guests = (BARE, *SERVERS)
    for guest in guests:
        ping = ["nsenter", f"--net={namespace[WIRE]}", "busybox", "ping", "-c", "1", "-W", "1", f"{on}{guest}"]
        until("a guest answers", lambda ping=ping: not subprocess.run(ping, capture_output=True, check=False).returncode, WAIT)
    paths = [f"{namespace[n]} {namespace[WIRE]} {phone} {namespace[WIRE]} {namespace[n]} {on}{n}" for n in guests]
    samples = [[*map(float, line.split())] for line in run(f"{sender} {options.turns} {options.packets} {' '.join(paths)}").splitlines()]

    def ratios(guest, beside):
        def ratio(ways):
            return round(median(sum(sample[2 * guest + way] for way in ways) / sum(sample[2 * beside + way] for way in ways) for sample in samples), 3)

        return {"sent": ratio([0]), "received": ratio([1]), "call": ratio([0, 1])}

    for guest, name in SERVERS.items():
        line = {"family": family, "closed": name, "bare_ns": round(median(sample[0] for sample in samples))} | ratios(guest, 0)
        if name == "ports":
            line["beside_open"] = ratios(guest, 1)
        print(json.dumps(line), flush=True)


def bench(scratch, options):
    folder = scratch / "engines"
    sender = scratch / "filter"
    subprocess.run(["cc", "-O2", "-o", sender, Path(__file__).with_suffix(".c")], check=True)
    # With br_netfilter the bare bridge would be slower, and the filter's share smaller.
    for setting in Path("/proc/sys/net/bridge").glob("bridge-nf-call-*"):
        setting.write_text("0")
    run("ip link add br9 up type bridge")
    program = [options.palisade, "engines", "--directory", folder]
    service = subprocess.Popen([*program, "--user", "root"])
    holders = {}
    try:
        until("the service listens", (folder / "orders.sock").exists, WAIT)
        order(folder, {"MakePool": {"name": "main", "kind": "Btrfs", "site": {"Loop": 1 << 30}}})
        private = [network for n in range(9, 109) for network in (f"10.{n}.0.0/24", f"fd{n:02x}::/64")]
        isolation = {"hosts": ["192.0.2.1"], "peer_ports": [7100], "console_ports": [8443], "private_networks": private}
        order(folder, {"Isolate": isolation | {"servers": [{"vps": [n] * 16, "networks": None, "console": False} for n in (1, 3)]}})
        holders = {number: start_namespace(number) for number in (BARE, WIRE)}
        pids = {number: holder.pid for number, holder in holders.items()} | {n: start_server(folder, n) for n in SERVERS}
        for family in FAMILIES:
            measure(sender, pids, family, options)
    finally:
        for process in [service, *holders.values()]:
            process.kill()
            process.wait()
        subprocess.run([*program, "--stop-servers"], check=True)
        subprocess.run(["umount", "--lazy", folder / "pools/main/mount"], check=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--turns", type=int, default=1000)
    parser.add_argument("--packets", type=int, default=200, help="on each path in each turn")
    options = parser.parse_args()
    if INSIDE not in os.environ:
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--net", "--mount", "--", sys.executable, *sys.argv])
    with tempfile.TemporaryDirectory(prefix="bench-filter-") as scratch:
        bench(Path(scratch), options)


if __name__ == "__main__":
    main()
