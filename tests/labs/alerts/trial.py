"""Compares what Palisade shows with what the phones find, during one break and after its repair."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Self

from labs.alerts.call_path import SERVER, SIDE_OF, WORKS_FOR, CallPath, View
from labs.alerts.callers import GIVES_UP
from labs.harness import Row, run

# The seconds to wait for an alert, for a failover, and for an alert's end.
LIMIT = 120
# These goals are printed, and fail no test.
ALERT_GOAL = 60
FAILOVER_GOAL = 40
# A break lasts long enough for an alert to blame a wrong side: the office, and the carrier if the break also cuts the
# trunk.
LASTS = 30
LASTS_WITHOUT_TRUNK = 45
SHOWN_AS_FINE = "the server is shown as fine while calls fail"


@dataclass
class Link:
    broken: Callable[[CallPath], Iterator[None]]
    # The kinds of alerts, all of one side, of which one must come.
    kinds: tuple[str, ...]
    lasts: int = LASTS
    # The explanation if calls work in spite of the break. Without one, calls must fail.
    if_calls_work: str = ""
    # Whether the break also keeps the server from answering the phone outside.
    silences: bool = False


def beside(seconds: float, goal: int) -> str:
    return f"{seconds:.0f} s" + (f" (over the goal of {goal} s)" if goal < seconds else "")


def port_of(mac: str) -> str | None:
    """The port at which the switch has last seen this MAC address."""
    entries = json.loads(run("bridge", "-json", "fdb", "show", "br", "switch"))
    return next((entry["ifname"] for entry in entries if entry["mac"] == mac), None)


class Trial:
    """It notes each fault of the product and goes on, so that a test reports all of them."""

    def __init__(self, path: CallPath, link: Link) -> None:
        self.path = path
        self.link = link
        self.side = SIDE_OF[link.kinds[0]]
        self.began = time.monotonic()
        # Each fault with the second at which it was first seen, and all that was seen.
        self.faults: dict[str, int] = {}
        self.record: list[Row] = []
        # When the server's page has blamed each wrong side. Unlike an alert, it does not wait to be sure.
        self.wrong_sides: dict[str, list[float]] = {}
        # Alerts that an earlier link has left open belong to that link.
        self.stale = path.look().kinds
        # The kind of the right alert, once it has come, and the seconds until the server was not shown as fine.
        self.alert = ""
        self.shown = 0.0
        # Reports that all is well, with their times. They are faults only once a later call fails, since Palisade may
        # have repaired the link.
        self.claims: dict[str, float] = {}

    @contextlib.contextmanager
    def broken(self) -> Iterator[Self]:
        """Breaks the link for the block. Then it repairs it, waits until all is well, and fails if it saw a fault."""
        probe = self.path.lab.probe
        with contextlib.ExitStack() as ending:
            ending.callback(self.report)
            if self.link.silences:
                ending.enter_context(probe.allowing_silence(SERVER))
            steps = self.link.broken(self.path)
            next(steps)
            try:
                yield self
            finally:
                next(steps, None)
            self.await_recovery()
            probe.await_answer(SERVER)
        assert not self.faults, self.faults

    def seconds(self) -> float:
        return time.monotonic() - self.began

    def fault(self, text: str) -> None:
        self.faults.setdefault(text, round(self.seconds()))

    def last_outcome(self) -> str:
        return self.path.calls[-1].outcome

    def views(self) -> Iterator[View]:
        """What Palisade shows, once a second until the limit. An alert that blames another side is a fault."""
        end = time.monotonic() + LIMIT
        while time.monotonic() < end:
            view = self.path.look()
            self.note({"shown": str(view), "alerts": view.alerts, "server": view.server})
            self.stale &= view.kinds
            view.alerts = [alert for alert in view.alerts if alert["kind"] not in self.stale]
            for kind in view.kinds:
                if SIDE_OF[kind] != self.side:
                    self.fault(f"`{kind}` blames the {SIDE_OF[kind]}")
            for side in set(view.sides) - {self.side}:
                self.wrong_sides.setdefault(side, []).append(self.seconds())
            yield view
            time.sleep(1)

    def has_alert(self, view: View) -> bool:
        """Whether the right alert is open. Prints when it came."""
        named = view.kinds.intersection(self.link.kinds)
        if named and not self.alert:
            self.alert = min(named)
            print(f"{self.alert} after {beside(self.seconds(), ALERT_GOAL)}")
        return bool(named)

    def judge_while_calls_fail(self, view: View) -> None:
        if self.has_alert(view):
            for side in set(view.sides) - {self.side}:
                self.fault(f"the server's page blames the {side}, unlike the alert")
        elif self.alert:
            self.claims.setdefault("the alert ends while calls fail", time.monotonic())
        if not view.is_fine:
            self.shown = self.shown or self.seconds()
        elif self.shown or self.alert:
            self.claims.setdefault(SHOWN_AS_FINE, time.monotonic())

    def await_alert(self) -> None:
        """The calls must fail with the right alert, or work for the reason that the link names."""
        # A list needs a moment to reach the kernel.
        in_force = time.monotonic() + 2
        for view in self.views():
            calls = self.path.calls_since(in_force)
            for claim, moment in self.claims.items():
                if self.path.failures_since(moment):
                    self.fault(claim)
            if not any(call.works for call in calls):
                self.judge_while_calls_fail(view)
                if calls and self.has_alert(view) and not view.is_fine and self.link.lasts <= self.seconds():
                    print(f"not fine after {self.shown:.0f} s, then {view}; phones: {self.last_outcome()}")
                    return
            elif not self.link.if_calls_work:
                self.fault("a call works in spite of the break")
            elif self.path.has_worked(in_force, WORKS_FOR) and view.is_well:
                gap = max((call.ended - self.began for call in self.path.failures_since(self.began)), default=0)
                print(f"calls fail for {gap:.0f} s: {self.link.if_calls_work}")
                return
        if self.path.has_worked(in_force, WORKS_FOR):
            self.fault("calls work, but the server is not shown as fine, or an alert is open")
            return
        if not self.alert:
            self.fault(f"no alert {' or '.join(self.link.kinds)}")
        if view.is_fine:
            self.fault(SHOWN_AS_FINE)
        if not self.faults:
            self.fault("calls fail now and then, or the alert has ended")

    def await_harmless_alert(self) -> None:
        """The break affects only management: no call may fail, and the alert must still come."""
        for view in self.views():
            if self.path.failures_since(self.began):
                self.fault("a call fails")
            assert view.server["host"]["name"] == self.path.host.name, "it has left, although phones reached it"
            self.has_alert(view)
            if self.alert and self.link.lasts <= self.seconds():
                return
        self.fault(f"no alert {' or '.join(self.link.kinds)}")

    def await_failover(self) -> None:
        """A call must be answered after the switch has seen the server at another host."""
        path = self.path
        heir = None
        moved = 0.0
        kinds: set[str] = set()
        for view in self.views():
            kinds |= view.kinds
            if not heir:
                port = port_of(view.server["mac"])
                if not port or port == path.host.name:
                    continue
                # The guest sends its first frame seconds before Asterisk answers.
                heir = path.cluster.named(port)
                moved = time.monotonic()
            if answered := [call.ended for call in path.calls if call.works and moved < call.ended]:
                print(f"an answered call after {beside(min(answered) - self.began, FAILOVER_GOAL)}")
                print(f"from {path.host.name} to {heir.name}; alerts: {sorted(kinds)}")
                path.host = heir
                return
        self.fault(f"no call is answered on another host; phones: {self.last_outcome()}")

    def await_recovery(self) -> None:
        repaired = time.monotonic()
        self.note({"shown": "(the link is repaired)"})
        for view in self.views():
            if self.path.has_worked(repaired, GIVES_UP + 1) and view.is_well:
                print(f"well {time.monotonic() - repaired:.0f} s after the repair")
                return
        assert self.path.has_worked(repaired, GIVES_UP + 1), f"calls fail after the repair: {self.last_outcome()}"
        self.fault(f"calls work after the repair, but the server is {view}; alerts: {sorted(view.kinds)}")

    def note(self, row: Row) -> None:
        self.record.append({"second": round(self.seconds(), 1)} | row)

    def report(self) -> None:
        """Prints the findings, and logs the views and the phones' calls in the order of time."""
        for side, seconds in self.wrong_sides.items():
            print(f"note: from {seconds[0]:.0f} s to {seconds[-1]:.0f} s the server's page blames the {side}")
        for fault, second in self.faults.items():
            print(f"FAULT after {second} s: {fault}")
        calls = [
            {"second": round(call.ended - self.began, 1), "call": call.outcome}
            for call in self.path.calls
            if self.began <= call.ended
        ]
        rows = sorted(self.record + calls, key=lambda row: row["second"])
        (self.path.lab.folder / "trial.log").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
