"""Compares the outages that a month's phones saw with those that Palisade recorded."""

import itertools
import json
import re
import subprocess
import threading
import time
from datetime import datetime
from pathlib import Path
from typing import Self

from rack import Failure, Host, Row, answering, wait

FOLLOWER = Path(__file__).parents[2] / "docs/integrations/follow.py"
# Seconds between two probes, and the shortest silence that must have a record.
PACE = 0.5
SILENCE = 3
# Seconds by which the length of these outages may differ from that of their silence.
TOLERANCE = 3
TIMED = ("host_down", "move")


def seconds(text: str | None) -> float:
    return datetime.fromisoformat(text).timestamp() if text else time.time()


class Probe:
    """Probes each server from outside, all the time. `records` are those of the source and the
    site.
    """

    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses
        self.answers = {server: [time.time()] for server in addresses}
        self.records: dict[tuple[bool, str, str], Row] = {}
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.ask)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.thread.join()

    def ask(self) -> None:
        while not self.is_over.is_set():
            began = time.time()
            answered = answering(self.addresses.values(), PACE)
            for server, address in self.addresses.items():
                if address in answered:
                    self.answers[server].append(began)
            self.is_over.wait(began + PACE - time.time())

    def collect(self, host: Host, is_site: bool) -> None:
        """Call this after each step, since removing a server also removes its planned outages."""
        self.records = {key: record for key, record in self.records.items() if key[0] != is_site or record["until"]}
        for outage in host.read("/outages?per=200")["items"]:
            if outage["server"] in self.answers and self.answers[outage["server"]][0] < seconds(outage["until"]):
                self.records[is_site, outage["server_id"], outage["from"]] = outage

    def judge(self) -> str:
        count = 0
        worst = 0.0
        for server, times in self.answers.items():
            records = [record for record in self.records.values() if record["server"] == server]
            for last, back in itertools.pairwise(times):
                met = [record for record in records if seconds(record["from"]) < back and last < seconds(record["until"])]
                if back - last < 2 * PACE - 0.1 or (not met and back - last < SILENCE + PACE):
                    continue
                span = f"{server} was silent from {datetime.fromtimestamp(last):%T} for {back - last:.1f} s"
                if len(met) != 1:
                    raise Failure(f"{span}, and has these records of it: {met}")
                met[0]["was_met"] = True
                off = abs(seconds(met[0]["until"]) - seconds(met[0]["from"]) - (back - last - PACE))
                if met[0]["cause"] in TIMED and met[0]["task"]:
                    worst = max(worst, off)
                count += 1
            # An outage of the kind `unknown` does not claim that the server was silent.
            if unmet := [record for record in records if "was_met" not in record and record["cause"] != "unknown"]:
                raise Failure(f"{server} has answered all through {unmet}")
        return f"{count} silences have one record each, off by {worst:.1f} s at most (goal: {TOLERANCE} s)"


def trace_moves(host: Host, servers: list[str]) -> int:
    """`history` names a person or a fault behind each task that has taken a server to another host."""
    count = 0
    for server in servers:
        for line in host.palisade(f"history server:{server} --format jsonl").splitlines():
            entry = json.loads(line)
            works = [field["value"] for event in entry["events"] if event["kind"] == "JobStarted" for field in event["fields"]
                     if field["name"] == "work"]
            if not {"move", "takeover"}.intersection(works):
                continue
            while not entry["by"] and entry["caused_by"]:
                [entry] = host.read(f"/log?since={entry['caused_by']}&until={entry['caused_by']}")["items"]
            if not entry["by"] and not {"HostInactive", "FaultObserved", "HostSurveyed"} & {event["kind"] for event in entry["events"]}:
                raise Failure(f"a move of {server} leads back to no person and no fault, but to {entry}")
            count += 1
    return count


class Follower:
    """The manual's program, which keeps a table of servers and customers from the stream."""

    def __init__(self, python: Path, hosts: list[Host], customer: str | None) -> None:
        host = hosts[0]
        self.customer = customer
        email = f"{customer or 'all'}@example.net"
        reach = f"--customer {customer}" if customer else ""
        host.palisade(f"user add {email} --role auditor {reach}")
        token = re.findall(r"\S{40,}", host.palisade(f"token add follow --user {email}"))[0]
        self.output = host.folder.parent / f"follow-{customer or 'all'}.jsonl"
        servers = [f"https://{host.address}:8443" for host in hosts]
        with self.output.open("w") as output:
            self.process = subprocess.Popen([python, FOLLOWER, host.setting("cluster", "ca"), *servers], stdout=output,
                                            env={"TOKEN": token, "PYTHONPATH": str(python.absolute().parents[1])})

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def compare(self, host: Host) -> None:
        def table() -> Row:
            lines = self.output.read_text().split("\n")[:-1]
            return json.loads(lines[-1]) if lines else {}

        def listed() -> Row:
            servers = {server["id"]: {"name": server["name"], "customer": server["partition"], "host": server["host"]["id"]}
                       for server in host.servers() if self.customer in (None, server["partition"])}
            names = [customer["name"] for customer in host.read("/partitions")["items"] if customer["name"] != "system"]
            return {"servers": servers, "customers": sorted(name for name in names if self.customer in (None, name))}

        try:
            wait("the table from the stream equals the lists", lambda: table() == listed(), pause=1)
        except Failure as failure:
            raise Failure(f"{failure}: {table()} beside {listed()}") from None
