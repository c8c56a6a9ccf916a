"""Folders of the checkout."""

from pathlib import Path

PROJECT = Path(__file__).resolve().parents[3]
# What scripts/setup.sh has fetched or built.
TOOLS = PROJECT / "target/tools"
# Each lab that has failed has a folder there, with its logs and captures.
EVIDENCE = PROJECT / "target/labs"
# A Debian with Asterisk and MariaDB, as an OCI layout: see tests/guest.
REFERENCE_GUEST = TOOLS / "reference-guest"
