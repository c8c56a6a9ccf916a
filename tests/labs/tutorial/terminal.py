"""A person's terminal in the office."""

import os
import re
import select
import subprocess

from labs.harness.debian import PATIENCE
from labs.tutorial.machines import BareHost

QUESTION = re.compile(r"(?:^|\n)([^\n]*[\])]: )$")


class Terminal:
    """It runs one command on a host, by SSH."""

    def __init__(self, host: BareHost, command: str) -> None:
        ssh = host.ssh("-tt", command)
        self.process = subprocess.Popen(ssh, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        host.premises.lab.enter_context(self.process)
        host.premises.lab.callback(self.process.kill)
        assert self.process.stdin and self.process.stdout
        self.keyboard = self.process.stdin.fileno()
        self.output = self.process.stdout.fileno()
        self.screen = f"{host.name}# {command}\n"
        # The length of the screen at the last answer.
        self.answered = 0

    def next_question(self) -> str | None:
        """The next prompt, or None once the command has ended."""
        while not (asked := QUESTION.search(self.screen[self.answered :][-500:])):
            readable, _, _ = select.select([self.output], [], [], PATIENCE)
            assert readable, f"it hangs:\n{self.screen}"
            more = os.read(self.output, 1 << 16)
            if not more:
                return None
            self.screen += more.decode(errors="replace").replace("\r", "")
        return asked[1]

    def expect(self, question: str) -> None:
        assert (self.next_question() or "").startswith(question), f"it does not ask {question!r}:\n{self.screen}"

    def answer(self, question: str, text: str = "") -> None:
        self.expect(question)
        self.answered = len(self.screen)
        os.write(self.keyboard, f"{text}\n".encode())

    def end(self, code: int = 0) -> str:
        assert self.next_question() is None, f"it asks more:\n{self.screen}"
        assert self.process.wait() == code, f"exit code {self.process.returncode}:\n{self.screen}"
        return self.screen
