"""The machines of docs/install.md."""

from pathlib import Path

import pytest

from labs.harness import Lab
from labs.harness.debian import DebianHost

# What the apt repository needs.
NEEDS = pytest.mark.needs(packages=["gpg", "gpg-agent"], tools=["package"])


class ManualHost(DebianHost):
    """It has the address that the manual's examples give it."""

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"10.0.0.{number}"
        self.gateway = "10.0.0.254"


def start_machine(lab: Lab, debian: Path) -> DebianHost:
    host = lab.add_host(ManualHost, lab.folder)
    host.install_system(debian)
    host.power_on()
    return host
