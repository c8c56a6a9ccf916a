"""The commands and the answers of docs/start.md."""

import re

from labs.harness.manual import code_block, section
from labs.tutorial.services import PASSWORD

# What the tables describe in words. All other answers are in backticks.
ANSWERS_IN_WORDS = {"Enter": "", "the password": PASSWORD}


def step(number: int) -> str:
    return section("start.md", f"{number}. ")


def commands(text: str, block: int = 0) -> list[str]:
    return code_block(text, block).replace("\\\n", "").splitlines()


def answers(text: str) -> dict[str, str]:
    _heading, *rows = re.findall(r"^\| (.*?) \| (.*?) \|", text, re.MULTILINE)
    return {asked: cell.strip("`") if cell.startswith("`") else ANSWERS_IN_WORDS[cell] for asked, cell in rows}


def commands_to_install() -> list[str]:
    """The block before these builds the packages and copies them to the hosts, which has been done."""
    return commands(step(1), 1)


def script_to_install(packages: str) -> str:
    """It takes these packages of Debian in place of palisade-host, which has many more."""
    script = "\n".join(commands_to_install())
    assert "./palisade*.deb" in script
    return script.replace("./palisade*.deb", f"./palisade_*.deb {packages}")
