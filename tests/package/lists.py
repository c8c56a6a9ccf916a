"""Compares the lists of a host at two times, while its jobs keep running."""

import re
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any

Row = dict[str, Any]

# The members that change with time, newer runs and a working guest. A name stands for the end of a
# path.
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
# The values that this version changes on purpose: the end of the path, the earlier value, a pattern of the later one, and why.
INTENDED: list[tuple[str, Any, str, str]] = [
    (".survival.fate", "needs_person", "fails_over", JOBS_ONLY_ADD),
    (".survival.gap", "manual", "None", JOBS_ONLY_ADD),
    (".survival.reason", "the failover is manual", "None", JOBS_ONLY_ADD),
    (".tolls.gap", "older_host", "no_home", TOLL_FRAUD_BEGINS),
    (".tolls.detail", "not all hosts are upgraded", "the home country is not known.*", TOLL_FRAUD_BEGINS),
    (".service.reach", None, "no_gateway", "an upgraded host asks its server on the phones' way, and this lab has no gateway"),
    (".fence_detail", "the gateway of LAN does not answer proc1", ".* the probes of proc1", "the sentence names the probes"),
]


def identity(row: Row) -> str:
    """A point has a row for each host that holds it, and every host has a pool of the same name."""
    name: str = row.get("id") or row.get("name") or row["address"]
    return f"{name} on {row['host']['name']}" if "taken_at" in row or "location" in row else name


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
        earlier, later = ({identity(row): row for row in rows} for rows in (before, after))
        assert (len(earlier), len(later)) == (len(before), len(after)), f"{path}: two rows have one identity"
        for name, row in earlier.items():
            if name in later or row.get("kind") not in ("base", "sent_to_site"):
                self.compare(path, row, later.get(name, "(gone)"), row)
        self.compare(f"{path} (order)", [name for name in earlier if name in later], [name for name in later if name in earlier], {})
