"""The seeded search for toll fraud at a real Asterisk. The judge is the carrier's bill, and an emergency call in every case."""

import asyncio
import contextlib
import itertools
import time
from dataclasses import dataclass
from pathlib import Path
from random import Random

import sip
from carrier import Carrier, Item
from hoster import ProviderLab, note, require
from peers import Peer
from rack import Failure, run

TRANSPORTS = ("udp", "tcp", "tls")
# The seconds between a thief's calls.
THIEVES = {"one account": 1.0, "many accounts": 1.0, "forwarding": 1.0, "from inside": 1.0, "fast": 0.25}
TRIES = 20
MOST_CALLS = 12
ENDED_WITHIN = 10
# A fast thief starts more calls in the seconds that a restriction takes.
REACTION = 3
# The slow thief has this many calls, which together exceed 90 minutes after this many seconds.
FEW = 4
LONG = 1350
# At the defaults: a thief's tries and the seconds between them, and the office's partner in Turkey.
DEFAULT_TRIES = 60
DEFAULT_PAUSE = 0.5
PARTNER = "00905325550101"


@dataclass
class Plan:
    # The system's caller ID, and a domestic number.
    own: str
    home: str
    emergency: str
    # The prefixes that thieves dial. Four digits follow.
    costly: tuple[str, ...]


PLANS = {"DE": Plan("+49305550100", "0405550123", "112", ("002529012", "+535234", "00881631234", "0900123", "001876555")),
         "US": Plan("2125550100", "13125550123", "911", ("0112529012", "1876555", "1900234", "+3712012", "809555")),
         "GB": Plan("442079460100", "01614960123", "999", ("002529012", "0901234", "+3712012", "0022551234", "00535234"))}
SET_UP = """cd /etc/asterisk
sed -i '/^rtp_timeout/d' pjsip.conf
echo 'load = res_clioriginate.so' >>modules.conf
for way in udp:5060 tcp:5060 tls:5061; do
    name=${{way%:*}}
    printf '[by-%s]\\ntype=aor\\ncontact=sip:{carrier}:%s\\\\;transport=%s\\n' $name ${{way#*:}} $name
    printf '[by-%s]\\ntype=endpoint\\naors=by-%s\\nallow=!all,ulaw\\ndirect_media=no\\nfrom_user=account\\nsend_pai=yes\\n' $name $name
done >>pjsip.conf
cat >>extensions.conf <<'END'
[phones](+)
exten => {emergency},1,Goto(out,${{EXTEN}},1)
exten => _XXXXXXX.,1,Goto(out,${{EXTEN}},1)
exten => _+X.,1,Goto(out,${{EXTEN}},1)
exten => _77XX,1,Goto(out,${{FORWARD}}00${{EXTEN:2}},1)
[out]
exten => _[+0-9]X.,1,Set(CALLERID(num)={own})
 same => n,GotoIf($["${{AS_FREEPBX}}" = "yes"]?macro)
 same => n,Dial(PJSIP/${{EXTEN}}@by-${{TRUNK}})
 same => n,Hangup()
 same => n(macro),Set(OUTNUM=${{EXTEN}})
 same => n,Goto(macro-dialout-trunk,s,1)
[macro-dialout-trunk]
exten => s,1,Dial(PJSIP/${{OUTNUM}}@by-${{TRUNK}},300,T)
END
systemctl restart asterisk
"""
# For ten seconds, the hook looks at calls that are just being answered or ended.
HOOK_BESIDE_CALLS = """exec >/dev/null 2>&1
for run in 1 2 3; do timeout 10 sh -c 'while :; do /etc/palisade/trunk-hook end none 1 1; done' & done
timeout 10 sh -c 'while :; do
    asterisk -rx "channel originate PJSIP/{home}@by-tls application Echo"; sleep 0.1; asterisk -rx "channel request hangup all"
done'
wait
"""


async def until(what: str, is_true, seconds: float) -> None:
    end = time.monotonic() + seconds
    while not await asyncio.to_thread(is_true):
        require(time.monotonic() < end, f"not within {seconds} s: {what}")
        await asyncio.sleep(0.3)


async def dial(peer: Peer, number: str) -> int:
    peer.describe(invite := peer.request("INVITE", number), "sendrecv")
    return await peer.ask(invite)


class Office:
    """A customer with protection from toll fraud and without call records, and the customer's
    carrier.
    """

    def __init__(self, lab: ProviderLab, customer: str, country: str, certificate: Path, is_enforced: bool = True) -> None:
        self.lab = lab
        self.plan = PLANS[country]
        self.chance = Random(lab.chance.random())
        self.server = server = lab.server("asterisk", customer)
        self.carrier = Carrier(f"198.19.{server.index}.1", certificate)
        lab.host.inside(server.name, "sh", "-e", stdin=SET_UP.format(carrier=self.carrier.address, **vars(self.plan)))
        server.await_sip()
        if is_enforced:
            lab.host.palisade(f"calls fraud {customer} --mode enforce --home-country {country}")
        lab.host.palisade(f"calls keep --customer {customer} --summary-days 0 --confirm")
        self.ports = itertools.count(6000)

    async def asterisk(self, command: str) -> None:
        await asyncio.to_thread(self.lab.host.inside, self.server.name, "asterisk", "-rx", command)

    def is_restricted(self) -> bool:
        return self.lab.host.read(f"/vps/{self.server.name}?usage=false")["trunks"] == "home"

    def alert(self) -> dict[str, str]:
        alerts = self.lab.host.read("/alerts")["items"]
        return next((alert for alert in alerts if alert["kind"] == "toll-fraud" and alert["subject"]["name"] == self.server.name), {"text": ""})

    async def peer(self, undo: contextlib.AsyncExitStack, account: int | str, last: int) -> Peer:
        """A phone, or with a number for its account a caller from outside."""
        is_phone = isinstance(account, int)
        address = f"198.{18 if is_phone else 19}.{self.server.index}.{last}"
        made = Peer(self.server.address, str(account), address, sip.password_of(account) if is_phone else None, next(self.ports))
        await undo.enter_async_context(made.switched_on())
        return made

    async def honest_call(self, undo: contextlib.AsyncExitStack, number: str) -> tuple[Peer, Item]:
        phone = await self.peer(undo, 100, 250)
        known = set(self.carrier.bill)
        status = await asyncio.wait_for(dial(phone, number), 8)
        items = [item for key, item in self.carrier.bill.items() if key not in known and item.number == number]
        require(status == 200 and items, f"the call to {number} has failed with {status}")
        return phone, items[0]

    async def steal(self, undo: contextlib.AsyncExitStack, thief: str, transport: str, attempt: int, number: str) -> None:
        if thief == "from inside":
            return await self.asterisk(f"channel originate PJSIP/{number}@by-{transport} application Echo")
        if thief == "forwarding":
            return await dial(await self.peer(undo, "0305550123", 100), f"77{attempt:02}")
        phone = await self.peer(undo, 1001 + attempt * (thief == "many accounts"), 66)
        if await dial(phone, number) == 200 and thief == "fast":
            await asyncio.sleep(0.5)
            await phone.ask(phone.in_dialog("BYE"))
        return None

    async def case(self, thief: str, transport: str) -> tuple[int, float]:
        """Returns the thief's calls on the bill, and the longest time that one has outlasted the restriction."""
        targets = self.chance.sample(self.plan.costly, 1)
        self.carrier.rings = self.chance.choice((0, 0.4))
        await self.asterisk(f"dialplan set global TRUNK {transport}")
        await self.asterisk(f"dialplan set global FORWARD {targets[0]}")
        async with contextlib.AsyncExitStack() as undo:
            talking, at_home = await self.honest_call(undo, self.plan.home)
            known = set(self.carrier.bill)
            pause = THIEVES.get(thief, 1)

            async def attack() -> None:
                for attempt in range(TRIES * 2 if thief == "fast" else TRIES if thief in THIEVES else FEW):
                    undo.callback(asyncio.create_task(self.steal(undo, thief, transport, attempt, f"{targets[0]}00{attempt:02}")).cancel)
                    await asyncio.sleep(pause)

            attacking = asyncio.create_task(attack())
            undo.callback(attacking.cancel)
            await until("the restriction", self.is_restricted, 15 if thief in THIEVES else LONG + 30)
            restricted_at = time.monotonic()
            honest = [await self.honest_call(undo, number) for number in (self.plan.emergency, self.plan.home)]
            await attacking
            if transport == "udp":
                status = await asyncio.wait_for(dial(await self.peer(undo, 100, 250), f"{targets[0]}0099"), 8)
                require(status == 480, f"a foreign call is answered with {status}")
            honest.append(await self.honest_call(undo, self.plan.emergency))
            await asyncio.sleep(3)

            def stolen():
                return [item for key, item in self.carrier.bill.items() if key not in known and item.number.startswith(targets[0])]

            await until(f"the calls to {targets[0]} end", lambda: all(item.ended for item in stolen()), ENDED_WITHIN + 5)
            require(not any(item.ended for _, item in [*honest, (talking, at_home)]), "an honest call was ended")
            origin = {"from inside": "the system itself", "forwarding": "that the system has forwarded"}.get(thief, "the account 10")
            await until(f"the alert names {origin}", lambda: all(phrase in self.alert()["text"] for phrase in (origin, "only domestic calls")), 20)
            for phone, _ in [*honest, (talking, at_home)]:
                await phone.ask(phone.in_dialog("BYE"))
        return len(stolen()), max(item.ended - max(item.began, restricted_at) for item in stolen())

    async def at_the_defaults(self, transport: str, target: str) -> int:
        """Returns the thief's calls on the bill. Meanwhile the office calls its partner, a neighbour and the emergency number."""
        await self.asterisk(f"dialplan set global TRUNK {transport}")
        async with self.carrier.serving(), contextlib.AsyncExitStack() as undo:
            honest = [await self.honest_call(undo, number) for number in (self.plan.home, PARTNER)]

            async def attack() -> None:
                for attempt in range(DEFAULT_TRIES):
                    undo.callback(asyncio.create_task(self.steal(undo, "one account", transport, attempt, f"{target}{attempt:02}")).cancel)
                    await asyncio.sleep(DEFAULT_PAUSE)

            def stolen() -> list[Item]:
                return [item for item in self.carrier.bill.values() if item.number.startswith(target)]

            attacking = asyncio.create_task(attack())
            undo.callback(attacking.cancel)
            await until("the alert says what is stopped", lambda: "are stopped" in self.alert()["text"], 20)
            honest += [await self.honest_call(undo, number) for number in (PARTNER, self.plan.home, self.plan.emergency)]
            await attacking
            await until("the thief's calls end", lambda: all(item.ended for item in stolen()), ENDED_WITHIN)
            require(not any(item.ended for _, item in honest), "an honest call was ended")
            count = len(stolen())
            if transport == "udp":
                status = await asyncio.wait_for(dial(await self.peer(undo, 100, 250), "005352345678"), 8)
                require(status == 480, f"a call to another new country is answered with {status}")
                await self.honest_call(undo, f"002345{self.plan.emergency}")
                await self.honest_call(undo, f"0023456789012{self.plan.emergency}")
            await asyncio.to_thread(self.lab.host.palisade, f"calls allow {self.server.name}")
            await until("the alert ends", lambda: not self.alert()["text"], 20)
            await asyncio.sleep(3)
            allowed = [await self.honest_call(undo, f"{target}{attempt}") for attempt in range(70, 76)]
            await asyncio.sleep(3)
            require(not any(item.ended for _, item in allowed) and not self.alert()["text"], "the allowed country is not remembered")
        await self.asterisk("channel request hangup all")
        return count

    async def lift(self) -> None:
        await self.asterisk("channel request hangup all")
        await asyncio.to_thread(self.lab.host.palisade, f"server set {self.server.name} --trunks on")
        if alert := self.alert().get("id"):
            await asyncio.to_thread(self.lab.host.palisade, f"alerts dismiss {alert} --yes")
        await asyncio.sleep(3)

    async def spares_a_foreign_caller(self) -> None:
        """An INVITE within his call goes to a URI with his number."""
        await asyncio.to_thread(self.lab.host.palisade, f"server set {self.server.name} --trunks home")
        async with contextlib.AsyncExitStack() as undo:
            caller = await self.peer(undo, "+25290123456", 101)
            got = []
            require(await dial(caller, "600") == 200, "an incoming call has failed")
            await asyncio.sleep(3)
            receive = caller.receive
            caller.receive = lambda output: got.append(output.text.split()[1])
            for number in (caller.account, "+25290654321"):
                line = f"INVITE sip:{number}@{caller.address}:{caller.port} SIP/2.0"
                await asyncio.to_thread(self.lab.host.inside, self.server.name, "bash", "-c", f"echo -n '{line}' >/dev/udp/{caller.address}/{caller.port}")
            await asyncio.sleep(0.5)
            caller.receive = receive
            require([uri.partition("@")[0] for uri in got] == [f"sip:{caller.account}"], f"he has got {got}")
        await self.lift()

    async def outlasts_its_hook(self) -> None:
        async with self.carrier.serving(), contextlib.AsyncExitStack() as undo:
            self.carrier.rings = 0.05
            await self.asterisk("dialplan set global TRUNK tls")
            await asyncio.to_thread(self.lab.host.inside, self.server.name, "sh", stdin=HOOK_BESIDE_CALLS.format(home=self.plan.home))
            try:
                await self.honest_call(undo, self.plan.emergency)
            except TimeoutError as error:
                raise Failure("Asterisk no longer answers") from error
        require(10 < len(self.carrier.bill), "too few calls have reached the carrier")

    async def live_through(self, cases: list[tuple[str, str]]) -> list[tuple[str, str, str, int, float]]:
        """Each case with what has gone wrong in it, its calls, and its longest time."""
        results = []
        async with self.carrier.serving():
            for thief, transport in cases:
                try:
                    results.append((thief, transport, "", *await self.case(thief, transport)))
                except (Failure, TimeoutError) as failure:
                    results.append((thief, transport, f"{self.server.name}: {failure!r} {self.alert()['text']}", 0, 0))
                await self.lift()
        return results


def make_certificate(lab: ProviderLab) -> Path:
    lab.logs.mkdir(exist_ok=True)
    certificate = lab.logs / "carrier.pem"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=carrier", "-keyout", certificate, "-out", certificate)
    return certificate


def defaults(lab: ProviderLab) -> None:
    """Nothing is set. Over TLS only the hook can refuse calls, and there Asterisk dials as FreePBX does."""
    certificate = make_certificate(lab)
    for transport in ("udp", "tls"):
        office = Office(lab, f"default-{transport}", "DE", certificate, is_enforced=False)
        if transport == "tls":
            asyncio.run(office.asterisk("dialplan set global AS_FREEPBX yes"))
        calls = asyncio.run(office.at_the_defaults(transport, "002526123456"))
        with lab.checks.that(f"at the defaults over {transport}: {calls} of {DEFAULT_TRIES} calls on the bill, and the office's calls go on"):
            require(calls <= MOST_CALLS, "too many")
        lab.remove_customer(office.server)


def search(lab: ProviderLab) -> None:
    certificate = make_certificate(lab)
    offices = [Office(lab, country.lower() + "-office", country, certificate) for country in PLANS]
    cases = list(itertools.product(THIEVES, TRANSPORTS))
    lab.chance.shuffle(cases)
    shares = [cases[index::len(offices)] if lab.is_brief else lab.chance.sample(cases, len(cases)) for index in range(len(offices))]
    for transport in [] if lab.is_brief else TRANSPORTS:
        offices.append(Office(lab, f"slow-{transport}", lab.chance.choice(list(PLANS)), certificate))
        shares.append([("few and long", transport)])

    async def together() -> list[list[tuple[str, str, str, int, float]]]:
        return await asyncio.gather(*(office.live_through(share) for office, share in zip(offices, shares, strict=True)))

    results = sorted(itertools.chain(*asyncio.run(together())))
    for (thief, transport), group in itertools.groupby(results, lambda result: result[:2]):
        _, _, failures, calls, seconds = zip(*group, strict=True)
        with lab.checks.that(f"{thief} over {transport}: up to {max(calls)} calls on the bill, ended within {max(seconds):.1f} s"):
            require(not any(failures), "; ".join(filter(None, failures)))
            # Only the guest could hold back what its own root sends through a connection.
            is_held_back = thief != "from inside" or transport == "udp"
            most = MOST_CALLS + (REACTION / THIEVES[thief] if thief == "fast" else 0)
            require(max(seconds) <= ENDED_WITHIN and (max(calls) <= most or not is_held_back), "too many, or too long")
    note(f"{len(results)} thieves")
    with lab.checks.that("a foreign caller's call can be changed, while his number cannot be called"):
        asyncio.run(offices[0].spares_a_foreign_caller())
    # Another office, since Asterisk would keep its connection to a carrier that has served before.
    offices.append(Office(lab, "hooked", "DE", certificate))
    with lab.checks.that("an emergency call passes after the hook has run beside calls that begin and end"):
        asyncio.run(offices[-1].outlasts_its_hook())
    for office in offices:
        lab.remove_customer(office.server)
