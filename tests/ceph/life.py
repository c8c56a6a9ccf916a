"""Tests the ordinary operations on a container in a shared pool."""

import json
import re
import signal
import subprocess

from checks import expect
from rack import Failure, Host, wait
from room import LOCAL, PASSWORD, SMALL, Room, image_of
from storage import POOL


def share(lab: Room) -> None:
    with lab.that("a container is made in the shared pool"):
        lab.create("pbx", f"{SMALL} --pool shared", host="h3")
        lab.write("pbx", "older", is_synced=True)
    dead = lab.hosts[2]
    server = lab.server("pbx")
    clients = lab.ceph.clients(image_of(server))
    with lab.that("after a power cut it runs elsewhere with its newest write, and its former client is fenced"):
        lab.await_safety("pbx")
        lab.write("pbx", "newest", is_synced=True)
        dead.power_off()
        task = lab.await_takeover("pbx", dead)
        lab.holds("pbx", "newest")
        expect("the takeover keeps the volume", task["keeps_volume"], True)
        lab.expect_fenced(task, clients)
    with lab.that("the host returns, and leaves the image alone"):
        lab.write("pbx", "later", is_synced=True)
        lab.heal()
        lab.await_release(dead, server)
        lab.holds("pbx", "later")
        lab.write("pbx", "last", is_synced=True)


def refused(host: Host, line: str, words: str) -> None:
    try:
        host.palisade(line)
    except Failure as failure:
        if not re.search(words, str(failure).partition("` on ")[2]):
            raise
    else:
        raise Failure(f"`palisade {line}` has succeeded")


def doctor(lab: Room) -> str:
    command = lab.host.enter(lab.program, "doctor", "--config", lab.host.configuration, "--format", "jsonl")
    lines = subprocess.run(command, capture_output=True, text=True, check=False).stdout.splitlines()
    return "\n".join(row["detail"] for row in map(json.loads, lines) if "ceph" in row.values())


def set_up(lab: Room) -> None:
    ceph = lab.ceph
    line = lab.ceph.init_line.replace("--name shared", "--name other")
    with lab.that("a wrong key, a wrong pool and a second name are refused, and leave nothing"):
        wrong = lab.folder / "wrong.keyring"
        ceph.host.run("ceph-authtool", "--create-keyring", wrong, "--gen-key", "--name", "client.palisade")
        refused(lab.host, line.replace(str(ceph.keyring), str(wrong)), "cannot use the pool")
        refused(lab.host, line.replace(f"--path {POOL}", "--path nowhere"), "cannot use the pool nowhere")
        refused(lab.host, line, "already")
        expect("the pools' folders", {path.name for path in (lab.host.engines / "pools").iterdir()}, {LOCAL, "shared"})
    with lab.that("the doctor's commands mend what it finds"):
        for found, remedy in (("cannot lift a fence", r"ceph auth caps [^`\n]*'"), ("osd_heartbeat_grace is 20", r"ceph config set global \w+ \w+")):
            if found not in (output := doctor(lab)):
                raise Failure(f"it does not say '{found}': {output}")
            for command in set(re.findall(remedy, output)):
                ceph.host.run("sh", "-c", f"{command} --conf {ceph.configuration}")
        expect("what remains", [line for line in doctor(lab).splitlines() if "one disk only" not in line], [])
    ceph.run("ceph", "auth", "caps", "client.palisade", "mon", "profile rbd", "osd", f"profile rbd pool={POOL}")


def move(lab: Room, options: str, host: str, pool: str) -> None:
    lab.write("pbx", f"{host}-{pool}")
    lab.do(f"server move pbx {options}")
    lab.holds("pbx", f"{host}-{pool}")
    server = lab.server("pbx")
    expect("its place", (server["host"]["name"], server["pool"]), (host, pool))


def moves(lab: Room) -> None:
    for options, host, pool in ((f"--pool {LOCAL}", "h1", LOCAL), ("--pool shared", "h1", "shared"),
                                (f"--to h2 --pool {LOCAL}", "h2", LOCAL), ("--to h1 --pool shared", "h1", "shared")):
        with lab.that(f"`server move {options}` loses no write"):
            move(lab, options, host, pool)
    with lab.that("a move within the pool copies nothing, fences nobody and loses no write"):
        lab.write("pbx", "early")
        lab.do("server snapshot pbx early")
        before = set(lab.ceph.blocklist())
        move(lab, "--to h2", "h2", "shared")
        task = lab.tasks("move")[0]
        expect("it keeps the volume, and its copy", (task["keeps_volume"], task["sync"]), (True, None))
        expect("fenced", set(lab.ceph.blocklist()) - before, set())
        lab.await_release(lab.hosts[0], lab.server("pbx"))
    with lab.that("a snapshot has followed, and the server goes back to it"):
        lab.do("server rollback pbx early --yes")
        lab.holds("pbx", "early")


def copies(lab: Room) -> None:
    lab.write("pbx", "copied")
    with lab.that("a clone has the data, in an image of its own"):
        lab.do("server clone pbx twin")
        lab.holds("twin", "copied")
        expect("its clients", len(lab.ceph.clients(image_of(lab.server("twin")))), 1)
    with lab.that("a quota holds"):
        lab.do("server set twin --disk 64M")
        output = lab.sh("twin", "dd if=/dev/zero of=/big bs=1M count=100 2>&1 || true; rm /big")
        expect(f"the quota ends `dd` ({output})", "quota exceeded" in output, True)
    with lab.that("an export is imported"):
        lab.do(f"server export pbx --out {lab.folder}/pbx.tar.zst")
        lab.do(f"server import {lab.folder}/pbx.tar.zst --as imported --isolated --host h3 --pool shared")
        lab.holds("imported", "copied")
    with lab.that("a server is made from an added image"):
        lab.host.run("sh", "-ec", f"""umask 022; mkdir {lab.folder}/tree; cd {lab.folder}/tree; mkdir bin sbin etc; cp /bin/busybox bin
            for name in bin/sh bin/cat bin/true sbin/init; do ln -s /bin/busybox $name; done
            echo root:x:0:0::/:/bin/sh >etc/passwd; echo 'root:*:1::::::' >etc/shadow; echo added >mark""")
        lab.do(f"image add small {lab.folder}/tree")
        lab.host.palisade("server add added --image small --host h3 --pool shared --memory 64M --grace 1 --root-password-stdin", PASSWORD)
        lab.holds("added", "added")
    with lab.that("a backup in restic is checked and restored"):
        lab.do(f"backup dataset add vault --host h2 --restic {lab.folder}/restic")
        lab.do("backup job add nightly --dataset vault --servers pbx")
        lab.when_free("backup job run nightly")
        lab.do("backup check pbx")
        lab.do("backup restore pbx --as restored --isolated")
        lab.holds("restored", "copied")
    with lab.that("a backup in another host's local pool replaces the data"):
        lab.do("backup dataset add near --host h3")
        lab.do("backup job add hourly --dataset near --servers pbx")
        lab.when_free("backup job run hourly")
        lab.write("pbx", "spoilt")
        lab.do("backup restore pbx --replace --yes")
        lab.holds("pbx", "copied")
        expect("its pool", lab.server("pbx")["pool"], "shared")


def restarts(lab: Room) -> None:
    lab.do("server set pbx --failover manual  # The server must wait for its host.")
    host = lab.host_of("pbx")
    with lab.that("a server runs on through a restart of the engine service"):
        first = host.first_process("pbx")
        host.signal("engines", signal.SIGKILL)
        host.repair()
        lab.write("pbx", "restarted", is_synced=True)
        lab.when_free("server snapshot pbx restarted")
        expect("its first process", host.first_process("pbx"), first)
    with lab.that("it comes back with its host after a power cut"):
        host.power_off()
        host.power_on()
        lab.holds("pbx", "restarted")
    with lab.that("a shutdown loses no write"):
        lab.write("pbx", "unsynced")
        host.signal("serve", signal.SIGKILL)
        host.run(lab.program, "engines", "--directory", host.engines, "--stop-servers")
        host.power_off()
        host.power_on()
        lab.holds("pbx", "unsynced")


def secrecy(lab: Room) -> None:
    with lab.that("the key is in no log and no answer, and only root reads its file"):
        [key] = re.findall(r"key = (\S+)", lab.ceph.keyring.read_text())
        texts = {line: lab.host.palisade(f"{line} --format json") for line in ("log dump", "audit list", "storage list", "tasks --limit 200", "alerts")}
        for host in lab.hosts:
            files = [*host.folder.glob("*.log"), *host.data().rglob("*")]
            texts |= {str(file): file.read_text("latin-1") for file in files if file.is_file()}
            expect("the rights of others", (host.engines / "pools/shared/keyring").stat().st_mode & 0o077, 0)
        expect("it is in", [name for name, text in texts.items() if key in text], [])


def removal(lab: Room) -> None:
    with lab.that("a pool with a server stays"):
        refused(lab.host_of("pbx"), "storage remove shared", "pbx|server")
    with lab.that("deleted servers leave nothing in Ceph"):
        for server in lab.host.servers():
            lab.do(f"server remove {server['name']} --yes --purge")
        wait("images and claims go", lambda: not re.search(r"rbd_data|rbd_id|claims", lab.ceph.run("rados", "--pool", POOL, "ls")), pause=2)
    with lab.that("the pool is removed with its key"):
        for host in lab.hosts:
            host.once_ready("storage remove shared")
            expect("its folder is there", (host.engines / "pools/shared").exists(), False)


def life(lab: Room) -> None:
    set_up(lab)
    lab.create("pbx", f"{SMALL} --pool shared")
    with lab.that("readiness says that a failover loses nothing"):
        lab.await_safety("pbx")
        expect("seconds lost", [server["loss_seconds"] for host in lab.host.read("/readiness")["hosts"] for server in host["servers"]], [0])
    for part in (moves, copies, restarts, secrecy, removal):
        part(lab)
