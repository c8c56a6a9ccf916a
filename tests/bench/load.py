#!/usr/bin/env python3
"""Measures how soon a host's kernel blocks a million feed addresses, and the largest country.

    tests/bench/load.py --palisade target/release/palisade [--rounds 3] [--addresses 1000000]
        [--country US] [--dir target]

One host in its own network namespace subscribes to a feed on a local server. For each `start_s`,
the process is killed and the nftables table deleted, as after a reboot. The time runs from the
start of the process until the kernel has the feed's last address, according to the host's log:
querying the kernel would slow it down. `country_s` is the time that the host reports for loading
all networks of the country. Needs root, nft, and the GeoIP database that `scripts/setup.sh build`
downloads. Prints one JSON object.
"""
import argparse
import http.server
import ipaddress
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from datetime import datetime
from pathlib import Path

from failover import WAIT, Cluster, fail, until

INSIDE = "PALISADE_LOAD_INSIDE"
PORT = 25901
FILES = 25990
FIRST = int(ipaddress.ip_address("20.0.0.1"))


def kernel_blocks(name, address):
    return subprocess.run(["nft", "get", "element", "inet", "palisade", name, "{", address, "}"], capture_output=True, check=False).returncode == 0


def seconds(duration):
    """Seconds of a duration in the host's log."""
    number, unit = re.fullmatch(r"([0-9.]+)(ms|µs|s)", duration).groups()
    return float(number) * {"s": 1, "ms": 1e-3, "µs": 1e-6}[unit]


class Files(http.server.BaseHTTPRequestHandler):
    text = b""

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", str(len(self.text)))
        self.end_headers()
        self.wfile.write(self.text)

    def log_message(self, *_):
        pass


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--addresses", type=int, default=1_000_000)
    parser.add_argument("--country", default="US")
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    if INSIDE not in os.environ:
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--net", "--", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    last = str(ipaddress.ip_address(FIRST + 2 * (arguments.addresses - 1)))
    Files.text = "".join(f"{ipaddress.ip_address(FIRST + 2 * at)}\n" for at in range(arguments.addresses)).encode()
    server = http.server.ThreadingHTTPServer(("127.0.0.1", FILES), Files)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    folder = Path(tempfile.mkdtemp(prefix="bench-load-", dir=arguments.dir)).resolve()
    cluster = Cluster(arguments.palisade, folder / "one", 1, PORT)
    config = cluster.folders[1] / "palisade.toml"
    palisade = lambda *words: subprocess.run([arguments.palisade, *words, "--config", config], check=True, stdout=subprocess.DEVNULL)
    try:
        cluster.kill(1)
        text = re.sub(r"\[firewall\]\nenabled = false", "[firewall]\ndevices = []", config.read_text())
        config.write_text(text + '\n[outside]\nallow = ["127.0.0.0/8"]\n')
        cluster.log_level = "info,palisade::runtime::firewall::worker=debug"
        cluster.start(1)
        cluster.leader()
        palisade("settings", "geo", "deny", arguments.country)
        blocked = re.compile(r"country networks loaded into nftables.* networks=([1-9][0-9]*) took=(\S+)")
        log = cluster.folders[1] / "log"
        networks, took = until("the country is blocked", lambda: blocked.search(log.read_text()), WAIT).groups()
        palisade("settings", "geo", "off")
        palisade("feeds", "add", "million", f"http://127.0.0.1:{FILES}/list.txt")
        loaded = re.compile(rf"(\S+)Z .*feed addresses loaded into nftables v4={arguments.addresses} ")
        until("the feed is blocked", lambda: loaded.search(log.read_text()), WAIT)
        starts = []
        for _ in range(arguments.rounds):
            cluster.kill(1)
            subprocess.run(["nft", "delete", "table", "inet", "palisade"], check=True)
            log.unlink()
            began = time.time()
            cluster.start(1)
            at = until("the feed is blocked again", lambda: loaded.search(log.read_text()), WAIT).group(1)
            starts.append(round(datetime.fromisoformat(at + "+00:00").timestamp() - began, 2))
            if not kernel_blocks("feeds4", last):
                fail(f"the kernel does not block {last}")
        line = {"bench": "load", "addresses": arguments.addresses, "start_s": statistics.median(starts), "starts_s": starts}
        country = {"country": arguments.country, "networks": int(networks), "country_s": seconds(took)}
        print(json.dumps(line | country), flush=True)
    finally:
        cluster.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
