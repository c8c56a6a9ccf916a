"""Ties the harness to pytest: its options, the markers of pytest.ini, and the fixtures of every lab."""

import contextlib
import re
import shutil
import signal
import subprocess
from collections.abc import Generator, Iterator, Sequence
from pathlib import Path

import pytest

from labs.harness import PROJECT, Cluster, Lab, templates
from labs.harness.lab import Options
from labs.harness.paths import EVIDENCE
from labs.harness.probe import ALLOWED

# A lab is ended after this many times its minutes. With `--full` or `--rounds` its length is unknown.
PATIENCE = 4
LEAST_MINUTES = 10

open_labs: list[Lab] = []


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("labs").addoption
    add("--palisade", type=Path, default=PROJECT / "target/release/palisade", help="the program under test")
    add("--dir", type=Path, default=Path("/var/tmp"), help="the folder for the hosts' files, which selects the disk")
    add("--seed", type=int, default=1, help="other draws of faults, calls and cases")
    add("--full", action="store_true", help="all rounds and the longest waits")
    add("--rounds", type=int, help="replaces the number of rounds of each lab")


def pytest_configure() -> None:
    # Otherwise these signals would end the process without the removal of its labs.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def options_of(config: pytest.Config) -> Options:
    given = config.option
    return Options(given.palisade.resolve(), given.dir, given.seed, given.full, given.rounds)


def needs(nodes: Sequence[pytest.Item | pytest.Collector], kind: str) -> list[str]:
    markers = [marker for node in nodes for marker in node.iter_markers("needs")]
    return sorted({name for marker in markers for name in marker.kwargs.get(kind, ())})


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    labs = [item for item in items if item.path.is_relative_to(PROJECT / "tests/labs")]
    for item in labs:
        minutes = item.get_closest_marker("minutes")
        if not minutes:
            raise pytest.UsageError(f"{item.nodeid} lacks the marker `minutes`")
        if not (config.option.full or config.option.rounds):
            item.add_marker(pytest.mark.timeout(60 * max(PATIENCE * minutes.args[0], LEAST_MINUTES)))


@pytest.fixture(scope="session", autouse=True)
def install_needs(request: pytest.FixtureRequest) -> None:
    """Installs what the selected labs need. This comes first, since a lab reaches no mirror."""
    items = list(request.session.items)
    if packages := needs(items, "packages"):
        subprocess.run([PROJECT / "scripts/packages.sh", *packages], check=True)
    for tools in needs(items, "tools"):
        subprocess.run([PROJECT / "scripts/setup.sh", tools], check=True)
    for template in needs(items, "templates"):
        templates.fetch(options_of(request.config).program, template)


@contextlib.contextmanager
def opened_lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    is_benchmark = bool(request.node.get_closest_marker("bench"))
    with Lab(options_of(request.config), needs([request.node], "templates"), is_benchmark) as new:
        new.open()
        open_labs.append(new)
        new.callback(open_labs.remove, new)
        yield new


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    with opened_lab(request) as new:
        yield new


@pytest.fixture(scope="module")
def shared_lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """One lab for all tests of a file, where its set-up takes longer than they do. Each must also pass alone."""
    with opened_lab(request) as new:
        yield new


@pytest.fixture
def cluster(lab: Lab) -> Cluster:
    """Three hosts with the defaults."""
    return lab.cluster()


def evidence_of(item: pytest.Item) -> Path:
    return EVIDENCE / re.sub(r"[^\w.-]+", "-", f"{item.path.parent.name}-{item.name}").strip("-")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    shutil.rmtree(evidence_of(item), ignore_errors=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """A lab that has passed its own checks still fails if its phone was silent for too long."""
    yield
    silence = item.get_closest_marker("silence")
    for opened in open_labs:
        if not opened.is_benchmark:
            opened.probe.judge(silence.args[0] if silence else ALLOWED)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and open_labs:
        for opened in open_labs:
            opened.keep_evidence(evidence_of(item))
        report.sections.append(("logs and captures", str(evidence_of(item))))
    return report
