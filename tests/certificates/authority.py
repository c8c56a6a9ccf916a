"""A rack with pebble and its name server on the switch."""

import base64
import contextlib
import http.client
import json
import os
import socket
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from checks import Checks
from rack import GATEWAY, LIBC, Failure, Host, Rack, Row, SetupError, run, wait

PROXY = 14443
PEBBLE = 14000
MANAGEMENT = 15000
DNS_MANAGEMENT = 8055
CLONE_NEWNS = 0x20000
BLOCKED = "blocked.example.com"
EAB_KEY = base64.urlsafe_b64encode(b"thirty-two bytes of an HMAC key!").decode().rstrip("=")
HOOK = f"""#!/bin/sh
echo "$1 $2" >>../hook.log
case $2 in *.example.net.) ;; *) echo "no such zone" >&2; exit 1 ;; esac
case $1 in present) verb=set ;; *) verb=clear ;; esac
exec curl --silent --noproxy '*' --data "{{\\"host\\":\\"$2\\",\\"value\\":\\"$3\\"}}" http://{GATEWAY}:{DNS_MANAGEMENT}/$verb-txt
"""


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def serial_in(identifier: str) -> int:
    return int.from_bytes(decoded(identifier.rpartition(".")[2]))


class Proxy(BaseHTTPRequestHandler):
    """Passes requests on to pebble, and adds what that lacks: refusals of orders, and renewal information."""

    server: Any

    def answer(self) -> None:
        lab = self.server.lab
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        is_order = self.path == "/order-plz"
        lab.orders += is_order
        if is_order and lab.refusals:
            status, kind, headers = lab.refusals.pop(0)
            body = json.dumps({"type": f"urn:ietf:params:acme:error:{kind}", "detail": "not now", "instance": "https://example.com/terms"}).encode()
        elif self.path.startswith("/ari/"):
            year = 2020 if serial_in(self.path) == lab.revoked else 2090
            status = 200
            headers = {"Retry-After": 60}
            body = json.dumps({"suggestedWindow": {"start": f"{year}-01-01T00:00:00Z", "end": f"{year}-01-02T00:00:00.5Z"}}).encode()
        else:
            former = json.loads(decoded(json.loads(body)["payload"])).get("replaces") if is_order else None
            status, headers, body = lab.ask(PEBBLE, self.command, self.path, body, dict(self.headers))
            if former or (self.path == "/dir" and self.command == "GET"):
                lab.replaced += [serial_in(former)] if former else []
                body = json.dumps(json.loads(body) | ({"replaces": former} if former else {"renewalInfo": f"https://{GATEWAY}:{PROXY}/ari"})).encode()
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = answer

    def log_message(self, *_: object) -> None:
        pass


class Lab(Rack):
    def open(self, checks: Checks, life: int, binds_accounts: bool) -> None:
        """`life`: the seconds for which pebble's certificates are valid."""
        self.that = checks.that
        self.orders = 0
        self.refusals: list[tuple[int, str, Row]] = []
        # Serial numbers: of the certificate that is to be renewed at once, and of those that orders have replaced.
        self.revoked = 0
        self.replaced = list[int]()
        self.pebble_certificate, self.root, key, resolver = (self.folder / name for name in ("pebble.pem", "root.pem", "pebble.key", "resolv.conf"))
        if LIBC.unshare(CLONE_NEWNS):
            raise SetupError("mount namespaces need root")
        resolver.write_text(f"nameserver {GATEWAY}\n")
        run("mount", "--make-rprivate", "/")
        run("mount", "--bind", resolver, "/etc/resolv.conf")
        self.callback(run, "umount", "--lazy", "/etc/resolv.conf")
        self.start("[alerts]\npatience_seconds = 1  # Some certificates here last only 75 s.")
        run(*f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:{GATEWAY} -keyout {key} -out {self.pebble_certificate}".split())
        (self.folder / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"{GATEWAY}:{PEBBLE}", "managementListenAddress": f"{GATEWAY}:{MANAGEMENT}", "certificate": str(self.pebble_certificate),
            "privateKey": str(key), "httpPort": 80, "tlsPort": 443, "domainBlocklist": [BLOCKED], "certificateValidityPeriod": life,
            "externalAccountBindingRequired": binds_accounts, "externalAccountMACKeys": {"palisade": EAB_KEY}}}))
        self.launch(DNS_MANAGEMENT, f"pebble-challtestsrv -dns01 {GATEWAY}:53 -http01= -https01= -tlsalpn01= -defaultIPv4= -defaultIPv6=")
        self.launch(MANAGEMENT, f"pebble -strict -dnsserver {GATEWAY}:53 -config {self.folder}/pebble.json")
        self.root.write_bytes(self.ask(MANAGEMENT, "GET", "/roots/0", b"", {})[2])
        proxy: Any = self.enter_context(ThreadingHTTPServer((GATEWAY, PROXY), Proxy))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.pebble_certificate, key)
        proxy.lab = self
        proxy.socket = tls.wrap_socket(proxy.socket, server_side=True)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.callback(proxy.shutdown)
        self.acme = f"certificate acme --directory https://{GATEWAY}:{PROXY}/dir --email ops@example.com --directory-ca {self.pebble_certificate}"
        if not binds_accounts:
            self.do(self.acme)

    def launch(self, port: int, line: str) -> None:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((GATEWAY, port)) == 0

        # No random faults in pebble: the proxy refuses nonces, and each order needs its challenges.
        variables = {"PATH": os.environ["PATH"], "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}
        with open(self.hosts[0].folder / "pebble.log", "a") as log:
            process = self.enter_context(subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *line.split()], stdout=log, stderr=log, env=variables))
        self.callback(process.kill)
        wait(f"port {port} is open", listens)

    def ask(self, port: int, method: str, path: str, body: bytes, headers: Row) -> tuple[int, Row, bytes]:
        with contextlib.closing(http.client.HTTPSConnection(GATEWAY, port, context=ssl.create_default_context(cafile=self.pebble_certificate))) as link:
            link.request(method, path, body, headers)
            answer = link.getresponse()
            return answer.status, dict(answer.headers), answer.read()

    def point(self, name: str, address: str) -> None:
        for path in ("clear-a", "add-a"):
            run("curl", "--silent", "--noproxy", "*", "--data", json.dumps({"host": name, "addresses": [address]}), f"http://{GATEWAY}:{DNS_MANAGEMENT}/{path}")

    def install_hook(self) -> None:
        for host in self.hosts:
            (hook := host.engines / "hooks/dns").write_text(HOOK)
            hook.chmod(0o700)

    @property
    def host(self) -> Host:
        """Any host that is powered on."""
        return next(host for host in self.hosts if host.machine)

    def do(self, line: str) -> str:
        return self.host.palisade(line)

    def refuses(self, line: str, *words: str) -> None:
        try:
            output = f"success: {self.do(line)}"
        except Failure as failure:
            if all(word in str(failure) for word in words):
                return print(f"    {failure}")
            output = str(failure)
        raise Failure(f"`{line}` does not fail with {words}, but with {output}")

    def listed(self, name: str) -> Row:
        return self.host.read(f"/certificates/{name}")

    def status_of(self, serial: str) -> str:
        """Whether pebble reports a certificate as `Valid` or as `Revoked`."""
        return str(json.loads(self.ask(MANAGEMENT, "GET", f"/cert-status-by-serial/{serial}", b"", {})[2])["Status"])

    def await_shown(self, name: str, address: str, port: int, source: str = "") -> None:
        """Waits until a client that trusts only pebble sees the listed certificate there."""
        def is_shown() -> bool:
            tls = ssl.create_default_context(cafile=self.root)
            with contextlib.suppress(OSError), tls.wrap_socket(socket.create_connection((address, port), 5, (source, 0)), server_hostname=name) as link:
                return int(link.getpeercert()["serialNumber"], 16) == int(self.listed(name)["serial"], 16)
            return False

        wait(f"{address}:{port} shows the certificate for {name}", is_shown)
