"""Three hosts, each with a local pool and with the pool `shared`. Their key has Ceph's plain `profile rbd`.

What these labs cannot show:
- The hosts share a kernel, so they always attach through FUSE. tests/labs/systems tests the kernel's RBD.
- No write waits for a second OSD.
- If a second mount of an image gets a loop device that once belonged to a mirror, Linux takes it for that mirror and
  refuses it. The takeover then fails, with an alert.
"""

import pytest

from labs.harness import Cluster, Lab
from labs.harness.ceph import Ceph, CephClient


@pytest.fixture
def cluster(lab: Lab) -> Cluster:
    return lab.cluster(kind=CephClient)


@pytest.fixture
def store() -> str:
    """The OSD's backend. A test that measures times sets this parameter to `bluestore`, which writes to a disk."""
    return "memstore"


@pytest.fixture(autouse=True)
def ceph(cluster: Cluster, store: str) -> Ceph:
    new = Ceph(cluster, store)
    for host in cluster.hosts:
        host.once_ready(new.init_line)
    return new
