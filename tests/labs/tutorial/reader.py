"""A reader of docs/start.md at a terminal, a browser and two phones. Commands and clicks are counted."""

import contextlib
import json
import os
import re
import subprocess
import time
from collections import Counter
from pathlib import Path

from labs.harness import inside, wait
from labs.harness.manual import DOCS
from labs.harness.softphones import Baresip
from labs.tutorial.machines import OFFICE, BareHost, Premises
from labs.tutorial.services import PASSWORD
from labs.tutorial.terminal import Terminal

# A phone dials again if the other one has not rung within these seconds.
RINGS_WITHIN = 3


class Keyboard:
    def __init__(self) -> None:
        self.commands = Counter[str]()

    def enter(self, host: BareHost, command: str, answers: dict[str, str] | None = None) -> str:
        """Returns the screen."""
        self.commands[host.name] += len(re.split(r"&&|\|\||[;|]", command))
        terminal = Terminal(host, command)
        for question, answer in (answers or {}).items():
            terminal.answer(question, answer)
        screen = terminal.end()
        assert PASSWORD not in screen, screen
        return screen


class Browser:
    def __init__(self, premises: Premises, link: str) -> None:
        command = premises.office.enter("node", Path(__file__).with_name("browser.mjs"))
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        premises.lab.enter_context(self.process)
        premises.lab.callback(self.process.terminate)
        self.link = link
        self.clicks = 0
        # What the reader was told to note.
        self.note = ""

    def do(self, *action: object) -> str:
        assert self.process.stdout
        print(json.dumps(action), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        assert "error" not in answer, answer["error"]
        return answer.get("value", "")

    def close(self) -> None:
        self.process.communicate()

    def take_pictures(self, text: str) -> None:
        if os.environ.get("PALISADE_PICTURES"):
            for picture in re.findall(r"!\[.*\]\((.*)\)", text):
                self.do("picture", str(DOCS / picture))

    def follow_list(self, text: str) -> None:
        for line in text.splitlines():
            if item := re.fullmatch(r"\d+\. (.*)\.", line):
                self.clicks += sum(map(self.follow, item[1].split(". ")))
            self.take_pictures(line)

    def follow(self, sentence: str) -> int:
        """Returns the number of clicks. A field takes one, and a list two."""
        if sentence == "Open your link":
            self.do("open", self.link)
        elif sentence == "Accept the browser's warning":
            # The buttons are Advanced and Proceed.
            return 2
        elif found := re.fullmatch(r"Choose \*\*(.*)\*\*", sentence):
            self.do("choose", found[1])
        elif found := re.fullmatch(r"Type (?:`(.*)`|a password|it) into \*\*(.*)\*\*", sentence):
            self.do("type", found[1] or "three plain words here", found[2])
        elif found := re.fullmatch(r"Select `(.*)` under \*\*(.*)\*\*", sentence):
            self.do("select", *found.groups())
            return 2
        else:
            assert sentence == "Note the server's address and both accounts", f"what does {sentence!r} mean?"
            self.note = self.do("note")
        return 1


class DeskPhone(Baresip):
    """It has the password that the console has shown."""

    def __init__(self, premises: Premises, server: str, account: str, password: str) -> None:
        self.noted_password = password
        with inside(premises.office.pid):
            super().__init__(premises.lab.folder / f"phone-{account}", OFFICE, server, index=int(account) - 100)
        premises.lab.enter_context(self)
        wait(f"{account} registers", lambda: "200 OK" in self.log.read_text())

    def password(self) -> str:
        return self.noted_password

    def rings(self) -> int:
        """How often it has rung so far."""
        with contextlib.suppress(BlockingIOError):
            while part := self.events.recv(1 << 16):
                self.received += part.decode()
        return self.received.count("CALL_INCOMING")

    def call(self, other: "DeskPhone") -> None:
        """Dials until the other phone rings."""
        before = other.rings()

        def attempt() -> bool:
            self.order("dial", other.account)
            time.sleep(RINGS_WITHIN)
            self.order("hangup")
            return other.rings() > before

        wait(f"{other.account} rings", attempt)
