"""An event loop in a thread of its own, so that plain code can use scripted phones while they talk."""

import asyncio
import contextlib
import threading
from collections.abc import Coroutine
from concurrent.futures import Future
from typing import Any, TypeVar

Result = TypeVar("Result")


class EventLoop(contextlib.ExitStack):
    """It stays in the network namespace in which it is made. Its end cancels what still runs."""

    def __init__(self) -> None:
        super().__init__()
        self.loop = self.enter_context(asyncio.Runner(loop_factory=asyncio.new_event_loop)).get_loop()
        thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        thread.start()
        self.callback(thread.join)
        self.callback(self.loop.call_soon_threadsafe, self.loop.stop)

    def start(self, work: Coroutine[Any, Any, Result]) -> Future[Result]:
        return asyncio.run_coroutine_threadsafe(work, self.loop)

    def run(self, work: Coroutine[Any, Any, Result]) -> Result:
        return self.start(work).result()

    def enter_async_context(self, manager: contextlib.AbstractAsyncContextManager[Result]) -> Result:
        stack = contextlib.AsyncExitStack()
        self.callback(lambda: self.run(stack.aclose()))
        return self.run(stack.enter_async_context(manager))
