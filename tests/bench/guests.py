#!/usr/bin/env python3
"""Measures a further server from an image, a command in it, and a snapshot, beside LXD.

    tests/bench/guests.py --palisade target/release/palisade --guest LAYOUT [--mib 541] [--rounds 11] [--dir target]

Needs root, and the packages lxd and lxd-client. One host and one daemon of LXD run in namespaces of their
own, each with a pool of btrfs in a loop file and a bridge. Both get the same image: the root of the
guest, filled up with random data. Their commands run in turns, and swap their order in every round. A
further server is timed until its command returns, when its first process runs. Prints JSON, with medians.
"""

import argparse
import json
import os
import subprocess
import time
from pathlib import Path
from statistics import median

from failover import WAIT, until
from replication import INSIDE, Hosts, alone, run, timed

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcH"
# Seconds for the boot of the first servers, and before each timed command.
BOOT = 20
REST = 0.5


def pack(layout, folder, mib):
    """Writes the image in LXD's form, which Palisade reads too."""

    def blob(descriptor):
        return layout / "blobs" / descriptor["digest"].replace(":", "/")

    root = folder / "image/rootfs"
    root.mkdir(parents=True)
    manifest = json.loads(blob(json.loads((layout / "index.json").read_text())["manifests"][0]).read_text())
    for layer in manifest["layers"]:
        run("tar", "--numeric-owner", "-xf", blob(layer), "-C", root)
    with open(root / "filler", "wb") as filler:
        filler.writelines(os.urandom(1 << 20) for _ in range(mib - int(run("du", "-sm", root).split()[0])))
    (root.parent / "metadata.yaml").write_text(f"architecture: {os.uname().machine}\ncreation_date: 1\n")
    run("tar", "--numeric-owner", "-cf", folder / "image.tar", "-C", root.parent, "metadata.yaml", "rootfs")
    return folder / "image.tar"


def lxc(line):
    return run("lxc", *line.split())


def start_lxd(folder):
    # LXD looks for its bridge in /sys, which still shows the machine's network.
    run("mount", "--mkdir", "--rbind", "/sys/fs/cgroup", folder / "cgroup")
    run("umount", "--lazy", "/sys")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    run("mount", "--rbind", folder / "cgroup", "/sys/fs/cgroup")
    run("umount", "--lazy", folder / "cgroup")
    os.environ.update(LXD_DIR=str(folder / "lxd"), LXD_CONF=str(folder / "client"))
    with open(folder / "lxd.log", "w") as log:
        return subprocess.Popen(["lxd"], stdout=log, stderr=log)


def prepare_lxd(image):
    run("lxd", "waitready", f"--timeout={WAIT}")
    run("ip", "link", "add", "br-lxd", "up", "type", "bridge")
    for line in [
        "config set images.auto_update_interval 0",
        "storage create pool btrfs size=4GiB",
        "profile device add default root disk path=/ pool=pool",
        "profile device add default eth0 nic nictype=bridged parent=br-lxd",
        f"image import {image} --alias pbx",
        "launch pbx first",
    ]:
        lxc(line)


def end_lxd(lxd):
    subprocess.run(["lxc", "stop", "--all", "--force"], stdout=subprocess.DEVNULL, check=False)
    lxd.terminate()
    until("LXD has ended", lambda: lxd.poll() is not None, WAIT)


def alternate(rounds, sides, peer="lxd"):
    """Runs the sides alternately. Each is a command that takes the round's number, and a command
    that undoes it.
    """
    seconds = {name: [] for name in sides}
    for number in range(rounds):
        for name in sorted(sides, reverse=number % 2 == 1):
            work, undo = sides[name]
            time.sleep(REST)
            seconds[name].append(timed(lambda work=work, number=number: work(number)))
            undo()
    ours = median(seconds["palisade"])
    theirs = median(seconds[peer])
    return {"palisade": ours, peer: theirs, f"times_{peer}": ours / theirs}


def used_mib(hosts):
    hosts.settle()
    pool = os.statvfs(hosts.pool(1))
    return (pool.f_blocks - pool.f_bfree) * pool.f_frsize / (1 << 20)


def measure(hosts, folder, image, rounds):
    (folder / "key").write_text(KEY)
    create = f"--image pbx --ssh-key {folder / 'key'} --grace 0"
    for line in ["storage init --loop 4G", "network add LAN 10.9.0.0/24", f"image add pbx {image}"]:
        hosts.palisade(line)
    sizes = []
    for number in range(rounds):
        before = used_mib(hosts)
        hosts.palisade(f"server add stopped{number} {create} --no-start")
        sizes.append(used_mib(hosts) - before)
    figures = {"mib_of_a_further_server": median(sizes)}
    hosts.palisade(f"server add first {create}")
    prepare_lxd(image)
    time.sleep(BOOT)

    def delete():
        hosts.palisade("server remove further --purge")
        hosts.settle()

    def execute(_):
        run(hosts.program, "server", "exec", "first", "--config", hosts.folders[1] / "palisade.toml", "--", "true")

    def nothing():
        pass

    works = {
        "further_server": {
            "palisade": (lambda _: hosts.palisade(f"server add further {create}"), delete),
            "lxd": (lambda _: lxc("launch pbx further"), lambda: lxc("delete --force further")),
        },
        "exec": {"palisade": (execute, nothing), "lxd": (lambda _: lxc("exec first -- true"), nothing)},
        "snapshot": {
            "palisade": (lambda number: hosts.palisade(f"server snapshot first s{number}"), nothing),
            "lxd": (lambda number: lxc(f"snapshot first s{number}"), nothing),
        },
    }
    return figures | {name: alternate(rounds, sides) for name, sides in works.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--guest", type=Path, required=True)
    parser.add_argument("--mib", type=int, default=541)
    parser.add_argument("--rounds", type=int, default=11)
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        return print(json.dumps(alone(options.dir), indent=1))
    run("ip", "link", "set", "lo", "up")
    folder = Path(os.environ[INSIDE])
    folder.chmod(0o755)
    image = pack(options.guest, folder, options.mib)
    lxd = start_lxd(folder)
    hosts = Hosts(options.palisade.resolve(), folder / "hosts", 1)
    try:
        hosts.leader()
        print(json.dumps(measure(hosts, folder, image, options.rounds)))
    finally:
        hosts.end()
        end_lxd(lxd)


if __name__ == "__main__":
    main()
