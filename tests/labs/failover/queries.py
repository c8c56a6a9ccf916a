"""What these labs ask of a host's API."""

import re

from labs.harness import Host, Row

# What becomes of a server if its host dies, and the host to which it fails over.
Fate = tuple[str, str | None]


def alerts(host: Host, kind: str) -> list[Row]:
    return [alert for alert in host.read("/alerts")["items"] if alert["kind"] == kind]


def remedies(alert: Row) -> list[str]:
    """The commands that an alert names."""
    return re.findall("`palisade ([^`]*)`", alert["remedy"])


def points(host: Host, server: str) -> list[Row]:
    return host.read(f"/vps/{server}/points?per=200")["items"]


def copies(host: Host, server: str) -> list[Row]:
    return [point for point in points(host, server) if point["kind"] == "replica"]


def holders_of_copies(host: Host, server: str) -> set[str]:
    return {copy["host"]["name"] for copy in copies(host, server)}


def would_fail_over(host: Host) -> set[str]:
    return {server for row in host.read("/readiness")["hosts"] for server in row["fail_over"]}


def forecast(asked: Host, dying: Host) -> dict[str, Fate]:
    """What `readiness` predicts for each server of a host."""
    [row] = [row for row in asked.read("/readiness")["hosts"] if row["name"] == dying.name]
    return {
        server["name"]: (server["fate"], server["to"]["name"] if server["fate"] == "fails_over" else None)
        for server in row["servers"]
    }
