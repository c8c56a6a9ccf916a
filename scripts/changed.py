#!/usr/bin/env python3
"""Names the tests of what has changed since a commit, for `make quick`.

    scripts/changed.py [BASE]

Prints three lines: the packages, the modules of tests/it, and `console` if the console has changed.
The default base is the upstream branch, or HEAD without one. Uncommitted and new files always count.
"""

import json
import subprocess
import sys
from pathlib import Path

# The rules for files, words, links and imports. They take seconds, and any file can break them.
RULES = ("architecture::", "manual::", "tidy::", "words::")
# Files that the build of every package reads.
OF_ALL = ("Cargo.toml", "Cargo.lock", "rust-toolchain.toml")


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def changed_files(base: str) -> list[str]:
    if not base:
        upstream = subprocess.run(["git", "rev-parse", "@{upstream}"], check=False, capture_output=True)
        base = "@{upstream}" if upstream.returncode == 0 else "HEAD"
    try:
        fork = output_of("git", "merge-base", base, "HEAD").strip()
    except subprocess.CalledProcessError:
        sys.exit(f"'{base}' is not a commit of this history; give one such as BASE=main or BASE=HEAD~2")
    # Without renames, a file that was moved counts for both its packages.
    listed = output_of("git", "diff", "-z", "--name-only", "--no-renames", fork, "--")
    listed += output_of("git", "ls-files", "-z", "--others", "--exclude-standard")
    return [name for name in listed.split("\0") if name]


def package_folders() -> dict[str, str]:
    """The package of each folder with code. The root holds more than its package, so that has `src`."""
    workspace = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version", "1"))
    folders = {}
    for package in workspace["packages"]:
        folder = Path(package["manifest_path"]).parent.relative_to(workspace["workspace_root"])
        folders[f"{folder}/" if folder.parts else "src/"] = package["name"]
    return folders


def select(files: list[str], folders: dict[str, str]) -> tuple[set[str], set[str], bool]:
    """The packages and the modules of tests/it to test, and whether to check the console."""
    packages: set[str] = set()
    modules, has_console = set(RULES), False
    for file in files:
        if file in OF_ALL:
            packages.update(folders.values())
        elif file.startswith("api/console/"):
            has_console = True
        elif file.startswith("tests/console/"):
            modules.add("browser::")
        elif file.startswith("tests/guest/"):
            modules.add("servers::")
        elif file.startswith("tests/protection/") or file == "docs/integrations/asterisk.md":
            modules.add("real_systems::")
        elif file.startswith("tests/it/"):
            modules.add(Path(Path(file).parts[2]).stem + "::")
        elif file.startswith("docs/reference/"):
            # Their tests compare these pages with the code.
            packages.update(("api", "palisade"))
        elif around := [folder for folder in folders if file.startswith(folder)]:
            packages.add(folders[max(around, key=len)])
    return packages, modules, has_console


def main() -> None:
    base = sys.argv[1] if len(sys.argv) > 1 else ""
    packages, modules, has_console = select(changed_files(base), package_folders())
    print(*sorted(packages))
    print(*sorted(modules))
    print("console" if has_console else "")


if __name__ == "__main__":
    main()
