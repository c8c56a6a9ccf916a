#!/usr/bin/env python3
"""Follows docs/start.md word by word on bare Debian systems, and plays what can go wrong in `palisade setup` and with disks."""

import argparse
import os
import signal
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from disks import Disks
from lab import Host, Lab
from mishaps import Mishaps
from outside import Services
from reader import MOST_COMMANDS, Reader

# The stories, each with its number of hosts.
STORIES = {"tutorial": 3, "mishaps": 1, "disks": 3}


def play(story: str, suite: str, options: argparse.Namespace) -> int:
    with ExitStack() as cleanup:
        lab = Lab(cleanup, suite)
        services = Services(lab)
        model = lab.install_debian()
        services.introduce(model)
        model.put(*options.dist.glob("*.deb"))
        hosts = [Host(lab, number + 1, model) for number in range(STORIES[story])]
        for host in hosts:
            host.switch_on()
        players = {"tutorial": lambda: Reader(lab, services, hosts, options.pictures), "mishaps": lambda: Mishaps(lab, services, *hosts),
                   "disks": lambda: Disks(lab, model, hosts)}
        player = players[story]()
        for step in player.STEPS:
            started = time.monotonic()
            try:
                step(player)
            except (Exception, SystemExit):
                for host in filter(lambda host: host.init, hosts):
                    print(f"--- {host.name}\n{host.says('set +e; journalctl -n 30; ip -brief address; palisade tasks; palisade readiness')}")
                raise
            print(f"{suite} {story}: {step.__name__} ... ok, {time.monotonic() - started:.0f} s", flush=True)
        return len(player.STEPS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dist", type=Path, required=True, help="what `make deb` wrote")
    parser.add_argument("--suite", action="append", choices=MOST_COMMANDS, help="Debian's release (default: both)")
    parser.add_argument("--story", action="append", choices=STORIES, help="(default: all)")
    parser.add_argument("--pictures", action="store_true", help="also write the tutorial's pictures")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("it needs root, for namespaces, control groups and loop devices")
    if not list(options.dist.glob("palisade-host_*.deb")):
        parser.error(f"'{options.dist}' has no package palisade-host; `make deb` writes it to target/dist")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    passed = sum(play(story, suite, options) for suite in options.suite or MOST_COMMANDS for story in options.story or STORIES)
    print(f"{passed} passed, 0 failed")


if __name__ == "__main__":
    main()
