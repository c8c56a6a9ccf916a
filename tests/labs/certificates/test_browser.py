"""Chromium, which trusts only pebble's root, at the console. browser.mjs has its steps."""

import os
import subprocess
from pathlib import Path

import pytest

from labs.certificates.authority import Authority
from labs.certificates.steps import CONSOLE, add_small_server, renew, secure_console
from labs.harness import Cluster, Lab, run
from labs.harness.host import API_PORT

STEPS = Path(__file__).with_name("browser.mjs")


def trust(home: Path, root: Path) -> None:
    store = home / ".pki/nssdb"
    store.mkdir(parents=True)
    run("certutil", "-d", f"sql:{store}", "-N", "--empty-password")
    run("certutil", "-d", f"sql:{store}", "-A", "-t", "C,,", "-n", "pebble", "-i", root)


@pytest.mark.minutes(3)
@pytest.mark.needs(packages=["libnss3-tools"])
def test_a_browser_accepts_the_console_also_after_a_renewal_and_the_death_of_a_host(
    lab: Lab, cluster: Cluster, authority: Authority
):
    def visit(step: str) -> None:
        authority.point(CONSOLE, cluster.host.address)
        done = subprocess.run(
            ["node", STEPS, step, f"https://{CONSOLE}:{API_PORT}"],
            input=cluster.palisade("user one-time-password --format json"),
            env={"HOME": str(lab.folder), "PATH": os.environ["PATH"]},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.stderr == ""
        assert done.returncode == 0

    trust(lab.folder, authority.root)
    add_small_server(cluster, authority, host="h2")
    cluster.palisade("customer add bank")

    visit("refuse")
    secure_console(cluster, authority)
    visit("manage")
    assert cluster.host.read("/partitions/bank/certificate-names") == {"names": ["*.bank.example.com"]}

    renew(cluster, CONSOLE)
    visit("look")

    cluster.lead(cluster.named("h2"))
    cluster.named("h1").power_off()
    visit("look")
