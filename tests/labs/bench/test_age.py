"""The log of many servers at the defaults, and what its age costs a host.

`palisade bench age` writes days of copies, backups, attacks and people. A host folds that log once, seals it and saves
its state. It is then started without its checkpoint, as after an upgrade, and a new host joins.
"""

import json
import shutil
import signal
import subprocess
import time
from pathlib import Path
from statistics import median

import pytest

from labs.bench.hosts import CHECKPOINTS, launch, launch_serve, seeded_host
from labs.bench.measuring import Stopwatch
from labs.bench.memory import MIB
from labs.bench.recording import Benchmark
from labs.harness import Host, Lab, run, wait

PATIENCE = 1800
DAY = 86_400
# Where a seal has the number of its chapter's entries.
ENTRIES_IN_SEAL = slice(92, 100)


def seconds_to_start(host: Host) -> float:
    watch = Stopwatch()
    launch_serve(host)
    wait("the host shows its servers", lambda: (host.get("/vps?per=1", PATIENCE) or {}).get("total"), PATIENCE, 0.01)
    return watch.seconds()


def seconds_to_read(host: Host, path: str) -> float:
    watch = Stopwatch()
    wait(f"the host answers GET {path}", lambda: host.get(path, PATIENCE), PATIENCE, 0.01)
    return watch.seconds()


def await_sealed(host: Host) -> None:
    lines = run(host.program, "log", "dump", "--data", host.data()).splitlines()
    last = sum("ChapterCut" in line for line in lines)
    wait("the chapters are sealed", (host.data() / f"chapters/{last:08x}/seal").exists, PATIENCE)
    wait("the state is saved", (host.data() / f"states/{last:08x}.state").exists, PATIENCE)


def seconds_to_join(host: Host) -> float:
    """Until a new host has the present. It runs on the same machine, since the seeded one listens only on loopback."""
    folder = host.folder / "new"
    token = host.palisade("cluster token add")
    host.palisade("block 20.255.9.9")
    places = ["--via", "127.0.0.1:7090", "--address", "127.0.0.1:7190", "--console-port", 7191]
    host.run(host.program, "cluster", "join", *places, "--name", "new", "--watch-only", "--data", folder, stdin=token)
    configuration = ["--config", folder / "palisade.toml"]
    ask = host.enter(host.program, "blocks", *configuration)

    def has_block() -> bool:
        return b"20.255.9.9" in subprocess.run(ask, capture_output=True, check=False).stdout

    watch = Stopwatch()
    launch(host, "new", host.program, "serve", *configuration)
    wait("the new host has caught up", has_block, PATIENCE, 0.01)
    return watch.seconds()


def sizes(data: Path, entries_a_day: int) -> dict[str, float]:
    # The first chapter has the set-up, and the last day is not sealed whole.
    seals = sorted(data.glob("chapters/*/seal"))[1:]
    days = sum(int.from_bytes(seal.read_bytes()[ENTRIES_IN_SEAL], "little") for seal in seals) / entries_a_day
    files = [file for seal in seals for file in seal.parent.iterdir()]
    all_bytes = sum(file.stat().st_size for file in files)
    lasting_bytes = sum(file.stat().st_size for file in files if file.name != "attack.zst")
    return {"mib_in_90_days": 90 * all_bytes / days / MIB, "mb_a_day_later": lasting_bytes / days / 1e6}


def measure(lab: Lab, days: int, rounds: int) -> dict[str, float]:
    options = ["--servers", lab.size(3, 1_000), "--days", days, "--data", lab.folder / f"days-{days}"]
    written = json.loads(run(lab.program, "bench", "age", *options, "--format", "json"))
    host = seeded_host(lab, Path(written["configuration"]))
    figures = {"fold_seconds": seconds_to_start(host) / days}
    await_sealed(host)

    starts = []
    for _ in range(rounds):
        host.signal("serve", signal.SIGKILL)
        shutil.rmtree(host.data() / CHECKPOINTS)
        starts.append(seconds_to_start(host))
    figures["start_seconds"] = median(starts)

    middle = time.strftime("%FT%TZ", time.gmtime(time.time() - days * DAY / 2))
    figures["audit_seconds"] = seconds_to_read(host, "/audit")
    figures["past_seconds"] = seconds_to_read(host, f"/vps?per=1&at={middle}")
    server = host.read("/vps?per=1")["items"][0]["name"]
    history = f"/log?of=server:{server}&routine=false&only_matching=true&per=200"
    figures["history_seconds"] = seconds_to_read(host, history)
    export = run(lab.program, "audit", "export", "--data", host.data()).splitlines()
    figures["record_bytes"] = max(len(line) for line in export if line.startswith('{"type":"record"'))
    figures["join_seconds"] = seconds_to_join(host)
    host.power_off()
    return figures | sizes(host.data(), written["entries_of_the_day"])


@pytest.mark.bench(name="replication-day", rounds=3)
@pytest.mark.minutes(3)
def test_a_host_has_the_log_of_one_day_and_then_that_of_ten(lab: Lab, bench: Benchmark):
    young = measure(lab, 1, bench.rounds)
    old = measure(lab, 10, bench.rounds)
    bench.record(old)
    for name in ("start", "join"):
        bench.record({f"{name}_at_ten_times": old[f"{name}_seconds"] / young[f"{name}_seconds"]})
