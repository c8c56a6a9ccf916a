"""Compares the lists of a host at two times, while its jobs keep running."""

import json
import re
from collections import Counter
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any

from labs.harness import Row, wait
from labs.harness.debian import PATIENCE, DebianHost
from labs.package.copies import BACKUP, REPLICATION
from labs.package.installation import Installation

LISTS = [
    "server list",
    "replication list",
    "backup job list",
    "backup list",
    "backup dataset list",
    "network list",
    "storage list",
    "template list",
    "site list",
]
# The members that change with time, newer runs and a working guest. A name stands for the end of a path.
MOVING = (
    ".age_seconds",
    ".next_run_at",
    ".last_run",
    ".usual_duration_ms",
    ".recovery.taken_at",
    ".backup.taken_at",
    "backup dataset list.backups",
    ".free_bytes",
    ".storage.referenced_bytes",
    ".storage.exclusive_bytes",
    ".load",
    ".survival.loss_seconds",
    ".newest_point_at",
    ".state_backed_up_at",
    ".service.calls",
    ".service.recent_calls",
    ".service.failed_percent",
)
JOBS_ONLY_ADD = "a job no longer takes the automatic failover away"
TOLL_FRAUD_BEGINS = "toll fraud is stopped once all hosts are upgraded, and needs the home country"
ASKS_AS_A_PHONE = "an upgraded host asks its server on the phones' way, and this lab has no gateway"
NAMES_THE_PROBES = "the sentence names the probes"
# The values that this version changes on purpose: the end of the path, the earlier value, a pattern of the later one,
# and why.
INTENDED: list[tuple[str, Any, str, str]] = [
    (".survival.fate", "needs_person", "fails_over", JOBS_ONLY_ADD),
    (".survival.gap", "manual", "None", JOBS_ONLY_ADD),
    (".survival.reason", "the failover is manual", "None", JOBS_ONLY_ADD),
    (".tolls.gap", "older_host", "no_home", TOLL_FRAUD_BEGINS),
    (".tolls.detail", "not all hosts are upgraded", "the home country is not known.*", TOLL_FRAUD_BEGINS),
    (".service.reach", None, "no_gateway", ASKS_AS_A_PHONE),
    (".fence_detail", "the gateway of LAN does not answer proc1", ".* the probes of proc1", NAMES_THE_PROBES),
]


def identity(row: Row) -> str:
    """A point has a row for each host that holds it, and every host has a pool of the same name."""
    name: str = row.get("id") or row.get("name") or row["address"]
    return f"{name} on {row['host']['name']}" if "taken_at" in row or "location" in row else name


def by_identity(listed: list[Row]) -> dict[str, Row]:
    found = {identity(row): row for row in listed}
    assert len(found) == len(listed), f"two rows have one identity: {listed}"
    return found


@dataclass
class Difference:
    path: str
    # The earlier row that has the value.
    row: Row
    before: Any
    after: Any

    def reason(self) -> str | None:
        """Why the newer version has another value here."""
        for end, before, after, why in INTENDED:
            if self.path.endswith(end) and self.before == before and re.fullmatch(after, str(self.after)):
                return why
        return None

    def __str__(self) -> str:
        return f"{self.path} of {identity(self.row) if self.row else 'the list'}: {self.before!r}, then {self.after!r}"


@dataclass
class Comparison:
    equal: int = 0
    # Members that only the later list has.
    added: set[str] = field(default_factory=set)
    differences: list[Difference] = field(default_factory=list)

    def compare(self, path: str, before: Any, after: Any, row: Row) -> None:
        if path.endswith(MOVING):
            return
        if isinstance(before, dict) and isinstance(after, dict):
            self.added |= after.keys() - before.keys()
            for name, value in before.items():
                self.compare(f"{path}.{name}", value, after.get(name, "(gone)"), row)
        elif before and isinstance(before, list) and isinstance(before[0], dict) and isinstance(after, list):
            if before[0].keys() & {"id", "name", "address"}:
                self.compare_rows(path, before, after)
            else:
                for earlier, later in zip_longest(before, after):
                    self.compare(path, earlier, later, row)
        elif before == after:
            self.equal += 1
        else:
            self.differences.append(Difference(path, row, before, after))

    def compare_rows(self, path: str, before: list[Row], after: list[Row]) -> None:
        """Rows may be added. Only a base may go, when a newer copy has replaced it."""
        earlier = by_identity(before)
        later = by_identity(after)
        for name, row in earlier.items():
            if name in later or row.get("kind") not in ("base", "sent_to_site"):
                self.compare(path, row, later.get(name, "(gone)"), row)
        earlier_order = [name for name in earlier if name in later]
        later_order = [name for name in later if name in earlier]
        self.compare(f"{path} (order)", earlier_order, later_order, {})


def lists_of(host: DebianHost) -> Row | None:
    """The lists by their commands; None if a copy ran meanwhile."""
    tasks = host.rows("tasks --limit 200")
    if any(not task["ended_at"] or task["cleaning_up"] for task in tasks):
        return None
    lists: Row = {line: host.rows(line) for line in LISTS}
    for server in lists["server list"]:
        name = server["name"]
        lists[f"server show {name}"] = host.document(f"server show {name}")
        lists[f"server points {name}"] = host.rows(f"server points {name}")
        if name == "pbx":
            # The troubles of the working guest depend on the audio quality of its last calls.
            del server["troubles"]
            del lists["server show pbx"]["troubles"]
    for kind in (BACKUP, REPLICATION):
        for job in lists[f"{kind} list"]:
            show = f"{kind} show {job['name']}"
            runs = host.document(show)["runs"]
            if not all(run["ended_at"] for run in runs):
                return None
            lists[show] = host.document(f"{show} --run {runs[-1]['id']}")
    lists["tasks"] = host.rows("tasks --limit 200")
    return lists if lists["tasks"] == tasks else None


def read_lists(installation: Installation) -> dict[str, Row]:
    """The lists of each host."""

    def read(host: DebianHost) -> Row:
        return wait(f"{host.name} lists while no copy is at work", lambda: lists_of(host), PATIENCE)

    with installation.copies.paused():
        return {host.name: read(host) for host in installation.hosts}


def compare_lists(installation: Installation, stage: str, before: dict[str, Row]) -> None:
    after = read_lists(installation)
    evidence = installation.lab.folder / f"lists-{stage.replace(' ', '-')}.log"
    evidence.write_text(json.dumps({"before": before, "after": after}, indent=1))
    comparison = Comparison()
    for host, lists in before.items():
        for line, listed in lists.items():
            comparison.compare(line, listed, after[host][line], {})
    reasons = Counter(difference.reason() for difference in comparison.differences)
    print(f"{stage}: {comparison.equal} equal values; differences: {dict(reasons)}; added: {sorted(comparison.added)}")
    unexpected = [str(difference) for difference in comparison.differences if not difference.reason()]
    with installation.subtests.test(f"{stage}: the lists say what they said before"):
        assert not unexpected, "\n".join(unexpected)
