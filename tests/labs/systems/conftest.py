"""The systems are built from Debian's mirror, and so by fixtures that come before any lab opens."""

import subprocess

import pytest

from labs.systems.debian import BUILT, HERE


@pytest.fixture(scope="session")
def debian13_is_built() -> None:
    subprocess.run([HERE / "build.sh", BUILT], check=True)


@pytest.fixture(scope="session", params=["bookworm", "trixie"], ids=["debian-12", "debian-13"])
def release(request: pytest.FixtureRequest) -> str:
    """The name of a Debian whose root for a host with KVM is built."""
    subprocess.run([HERE / "build.sh", BUILT, request.param], check=True)
    return request.param
