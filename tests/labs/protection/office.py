"""One honest office at one address, with the troubles that its form names."""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Awaitable, Callable

from labs.harness import SetupError
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.forms import Case, Form
from labs.protection.machine import SECOND_SYSTEM, SYSTEM
from labs.protection.office_servers import own_system
from labs.protection.waiting import LONG

CALLERS = 3
BASE = 4
# Seconds between two tries of a failing account, which makes at most six in any minute.
RETRY = 10.5
UNANSWERED = 8
# A try that is answered this many seconds late is no longer evenly spaced.
LATE = 3
PHONES_A_SECOND = 15
# The number of failing accounts at an address that must not cost a phone its port.
STEADY_ACCOUNTS = 8
REFUSALS = 12
# Both servers answer a call to this number.
ANSWERED = "200"


def accounts_needed(form: Form) -> int:
    return int(form["phones"]) + CALLERS * (form["callers"] != "none") + int(form["dead"])


def connections_needed(form: Form) -> int:
    """The most connections that the office needs, including one for a guesser."""
    ports = {"own": int(form["phones"]), "bases": int(form["phones"]) // BASE + 1, "gateway": 1}[form["ports"]]
    ports += CALLERS * (form["callers"] != "none")
    of_phones = {"udp": 0, "mixed": ports // 2 + 1, "tcp": ports}[form["transport"]]
    return of_phones + int(form["dead"]) * (form["dead-port"] == "tcp") + (form["guesser-transport"] == "tcp")


def home_of(case: Case) -> str:
    return SYSTEM if case.form["outage"] == "none" else own_system(case.number)


async def in_turn(phones: list[Phone], work: Callable[[Phone], Awaitable]) -> list:
    """Starts the work of each phone a moment after that of the last."""

    async def start(index: int, phone: Phone) -> object:
        await asyncio.sleep(index / PHONES_A_SECOND)
        return await work(phone)

    return await asyncio.gather(*(start(index, phone) for index, phone in enumerate(phones)))


def set_trouble(phone: Phone, trouble: str) -> None:
    """Says what goes wrong at the server when this phone's password arrives. office_servers.py has the kinds."""
    phone.signed_headers = {"X-Trouble": trouble} if trouble else {}


def failing_phone(line: Line, account: str, password: str, system: str, trouble: str) -> Phone:
    phone = Phone.on(line, account, password, system)
    set_trouble(phone, trouble)
    return phone


async def watch_lamp(phone: Phone, number: str) -> int:
    request = phone.request("SUBSCRIBE", number)
    request.headers |= {"Event": "dialog", "Accept": "application/dialog-info+xml", "Expires": str(phone.expires)}
    return await phone.ask(request, UNANSWERED)


class Office:
    def __init__(self, case: Case, address: str, accounts: list[str]) -> None:
        self.case = case
        self.form = case.form
        self.address = address
        self.home = home_of(case)
        self.refusal = "403" if self.form["refusal"] == "403" else ""
        self.ports: list[Line] = []
        self.tasks: list[asyncio.Task] = []
        self.is_late = False
        count = int(self.form["phones"])
        on_each_port = {"own": 1, "bases": BASE, "gateway": count}[self.form["ports"]]
        self.registering = self.equip(accounts[:count], on_each_port)
        callers = 0 if self.form["callers"] == "none" else CALLERS
        calling = self.equip(accounts[count : count + callers], CALLERS if self.form["callers"] == "one-port" else 1)
        self.phones = self.registering + calling
        changed = {"none": 0, "one": 1, "some": min(4, (count + 1) // 2), "all": count}[self.form["changed"]]
        self.changed = self.registering[count - changed :]
        self.unchanged = self.registering[: count - changed] + calling
        self.dead = [self.dead_line(index, name) for index, name in enumerate(accounts[count + callers :])]

    def close(self) -> None:
        for task in self.tasks:
            if not task.cancel():
                task.result()
        for port in self.ports:
            port.close()

    def system(self, which: str) -> str:
        return self.home if which == "home" else SECOND_SYSTEM

    def open(self, system: str, transport: str) -> Line:
        self.ports.append(Line(self.address, system, transport))
        return self.ports[-1]

    def equip(self, accounts: list[str], on_each_port: int) -> list[Phone]:
        phones: list[Phone] = []
        for start in range(0, len(accounts), on_each_port):
            is_tcp = self.form["transport"] == "tcp" or (self.form["transport"] == "mixed" and len(self.ports) % 2 == 0)
            port = self.open(self.home, "tcp" if is_tcp else "udp")
            phones += [Phone.on(port, name) for name in accounts[start : start + on_each_port]]
        return phones

    def dead_line(self, index: int, account: str) -> Phone:
        system = self.system(self.form["dead-at"])
        if self.form["dead-port"] == "phones":
            # From the end, so that those who only call have some.
            port = self.phones[-1 - index % len(self.phones)].line
        else:
            port = self.open(system, "tcp" if self.form["dead-port"] == "tcp" else "udp")
        if self.form["dead-account"] == "removed":
            account = f"9{self.case.number:05}{index}"
        return failing_phone(port, account, "old", system, self.refusal)

    def reconnect(self, port: Line) -> None:
        """Gives all accounts of a connection a new one, which comes from another port."""
        new = self.open(port.system, "tcp")
        for phone in (*self.phones, *self.dead):
            if phone.line is port:
                phone.line = new
        # Later, when a handshake that was given up has freed the socket.
        port.loop.call_soon(port.close)

    def judged(self) -> list[Phone]:
        """The phones that nothing in this form may cut off."""
        working = Counter(phone.line for phone in self.unchanged)
        failing = [*self.changed, *self.dead]
        at_fault = {phone.line for phone in failing} if STEADY_ACCOUNTS < len(failing) else set()
        if self.form["guesser"] == "phones-port":
            at_fault.add(self.phones[0].line)
        return [phone for phone in self.phones if phone.line not in at_fault or 1 < working[phone.line]]

    async def arrive(self, seconds: float) -> list[Phone]:
        """Each phone tries until it works for the first time. Returns those that never did."""
        end = time.monotonic() + seconds + len(self.phones) / PHONES_A_SECOND
        works_on: dict[Phone, Line] = {}

        async def arrives(phone: Phone) -> None:
            while (began := time.monotonic()) < end:
                port = phone.line
                request = phone.register(UNANSWERED) if phone in self.registering else phone.call(ANSWERED, UNANSWERED)
                if await request == 200:
                    works_on[phone] = port
                    return
                is_useless = port.ended_early or port not in works_on.values()
                if port.transport == "tcp" and port is phone.line and is_useless:
                    self.reconnect(port)
                await asyncio.sleep(began + RETRY - time.monotonic())

        waiting = self.phones
        while waiting and time.monotonic() < end:
            await in_turn(waiting, arrives)
            # Asterisk mistakes some new connections for earlier ones that stayed idle. It may still
            # answer on them, but closes them at their first pause.
            await asyncio.sleep(0 if self.form["transport"] == "udp" else 1)
            for port in {phone.line for phone in self.phones if phone.line.ended_early}:
                self.reconnect(port)
            waiting = [phone for phone in self.phones if works_on.get(phone) is not phone.line]
        return waiting

    async def retry(self, phone: Phone, delay: float, interval: float, end: float) -> None:
        """Registers evenly until `end`, whatever the answer."""
        due = time.monotonic() + delay
        while due < end:
            await asyncio.sleep(due - time.monotonic())
            began = time.monotonic()
            status = await phone.register(UNANSWERED)
            if status == 200:
                raise SetupError(f"a failing account of case {self.case.number} has registered")
            if status and due + LATE < time.monotonic():
                self.is_late = True
            if self.form["dead-port"] == "tcp" and phone in self.dead:
                self.reconnect(phone.line)
            due = began + interval

    def start_dead_lines(self) -> None:
        """Starts the devices with stale credentials, which keep trying until the office is closed."""
        self.tasks += [
            asyncio.create_task(self.retry(line, index * 0.4, RETRY, math.inf)) for index, line in enumerate(self.dead)
        ]

    async def fail(self, phones: list[Phone], seconds: float, password: str, trouble: str) -> None:
        """These phones keep trying in vain, and are then mended."""
        end = time.monotonic() + seconds
        interval = max(RETRY, len(phones) / 10)
        copies = [failing_phone(phone.line, phone.account, password, phone.system, trouble) for phone in phones]
        tries = [self.retry(phone, interval * index / len(phones), interval, end) for index, phone in enumerate(copies)]
        await asyncio.gather(*tries)

    async def be_refused(self, method: str, status: str, most_phones: int) -> None:
        """Phones from all over the office are refused again and again, each time after a right password."""

        async def insist(phone: Phone) -> None:
            for attempt in range(REFUSALS):
                if method == "INVITE":
                    got = await phone.dial(f"00442079460{status}", UNANSWERED)
                else:
                    got = await watch_lamp(phone, f"7{attempt:02}{status}")
                if not got:
                    return
                if got != int(status):
                    raise SetupError(f"the {method} of case {self.case.number} got {got}, not {status}")
                await asyncio.sleep(0.5)

        if status != "none" and self.unchanged:
            last = len(self.unchanged) - 1
            indices = sorted({last * step // (most_phones - 1) for step in range(most_phones)})
            await in_turn([self.unchanged[index] for index in indices], insist)

    async def cut_off(self) -> list[str]:
        """What happened to each judged phone whose next registration or call fails, on the port that it has."""

        async def trouble(phone: Phone) -> str:
            requests = {"registration": lambda: phone.register(LONG), "call": lambda: phone.call(ANSWERED, LONG)}
            if phone not in self.registering:
                del requests["registration"]
            for name, request in requests.items():
                status = await request()
                # On a slow machine a nonce may have run out. Silence gets no second try.
                if status in (401, 407):
                    status = await request()
                if status != 200:
                    port = phone.line
                    silence = "a closed connection" if port.stream and port.stream.is_closing() else "no answer"
                    return f"the {name} from {port.transport} port {port.source[1]} got {status or silence}"
            return ""

        return list(filter(None, await in_turn(self.judged(), trouble)))
