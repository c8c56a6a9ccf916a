"""The packages of this checkout and of earlier releases, and the minimal Debian systems that install them.

What is missing is built once, which needs the network. So call these functions before the lab opens: in a fixture of
the session or of the module.
"""

import contextlib
import fcntl
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

from labs.harness.errors import SetupError
from labs.harness.paths import PROJECT
from labs.harness.processes import run

CACHE = PROJECT / "target/test-package"
HERE = Path(__file__).parent


@contextlib.contextmanager
def locked(name: str) -> Iterator[None]:
    """Of several labs that start together, one builds what all need."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def dist() -> Path:
    """The folder that `make release` has written. PALISADE_DIST names another one."""
    folder = Path(os.environ.get("PALISADE_DIST", PROJECT / "target/dist")).resolve()
    if not list(folder.glob("palisade-host_*.deb")):
        raise SetupError(f"{folder} has no package palisade-host: run `make release`")
    return folder


def last_release() -> str:
    """Its commit."""
    return run(PROJECT / "scripts/releases.py", "last").strip()


def package_of(commit: str) -> Path:
    package = CACHE / f"palisade_{commit}.deb"
    with locked(package.stem):
        if not package.exists():
            run(HERE / "packed.sh", commit, package)
    return package


def program_of(commit: str) -> Path:
    package = package_of(commit)
    unpacked = package.with_suffix("")
    with locked(package.stem):
        if not unpacked.exists():
            unfinished = package.with_suffix(".new")
            run("dpkg-deb", "--extract", package, unfinished)
            unfinished.rename(unpacked)
    return unpacked / "usr/bin/palisade"


def minimal_debian(suite: str) -> Path:
    """A root file system, in a folder with the name of the suite. It is made again when its recipe changes."""
    root = CACHE / "debian" / suite
    script = HERE / "debian_root.sh"
    control = (PROJECT / "packaging/debian/palisade-host.control").read_text()
    recipe = script.read_text() + re.findall("^Depends:.*", control, re.MULTILINE)[0]
    made_by = root.with_suffix(".recipe")
    with locked(f"debian-{suite}"):
        if not made_by.exists() or made_by.read_text() != recipe:
            made_by.unlink(missing_ok=True)
            shutil.rmtree(root, ignore_errors=True)
            run(script, suite, root)
            made_by.write_text(recipe)
    return root
