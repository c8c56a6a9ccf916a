"""A reader of docs/start.md. All commands, answers and clicks come from that page, and are counted."""

import json
import re
import subprocess
import time
from collections import Counter
from pathlib import Path

from lab import SOURCE, Host, Lab, Terminal, has, wait
from outside import PASSWORD, Mirror, Phone, Services, answers_sip

MOST_COMMANDS = {"bookworm": 3, "trixie": 3}
MOST_CLICKS = 15


def section(number: int) -> str:
    return (SOURCE / "docs/start.md").read_text().split(f"\n## {number}. ")[1].split("\n## ")[0]


def commands(text: str, block: int = 0) -> list[str]:
    return re.findall(r"```sh\n(.*?)```", text, re.DOTALL)[block].replace("\\\n", "").splitlines()


def answers(text: str) -> dict[str, str]:
    rows = re.findall(r"^\| (.*?) \| (.*?) \|", text, re.MULTILINE)[1:]
    return {asked: cell[1:-1] if cell[0] == "`" else {"Enter": "", "the password": PASSWORD}[cell] for asked, cell in rows}


def commands_to_install() -> list[str]:
    """The block before these builds the packages and copies them to the hosts. `make` and run.py have done that."""
    return commands(section(1), 1)


def script_to_install(few: str) -> str:
    """Takes these packages of Debian in place of palisade-host."""
    script = "\n".join(commands_to_install())
    has(script, "./palisade*.deb")
    return script.replace("./palisade*.deb", f"./palisade_*.deb {few}")


class Reader:
    def __init__(self, lab: Lab, services: Services, hosts: list[Host], takes_screenshots: bool) -> None:
        self.lab = lab
        self.services = services
        self.hosts = hosts
        self.takes_screenshots = takes_screenshots
        self.commands = Counter[str]()
        self.answers = Counter[str]()
        self.clicks = 0
        self.owner = answers(section(2))["Your e-mail address"]

    def enter(self, host: Host, command: str, text: str = "") -> str:
        """Runs a command, with the answers from the table in `text`."""
        self.commands[host.name] += len(re.split(r"&&|\|\||[;|]", command))
        terminal = Terminal(host, command)
        for question, answer in answers(text).items():
            terminal.answer(question, answer)
            self.answers[host.name] += 1
        screen = terminal.end()
        assert PASSWORD not in screen, screen
        return screen

    def browse(self, *action: object) -> str:
        print(json.dumps(action), file=self.browser.stdin, flush=True)
        answer = json.loads(self.browser.stdout.readline())
        assert "error" not in answer, answer["error"]
        return answer.get("value", "")

    def look(self, text: str) -> None:
        for screenshot in re.findall(r"!\[.*\]\((.*)\)", text) if self.takes_screenshots else []:
            self.browse("picture", str(SOURCE / "docs" / screenshot))

    def follow(self, sentence: str) -> int:
        """Returns the number of clicks. A field takes one, and a list two."""
        if sentence == "Open your link":
            self.browse("open", re.findall(r"https://\S+#\S+", self.first_screen)[0])
        elif sentence == "Accept the browser's warning":
            # Advanced, Proceed.
            return 2
        elif found := re.fullmatch(r"Choose \*\*(.*)\*\*", sentence):
            self.browse("choose", found[1])
        elif found := re.fullmatch(r"Type (?:`(.*)`|a password|it) into \*\*(.*)\*\*", sentence):
            self.browse("type", found[1] or "three plain words here", found[2])
        elif found := re.fullmatch(r"Select `(.*)` under \*\*(.*)\*\*", sentence):
            self.browse("select", *found.groups())
            return 2
        else:
            assert sentence == "Note the server's address and both accounts", f"what does {sentence!r} mean?"
            self.note = self.browse("note")
        return 1

    def install(self) -> None:
        self.started = time.monotonic()
        Mirror.seconds = 0
        for host in self.hosts:
            for command in commands_to_install():
                self.enter(host, command)

    def set_up_the_first_host(self) -> None:
        (command,) = commands(section(2))
        self.first_screen = self.enter(self.hosts[0], command, section(2))
        has(self.first_screen, "  /dev/sdb  16", "  /dev/sdc  16", "The password of the backups")
        assert self.services.subjects(self.owner), "no test mail has come"

    def add_the_other_hosts(self) -> None:
        self.line = self.first_screen.splitlines()[-1]
        (example,) = commands(section(3))
        assert re.fullmatch(re.escape(example).replace("…", r"\S+"), self.line), self.line
        for host in self.hosts[1:]:
            self.enter(host, self.line, section(3))

    def add_a_customer(self) -> None:
        script = Path(__file__).with_name("browser.mjs")
        self.browser = self.lab.start(self.lab.office, "node", script, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        for line in section(4).splitlines():
            for step in re.findall(r"^\d+\. (.*)\.$", line):
                self.clicks += sum(map(self.follow, step.split(". ")))
            self.look(line)

    def call(self, text: str) -> None:
        (number,) = re.findall(r"[Cc]all `(\d+)`", text)
        (caller,) = (phone for account, phone in self.phones.items() if account != number)
        caller.call(number, self.phones[number])

    def make_a_call(self) -> None:
        (server,) = re.findall(r"Server: (\S+)", self.note)
        wait("the telephone system answers", lambda: answers_sip(self.lab, server))
        accounts = re.findall(r"Account: (\d+)\nPassword: (\S+)", self.note)
        self.phones = {account: Phone(self.lab, server, account, password) for account, password in accounts}
        self.call(section(5))

    def see_green_answers(self) -> None:
        has(section(5), "**Overview** has three green answers")
        self.browse("green", 3)
        self.browse("see", "1 server has a fresh backup")
        seconds = time.monotonic() - self.started
        assert list(self.services.folder.glob("backups/pbx/snapshots/*")), "the backup server has no backup"
        assert not any("Host Down" in subject for subject in self.services.subjects(self.owner)), "a false alarm"
        print(f"    commands {dict(self.commands)}, answers {dict(self.answers)}, {self.clicks} clicks")
        busy = [int((host.cgroup / "cpu.stat").read_text().split()[1]) // 10**6 for host in self.hosts]
        print(f"    {seconds:.0f} s, of which {Mirror.seconds:.0f} s were downloads; the hosts used {busy} s of a processor")
        assert max(self.commands.values()) <= MOST_COMMANDS[self.lab.suite] and self.clicks <= MOST_CLICKS

    def test_the_backup(self) -> None:
        self.enter(self.hosts[0], *commands(section(5)))
        self.browse("green", 4)
        self.look(section(5))
        self.browser.communicate()

    def pull_the_plug(self) -> None:
        screens = [self.enter(self.hosts[0], command) for command in commands(section(6))]
        heading, row = screens[-1].splitlines()[1:3]
        (self.dead,) = (host for host in self.hosts if row[heading.index("HOST") :].startswith(host.name))
        pulled = time.monotonic()
        earlier = len(self.services.subjects(self.owner))
        self.dead.cut_the_power()
        self.call(section(6))
        print(f"    the phone rang {time.monotonic() - pulled:.0f} s after the plug of {self.dead.name}")
        wait("the mail", lambda: f"Host Down: {self.dead.name}" in self.services.subjects(self.owner)[earlier:])

    def switch_it_on(self) -> None:
        self.dead.switch_on()
        (command,) = commands(section(6), 1)
        for host in self.hosts:
            host.wait_for(f"{command} && echo ends with 0", "ends with 0")
        has(self.dead.sh("btrfs filesystem df /srv/palisade; ip link show eth0"), "Data, RAID1", "master br0")
        self.call(section(6))
        subjects = self.services.subjects(self.owner)
        print(f"    mails: {subjects}")
        # Only here do the rules of a server's ports meet the nftables of each Debian.
        assert not any("Inbound Rules" in subject for subject in subjects), subjects

    def run_setup_again(self) -> None:
        for host, command in zip(self.hosts, [*commands(section(2)), self.line, self.line]):
            before = host.fingerprint()
            has(Terminal(host, command).end(), "Nothing was changed.")
            assert host.fingerprint() == before

    STEPS = (
        install, set_up_the_first_host, add_the_other_hosts, add_a_customer, make_a_call, see_green_answers, test_the_backup, pull_the_plug,
        switch_it_on, run_setup_again,
    )
