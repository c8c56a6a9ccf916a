"""A running Debian moves in as the manual says, and becomes the image of a new customer.

`--rounds` replaces the number of its recordings.
"""

import itertools
import math
import os
import time
from pathlib import Path

import pytest

from labs.harness import TIMEOUT, Lab, run, wait
from labs.servers.moving_in import FIRST_PASS, SWITCH, Move
from labs.servers.old_machine import ADDRESS, INBOX, MAC

RECORDINGS = 20_000
# The longest silence of the switch. The goal is 15 s, and the rest is for a machine that other tests keep busy.
SWITCH_SECONDS = 60
IDENTITY = (
    "cat /etc/machine-id /etc/hostname /etc/resolv.conf /etc/ssh/ssh_host_ed25519_key.pub; "
    "date +%Z; grep ^root /etc/shadow"
)
SERVICES = "ssh freepbx mariadb apache2 fail2ban networking media"
FIRST_BOOT = '#!/bin/sh\nmariadb -e "insert into pbx.calls values (8)"\n'


def copy_while_it_serves(move: Move) -> None:
    assert "/lost+found" in move.palisade(f"{FIRST_PASS} --dry-run"), "the survey must name what does not come"
    assert move.host.servers() == []
    assert "and answered SIP" in move.palisade(FIRST_PASS)
    move.ring()
    assert "stays stopped" in move.palisade(f"{FIRST_PASS} --update")


def switch(lab: Lab, move: Move) -> None:
    move.old.run(f"rm {INBOX}/msg0000.wav; echo new >{INBOX}/msg0001.wav")
    move.old.run("mariadb -e 'insert into pbx.calls values (7)'")
    began = time.monotonic()
    move.dialler.dial([move.line], math.inf)
    with lab.probe.allowing_silence("pbx1", seconds=SWITCH_SECONDS):
        assert f"{INBOX}/msg0000.wav" in move.palisade(SWITCH), "it must name the file that it has removed"
        move.ring()
        lab.probe.await_answer("pbx1")
    rings = [began, *(at for at in move.line.rings if began < at)]
    silence = max(later - earlier for earlier, later in itertools.pairwise(rings))
    print(f"the phone was silent for {silence:.1f} s")
    wait("the old machine is off", move.old.is_off)


def make_customer(lab: Lab, move: Move) -> None:
    move.inside("rm -r /var/spool/asterisk/monitor; mkdir -p /etc/palisade")
    move.host.inside("pbx1", "tee", "/etc/palisade/first-boot", stdin=FIRST_BOOT)
    move.palisade("image add gold --from-server pbx1")
    move.palisade("customer add bank --image gold --server-memory 1G --server-cpus 1 --server-disk 2G")
    server = move.host.server("bank-pbx")
    assert server["trunks"] == "off"
    lab.watch("bank-pbx", server["address"])

    # The script adds 8 to the 7 of the image, and only at the first boot.
    sum_of_calls = "mariadb -Ne 'select sum(id) from pbx.calls'"
    assert move.inside(sum_of_calls, "bank-pbx") == "15"
    with lab.probe.allowing_silence("bank-pbx", seconds=TIMEOUT):
        move.palisade("server restart bank-pbx")
        lab.probe.await_answer("bank-pbx")
    assert move.inside(sum_of_calls, "bank-pbx") == "15"

    host_keys = "cut -d' ' -f2 /etc/ssh/ssh_host_*.pub"
    assert set(move.inside(host_keys).split()).isdisjoint(move.inside(host_keys, "bank-pbx").split())


@pytest.mark.minutes(5)
def test_a_running_machine_moves_in_and_becomes_an_image(old_root: Path, lab: Lab):
    move = Move(lab, old_root, lab.rounds(RECORDINGS, RECORDINGS))
    identity = move.old.run(IDENTITY)

    copy_while_it_serves(move)
    switch(lab, move)

    assert move.inside("systemctl is-system-running --wait; systemctl --failed --plain --no-legend") == "running"
    print(move.inside("systemd-analyze | head -1"))
    assert set(move.inside(f"systemctl is-active {SERVICES}").split()) == {"active"}
    assert move.inside(f"ls {INBOX}") == "msg0001.wav"
    assert move.inside("mariadb -Ne 'select id from pbx.calls'") == "7"
    assert move.inside(IDENTITY) == identity
    assert move.inside("cat /sys/class/net/ens18/address") == MAC

    make_customer(lab, move)


def seconds_of_rsync(lab: Lab, move: Move) -> float:
    """Like the first pass, it writes to a new btrfs, from the host, and ends once the data is on the disk."""
    disk = lab.folder / "rsync.img"
    target = lab.folder / "rsync"
    target.mkdir()
    run("truncate", "--size", "12G", disk)
    run("mkfs.btrfs", "-q", disk)
    move.host.run("mount", "-o", "loop", disk, target)
    os.sync()
    began = time.monotonic()
    options = ["-aHAX", "--one-file-system", "--numeric-ids", "--exclude=/lost+found"]
    move.host.run("rsync", *options, f"root@{ADDRESS}:/", target)
    move.host.run("sync", "--file-system", target)
    seconds = time.monotonic() - began
    move.host.run("umount", target)
    disk.unlink()
    return seconds


@pytest.mark.soak
@pytest.mark.bench
@pytest.mark.minutes(6)
@pytest.mark.needs(packages=["rsync"])
@pytest.mark.parametrize(
    ("recordings", "recording_bytes"), [(RECORDINGS, 100_000), (185_000, 2000)], ids=["large-files", "small-files"]
)
def test_the_speed_of_the_survey_and_the_first_pass(old_root: Path, lab: Lab, recordings: int, recording_bytes: int):
    move = Move(lab, old_root, lab.rounds(recordings, recordings), recording_bytes)
    move.palisade(f"{FIRST_PASS} --dry-run")
    print(f"rsync took {seconds_of_rsync(lab, move):.1f} s")

    os.sync()
    began = time.monotonic()
    with move.started(FIRST_PASS) as command:
        wait("the files come", lambda: "brought" in move.output() or command.poll() is not None, 1800, pause=0.05)
        print(f"the first pass took {time.monotonic() - began:.1f} s with its survey, and without its test boot")
        assert command.wait() == 0
