"""What the labs for `server import --from-ssh` share: one host, the old machine, its phone behind NAT, and a caller."""

import contextlib
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from labs.harness import Lab
from labs.harness.dialler import Dialler, Line
from labs.harness.office import Office
from labs.harness.processes import running
from labs.harness.softphones import Baresip
from labs.servers.old_machine import ADDRESS, OldMachine

FIRST_PASS = f"server import --from-ssh root@{ADDRESS} --as pbx1"
SWITCH = f"{FIRST_PASS} --update --switch-off"
RINGS_WITHIN = 60


class Move:
    """The phone outside watches the old machine's address as `pbx1`, whichever machine has it."""

    def __init__(self, lab: Lab, archive: Path, recordings: int, recording_bytes: int = 100_000) -> None:
        self.lab = lab
        self.host = lab.cluster(hosts=1, pool="12G").host
        self.old = OldMachine(lab, archive, recordings, recording_bytes)
        self.log = lab.folder / "import.log"
        office = lab.enter_context(Office("10.77.0.240"))
        phone = lab.enter_context(Baresip(lab.folder / "phone", office, ADDRESS))
        self.line = Line("10.77.0.210", ADDRESS, phone.account)
        self.dialler = lab.enter_context(Dialler([self.line]))
        self.ring()
        lab.watch("pbx1", ADDRESS)

    def ring(self) -> None:
        silent = self.dialler.silent([self.line], time.monotonic(), RINGS_WITHIN)
        assert not silent, f"the phone does not ring: {self.line.last_answer}"

    def palisade(self, line: str) -> str:
        """Runs a command, and prints it with its time and its output."""
        began = time.monotonic()
        output = self.host.palisade(line)
        print(f"$ palisade {line}  # {time.monotonic() - began:.1f} s\n{output}")
        return output

    def inside(self, line: str, server: str = "pbx1") -> str:
        return self.host.inside(server, "sh", "-c", line).strip()

    @contextlib.contextmanager
    def started(self, line: str) -> Iterator[subprocess.Popen[bytes]]:
        """A command in a process group of its own, as a shell starts it.

        It is outside the host's PID namespace, so that the lab can signal that group.
        """
        on_host = ["nsenter", f"--target={self.host.init}", "--net"]
        words = [*on_host, self.host.program, *shlex.split(line), "--config", self.host.configuration]
        self.log.unlink(missing_ok=True)
        with running(*words, log=self.log) as command:
            try:
                yield command
            finally:
                print(f"$ palisade {line}\n{self.output()}")
                # Its `ssh` can outlive it.
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(command.pid, signal.SIGKILL)

    def output(self) -> str:
        """What the last started command has printed."""
        return self.log.read_text()
