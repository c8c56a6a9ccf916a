#!/usr/bin/env python3
"""`sip.py registrar` refuses every password. `sip.py guess ADDRESS` guesses passwords there until it is
ended, and `sip.py ask ADDRESS` prints whether one request is answered within two seconds.
`sip.py phone ADDRESS` prints whether the reference guest there accepts the registration of a phone."""

import hashlib
import itertools
import re
import secrets
import socket
import sys

PORT = 5060


def registrar(link):
    link.bind(("0.0.0.0", PORT))
    print("listens", flush=True)
    while True:
        request, source = link.recvfrom(4096)
        copied = [line for line in request.decode().split("\r\n") if re.match("Via|From|To|Call-ID|CSeq", line)]
        challenge = f'WWW-Authenticate: Digest realm="test", nonce="{secrets.token_hex(16)}"'
        head = ["SIP/2.0 403 Forbidden"] if b"Authorization" in request else ["SIP/2.0 401 Unauthorized", challenge]
        link.sendto("\r\n".join([*head, *copied, "Content-Length: 0", "", ""]).encode(), source)


def register(link, call, sequence, *more):
    """The answer; empty if none came."""
    local = "{}:{}".format(*link.getsockname())
    server = link.getpeername()[0]
    lines = [
        f"REGISTER sip:{server} SIP/2.0",
        f"Via: SIP/2.0/UDP {local};branch=z9hG4bK{secrets.token_hex(8)}",
        f"From: <sip:100@{server}>;tag={call}",
        f"To: <sip:100@{server}>",
        f"Call-ID: {call}",
        f"CSeq: {sequence} REGISTER",
        f"Contact: <sip:100@{local}>",
    ]
    try:
        link.send("\r\n".join([*lines, *more, "Content-Length: 0", "", ""]).encode())
        return link.recv(4096).decode()
    except OSError:
        return ""


def guess(link):
    for call in itertools.count():
        for nonce in re.findall('nonce="[^"]*"', register(link, call, 1)):
            digest = f'username="100", realm="test", {nonce}, uri="sip:test", response="{secrets.token_hex(16)}"'
            register(link, call, 2, f"Authorization: Digest {digest}")


def is_registered(link: socket.socket) -> bool:
    def md5(text: str) -> str:
        return hashlib.md5(text.encode()).hexdigest()

    call = secrets.token_hex(8)
    uri = f"sip:{link.getpeername()[0]}"
    challenge = dict(re.findall(r'(realm|nonce|opaque)="([^"]*)"', register(link, call, 1)))
    if "nonce" not in challenge:
        return False
    secret = md5(f"100:{challenge['realm']}:Kx7-100-vQ")
    response = md5(f"{secret}:{challenge['nonce']}:00000001:{call}:auth:{md5(f'REGISTER:{uri}')}")
    quoted = {**challenge, "username": "100", "uri": uri, "cnonce": call, "response": response}
    digest = ", ".join(f'{name}="{value}"' for name, value in quoted.items())
    return register(link, call, 2, f"Authorization: Digest {digest}, qop=auth, nc=00000001").startswith("SIP/2.0 200")


with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
    if sys.argv[1] == "registrar":
        registrar(udp)
    udp.connect((sys.argv[2], PORT))
    udp.settimeout(2)
    if sys.argv[1] == "guess":
        guess(udp)
    elif sys.argv[1] == "phone":
        print("registered" if is_registered(udp) else "not registered")
    else:
        print("answered" if register(udp, secrets.token_hex(8), 1) else "silence")
