"""Work that keeps a pace runs in a process of its own, where no other thread holds up the interpreter."""

import multiprocessing
from collections.abc import Callable
from typing import Generic, TypeVar

from labs.harness import Lab

Result = TypeVar("Result")

FORK = multiprocessing.get_context("fork")


class Forked(Generic[Result]):
    """It inherits all sockets, and ends with the lab at the latest."""

    def __init__(self, lab: Lab, work: Callable[[], Result]) -> None:
        self.receiver, sender = FORK.Pipe(duplex=False)
        process = FORK.Process(target=lambda: sender.send(work()))
        process.start()
        # Otherwise `result` would wait for ever after a failure.
        sender.close()
        lab.callback(process.join)
        lab.callback(process.kill)

    def result(self) -> Result:
        return self.receiver.recv()
