"""Steps for one machine: apt takes from the repository only what the maintainer has signed."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from machines import Machine, run
from pages import SOURCE, has, manual

if TYPE_CHECKING:
    from run import World


def refuse_wrong_arguments(world: "World") -> None:
    repository = world.repository
    package = next(world.dist.glob("palisade-host_*.deb"))
    before = (repository.served / "dists/stable/InRelease").read_text()
    right = {"key": "maintainer", "url": "https://apt.example.com", "folder": repository.served, "package": package}
    for name, wrong, advice in (
        ("key", "", "--quick-generate-key"),
        ("key", "unknown", "--quick-generate-key"),
        ("key", "er", "names several keys"),
        ("url", "", "APT_URL=https://"),
        ("url", "apt.example.com", "APT_URL=https://"),
        ("folder", repository.keyring, "name a new folder"),
        ("package", SOURCE / "README.md", "is not a Debian package"),
    ):
        command = ["env", f"GNUPGHOME={repository.keyring}", SOURCE / "scripts/repository.sh", *(right | {name: wrong}).values()]
        has(run(command, may_fail=True), f"'{wrong}'", advice)
    assert (repository.served / "dists/stable/InRelease").read_text() == before


def refuse_changes(world: "World") -> None:
    (host,) = world.hosts
    served = world.repository.served
    host.sh(manual("install.md", "Install from your own repository").splitlines()[0])
    with changed(served / "dists/stable/InRelease", b"Label: Palisade", b"Label: Stockade"):
        expect_refusal(host, "is not signed")
    with changed(next(served.rglob("Packages")), b"Section: net", b"Section: web"):
        expect_refusal(host, "Hash Sum mismatch")
    # The mode of a member of the archive: dpkg would still install this package.
    with changed(next(served.glob("pool/palisade_*")), b"100644", b"100664"):
        expect_refusal(host, "Hash Sum mismatch")


def refuse_a_foreign_key(world: "World") -> None:
    """The key is refused even if the machine trusts it for other repositories."""
    (host,) = world.hosts
    repository = world.repository
    run(["gpg", "--homedir", repository.keyring, "--output", host.root / "etc/apt/trusted.gpg.d/stranger.gpg", "--export", "stranger"])
    repository.publish(world.dist.glob("*.deb"), key="stranger")
    expect_refusal(host, "is not signed")


def accept_a_new_key(world: "World") -> None:
    """The administrator fetches the file with the key again."""
    (host,) = world.hosts
    has(host.sh(manual("install.md", "Install from your own repository")), "Setting up palisade-host", "palisade setup")
    assert host.sh("dpkg --verify palisade palisade-host") == ""


def keep_what_servers_need(world: "World") -> None:
    """Removing one of the tools takes palisade-host along."""
    (host,) = world.hosts
    has(host.sh("apt-get remove -y skopeo; apt-get autoremove -y"), "Removing palisade-host")
    host.sh("for program in palisade lxc-start mkfs.btrfs qemu-system-x86_64 mmdebstrap; do $program --version; done; restic version")


@contextmanager
def changed(file: Path, old: bytes, new: bytes) -> Iterator[None]:
    whole = file.read_bytes()
    assert old in whole
    file.write_bytes(whole.replace(old, new, 1))
    yield
    file.write_bytes(whole)


def expect_refusal(host: Machine, reason: str) -> None:
    host.sh("rm -f /var/lib/apt/lists/{,partial/}apt.example.com* /var/cache/apt/archives/partial/*")
    has(host.says(manual("install.md", "Install from your own repository").splitlines()[1]), reason)
    assert not (host.root / "usr/bin/palisade").exists()


STEPS = [refuse_wrong_arguments, refuse_changes, refuse_a_foreign_key, accept_a_new_key, keep_what_servers_need]
