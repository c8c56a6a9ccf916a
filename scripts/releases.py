#!/usr/bin/env python3
"""Reads the releases from the headings of CHANGELOG.md.

    scripts/releases.py last       the commit of the last release, from which a rolling upgrade must work
    scripts/releases.py version    the version of a package of this tree

A heading has one of three forms, and only the first heading may have the last two:

    ## 0.1.0, commit 7280560f
    ## 0.2.0, not yet released
    ## 0.2.0, the commit after 1a2b3c4d

A commit cannot name itself, so that of a release names its parent. See docs/internals/releasing.md.
"""

import argparse
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
HEADING = re.compile(
    r"## (?P<number>\d+\.\d+\.\d+), "
    r"(?:not yet released|commit (?P<commit>[0-9a-f]{8,40})|the commit after (?P<parent>[0-9a-f]{8,40}))"
)


@dataclass(frozen=True)
class Release:
    """A release that has neither its commit nor that commit's parent is not yet published."""

    number: str
    commit: str | None
    parent: str | None


@dataclass(frozen=True)
class Head:
    """The commit that is checked out."""

    commit: str
    parents: list[str]
    seconds: int
    is_changed: bool


def releases(changelog: str) -> list[Release]:
    """Lists the releases, newest first. A heading that does not begin with a digit is no release.
    """
    found: list[Release] = []
    for line in re.findall(r"^## \d.*", changelog, re.MULTILINE):
        heading = HEADING.fullmatch(line)
        if not heading or (found and not heading["commit"]):
            raise ValueError(f"'{line}' does not name a release; write it as '## 0.1.0, commit 7280560f'")
        found.append(Release(heading["number"], heading["commit"], heading["parent"]))
    if not found or found[0].commit:
        raise ValueError("the first heading must be that of the next version, such as '## 0.2.0, not yet released'")
    return found


def last(found: list[Release]) -> str:
    """The last release. In the commit of a release, this is still the one before."""
    for release in found:
        if release.commit:
            return release.commit
    raise ValueError("no heading names a commit, as '## 0.1.0, commit 7280560f' does")


def version(release: Release, head: Head | None) -> str:
    """For dpkg, `0.2.0~…` is older than `0.2.0`. Sources without history have no head."""
    if head is None:
        return release.number if release.parent else f"{release.number}~0"
    changed = "+changed" if head.is_changed else ""
    if not release.parent:
        return f"{release.number}~{time.strftime('%Y%m%d%H%M%S', time.gmtime(head.seconds))}.{head.commit[:8]}{changed}"
    if len(head.parents) != 1 or not head.parents[0].startswith(release.parent):
        raise ValueError(
            f"{release.number} is the commit after {release.parent}, and {head.commit[:8]} is not that commit; "
            "correct the heading as docs/internals/releasing.md says"
        )
    return release.number + changed


def read_head(root: Path) -> Head | None:
    """None for sources without history, even inside another repository."""

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout

    if not (root / ".git").exists():
        return None
    commit, seconds = git("log", "-1", "--no-show-signature", "--format=%H %ct").split()
    # `git log` shows no parent in a shallow clone.
    header = git("cat-file", "commit", commit).split("\n\n")[0]
    parents = re.findall(r"^parent (\w+)$", header, re.MULTILINE)
    changes = git("--no-optional-locks", "status", "--porcelain", "--untracked-files=normal")
    return Head(commit, parents, int(seconds), bool(changes))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("question", choices=["last", "version"])
    question = parser.parse_args().question
    try:
        found = releases((ROOT / "CHANGELOG.md").read_text())
        print(last(found) if question == "last" else version(found[0], read_head(ROOT)))
    except ValueError as error:
        sys.exit(f"CHANGELOG.md: {error}")


if __name__ == "__main__":
    main()
