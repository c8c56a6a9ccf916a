import pytest

from labs.certificates.authority import Authority
from labs.harness import Cluster, Lab


@pytest.fixture
def authority(lab: Lab) -> Authority:
    return Authority(lab)


@pytest.fixture
def cluster(lab: Lab, authority: Authority) -> Cluster:
    """Three hosts that have chosen the authority."""
    cluster = lab.cluster()
    cluster.palisade(authority.choice)
    return cluster
