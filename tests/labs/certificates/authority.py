"""The certificate authority pebble and its name server, on the router."""

import base64
import contextlib
import http.client
import json
import socket
import ssl
import threading
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from labs.harness import GATEWAY, Host, Lab, Row, SetupError, run, wait
from labs.harness.namespaces import LIBC
from labs.harness.tls import new_certificate

PROXY = 14443
PEBBLE = 14000
MANAGEMENT = 15000
DNS_MANAGEMENT = 8055
CLONE_NEWNS = 0x20000
DAY = 86_400
BLOCKED = "blocked.example.com"
EAB_KEY = base64.urlsafe_b64encode(b"thirty-two bytes of an HMAC key!").decode().rstrip("=")
# Pebble adds no random faults: the proxy refuses nonces, and each order needs its challenges.
PEBBLE_VARIABLES = ("PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0")
# It has only the zone example.net.
HOOK = f"""#!/bin/sh
echo "$1 $2" >>../hook.log
case $2 in *.example.net.) ;; *) echo "no such zone" >&2; exit 1 ;; esac
case $1 in present) verb=set ;; *) verb=clear ;; esac
exec curl --silent --noproxy '*' --data "{{\\"host\\":\\"$2\\",\\"value\\":\\"$3\\"}}" http://{GATEWAY}:{DNS_MANAGEMENT}/$verb-txt
"""

Response = tuple[int, Row, bytes]


@dataclass
class Refusal:
    status: int
    kind: str
    headers: Row = field(default_factory=dict)

    def response(self) -> Response:
        problem = {
            "type": f"urn:ietf:params:acme:error:{self.kind}",
            "detail": "not now",
            "instance": "https://example.com/terms",
        }
        return self.status, self.headers, json.dumps(problem).encode()


class Authority:
    """Make it before the hosts: only the programs that start later use its name server."""

    def __init__(self, lab: Lab, life: int = 90 * DAY, binds_accounts: bool = False) -> None:
        """`life` is the number of seconds for which its certificates are valid."""
        self.lab = lab
        self.orders = 0
        # The answers to the next orders.
        self.refusals: list[Refusal] = []
        # Serial numbers: of the certificate that is to be renewed at once, and of those that orders have replaced.
        self.revoked = 0
        self.replaced: list[int] = []
        # The certificate of its own API, and the root of those that it issues.
        self.certificate = lab.folder / "pebble.pem"
        self.key = lab.folder / "pebble.key"
        self.root = lab.folder / "root.pem"
        # The command of Palisade that chooses it.
        self.choice = (
            f"certificate acme --directory https://{GATEWAY}:{PROXY}/dir --email ops@example.com "
            f"--directory-ca {self.certificate}"
        )
        self.start_name_server()
        self.start_pebble(life, binds_accounts)
        proxy = lab.enter_context(Proxy(self))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        lab.callback(proxy.shutdown)

    def start_name_server(self) -> None:
        others = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv4=", "-defaultIPv6="]
        self.lab.start("names", "pebble-challtestsrv", "-dns01", f"{GATEWAY}:53", *others)
        wait("the name server starts", lambda: listens(DNS_MANAGEMENT))
        resolver = self.lab.folder / "resolv.conf"
        resolver.write_text(f"nameserver {GATEWAY}\n")
        # The mount is private to this thread and its programs, so the machine keeps its own name server.
        if LIBC.unshare(CLONE_NEWNS):
            raise SetupError("cannot make a mount namespace")
        run("mount", "--make-rprivate", "/")
        run("mount", "--bind", resolver, "/etc/resolv.conf")
        self.lab.callback(run, "umount", "--lazy", "/etc/resolv.conf")

    def start_pebble(self, life: int, binds_accounts: bool) -> None:
        key = new_certificate("pebble", "-addext", f"subjectAltName=IP:{GATEWAY}", "-out", self.certificate)
        self.key.write_text(key)
        settings = {
            "listenAddress": f"{GATEWAY}:{PEBBLE}",
            "managementListenAddress": f"{GATEWAY}:{MANAGEMENT}",
            "certificate": str(self.certificate),
            "privateKey": str(self.key),
            "httpPort": 80,
            "tlsPort": 443,
            "domainBlocklist": [BLOCKED],
            "certificateValidityPeriod": life,
            "externalAccountBindingRequired": binds_accounts,
            "externalAccountMACKeys": {"palisade": EAB_KEY},
        }
        configuration = self.lab.folder / "pebble.json"
        configuration.write_text(json.dumps({"pebble": settings}))
        command = ["pebble", "-strict", "-dnsserver", f"{GATEWAY}:53", "-config", configuration]
        # Without the machine's variables it uses no proxy for its challenges.
        self.lab.start("pebble", "env", "--ignore-environment", *PEBBLE_VARIABLES, *command)
        wait("pebble starts", lambda: listens(MANAGEMENT) and listens(PEBBLE))
        self.root.write_bytes(self.look_up("/roots/0"))

    def ask(self, port: int, method: str, path: str, body: bytes, headers: Row) -> Response:
        tls = ssl.create_default_context(cafile=self.certificate)
        with contextlib.closing(http.client.HTTPSConnection(GATEWAY, port, context=tls)) as link:
            link.request(method, path, body, headers)
            answer = link.getresponse()
            return answer.status, dict(answer.headers), answer.read()

    def look_up(self, path: str) -> bytes:
        _, _, body = self.ask(MANAGEMENT, "GET", path, b"", {})
        return body

    def status_of(self, serial: str) -> str:
        """Whether pebble reports a certificate as `Valid` or as `Revoked`."""
        return json.loads(self.look_up(f"/cert-status-by-serial/{serial}"))["Status"]

    def point(self, name: str, address: str) -> None:
        """Gives a name this address, and no other."""
        record = json.dumps({"host": name, "addresses": [address]})
        for path in ("clear-a", "add-a"):
            run("curl", "--silent", "--noproxy", "*", "--data", record, f"http://{GATEWAY}:{DNS_MANAGEMENT}/{path}")

    def serial_shown(self, name: str, address: str, port: int) -> int | None:
        """The serial number of the certificate there, if a client that trusts only pebble accepts it."""
        tls = ssl.create_default_context(cafile=self.root)
        with (
            contextlib.suppress(OSError),
            socket.create_connection((address, port), timeout=5, source_address=(GATEWAY, 0)) as plain,
            tls.wrap_socket(plain, server_hostname=name) as link,
        ):
            certificate: Row = link.getpeercert() or {}
            return int(certificate["serialNumber"], 16)
        return None


def install_dns_hook(host: Host) -> None:
    hook = host.engines / "hooks/dns"
    hook.write_text(HOOK)
    hook.chmod(0o700)


def listens(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex((GATEWAY, port)) == 0


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def serial_in(identifier: str) -> int:
    return int.from_bytes(decoded(identifier.rpartition(".")[2]))


def with_member(body: bytes, name: str, value: str) -> bytes:
    return json.dumps(json.loads(body) | {name: value}).encode()


class Proxy(ThreadingHTTPServer):
    """Passes requests on to pebble, and adds what that lacks: refusals of orders, and renewal information."""

    def __init__(self, authority: Authority) -> None:
        super().__init__((GATEWAY, PROXY), ProxyRequest)
        self.authority = authority
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.certificate, authority.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)


class ProxyRequest(BaseHTTPRequestHandler):
    server: Proxy

    def answer(self) -> None:
        status, headers, body = self.response_to(self.rfile.read(int(self.headers["content-length"] or 0)))
        self.send_response(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = answer

    def response_to(self, request: bytes) -> Response:
        if self.path == "/order-plz":
            return self.order(request)
        if self.path.startswith("/ari/"):
            return self.renewal_information()
        status, headers, body = self.pass_on(request)
        if self.path == "/dir" and self.command == "GET":
            body = with_member(body, "renewalInfo", f"https://{GATEWAY}:{PROXY}/ari")
        return status, headers, body

    def pass_on(self, request: bytes) -> Response:
        return self.server.authority.ask(PEBBLE, self.command, self.path, request, dict(self.headers))

    def order(self, request: bytes) -> Response:
        authority = self.server.authority
        authority.orders += 1
        if authority.refusals:
            return authority.refusals.pop(0).response()
        status, headers, body = self.pass_on(request)
        payload = json.loads(decoded(json.loads(request)["payload"]))
        if former := payload.get("replaces"):
            authority.replaced.append(serial_in(former))
            body = with_member(body, "replaces", former)
        return status, headers, body

    def renewal_information(self) -> Response:
        year = 2020 if serial_in(self.path) == self.server.authority.revoked else 2090
        window = {"start": f"{year}-01-01T00:00:00Z", "end": f"{year}-01-02T00:00:00.5Z"}
        return 200, {"Retry-After": 60}, json.dumps({"suggestedWindow": window}).encode()

    def log_message(self, *_: object) -> None:
        pass
