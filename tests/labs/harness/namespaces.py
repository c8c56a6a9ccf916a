"""Network namespaces. None has a name or a way out of this machine, and each ends with the lab's process."""

import contextlib
import ctypes
import subprocess
from collections.abc import Iterator

from labs.harness.errors import SetupError
from labs.harness.processes import command_of, run
from labs.harness.waiting import wait

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None)


@contextlib.contextmanager
def inside(process: int) -> Iterator[None]:
    """Puts this thread into the network namespace of a process. Sockets, threads and programs stay where they begin."""
    with open("/proc/thread-self/ns/net") as original, open(f"/proc/{process}/ns/net") as other:
        if LIBC.setns(other.fileno(), CLONE_NEWNET):
            raise SetupError(f"cannot enter the network of process {process}")
        try:
            yield
        finally:
            LIBC.setns(original.fileno(), CLONE_NEWNET)


class Namespace(contextlib.AbstractContextManager["Namespace"]):
    def __init__(self) -> None:
        # It holds the namespace until its input ends.
        self.holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE, start_new_session=True)
        self.pid = self.holder.pid
        wait("a namespace is made", lambda: command_of(self.pid)[:1] == ["cat"], pause=0.01)
        self.ip("link set lo up")

    def __exit__(self, *_: object) -> None:
        self.holder.communicate()

    def enter(self, *words: object) -> list[str]:
        """The command that runs a program in it."""
        return ["nsenter", f"--target={self.pid}", "--net", *map(str, words)]

    def run(self, *words: object, stdin: str = "") -> str:
        return run(*self.enter(*words), stdin=stdin)

    def ip(self, *lines: str) -> None:
        self.run("ip", "-batch", "-", stdin="\n".join(lines))
