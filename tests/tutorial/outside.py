"""What the tutorial's reader has besides his hosts: Debian's mirror, mail, a backup server and phones."""

import contextlib
import ctypes
import hashlib
import http.server
import json
import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from lab import OFFICE, SOURCE, WORK, Lab, Namespace, run, wait

# `lab` has put tests/package first on the path.
# isort: split
from machines import Machine

SERVICES = "192.0.2.251"
PASSWORD = "Tq4-of-the-test"
NAMES = ("mail.example.com", "backup.example.com")
T = TypeVar("T")


def made_in(namespace: Namespace, make: Callable[[], T]) -> T:
    """A socket stays in the namespace of the thread that has made it."""

    def enter_and_make() -> T:
        with open(namespace.path) as file:
            assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0
        return make()

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(enter_and_make).result()


class Mirror(http.server.BaseHTTPRequestHandler):
    """A proxy for the machines' apt. This machine's apt fetches the files, and only from its own mirrors of Debian."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    archives: tuple[str, ...] = ()
    seconds = 0.0

    def do_GET(self) -> None:
        if not self.path.startswith(self.archives) or "/../" in self.path:
            return self.send_error(403)
        file = WORK / "mirror" / hashlib.sha256(self.path.encode()).hexdigest()
        # Only packages and files that are named by their hash never change.
        if not file.exists() or not ("/pool/" in self.path or "/by-hash/" in self.path):
            new = file.with_suffix(f".{threading.get_native_id()}")
            started = time.monotonic()
            fetch = ["/usr/lib/apt/apt-helper", "-oAPT::Sandbox::User=root", "download-file", self.path, new]
            if subprocess.run(fetch, capture_output=True, check=False).returncode:
                return self.send_error(404)
            Mirror.seconds += time.monotonic() - started
            new.rename(file)
        body = file.read_bytes()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Services:
    def __init__(self, lab: Lab) -> None:
        self.folder = lab.folder / "services"
        namespace = lab.switch.plug(SERVICES)
        for folder in (self.folder / "backups", WORK / "mirror"):
            folder.mkdir(parents=True, exist_ok=True)
        both = self.certify()
        smtp = [SOURCE / "target/tools/aiosmtpd/bin/python", "-B", SOURCE / "tests/tools/smtp_server.py", self.folder, PASSWORD, SERVICES, 587]
        assert lab.start(namespace, *smtp, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout.readline()
        rest = f"rclone serve restic --config= --addr {SERVICES}:443 --user pbx --pass {PASSWORD}".split()
        lab.start(namespace, *rest, "--cert", both, "--key", both, self.folder / "backups", stderr=subprocess.DEVNULL)
        Mirror.archives = tuple(set(run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian"]).split()))
        mirror = made_in(namespace, lambda: socketserver.ThreadingTCPServer((SERVICES, 3142), Mirror))
        mirror.daemon_threads = True
        threading.Thread(target=mirror.serve_forever, daemon=True).start()
        lab.cleanup.callback(mirror.server_close)
        lab.cleanup.callback(mirror.shutdown)

    def certify(self) -> Path:
        """Returns a file with the servers' certificate and key."""
        new = ["env", "-C", self.folder, "openssl", "req", "-x509", "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        run([*new, "-subj", "/CN=authority", "-keyout", "ca.key", "-out", "ca.pem"])
        extensions = ["-addext", f"subjectAltName=DNS:{',DNS:'.join(NAMES)}", "-addext", "basicConstraints=CA:FALSE"]
        run([*new, "-subj", "/CN=services", "-CA", "ca.pem", "-CAkey", "ca.key", *extensions, "-keyout", "both.pem", "-out", "both.pem"])
        return self.folder / "both.pem"

    def introduce(self, machine: Machine) -> None:
        """Does for a machine what DNS, a public authority and a route to the mirror would do."""
        authority = (self.folder / "ca.pem").read_text()
        date_checks = run(["apt-config", "dump", "Acquire::Check-Valid-Until", "Acquire::Check-Date"])
        for path, text in {
            "etc/hosts": f"{SERVICES} {' '.join(NAMES)}\n",
            "usr/local/share/ca-certificates/services.crt": authority,
            "etc/ssl/certs/ca-certificates.crt": authority,
            "etc/apt/apt.conf.d/90no-retries": "Acquire::Retries 0;\n",
            "etc/apt/apt.conf.d/90mirror": f'Acquire::http::Proxy "http://{SERVICES}:3142";\nAcquire::https::Proxy DIRECT;\n{date_checks}',
        }.items():
            with (machine.root / path).open("a") as file:
                file.write(text)

    def subjects(self, recipient: str) -> list[str]:
        mails = [json.loads(file.read_text()) for file in sorted(self.folder.glob("*.json"))]
        return [mail["subject"] for mail in mails if recipient in mail["recipients"]]


def answers_sip(lab: Lab, server: str) -> bool:
    with made_in(lab.office, socket.socket) as link:
        link.settimeout(2)
        return link.connect_ex((server, 5060)) == 0


class Phone:
    """baresip in the office."""

    def __init__(self, lab: Lab, server: str, account: str, password: str) -> None:
        folder = lab.folder / f"phone-{account}"
        port = 5000 + 10 * int(account)
        folder.mkdir()
        (folder / "accounts").write_text(f"<sip:{account}@{server}>;auth_pass={password};regint=3600\n")
        modules = "module g711.so\n" + "".join(f"module_app {name}.so\n" for name in ("account", "menu", "ctrl_tcp"))
        listen = f"sip_listen {OFFICE}:{port}\nnet_interface {OFFICE}\nctrl_tcp_listen {OFFICE}:{port + 5}\ncall_max_calls 64\n"
        (folder / "config").write_text(f"{listen}module_path /usr/lib/baresip/modules\n{modules}")
        self.log = folder / "log"
        self.received = ""
        self.control = made_in(lab.office, socket.socket)
        lab.cleanup.callback(self.control.close)
        with self.log.open("w") as log:
            lab.start(lab.office, "baresip", "-4", "-f", folder, stdin=subprocess.PIPE, stdout=log, stderr=log)
        wait("the phone starts", lambda: self.control.connect_ex((OFFICE, port + 5)) == 0)
        wait(f"{account} registers", lambda: "200 OK" in self.log.read_text())

    def order(self, command: str, value: str = "") -> None:
        text = json.dumps({"command": command, "params": value})
        self.control.sendall(f"{len(text)}:{text},".encode())

    def rings(self) -> int:
        """How often the phone has rung, once it has sent no event for a second."""
        self.control.settimeout(1)
        with contextlib.suppress(TimeoutError):
            while data := self.control.recv(1 << 16):
                self.received += data.decode()
        return self.received.count("CALL_INCOMING")

    def call(self, number: str, other: "Phone") -> None:
        """Dials until the other phone rings."""
        before = other.rings()

        def attempt() -> bool:
            self.order("dial", number)
            has_rung = any(before < other.rings() for _ in range(3))
            self.order("hangup")
            return has_rung

        wait(f"{number} rings", attempt)
