"""The Asterisk of the reference guest, alone in a chroot."""

import asyncio
import fcntl
import json
import re
import shutil
from collections.abc import Iterable
from pathlib import Path

from labs.harness import Lab, SetupError, run, sip
from labs.harness.line import Line
from labs.harness.paths import REFERENCE_GUEST
from labs.protection.machine import JUDGE, SYSTEM, PbxHost
from labs.protection.pbx import Pbx
from labs.protection.waiting import LONG, within

MODULES = (
    "res_timing_timerfd",
    "res_pjproject",
    "res_sorcery_astdb",
    "res_sorcery_config",
    "res_sorcery_memory",
    "res_rtp_asterisk",
    "res_security_log",
    "res_pjsip",
    "res_pjsip_session",
    "res_pjsip_pubsub",
    "res_pjsip_nat",
    "res_pjsip_registrar",
    "res_pjsip_authenticator_digest",
    "res_pjsip_endpoint_identifier_user",
    "chan_pjsip",
)
FILES = {
    "asterisk.conf": "[directories]\nastdbdir => /srv\nastrundir => /srv\nastlogdir => /srv\n"
    "[options]\nentityid = 02:00:00:00:00:01\n",
    # A full queue would lose lines that the judge counts.
    "logger.conf": "[general]\nlogger_queue_limit = 1000000\n[logfiles]\nsecurity.log => security\nconsole => error\n",
    "sorcery.conf": "[res_pjsip]\ncontact = memory\n",
}
# PJSIP logs this event for all credentials that do not fit, also with a nonce that it never gave: the right password
# would then get `stale=true`.
REFUSAL = re.compile(
    r'SecurityEvent="ChallengeResponseFailed".*?AccountID="(?P<account>[^"]*)"'
    r'.*?RemoteAddress="IPV4/\w+/(?P<source>[\d.]+)/'
)
ENTER = 'mount --bind "$1" "$0/srv" && mount --bind "$1/etc" "$0/etc/asterisk" && shift && exec chroot "$0" "$@"'


def unpacked() -> Path:
    """The guest's packages as a tree, which later runs use again."""

    def blob(descriptor):
        return REFERENCE_GUEST / "blobs" / descriptor["digest"].replace(":", "/")

    if not REFERENCE_GUEST.exists():
        raise SetupError("the reference guest is missing: run scripts/setup.sh test")
    manifest = blob(json.loads((REFERENCE_GUEST / "index.json").read_text())["manifests"][0])
    packages = blob(json.loads(manifest.read_text())["layers"][0])
    tree = REFERENCE_GUEST.with_name("reference-guest-tree")
    stamp = tree / packages.name
    with open(f"{tree}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists():
            shutil.rmtree(tree, ignore_errors=True)
            tree.mkdir()
            run("tar", "-xf", packages, "-C", tree, "--exclude=*mysql*", "--exclude=*mariadb*")
            stamp.touch()
    return tree


def section(name: str, **options: object) -> str:
    return f"[{name}]\n" + "".join(f"{key} = {value}\n" for key, value in options.items())


def general_sections(bind: str = "0.0.0.0", **options: object) -> str:
    transports = [section(kind, type="transport", protocol=kind, bind=f"{bind}:5060") for kind in ("udp", "tcp")]
    return section("global", type="global", taskprocessor_overload_trigger="none", **options) + "".join(transports)


def account_sections(name: str, contacts: int = 1, **options: object) -> str:
    """The options are those of the endpoint."""
    return (
        section(name, type="endpoint", auth=name, aors=name, **options)
        + section(name, type="aor", max_contacts=contacts, remove_existing="yes", minimum_expiration=1)
        + section(name, type="auth", username=name, password=sip.password_of(name))
    )


class Asterisk(Pbx):
    name = "asterisk"

    def __init__(self, lab: Lab, host: PbxHost, accounts: Iterable[str], modules: Iterable[str] = ()) -> None:
        self.folder = lab.folder / "asterisk"
        super().__init__(lab, host, accounts, self.folder / "security.log")
        self.tree = unpacked()
        self.etc = self.folder / "etc"
        self.etc.mkdir(parents=True)
        for name, text in FILES.items():
            self.write(name, text)
        loads = "".join(f"load = {name}.so\n" for name in (*MODULES, *modules))
        self.write("modules.conf", f"[modules]\nautoload = no\n{loads}")
        self.write("pjsip.conf", general_sections(), *map(account_sections, sorted(self.accounts)))

    def write(self, name: str, *parts: str) -> None:
        """Replaces a file of /etc/asterisk."""
        (self.etc / name).write_text("".join(parts))

    def add_section(self, name: str, **options: object) -> None:
        with open(self.etc / "pjsip.conf", "a") as configuration:
            configuration.write(section(name, **options))

    def add_partner(self, address: str) -> None:
        self.add_section(f"trunk-{address}", type="endpoint", aors=f"trunk-{address}")
        self.add_section(f"trunk-{address}", type="aor", contact=f"sip:{address}:5060")

    def sample(self, name: str) -> str:
        """A file of /etc/asterisk as Debian's package has it."""
        return (self.tree / f"usr/share/asterisk/conf/samples/{name}.sample").read_text()

    def command(self, *arguments: str) -> list[object]:
        return ["unshare", "--mount", "sh", "-c", ENTER, self.tree, self.folder, "/usr/sbin/asterisk", *arguments]

    def launch(self) -> None:
        self.lab.start(self.name, *self.command("-f", "-n"))

    def console(self, line: str) -> str:
        return run(*self.command("-rx", line))

    async def send_options(self, system: str, address: str) -> None:
        _, console = await asyncio.open_unix_connection(self.folder / "asterisk.ctl")
        console.write(f"pjsip qualify trunk-{address}\0".encode())
        # Asterisk gives up a command whose console is closed before the greeting is written.
        asyncio.get_running_loop().call_later(2, console.close)

    def wrong_passwords(self, text: str) -> Iterable[re.Match[str]]:
        return REFUSAL.finditer(text)

    async def catch_up(self) -> None:
        # The log is written some time after the answer, but in order.
        with Line(JUDGE, SYSTEM) as line:
            mark = line.request("OPTIONS", min(self.accounts))
            await line.exchange(mark, LONG)

        async def is_logged() -> bool:
            return mark.headers["Call-ID"] in self.read()

        if not await within(LONG, is_logged, 0.02):
            raise SetupError("Asterisk writes no security log")
