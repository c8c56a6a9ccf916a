#!/usr/bin/env python3
"""Measures what it costs a host to follow 100 telephone systems with 10,000 phones.

    tests/bench/phones.py --palisade target/release/palisade [--systems 100] [--period 60] [--rounds 3]

A host captures on a veth device, on which every phone of the named systems registers once in each
period: REGISTER, 401, REGISTER with credentials, 200. Each round is one period; two more come
first, since a host knows the phones only after a whole registration. Needs root.
Prints one JSON object for each round, and fails if a count is wrong or the log has grown.
"""

import argparse
import hashlib
import json
import re
import secrets
import shutil
import socket
import struct
import tempfile
import time
from pathlib import Path

from failover import WAIT, Cluster, fail, family, processor_seconds, until
from idle import resident
from veth import HERE, PORT, Wire, enter_own_network

PHONES = 100
ROUTER = bytes([2, 0, 0, 0, 1, 0])


def frame(source, destination, text):
    """Each end is a MAC address, an IP address and a port."""
    data = f"{text}Content-Length: 0\r\n\r\n".encode()
    addresses = socket.inet_aton(source[1]) + socket.inet_aton(destination[1])
    packet = struct.pack("!BBHHHBBH", 0x45, 0, 28 + len(data), 0, 0, 64, 17, 0) + addresses
    datagram = struct.pack("!HHHH", source[2], destination[2], 8 + len(data), 0) + data
    return destination[0] + source[0] + b"\x08\0" + packet + datagram


def registration(systems, number, round_number, seconds):
    """The four frames of one phone. The phones of a system are in four offices."""
    system = number % systems
    user = 100 + number // systems
    pbx = (bytes([2, 0, 0, 0, 0, system]), f"198.51.100.{1 + system}", 5060)
    phone = (ROUTER, f"198.18.{system}.{1 + user % 4}", 20_000 + user)
    contact = f"Contact: <sip:{user}@{phone[1]}:{phone[2]}>;expires={seconds}\r\n"
    nonce = secrets.token_hex(12)
    credentials = (f'Authorization: Digest username="{user}", realm="pbx", nonce="{nonce}", uri="sip:{pbx[1]}", '
                   f'response="{hashlib.md5(nonce.encode()).hexdigest()}"\r\n')
    steps = (("", "401 Unauthorized", f'WWW-Authenticate: Digest realm="pbx", nonce="{nonce}"\r\n'),
             (credentials, "200 OK", contact))
    for count, (authorization, status, headers) in enumerate(steps, 2 * round_number + 1):
        both = (f"Via: SIP/2.0/UDP {phone[1]}:{phone[2]};rport;branch=z9hG4bK{secrets.token_hex(6)}\r\n"
                f"From: <sip:{user}@{pbx[1]}>;tag=t{number}\r\nTo: <sip:{user}@{pbx[1]}>\r\n"
                f"Call-ID: phone-{number}\r\nCSeq: {count} REGISTER\r\n")
        yield frame(phone, pbx, f"REGISTER sip:{pbx[1]} SIP/2.0\r\n{both}Max-Forwards: 70\r\n{contact}"
                                f"User-Agent: Tischtelefon 7.1\r\n{authorization}")
        yield frame(pbx, phone, f"SIP/2.0 {status}\r\n{both}{headers}")


def send_period(device, arguments, round_number):
    began = time.monotonic()
    count = arguments.systems * PHONES
    for number in range(count):
        time.sleep(max(0, began + arguments.period * number / count - time.monotonic()))
        for data in registration(arguments.systems, number, round_number, 2 * arguments.period):
            device.send(data)


def last_entry(cluster):
    return cluster.ask(1, "GET", "/log?per=1")[1]["items"][0]["index"]


def measure_period(cluster, device, arguments, round_number):
    entry = last_entry(cluster)
    used = processor_seconds(cluster.processes[1])
    began = time.monotonic()
    send_period(device, arguments, round_number)
    used = processor_seconds(cluster.processes[1]) - used
    figures = {"percent_of_a_core": round(100 * used / (time.monotonic() - began), 2),
               "resident_mib": round(resident(family(cluster.processes[1].pid)), 1),
               "new_entries": last_entry(cluster) - entry}
    systems = cluster.ask(1, "GET", f"/endpoints?per={arguments.systems}")[1]["items"]
    phones = sum((system.get("service") or {}).get("phones") or 0 for system in systems)
    if (phones, figures["new_entries"]) != (arguments.systems * PHONES, 0):
        fail(f"the host counts {phones} phones, and its log has grown by {figures['new_entries']} entries")
    file = cluster.folders[1] / "data/phones"
    until("the phones are on disk", file.exists, WAIT)
    print(json.dumps({"bench": "phones", "phones": phones, "file_bytes": file.stat().st_size} | figures), flush=True)


def measure(arguments, folder):
    cluster = Cluster(arguments.palisade, folder, 1, PORT)
    try:
        cluster.kill(1)
        configuration = cluster.folders[1] / "palisade.toml"
        configuration.write_text(re.sub(r"devices = \[\]", f'devices = ["{HERE}"]', configuration.read_text()))
        cluster.start(1)
        until("the host captures", lambda: "capture started" in (cluster.folders[1] / "log").read_text(), WAIT, pause=0.1)
        cluster.leader()
        for system in range(1, arguments.systems + 1):
            cluster.ask(1, "PUT", f"/endpoints/198.51.100.{system}", {"name": f"pbx{system}"})
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as device:
            device.bind((HERE, 0))
            for round_number in range(2):
                send_period(device, arguments, round_number)
            for round_number in range(arguments.rounds):
                measure_period(cluster, device, arguments, 2 + round_number)
    finally:
        cluster.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--systems", type=int, default=100, help=f"each has {PHONES} phones")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--period", type=int, default=60, help="the seconds between two registrations of a phone")
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    enter_own_network()
    folder = Path(tempfile.mkdtemp(prefix="bench-phones-", dir=arguments.dir)).resolve()
    wire = Wire()
    try:
        measure(arguments, folder / "host")
    finally:
        wire.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
