"""Waits for an expected value, and keeps what explains a verdict."""

import contextlib
import json
import os
from collections.abc import Callable

from labs.harness import TIMEOUT, Failure, Lab, wait


def eventually(what: str, seen: Callable[[], object], wanted: object) -> None:
    with contextlib.suppress(Failure):
        wait(what, lambda: seen() == wanted, TIMEOUT / 2, pause=1)
        return
    raise Failure(f"{what}: {seen()}, and not {wanted}")


def note(text: str) -> None:
    """Prints a measurement with the machine's load, since a busy machine has real jitter."""
    print(f"{text} (load {os.getloadavg()[0]:.1f})", flush=True)


def keep(lab: Lab, name: str, evidence: object) -> None:
    """Puts JSON among the logs that a failure leaves."""
    (lab.folder / f"{name}.log").write_text(json.dumps(evidence, indent=1))
