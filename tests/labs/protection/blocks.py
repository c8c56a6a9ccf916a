"""The blocks that a host has listed, and a wait for its decisions."""

import asyncio
import itertools
import math
import time
from collections import defaultdict
from typing import NamedTuple

from labs.harness.line import Line
from labs.protection.machine import SYSTEM, PbxHost
from labs.protection.waiting import LONG, within

ROWS_A_PAGE = 200
# The sensor gives a challenge three seconds before it counts as unanswered.
SETTLING = 3.5


class Block(NamedTuple):
    rule: str
    evidence: str
    scope: str
    sanction: str


async def scan(address: str, transport: str) -> None:
    """Sends one request of a well-known scanner."""
    with Line(address, SYSTEM, transport) as line:
        request = line.request("OPTIONS", "100")
        request.headers["User-Agent"] = "friendly-scanner"
        await line.exchange(request, 1, repeats=False)


class Blocks:
    """It also remembers the blocks that have ended."""

    def __init__(self, host: PbxHost, transports: tuple[str, ...] = ("udp",)) -> None:
        """With `tls` among the transports, `await_decisions` also waits for the system's reports."""
        self.host = host
        self.transports = transports
        self.seen: dict[str, set[Block]] = defaultdict(set)
        self.scanners = (f"10.{251 + n // 250 % 4}.{n % 250}.{1 + n // 1000}" for n in itertools.count())
        self.decided_at = 0.0
        self.deciding = asyncio.Lock()

    async def read(self, most: float = math.inf) -> None:
        """The newest come first."""
        for page in itertools.count(1):
            rows = await asyncio.to_thread(self.host.rows, f"/blocks?per={ROWS_A_PAGE}&page={page}")
            for row in rows:
                self.seen[row["address"]].add(Block(row["rule"], row["evidence"], row["scope"], row["sanction"]))
            if len(rows) < ROWS_A_PAGE or most <= page * ROWS_A_PAGE:
                return

    async def has(self, address: str) -> bool:
        await self.read(most=ROWS_A_PAGE)
        return bool(self.seen[address])

    def describe(self, address: str) -> str:
        return "; ".join(sorted(", ".join(map(str, block)) for block in self.seen[address])) or "no block is listed"

    async def await_decisions(self) -> None:
        """Waits until the host has decided on all packets so far: it blocks a scanner that comes after them."""
        asked_at = time.monotonic()
        async with self.deciding:
            # Those who have waited meanwhile share the next scanner.
            if self.decided_at < asked_at:
                self.decided_at = time.monotonic()
                for transport in self.transports:
                    await self.await_block(next(self.scanners), transport)

    async def await_block(self, scanner: str, transport: str) -> None:
        async def is_blocked() -> bool:
            await asyncio.gather(scan(scanner, transport), asyncio.sleep(1))
            return await self.has(scanner)

        assert await within(LONG, is_blocked), f"a scanner over {transport} is not blocked"
