#!/usr/bin/env python3
"""Tests Palisade on Debian 13 with cgroup v2, AppArmor, LXC 6 and OpenZFS, in an emulated machine. Needs root.

steps, which run in this order:
  stores, conformance  these tests of src/engines
  telephone            the reference guest on three hosts with OpenZFS: copies, moves, a bad neighbour in its VLAN
  guest                the packaged units; the reference guest is backed up and restored on btrfs and OpenZFS
  priorities           after `guest`: Palisade comes before busy guests, and a large job stalls no copy
  reboot               after `guest`: pools and servers come back
"""

import argparse
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

import debian13
import host
import machine
import suites

USUAL = ["stores", "conformance", "guest", "priorities", "reboot"]


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*", default=USUAL, metavar="STEP", help=f"default: {' '.join(USUAL)}")
    parser.add_argument("--palisade", type=Path, default=machine.SOURCE / "target/release/palisade", help="the program")
    parser.add_argument("--guest", type=Path, default=machine.SOURCE / "target/tools/reference-guest", help="its image")
    parser.add_argument("--hosts", type=Path, help="the test program `hosts`, if it is built already")
    parser.add_argument("--only", action="append", default=[], metavar="WORD", help="only tests with this word")
    parser.add_argument("--keep", action="store_true", help="keep the machine running afterwards, until Ctrl-C")
    parser.add_argument("--attach", action="store_true", help="use the machine that --keep keeps")
    parser.add_argument("--sh", metavar="SCRIPT", help="only run this in the machine that --keep keeps")
    return parser.parse_args()


def check_system() -> None:
    """Prints the versions, and fails unless the machine is what the test stands for."""
    print(debian13.sh("""
        [ "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs ]
        grep -q lxc /sys/kernel/security/apparmor/profiles
        modprobe zfs
        echo "Linux $(uname -r), OpenZFS $(cat /sys/module/zfs/version), LXC $(lxc-start --version), $(btrfs --version | sed 1q)"
    """), flush=True)


def main() -> int:
    arguments = options()
    if arguments.sh:
        code, output = debian13.attempt(arguments.sh, way="visitor")
        print(output, end="")
        return code
    steps: dict[str, Callable[[], None]] = {
        "stores": lambda: suites.engines("stores", arguments.only),
        "conformance": lambda: suites.engines("conformance", arguments.only),
        "telephone": lambda: suites.telephone(arguments.palisade, arguments.guest, arguments.hosts, arguments.only),
        "guest": lambda: host.guest(arguments.palisade, arguments.guest),
        "priorities": host.priorities,
        "reboot": host.reboot,
    }
    for name in set(arguments.steps) - set(steps):
        sys.exit(f"'{name}' is not a step; use {', '.join(steps)}")
    for name in {"priorities", "reboot"} & set(arguments.steps):
        if "guest" not in arguments.steps and not arguments.attach:
            sys.exit(f"the step {name} needs the host of the step guest; name both")
    subprocess.run([machine.HERE / "build.sh", machine.BUILT], check=True)
    # Three hosts and a working telephone system fill one emulated processor. But with two, QEMU 7.2 can crash
    # a kernel that patches its own code, so no other step gets them.
    processors = 2 if "telephone" in arguments.steps else 1
    with nullcontext() if arguments.attach else debian13.booted(processors):
        results = [debian13.MACHINE.has_passed("system", check_system)]
        results += [debian13.MACHINE.has_passed(name, step) for name, step in steps.items() if name in arguments.steps]
        if arguments.keep:
            print("the machine runs on; use --attach or --sh, and end it with Ctrl-C", flush=True)
            signal.pause()
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
