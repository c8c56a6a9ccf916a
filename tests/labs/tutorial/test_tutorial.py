"""All commands, answers and clicks come from docs/start.md. With PALISADE_PICTURES=1 its pictures are taken again."""

import re
import time
from pathlib import Path

import pytest

from labs.harness import Lab, wait
from labs.harness.debian import PATIENCE
from labs.harness.manual import assert_has
from labs.tutorial.machines import BareHost, Premises
from labs.tutorial.page import answers, commands, commands_to_install, step
from labs.tutorial.reader import Browser, DeskPhone, Keyboard
from labs.tutorial.services import accepts_connections
from labs.tutorial.terminal import Terminal

# What the way to a safe customer may take: commands on one host, and clicks.
MOST_COMMANDS = 3
MOST_CLICKS = 15
# The page says half a minute.
FAILOVER_SECONDS = 60
OWNER = answers(step(2))["Your e-mail address"]
[SETUP] = commands(step(2))

Phones = dict[str, DeskPhone]


def set_up_the_hosts(premises: Premises, keyboard: Keyboard) -> tuple[str, str]:
    """Returns the link to the console, and the command that joins a host."""
    first, *others = premises.hosts
    for host in premises.hosts:
        for command in commands_to_install():
            keyboard.enter(host, command)

    screen = keyboard.enter(first, SETUP, answers(step(2)))
    assert_has(screen, "  /dev/sdb  16", "  /dev/sdc  16", "The password of the backups")
    assert premises.services.subjects(OWNER), "no test mail has come"

    join = screen.splitlines()[-1]
    [example] = commands(step(3))
    assert re.fullmatch(re.escape(example).replace("…", r"\S+"), join)
    for host in others:
        keyboard.enter(host, join, answers(step(3)))
    return re.findall(r"https://\S+#\S+", screen)[0], join


def set_up_the_phones(premises: Premises, note: str) -> Phones:
    [server] = re.findall(r"Server: (\S+)", note)
    wait("the telephone system answers", lambda: accepts_connections(premises.office, server, 5060), PATIENCE)
    premises.lab.watch("pbx", server)
    accounts = re.findall(r"Account: (\d+)\nPassword: (\S+)", note)
    return {account: DeskPhone(premises, server, account, password) for account, password in accounts}


def call(phones: Phones, text: str) -> None:
    [number] = re.findall(r"[Cc]all `(\d+)`", text)
    [caller] = [phone for account, phone in phones.items() if account != number]
    caller.call(phones[number])


def see_green_answers(premises: Premises, browser: Browser) -> None:
    assert "**Overview** has three green answers" in step(5)
    browser.do("green", 3)
    browser.do("see", "1 server has a fresh backup")
    assert list(premises.services.backups.glob("pbx/snapshots/*")), "the backup server has no backup"
    assert not any("Host Down" in subject for subject in premises.services.subjects(OWNER)), "a false alarm"


def pull_the_plug(premises: Premises, keyboard: Keyboard, phones: Phones) -> BareHost:
    screens = [keyboard.enter(premises.hosts[0], command) for command in commands(step(6))]
    heading, row = screens[-1].splitlines()[1:3]
    [dead] = [host for host in premises.hosts if row[heading.index("HOST") :].startswith(host.name)]
    earlier_mails = len(premises.services.subjects(OWNER))
    pulled = time.monotonic()
    with premises.lab.probe.allowing_silence("pbx", seconds=FAILOVER_SECONDS):
        dead.power_off()
        call(phones, step(6))
        print(f"the phone rang {time.monotonic() - pulled:.0f} s after the plug of {dead.name}")
        premises.lab.probe.await_answer("pbx")
    wait("the mail", lambda: f"Host Down: {dead.name}" in premises.services.subjects(OWNER)[earlier_mails:], PATIENCE)
    return dead


def switch_on(premises: Premises, dead: BareHost, phones: Phones) -> None:
    dead.power_on()
    [readiness] = commands(step(6), 1)
    for host in premises.hosts:
        host.await_output(f"{readiness} && echo ends with 0", "ends with 0")
    assert "Data, RAID1" in dead.sh("btrfs filesystem df /srv/palisade")
    assert "master br0" in dead.sh("ip link show eth0")
    call(phones, step(6))
    # Only here do the rules of a server's ports meet the nftables of each Debian.
    assert "Inbound Rules" not in "\n".join(premises.services.subjects(OWNER))


@pytest.mark.minutes(20)
@pytest.mark.needs(packages=["rclone", "pngquant"])
def test_a_reader_gets_from_bare_hosts_to_a_customer_who_survives_a_pulled_plug(lab: Lab, debian: Path):
    premises = Premises(lab, debian, hosts=3)
    keyboard = Keyboard()
    started = time.monotonic()
    link, join = set_up_the_hosts(premises, keyboard)

    browser = Browser(premises, link)
    browser.follow_list(step(4))
    phones = set_up_the_phones(premises, browser.note)
    call(phones, step(5))
    see_green_answers(premises, browser)
    print(f"{time.monotonic() - started:.0f} s, commands {dict(keyboard.commands)}, {browser.clicks} clicks")
    assert max(keyboard.commands.values()) <= MOST_COMMANDS
    assert browser.clicks <= MOST_CLICKS

    [check_backup] = commands(step(5))
    keyboard.enter(premises.hosts[0], check_backup)
    browser.do("green", 4)
    browser.take_pictures(step(5))
    browser.close()

    dead = pull_the_plug(premises, keyboard, phones)
    switch_on(premises, dead, phones)

    for host, command in zip(premises.hosts, [SETUP, join, join], strict=True):
        before = host.fingerprint()
        assert "Nothing was changed." in Terminal(host, command).end()
        assert host.fingerprint() == before
