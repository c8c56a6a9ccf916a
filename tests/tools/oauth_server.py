"""A token endpoint for the tests of mail. It takes the three grants as Microsoft and Google document them.

The client's secret is the mail server's password. Files in the server's folder:

  account.pem  the key of the service account
  tokens       the tokens that are valid, each with its grant; written here
"""

import base64
import http.server
import json
import secrets
import subprocess
import threading
import time
import urllib.parse

MAILBOX = "pbx@example.net"


def decoded(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


class Tokens:
    def __init__(self, folder, secret):
        self.folder = folder
        self.secret = secret
        self.url = ""

    def opens(self, response):
        """Whether this is the first response of XOAUTH2 for the mailbox, with a valid token."""
        lines = (self.folder / "tokens").read_text().splitlines()
        return any(response == f"user={MAILBOX}\1auth=Bearer {line.split()[0]}\1\1" for line in lines)

    def is_signed(self, assertion):
        head, claims, signature = assertion.split(".")
        (self.folder / "signature").write_bytes(decoded(signature))
        verify = ["openssl", "dgst", "-sha256", "-prverify", self.folder / "account.pem", "-signature", self.folder / "signature"]
        verified = subprocess.run(verify, input=f"{head}.{claims}".encode(), capture_output=True, check=False)
        claims = json.loads(decoded(claims))
        issued = claims.pop("iat")
        expires = claims.pop("exp")
        wanted = {"iss": "palisade@project.example", "sub": MAILBOX, "scope": "https://mail.google.com/", "aud": self.url}
        is_timely = issued <= time.time() < expires <= issued + 3600
        return verified.returncode == 0 and json.loads(decoded(head))["alg"] == "RS256" and claims == wanted and is_timely

    def is_granted(self, grant, form):
        client = {"client_id": "app", "client_secret": self.secret}
        if grant == "client_credentials":
            return form == client | {"scope": "https://outlook.office365.com/.default"}
        if grant == "refresh_token":
            return form == client | {"refresh_token": "1//consent"}
        return grant == "urn:ietf:params:oauth:grant-type:jwt-bearer" and self.is_signed(form["assertion"])

    def answer(self, body):
        form = dict(urllib.parse.parse_qsl(body))
        grant = form.pop("grant_type")
        if not self.is_granted(grant, form):
            return 401, {"error": "invalid_client", "error_description": "The secret is wrong.\r\nTrace ID: 1"}
        token = secrets.token_urlsafe(1500)
        with open(self.folder / "tokens", "a", encoding="ascii") as tokens:
            print(token, grant, file=tokens)
        return 200, {"token_type": "Bearer", "expires_in": 3599, "access_token": token}

    def listen(self, address, tls):
        """Serves on a thread of its own, and returns the port."""
        tokens = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                status, answer = tokens.answer(self.rfile.read(int(self.headers["content-length"])).decode())
                body = json.dumps(answer).encode()
                self.send_response(status)
                self.send_header("content-length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        server = http.server.HTTPServer((address, 0), Handler, bind_and_activate=False)
        # The base class would look up the address's name when it binds.
        server.socket.bind((address, 0))
        server.server_activate()
        port = server.socket.getsockname()[1]
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        self.url = f"https://{address}:{port}/token"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return port
