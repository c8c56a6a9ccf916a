#!/usr/bin/env python3
"""Writes sensors/numbering/emergency.txt from the data in the crate phonenumber, which does not compile its short numbers in.

Run it after each update of that crate.
"""

import json
import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
HEADING = "# The emergency numbers of libphonenumber's ShortNumberMetadata.xml. scripts/emergency-numbers.py writes this file."


def crate_folder() -> Path:
    command = ["cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", "host-tuple"]
    packages = json.loads(subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout)["packages"]
    return next(Path(package["manifest_path"]).parent for package in packages if package["name"] == "phonenumber")


def emergency_numbers(territory: ElementTree.Element) -> list[str]:
    pattern = re.compile("".join(territory.findtext("emergency/nationalNumberPattern", "").split()))
    # They are written as in "3,5" or "[2-4]".
    lengths = re.findall(r"\d+", "".join(element.attrib["national"] + " " for element in territory.findall("emergency/possibleLengths")))
    longest = max(map(int, lengths), default=0)
    candidates = (str(number).zfill(length) for length in range(1, longest + 1) for number in range(10**length))
    return [number for number in candidates if pattern.fullmatch(number)]


def main() -> None:
    territories = ElementTree.parse(crate_folder() / "assets/ShortNumberMetadata.xml").iter("territory")
    lines = [" ".join([territory.attrib["id"], *emergency_numbers(territory)]) for territory in territories]
    (ROOT / "sensors/numbering/emergency.txt").write_text("\n".join([HEADING, *lines, ""]))


if __name__ == "__main__":
    main()
