"""Compares what Palisade has recorded with what has happened: `outages` with the phone outside, and `history`."""

import json
import time
from datetime import datetime

from labs.harness import Host, Row
from labs.harness.probe import PACE, Probe, Silence

# The shortest silence that must have a record, in seconds.
SILENCE = 3
# The goal for the seconds by which the length of these outages differs from that of their silence.
TOLERANCE = 3
TIMED = ("host_down", "move")
FAULTS = {"HostInactive", "FaultObserved", "HostSurveyed"}


def seconds(text: str | None) -> float:
    return datetime.fromisoformat(text).timestamp() if text else time.time()


def overlaps(record: Row, silence: Silence) -> bool:
    last_answer = silence.began - PACE
    return seconds(record["from"]) < (silence.ended or time.time()) and last_answer < seconds(record["until"])


class Outages:
    """The records of the source and of the site, from now on."""

    def __init__(self, probe: Probe) -> None:
        self.probe = probe
        self.since = time.time()
        self.records: dict[tuple[str, str, str], Row] = {}

    def collect(self, host: Host, place: str) -> None:
        """Call this after each step, since removing a server also removes its planned outages."""
        # An open record is read again.
        self.records = {key: record for key, record in self.records.items() if key[0] != place or record["until"]}
        for outage in host.read("/outages?per=200")["items"]:
            if outage["server"] in self.probe.lines and seconds(outage["until"]) > self.since:
                self.records[place, outage["server_id"], outage["from"]] = outage

    def judge(self) -> None:
        """Each silence has one record, and each record a silence."""
        records = list(self.records.values())
        matched = []
        errors = [0.0]
        for silence in self.probe.silences:
            met = [record for record in records if record["server"] == silence.server and overlaps(record, silence)]
            if silence.began < self.since or (not met and silence.seconds < SILENCE):
                continue
            assert len(met) == 1, f"{silence} has these records: {met}"
            [record] = met
            matched.append(record)
            if record["cause"] in TIMED and record["task"] and silence.ended:
                recorded = seconds(record["until"]) - seconds(record["from"])
                errors.append(abs(recorded - (silence.ended - silence.began)))
        # An outage of the kind `unknown` does not claim that the server was silent.
        unmet = [record for record in records if record not in matched and record["cause"] != "unknown"]
        assert not unmet, f"the servers have answered all through {unmet}"
        print(f"{len(matched)} silences have one record each, off by {max(errors):.1f} s at most (goal: {TOLERANCE} s)")


def begins_move(entry: Row) -> bool:
    fields = [field for event in entry["events"] if event["kind"] == "JobStarted" for field in event["fields"]]
    return any(field["name"] == "work" and field["value"] in ("move", "takeover") for field in fields)


def trace_moves(host: Host, server: str) -> None:
    """`history` names a person or a fault behind each task that has taken the server to another host."""
    history = map(json.loads, host.palisade(f"history server:{server} --format jsonl").splitlines())
    moves = [entry for entry in history if begins_move(entry)]
    for cause in moves:
        while not cause["by"] and cause["caused_by"]:
            [cause] = host.read(f"/log?since={cause['caused_by']}&until={cause['caused_by']}")["items"]
        is_fault = any(event["kind"] in FAULTS for event in cause["events"])
        assert cause["by"] or is_fault, f"a move of {server} leads back to no person and no fault, but to {cause}"
    print(f"{len(moves)} moves of {server} lead back to a person or a fault")
