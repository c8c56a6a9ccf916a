"""Real phones, baresip and Linphone. They ask for long registrations, as desk phones do, and answer no call."""

import array
import cmath
import contextlib
import json
import math
import os
import re
import shutil
import socket
import subprocess
import wave
from collections.abc import Iterator
from pathlib import Path
from typing import Self

from labs.harness import sip
from labs.harness.errors import Failure, SetupError
from labs.harness.namespaces import inside
from labs.harness.office import PHONES, Office
from labs.harness.phone import PORTS
from labs.harness.waiting import wait

# Samples a second, samples a packet, and the pitch in hertz of what a phone says to the echo.
RATE = 8000
PACKET = 160
PITCH = 700
# The packets with that pitch that must come back, and the seconds for that.
ECHOES = 100
ECHO_WITHIN = 15
# As root, Linphone would give its audio real-time scheduling.
WITHOUT_PRIVILEGES = ("prlimit", "--rtprio=0", "setpriv", "--bounding-set=-all", "--inh-caps=-all")


class Softphone:
    program = ""

    def __init__(
        self,
        folder: Path,
        site: Office | str,
        system: str,
        index: int = 0,
        transport: str = "udp",
        registers_for: int = 3600,
    ) -> None:
        """`site` is an office, or an address on the switch.

        Phones of one site differ in `index`, which gives each its account and its ports.
        """
        if not shutil.which(self.program):
            raise SetupError(f"{self.program} is missing: run scripts/setup.sh test")
        self.office = site if isinstance(site, Office) else None
        self.address = PHONES if isinstance(site, Office) else site
        self.folder = folder
        self.system = system
        self.index = index
        self.transport = transport
        self.account = str(100 + index)
        self.port = 5060 + 2 * index
        self.registers_for = registers_for
        self.kind = f"{type(self).__name__.lower()}-{transport}"
        self.log = folder / "phone.log"
        folder.mkdir()
        self.switch_on()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def password(self) -> str:
        return sip.password_of(self.account)

    def at_site(self) -> contextlib.AbstractContextManager[None]:
        return inside(self.office.room.pid) if self.office else contextlib.nullcontext()

    def launch(self, *words: object) -> None:
        command = [*WITHOUT_PRIVILEGES, self.program, *map(str, words)]
        variables = {"HOME": str(self.folder), "PATH": os.environ["PATH"]}
        with open(self.log, "a") as log, self.at_site():
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=variables)

    def switch_on(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def restart(self) -> None:
        """Makes the phone register at once."""
        self.close()
        self.switch_on()

    def has_rung(self, caller: str) -> bool:
        raise NotImplementedError


class Baresip(Softphone):
    program = "baresip"
    # Further lines of the configuration.
    settings = ""
    flags: tuple[str, ...] = ()

    def domain(self) -> str:
        if self.transport == "udp":
            return self.system
        return f"{self.system}:{PORTS[self.transport]};transport={self.transport}"

    def switch_on(self) -> None:
        control = (self.address, 4444 + self.index)
        (self.folder / "accounts").write_text(
            f"<sip:{self.account}@{self.domain()}>;auth_pass={self.password()};regint={self.registers_for}\n"
        )
        modules = "module g711.so\n" + "".join(f"module_app {name}.so\n" for name in ("account", "menu", "ctrl_tcp"))
        (self.folder / "config").write_text(
            f"sip_listen {self.address}:{self.port}\nnet_interface {self.address}\ncall_max_calls 16\n"
            f"ctrl_tcp_listen {control[0]}:{control[1]}\nmodule_path /usr/lib/baresip/modules\n{modules}{self.settings}"
        )
        self.launch("-4", *self.flags, "-f", self.folder)
        self.received = ""
        with self.at_site():
            self.events = socket.socket()
        wait("the phone starts", lambda: self.events.connect_ex(control) == 0)
        self.events.setblocking(False)

    def order(self, command: str, parameters: str = "") -> None:
        text = json.dumps({"command": command, "params": parameters})
        self.events.sendall(f"{len(text)}:{text},".encode())

    def close(self) -> None:
        super().close()
        self.events.close()

    def has_rung(self, caller: str) -> bool:
        with contextlib.suppress(BlockingIOError):
            while part := self.events.recv(1 << 16):
                self.received += part.decode()
        events = (json.loads(event) for event in re.findall(r'\{"event".*?\}(?=,)', self.received))
        return any(event["type"] == "CALL_INCOMING" and f"sip:{caller}@" in event["peeruri"] for event in events)


def has_pitch(samples: "array.array[int]") -> bool:
    """Whether the samples are loud, with most of their energy at `PITCH`."""
    energy = sum(sample * sample for sample in samples)
    at_pitch = abs(sum(sample * cmath.exp(2j * math.pi * PITCH * index / RATE) for index, sample in enumerate(samples)))
    return 1000**2 * len(samples) < energy < 2.5 * at_pitch**2 / len(samples)


class EchoingBaresip(Baresip):
    """Sends a tone in its calls, and records what it receives. `system` includes the port."""

    # Its log has each message of SIP.
    flags = ("-s",)
    tone_seconds = 2 * ECHO_WITHIN

    def domain(self) -> str:
        return f"{self.system};transport={self.transport}"

    def switch_on(self) -> None:
        second = array.array("h", (int(8000 * math.sin(2 * math.pi * PITCH * index / RATE)) for index in range(RATE)))
        with wave.open(str(self.folder / "tone.wav"), "wb") as tone:
            tone.setparams((1, 2, RATE, 0, "NONE", ""))
            tone.writeframes(second.tobytes() * self.tone_seconds)
        self.settings = (
            f"module aufile.so\nmodule aubridge.so\nmodule sndfile.so\nsnd_path {self.folder}\n"
            f"audio_source aufile,{self.folder}/tone.wav\naudio_player aubridge,ear\n"
        )
        start = self.log.stat().st_size if self.log.exists() else 0
        super().switch_on()
        try:
            self.await_consent("REGISTER", start)
        except BaseException:
            self.close()
            raise

    def await_consent(self, method: str, start: int) -> str:
        """Waits for the 200 to a request, after this position in the log."""

        def answer() -> str | None:
            answers = re.findall(r"(?s)SIP/2.0 200 .*?\x1b", self.log.read_bytes()[start:].decode(errors="replace"))
            return next((response for response in answers if re.search(rf"CSeq: \d+ {method}", response)), None)

        return wait(f"{self.domain()} accepts the phone's {method}", answer, ECHO_WITHIN)

    def echoes(self) -> int:
        sound = b"".join(record.read_bytes().partition(b"data")[2][4:] for record in self.folder.glob("dump-*-dec.wav"))
        return sum(
            has_pitch(array.array("h", sound[end - 2 * PACKET : end]))
            for end in range(2 * PACKET, len(sound), 2 * PACKET)
        )

    def await_echoes(self) -> None:
        """Waits until `ECHOES` further packets have come back."""
        earlier = self.echoes()
        try:
            wait(f"the echo of {self.domain()}", lambda: earlier + ECHOES <= self.echoes(), ECHO_WITHIN, pause=0.5)
        except Failure as failure:
            raise Failure(f"{failure}; {self.echoes() - earlier} of {ECHOES} packets came back") from None

    @contextlib.contextmanager
    def calling_echo(self) -> Iterator[str]:
        """Calls 600, and hangs up after the block. Yields the answer to its INVITE."""
        for record in self.folder.glob("dump-*.wav"):
            record.unlink()
        start = self.log.stat().st_size
        self.order("dial", f"sip:600@{self.domain()}")
        yield self.await_consent("INVITE", start)
        self.order("hangup")
        self.await_consent("BYE", start)


class Linphone(Softphone):
    # linphonec would wait for a password when a server asks for a certificate, as Asterisk does.
    program = "linphone-daemon"
    # With this root, it checks certificates.
    authority: Path | None = None

    def switch_on(self) -> None:
        # Without this folder for its database, it does not register.
        (self.folder / ".local/share/linphone").mkdir(parents=True, exist_ok=True)
        (self.folder / "linphonerc").write_text(f"""[sip]
sip_port={self.port}
sip_tcp_port=-1
sip_tls_port=-1
use_ipv6=0
verify_server_certs={int(bool(self.authority))}
verify_server_cn={int(bool(self.authority))}
root_ca={self.authority or "/etc/ssl/certs"}
default_proxy=0
[proxy_0]
reg_proxy=<sip:{self.system}:{PORTS[self.transport]};transport={self.transport}>
reg_identity=sip:{self.account}@{self.system}
reg_expires={self.registers_for}
reg_sendregister=1
publish=0
[auth_info_0]
username={self.account}
passwd={self.password()}
[rtp]
audio_rtp_port=-1
""")
        self.launch("--config", self.folder / "linphonerc")

    def has_rung(self, caller: str) -> bool:
        output = self.log.read_text(errors="replace")
        return bool(re.search(f"LinphoneCallIncomingReceived\nFrom: .*sip:{caller}@", output))
