from collections.abc import Iterator
from pathlib import Path

import pytest

from labs.harness import Lab, releases
from labs.harness.plugin import opened_lab
from labs.package.installation import Installation


@pytest.fixture(scope="session")
def dist() -> Path:
    return releases.dist()


@pytest.fixture(scope="module", params=["bookworm", pytest.param("trixie", marks=pytest.mark.soak)])
def debian(request: pytest.FixtureRequest) -> Path:
    return releases.minimal_debian(request.param)


@pytest.fixture(scope="module")
def shared_lab(request: pytest.FixtureRequest, debian: Path) -> Iterator[Lab]:
    """Each release of Debian gets a lab of its own."""
    with opened_lab(request) as new:
        yield new


@pytest.fixture(scope="session")
def trixie() -> Path:
    return releases.minimal_debian("trixie")


@pytest.fixture(scope="session")
def last_package() -> Path:
    return releases.package_of(releases.last_release())


@pytest.fixture
def installation(lab: Lab, subtests: pytest.Subtests, trixie: Path, dist: Path, last_package: Path) -> Installation:
    return Installation(lab, subtests, trixie, [last_package, *dist.glob("*.deb")])
