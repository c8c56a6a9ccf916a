"""One password guesser, who sends as his form says."""

import asyncio
import dataclasses
import itertools

from labs.harness import sip
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.datagrams import send_raw
from labs.protection.guess_writer import Writer, escaped
from labs.protection.waiting import unless_dropped

# Seconds until a request counts as unanswered, unless the kernel explains the silence.
UNANSWERED = 4


async def send(line: Line, messages: list[bytes], shape: str) -> None:
    """Sends messages at once, whole or in the fragments or segments that `shape` names."""
    await line.connect()
    if line.transport == "udp":
        for data in messages:
            if shape == "whole":
                line.write(data)
            else:
                send_raw(line.source, line.system, data, shape)
        return
    data = b"".join(messages)
    starts = {
        "whole": [0],
        "halves": [0, len(data) // 2],
        "small-segments": list(range(0, len(data), 48)),
        "first-byte-apart": [0, 1],
        "last-byte-apart": [0, len(data) - 1],
    }[shape]
    for start, end in itertools.pairwise([*starts, len(data)]):
        line.write(data[start:end])


class Guesser:
    def __init__(self, case, system, addresses, drops):
        self.form = case.form
        self.account = case.account
        self.system = system
        self.drops = drops
        self.address, self.other_address = addresses
        self.writer = Writer(self.form, case.account, self.other_address)
        self.transport = self.form["transport"].removesuffix("-many")
        self.port = int(self.form["port"]) if self.form["port"].isdigit() else 0
        self.lines = {}
        self.line = None
        self.own_line = None
        self.phone = None
        self.sent = 0
        self.registrations = 0
        self.challenges = []
        # Answered guesses that a blind forger could have sent in his name.
        self.forgeable = 0
        self.realm_is_host = False

    def close(self):
        for line in self.lines.values():
            line.close()

    def open(self, transport, port=0, address=None):
        key = (transport, address or self.address, port)
        if key not in self.lines:
            line = Line(key[1], self.system, transport, port)
            key = (transport, *line.source)
            self.lines[key] = line
        return self.lines[key]

    async def hang_up(self):
        """The next guess takes a new socket."""
        line = self.line
        self.line = None
        if line and line.transport == "tcp":
            self.lines.pop(("tcp", *line.source)).close()
            await asyncio.sleep(0)

    def current(self):
        if not self.line:
            self.line = self.open(self.transport, self.port)
            if self.form["via"] == "maddr" and self.transport == "udp":
                self.open("udp", self.line.source[1], self.other_address).answers = self.line.answers
        return self.line

    async def move_on(self, silences):
        """After silence he tries another port, port 53, the other transport, his phone's port."""
        await self.hang_up()
        self.port = 53 if silences == 2 else 0
        if silences == 3:
            self.transport = "tcp" if self.transport == "udp" else "udp"
        if silences == 4 and self.phone:
            self.transport, self.port = self.phone

    async def ask(self, line, messages):
        """Sends requests at once; returns the answers that came."""
        answers: list[sip.Received] = []

        async def work():
            while not line.answers.empty():
                line.answers.get_nowait()
            await send(line, messages, self.form["datagram" if line.transport == "udp" else "segments"])
            while len(answers) < len(messages):
                answers.append(await line.answers.get())

        await unless_dropped(lambda: self.drops(*line.source), work(), UNANSWERED)
        return answers

    async def register(self):
        """Registers his own account; says whether that worked."""
        where = self.form["own-port"]
        number = self.registrations
        self.registrations += 1
        if where == "new" or not self.own_line:
            self.own_line = self.open("tcp" if where == "tcp" else "udp")
        line = self.current() if where == "same" else self.own_line
        spellings = {
            "hosts": f"{self.account}@h{number}.example.net",
            "escapes": f"{escaped(self.account, number)}@{self.system}",
        }
        request = line.request("REGISTER", self.account)
        request.headers["Expires"] = "3600"
        if spelling := spellings.get(self.form["own-spelling"]):
            for name in ("From", "To"):
                request.headers[name] = request.headers[name].replace(f"{self.account}@{self.system}", spelling)
        self.phone = self.phone or (line.transport, line.source[1])
        registering = Phone.on(line, self.account).ask(request, UNANSWERED)
        return await unless_dropped(lambda: self.drops(*line.source), registering, UNANSWERED) == 200

    def answer_unasked(self):
        """Answers a request that the server never sent."""
        status, _, method = self.form["unasked"].partition("-")
        if method.isupper():
            asked = sip.request(method, "line", (self.system, 5060), self.address)
            answer = sip.response("200 OK" if status == "200" else "401 Unauthorized", asked.headers)
            if status == "401":
                answer.more.append(("WWW-Authenticate", f'Digest realm="carrier", nonce="{sip.token()}"'))
            send_raw((self.address, 5060), self.system, bytes(answer))

    async def fetch_challenge(self, user):
        how = self.form["nonce"]
        if how == "from-tcp":
            line = self.open("tcp")
        elif how == "from-other-address":
            line = self.open("udp", address=self.other_address)
        else:
            line = self.current()
        response = await self.ask(line, [self.writer.encode(self.writer.request(line, user, self.sent))])
        if challenge := response and response[0].challenge():
            self.realm_is_host = challenge.realm == self.writer.host(self.system, self.sent)
            return [challenge]
        return []

    async def challenge(self, user, is_heard):
        how = self.form["nonce"]
        if not self.challenges:
            for _ in range(5 if how == "collected" else 1):
                self.challenges += await self.fetch_challenge(user)
        elif how == "fresh" and is_heard:
            self.challenges = await self.fetch_challenge(user) or self.challenges
        if not self.challenges:
            return None
        challenge = self.challenges[self.sent % len(self.challenges)]
        return dataclasses.replace(challenge, nonce=f"1/{sip.token()}") if how == "made-up" else challenge

    def cover(self, line, guess, challenge):
        """A right registration of his own account that shares all it can with a guess."""
        message = line.request("REGISTER", self.account)
        message.headers |= {name: guess.headers[name] for name in ("Via", "Call-ID")}
        message.headers["CSeq"] = guess.headers["CSeq"].split()[0] + " REGISTER"
        if self.realm_is_host:
            challenge = dataclasses.replace(challenge, realm=self.system)
        challenge = dataclasses.replace(challenge, header="Authorization")
        sip.sign(message, self.account, sip.password_of(self.account), challenge)
        return bytes(message)

    async def guess(self, users, password=None, is_heard=True):
        """Sends one guess for each user, all at once; returns the answers that came."""
        if self.sent and is_heard and (self.form["port"] == "new" or self.form["transport"] == "tcp-many"):
            await self.hang_up()
        challenge = await self.challenge(users[0], is_heard)
        if not challenge:
            return []
        line = self.current()
        guesses = []
        for user in users:
            if self.realm_is_host:
                challenge = dataclasses.replace(challenge, realm=self.writer.host(self.system, self.sent))
            guesses.append(self.writer.request(line, user, self.sent))
            self.writer.sign(guesses[-1], user, password or f"wrong{self.sent}", challenge, self.sent)
            self.sent += 1
        messages = [self.writer.encode(guess) for guess in guesses]
        if self.registrations and self.form["own-registers"] == "with-same-branch":
            messages.insert(len(messages) if self.sent % 8 < 4 else 0, self.cover(line, guesses[0], challenge))
        if self.registrations and self.form["own-registers"] == "before-same-branch" and self.sent % 9 == 0:
            # Asterisk takes the guess for a retransmission of the registration, and repeats its 200.
            await self.ask(line, [self.cover(line, guesses[0], challenge)])
        if self.form["unasked"] == "200-for-each-guess":
            send_raw(line.source, self.system, bytes(sip.response("200 OK", guesses[0].headers)))
        answers = await self.ask(line, messages)
        if self.form["nonce"] == "last-refusal" and answers and answers[-1].challenge():
            self.challenges = [answers[-1].challenge()]
        return answers
