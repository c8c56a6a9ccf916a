"""Waits during which the phones keep answering."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from labs.harness import wait

Result = TypeVar("Result")

# The timeout in seconds for what must happen anyway.
LONG = 60
# Seconds within which the host must block a source that has earned it.
PATIENCE = 15
LOOK_AFTER = 0.2


async def eventually(what: str, reached: Callable[[], object], seconds: float = LONG) -> None:
    await asyncio.to_thread(wait, what, reached, seconds)


async def within(seconds: float, reached: Callable[[], Awaitable[object]], pause: float = 0.05) -> bool:
    """Awaits `reached()` until it is true, and says whether it became so in time."""
    end = time.monotonic() + seconds
    while not await reached():
        if end <= time.monotonic():
            return False
        await asyncio.sleep(pause)
    return True


async def unless_dropped(
    is_dropped: Callable[[], Awaitable[bool]], work: Awaitable[Result], seconds: float, grace: float = 0
) -> Result | None:
    """What `work` returns, or None after `seconds`. Once its packets are dropped, it has only `grace` left."""
    task = asyncio.ensure_future(work)
    try:
        for _ in range(round(seconds / LOOK_AFTER)):
            await asyncio.wait([task], timeout=LOOK_AFTER)
            if task.done() or await is_dropped():
                await asyncio.wait([task], timeout=grace)
                break
        with contextlib.suppress(OSError):
            return task.result() if task.done() else None
        return None
    finally:
        task.cancel()
