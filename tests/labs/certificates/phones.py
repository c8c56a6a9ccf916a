"""Two real phones on TLS in one office: Linphone, which trusts only pebble's root, and baresip, which calls it."""

from pathlib import Path

from labs.certificates.steps import PBX
from labs.harness import TIMEOUT, Lab, wait
from labs.harness.office import Office
from labs.harness.softphones import EchoingBaresip, Linphone

OFFICE = "10.77.0.240"
TLS_PORT = 5061


class Caller(EchoingBaresip):
    """It checks no certificate, and its tone outlasts a renewal."""

    tone_seconds = 3 * TIMEOUT

    def __init__(self, lab: Lab, office: Office, address: str) -> None:
        super().__init__(lab.folder / "phone-0", office, f"{address}:{TLS_PORT}", 0, "tls")
        lab.enter_context(self)


class CheckingPhone(Linphone):
    def __init__(self, lab: Lab, office: Office, root: Path) -> None:
        self.authority = root
        super().__init__(lab.folder / "phone-1", office, PBX, 1, "tls")
        lab.enter_context(self)

    def registers(self) -> bool:
        """Whether it registers on a new connection."""

        def outcome() -> str | None:
            assert self.process.stdin
            self.process.stdin.write(b"register-status ALL\n")
            self.process.stdin.flush()
            output = self.log.read_text(errors="replace")[start:]
            return next((word for word in ("RegistrationOk", "RegistrationFailed") if word in output), None)

        self.restart()
        start = len(self.log.read_text(errors="replace"))
        return wait("Linphone tries to register", outcome, pause=1) == "RegistrationOk"

    def await_ring(self, caller: Caller) -> None:
        self.log.write_text("")
        caller.order("dial", f"sip:{self.account}@{caller.domain()}")
        wait("Linphone rings", lambda: self.has_rung(caller.account))
        caller.order("hangup")
