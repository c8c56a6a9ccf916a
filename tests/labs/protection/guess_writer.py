"""How a guesser writes his requests."""

import dataclasses
import itertools

from labs.harness import sip

MIXED = ("REGISTER", "INVITE", "OPTIONS", "SUBSCRIBE", "MESSAGE")
OTHER_HEADER = {"Authorization": "Proxy-Authorization", "Proxy-Authorization": "Authorization"}
ANY_RESPONSE = "0123456789abcdef" * 2


def escaped(user, positions):
    """The user's name with a percent escape for each bit of `positions`."""
    return "".join(f"%{ord(sign):02x}" if positions >> at & 1 else sign for at, sign in enumerate(user))


class Writer:
    """Writes the requests of one guesser."""

    def __init__(self, form, own_account, other_address):
        self.form = form
        self.own_account = own_account
        self.other_address = other_address
        self.fixed = sip.token()
        self.sequence = itertools.count(1)

    def host(self, system, number):
        return {
            "address": system,
            "name": "pbx.example.net",
            "upper": "PBX.Example.NET",
            "port": system,
            "new": f"h{number}.example.net",
        }[self.form["host"]]

    def request(self, line, user, number):
        """The request of guess `number`, without credentials."""
        form = self.form
        fixed = self.fixed
        method = MIXED[number % len(MIXED)] if form["method"] == "mixed" else form["method"]
        message = line.request(method, user)
        headers = message.headers
        sequence = next(self.sequence)
        host = self.host(line.system, number) + (":5060" if form["host"] == "port" else "")
        name = {
            "escaped": f"<sip:{escaped(user, 1 + number % 15)}@{host}>",
            "display-name": f'"<sip:{self.own_account}@{host}> \\";tag=1" <sip:{user}@{host}>',
            "bare": f"sip:{user}@{host}",
            "with-password": f"<sip:{user}:p{number}@{host}>",
        }.get(form["user"], f"<sip:{user}@{host}>")
        to = {"to-other": f"<sip:7{number}@{host}>", "to-own": f"<sip:{self.own_account}@{host}>"}
        tag = {"none": "", "same": f";tag=t{fixed}", "new": f";tag=t{sip.token()}"}[form["to-tag"]]
        headers["From"] = f"{name};tag=f{fixed}"
        headers["To"] = to.get(form["user"], name) + tag
        headers["Via"] = self.via(line)
        headers["Call-ID"] = {"new": sip.token(), "long": fixed * 25 + sip.token()}.get(form["call"], fixed)
        odd_sequences = {"same-cseq": f"1 {method}", "other-method-in-cseq": f"{sequence} ACK"}
        headers["CSeq"] = odd_sequences.get(form["call"], f"{sequence} {method}")
        self.add_extra(message)
        return message

    def via(self, line):
        how = self.form["via"]
        fresh = sip.token()
        branch = {
            "new": f";branch=z9hG4bK{fresh}",
            "same": f";branch=z9hG4bK{self.fixed}",
            "missing": "",
            "empty": ";branch",
            "no-cookie": f";branch={fresh}",
            "long": f";branch=z9hG4bK{self.fixed * 25}{fresh}",
        }[self.form["branch"]]
        transport = "TLS" if how == "other-transport" else line.transport.upper()
        address = self.other_address if how == "other-host" else line.source[0]
        rport = {"no-rport": "", "maddr": f";maddr={self.other_address}"}.get(how, ";rport")
        second = f"SIP/2.0/UDP {self.other_address};branch=z9hG4bK{self.fixed}"
        rest = {"two": f"\r\nVia: {second}", "two-in-line": f", {second}"}.get(how, "")
        return f"SIP/2.0/{transport} {address}:{line.source[1]}{rport}{branch}{rest}"

    def add_extra(self, message):
        extra = self.form["extra"]
        headers = message.headers
        headers |= {
            "2-kb": {"Subject": "a" * 2000},
            "9-kb": {"Subject": "a" * 9000},
            "many-headers": {f"X-{number}": "a" for number in range(150)},
            "body": {"Content-Type": "text/plain"},
            "expires-0": {"Expires": "0"},
            "no-hops": {"Max-Forwards": "0"},
        }.get(extra, {})
        if extra == "no-agent":
            del headers["User-Agent"]
        if extra == "no-contact":
            del headers["Contact"]
        if extra == "body":
            message.body = bytes(sip.response("200 OK", headers)).decode()

    def sign(self, message, user, password, challenge, number):
        """Adds the guess, among the other credentials of this form."""
        how = self.form["digest"]
        count = {"rising": number + 1, "2": 2, "high": 0x7000 + number, "0": 0}.get(self.form["count"], 1)
        challenge = dataclasses.replace(challenge, has_qop=self.form["count"] != "no-qop")
        name = f"{user}@{challenge.realm}" if how == "user-with-domain" else user
        uri = f"sip:{number}@a" if how == "other-uri" else None
        parameters = sip.digest(message, name, password, challenge, count, uri)
        # Both servers check only the header that they asked for, so the other holds decoys.
        header = challenge.header

        def decoy(realm="elsewhere", **changes):
            return sip.credentials(parameters | {"realm": realm, "response": ANY_RESPONSE, "nc": "00000001"} | changes)

        kind, _, position = self.form["realms"].rpartition("-")
        decoys = {
            "": [],
            "other": [decoy()],
            "many": [decoy(f"realm{at}") for at in range(9)],
            "own": [decoy(username=self.own_account)],
            "proxy": [decoy(challenge.realm)],
            "same": [decoy(challenge.realm)],
            "empty": [decoy(nonce="", response="")],
        }[kind]
        others = [(OTHER_HEADER[header] if kind == "proxy" else header, text) for text in decoys]
        guess = [(header, self.spell(parameters))]
        message.more += others + guess if position == "first" else guess + others

    def spell(self, parameters):
        how = self.form["digest"]
        parameters = {
            "upper-names": {name.upper(): value for name, value in parameters.items()},
            "reversed": dict(reversed(parameters.items())),
            "upper-response": parameters | {"response": parameters["response"].upper()},
            "no-algorithm": {name: value for name, value in parameters.items() if name != "algorithm"},
        }.get(how, parameters)
        styles: dict[str, dict] = {
            "tight": {"comma": ","},
            "spaced": {"comma": " ,\t ", "equals": " = "},
            "all-quoted": {"bare": ()},
            "bare-response": {"bare": (*sip.UNQUOTED, "response", "username")},
        }
        start = {
            "lower-scheme": "digest ",
            "two-responses": f'Digest response="{ANY_RESPONSE}", ',
            "two-users": f'Digest username="{self.own_account}", ',
            "quoted-decoy": f'Digest note="a\\", response=\\"{ANY_RESPONSE}", ',
        }.get(how, "Digest ")
        return start + sip.credentials(parameters, **styles.get(how, {})).removeprefix("Digest ")

    def encode(self, message):
        style = self.form["style"]
        fields = message.fields()
        rename = {"compact": lambda name: sip.COMPACT.get(name, name), "upper": str.upper, "lower": str.lower}
        colon = {"spaced": " \t:  ", "tight": ":", "folded": ":\r\n "}.get(style, ": ")
        if style == "reversed":
            fields.sort(key=lambda field: field[0], reverse=True)
        if style == "folded":
            fields = [(name, value.replace('", ', '",\r\n\t')) for name, value in fields]
        first = message.first.replace("SIP/2.0", "sip/2.0") if style == "lower-version" else message.first
        lines = [first, *(f"{rename.get(style, str)(name)}{colon}{value}" for name, value in fields), "", ""]
        head = ("\n" if style == "bare-newlines" else "\r\n").join(lines)
        return (("\r\n" if style == "leading-newlines" else "") + head + message.body).encode()
