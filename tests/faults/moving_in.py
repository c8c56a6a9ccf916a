#!/usr/bin/env python3
"""Moves a running Debian machine in by the manual.

    tests/faults/moving_in.py --palisade target/release/palisade [move | cuts | speed] [--recordings 20000]

    move    measures how long the phone is silent. Afterwards the server becomes an image for a new customer
    cuts    interrupts the switch at each step in each way, and finds one machine serving
    speed   times the survey, and the first pass beside `rsync -aHAX`

Needs root. The old machine is an unprivileged container on an ext4, as Proxmox makes one, with the fstab, the
interfaces and the udev rule of a machine. Asterisk is started as FreePBX starts it, behind a firewall that drops by
default, as that of FusionPBX does. sshd, MariaDB, Apache and fail2ban have their stock units. Exits with 1 if the
product fails, and with 2 if the test cannot run.
"""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from dialler import Dialler, Line
from nat import Office
from rack import (
    GATEWAY,
    TESTS,
    TIMEOUT,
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

ADDRESS = "10.77.0.25"
MAC = "bc:24:11:5e:7a:01"
# The id that the old machine's root has outside.
FIRST_ID = 3_000_000
FIRST_PASS = f"server import --from-ssh root@{ADDRESS} --as pbx1"
SWITCH = f"{FIRST_PASS} --update --switch-off"
STEPS = ["stopping", "last pass", "leaving", "trial"]
# How long one machine must go on serving alone. An old machine that returns needs less.
STEADY_SECONDS = 12
RINGS_WITHIN = 60
INBOX = "/var/spool/asterisk/voicemail/default/100/INBOX"
IDENTITY = "cat /etc/machine-id /etc/hostname /etc/resolv.conf /etc/ssh/ssh_host_ed25519_key.pub; date +%Z; grep ^root /etc/shadow"
SERVICES = "ssh freepbx mariadb apache2 fail2ban networking media"
MODULES = """res_timing_timerfd res_pjproject res_sorcery_astdb res_sorcery_config res_sorcery_memory res_rtp_asterisk res_pjsip
    res_pjsip_session res_pjsip_pubsub res_pjsip_sdp_rtp res_pjsip_registrar res_pjsip_authenticator_digest
    res_pjsip_nat res_pjsip_endpoint_identifier_user chan_pjsip codec_ulaw pbx_config app_dial bridge_simple"""
ACCOUNT = """[{0}]\ntype=endpoint\ncontext=phones\nallow=!all,ulaw\nauth={0}\naors={0}\nrewrite_contact=yes
[{0}]\ntype=aor\nmax_contacts=1\nremove_existing=yes\n[{0}]\ntype=auth\nusername={0}\npassword={1}\n"""
# While the file `hold` exists, an archive stops halfway once the guard runs. Then it breaks off.
SSH = """#!/bin/sh
cd "$(dirname "$0")"
set -- /usr/bin/ssh -F none -i key -o UserKnownHostsFile=hosts -o StrictHostKeyChecking=no "$@"
case $* in
*"systemctl stop"*) [ ! -e hold ] || touch due ;;
*"tar --create"*) [ ! -e due ] || {
    rm due; "$@" | head -c 20K; touch held
    while [ -e hold ]; do sleep 0.1; done
    exit 255
} ;;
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
    # systemd calls such a unit "exited" while Asterisk runs. Its stop waits for as long as /run/hold exists.
    "etc/systemd/system/freepbx.service": "[Unit]\nAfter=mariadb.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
                                          "RuntimeDirectory=asterisk\nUser=asterisk\nExecStart=/usr/sbin/asterisk\n"
                                          "ExecStop=sh -c 'while [ -e /run/hold ]; do sleep 0.1; done; asterisk -rx \"core stop now\"'\n",
    "etc/nftables.conf": "table inet filter {\n chain input {\n  type filter hook input priority 0; policy drop;\n  iifname lo accept\n"
                         "  ct state established,related accept\n  iifname ens18 tcp dport { 22, 80, 5060-5091 } accept\n"
                         "  iifname ens18 udp dport { 5060-5091, 10000-32768 } accept\n }\n}\n",
    # The scheduling lines of FreeSWITCH's unit. The old machine is refused them, so it runs only after the move.
    "usr/lib/systemd/system/media.service": "[Service]\nExecStart=sleep infinity\nIOSchedulingClass=realtime\nCPUSchedulingPolicy=rr\n"
                                            "CPUSchedulingPriority=89\nLimitRTPRIO=infinity\n",
    "etc/systemd/system/multi-user.target.d/lab.conf": "[Unit]\nWants=media.service freepbx.service nftables.service\n",
    f"{INBOX[1:]}/msg0000.wav": "to be deleted",
}


class OldMachine:
    def __init__(self, rack: Rack, options: argparse.Namespace) -> None:
        self.folder = rack.folder / "old"
        self.root = self.folder / "root"
        self.root.mkdir(parents=True)
        rack.folder.chmod(0o711)
        # Only the top folder goes to the container's root, and lost+found stays the host's.
        run("mkfs.ext4", "-q", "-E", f"root_owner={FIRST_ID}:{FIRST_ID}", self.folder / "disk", "12G")
        run("mount", "-o", "loop", self.folder / "disk", self.root)
        rack.callback(run, "umount", "--lazy", self.root)
        run("tar", "-C", self.root, "--numeric-owner", "--exclude=./dev/*", "-xf", options.archive)
        self.fill(options.recordings, options.recording_bytes)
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
        self.init = int(run("lxc-info", "--rcfile", self.folder / "config", *self.lxc, "--pid", "--no-humanize"))
        self.run_folder = Path(f"/proc/{self.init}/root/run")
        wait("its database runs", lambda: subprocess.run(
            ["ssh", ADDRESS, "mariadb -e 'create database pbx; create table pbx.calls (id int)'"], capture_output=True, check=False).returncode == 0)

    def fill(self, recordings: int, recording_bytes: int) -> None:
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
        (self.root / "etc/systemd/system/asterisk.service").symlink_to("/dev/null")
        for number in range(recordings):
            (day := self.root / f"var/spool/asterisk/monitor/{number // 500}").mkdir(exist_ok=True)
            (day / f"call-{number}.wav").write_bytes(os.urandom(recording_bytes))
        for path in [self.root, *self.root.rglob("*")]:
            if (state := path.lstat()).st_uid < FIRST_ID and path.name != "lost+found":
                os.lchown(path, FIRST_ID + state.st_uid, FIRST_ID + state.st_gid)
                if not path.is_symlink():
                    path.chmod(state.st_mode)

    def run(self, line: str) -> str:
        output: str = run("ssh", ADDRESS, line)
        return output

    def guard_state(self) -> str:
        with contextlib.suppress(OSError):
            return (self.run_folder / "palisade-move/state").read_text().strip()
        return ""

    def serves(self) -> bool:
        """Whether it has its address, and listens for SIP."""
        with contextlib.suppress(OSError):
            network = Path(f"/proc/{self.init}/net")
            return ":13C4 " in (network / "udp").read_text() and f"{ADDRESS} /32 host" in " ".join((network / "fib_trie").read_text().split())
        return False


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found!r}, and not {wanted!r}")


class Trial:
    def __init__(self, rack: Rack, options: argparse.Namespace) -> None:
        rack.add_switch()
        self.rack = rack
        self.host = rack.add_host("12G")
        self.old = OldMachine(rack, options)
        phone = Baresip(rack.folder / "phone-old", rack.enter_context(Office("10.77.0.240")), ADDRESS)
        rack.callback(phone.close)
        self.line = Line("10.77.0.210", ADDRESS, phone.account)
        self.dialler = rack.enter_context(Dialler([self.line]))
        self.ring()

    def ring(self) -> None:
        if self.dialler.silent([self.line], time.monotonic(), RINGS_WITHIN):
            raise Failure(f"the phone does not ring: {self.line.last_answer}")

    def command(self, line: str) -> str:
        began = time.monotonic()
        output = self.host.palisade(line)
        print(f"$ palisade {line}  # {time.monotonic() - began:.1f} s\n{output}", flush=True)
        return output

    def inside(self, line: str, server: str = "pbx1") -> str:
        return self.host.inside(server, "sh", "-c", line).strip()

    def move(self) -> None:
        identity = self.old.run(IDENTITY).strip()
        output = self.command(f"{FIRST_PASS} --dry-run")
        expect("the survey names what does not come", "/lost+found" in output, True)
        expect("the servers after a dry run", self.host.servers(), [])
        output = self.command(FIRST_PASS)
        expect("the test boot has answered", "and answered SIP" in output, True)
        self.ring()
        output = self.command(f"{FIRST_PASS} --update")
        expect("the server stays stopped while the old machine serves", "stays stopped" in output, True)
        self.old.run(f"rm {INBOX}/msg0000.wav; echo new >{INBOX}/msg0001.wav; mariadb -e 'insert into pbx.calls values (7)'")
        began = time.monotonic()
        self.dialler.dial([self.line], float("inf"))
        output = self.command(SWITCH)
        expect("the removal is told", f"{INBOX}/msg0000.wav" in output, True)
        self.ring()
        rings = [at for at in self.line.rings if began < at]
        silence = max(later - earlier for earlier, later in zip([began, *rings], rings, strict=False))
        print(f"the phone was silent for {silence:.1f} s", flush=True)
        wait("the old machine is off", lambda: self.old.process.poll() is not None)
        expect("the system", self.inside("systemctl is-system-running --wait; systemctl --failed --plain --no-legend"), "running")
        print(self.inside("systemd-analyze | head -1"))
        expect("its services", set(self.inside(f"systemctl is-active {SERVICES}").split()), {"active"})
        expect("the voicemail", self.inside(f"ls {INBOX}"), "msg0001.wav")
        expect("the database", self.inside("mariadb -Ne 'select id from pbx.calls'"), "7")
        expect("the identity", self.inside(IDENTITY), identity)
        expect("the MAC address", self.inside("cat /sys/class/net/ens18/address"), MAC)

    def speed(self) -> None:
        began = time.monotonic()
        self.command(f"{FIRST_PASS} --dry-run")
        print(f"the survey took {time.monotonic() - began:.1f} s", flush=True)
        # Both write to a new btrfs, from the host, and end once the data is on the disk.
        disk = self.rack.folder / "rsync.img"
        target = self.rack.folder / "rsync"
        target.mkdir()
        run("truncate", "--size", "12G", disk)
        run("mkfs.btrfs", "-q", disk)
        self.host.run("mount", "-o", "loop", disk, target)
        os.sync()
        began = time.monotonic()
        self.host.run("rsync", "-aHAX", "--one-file-system", "--numeric-ids", "--exclude=/lost+found", f"root@{ADDRESS}:/", target)
        self.host.run("sync", "--file-system", target)
        print(f"rsync took {time.monotonic() - began:.1f} s", flush=True)
        self.host.run("umount", target)
        disk.unlink()
        os.sync()
        began = time.monotonic()
        with self.started(FIRST_PASS) as command:
            wait("the files are brought", lambda: "brought" in self.output() or command.poll() is not None, 1800, pause=0.05)
            print(f"the first pass took {time.monotonic() - began:.1f} s with its survey, and without its test boot", flush=True)
            expect("its exit code", command.wait(), 0)

    @contextlib.contextmanager
    def started(self, line: str) -> Iterator["subprocess.Popen[bytes]"]:
        """A command in a process group of its own, as a shell starts it. It is outside the host's PID namespace, to be seen from here."""
        words = ["nsenter", f"--target={self.host.init}", "--net", str(self.host.program), *line.split(), "--config", str(self.host.configuration)]
        with open(self.rack.folder / "said", "w") as log:
            command = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        try:
            yield command
        except Failure as failure:
            raise Failure(f"{failure}. The command has said:\n{self.output()}") from failure
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(command.pid, signal.SIGKILL)
            command.wait()

    def output(self) -> str:
        return (self.rack.folder / "said").read_text()

    def has_booted(self) -> bool:
        return bool(self.host.read("/vps/pbx1?usage=false")["booted"])

    def who_serves(self) -> str:
        """Waits until one machine has answered alone for some time. The two may never serve at once."""
        last = ""
        since = time.monotonic()

        def steady() -> str:
            nonlocal last, since
            has_booted = self.has_booted()
            is_old = self.old.serves()
            if is_old and has_booted and self.has_booted():
                raise Failure("both machines serve")
            now = "old" if is_old else "server" if has_booted else ""
            if now != last or self.old.guard_state() in ("stopping", "stopped", "leaving", "returning"):
                last = now
                since = time.monotonic()
            return now if since + STEADY_SECONDS < time.monotonic() and answering([ADDRESS], 1) else ""

        serving: str = wait("one machine serves", steady)
        return serving

    def cut(self, step: str, way: str) -> str:
        """Interrupts a switch, and returns the machine that then serves."""
        holds = {"stopping": self.old.run_folder / "hold", "last pass": self.old.folder / "hold"}
        reached: dict[str, Callable[[], bool]] = {
            "stopping": lambda: self.old.guard_state() == "stopping",
            "last pass": (self.old.folder / "held").exists,
            "leaving": lambda: self.old.guard_state() in ("leaving", "away"),
            "trial": lambda: self.old.guard_state() == "away" and self.has_booted()}
        (self.old.folder / "held").unlink(missing_ok=True)
        if step == "stopping":
            # Only a user of the container may make a file in its /run.
            self.old.run("touch /run/hold")
        elif step in holds:
            holds[step].touch()
        with self.started(SWITCH) as command:
            wait(f"the switch is at the step '{step}'", lambda: reached[step]() or command.poll() is not None, 2 * TIMEOUT, pause=0.005)
            expect("the exit code before the interruption", command.poll(), None)
            if way == "lost connection":
                self.rack.drop("tcp dport 22", "tcp sport 22")
            else:
                os.killpg(command.pid, signal.SIGINT if way == "Ctrl-C" else signal.SIGKILL)
            if step in holds:
                holds[step].unlink()
            if way == "Ctrl-C":
                command.wait(TIMEOUT)
            serving = self.who_serves()
            self.rack.mend_links()
            code = command.wait(TIMEOUT)
            print(f"{way} at the step '{step}': exit code {code}, and the {serving} machine serves\n  {self.output().splitlines()[-1]}", flush=True)
            if code >= 0:
                expect("the machine that the exit code stands for", serving, "old" if code else "server")
        return serving

    def fail_check(self) -> None:
        """The copy passes its test boot, but its frames do not reach its gateway."""
        with self.started(SWITCH) as command:
            self.rack.drop(f'iifname "{self.host.name}" ether saddr {MAC}')
            expect("the exit code after a failed check", command.wait(3 * TIMEOUT), 1)
            self.rack.mend_links()
            print(f"a server that nobody hears:\n  {self.output().splitlines()[-1]}", flush=True)
            expect("the serving machine", self.who_serves(), "old")

    def cuts(self, steps: list[str]) -> None:
        self.command(FIRST_PASS)
        self.fail_check()
        for step in steps:
            # Once the old machine has left the network, it has no connection to lose.
            for way in ("Ctrl-C", "kill -9", "lost connection")[:3 if step in ("stopping", "last pass") else 2]:
                if self.cut(step, way) == "server":
                    expect("the way back is told", "palisade server stop pbx1" in self.output(), True)
                    self.command("server stop pbx1")
                    expect("the serving machine after that command", self.who_serves(), "old")
                self.ring()
        expect("the serving machine", self.cut("trial", "kill -9"), "server")
        self.command(SWITCH)
        wait("the repeated command has switched the old machine off", lambda: self.old.process.poll() is not None)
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
    parser.add_argument("story", nargs="?", choices=["move", "cuts", "speed"], default="move")
    parser.add_argument("--recordings", type=int, default=20_000)
    parser.add_argument("--recording-bytes", type=int, default=100_000)
    parser.add_argument("--steps", nargs="*", choices=STEPS, default=STEPS, help="those at which `cuts` interrupts")
    parser.add_argument("--archive", type=Path, default=Path("target/tools/old-machine.tar"), help="is built if it is missing")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"), help="a folder that every user may enter, for the machines")
    options = parser.parse_args()
    exit_on_signals()
    if not options.archive.exists():
        subprocess.run([TESTS / "guest/old-machine.sh", options.archive], check=True)
    with Rack(options.palisade, options.dir) as rack:
        try:
            trial = Trial(rack, options)
            if options.story == "cuts":
                trial.cuts(options.steps)
            elif options.story == "speed":
                trial.speed()
            else:
                trial.move()
                trial.make_image()
        except (Failure, SetupError, subprocess.TimeoutExpired) as error:
            rack.keep_logs(logs := TESTS.parent / "target/test-moving-in")
            run("cp", rack.folder / "old/console.log", logs)
            print(f"FAILED: {error}; logs in {logs}", file=sys.stderr)
            return 2 if isinstance(error, SetupError) else 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
