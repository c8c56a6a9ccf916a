"""The archives of templates for the hosts of a lab, which reach no mirror of Debian."""

import fcntl
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from labs.harness.errors import SetupError
from labs.harness.host import Host
from labs.harness.paths import PROJECT, TOOLS

CACHE = TOOLS / "templates"
SOURCE = PROJECT / "src/engines/images/catalogue/archive.rs"
# A host would try to rebuild an archive of 14 days.
FRESH_SECONDS = 13 * 24 * 3600


def is_cached(template: str) -> bool:
    [version] = re.findall(r"const ARCHIVE_VERSION: u32 = (\d+);", SOURCE.read_text())
    return any(
        time.time() - FRESH_SECONDS < archive.stat().st_mtime for archive in CACHE.glob(f"{template}-*-v{version}.tar")
    )


def fetch(program: Path, template: str) -> None:
    """Has the demo build the archive, unless the cache has a fresh one. It needs the mirror."""
    # The build of another template holds the lock for minutes.
    if is_cached(template):
        return
    CACHE.parent.mkdir(parents=True, exist_ok=True)
    # Of several labs that start together, one builds it.
    with open(CACHE.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not is_cached(template):
            build(program, template)


def build(program: Path, template: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        console = f"127.0.0.1:{free.getsockname()[1]}"
    command = [str(program.resolve()), "demo", "--template", template, "--cache", str(CACHE), "--console", console]
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as demo:
        assert demo.stdout
        output = ""
        try:
            # The demo prints its console's address once it has the archive.
            while line := demo.stdout.readline():
                if line.startswith("console "):
                    return
                output += line
        finally:
            demo.send_signal(signal.SIGINT)
            demo.communicate()
    raise SetupError(f"the template {template} could not be built: {output}")


def give(host: Host, template: str) -> None:
    for archive in CACHE.glob(f"{template}-*.tar"):
        try:
            os.link(archive, host.engines / "cache" / archive.name)
        except OSError:
            shutil.copy(archive, host.engines / "cache")
