"""The jobs that copy the reference guest every minute, and the verdict on each of their copies."""

import contextlib
import re
from collections import Counter
from collections.abc import Iterator

import pytest

from labs.harness import Row, wait
from labs.harness.debian import PATIENCE, DebianHost

# Both kinds of jobs have the same subcommands.
REPLICATION = "replication"
BACKUP = "backup job"


def trouble_of(task: Row) -> str:
    return task["fallback_reason"] or (task["problem"] or {}).get("detail") or ""


def was_cut(task: Row) -> bool:
    return task["attempt"] > 1 or bool(task["resumed_from"])


def was_repeated(task: Row) -> bool:
    """A restart can also cut off the answer to a copy that has arrived."""
    return bool(re.fullmatch(r"the target has recovery point \w+ already", trouble_of(task)))


def is_faulty(task: Row, has_restarted: bool) -> bool:
    """Only a restart may interrupt a copy."""
    if task["state"] != "completed" or (trouble_of(task) and not was_repeated(task)):
        return True
    return (was_cut(task) or was_repeated(task)) and not has_restarted


def describe(task: Row) -> str:
    target = task["site"] or (task["to"]["name"] if task["to"] else "the repository")
    notes = [task["state"], task["sync"], "cut and continued" if was_cut(task) else "", trouble_of(task)]
    way = f"from {task['host']['name']} to {target}"
    return f"{task['kind']} {task['vps']['name']} {way}: {', '.join(filter(None, notes))}"


class Copies:
    def __init__(self, subtests: pytest.Subtests, host: DebianHost) -> None:
        self.subtests = subtests
        self.host = host
        # The kind of each job, by its name.
        self.jobs: dict[str, str] = {}
        self.judged: set[str] = set()

    def add_job(self, kind: str, name: str, options: str) -> None:
        self.host.palisade(f"{kind} add {name} --every 1m --servers pbx {options}")
        self.jobs[name] = kind

    def runs(self) -> dict[str, list[Row]]:
        return {job: self.host.document(f"{kind} show {job}")["runs"] for job, kind in self.jobs.items()}

    def await_further_runs(self) -> None:
        """Waits until each job has begun and ended another run."""
        earlier = self.runs()

        def has_further_run(job: str, runs: list[Row]) -> bool:
            known = {run["id"] for run in earlier[job]}
            return any(run["id"] not in known and run["ended_at"] and run["state"] != "skipped" for run in runs)

        def all_have_run() -> bool:
            return all(has_further_run(job, runs) for job, runs in self.runs().items())

        wait(f"a run of each of {list(self.jobs)}", all_have_run, PATIENCE, pause=1)

    def judge(self, stage: str, has_restarted: bool = False) -> None:
        """Judges the copies that have ended since the last verdict."""
        tasks = reversed(self.host.rows("tasks --limit 200"))
        ended = [task for task in tasks if task["ended_at"] and task["id"] not in self.judged]
        self.judged |= {task["id"] for task in ended}
        copies = [task for task in ended if task["kind"] in ("replicate", "backup")]
        for line, count in Counter(map(describe, copies)).items():
            print(f"{stage}: {count} x {line}")
        faulty = [describe(task) for task in copies if is_faulty(task, has_restarted)]
        with self.subtests.test(f"{stage}: no copy fails"):
            assert not faulty, faulty

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        def all_have_ended() -> bool:
            return all(run["ended_at"] for runs in self.runs().values() for run in runs)

        for job, kind in self.jobs.items():
            self.host.palisade(f"{kind} pause {job}  # On a slow machine, one of the jobs would always be running.")
        wait("no copy is at work", all_have_ended, PATIENCE)
        yield
        for job, kind in self.jobs.items():
            self.host.palisade(f"{kind} resume {job}")
