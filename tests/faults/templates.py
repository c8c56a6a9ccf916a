"""The archives of templates for the hosts of a rack, which reach no mirror of Debian."""

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

from rack import TESTS, Host, SetupError

CACHE = TESTS.parent / "target/tools/templates"


def fetch(program: Path, template: str) -> None:
    """Has the demo build the archive, unless the cache has a fresh one. A rack has no way to the mirror, so call this first."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        console = f"127.0.0.1:{free.getsockname()[1]}"
    command = [program.resolve(), "demo", "--template", template, "--cache", CACHE, "--console", console]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as demo:
        said = ""
        try:
            # It names its console once it has the archive.
            while line := demo.stdout.readline():
                if line.startswith("console "):
                    return
                said += line
        finally:
            demo.send_signal(signal.SIGINT)
            demo.communicate()
    raise SetupError(f"the template {template} could not be built: {said}")


def give(host: Host, template: str) -> None:
    for archive in CACHE.glob(f"{template}-*.tar"):
        try:
            os.link(archive, host.engines / "cache" / archive.name)
        except OSError:
            shutil.copy(archive, host.engines / "cache")
