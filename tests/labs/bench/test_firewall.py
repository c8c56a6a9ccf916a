"""What a drop costs a frame, and how soon long lists are in the kernel."""

import re
import signal
import sys
import time
from datetime import datetime
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from labs.bench.hosts import COUNTRIES, launch_serve, lean_cluster
from labs.bench.programs import BUILT, HOST_TESTS, build, in_project
from labs.bench.recording import Benchmark
from labs.harness import GATEWAY, Host, Lab, run, wait

RULE_SETS = BUILT / "rule-sets"
FEED_PORT = 8000
ALLOW_FEED = f'[outside]\nallow = ["{GATEWAY}"]  # The feed is on the router.'
SECONDS_IN = {"s": 1, "ms": 1e-3, "µs": 1e-6}


@pytest.fixture(scope="module")
def drops() -> Path:
    """The program that sends the frames. A test of the firewall writes the rule sets that it compares."""
    RULE_SETS.mkdir(parents=True, exist_ok=True)
    in_project(f"PALISADE_RULE_SETS={RULE_SETS}", *HOST_TESTS, "--", "firewall::customers::a_thousand")
    return build("drops")


@pytest.mark.bench(name="drops", rounds=9)
@pytest.mark.needs(packages=["ethtool"])
@pytest.mark.minutes(10)
def test_xdp_and_nftables_drop_frames_beside_bare_rules(lab: Lab, bench: Benchmark, drops: Path):
    frames = lab.size(10_000, 300_000)
    output = in_project(f"PALISADE_RULE_SETS={RULE_SETS}", "unshare", "--net", drops, frames, bench.rounds)
    bench.record_output(output, "figure", "addresses")


def restart_as_after_a_reboot(host: Host) -> float:
    """Returns the time of the start. The new log says when the kernel has a list; asking the kernel would slow it."""
    host.signal("serve", signal.SIGKILL)
    host.run("nft", "flush", "ruleset")
    (host.folder / "serve.log").unlink()
    began = time.time()
    launch_serve(host, "--log", "info,palisade::runtime::firewall::worker=debug")
    return began


def await_line(host: Host, pattern: str) -> re.Match[str]:
    return wait(f"the log says `{pattern}`", lambda: re.search(pattern, (host.folder / "serve.log").read_text()))


@pytest.mark.bench(name="feeds", rounds=3)
@pytest.mark.minutes(1)
def test_a_country_and_a_long_feed_reach_the_kernel(lab: Lab, bench: Benchmark):
    count = lab.size(1_000, 1_000_000)
    addresses = [IPv4Address("20.0.0.1") + 2 * number for number in range(count)]
    (lab.folder / "feed.txt").write_text("".join(f"{address}\n" for address in addresses))
    lab.start("feed", sys.executable, "-m", "http.server", "--bind", GATEWAY, FEED_PORT, cwd=lab.folder)
    wait("the feed is served", lambda: run("ss", "-Hltn", f"sport = {FEED_PORT}"))
    feed_is_loaded = rf"(\S+Z) .*feed addresses loaded into nftables v4={count} "

    for _ in range(bench.rounds):
        cluster = lean_cluster(lab, firewall="devices = []", settings=f"{COUNTRIES}\n{ALLOW_FEED}")
        host = cluster.host
        restart_as_after_a_reboot(host)
        cluster.leader()
        host.palisade(f"settings geo deny {lab.size('LU', 'US')}")
        line = await_line(host, r"country networks loaded into nftables.* networks=([1-9]\d*) took=([\d.]+)(\S+)")
        bench.record({"networks": int(line[1]), "country_s": float(line[2]) * SECONDS_IN[line[3]]})
        host.palisade("settings geo off")

        host.palisade(f"feeds add million http://{GATEWAY}:{FEED_PORT}/feed.txt")
        await_line(host, feed_is_loaded)
        began = restart_as_after_a_reboot(host)
        loaded = datetime.fromisoformat(await_line(host, feed_is_loaded)[1])
        host.run("nft", f"get element inet palisade feeds4 {{ {addresses[-1]} }}")
        bench.record({"starts_s": loaded.timestamp() - began})
        host.power_off()
