#!/usr/bin/env python3
"""Measures the start of a virtual server beside a bare `lxc-start`.

    tests/bench/start.py --palisade target/release/palisade [--rounds 21] [--dir target]

Needs root. One host runs in namespaces of its own. `palisade server start` and `lxc-start` start the same
root with the same configuration, in turns. Each is timed from its command to the first answer of the
registrar inside; the time until the command returns is given too. Prints JSON.
"""

import argparse
import json
import os
import random
import re
import shutil
import subprocess
import time
from pathlib import Path
from statistics import median

from failover import WAIT, fail, until
from replication import ADDRESS, INSIDE, Hosts, alone, first_answer, run

# Seconds before each start: the kernel removes the last container's network in the background. They
# vary, so that the rounds do not keep step with a timer of the host.
REST = (0.5, 1.0)
START_LIMIT = 15


def started(command):
    """Seconds until the registrar answers, and until the command has returned as well."""
    time.sleep(random.uniform(*REST))
    begun = time.monotonic()
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    first_answer(START_LIMIT)
    answered = time.monotonic() - begun
    if process.wait():
        fail(f"{command[0]} has failed")
    return answered, time.monotonic() - begun


def prepare_bare(hosts):
    """Provides, once, what the server's configuration names. Returns LXC's options for it."""
    (server,) = (hosts.folders[1] / "data-engines/servers").iterdir()
    config = (server / "config").read_text()
    settings = dict(re.findall(r"^lxc\.(\S+) = (.*)$", config, re.MULTILINE))
    folder = Path(settings["console.logfile"]).parent
    rootfs = Path("/run/bare")
    run("mount", "--no-mtab", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    folder.mkdir(parents=True)
    rootfs.mkdir()
    shutil.copy(server / "seccomp", folder)
    # The bare container's port gets no filter.
    config = re.sub(r"^lxc\.net\.\d+\.script\.up = .*\n", "", config, flags=re.MULTILINE)
    (folder / "config").write_text(config.replace(settings["rootfs.path"], f"dir:{rootfs}"))
    run("mount", "--bind", "-o", "nodev", next((hosts.pool(1) / "palisade/volumes").iterdir()) / "rootfs", rootfs)
    # LXC looks for the bridge in /sys, which still shows the machine's network.
    run("mount", "--mkdir", "--rbind", "/sys/fs/cgroup", "/run/cgroup")
    run("umount", "--lazy", "/sys")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    run("mount", "--rbind", "/run/cgroup", "/sys/fs/cgroup")
    subprocess.run(["mount", "-t", "securityfs", "securityfs", "/sys/kernel/security"], capture_output=True, check=False)
    # With these, LXC wants the range of ids in /etc/subuid.
    for helper in filter(None, map(shutil.which, ["newuidmap", "newgidmap"])):
        run("mount", "--bind", "/dev/null", helper)
    # Neither side waits for ARP, or for the carrier of a bridge without ports.
    bridge = settings["net.0.link"]
    run("ip", "link", "add", "uplink", "up", "master", bridge, "type", "veth", "peer", "name", "switch")
    run("ip", "link", "set", "switch", "up")
    run("ip", "neighbour", "replace", ADDRESS, "lladdr", settings["net.0.hwaddr"], "dev", bridge, "nud", "permanent")
    return ["--lxcpath", folder.parent, "--name", folder.name]


def measure(hosts, rounds):
    hosts.palisade("storage init --loop 1G")
    hosts.palisade("network add LAN 10.9.0.0/24")
    hosts.palisade("server add pbx --template registrar")
    hosts.palisade("server stop pbx")
    container = prepare_bare(hosts)
    monitor = Path("/run/monitor")
    ours = []
    theirs = []
    for _ in range(rounds):
        ours.append(started([hosts.program, "server", "start", "pbx", "--config", hosts.folders[1] / "palisade.toml"]))
        hosts.palisade("server stop pbx")
        try:
            theirs.append(started(["lxc-start", *container, "--daemon", "--pidfile", monitor, "--", "/sbin/init"]))
        finally:
            subprocess.run(["lxc-stop", *container, "--kill"], check=False)
        until("the bare container has ended", lambda: not monitor.exists(), WAIT)
    (ours, our_return) = map(median, zip(*ours))
    (theirs, their_return) = map(median, zip(*theirs))
    return {
        "seconds": {"palisade": ours, "lxc_start": theirs},
        "times_lxc_start": ours / theirs,
        "seconds_until_returned": {"palisade": our_return, "lxc_start": their_return},
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--rounds", type=int, default=21)
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        return print(json.dumps(alone(options.dir), indent=1))
    run("ip", "link", "set", "lo", "up")
    hosts = Hosts(options.palisade.resolve(), Path(os.environ[INSIDE]) / "hosts", 1)
    try:
        hosts.leader()
        print(json.dumps(measure(hosts, options.rounds)))
    finally:
        hosts.end()


if __name__ == "__main__":
    main()
