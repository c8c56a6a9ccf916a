"""Starts programs, and reads what /proc says of them."""

import contextlib
import os
import shlex
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from labs.harness.errors import SetupError


def run(*words: object, stdin: str = "") -> str:
    """Runs a program that the lab itself needs, and returns its output."""
    command = [str(word) for word in words]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SetupError(f"{shlex.join(command)}: {done.stderr or done.stdout}")
    return done.stdout


@contextlib.contextmanager
def running(*words: object, log: Path, cwd: Path | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program beside the lab. It ends with the block, and with the thread that has started it."""
    command = ["setpriv", "--pdeathsig=KILL", *map(str, words)]
    with log.open("a") as output:
        process = subprocess.Popen(
            command, cwd=cwd, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )
    try:
        yield process
    finally:
        if process.returncode is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def command_of(process: int) -> list[str]:
    try:
        return Path(f"/proc/{process}/cmdline").read_text(errors="replace").split("\0")
    except OSError:
        return []


def stat(process: int) -> list[str]:
    """The fields of proc(5) from the state on; none if the process has ended."""
    try:
        return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


def family(process: int) -> list[int]:
    """The ids of a process and of its descendants."""
    parents = {int(entry): stat(int(entry))[1:2] for entry in os.listdir("/proc") if entry.isdigit()}
    found = [process]
    for parent in found:
        found += [child for child, of in parents.items() if of == [str(parent)]]
    return found


def processor_seconds(process: int) -> float:
    """The processor time of a process and of its descendants, also of those that have ended."""
    ticks = sum(int(count) for member in family(process) for count in stat(member)[11:15])
    return ticks / os.sysconf("SC_CLK_TCK")
