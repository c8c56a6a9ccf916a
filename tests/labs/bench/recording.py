"""How a benchmark hands its figures to scripts/bench.py, which names a file for them in PALISADE_FIGURES."""

import json
import os
import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass

from labs.harness import SetupError


def version_of(package: str) -> str:
    """The package's own version. That of its source can be another program's, as with `postgresql`."""
    command = ["dpkg-query", "--show", "--showformat=${Status} ${Version}", package]
    answer = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    installed = re.search(r"ok installed (?:\d+:)?(\d[\d.]*\d|\d)", answer)
    if not installed:
        raise SetupError(f"it needs the package {package}: see docs/internals/performance.md")
    return f"{package} {installed[1]}"


@dataclass(frozen=True)
class Benchmark:
    name: str
    rounds: int
    # The programs that it compares with, each with its version.
    peers: list[str]

    def record(self, figures: Mapping[str, object], *case: object) -> None:
        """A figure's name in tables.toml is the benchmark's, the words of `case`, and its keys, joined by dots."""
        words = [re.sub(r"[^\w-]+", "-", str(word)) for word in case]
        name = ".".join([self.name, *words])
        print(name, json.dumps(figures))
        if path := os.environ.get("PALISADE_FIGURES"):
            with open(path, "a") as file:
                print(json.dumps({"rounds": self.rounds, "peers": self.peers, "figures": {name: figures}}), file=file)

    def record_output(self, output: str, *told_apart_by: str) -> None:
        """Records the lines of JSON that a program has printed. The values of these members name their cases."""
        # A test runner prints its own text on the same lines.
        for text in re.findall(r'\{".*\}', output):
            figures = json.loads(text)
            self.record(figures, *(figures[member] for member in told_apart_by if member in figures))
