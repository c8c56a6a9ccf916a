"""The manual's program that keeps a table of servers and customers from the stream."""

import json
import re
import subprocess
from pathlib import Path

from labs.harness import PROJECT, TOOLS, Cluster, Failure, Row, wait
from labs.harness.host import API_PORT

PROGRAM = PROJECT / "docs/integrations/follow.py"
# It has the client that is generated from the OpenAPI document.
CLIENT = TOOLS / "openapi_python_client"


class Follower:
    def __init__(self, cluster: Cluster, customer: str | None) -> None:
        """It sees one customer, or all."""
        self.cluster = cluster
        self.customer = customer
        name = customer or "all"
        reach = f"--customer {customer}" if customer else ""
        cluster.palisade(f"user add {name}@example.net --role auditor {reach}")
        token = re.findall(r"\S{40,}", cluster.palisade(f"token add follow --user {name}@example.net"))[0]
        urls = [f"https://{host.address}:{API_PORT}" for host in cluster.hosts]
        command: list[Path | str] = [CLIENT / "bin/python", PROGRAM, cluster.host.setting("cluster", "ca"), *urls]
        self.output = cluster.lab.folder / f"follow-{name}.log"
        with self.output.open("w") as output:
            process = subprocess.Popen(command, stdout=output, env={"TOKEN": token, "PYTHONPATH": CLIENT})
        cluster.lab.callback(process.wait)
        cluster.lab.callback(process.kill)

    def table(self) -> Row:
        whole_lines = self.output.read_text().split("\n")[:-1]
        return json.loads(whole_lines[-1]) if whole_lines else {}

    def listed(self) -> Row:
        host = self.cluster.host
        servers = {
            server["id"]: {"name": server["name"], "customer": server["partition"], "host": server["host"]["id"]}
            for server in host.servers()
            if self.sees(server["partition"])
        }
        names = [customer["name"] for customer in host.read("/partitions")["items"] if customer["name"] != "system"]
        return {"servers": servers, "customers": sorted(filter(self.sees, names))}

    def sees(self, customer: str) -> bool:
        return self.customer in (None, customer)

    def compare(self) -> None:
        try:
            wait("the table from the stream equals the lists", lambda: self.table() == self.listed(), pause=1)
        except Failure as failure:
            raise Failure(f"{failure}: {self.table()} beside {self.listed()}") from None
