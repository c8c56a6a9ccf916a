#!/usr/bin/env python3
"""Names the tests of what has changed since a commit, for `make quick`.

    scripts/changed.py [BASE]

Prints a line for each thing to do: `format FILE`, `scripts`, `console FILE`, `package NAME`, `target NAME`
for a test binary that needs root, `module NAME::` for a module of tests/it, and `labs FOLDER`.
The default base is the upstream branch, or HEAD without one. Uncommitted and new files always count.
"""

import json
import subprocess
import sys
from pathlib import Path

# Files that the build of every package reads.
OF_ALL = ("Cargo.toml", "Cargo.lock", "rust-toolchain.toml")
# What the linters and the tests of the scripts read, beside Python and shell.
SCRIPTS = (
    "Makefile", "CHANGELOG.md", "ruff.toml", "pytest.ini", ".ci/", ".config/", "packaging/", "scripts/", "tests/bench/",
    "docs/internals/performance/",
)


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
    """The package of each folder with code. The root package is listed under `src`, since the root
    holds other files too.
    """
    workspace = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version", "1"))
    folders = {}
    for package in workspace["packages"]:
        folder = Path(package["manifest_path"]).parent.relative_to(workspace["workspace_root"])
        folders[f"{folder}/" if folder.parts else "src/"] = package["name"]
    return folders


def tests_of(file: str, folders: dict[str, str]) -> list[str]:
    """The lines that name the tests of a file."""
    parts = Path(file).parts
    if file in OF_ALL:
        return [f"package {name}" for name in folders.values()]
    if file.startswith("api/console/") and not file.endswith((".rs", ".toml", ".md")):
        return [f"console {file}"]
    if file.startswith("tests/console/"):
        return [f"console {file}", "module browser::"]
    if file.startswith("tests/guest/"):
        return ["module servers::"]
    if file == "docs/hep.md":
        return ["labs tests/labs/protection"]
    if file.startswith("tests/labs/"):
        folder = Path(*parts[:3])
        return [f"labs {folder}"] if folder.is_dir() else []
    if file.startswith("tests/it/"):
        return [f"module {Path(parts[2]).stem}::"]
    if file.startswith(("src/engines/tests/conformance/", "src/engines/tests/stores/")):
        return [f"target {parts[3]}"]
    if file.startswith("docs/reference/"):
        # Their tests compare these pages with the code.
        return ["package api" if Path(file).stem in ("api", "metrics") else "package palisade"]
    around = [folder for folder in folders if file.startswith(folder)]
    return [f"package {folders[max(around, key=len)]}"] if around else []


def select(files: list[str], folders: dict[str, str]) -> set[str]:
    """The output lines for all changed files."""
    lines = {line for file in files for line in tests_of(file, folders)}
    lines |= {f"format {file}" for file in files if file.endswith(".rs") and Path(file).exists()}
    if any(file.endswith((".py", ".sh")) or file.startswith(SCRIPTS) for file in files):
        lines.add("scripts")
    # The rules run in any case, and the integration tests by their modules.
    return lines - {"package rules", "package cluster-tests"}


def main() -> None:
    base = sys.argv[1] if len(sys.argv) > 1 else ""
    for line in sorted(select(changed_files(base), package_folders())):
        print(line)


if __name__ == "__main__":
    main()
