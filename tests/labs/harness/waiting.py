"""Waits for a condition, so that no lab depends on the speed of its machine."""

import time
from collections.abc import Callable
from typing import TypeVar

from labs.harness.errors import Failure

Found = TypeVar("Found")

# The timeout in seconds for what must happen anyway. Only a defect reaches it.
TIMEOUT = 180


def wait(what: str, reached: Callable[[], Found | None], seconds: float = TIMEOUT, pause: float = 0.2) -> Found:
    """Calls `reached` until its result is true, and returns that."""
    end = time.monotonic() + seconds
    while not (found := reached()):
        if end < time.monotonic():
            raise Failure(f"not within {seconds} s: {what}")
        time.sleep(pause)
    return found
