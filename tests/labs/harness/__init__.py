"""What all labs share. These names are the core; further equipment is imported from its own module."""

from labs.harness.cluster import Cluster
from labs.harness.errors import Failure, SetupError
from labs.harness.host import LEASE, Host, Row
from labs.harness.lab import Lab
from labs.harness.namespaces import Namespace, inside
from labs.harness.paths import PROJECT, TOOLS
from labs.harness.processes import run
from labs.harness.switch import GATEWAY, Switch
from labs.harness.waiting import TIMEOUT, wait

__all__ = [
    "GATEWAY",
    "LEASE",
    "PROJECT",
    "TIMEOUT",
    "TOOLS",
    "Cluster",
    "Failure",
    "Host",
    "Lab",
    "Namespace",
    "Row",
    "SetupError",
    "Switch",
    "inside",
    "run",
    "wait",
]
