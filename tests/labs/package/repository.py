"""The apt repository of the manual, signed with a key of the lab and served by the router."""

import functools
import http.server
import ssl
import tempfile
import threading
from collections.abc import Iterable
from pathlib import Path

from labs.harness import GATEWAY, PROJECT, Lab, run
from labs.harness.debian import DebianHost
from labs.harness.tls import certify

NAME = "apt.example.com"


class Files(http.server.SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        # A test may publish twice in one second.
        del self.headers["If-Modified-Since"]
        super().do_GET()

    def log_message(self, *_: object) -> None:
        pass


class Repository:
    def __init__(self, lab: Lab, packages: Iterable[Path]) -> None:
        self.served = lab.folder / "apt"
        self.certificate = certify(lab.folder, NAME)
        # The path of the agent's socket must be short.
        self.keyring = Path(lab.enter_context(tempfile.TemporaryDirectory(prefix="keyring-")))
        lab.callback(run, "gpgconf", "--homedir", self.keyring, "--kill", "all")
        for key in ("maintainer", "stranger"):
            self.gpg("--passphrase", "", "--quick-generate-key", key, "ed25519", "sign", "never")
        self.publish(packages)
        self.serve(lab)

    def gpg(self, *words: object) -> None:
        run("gpg", "--homedir", self.keyring, "--batch", *words)

    def script(self, *arguments: object) -> list[str]:
        return ["env", f"GNUPGHOME={self.keyring}", f"{PROJECT}/scripts/repository.sh", *map(str, arguments)]

    def publish(self, packages: Iterable[Path], key: str = "maintainer") -> None:
        run(*self.script(key, f"https://{NAME}", self.served, *packages))

    def serve(self, lab: Lab) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certificate)
        files = functools.partial(Files, directory=self.served)
        server = lab.enter_context(http.server.ThreadingHTTPServer((GATEWAY, 443), files))
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        lab.callback(server.shutdown)

    def introduce(self, host: DebianHost) -> None:
        """The host can reach the repository then. It learns nothing of the signing key."""
        host.trust(self.certificate.with_name("ca.pem"), GATEWAY, NAME)
