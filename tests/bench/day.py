#!/usr/bin/env python3
"""Measures the log of many servers at the defaults, and what its age costs a host.

    tests/bench/day.py --palisade target/release/palisade [--servers 1000] [--days 1] [--rounds 3] [--dir target]

Needs root. `palisade bench age` writes a log of so many days with copies, backups, attacks and people, and one that is
ten times as old. A host in a network namespace of its own folds each once, seals it and saves its state. It is then
killed and started without its checkpoint, as after an upgrade; it is asked for the audit log and for the past; and a
new host joins. Prints JSON, with medians.
"""

import argparse
import json
import os
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any

from failover import until
from replication import INSIDE, alone, run
from restart import CHECKPOINTS

TIMEOUT = 1800


def get(configuration: Path, path: str) -> Any:
    """A host's response, or None while it does not respond."""
    try:
        token = (configuration.parent / "data/local-token").read_text().strip()
        request = urllib.request.Request(f"http://127.0.0.1:7091/api/v1{path}", headers={"authorization": f"Bearer {token}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT) as answer:
            return json.load(answer)
    except OSError:
        return None


def seconds_until(what: str, holds: Callable[[], bool]) -> float:
    began = time.monotonic()
    until(what, holds, TIMEOUT, pause=0.01)
    return time.monotonic() - began


def serve(program: Path, configuration: Path) -> "subprocess.Popen[bytes]":
    return subprocess.Popen([program, "serve", "--config", configuration], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def seconds_until_serving(configuration: Path) -> float:
    return seconds_until("the host answers", lambda: bool((get(configuration, "/vps?per=1") or {}).get("total")))


def settle(program: Path, data: Path) -> None:
    """Waits until every chapter is sealed, and a state is saved at the end of the last."""
    last = [line for line in run(program, "log", "dump", "--data", data).splitlines() if "ChapterCut" in line]
    until("the chapters are sealed", (data / f"chapters/{len(last):08x}/seal").exists, TIMEOUT)
    until("the state is saved", (data / f"states/{len(last):08x}.state").exists, TIMEOUT)


def join(program: Path, configuration: Path, folder: Path) -> float:
    """The seconds until a new host has caught up with the cluster's state at the time of its join.
    """
    token = folder.with_suffix(".token")
    token.write_text(json.loads(run(program, "cluster", "token", "add", "--format", "json", "--config", configuration))["token"])
    run(program, "block", "20.255.9.9", "--config", configuration)
    run(program, "cluster", "join", "--token-file", token, "--via", "127.0.0.1:7090", "--name", "new", "--address", "127.0.0.1:7190",
        "--console-port", 7191, "--watch-only", "--data", folder)
    new = serve(program, folder / "palisade.toml")
    ask = [str(program), "blocks", "--config", str(folder / "palisade.toml")]
    try:
        return seconds_until("the new host has caught up", lambda: b"20.255.9.9" in subprocess.run(ask, capture_output=True, check=False).stdout)
    finally:
        new.kill()
        new.wait()


def measure(program: Path, folder: Path, servers: int, days: int, rounds: int) -> dict[str, float]:
    written = json.loads(run(program, "bench", "age", "--servers", servers, "--days", days, "--data", folder, "--format", "json"))
    configuration = Path(written["configuration"])
    data = configuration.parent / "data"
    host = serve(program, configuration)
    starts = []
    try:
        figures = {"entries_a_day": written["entries_of_the_day"], "fold_seconds": seconds_until_serving(configuration) / days}
        settle(program, data)
        for _ in range(rounds):
            host.kill()
            host.wait()
            shutil.rmtree(data / CHECKPOINTS)
            host = serve(program, configuration)
            starts.append(seconds_until_serving(configuration))
        middle = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - days * 43_200))
        figures["audit_seconds"] = seconds_until("the audit log is shown", lambda: get(configuration, "/audit") is not None)
        figures["past_seconds"] = seconds_until("the past is shown", lambda: get(configuration, f"/vps?per=1&at={middle}") is not None)
        history = f"/log?of=server:{get(configuration, '/vps?per=1')['items'][0]['name']}&routine=false&only_matching=true&per=200"
        figures["history_seconds"] = seconds_until("a history is shown", lambda: get(configuration, history) is not None)
        export = run(program, "audit", "export", "--data", data).splitlines()
        figures["record_bytes"] = max(len(line) for line in export if line.startswith('{"type":"record"'))
        figures["join_seconds"] = join(program, configuration, folder / "new")
    finally:
        host.kill()
        host.wait()
    # The first chapter has the set-up, and the last day is not sealed whole.
    chapters = sorted(data.glob("chapters/*/seal"))[1:]
    sealed_days = sum(int.from_bytes(seal.read_bytes()[92:100], "little") for seal in chapters) / figures["entries_a_day"]
    sizes = [(file.name, file.stat().st_size / sealed_days / 1e6) for seal in chapters for file in seal.parent.iterdir()]
    return figures | {"start_seconds": median(starts), "mib_in_90_days": 90 * sum(size for _, size in sizes) / 1.048576,
                      "mb_a_day_later": sum(size for name, size in sizes if name != "attack.zst")}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--servers", type=int, default=1000)
    parser.add_argument("--days", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        return print(json.dumps(alone(options.dir), indent=1))
    run("ip", "link", "set", "lo", "up")
    young, old = (measure(options.palisade.resolve(), Path(os.environ[INSIDE]) / f"days-{days}", options.servers, days, options.rounds)
                  for days in (options.days, 10 * options.days))
    ratios = {f"{name}_at_ten_times": old[f"{name}_seconds"] / young[f"{name}_seconds"] for name in ("start", "join")}
    return print(json.dumps(old | ratios))


if __name__ == "__main__":
    main()
