"""apt takes from the repository only what the maintainer has signed."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from labs.harness import PROJECT, Lab
from labs.harness.debian import DebianHost
from labs.harness.manual import assert_has, manual
from labs.package.machines import NEEDS, start_machine
from labs.package.repository import Repository

pytestmark = [NEEDS, pytest.mark.minutes(3)]

ADD_SOURCE, INSTALL = manual("install.md", "Install from your own repository").splitlines()


@pytest.fixture(scope="module")
def repository(shared_lab: Lab, dist: Path) -> Repository:
    return Repository(shared_lab, dist.glob("*.deb"))


@pytest.fixture(scope="module")
def machine(shared_lab: Lab, debian: Path, repository: Repository) -> DebianHost:
    machine = start_machine(shared_lab, debian)
    repository.introduce(machine)
    return machine


@pytest.fixture
def host(machine: DebianHost, repository: Repository, dist: Path) -> Iterator[DebianHost]:
    """It has the maintainer's key. What a test changes in the repository is undone."""
    machine.sh(ADD_SOURCE)
    yield machine
    repository.publish(dist.glob("*.deb"))


def assert_refused(host: DebianHost, reason: str) -> None:
    host.sh("rm -f /var/lib/apt/lists/{,partial/}apt.example.com* /var/cache/apt/archives/partial/*")
    assert reason in host.says(INSTALL)
    assert not (host.root / "usr/bin/palisade").exists()


@pytest.mark.parametrize(
    ("name", "wrong", "advice"),
    [
        pytest.param("key", "", "--quick-generate-key", id="no-key"),
        pytest.param("key", "unknown", "--quick-generate-key", id="unknown-key"),
        pytest.param("key", "er", "names several keys", id="ambiguous-key"),
        pytest.param("url", "", "APT_URL=https://", id="no-url"),
        pytest.param("url", "apt.example.com", "APT_URL=https://", id="no-scheme"),
        pytest.param("folder", "{keyring}", "name a new folder", id="used-folder"),
        pytest.param("package", "{project}/README.md", "is not a Debian package", id="no-package"),
    ],
)
def test_a_wrong_argument_leaves_the_repository_as_it_is(
    repository: Repository, dist: Path, name: str, wrong: str, advice: str
):
    release = repository.served / "dists/stable/InRelease"
    before = release.read_text()
    package = next(dist.glob("palisade-host_*.deb"))
    arguments = {"key": "maintainer", "url": "https://apt.example.com", "folder": repository.served, "package": package}
    arguments[name] = wrong.format(keyring=repository.keyring, project=PROJECT)

    done = subprocess.run(repository.script(*arguments.values()), capture_output=True, text=True, check=False)

    assert_has(done.stderr, f"'{arguments[name]}'", advice)
    assert release.read_text() == before


@pytest.mark.parametrize(
    ("pattern", "old", "new", "reason"),
    [
        pytest.param("InRelease", b"Label: Palisade", b"Label: Stockade", "is not signed", id="release"),
        pytest.param("Packages", b"Section: net", b"Section: web", "Hash Sum mismatch", id="index"),
        # This is the mode of a member of the archive, so dpkg would still install the package.
        pytest.param("palisade_*.deb", b"100644", b"100664", "Hash Sum mismatch", id="package"),
    ],
)
def test_a_changed_file_is_refused(
    host: DebianHost, repository: Repository, pattern: str, old: bytes, new: bytes, reason: str
):
    file = next(repository.served.rglob(pattern))
    content = file.read_bytes()
    assert old in content
    file.write_bytes(content.replace(old, new, 1))

    assert_refused(host, reason)


def test_another_key_counts_only_once_it_is_fetched(host: DebianHost, repository: Repository, dist: Path):
    # That the machine trusts the key for other repositories is not enough.
    repository.gpg("--output", host.root / "etc/apt/trusted.gpg.d/stranger.gpg", "--export", "stranger")
    repository.publish(dist.glob("*.deb"), key="stranger")
    assert_refused(host, "is not signed")

    host.sh(ADD_SOURCE)

    assert_has(host.sh(INSTALL), "Setting up palisade-host", "palisade setup")
    assert host.sh("dpkg --verify palisade palisade-host") == ""


def test_the_removal_of_one_tool_leaves_the_others_that_servers_need(host: DebianHost):
    host.sh(INSTALL)

    assert "Removing palisade-host" in host.sh("apt-get remove -y skopeo; apt-get autoremove -y")

    for program in ("palisade", "lxc-start", "mkfs.btrfs", "qemu-system-x86_64", "mmdebstrap"):
        host.sh(f"{program} --version")
    host.sh("restic version")
