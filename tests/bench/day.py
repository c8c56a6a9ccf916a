#!/usr/bin/env python3
"""Measures the log of many servers at the defaults, and a host's start with it.

    tests/bench/day.py --palisade target/release/palisade [--servers 1000] [--rounds 3] [--dir target]

Needs root. `palisade bench day` writes the log of one day. A host in a network namespace of its own seals it,
and is then killed and started again, with its checkpoint and without. A start from a checkpoint reads the
state, which does not grow with the days. Prints JSON, with medians.
"""

import argparse
import json
import os
import shutil
import subprocess
import time
import urllib.request
from pathlib import Path
from statistics import median

from failover import until
from replication import INSIDE, alone, run
from restart import CHECKPOINTS

# A checkpoint is due after a minute.
PATIENCE, CHECKPOINT_SECONDS = 600, 75


def start(program: Path, configuration: Path) -> tuple["subprocess.Popen[bytes]", float]:
    """A host, and the seconds until it has answered with all of its log."""

    def has_servers() -> bool:
        try:
            token = (configuration.parent / "data/local-token").read_text().strip()
            request = urllib.request.Request("http://127.0.0.1:7091/api/v1/vps?per=1", headers={"authorization": f"Bearer {token}"})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as answer:
                return bool(json.load(answer)["total"])
        except OSError:
            return False

    began = time.monotonic()
    host = subprocess.Popen([program, "serve", "--config", configuration], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    until("the host answers", has_servers, PATIENCE, pause=0.01)
    return host, time.monotonic() - began


def measure(program: Path, folder: Path, servers: int, rounds: int) -> dict[str, float]:
    written = json.loads(run(program, "bench", "day", "--servers", servers, "--data", folder / "day", "--format", "json"))
    configuration = Path(written["configuration"])
    data = configuration.parent / "data"
    chapter = data / "chapters/00000002"
    host, folds = start(program, configuration)
    starts = []
    try:
        until("the day's chapter is sealed", (chapter / "seal").exists, PATIENCE)
        time.sleep(CHECKPOINT_SECONDS)
        for turn in range(rounds + 1):
            host.kill()
            host.wait()
            if turn == rounds:
                shutil.rmtree(data / CHECKPOINTS)
            host, folds = start(program, configuration)
            starts.append(folds)
    finally:
        host.kill()
        host.wait()
    mib = sum(file.stat().st_size for file in chapter.iterdir()) / (1 << 20)
    return {"entries_a_day": written["entries_of_the_day"], "mib_in_90_days": 90 * mib,
            "start_seconds": median(starts[:-1]), "fold_seconds": folds}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--servers", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        return print(json.dumps(alone(options.dir), indent=1))
    run("ip", "link", "set", "lo", "up")
    return print(json.dumps(measure(options.palisade.resolve(), Path(os.environ[INSIDE]), options.servers, options.rounds)))


if __name__ == "__main__":
    main()
