#!/usr/bin/env python3
"""Moves a running Debian machine in by the manual, and measures how long its phone is silent.

    tests/faults/moving_in.py --palisade target/release/palisade [--recordings 20000]

Needs root. The old machine is a container of plain LXC with sshd, Asterisk, MariaDB, Apache and fail2ban in their
stock units, and with the fstab, the interfaces and the udev rule of a machine. Afterwards the server becomes an
image for a new customer. Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import os
import subprocess
import sys
import time
from pathlib import Path

from dialler import Dialler, Line
from nat import Office
from rack import (
    GATEWAY,
    TESTS,
    Failure,
    Rack,
    SetupError,
    answering,
    exit_on_signals,
    run,
    wait,
)
from softphones import Baresip

# `rack` has put tests/protection first on the path.
# isort: split
import sip

ADDRESS, MAC = "10.77.0.25", "bc:24:11:5e:7a:01"
# The id that the old machine's root has outside.
FIRST_ID = 3_000_000
RECORDING_BYTES = 100_000
RINGS_WITHIN = 60
INBOX = "/var/spool/asterisk/voicemail/default/100/INBOX"
IDENTITY = "cat /etc/machine-id /etc/hostname /etc/resolv.conf /etc/ssh/ssh_host_ed25519_key.pub; date +%Z; grep ^root /etc/shadow"
SERVICES = "ssh asterisk mariadb apache2 fail2ban networking media"
MODULES = """res_timing_timerfd res_pjproject res_sorcery_astdb res_sorcery_config res_sorcery_memory res_rtp_asterisk res_pjsip
    res_pjsip_session res_pjsip_pubsub res_pjsip_sdp_rtp res_pjsip_registrar res_pjsip_authenticator_digest
    res_pjsip_nat res_pjsip_endpoint_identifier_user chan_pjsip codec_ulaw pbx_config app_dial bridge_simple"""
ACCOUNT = """[{0}]\ntype=endpoint\ncontext=phones\nallow=!all,ulaw\nauth={0}\naors={0}\nrewrite_contact=yes
[{0}]\ntype=aor\nmax_contacts=1\nremove_existing=yes\n[{0}]\ntype=auth\nusername={0}\npassword={1}\n"""
# While the file `cut` exists, an archive breaks off once the services are stopped.
SSH = """#!/bin/sh
cd "$(dirname "$0")"
set -- /usr/bin/ssh -F none -i key -o UserKnownHostsFile=hosts -o StrictHostKeyChecking=no "$@"
case $* in
*"systemctl stop"*) [ ! -e cut ] || echo due >cut ;;
*"tar --create"*) [ ! -s cut ] || { "$@" | head -c 1M; exit 255; } ;;
esac
exec "$@"
"""
FILES = {
    "etc/fstab": "UUID=0b6a4a52-6f0c-4a51-9d0e-2f4c7e1a9b11 / ext4 errors=remount-ro 0 1\n"
                 "UUID=5C1E-77A0 /boot/efi vfat umask=0077 0 1\n/dev/sda3 none swap sw 0 0\n",
    "etc/network/interfaces": f"auto lo ens18\niface lo inet loopback\niface ens18 inet static\n address {ADDRESS}/24\n gateway {GATEWAY}\n",
    "etc/udev/rules.d/70-persistent-net.rules": f'SUBSYSTEM=="net", ACTION=="add", ATTR{{address}}=="{MAC}", NAME="ens18"\n',
    "etc/hostname": "old-pbx\n",
    "etc/hosts": f"127.0.0.1 localhost\n::1 localhost old-pbx\n{ADDRESS} old-pbx\n",
    "etc/resolv.conf": "search example.net\nnameserver 127.0.0.2\n",
    "etc/asterisk/modules.conf": "[modules]\nautoload=no\n" + "".join(f"load={name}.so\n" for name in MODULES.split()),
    "etc/asterisk/extensions.conf": "[phones]\nexten => _1XX,1,Dial(PJSIP/${EXTEN})\n",
    "etc/asterisk/pjsip.conf": "[udp]\ntype=transport\nprotocol=udp\nbind=0.0.0.0\n"
                               + "".join(ACCOUNT.format(number, sip.password_of(number)) for number in (100, 109)),
    # Debian's command without -p, which asks for real-time scheduling.
    "etc/systemd/system/asterisk.service.d/lab.conf": "[Service]\nExecStart=\nExecStart=/usr/sbin/asterisk -g -f -U asterisk -G asterisk\n",
    # The scheduling lines of FreeSWITCH's unit. The old machine is refused them, so it runs only after the move.
    "usr/lib/systemd/system/media.service": "[Service]\nExecStart=sleep infinity\nIOSchedulingClass=realtime\nCPUSchedulingPolicy=rr\n"
                                            "CPUSchedulingPriority=89\nLimitRTPRIO=infinity\n",
    "etc/systemd/system/multi-user.target.d/lab.conf": "[Unit]\nWants=media.service\n",
    f"{INBOX[1:]}/msg0000.wav": "to be deleted",
}


class OldMachine:
    def __init__(self, rack: Rack, archive: Path, recordings: int) -> None:
        self.folder = rack.folder / "old"
        self.root = self.folder / "root"
        self.root.mkdir(parents=True)
        rack.folder.chmod(0o711)
        run("tar", "-C", self.root, "--numeric-owner", "--exclude=./dev/*", "-xf", archive)
        self.fill(recordings)
        (self.folder / "config").write_text("".join(f"lxc.{line}\n" for line in (
            f"idmap = u 0 {FIRST_ID} 65536", f"idmap = g 0 {FIRST_ID} 65536", f"rootfs.path = dir:{self.root}",
            "mount.auto = proc:mixed sys:mixed cgroup:mixed", "apparmor.profile = unconfined", "pty.max = 16", "prlimit.rtprio = 0",
            "net.0.type = veth", "net.0.veth.pair = old", "net.0.name = ens18", f"net.0.hwaddr = {MAC}")))
        self.lxc = ["--name", f"old-{os.getpid()}", "--lxcpath", str(self.folder)]
        with open(self.folder / "console.log", "w") as log:
            self.process = subprocess.Popen(["lxc-start", "--foreground", "--rcfile", self.folder / "config", *self.lxc],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        rack.callback(self.process.wait)
        rack.callback(subprocess.run, ["lxc-stop", "--kill", "--rcfile", self.folder / "config", *self.lxc], capture_output=True)
        wait("the old machine has its cable", lambda: subprocess.run(
            ["ip", "link", "set", "old", "up", "master", "switch"], capture_output=True, check=False).returncode == 0, 10)
        wait("the old machine serves", lambda: answering([ADDRESS]), 60)
        wait("its database runs", lambda: subprocess.run(
            ["ssh", ADDRESS, "mariadb -e 'create database pbx; create table pbx.calls (id int)'"], capture_output=True, check=False).returncode == 0)

    def fill(self, recordings: int) -> None:
        key = self.folder / "key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        ssh = self.folder / "ssh"
        ssh.write_text(SSH)
        ssh.chmod(0o755)
        os.environ["PATH"] = f"{self.folder}:{os.environ['PATH']}"
        for name, text in (FILES | {"root/.ssh/authorized_keys": key.with_suffix(".pub").read_text()}).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        run("ln", "-sfn", "/usr/share/zoneinfo/America/Chicago", self.root / "etc/localtime")
        for number in range(recordings):
            (self.root / f"var/spool/asterisk/monitor/call-{number}.wav").write_bytes(os.urandom(RECORDING_BYTES))
        for path in [self.root, *self.root.rglob("*")]:
            if (state := path.lstat()).st_uid < FIRST_ID:
                os.lchown(path, FIRST_ID + state.st_uid, FIRST_ID + state.st_gid)
                if not path.is_symlink():
                    path.chmod(state.st_mode)

    def run(self, line: str) -> str:
        said: str = run("ssh", ADDRESS, line)
        return said


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found!r}, and not {wanted!r}")


class Trial:
    def __init__(self, rack: Rack, archive: Path, recordings: int) -> None:
        rack.add_switch()
        self.host, self.old = rack.add_host("8G"), OldMachine(rack, archive, recordings)
        phone = Baresip(rack.folder / "phone-old", rack.enter_context(Office("10.77.0.240")), ADDRESS)
        rack.callback(phone.close)
        self.line = Line("10.77.0.210", ADDRESS, phone.account)
        self.dialler = rack.enter_context(Dialler([self.line]))
        self.ring()

    def ring(self) -> None:
        if self.dialler.silent([self.line], time.monotonic(), RINGS_WITHIN):
            raise Failure(f"the phone does not ring: {self.line.last_answer}")

    def command(self, line: str) -> str:
        began, said = time.monotonic(), self.host.palisade(line)
        print(f"$ palisade {line}  # {time.monotonic() - began:.1f} s\n{said}", flush=True)
        return said

    def inside(self, line: str, server: str = "pbx1") -> str:
        return self.host.inside(server, "sh", "-c", line).strip()

    def move(self) -> None:
        identity = self.old.run(IDENTITY).strip()
        said = self.command(f"server import --from-ssh root@{ADDRESS} --as pbx1")
        expect("the test boot has answered", "and answered SIP" in said, True)
        self.ring()
        said = self.command(f"server import --from-ssh root@{ADDRESS} --as pbx1 --update")
        expect("the server stays stopped while the old machine serves", "stays stopped" in said, True)
        self.cut_last_pass()
        self.old.run(f"rm {INBOX}/msg0000.wav; echo new >{INBOX}/msg0001.wav; mariadb -e 'insert into pbx.calls values (7)'")
        began = time.monotonic()
        self.dialler.dial([self.line], float("inf"))
        self.command(f"server import --from-ssh root@{ADDRESS} --as pbx1 --update --switch-off")
        started = time.monotonic()
        self.ring()
        rings = [at for at in self.line.rings if began < at]
        silence = max(later - earlier for earlier, later in zip([began, *rings], rings, strict=False))
        print(f"the phone was silent for {silence:.1f} s, {rings[-1] - started:.1f} s of them after the command's end", flush=True)
        wait("the old machine is off", lambda: self.old.process.poll() is not None)
        expect("the system", self.inside("systemctl is-system-running --wait; systemctl --failed --plain --no-legend"), "running")
        print(self.inside("systemd-analyze | head -1"))
        expect("its services", set(self.inside(f"systemctl is-active {SERVICES}").split()), {"active"})
        expect("the voicemail", self.inside(f"ls {INBOX}"), "msg0001.wav")
        expect("the database", self.inside("mariadb -Ne 'select id from pbx.calls'"), "7")
        expect("the identity", self.inside(IDENTITY), identity)
        expect("the MAC address", self.inside("cat /sys/class/net/eth0/address"), MAC)

    def cut_last_pass(self) -> None:
        (cut := self.old.folder / "cut").touch()
        try:
            said = self.command(f"server import --from-ssh root@{ADDRESS} --as pbx1 --update --switch-off")
        except Failure as failure:
            print(said := str(failure), flush=True)
        cut.unlink()
        expect("the old machine serves again after a cut", "are started again" in said, True)
        self.ring()

    def make_image(self) -> None:
        self.inside("rm -r /var/spool/asterisk/monitor; mkdir -p /etc/palisade; "
                    """printf '#!/bin/sh\\nmariadb -e "insert into pbx.calls values (8)"\\n' >/etc/palisade/first-boot""")
        self.command("image add gold --from-server pbx1")
        self.command("customer add bank --image gold --server-memory 1G --server-cpus 1 --server-disk 2G")
        server = self.host.read("/vps/bank-pbx")
        expect("the trunks", server["trunks"], "off")
        for _ in range(2):
            wait("the new server answers", lambda: answering([server["address"]]))
            expect("the first-boot script has run once", self.inside("mariadb -Ne 'select sum(id) from pbx.calls'", "bank-pbx"), "15")
            self.host.palisade("server restart bank-pbx")
        keys = [set(self.inside("cut -d' ' -f2 /etc/ssh/ssh_host_*.pub", name).split()) for name in ("pbx1", "bank-pbx")]
        expect("the shared host keys", keys[0] & keys[1], set())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--recordings", type=int, default=20_000, help="of 100 kB each")
    parser.add_argument("--archive", type=Path, default=Path("target/tools/old-machine.tar"), help="is built if it is missing")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"), help="a folder that every user may enter, for the machines")
    options = parser.parse_args()
    exit_on_signals()
    if not options.archive.exists():
        subprocess.run([TESTS / "guest/old-machine.sh", options.archive], check=True)
    with Rack(options.palisade, options.dir) as rack:
        try:
            trial = Trial(rack, options.archive, options.recordings)
            trial.move()
            trial.make_image()
        except (Failure, SetupError) as error:
            rack.keep_logs(logs := TESTS.parent / "target/test-moving-in")
            run("cp", rack.folder / "old/console.log", logs)
            print(f"FAILED: {error}; logs in {logs}", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
