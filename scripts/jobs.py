"""Runs commands side by side, as many as the processors have room for, and measures what each costs."""

import ctypes
import os
import platform
import queue
import signal
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType

# Another job starts if this share of the processors was free since the last poll. Idle hosts use
# processor time too, so on full processors each further lab slows all others, until their hosts
# miss their leases.
FREE_SHARE = 0.15
PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}
# perf_event_attr: a software counter of 64 bytes for the task's clock, which children inherit.
TASK_CLOCK = struct.pack("=IIQ24xQ16x", 1, 64, 1, 1 << 1)
CLOSE_ON_EXEC = 8


@dataclass(frozen=True)
class Job:
    name: str
    command: list[str]
    # Both outputs are appended to it.
    log: Path
    variables: dict[str, str] = field(default_factory=dict)
    folder: Path = Path()
    is_alone: bool = False


@dataclass(frozen=True)
class Ended:
    job: Job
    code: int
    processor_seconds: float
    seconds: float


@contextmanager
def task_clock() -> Iterator[Callable[[], float]]:
    """The processor seconds of all processes that this thread starts; 0 if the kernel does not
    report them.

    The sum that `wait` returns lacks daemons, containers, and processes that end with their
    namespace.
    """
    call = PERF_EVENT_OPEN.get(platform.machine())
    numbers = map(ctypes.c_long, (0, -1, -1, CLOSE_ON_EXEC))
    counter = ctypes.CDLL(None).syscall(ctypes.c_long(call), ctypes.create_string_buffer(TASK_CLOCK), *numbers) if call else -1
    if counter < 0:
        yield lambda: 0.0
        return
    with os.fdopen(counter, "rb", buffering=0) as file:
        yield lambda: struct.unpack("=Q", file.read(8))[0] / 1e9


def wait(process: subprocess.Popen[bytes], clock: Callable[[], float]) -> tuple[int, float]:
    """The exit code and the processor seconds."""
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return process.returncode, max(clock(), used.ru_utime + used.ru_stime)


def ticks() -> tuple[int, int]:
    """The processors' idle ticks, and their total ticks."""
    user, nice, system, idle, waiting, hard, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return idle + waiting, user + nice + system + idle + waiting + hard + soft


class Pool:
    """Runs `least` jobs at once, and up to `most` while processors are free. A signal ends them,
    and starts no more.
    """

    def __init__(self, least: int, most: int, look_seconds: float) -> None:
        self.least = least
        self.most = most
        self.look_seconds = look_seconds
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.ended: queue.Queue[Ended] = queue.Queue(most)
        self.is_stopped = False
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # Under nohup, or in the background, the shell has set one of these signals to be
            # ignored.
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, self.stop)

    def stop(self, number: int, _frame: FrameType | None) -> None:
        self.is_stopped = True
        for process in list(self.processes.values()):
            with suppress(ProcessLookupError):
                os.killpg(process.pid, number)

    def work(self, job: Job) -> None:
        started = time.monotonic()
        code = 1
        cost = 0.0
        try:
            with task_clock() as clock, job.log.open("ab") as log:
                # Linux shares the processors among sessions first, so a job with many threads starves no other.
                self.processes[job.name] = subprocess.Popen(
                    job.command, cwd=job.folder, env=job.variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
                )
                if self.is_stopped:
                    self.stop(signal.SIGTERM, None)
                code, cost = wait(self.processes[job.name], clock)
        finally:
            self.processes.pop(job.name, None)
            self.ended.put(Ended(job, code, cost, time.monotonic() - started))

    def run(self, jobs: list[Job], begin: Callable[[Job], None] = lambda _: None) -> Iterator[Ended]:
        """Starts the jobs in their order."""
        waiting = list(jobs)
        running = list[Job]()
        slots = self.least
        looked = time.monotonic()
        before = ticks()
        while running or (waiting and not self.is_stopped):
            if looked + self.look_seconds <= time.monotonic():
                looked = time.monotonic()
                now = ticks()
                has_room = now[0] - before[0] > FREE_SHARE * (now[1] - before[1])
                slots = max(self.least, min(self.most, len(running) + (1 if has_room else -1)))
                before = now
            fits = len(running) < slots and not any(job.is_alone for job in running + waiting[:1])
            if waiting and not self.is_stopped and (fits or not running):
                running.append(waiting.pop(0))
                begin(running[-1])
                threading.Thread(target=self.work, args=running[-1:]).start()
                continue
            try:
                ended = self.ended.get(timeout=max(0, looked + self.look_seconds - time.monotonic()))
            except queue.Empty:
                continue
            running.remove(ended.job)
            yield ended
