"""A customer whose Asterisk is robbed, with the carrier whose bill is the judge."""

import asyncio
import itertools
import time
from concurrent.futures import Future
from dataclasses import dataclass
from random import Random

from labs.calls.system import System
from labs.harness import Failure, Row, sip, wait
from labs.harness.carrier import BilledCall, Carrier
from labs.harness.event_loop import EventLoop
from labs.harness.phone import Phone
from labs.harness.tls import new_certificate

# What the product promises: a thief's calls on the bill, and the seconds by which one outlasts the restriction.
MOST_CALLS = 12
ENDED_WITHIN = 10
# Seconds within which a call of the office has its final response.
ANSWERED_WITHIN = 8
# Seconds after which a host has acted on a change.
REACTION = 3


@dataclass
class Plan:
    # The system's caller ID, and a domestic number.
    own: str
    home: str
    emergency: str
    # The prefixes that thieves dial. Four digits follow.
    costly: tuple[str, ...]


PLANS = {
    "DE": Plan("+49305550100", "0405550123", "112", ("002529012", "+535234", "00881631234", "0900123", "001876555")),
    "US": Plan("2125550100", "13125550123", "911", ("0112529012", "1876555", "1900234", "+3712012", "809555")),
    "GB": Plan("442079460100", "01614960123", "999", ("002529012", "0901234", "+3712012", "0022551234", "00535234")),
}
# A shell script that gives Asterisk a trunk on each transport, of which the global variable TRUNK chooses one.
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


class Victim:
    """The customer keeps no records of calls, since the protection must not need them."""

    def __init__(self, system: System, country: str, is_enforced: bool = True) -> None:
        lab = system.lab
        self.system = system
        self.host = system.host
        self.plan = PLANS[country]
        # Victims are robbed side by side, so each draws by itself.
        self.random = Random(lab.random.random())
        self.ports = itertools.count(6000)
        pem = lab.folder / f"{system.customer}-carrier.pem"
        pem.write_text(new_certificate("carrier"))
        self.carrier = lab.enter_context(Carrier(f"198.19.{system.index}.1", pem))
        system.reconfigure(SET_UP.format(carrier=self.carrier.address, **vars(self.plan)))
        if is_enforced:
            self.host.palisade(f"calls fraud {system.customer} --mode enforce --home-country {country}")
        self.host.palisade(f"calls keep --customer {system.customer} --summary-days 0 --confirm")

    def asterisk(self, command: str) -> None:
        self.system.inside("asterisk", "-rx", command)

    def is_restricted(self) -> bool:
        return self.host.server(self.system.name)["trunks"] == "home"

    def alert(self) -> Row:
        for alert in self.host.alerts("toll-fraud"):
            if alert["subject"]["name"] == self.system.name:
                return alert
        return {"text": ""}

    def await_alert(self, *phrases: str) -> None:
        def is_said() -> bool:
            text = self.alert()["text"]
            return all(phrase in text for phrase in phrases)

        wait(f"the alert says {phrases}", is_said, 20, pause=0.3)

    def phone(self, account: int, last_octet: int) -> Phone:
        address = f"198.18.{self.system.index}.{last_octet}"
        return Phone(self.system.address, str(account), address, sip.password_of(account), next(self.ports))

    def outside_caller(self, number: str, last_octet: int) -> Phone:
        return Phone(self.system.address, number, f"198.19.{self.system.index}.{last_octet}", None, next(self.ports))

    def lift_restriction(self) -> None:
        self.asterisk("channel request hangup all")
        self.host.palisade(f"server set {self.system.name} --trunks on")
        alert = self.alert()
        if "id" in alert:
            self.host.palisade(f"alerts dismiss {alert['id']} --yes")
        time.sleep(REACTION)


class Robbery(EventLoop):
    """The calls of a thief and of the office at one victim, whose trunk has this transport."""

    def __init__(self, victim: Victim, transport: str) -> None:
        super().__init__()
        self.victim = victim
        self.transport = transport
        self.earlier_calls = len(victim.carrier.bill)
        self.honest: list[tuple[Phone, BilledCall]] = []
        self.thefts: list[asyncio.Task[None]] = []
        victim.asterisk(f"dialplan set global TRUNK {transport}")

    def dial_from_office(self, number: str) -> tuple[Phone, int]:
        phone = self.victim.phone(100, 250)
        self.enter_async_context(phone.switched_on())
        try:
            return phone, self.start(phone.dial(number)).result(ANSWERED_WITHIN)
        except TimeoutError:
            raise Failure(f"the call to {number} has no final response after {ANSWERED_WITHIN} s") from None

    def status_of_call(self, number: str) -> int:
        _, status = self.dial_from_office(number)
        return status

    def call_honestly(self, *numbers: str) -> None:
        """Each call must reach the carrier. It stays up."""
        bill = self.victim.carrier.bill
        for number in numbers:
            known = len(bill)
            phone, status = self.dial_from_office(number)
            billed = [call for call in bill[known:] if call.number == number]
            assert status == 200 and billed, f"the call to {number} has failed with {status}"
            self.honest.append((phone, billed[0]))

    def cut_honest_calls(self) -> list[str]:
        return [call.number for _, call in self.honest if call.ended]

    def end_honest_calls(self) -> None:
        for phone, _ in self.honest:
            self.run(phone.hang_up())

    def billed(self, prefix: str) -> list[BilledCall]:
        return [call for call in self.victim.carrier.bill[self.earlier_calls :] if call.number.startswith(prefix)]

    def await_end_of_calls(self, prefix: str, seconds: float) -> None:
        wait(f"the calls to {prefix} end", lambda: all(call.ended for call in self.billed(prefix)), seconds, pause=0.3)

    def attack(self, thief: str, prefix: str, tries: int, pause: float) -> Future[None]:
        """Begins calls to the prefix and two further digits. The future is done when the last has begun."""

        async def one_after_another() -> None:
            for attempt in range(tries):
                self.thefts.append(asyncio.create_task(self.steal(thief, f"{prefix}{attempt:02}", attempt)))
                await asyncio.sleep(pause)

        return self.start(one_after_another())

    async def steal(self, thief: str, number: str, attempt: int) -> None:
        victim = self.victim
        if thief == "from inside":
            originate = f"channel originate PJSIP/{number}@by-{self.transport} application Echo"
            await asyncio.to_thread(victim.asterisk, originate)
            return
        if thief == "forwarding":
            phone = victim.outside_caller("0305550123", 100)
            number = f"77{attempt:02}"
        else:
            phone = victim.phone(1001 + attempt if thief == "many accounts" else 1001, 66)
        async with phone.switched_on():
            status = await phone.dial(number)
            if status == 200 and thief == "fast":
                await asyncio.sleep(0.5)
                await phone.hang_up()
            await phone.hung_up.wait()
