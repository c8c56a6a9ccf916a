"""Takes commands from the manual, and checks what they print."""

from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]


def manual(page: str, heading: str, number: int = 0) -> str:
    """A code block of a section."""
    section = (SOURCE / "docs" / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return section.split("```")[1 + 2 * number].split("\n", 1)[1]


def has(text: str, *parts: str) -> None:
    assert all(part in text for part in parts), f"{parts} in:\n{text}"
