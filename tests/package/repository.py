#!/usr/bin/env python3
"""The apt repository of the manual, signed with a key of the test and served on the machines' switch.

As a program, this is its web server: `repository.py FOLDER`.
"""

import functools
import http.server
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

from machines import HERE, Machine, Switch, run

NAME = "apt.example.com"


class Repository:
    def __init__(self, switch: Switch, packages: Iterable[Path], address: str = "10.0.0.250") -> None:
        self.address = address
        self.folder = Path(switch.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="apt-")))
        self.served = self.folder / "apt"
        self.keyring = self.folder / "keyring"
        self.keyring.mkdir(mode=0o700)
        switch.cleanup.callback(run, ["gpgconf", "--homedir", self.keyring, "--kill", "all"])
        for key in ("maintainer", "stranger"):
            run(["gpg", "--homedir", self.keyring, "--batch", "--passphrase", "", "--quick-generate-key", key, "ed25519", "sign", "never"])
        self.publish(packages)
        request = f"openssl req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={NAME} -addext subjectAltName=DNS:{NAME}"
        run([*request.split(), "-keyout", self.folder / "web.key", "-out", self.folder / "web.crt"])
        server = subprocess.Popen([*switch.plug(address).enter, sys.executable, "-B", __file__, self.folder], stdout=subprocess.PIPE, text=True)
        switch.cleanup.callback(server.communicate)
        switch.cleanup.callback(server.kill)
        assert server.stdout and server.stdout.readline() == "listens\n"

    def publish(self, packages: Iterable[Path], key: str = "maintainer") -> None:
        run(["env", f"GNUPGHOME={self.keyring}", HERE.parent.parent / "scripts/repository.sh", key, f"https://{NAME}", self.served, *packages])

    def introduce(self, machine: Machine) -> None:
        """Does for a machine what DNS and a public authority would do. It learns nothing of the signing key."""
        certificate = (self.folder / "web.crt").read_text()
        lines = {
            "etc/hosts": f"{self.address} {NAME}\n",
            "usr/local/share/ca-certificates/repository.crt": certificate,
            "etc/ssl/certs/ca-certificates.crt": certificate,
            # Debian's mirror is out of reach, and apt keeps its lists.
            "etc/apt/apt.conf.d/90no-retries": "Acquire::Retries 0;\n",
        }
        for path, text in lines.items():
            with (machine.root / path).open("a") as file:
                file.write(text)


class Files(http.server.SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        # A test may publish twice in one second.
        del self.headers["If-Modified-Since"]
        super().do_GET()

    def log_message(self, *_: object) -> None:
        pass


def serve(folder: Path) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "web.crt", folder / "web.key")
    server = http.server.ThreadingHTTPServer(("", 443), functools.partial(Files, directory=folder / "apt"))
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    print("listens", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    serve(Path(sys.argv[1]))
