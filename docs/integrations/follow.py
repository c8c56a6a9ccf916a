"""Keeps a table of servers and customers from Palisade's stream, and prints it when it changes.

    TOKEN=… python follow.py ca.pem https://10.0.0.1:8443 https://10.0.0.2:8443
"""
# mypy: disable-error-code="import-not-found"

import contextlib
import itertools
import json
import os
import ssl
import sys
import time
from collections.abc import Iterator

import httpx
from palisade_client import AuthenticatedClient
from palisade_client.models import Entry, EntryEvent

servers: dict[str, dict[str, object]] = {}
customers: set[str] = set()


def apply(event: EntryEvent) -> None:
    # A change has each field twice: first the new value, then the old one.
    field = {field.name: str(field.value) for field in reversed(event.fields)}
    match event.kind:
        case "PartitionCreated":
            customers.add(field["partition"])
        case "PartitionRemoved":
            customers.discard(field["partition"])
        case "VpsAdded":
            servers[field["id"]] = {"name": field["vps"], "customer": field["partition"], "host": field["host"]}
        case "VpsChanged" if field["id"] in servers:
            servers[field["id"]] |= {"name": field["vps"], "customer": field["partition"]}
        case "VpsMoved" if field["id"] in servers:
            servers[field["id"]]["host"] = field["host"]
        case "VpsRemoved":
            servers.pop(field["id"], None)


def entries(ca: str, hosts: list[str]) -> Iterator[Entry]:
    """Yields every entry once and in order. If a host fails, the next one continues after the last
    entry.
    """
    last = 0
    trust = ssl.create_default_context(cafile=ca)
    kinds = "PartitionCreated,PartitionRemoved,VpsAdded,VpsChanged,VpsMoved,VpsRemoved"
    for host in itertools.cycle(hosts):
        client = AuthenticatedClient(f"{host}/api/v1", os.environ["TOKEN"], verify_ssl=trust, timeout=httpx.Timeout(30))
        query = {"topics": "entry", "kind": kinds}
        start = {"Last-Event-ID": str(last)}
        with (
            contextlib.suppress(httpx.TransportError),
            client.get_httpx_client() as http,
            http.stream("GET", "/events", params=query, headers=start) as answer,
        ):
            if answer.is_client_error:
                sys.exit(answer.read().decode())
            topic = ""
            for name, _, value in (line.partition(":") for line in answer.iter_lines()):
                if name == "event":
                    topic = value.strip()
                elif name == "data" and topic == "entry":
                    entry = Entry.from_dict(json.loads(value))
                    last = entry.index
                    yield entry
        time.sleep(1)


for entry in entries(sys.argv[1], sys.argv[2:]):
    for event in entry.events:
        apply(event)
    print(json.dumps({"servers": servers, "customers": sorted(customers)}), flush=True)
