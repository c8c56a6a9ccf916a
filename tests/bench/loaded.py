#!/usr/bin/env python3
"""Measures how soon a guesser is dropped while the sensor also reads honest traffic.

    tests/bench/loaded.py --palisade target/release/palisade [--frames 20000] [--attacks 100] [--pace 1000]

A wire carries the registrations of 1,000 phones, and one attacker after the other, each from its own
address. He sends `--pace` guesses a second, and from the tenth on also a small probe every 0.2 ms.
The *delay* is the time from the registrar's tenth rejection to the first probe that does not arrive.
The result is one JSON object. Needs root.
"""
import argparse
import json
import pathlib
import re
import select
import socket
import struct
import subprocess
import sys
import tempfile
import time

from latency import (
    HOST,
    SETTLE,
    TIP,
    create_namespaces,
    delete_namespaces,
    inside,
    palisade,
    run,
)

PHONES = 1_000
SYSTEM = "10.97.255.1"
PROBE_EVERY = 0.0002
PROBES = 100


def message(first, source, number, more=""):
    return (
        f"{first}\r\nVia: SIP/2.0/UDP {source}:5070;branch=z9hG4bK{number:08x};rport\r\nFrom: <sip:{source}@pbx>;tag=a\r\n"
        f"To: <sip:{source}@pbx>\r\nCall-ID: {number}@{source}\r\nCSeq: {number} REGISTER\r\n{more}Content-Length: 0\r\n\r\n"
    ).encode()


def request(source, number, nonce=None):
    signed = f'Authorization: Digest username="{source}", realm="pbx", nonce="{nonce}", response="{number:032x}"\r\n'
    return message("REGISTER sip:pbx SIP/2.0", source, number, signed if nonce else "")


def challenge(source, number):
    nonce = f"{number * 0x9E3779B97F4A7C15:032x}"
    return message("SIP/2.0 401 Unauthorized", source, number, f'WWW-Authenticate: Digest realm="pbx", nonce="{nonce}"\r\n'), nonce


def frame(source, target, text):
    """A frame addressed to another machine, so that the host's sensor reads it and its kernel does
    not.
    """
    ports = (5060, 5070) if source == SYSTEM else (5070, 5060)
    header = struct.pack("!BBHIBBH4s4s", 0x45, 0, 28 + len(text), 0, 60, 17, 0, socket.inet_aton(source), socket.inet_aton(target))
    return b"\2" * 12 + b"\x08\0" + header + struct.pack("!HHHH", *ports, 8 + len(text), 0) + text


# These run inside the namespaces.


def phones(per_second):
    frames = []
    for index in range(PHONES):
        phone = f"10.97.{index // 250}.{1 + index % 250}"
        number = 2 * index + 1
        asks, nonce = challenge(phone, number)
        frames += [frame(phone, SYSTEM, request(phone, number)), frame(SYSTEM, phone, asks),
                   frame(phone, SYSTEM, request(phone, number + 1, nonce)),
                   frame(SYSTEM, phone, message("SIP/2.0 200 OK", phone, number + 1))]
    wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    wire.bind(("eth0", 0))
    began = time.monotonic()
    sent = 0
    while not select.select([sys.stdin], [], [], 0.0003)[0]:
        while sent < (time.monotonic() - began) * per_second:
            wire.send(frames[sent % len(frames)])
            sent += 1
    print(round(sent / (time.monotonic() - began)))


def registrar():
    """Rejects every password. Prints, by source, the tenth rejection and the last probe that arrived."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((HOST, 5060))
    print("ready", flush=True)
    seen = {}
    while sys.stdin not in select.select([sys.stdin, server], [], [])[0]:
        text, sender = server.recvfrom(4096)
        source = seen.setdefault(sender[0], {"rejected": 0, "tip": None, "probe": -1})
        if text.isdigit():
            source["probe"] = int(text)
            continue
        source["rejected"] += b"Authorization" in text
        source["tip"] = source["tip"] or (time.monotonic() if source["rejected"] == TIP else None)
        server.sendto(challenge(sender[0], int(re.search(rb"CSeq: (\d+)", text)[1]))[0], sender)
    print(json.dumps(seen))


def attackers(count, pace):
    """Prints, by source, when each probe was sent."""
    sent = {}
    for round_number in range(count):
        source = f"10.99.{round_number // 250}.{1 + round_number % 250}"
        nonce = None
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.bind((source, 5070))
            client.connect((HOST, 5060))
            client.settimeout(1)
            for guess in range(TIP + 1):
                time.sleep(1 / pace)
                client.send(request(source, 10_000 + 100 * round_number + guess, nonce))
                nonce = re.search(rb'nonce="([^"]+)"', client.recv(4096))[1].decode()
            for number in range(PROBES):
                sent.setdefault(source, []).append(time.monotonic())
                client.send(str(number).encode())
                time.sleep(PROBE_EVERY)
        time.sleep(0.3)
    print(json.dumps(sent))


def measure(folder, arguments):
    """Returns the delays in milliseconds, and the frames a second that were sent."""
    def start(namespace, *words):
        command = inside(namespace, sys.executable, "-B", __file__, *words)
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    run(*inside("attacker", "ip", "route", "add", "local", "10.99.0.0/16", "dev", "lo"))
    run(*inside("host", "ip", "route", "add", "10.99.0.0/16", "via", "10.98.0.2"))
    (serve,) = palisade(folder, None, arguments)
    try:
        # With this rule the fourth neighbour would be blocked before its tenth rejection.
        settings = [["rule", "distributed-guessing", "off"]]
        # The messages of a named system are recorded.
        settings += [["endpoints", "set", address, "PBX"] for address in (SYSTEM, HOST) if arguments.named]
        for words in settings:
            run(*inside("host", arguments.palisade, "settings", *words, "--config", next(folder.rglob("palisade.toml"))), capture_output=True)
        load = start("attacker", "phones", arguments.frames)
        server = start("host", "registrar")
        server.stdout.readline()
        time.sleep(SETTLE)
        sent = json.loads(start("attacker", "attackers", arguments.attacks, arguments.pace).communicate()[0])
        seen = json.loads(server.communicate("")[0])
        frames = int(load.communicate("")[0])
    finally:
        serve.terminate()
        serve.wait()
    lost_at = {source: [*times, float("inf")][seen[source]["probe"] + 1] for source, times in sent.items()}
    return sorted(1_000 * (lost_at[source] - seen[source]["tip"]) for source in sent), frames


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True, type=lambda path: pathlib.Path(path).resolve())
    for name, default in (("frames", 20_000), ("attacks", 100), ("pace", 1_000)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--named", action="store_true", help="name the telephone systems, so that their calls are recorded")
    arguments = parser.parse_args()
    create_namespaces()
    try:
        with tempfile.TemporaryDirectory(prefix="palisade-loaded-") as folder:
            delays, frames = measure(pathlib.Path(folder), arguments)
    finally:
        delete_namespaces()
    shares = {f"p{share}_ms": round(delays[(len(delays) * share + 99) // 100 - 1], 2) for share in (50, 99, 100)}
    print(json.dumps({"bench": "loaded", "frames_per_second": frames, "pace": arguments.pace, "attacks": len(delays), **shares}))


if __name__ == "__main__":
    parts = {"phones": phones, "registrar": registrar, "attackers": attackers}
    if sys.argv[1:2] and sys.argv[1] in parts:
        parts[sys.argv[1]](*map(int, sys.argv[2:]))
    else:
        main()
