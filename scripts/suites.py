"""Reads scripts/suites.toml, and finds what a suite's result depends on. Call it in the root of the checkout."""

import hashlib
import re
import subprocess
import sys
import tomllib
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

TABLE = Path("scripts/suites.toml")
CODE_BLOCK = re.compile(rb"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
# This limit is several times the number of files in the project.
MAX_HASHES = 20_000


@dataclass(frozen=True)
class Suite:
    """suites.toml explains the members. Each input is a list of git's pathspecs."""

    name: str
    command: str
    inputs: list[list[str]]
    builds: list[str] = field(default_factory=list)
    alone: bool = False
    soak: bool = False
    prose: bool = False

    @property
    def runs_the_program(self) -> bool:
        """Whether it tests the release build."""
        return bool({"build", "deb", "release"} & set(self.builds))

    def files(self) -> list[str]:
        found = set()
        for pathspecs in self.inputs:
            command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs]
            listed = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
            if not listed:
                sys.exit(f"{TABLE}: the input '{' '.join(pathspecs)}' of {self.name} matches no file")
            found |= set(listed.split("\0"))
        return sorted(found)

    def hash(self) -> str:
        whole = hashlib.sha256(repr((self.command, self.builds)).encode())
        for file in map(Path, self.files()):
            if file.is_file():
                whole.update(hash_of(file, self.prose, file.stat().st_ctime_ns))
        return whole.hexdigest()[:16]


@lru_cache(MAX_HASHES)
def hash_of(file: Path, with_prose: bool, _changed_at: int) -> bytes:
    """Labs run the commands of some pages, so a page counts with its blocks of code."""
    content = file.read_bytes()
    if file.suffix == ".md" and not with_prose and not (content := b"".join(CODE_BLOCK.findall(content))):
        return b""
    return hashlib.sha256(bytes(file) + b"\0" + content).digest()


def read_suites() -> dict[str, Suite]:
    try:
        table = tomllib.loads(TABLE.read_text())
        return {
            name: Suite(name=name, **row | {"inputs": [table["inputs"].get(pathspec, [pathspec]) for pathspec in row["inputs"]]})
            for name, row in table["suites"].items()
        }
    except (ValueError, TypeError, KeyError) as error:
        sys.exit(f"{TABLE}: {error}; a suite reads like `plugs = {{ command = 'scripts/lab.sh -k plugs', inputs = ['program'] }}`")
