#!/usr/bin/env python3
"""Measures what 100,000 wrong passwords from 50,000 addresses cost a host.

    tests/bench/guesses.py --palisade target/release/palisade [--rounds 3] [--rate 20000]
        [--sources 50000] [--dir target]

Each address guesses twice and is rejected twice, so none is blocked, and all are counted. tcpreplay
sends the registrations and responses into one end of a veth pair; a running host captures on the
other end (`veth.py`). Prints the processor time of the host's processes from the first packet until a
second after the last, the processor time of an idle host over the same period, and the peak growth
of its memory. Each round starts a new host. Needs root and `apt-get install tcpreplay`. Prints one
JSON object.
"""
import argparse
import json
import shutil
import socket
import statistics
import struct
import tempfile
import time
from pathlib import Path

from failover import WAIT, Cluster, family, processor_seconds, until
from veth import HERE, PORT, THERE, Wire, counts, enter_own_network, settled

GUESSES = 2
VICTIM = "192.0.2.10"


def frame(source, target, text):
    """A UDP packet between two SIP ports."""
    payload = text.encode()
    udp = struct.pack("!4H", 5060, 5060, 8 + len(payload), 0)
    ip = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 28 + len(payload), 0, 0, 64, 17, 0, socket.inet_aton(source), socket.inet_aton(target))
    return b"\2\0\0\0\0\1\2\0\0\0\0\2\x08\0" + ip + udp + payload


def write_capture(path, sources):
    with open(path, "wb") as file:
        file.write(struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65_535, 1))
        for number in range(sources * GUESSES):
            source = socket.inet_ntoa(struct.pack("!I", 0x14000000 + number % sources * 7))
            common = (
                f"Via: SIP/2.0/UDP {source}:5060;branch=z9hG4bK{number:08x}\r\nFrom: <sip:1001@{VICTIM}>;tag=a{number}\r\n"
                f"To: <sip:1001@{VICTIM}>%s\r\nCall-ID: {number}@{source}\r\nCSeq: 2 REGISTER\r\n"
            )
            guess = f'Authorization: Digest username="1001", realm="pbx", nonce="n{number:08x}", uri="sip:{VICTIM}", response="{number:032x}"'
            request = f"REGISTER sip:{VICTIM} SIP/2.0\r\n{common % ''}Contact: <sip:1001@{source}>\r\nUser-Agent: Phone 1.0\r\n{guess}\r\nContent-Length: 0\r\n\r\n"
            answer = f'SIP/2.0 401 Unauthorized\r\n{common % f";tag=r{number}"}WWW-Authenticate: Digest realm="pbx", nonce="m{number:08x}"\r\nContent-Length: 0\r\n\r\n'
            file.writelines(struct.pack("<IIII", 0, 0, len(sent), len(sent)) + sent for sent in (frame(source, VICTIM, request), frame(VICTIM, source, answer)))


def memory(process, field):
    texts = [Path(f"/proc/{member}/status").read_text() for member in family(process.pid)]
    return sum(int(text.split(field)[1].split()[0]) for text in texts) / 1_024


def threads(process):
    """Processor seconds by thread name."""
    sums = {}
    for task in [task for member in family(process.pid) for task in Path(f"/proc/{member}/task").iterdir()]:
        name = (task / "comm").read_text().strip()
        sums[name] = sums.get(name, 0) + int((task / "schedstat").read_text().split()[0]) / 1e9
    return sums


def measure(arguments, folder, wire, capture):
    cluster = Cluster(arguments.palisade, folder, 1, PORT)
    try:
        cluster.kill(1)
        configuration = cluster.folders[1] / "palisade.toml"
        configuration.write_text(configuration.read_text().replace("[sensor]\ndevices = []", f'[sensor]\ndevices = ["{HERE}"]'))
        cluster.start(1)
        until("the host responds", lambda: cluster.ask(1, "GET", "/hosts"), WAIT, pause=0.01)
        settled(cluster)
        process = cluster.processes[1]
        seconds = arguments.sources * GUESSES * 2 / arguments.rate + 1
        used = processor_seconds(process)
        time.sleep(seconds)
        idle = processor_seconds(process) - used
        before = counts(cluster)
        held = memory(process, "VmRSS:")
        used = processor_seconds(process)
        by_thread = threads(process)
        for member in family(process.pid):
            Path(f"/proc/{member}/clear_refs").write_text("5")  # Resets the peak.
        wire.run("tcpreplay", "--quiet", "--preload-pcap", "--pps", str(arguments.rate), "--intf1", THERE, capture)
        time.sleep(1)
        used = processor_seconds(process) - used
        grown = memory(process, "VmHWM:") - held
        spent = {name: round(seconds - by_thread.get(name, 0), 2) for name, seconds in threads(process).items()}
        after = settled(cluster)
        return {"processor_seconds": used, "idle_seconds": idle, "grown_mib": grown, "taken": after[0] - before[0], "lost": after[1] - before[1], "threads": {name: seconds for name, seconds in spent.items() if 0.01 < seconds}}
    finally:
        cluster.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--sources", type=int, default=50_000)
    parser.add_argument("--rate", type=int, default=20_000, help="packets per second, responses included")
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    enter_own_network()
    folder = Path(tempfile.mkdtemp(prefix="bench-guesses-", dir=arguments.dir)).resolve()
    wire = Wire()
    try:
        capture = str(folder / "guesses.pcap")
        write_capture(capture, arguments.sources)
        rounds = [measure(arguments, folder / str(number), wire, capture) for number in range(arguments.rounds)]
        last = [each.pop("threads") for each in rounds][-1]
        medians = {name: round(statistics.median(each[name] for each in rounds), 2) for name in rounds[0]}
        print(json.dumps({"bench": "guesses", "sources": arguments.sources, "guesses": arguments.sources * GUESSES, "rounds": len(rounds)} | medians | {"threads_of_last": last}))
    finally:
        wire.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
