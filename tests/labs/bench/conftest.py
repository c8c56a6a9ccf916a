import os

import pytest

from labs.bench.measuring import await_quiet
from labs.bench.recording import Benchmark, version_of
from labs.harness import Cluster, Lab


@pytest.fixture
def bench(request: pytest.FixtureRequest, lab: Lab) -> Benchmark:
    """What the marker `bench` describes. With PALISADE_QUIET it begins only on a quiet machine."""
    marked = request.node.get_closest_marker("bench").kwargs
    peers = [version_of(package) for package in marked.get("peers", [])]
    if os.environ.get("PALISADE_QUIET"):
        await_quiet()
    return Benchmark(marked["name"], lab.rounds(1, marked["rounds"]), peers)


@pytest.fixture
def cluster(lab: Lab, bench: Benchmark) -> Cluster:
    """Three hosts with the defaults, and with room for many servers. They start once `bench` has found quiet."""
    return lab.cluster(pool="16G")
