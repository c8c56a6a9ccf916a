"""The way of docs/install.md for other distributions."""

from pathlib import Path

import pytest

from labs.harness import Lab
from labs.harness.debian import await_whole
from labs.harness.manual import manual
from labs.package.machines import start_machine


@pytest.mark.minutes(1)
def test_a_host_runs_from_the_tarball(lab: Lab, debian: Path, dist: Path):
    host = start_machine(lab, debian)
    host.put(*dist.glob("*.tar.gz"), dist / "SHA256SUMS")
    host.sh("apt-get install -y nftables libpcap0.8")

    host.sh(manual("install.md", "Install the tarball"))
    host.sh("palisade cluster init --out new --device eth0 --host proc1=10.0.0.1:7100")
    assert "good     countries" in host.sh("palisade setup --from new/proc1")
    host.sh(manual("install.md", "Start the service"))

    await_whole([host])
