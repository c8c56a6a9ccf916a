"""The Asterisk of the reference guest, alone in a chroot."""

import asyncio
import fcntl
import json
import re
import shutil

import sip
from lab import JUDGE, LONG, PROJECT, SYSTEM, SetupError, run, within
from server import Server
from wire import Line

LAYOUT = PROJECT / "target/tools/reference-guest"
MODULES = (
    "res_timing_timerfd", "res_pjproject", "res_sorcery_astdb", "res_sorcery_config", "res_sorcery_memory",
    "res_rtp_asterisk", "res_security_log", "res_pjsip", "res_pjsip_session", "res_pjsip_pubsub",
    "res_pjsip_nat", "res_pjsip_registrar", "res_pjsip_authenticator_digest",
    "res_pjsip_endpoint_identifier_user", "chan_pjsip",
)
FILES = {
    "asterisk.conf": "[directories]\nastdbdir => /srv\nastrundir => /srv\nastlogdir => /srv\n"
                     "[options]\nentityid = 02:00:00:00:00:01\n",
    # A full queue would lose lines that the judge counts.
    "logger.conf": "[general]\nlogger_queue_limit = 1000000\n"
                   "[logfiles]\nsecurity => security\nconsole => error\n",
    "sorcery.conf": "[res_pjsip]\ncontact = memory\n",
}
REFUSAL = re.compile(r'SecurityEvent="ChallengeResponseFailed".*?AccountID="(?P<account>[^"]*)"'
                     r'.*?RemoteAddress="IPV4/\w+/(?P<source>[\d.]+)/')
ENTER = 'mount --bind "$1" "$0/srv" && mount --bind "$1/etc" "$0/etc/asterisk" && shift && exec chroot "$0" "$@"'


def unpacked():
    """The guest's packages as a tree, which later runs use again."""
    def blob(descriptor):
        return LAYOUT / "blobs" / descriptor["digest"].replace(":", "/")

    if not LAYOUT.exists():
        raise SetupError("the reference guest is missing: run scripts/setup.sh test")
    manifest = blob(json.loads((LAYOUT / "index.json").read_text())["manifests"][0])
    packages = blob(json.loads(manifest.read_text())["layers"][0])
    tree = LAYOUT.with_name("reference-guest-tree")
    stamp = tree / packages.name
    with open(f"{tree}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists():
            shutil.rmtree(tree, ignore_errors=True)
            tree.mkdir()
            run("tar", "-xf", packages, "-C", tree, "--exclude=*mysql*", "--exclude=*mariadb*")
            stamp.touch()
    return tree


def section(name, **options):
    return f"[{name}]\n" + "".join(f"{key} = {value}\n" for key, value in options.items())


def pjsip_conf(accounts, partners):
    parts = [section("global", type="global", taskprocessor_overload_trigger="none")]
    parts += [section(kind, type="transport", protocol=kind, bind="0.0.0.0:5060") for kind in ("udp", "tcp")]
    for name in accounts:
        parts.append(section(name, type="endpoint", auth=name, aors=name))
        parts.append(section(name, type="aor", max_contacts=1, remove_existing="yes"))
        parts.append(section(name, type="auth", username=name, password=sip.password_of(name)))
    for address in partners:
        parts.append(section(f"trunk-{address}", type="endpoint", aors=f"trunk-{address}"))
        parts.append(section(f"trunk-{address}", type="aor", contact=f"sip:{address}:5060"))
    return "".join(parts)


class Asterisk(Server):
    name = "asterisk"

    def __init__(self, lab, accounts, partners=(), modules=()):
        self.folder = lab.folder / "asterisk"
        self.tree = unpacked()
        super().__init__(lab, accounts, self.folder / "security")
        self.systems = {"own": SYSTEM}
        self.etc = self.folder / "etc"
        self.etc.mkdir(parents=True)
        loads = "".join(f"load = {name}.so\n" for name in (*MODULES, *modules))
        files = {"modules.conf": f"[modules]\nautoload = no\n{loads}", "pjsip.conf": pjsip_conf(accounts, partners)}
        for name, text in (FILES | files).items():
            (self.etc / name).write_text(text)

    def command(self, *arguments):
        return ["unshare", "--mount", "sh", "-c", ENTER, self.tree, self.folder, "/usr/sbin/asterisk", *arguments]

    def sample(self, name):
        """A file of /etc/asterisk as Debian's package has it."""
        return self.tree / f"usr/share/asterisk/conf/samples/{name}.sample"

    async def start(self):
        self.lab.start(self.name, *self.command("-f", "-n"))
        await self.await_start()

    async def send_options(self, _system, address):
        _, console = await asyncio.open_unix_connection(self.folder / "asterisk.ctl")
        console.write(f"pjsip qualify trunk-{address}\0".encode())
        # Asterisk gives up a command whose console is closed before the greeting is written.
        asyncio.get_running_loop().call_later(2, console.close)

    def wrong_passwords(self, text):
        # PJSIP logs this event for all credentials that do not fit, also with a nonce that it never
        # gave: the right password would then get `stale=true`. Unknown accounts have no password
        # to compare.
        return (line for line in REFUSAL.finditer(text) if line["account"] in self.accounts)

    async def catch_up(self):
        # The log is written some time after the answer, but in order.
        with Line(JUDGE, SYSTEM) as line:
            mark = line.request("OPTIONS", min(self.accounts))
            await line.exchange(mark, LONG)

        async def is_logged():
            return mark.headers["Call-ID"] in self.read()

        if not await within(LONG, is_logged, 0.02):
            raise self.lab.failure(self.name, "writes no security log")
