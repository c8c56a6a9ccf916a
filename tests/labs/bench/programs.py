"""The helpers in Rust and C. A lab reaches no mirror, so Cargo runs in a fixture of the module, before it opens."""

from pathlib import Path

from labs.harness import PROJECT, run

SOURCES = PROJECT / "tests/bench"
BUILT = PROJECT / "target/bench"
HOST_TESTS = [PROJECT / "scripts/cargo.sh", "test", "--locked", "--workspace", "--test", "hosts"]


def in_project(*words: object) -> str:
    """Runs a program in the checkout, which selects the toolchain. Settings of the environment may come first."""
    return run("env", "--chdir", PROJECT, *words)


def build(crate: str) -> Path:
    manifest = SOURCES / crate / "Cargo.toml"
    in_project("cargo", "build", "--locked", "--release", "--manifest-path", manifest, "--target-dir", BUILT)
    return BUILT / "release" / crate


def compile_sender(folder: Path) -> Path:
    """filter.c sends datagrams between pairs of namespaces, and counts their processor time."""
    run("cc", "-O2", "-o", folder / "filter", SOURCES / "filter.c")
    return folder / "filter"


def samples_of(output: str) -> list[list[float]]:
    """For each turn of that sender, the nanoseconds of a packet on each path."""
    return [list(map(float, line.split())) for line in output.splitlines()]
