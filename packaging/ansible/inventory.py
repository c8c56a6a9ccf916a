#!/usr/bin/env python3
"""An inventory for Ansible: the hosts of a Palisade cluster, and its servers by host and by customer.

It takes PALISADE_SERVER, PALISADE_CA and PALISADE_TOKEN from the environment, as `palisade` does.
See /usr/share/doc/palisade/docs/install.md.

The groups are palisade_hosts, palisade_servers, palisade_running, host_NAME and customer_NAME. In a group's name a hyphen
becomes _, an underscore U and a dot D. The server pbx is called server_pbx. `ansible-inventory --list` shows the variables.
Ansible never evaluates a template in their values, but in a shell command they still need `| quote`.
"""

import argparse
import http.client
import json
import os
import re
import ssl
import sys
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode, urlsplit

Row = dict[str, Any]

# The largest page that the API gives.
PAGE_ROWS = 200
# How often the pages are read while new, renamed or removed servers shift them.
MAX_READINGS = 5
TIMEOUT_SECONDS = 30
# A group's name has only letters, digits and underscores. Palisade's names have no capitals,
# so the customers a-b, a_b and a.b never share a group.
IN_GROUP_NAMES = str.maketrans("-_.", "_UD")


class Failure(Exception):
    """An error that the user must correct."""


class Forbidden(Failure):
    """The token is valid, but does not reach that list."""


class Api:
    """A client that follows no redirect and uses no proxy, so the token goes only to the named
    host.
    """

    def __init__(self, environment: Mapping[str, str]) -> None:
        self.server, self.token = (environment.get(name, "").strip() for name in ("PALISADE_SERVER", "PALISADE_TOKEN"))
        address = re.fullmatch(r"https://((?:[\w.-]+|\[[0-9a-fA-F:.]+\])(?::\d{1,5})?)/?", self.server, re.ASCII)
        if not address:
            raise Failure(f"PALISADE_SERVER: {self.server!r} is not the address of a console, such as https://10.0.0.1:8443")
        # The text may be another secret, so the error does not quote it.
        if not re.fullmatch(r"plsd_\w+", self.token, re.ASCII):
            raise Failure("PALISADE_TOKEN does not hold an API token: one word that begins with plsd_; `palisade token add` makes one")
        authority = environment.get("PALISADE_CA") or None
        try:
            tls = ssl.create_default_context(cafile=authority)
        except OSError as error:
            raise Failure(f"PALISADE_CA: {authority!r} is not a copy of a host's /var/lib/palisade/keys/ca.pem: {error}") from error
        self.connection = http.client.HTTPSConnection(address[1], timeout=TIMEOUT_SECONDS, context=tls)

    def get(self, path: str, **parameters: int) -> Row:
        # A host that is cut off could name an address that another customer has by now.
        query = urlencode({**parameters, "consistency": "linearizable"})
        try:
            self.connection.request("GET", f"/api/v1{path}?{query}", headers={"Authorization": f"Bearer {self.token}"})
            response = self.connection.getresponse()
            answer: Row = json.load(response)
        except ssl.SSLCertVerificationError as error:
            raise Failure(f"{self.server} is not trusted: {error.verify_message}; PALISADE_CA names the cluster's ca.pem") from error
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"cannot reach {self.server}: {error}; PALISADE_SERVER may name any host of the cluster") from error
        except ValueError as error:
            raise Failure(f"{self.server} does not answer as Palisade's API does; its port is usually 8443") from error
        if response.status != HTTPStatus.OK:
            kind = Forbidden if response.status in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND) else Failure
            raise kind(f"{self.server} refuses {path} with {response.status}: {answer.get('detail', response.reason)}")
        return answer


def read_hosts(get: Callable[..., Row]) -> list[Row]:
    """A customer's token sees no hosts."""
    try:
        return list(get("/hosts")["items"])
    except Forbidden:
        return []


def read_servers(get: Callable[..., Row]) -> list[Row]:
    """The list of names comes in one piece, so it shows whether a server has slipped between two pages."""
    for _ in range(MAX_READINGS):
        wanted = [row["id"] for row in get("/vps-names")["items"]]
        pages = [get("/vps", page=first // PAGE_ROWS + 1, per=PAGE_ROWS) for first in range(0, len(wanted), PAGE_ROWS)]
        found = {row["id"]: row for page in pages for row in page["items"]}
        if found.keys() >= set(wanted):
            return list(found.values())
    raise Failure(f"the list of servers has changed during each of {MAX_READINGS} readings; try again")


def as_text(**variables: str | None) -> Row:
    """Without this mark, Ansible would evaluate a `{{ … }}` in a value, on the machine that runs it."""
    return {name: None if value is None else {"__ansible_unsafe": value} for name, value in variables.items()}


def group(kind: str, name: str) -> str:
    return f"{kind}_{name.translate(IN_GROUP_NAMES)}"


def inventory(hosts: list[Row], servers: list[Row]) -> Row:
    """Leaves out machines without an address: Ansible would ask DNS for the name, and reach another
    machine.
    """
    groups: dict[str, list[str]] = {"palisade_hosts": [], "palisade_servers": [], "palisade_running": []}
    variables: Row = {}
    for host in filter(lambda host: host["address"], hosts):
        groups["palisade_hosts"].append(host["name"])
        groups[group("host", host["name"])] = []
        variables[host["name"]] = as_text(ansible_host=urlsplit(f"//{host['address']}").hostname, palisade_status=host["status"])
    for server in filter(lambda server: server["address"], servers):
        # A customer may name a server `proc1` or `localhost`, and must not get the plays and
        # secrets of those.
        name = f"server_{server['name']}"
        for joined in ("palisade_servers", group("host", server["host"]["name"]), group("customer", server["partition"])):
            groups.setdefault(joined, []).append(name)
        if server["state"] == "running":
            groups["palisade_running"].append(name)
        variables[name] = as_text(
            ansible_host=server["address"],
            palisade_host=server["host"]["name"],
            palisade_customer=server["partition"],
            palisade_customer_display_name=server["partition_display_name"],
            **{f"palisade_{member}": server[member] for member in ("id", "name", "state", "engine", "template", "network")},
        )
    return {name: {"hosts": members} for name, members in groups.items()} | {"_meta": {"hostvars": variables}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    question = parser.add_mutually_exclusive_group(required=True)
    question.add_argument("--list", action="store_true", help="print all groups and variables")
    question.add_argument("--host", metavar="NAME", help="print the variables of one host or server")
    options = parser.parse_args()
    try:
        api = Api(os.environ)
        found = inventory(read_hosts(api.get), read_servers(api.get))
    except Failure as failure:
        sys.exit(f"{parser.prog}: {failure}")
    print(json.dumps(found if options.list else found["_meta"]["hostvars"].get(options.host, {}), indent=1))


if __name__ == "__main__":
    main()
