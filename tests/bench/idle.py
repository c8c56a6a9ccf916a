#!/usr/bin/env python3
"""Measures what an idle host takes: memory, disk and processor time.

    tests/bench/idle.py --palisade target/release/palisade [--countries FILE] [--seconds 20]

One new host captures on a veth device, drops there with nftables and XDP, and has the database of
countries if one is named (`make setup` fetches one). Memory is given for all of its
processes, in MiB: `resident` counts each page once, and `rss_sum` counts the program once for each
process, as a sum over `ps` does. Needs root. Prints one JSON object.
"""
import argparse
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from failover import WAIT, Cluster, family, processor_seconds, until
from veth import HERE, PORT, Wire, enter_own_network

MIB = 1 << 20


def resident(processes):
    """MiB of pages that these processes have in memory; a page that several have counts once."""
    private = 0
    shared = set()
    size = os.sysconf("SC_PAGE_SIZE")
    for process in processes:
        with open(f"/proc/{process}/pagemap", "rb", buffering=0) as pages:
            for mapping in re.split(r"\n(?=[0-9a-f]+-)", Path(f"/proc/{process}/smaps").read_text()):
                first, last = (int(address, 16) // size for address in mapping.split()[0].split("-"))
                if " /" not in mapping.partition("\n")[0]:
                    private += kilobytes(mapping, "Rss:") * 1_024
                    continue
                pages.seek(first * 8)
                entries = memoryview(pages.read((last - first) * 8)).cast("Q")
                # Bit 63: the page is there; the lowest 55 bits: its frame.
                shared.update(entry % (1 << 55) for entry in entries if entry >> 63)
    return (private + len(shared) * size) / MIB


def kilobytes(text, field):
    return int(text.split("\n" + field)[1].split()[0])


def rss(process):
    return kilobytes(Path(f"/proc/{process}/status").read_text(), "VmRSS:") * 1_024 / MIB


def measure(arguments, folder):
    cluster = Cluster(arguments.palisade, folder, 1, PORT)
    try:
        cluster.kill(1)
        configuration = cluster.folders[1] / "palisade.toml"
        text = re.sub(r"devices = \[\]|enabled = false", f'devices = ["{HERE}"]', configuration.read_text())
        countries = f'\n[geo]\ndatabase = "{Path(arguments.countries).resolve()}"\n' if arguments.countries else ""
        configuration.write_text(text + countries)
        cluster.start(1)
        status = lambda: json.dumps(cluster.ask(1, "GET", "/cluster"))
        until("the host drops with XDP", lambda: f"fast path: native on {HERE}" in status(), WAIT, pause=0.1)
        time.sleep(arguments.seconds / 2)
        used = processor_seconds(cluster.processes[1])
        time.sleep(arguments.seconds / 2)
        used = processor_seconds(cluster.processes[1]) - used
        processes = family(cluster.processes[1].pid)
        disk = subprocess.run(["du", "-s", "--block-size=1", cluster.folders[1]], check=True, capture_output=True).stdout
        return {
            "resident_mib": round(resident(processes), 1),
            "rss_sum_mib": round(sum(map(rss, processes)), 1),
            "rss_mib": {Path(f"/proc/{process}/comm").read_text().strip(): round(rss(process), 1) for process in processes},
            "program_mib": round(os.path.getsize(arguments.palisade) / MIB, 1),
            "disk_mib": round(int(disk.split()[0]) / MIB, 1),
            "percent_of_a_core": round(used / arguments.seconds * 200, 2),
        }
    finally:
        cluster.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--countries", help="a database of countries")
    parser.add_argument("--seconds", type=int, default=20, help="how long the host idles")
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    enter_own_network()
    folder = Path(tempfile.mkdtemp(prefix="bench-idle-", dir=arguments.dir)).resolve()
    wire = Wire()
    try:
        print(json.dumps({"bench": "idle"} | measure(arguments, folder / "host")))
    finally:
        wire.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
