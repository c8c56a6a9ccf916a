"""The start of a container beside a bare `lxc-start`, and other commands beside LXD."""

import os
import re
import shutil
import subprocess
import time
from itertools import count
from pathlib import Path
from statistics import median

import pytest

from labs.bench import lxd
from labs.bench.hosts import seen_from_outside, show_own_devices, succeeds
from labs.bench.measuring import Stopwatch, await_first_answer, in_turns, timed
from labs.bench.memory import MIB
from labs.bench.recording import Benchmark
from labs.bench.servers import await_rest, pool_of, volume_of
from labs.harness import Cluster, Host, Lab, wait
from labs.harness.switch import ip

BARE_ROOT = "/run/bare"
BARE_PID = "/run/monitor"


def prepare_bare(host: Host, server: str, address: str) -> list[object]:
    """Provides what the configuration of a stopped server names. Returns LXC's options for that container."""
    [original] = (host.engines / "servers").iterdir()
    config = (original / "config").read_text()
    settings = dict(re.findall(r"^lxc\.(\S+) = (.*)$", config, re.MULTILINE))
    folder = Path(settings["console.logfile"]).parent
    host.run("mount", "--no-mtab", "--types", "tmpfs", "--options", "mode=755", "tmpfs", "/run")
    host.run("mkdir", "--parents", folder, BARE_ROOT)
    host.run("cp", original / "seccomp", folder)
    # The port of the bare container gets no filter.
    config = re.sub(r"^lxc\.net\.\d+\.script\.up = .*\n", "", config, flags=re.MULTILINE)
    seen_from_outside(host, folder / "config").write_text(config.replace(settings["rootfs.path"], f"dir:{BARE_ROOT}"))
    host.run("mount", "--bind", "--options", "nodev", volume_of(host, server) / "rootfs", BARE_ROOT)
    show_own_devices(host)
    # With these, LXC wants the range of ids in /etc/subuid.
    for helper in filter(None, map(shutil.which, ["newuidmap", "newgidmap"])):
        host.run("mount", "--bind", "/dev/null", helper)
    # Neither side waits for ARP.
    ip(f"neighbour replace {address} lladdr {settings['net.0.hwaddr']} dev switch nud permanent")
    return ["--lxcpath", folder.parent, "--name", folder.name]


@pytest.mark.bench(name="start", rounds=21, peers=["lxc"])
@pytest.mark.minutes(1)
def test_palisade_and_lxc_start_the_same_root_until_its_registrar_answers(lab: Lab, bench: Benchmark):
    cluster = lab.cluster(hosts=1)
    host = cluster.host
    address = cluster.add_server("pbx")
    host.palisade("server stop pbx")
    container = prepare_bare(host, "pbx", address)

    def seconds_to_answer(*words: object) -> float:
        # The kernel still removes the last container's network. The pause varies, to miss the beat of any timer.
        time.sleep(lab.random.uniform(0.5, 1))
        watch = Stopwatch()
        command = subprocess.Popen(host.enter(*words), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        await_first_answer(address)
        seconds = watch.seconds()
        assert command.wait() == 0
        return seconds

    ours = []
    theirs = []
    for _ in range(bench.rounds):
        ours.append(seconds_to_answer(host.program, "server", "start", "pbx", "--config", host.configuration))
        host.palisade("server stop pbx")
        try:
            theirs.append(
                seconds_to_answer("lxc-start", *container, "--daemon", "--pidfile", BARE_PID, "--", "/sbin/init")
            )
        finally:
            succeeds(host, "lxc-stop", *container, "--kill")
        wait("the bare container ends", lambda: not seen_from_outside(host, BARE_PID).exists())
    bench.record({"palisade": median(ours), "lxc_start": median(theirs)}, "seconds")
    bench.record({"times_lxc_start": median(ours) / median(theirs)})


def used_mib(cluster: Cluster) -> float:
    await_rest(cluster)
    pool = os.statvfs(seen_from_outside(cluster.host, pool_of(cluster.host)))
    return (pool.f_blocks - pool.f_bfree) * pool.f_frsize / MIB


@pytest.mark.bench(name="guests", rounds=7, peers=["lxd"])
@pytest.mark.needs(packages=lxd.PACKAGES)
@pytest.mark.minutes(2)
def test_palisade_and_lxd_add_a_server_run_a_command_and_take_a_snapshot(lab: Lab, bench: Benchmark):
    image = lxd.pack_image(lab.folder, lab.size(0, 541))
    cluster = lab.cluster(hosts=1)
    host = cluster.host
    host.palisade(f"image add pbx {image}")
    options = lxd.options_for_image(lab, "pbx")
    for number in range(bench.rounds):
        before = used_mib(cluster)
        host.palisade(f"server add stopped{number} {options} --no-start")
        bench.record({"mib_of_a_further_server": used_mib(cluster) - before})
    host.palisade(f"server add first {options}")
    peer = lxd.Lxd(lab, host, image)

    # Both commands return when the first process runs.
    def add() -> float:
        seconds = timed(host.palisade, f"server add further {options}")
        host.palisade("server remove further --purge")
        await_rest(cluster)
        return seconds

    def launch() -> float:
        seconds = timed(peer.lxc, "launch pbx further")
        peer.lxc("delete --force further")
        return seconds

    numbers = count()
    commands = {
        "further_server": (add, launch),
        "exec": (
            lambda: timed(host.palisade, "server exec first -- true"),
            lambda: timed(peer.lxc, "exec first -- true"),
        ),
        "snapshot": (
            lambda: timed(host.palisade, f"server snapshot first s{next(numbers)}"),
            lambda: timed(peer.lxc, f"snapshot first s{next(numbers)}"),
        ),
    }
    for name, (ours, theirs) in commands.items():
        bench.record(in_turns(bench.rounds, "lxd", ours, theirs), name)
