"""Rows that the reference guest's MariaDB has acknowledged."""

import contextlib
import socket
import threading
import time

from labs.harness.errors import Failure
from labs.harness.host import Host
from labs.harness.waiting import TIMEOUT, wait

# The path of a socket, or an address and a port.
Endpoint = str | tuple[str, int]

PORT = 3306
UTF8 = b"\x21"
QUERY = b"\x03"


class Database(contextlib.ExitStack):
    """The part of MariaDB's protocol that is needed to log in without a password and read one value."""

    def __init__(self, endpoint: Endpoint) -> None:
        super().__init__()
        self.wire = self.enter_context(socket.socket(socket.AF_UNIX if isinstance(endpoint, str) else socket.AF_INET))
        self.wire.settimeout(TIMEOUT)
        self.wire.connect(endpoint)
        self.answers = self.enter_context(self.wire.makefile("rb"))
        self.receive()
        # Protocol 4.1, its kind of password, and a database.
        capabilities = (0x8209).to_bytes(4, "little")
        longest_packet = (1 << 24).to_bytes(4, "little")
        self.exchange(capabilities + longest_packet + UTF8 + bytes(23) + b"pbx\0\0pbx\0", sequence=1)

    def receive(self) -> bytes:
        packet = self.answers.read(int.from_bytes(self.answers.read(4)[:3], "little"))
        if packet[:1] in (b"", b"\xff"):
            raise ConnectionError(f"MariaDB says {packet!r}")
        return packet

    def exchange(self, packet: bytes, sequence: int = 0) -> None:
        self.wire.sendall(len(packet).to_bytes(3, "little") + bytes([sequence]) + packet)
        self.receive()

    def execute(self, statement: str) -> None:
        self.exchange(QUERY + statement.encode())

    def number(self, query: str) -> int:
        self.execute(query)
        _column, _end_of_columns, row, _end_of_rows = (self.receive() for _ in range(4))
        return int(row[1:])


def connect(endpoint: Endpoint) -> Database:
    end = time.monotonic() + 5 * TIMEOUT
    while True:
        try:
            return Database(endpoint)
        except OSError as error:
            if end < time.monotonic():
                raise Failure(f"MariaDB does not answer at {endpoint}") from error
        time.sleep(1)


def local_socket(host: Host, server: str) -> str:
    """Through this, a container acknowledges rows even after it was taken off the network."""
    return f"/proc/{host.first_process(server)}/root/run/mysqld/mysqld.sock"


class Writer:
    """Adds rows until the database fails."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.database = connect(endpoint)
        self.acknowledged = self.database.number("SELECT COUNT(*) FROM ledger")
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()
        self.await_rows()

    def write(self) -> None:
        with self.database, contextlib.suppress(OSError):
            while True:
                self.database.execute(f"INSERT INTO ledger VALUES ({self.acknowledged + 1}, REPEAT('x', 200))")
                self.acknowledged += 1

    def await_rows(self) -> None:
        wanted = self.acknowledged + 50
        wait("rows are acknowledged", lambda: wanted <= self.acknowledged)

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self.database.wire.shutdown(socket.SHUT_RDWR)
        self.thread.join()

    def missing_at(self, address: str) -> int:
        """Stops, and counts the acknowledged rows that the database at this address lacks."""
        self.stop()
        with connect((address, PORT)) as database:
            kept = database.number(f"SELECT COUNT(*) FROM ledger WHERE id <= {self.acknowledged}")
        return self.acknowledged - kept
