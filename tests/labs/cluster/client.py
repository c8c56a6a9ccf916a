"""A client of the API that sends many requests over one connection."""

import contextlib
import http.client
import json

from labs.harness import Host, Row


class Client(contextlib.AbstractContextManager["Client"]):
    def __init__(self, host: Host) -> None:
        self.host = host
        self.connection: http.client.HTTPSConnection | None = None
        self.headers: dict[str, str] = {}

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def post(self, path: str, body: Row, key: str | None = None) -> int | None:
        """The status of the response, or None without one. `key` is the request's idempotency key."""
        try:
            if not (self.connection and self.connection.sock):
                self.headers = self.host.authorization() | {"content-type": "application/json"}
                self.connection = self.host.connect(seconds=10)
            headers = self.headers | ({"idempotency-key": key} if key else {})
            self.connection.request("POST", f"/api/v1{path}", json.dumps(body), headers)
            response = self.connection.getresponse()
            response.read()
        except (OSError, http.client.HTTPException):
            self.close()
            return None
        return response.status
