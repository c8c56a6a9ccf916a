"""A running Debian with a telephone system, as a customer has it before Palisade.

It is an unprivileged container on an ext4, as Proxmox makes one, with the fstab, the interfaces and the udev rule of
a machine. Asterisk is started as FreePBX starts it, behind a firewall that drops by default, as that of FusionPBX
does. sshd, MariaDB, Apache and fail2ban have their stock units.
"""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

from labs.harness import GATEWAY, Lab, run, sip, wait
from labs.harness.probe import answering

ADDRESS = "10.77.0.25"
MAC = "bc:24:11:5e:7a:01"
# The id that the old machine's root has outside.
FIRST_ID = 3_000_000
INBOX = "/var/spool/asterisk/voicemail/default/100/INBOX"
MODULES = """
    res_timing_timerfd res_pjproject res_sorcery_astdb res_sorcery_config res_sorcery_memory res_rtp_asterisk res_pjsip
    res_pjsip_session res_pjsip_pubsub res_pjsip_sdp_rtp res_pjsip_registrar res_pjsip_authenticator_digest
    res_pjsip_nat res_pjsip_endpoint_identifier_user chan_pjsip codec_ulaw pbx_config app_dial bridge_simple
"""
ACCOUNT = """
[{number}]
type=endpoint
context=phones
allow=!all,ulaw
auth={number}
aors={number}
rewrite_contact=yes
[{number}]
type=aor
max_contacts=1
remove_existing=yes
[{number}]
type=auth
username={number}
password={password}
"""
ACCOUNTS = "".join(ACCOUNT.format(number=number, password=sip.password_of(number)) for number in ("100", "109"))
FSTAB = """\
UUID=0b6a4a52-6f0c-4a51-9d0e-2f4c7e1a9b11 / ext4 errors=remount-ro 0 1
UUID=5C1E-77A0 /boot/efi vfat umask=0077 0 1
/dev/sda3 none swap sw 0 0
"""
INTERFACES = f"""\
auto lo ens18
iface lo inet loopback
iface ens18 inet static
 address {ADDRESS}/24
 gateway {GATEWAY}
"""
NAME_OF_NIC = f'SUBSYSTEM=="net", ACTION=="add", ATTR{{address}}=="{MAC}", NAME="ens18"\n'
FIREWALL = """\
table inet filter {
 chain input {
  type filter hook input priority 0; policy drop;
  iifname lo accept
  ct state established,related accept
  iifname ens18 tcp dport { 22, 80, 5060-5091 } accept
  iifname ens18 udp dport { 5060-5091, 10000-32768 } accept
 }
}
"""
# systemd calls such a unit "exited" while Asterisk runs. Its stop waits for as long as /run/hold exists.
FREEPBX_UNIT = """\
[Unit]
After=mariadb.service
[Service]
Type=oneshot
RemainAfterExit=yes
RuntimeDirectory=asterisk
User=asterisk
ExecStart=/usr/sbin/asterisk
ExecStop=sh -c 'while [ -e /run/hold ]; do sleep 0.1; done; asterisk -rx "core stop now"'
"""
# The scheduling lines of FreeSWITCH's unit. The old machine is refused them, so it runs only after the move.
MEDIA_UNIT = """\
[Service]
ExecStart=sleep infinity
IOSchedulingClass=realtime
CPUSchedulingPolicy=rr
CPUSchedulingPriority=89
LimitRTPRIO=infinity
"""
WANTED_UNITS = "[Unit]\nWants=media.service freepbx.service nftables.service\n"
FILES = {
    "etc/fstab": FSTAB,
    "etc/network/interfaces": INTERFACES,
    "etc/udev/rules.d/70-persistent-net.rules": NAME_OF_NIC,
    "etc/hostname": "old-pbx\n",
    "etc/hosts": f"127.0.0.1 localhost\n::1 localhost old-pbx\n{ADDRESS} old-pbx\n",
    "etc/resolv.conf": "search example.net\nnameserver 127.0.0.2\n",
    "etc/nftables.conf": FIREWALL,
    "etc/asterisk/modules.conf": "[modules]\nautoload=no\n" + "".join(f"load={name}.so\n" for name in MODULES.split()),
    "etc/asterisk/extensions.conf": "[phones]\nexten => _1XX,1,Dial(PJSIP/${EXTEN})\n",
    "etc/asterisk/pjsip.conf": f"[udp]\ntype=transport\nprotocol=udp\nbind=0.0.0.0\n{ACCOUNTS}",
    "etc/systemd/system/freepbx.service": FREEPBX_UNIT,
    "usr/lib/systemd/system/media.service": MEDIA_UNIT,
    "etc/systemd/system/multi-user.target.d/lab.conf": WANTED_UNITS,
    f"{INBOX[1:]}/msg0000.wav": "to be deleted",
}
LXC_CONFIGURATION = f"""\
lxc.idmap = u 0 {FIRST_ID} 65536
lxc.idmap = g 0 {FIRST_ID} 65536
lxc.mount.auto = proc:mixed sys:mixed cgroup:mixed
lxc.apparmor.profile = unconfined
lxc.pty.max = 16
lxc.prlimit.rtprio = 0
lxc.net.0.type = veth
lxc.net.0.veth.pair = old
lxc.net.0.name = ens18
lxc.net.0.hwaddr = {MAC}
"""
# Every `ssh` of the lab, also Palisade's. While the file `hold` exists beside it, the archive of a last pass stops
# halfway, and the file `held` appears. Then the archive breaks off.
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


def succeeds(*words: str) -> bool:
    return subprocess.run(words, capture_output=True, check=False).returncode == 0


class OldMachine:
    def __init__(self, lab: Lab, archive: Path, recordings: int, recording_bytes: int) -> None:
        self.lab = lab
        self.folder = lab.folder / "old"
        self.root = self.folder / "root"
        self.unpack(archive)
        self.configure()
        self.admit_ssh()
        self.record(recordings, recording_bytes)
        self.shift_owners()
        self.boot()

    def unpack(self, archive: Path) -> None:
        self.root.mkdir(parents=True)
        self.lab.folder.chmod(0o711)
        # Only the top folder goes to the container's root, and lost+found stays the host's.
        run("mkfs.ext4", "-q", "-E", f"root_owner={FIRST_ID}:{FIRST_ID}", self.folder / "disk", "12G")
        run("mount", "-o", "loop", self.folder / "disk", self.root)
        self.lab.callback(run, "umount", "--lazy", self.root)
        run("tar", "-C", self.root, "--numeric-owner", "--exclude=./dev/*", "-xf", archive)

    def write(self, name: str, text: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def configure(self) -> None:
        for name, text in FILES.items():
            self.write(name, text)
        run("ln", "-sfn", "/usr/share/zoneinfo/America/Chicago", self.root / "etc/localtime")
        (self.root / "etc/systemd/system/asterisk.service").symlink_to("/dev/null")

    def admit_ssh(self) -> None:
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        self.write("root/.ssh/authorized_keys", (self.folder / "key.pub").read_text())
        (self.folder / "ssh").write_text(SSH)
        (self.folder / "ssh").chmod(0o755)
        self.lab.enter_context(pytest.MonkeyPatch.context()).setenv("PATH", str(self.folder), prepend=":")

    def record(self, recordings: int, recording_bytes: int) -> None:
        for number in range(recordings):
            day = self.root / f"var/spool/asterisk/monitor/{number // 500}"
            day.mkdir(exist_ok=True)
            (day / f"call-{number}.wav").write_bytes(os.urandom(recording_bytes))

    def shift_owners(self) -> None:
        for path in [self.root, *self.root.rglob("*")]:
            state = path.lstat()
            if state.st_uid < FIRST_ID and path.name != "lost+found":
                os.lchown(path, FIRST_ID + state.st_uid, FIRST_ID + state.st_gid)
                # A change of owner clears the setuid bit.
                if not path.is_symlink():
                    path.chmod(state.st_mode)

    def boot(self) -> None:
        configuration = self.folder / "config"
        configuration.write_text(f"{LXC_CONFIGURATION}lxc.rootfs.path = dir:{self.root}\n")
        container = ["--rcfile", str(configuration), "--name", f"old-{os.getpid()}", "--lxcpath", str(self.folder)]
        self.process = self.lab.start("old/console", "lxc-start", "--foreground", *container)
        # LXC removes its control groups only if it ends by itself.
        self.lab.callback(self.process.wait)
        self.lab.callback(succeeds, "lxc-stop", "--kill", *container)
        wait("the old machine has its cable", lambda: succeeds("ip", "link", "set", "old", "up", "master", "switch"))
        wait("the old machine serves", lambda: answering([ADDRESS]))
        self.init = int(run("lxc-info", *container, "--pid", "--no-humanize"))
        self.run_folder = Path(f"/proc/{self.init}/root/run")
        create = "mariadb -e 'create database pbx; create table pbx.calls (id int)'"
        wait("its database runs", lambda: succeeds("ssh", ADDRESS, create))

    def run(self, line: str) -> str:
        return run("ssh", ADDRESS, line).strip()

    def is_off(self) -> bool:
        return self.process.poll() is not None

    def guard_state(self) -> str:
        """What the guard says that Palisade runs on the machine during a switch."""
        with contextlib.suppress(OSError):
            return (self.run_folder / "palisade-move/state").read_text().strip()
        return ""

    def serves(self) -> bool:
        """Whether it has its address, and listens for SIP."""
        network = Path(f"/proc/{self.init}/net")
        with contextlib.suppress(OSError):
            routes = " ".join((network / "fib_trie").read_text().split())
            return f"{ADDRESS} /32 host" in routes and f":{5060:X} " in (network / "udp").read_text()
        return False
