"""Takes commands from the manual, word by word, and checks what they print."""

from labs.harness.errors import Failure
from labs.harness.paths import PROJECT

DOCS = PROJECT / "docs"


def section(page: str, heading: str) -> str:
    """The text below the heading that begins with these words."""
    text = (DOCS / page).read_text()
    return text.split(f"\n## {heading}")[1].split("\n## ")[0]


def code_block(text: str, number: int = 0) -> str:
    blocks = text.split("```")[1::2]
    # The first line names the language.
    return blocks[number].partition("\n")[2]


def manual(page: str, heading: str, number: int = 0) -> str:
    """A code block of a section."""
    return code_block(section(page, heading), number)


def assert_has(output: str, *parts: str) -> None:
    if missing := [part for part in parts if part not in output]:
        raise Failure(f"{missing} not in:\n{output}")
