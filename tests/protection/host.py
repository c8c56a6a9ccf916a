"""The Palisade host under test, and what its kernel drops."""

import asyncio
import contextlib
import itertools
import math
import re
import time
from pathlib import Path

from lab import LONG, SetupError, ask_api, run, within

DROPPING_SET = re.compile(r"set (?:blocked|provisional|soft|narrow|denied|system_ports|around_phones)4 \{(.*?)\n\t\}", re.DOTALL)
SPARED_SET = re.compile(r"set spared_phones4 \{(.*?)\n\t\}", re.DOTALL)
LOOK_AFTER = 0.2
ROWS_A_PAGE = 200
# An address, perhaps a system, perhaps a port.
ELEMENT = re.compile(r"(\d+\.\d+\.\d+\.\d+)(?: \. \d+\.\d+\.\d+\.\d+)?(?: \. (\d+))?")


class Host:
    def __init__(self, lab, program):
        self.lab = lab
        self.program = Path(program).resolve()
        run(self.program, "cluster", "init", "--out", lab.folder / "cluster",
            "--host", "pbx=127.0.0.1:7100", "--device", "eth0")
        self.configuration = lab.folder / "cluster/pbx/palisade.toml"
        self.data = self.configuration.with_name("data")
        self.process = None
        self.dropped = set()
        self.spared = set()
        self.next_look = 0
        self.looking = asyncio.Lock()

    async def start(self):
        log = self.lab.folder / "palisade.log"
        captures = log.read_text().count("capture started") if log.exists() else 0
        self.process = self.lab.start("palisade", self.program, "serve", "--config", self.configuration)

        async def enforces():
            self.check()
            # The sensor starts after the firewall.
            is_watching = captures < log.read_text().count("capture started")
            cluster = is_watching and await self.get("/cluster")
            return cluster and any((host.get("firewall") or {}).get("mode") == "enforcing" for host in cluster["hosts"])

        if not await within(LONG, enforces, 0.2):
            raise self.lab.failure("palisade", "does not enforce")

    async def restart(self):
        self.process.terminate()
        await asyncio.to_thread(self.process.wait, LONG)
        await self.start()

    def check(self):
        if self.process.poll() is not None:
            raise self.lab.failure("palisade", "has ended")

    async def ask(self, *words):
        return await self.lab.ask(self.program, *words, "--config", self.configuration)

    async def command(self, *words):
        status, output = await self.ask(*words)
        if status:
            raise SetupError(f"palisade {' '.join(words)}: {output}")
        return output

    async def get(self, path):
        return await asyncio.to_thread(
            ask_api, self.process.pid, "127.0.0.1", path, data=self.data, ca=self.configuration.with_name("ca.pem"), seconds=LONG)

    async def rows(self, path):
        if not (answer := await self.get(path)):
            raise self.lab.failure("palisade", f"does not answer GET {path}")
        return answer["items"]

    async def blocks(self, most=math.inf):
        """The newest come first. One that comes meanwhile can make another appear twice."""
        found = []
        for page in itertools.count(1):
            found += await self.rows(f"/blocks?per={ROWS_A_PAGE}&page={page}")
            if len(found) < page * ROWS_A_PAGE or most <= len(found):
                return found

    async def rationed(self):
        """The packets that the kernel dropped because a system counts as flooded."""
        _, output = await self.lab.ask("nft", "list", "counter", "netdev", "palisade", "strangers4")
        return sum(map(int, re.findall(r"packets (\d+)", output)))

    async def drops(self, address, port=None):
        """Whether the kernel's sets name the address or this port of it, at any system.

        This only ends waits and judges nothing. Asking the server instead would give the sensor
        more packets to count, and could hide a hole.
        """
        async with self.looking:
            began = time.monotonic()
            if self.next_look <= began:
                status, table = await self.lab.ask("nft", "-nn", "list", "table", "netdev", "palisade")
                if not status:
                    self.dropped = set(ELEMENT.findall(" ".join(DROPPING_SET.findall(table))))
                    self.spared = set(ELEMENT.findall(" ".join(SPARED_SET.findall(table))))
                now = time.monotonic()
                self.next_look = now + min(max(0.15, 4 * (now - began)), 1)
        source = (address, str(port))
        return source in self.dropped or ((address, "") in self.dropped and source not in self.spared)


async def unless_dropped(drops, line, work, seconds, grace=0):
    """What `work` returns, or None after `seconds`. That is cut to `grace` if `line` is dropped."""
    task = asyncio.ensure_future(work)
    try:
        for _ in range(round(seconds / LOOK_AFTER)):
            await asyncio.wait([task], timeout=LOOK_AFTER)
            if task.done() or await drops(*line.source):
                await asyncio.wait([task], timeout=grace)
                break
        with contextlib.suppress(OSError):
            return task.result() if task.done() else None
        return None
    finally:
        task.cancel()
