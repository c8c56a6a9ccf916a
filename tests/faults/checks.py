"""Collects the checks of a lab, so that it can continue after one has failed."""

import contextlib
import time
from collections.abc import Iterator

from rack import Failure, Host


class Checks:
    def __init__(self) -> None:
        self.passed = 0
        self.failed: list[str] = []

    @contextlib.contextmanager
    def that(self, claim: str) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        except Failure as failure:
            self.failed.append(claim)
            print(f"  FAILED  {claim}: {failure}", flush=True)
        else:
            self.passed += 1
            print(f"  ok      {claim} ({time.monotonic() - began:.1f} s)", flush=True)


def expect(what: str, seen: object, wanted: object) -> None:
    if seen != wanted:
        raise Failure(f"{what}: {seen}, and not {wanted}")


def open_alerts(host: Host) -> set[str]:
    return {alert["kind"] for alert in host.read("/alerts")["items"] if not alert["ended_at"]}
