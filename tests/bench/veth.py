#!/usr/bin/env python3
"""Measures how many SIP frames per second a host captures on a network device.

    tests/bench/veth.py --palisade target/release/palisade [--capture FILE]
        [--rates 100000,300000,...] [--seconds 10] [--messages 1000000] [--dir target]

A host (`palisade serve`, one sensor thread, no drops) in a network namespace captures on one end of
a veth pair. In another namespace, two tcpreplay processes send a generated capture into the other
end; one alone does not reach 500,000 frames per second. All share the machine's processors with the
kernel, which transmits and receives. Prints for each rate what was requested, what tcpreplay sent,
what the host counted, and what it reports as lost, as one JSON object per line. Needs root and
`apt-get install tcpreplay`.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from failover import WAIT, Cluster, processor_seconds, until

INSIDE = "PALISADE_VETH_INSIDE"
PORT = 25801
SENDERS = 2
HERE = "wire0"
THERE = "wire1"
RATES = "100000,300000,500000,600000"


def enter_own_network():
    """Starts this program again in a new network namespace, unless it is in one."""
    if INSIDE not in os.environ:
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--net", "--", sys.executable, *sys.argv])


class Wire:
    """A veth pair whose other end is in a separate namespace, which is deleted with its process."""

    def __init__(self):
        run("ip", "link", "set", "lo", "up")
        self.holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        # Until the process is in its own namespace, the other end would be created in this one.
        our_namespace = os.readlink("/proc/self/ns/net")
        until("the other namespace exists", lambda: os.readlink(f"/proc/{self.holder.pid}/ns/net") != our_namespace, WAIT, pause=0.01)
        pid = str(self.holder.pid)
        run("ip", "link", "add", HERE, "type", "veth", "peer", "name", THERE, "netns", pid)
        run("ip", "link", "set", HERE, "up")
        self.run("ip", "link", "set", THERE, "up")

    def start(self, *words):
        words = ["nsenter", "--target", str(self.holder.pid), "--net", "--", *words]
        return subprocess.Popen(words, stdout=subprocess.PIPE, text=True)

    def run(self, *words):
        return self.end_of(self.start(*words))

    @staticmethod
    def end_of(process):
        output, _ = process.communicate()
        if process.returncode != 0:
            sys.exit(f"veth: {process.args}: exit code {process.returncode}")
        return output

    def end(self):
        self.holder.kill()
        self.holder.wait()


def run(*words):
    subprocess.run(words, check=True)


def counts(cluster):
    """Packets that the host's sensor has read, and packets that the kernel dropped before that."""
    sensor = cluster.ask(1, "GET", "/hosts")[1]["items"][0]["sensor"]
    return sensor["packets"], sensor["dropped"]


def settled(cluster):
    """The counts once they no longer change, so that the kernel's buffer has been read."""
    last = None

    def same():
        nonlocal last
        time.sleep(0.5)
        before = last
        last = counts(cluster)
        return before == last

    until("the sensor has read all packets", same, WAIT, pause=0.01)
    return last


def measure(cluster, wire, arguments):
    for rate in map(int, arguments.rates.split(",")):
        before = settled(cluster)
        used = processor_seconds(cluster.processes[1])
        words = ["tcpreplay", "--quiet", "--preload-pcap", "--pps", str(rate // SENDERS), "--duration", str(arguments.seconds)]
        words += ["--loop", "0", "--intf1", THERE, arguments.capture]
        output = [wire.end_of(sender) for sender in [wire.start(*words) for _ in range(SENDERS)]]
        sent = sum(int(re.search(r"Actual: (\d+) packets", text)[1]) for text in output)
        seconds = max(float(re.search(r"sent in ([\d.]+) seconds", text)[1]) for text in output)
        after = settled(cluster)
        used = processor_seconds(cluster.processes[1]) - used
        taken = after[0] - before[0]
        lost = after[1] - before[1]
        line = {"bench": "sensors", "figure": "veth", "rate_asked": rate, "rate_sent": round(sent / seconds), "sent": sent}
        line |= {"taken": taken, "lost": lost, "lost_percent": round(100 * (sent - taken) / sent, 3)}
        print(json.dumps(line | {"processor_seconds": round(used, 2), "seconds": round(seconds, 2)}), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--capture", help="a pcap file; by default, a capture is generated")
    parser.add_argument("--messages", default="1000000", help="in a generated capture")
    parser.add_argument("--rates", default=RATES)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    enter_own_network()
    folder = Path(tempfile.mkdtemp(prefix="bench-veth-", dir=arguments.dir)).resolve()
    wire = Wire()
    cluster = None
    try:
        if arguments.capture is None:
            arguments.capture = str(folder / "traffic.pcap")
            words = ["bench", "traffic", "--messages", arguments.messages, "--out", arguments.capture]
            words += ["--truth", str(folder / "truth.tsv")]
            subprocess.run([arguments.palisade, *words], check=True, stdout=subprocess.DEVNULL)
        cluster = Cluster(arguments.palisade, folder / "one", 1, PORT)
        cluster.kill(1)
        configuration = cluster.folders[1] / "palisade.toml"
        text = configuration.read_text().replace("[sensor]\ndevices = []", f'[sensor]\ndevices = ["{HERE}"]')
        assert HERE in text, text
        configuration.write_text(text)
        cluster.start(1)
        until("the host responds", lambda: cluster.ask(1, "GET", "/hosts"), WAIT, pause=0.01)
        measure(cluster, wire, arguments)
    finally:
        if cluster:
            cluster.end()
        wire.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
