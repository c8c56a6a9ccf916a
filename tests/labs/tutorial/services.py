"""What the reader has besides the hosts: Debian's mirror, a mail account and a backup server."""

import hashlib
import http.server
import json
import os
import socket
import socketserver
import threading
from pathlib import Path

from labs.harness import PROJECT, TOOLS, Lab, Namespace, SetupError, inside, releases, run, wait
from labs.harness.debian import DebianHost
from labs.harness.tls import certify

ADDRESS = "192.0.2.251"
PASSWORD = "Tq4-of-the-test"
NAMES = ("mail.example.com", "backup.example.com")
MIRROR_PORT = 3142
DOWNLOADS = releases.CACHE / "mirror"


def accepts_connections(source: Namespace, address: str, port: int) -> bool:
    with inside(source.pid), socket.socket() as wire:
        wire.settimeout(2)
        return wire.connect_ex((address, port)) == 0


def download(url: str) -> Path:
    file = DOWNLOADS / hashlib.sha256(url.encode()).hexdigest()
    # Only packages, and files that are named by their hash, never change.
    if file.exists() and ("/pool/" in url or "/by-hash/" in url):
        return file
    unfinished = file.with_suffix(f".{threading.get_native_id()}")
    # The lab has no way out, but the process that has started pytest has.
    with inside(os.getppid()):
        run("/usr/lib/apt/apt-helper", "-oAPT::Sandbox::User=root", "download-file", url, unfinished)
    return unfinished.rename(file)


class Mirror(http.server.BaseHTTPRequestHandler):
    """A proxy for the hosts' apt. This machine's apt fetches the files, and only from its own mirrors of Debian."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    archives: tuple[str, ...] = ()

    def do_GET(self) -> None:
        if not self.path.startswith(self.archives) or "/../" in self.path:
            return self.send_error(403)
        try:
            body = download(self.path).read_bytes()
        except SetupError:
            return self.send_error(404)
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Services:
    """One machine on the switch has all three."""

    def __init__(self, lab: Lab, gateway: str) -> None:
        self.folder = lab.folder / "services"
        self.backups = self.folder / "backups"
        self.backups.mkdir(parents=True)
        self.machine = lab.switch.attach("services")
        self.machine.ip(f"address add {ADDRESS}/24 dev eth0", f"route add default via {gateway}")
        both = certify(self.folder, *NAMES)
        smtp = [TOOLS / "aiosmtpd/bin/python", "-B", PROJECT / "tests/tools/smtp_server.py"]
        lab.start("mail", *self.machine.enter(*smtp, self.folder, PASSWORD, ADDRESS, 587))
        rest = f"rclone serve restic --config= --addr {ADDRESS}:443 --user pbx --pass {PASSWORD}".split()
        lab.start("backups", *self.machine.enter(*rest, "--cert", both, "--key", both, self.backups))
        self.start_mirror(lab)
        wait("the mail server listens", lambda: accepts_connections(self.machine, ADDRESS, 587))
        wait("the backup server listens", lambda: accepts_connections(self.machine, ADDRESS, 443))

    def start_mirror(self, lab: Lab) -> None:
        DOWNLOADS.mkdir(parents=True, exist_ok=True)
        Mirror.archives = tuple(run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian").split())
        with inside(self.machine.pid):
            server = lab.enter_context(socketserver.ThreadingTCPServer((ADDRESS, MIRROR_PORT), Mirror))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        lab.callback(server.shutdown)

    def introduce(self, host: DebianHost) -> None:
        host.trust(self.folder / "ca.pem", ADDRESS, *NAMES)
        proxy = f'Acquire::http::Proxy "http://{ADDRESS}:{MIRROR_PORT}";\nAcquire::https::Proxy DIRECT;\n'
        date_checks = run("apt-config", "dump", "Acquire::Check-Valid-Until", "Acquire::Check-Date")
        host.append("etc/apt/apt.conf.d/90mirror", proxy + date_checks)

    def subjects(self, recipient: str) -> list[str]:
        mails = [json.loads(file.read_text()) for file in sorted(self.folder.glob("*.json"))]
        return [mail["subject"] for mail in mails if recipient in mail["recipients"]]
