from pathlib import Path

import pytest

from labs.harness import PROJECT, TOOLS, run


@pytest.fixture(scope="session")
def old_root() -> Path:
    """The archive of the old machine's files. It is built from Debian's mirror, and so before any lab opens."""
    archive = TOOLS / "old-machine.tar"
    if not archive.exists():
        run(PROJECT / "tests/guest/old-machine.sh", archive)
    return archive
