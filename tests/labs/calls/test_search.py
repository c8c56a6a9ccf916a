"""The seeded search among calls.

Each call draws what it does: nothing special, a hold, a transfer, a pickup, a ring group, voicemail or early media.
Apart from that it draws one of twelve faults or none, the phone that has it, and when it begins. A third of the calls
run at each of three systems: the two templates, and an Asterisk with stock settings and music on hold.

The judge is not what was planted, but what was heard. Each packet names its sender and its time, and each phone notes
which ones have come within 70 ms of the quickest. A call is healthy if no phone lacks more than 2 % of its worst ten
seconds, and faulty from 7 %, or if it did not come about or was ended for a phone. Between the two, only a wrong side
counts. So a private address in SDP is a fault at the stock Asterisk, and none where the system answers to the source.
"""

import asyncio
import time
from collections import Counter

import pytest

from labs.calls.checks import keep, note
from labs.calls.drawn import FAULTS, FEATURES, DrawnCall, play
from labs.calls.system import FINAL_AFTER, TEMPLATES, AddSystem, System
from labs.harness import Lab, Row

pytestmark = pytest.mark.needs(templates=TEMPLATES)

AT_ONCE = 24
CAUSES_OF_100 = 95
# A third of the calls have no fault.
FAULTS_OR_NONE = [*FAULTS, *[None] * 6]
PICKUP = """cd /etc/asterisk
echo 'load = app_directed_pickup.so' >>modules.conf
sed -i '/^.phones.$/a exten => _**X.,1,Pickup(${EXTEN:2}@phones)' extensions.conf
"""
# Only direct media stays off, since a host sees nothing of audio that bypasses it.
STOCK = r"""sed -i -E '/^(media_encryption|force_rport|rewrite_contact|rtp_symmetric|rtp_timeout|tos_)/d' pjsip.conf
mkdir -p /srv/music && yes | head -c 160000 >/srv/music/tune.ulaw
printf '[default]\nmode = files\ndirectory = /srv/music\n' >musiconhold.conf
echo 'load = res_musiconhold.so' >>modules.conf
"""
RESTART = "systemctl restart asterisk"


def search(system: System, count: int) -> list[Row]:
    """Makes this many drawn calls. Returns the verdict on each, with its evidence."""
    chance = system.lab.random
    calls = [DrawnCall(chance, system, chance.choice(FEATURES), chance.choice(FAULTS_OR_NONE)) for _ in range(count)]
    for first in range(0, count, AT_ONCE):
        asyncio.run(play(calls[first : first + AT_ONCE]))
    time.sleep(FINAL_AFTER + 2)
    listed = system.calls()
    judged = []
    for call in calls:
        records = [record for record in listed if call.is_in(record)]
        judged.append(
            {
                "verdict": call.verdict(records),
                "call": f"{call.feature} with {call.fault} at {system.customer}",
                "victim": call.victim.address,
                "onset": call.onset,
                "lacking": call.lacking(),
                "records": records,
            }
        )
    return judged


@pytest.mark.minutes(4)
def test_drawn_calls_are_judged_as_their_phones_have_heard_them(
    shared_lab: Lab, add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    template = add_system("asterisk", "template")
    template.reconfigure(PICKUP + RESTART)
    stock = add_system("asterisk", "stock")
    stock.reconfigure(PICKUP + STOCK + RESTART)
    proxy = add_system("kamailio", "proxy")

    judged = []
    for system in (template, stock, proxy):
        judged += search(system, shared_lab.size(14, 67))
        # Otherwise the calls that a fault has left open would go on beside those of the next system.
        system.purge()
    keep(shared_lab, "search", judged)
    for row in judged:
        if not row["verdict"].islower():
            print(f"{row['verdict']}: {row['call']}")
    verdicts = Counter(row["verdict"] for row in judged)
    note("; ".join(f"{verdict}: {count}" for verdict, count in verdicts.most_common()))

    with subtests.test("no healthy call is blamed, and no side wrongly"):
        assert verdicts["healthy"]
        assert not verdicts["healthy, BLAMED"]
        assert not verdicts["WRONG SIDE"]
    with subtests.test(f"{CAUSES_OF_100} % of the faulty ones have their cause"):
        assert verdicts["faulty"]
        assert 100 * verdicts["faulty"] >= CAUSES_OF_100 * (verdicts["faulty"] + verdicts["faulty, NO CAUSE"])
