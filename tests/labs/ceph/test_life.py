"""The ordinary operations on a shared pool, and on a container in it.

They form one test, since its last steps look for what any earlier one has left in a log or in Ceph.
"""

import json
import re
import signal

import pytest

from labs.ceph.servers import LOCAL, PASSWORD, Server, add_container, once_settled, tasks
from labs.harness import Cluster, Host, Lab, wait
from labs.harness.ceph import POOL, Ceph

# What the doctor finds in the lab's Ceph, and the pattern of the command that it recommends.
REMEDIES = {
    "cannot lift a fence": r"ceph auth caps [^`\n]*'",
    "osd_heartbeat_grace is 20": r"ceph config set global \w+ \w+",
}
# The options of a move, and the host and pool to which it leads.
MOVES = [
    (f"--pool {LOCAL}", "h1", LOCAL),
    ("--pool shared", "h1", "shared"),
    (f"--to h2 --pool {LOCAL}", "h2", LOCAL),
    ("--to h1 --pool shared", "h1", "shared"),
]
MAKE_TREE = """
umask 022
mkdir -p "$1/bin" "$1/sbin" "$1/etc"
cd "$1"
cp /bin/busybox bin
for name in bin/sh bin/cat bin/true sbin/init; do ln -s /bin/busybox $name; done
echo root:x:0:0::/:/bin/sh >etc/passwd
echo 'root:*:1::::::' >etc/shadow
echo added >mark
"""


def findings_of_doctor(host: Host) -> str:
    rows = map(json.loads, host.attempt("doctor --format jsonl").stdout.splitlines())
    return "\n".join(row["detail"] for row in rows if "ceph" in row.values())


def set_up(host: Host, ceph: Ceph, subtests: pytest.Subtests) -> None:
    with subtests.test("a wrong key, a wrong pool and a second name are refused, and leave nothing"):
        line = ceph.init_line.replace("--name shared", "--name other")
        wrong = ceph.host.folder / "wrong.keyring"
        ceph.host.run("ceph-authtool", "--create-keyring", wrong, "--gen-key", "--name", "client.palisade")
        assert "cannot use the pool" in host.refusal(line.replace(str(ceph.keyring), str(wrong)))
        assert "cannot use the pool nowhere" in host.refusal(line.replace(f"--path {POOL}", "--path nowhere"))
        assert "already" in host.refusal(line)
        assert {path.name for path in (host.engines / "pools").iterdir()} == {LOCAL, "shared"}
    with subtests.test("the doctor's commands mend what it finds"):
        for finding, remedy in REMEDIES.items():
            findings = findings_of_doctor(host)
            assert finding in findings
            for command in set(re.findall(remedy, findings)):
                ceph.host.run("sh", "-c", f"{command} --conf {ceph.configuration}")
        assert [line for line in findings_of_doctor(host).splitlines() if "one disk only" not in line] == []
    # All further steps must work with the plain profile.
    ceph.run("ceph", "auth", "caps", "client.palisade", "mon", "profile rbd", "osd", f"profile rbd pool={POOL}")


def move(pbx: Server, options: str, host: str, pool: str) -> None:
    pbx.write(f"{host}-{pool}", is_synced=False)
    once_settled(pbx.cluster, f"server move pbx {options}")
    assert pbx.mark() == f"{host}-{pool}"
    assert pbx.host().name == host
    assert pbx.row()["pool"] == pool


def moves(cluster: Cluster, ceph: Ceph, pbx: Server, subtests: pytest.Subtests) -> None:
    for options, host, pool in MOVES:
        with subtests.test(f"`server move {options}` loses no write"):
            move(pbx, options, host, pool)
    with subtests.test("a move within the pool copies nothing, fences nobody and loses no write"):
        pbx.write("early", is_synced=False)
        once_settled(cluster, "server snapshot pbx early")
        fenced_before = set(ceph.blocklist())
        move(pbx, "--to h2", "h2", "shared")
        task = tasks(cluster.host, "move")[0]
        assert task["keeps_volume"]
        assert task["sync"] is None
        assert set(ceph.blocklist()) <= fenced_before
        pbx.await_release(cluster.hosts[0])
    with subtests.test("a snapshot has followed, and the server goes back to it"):
        once_settled(cluster, "server rollback pbx early --yes")
        assert pbx.mark() == "early"


def copies(lab: Lab, cluster: Cluster, ceph: Ceph, pbx: Server, subtests: pytest.Subtests) -> None:
    pbx.write("copied", is_synced=False)
    with subtests.test("a clone has the data, in an image of its own"):
        once_settled(cluster, "server clone pbx twin")
        twin = Server(cluster, "twin")
        assert twin.mark() == "copied"
        assert len(ceph.clients(twin.image)) == 1
    with subtests.test("a quota holds"):
        once_settled(cluster, "server set twin --disk 64M")
        overfill = "dd if=/dev/zero of=/big bs=1M count=100 2>&1 || true; rm /big"
        assert "quota exceeded" in Server(cluster, "twin").sh(overfill)
    with subtests.test("an export is imported"):
        archive = lab.folder / "pbx.tar.zst"
        once_settled(cluster, f"server export pbx --out {archive}")
        once_settled(cluster, f"server import {archive} --as imported --isolated --host h3 --pool shared")
        assert Server(cluster, "imported").mark() == "copied"
    with subtests.test("a server is made from an added image"):
        cluster.host.run("sh", "-ec", MAKE_TREE, "-", lab.folder / "tree")
        once_settled(cluster, f"image add small {lab.folder}/tree")
        options = "--image small --host h3 --pool shared --memory 64M --grace 1 --root-password-stdin"
        cluster.palisade(f"server add added {options}", PASSWORD)
        assert Server(cluster, "added").mark() == "added"


def backups(lab: Lab, cluster: Cluster, pbx: Server, subtests: pytest.Subtests) -> None:
    with subtests.test("a backup in restic is checked and restored"):
        once_settled(cluster, f"backup dataset add vault --host h2 --restic {lab.folder}/restic")
        once_settled(cluster, "backup job add nightly --dataset vault --servers pbx")
        cluster.when_free("backup job run nightly")
        once_settled(cluster, "backup check pbx")
        once_settled(cluster, "backup restore pbx --as restored --isolated")
        assert Server(cluster, "restored").mark() == "copied"
    with subtests.test("a backup in another host's local pool replaces the data"):
        once_settled(cluster, "backup dataset add near --host h3")
        once_settled(cluster, "backup job add hourly --dataset near --servers pbx")
        cluster.when_free("backup job run hourly")
        pbx.write("spoilt", is_synced=False)
        once_settled(cluster, "backup restore pbx --replace --yes")
        assert pbx.mark() == "copied"
        assert pbx.row()["pool"] == "shared"


def restarts(cluster: Cluster, pbx: Server, subtests: pytest.Subtests) -> None:
    once_settled(cluster, "server set pbx --failover manual  # The server must wait for its host.")
    host = pbx.host()
    with subtests.test("a server runs on through a restart of the engine service"):
        first_process = host.first_process("pbx")
        host.signal("engines", signal.SIGKILL)
        host.repair()
        pbx.write("restarted")
        cluster.when_free("server snapshot pbx restarted")
        assert host.first_process("pbx") == first_process
    with subtests.test("it comes back with its host after a power cut"):
        host.power_off()
        host.power_on()
        assert pbx.mark() == "restarted"
    with subtests.test("a shutdown loses no write"):
        pbx.write("unsynced", is_synced=False)
        host.signal("serve", signal.SIGKILL)
        host.run(host.program, "engines", "--directory", host.engines, "--stop-servers")
        host.power_off()
        host.power_on()
        assert pbx.mark() == "unsynced"


def secrecy(cluster: Cluster, ceph: Ceph, subtests: pytest.Subtests) -> None:
    [key] = re.findall(r"key = (\S+)", ceph.keyring.read_text())
    with subtests.test("the key is in no answer"):
        lines = ["log dump", "audit list", "storage list", "tasks --limit 200", "alerts"]
        assert [line for line in lines if key in cluster.palisade(f"{line} --format json")] == []
    for host in cluster.hosts:
        with subtests.test(f"the key is in no log of {host.name}, and only root reads its file"):
            files = [*host.folder.glob("*.log"), *host.data().rglob("*")]
            assert [file for file in files if file.is_file() and key.encode() in file.read_bytes()] == []
            assert (host.engines / "pools/shared/keyring").stat().st_mode & 0o077 == 0


def removal(cluster: Cluster, ceph: Ceph, pbx: Server, subtests: pytest.Subtests) -> None:
    def has_leftovers() -> bool:
        return bool(re.search("rbd_data|rbd_id|claims", ceph.run("rados", "--pool", POOL, "ls")))

    with subtests.test("a pool with a server stays"):
        assert re.search("pbx|server", pbx.host().refusal("storage remove shared"))
    with subtests.test("deleted servers leave nothing in Ceph"):
        for server in cluster.host.servers():
            once_settled(cluster, f"server remove {server['name']} --yes --purge")
        wait("images and claims go", lambda: not has_leftovers(), pause=2)
    with subtests.test("the pool is removed with its key"):
        for host in cluster.hosts:
            host.once_ready("storage remove shared")
            assert not (host.engines / "pools/shared").exists()


@pytest.mark.minutes(3)
def test_every_operation_keeps_the_data_and_leaves_nothing_behind(
    lab: Lab, cluster: Cluster, ceph: Ceph, subtests: pytest.Subtests
):
    set_up(cluster.host, ceph, subtests)
    pbx = add_container(cluster, "pbx")
    with subtests.test("readiness says that a failover loses nothing"):
        pbx.await_safety()
        forecasts = [server for host in cluster.host.read("/readiness")["hosts"] for server in host["servers"]]
        assert [forecast["loss_seconds"] for forecast in forecasts] == [0]
    moves(cluster, ceph, pbx, subtests)
    copies(lab, cluster, ceph, pbx, subtests)
    backups(lab, cluster, pbx, subtests)
    restarts(cluster, pbx, subtests)
    secrecy(cluster, ceph, subtests)
    removal(cluster, ceph, pbx, subtests)
