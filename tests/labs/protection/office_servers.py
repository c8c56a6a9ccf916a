"""Asterisk and Kamailio as offices need them: they take calls, refuse them, and break down.

One process is many telephone systems, because Palisade tells those apart by address. So each office
with an outage has a system of its own. The last three digits of a number are the answer to a call
or a lamp, and the header `X-Trouble` makes the server fail for one request.
"""

import asyncio

from labs.harness import Lab
from labs.harness.switch import ip
from labs.protection.asterisk import Asterisk, account_sections, general_sections, section
from labs.protection.guesses import TARGETS
from labs.protection.kamailio import Kamailio
from labs.protection.machine import SYSTEM, PbxHost

GUESSED = TARGETS["401"]
OWN_SYSTEMS = "198.18.0.0/16"
# Over UDP, a server that listens on all addresses would answer from the first.
RULES = f"""table ip offices {{
    set silent {{ type ipv4_addr; }}
    chain outage {{ type filter hook prerouting priority raw; ip daddr @silent drop; }}
    chain systems {{ type nat hook prerouting priority dstnat; udp dport 5060 dnat to {SYSTEM}; }}
}}"""
MODULES = ("res_pjsip_sdp_rtp", "res_pjsip_endpoint_identifier_ip", "pbx_config", "codec_ulaw")
# Asterisk takes 1,021 connections, including those whose close it misses because of a drop.
MOST_CONNECTIONS = {"asterisk": 750, "kamailio": 4000}
DIALPLAN = """[default]
exten => 200,1,Answer()
 same => n,Wait(60)
exten => _00442079460403,1,Hangup(21)
exten => _00442079460503,1,Hangup(34)
exten => _00442079460603,1,Hangup(16)
"""


def own_system(number: int) -> str:
    return f"198.18.{number // 250}.{1 + number % 250}"


def add_systems(host: PbxHost, addresses: list[str]) -> None:
    host.ip(*(f"address add {address}/32 dev eth0" for address in addresses))
    ip(f"route add {OWN_SYSTEMS} via {SYSTEM}")
    host.run("nft", "-f", "-", stdin=RULES)


async def set_silent(host: PbxHost, system: str, is_silent: bool) -> None:
    """The packets are lost behind Palisade, which still sees them."""
    await asyncio.to_thread(
        host.run, "nft", "add" if is_silent else "delete", f"element ip offices silent {{ {system} }}"
    )


class OfficeAsterisk(Asterisk):
    def __init__(self, lab: Lab, host: PbxHost, accounts: list[str]) -> None:
        super().__init__(lab, host, accounts, MODULES)
        self.write("extensions.conf", DIALPLAN)
        self.write(
            "pjsip.conf",
            general_sections(endpoint_identifier_order="header,username"),
            # Asterisk answers 500 when it cannot find the passwords, as without its database.
            section("broken", type="endpoint", auth="missing", identify_by="header"),
            section("broken", type="identify", endpoint="broken", match_header="X-Trouble: errors"),
            *map(office_account, accounts),
        )


def office_account(name: str) -> str:
    return account_sections(
        name, allow="ulaw", allow_subscribe="no", media_address=SYSTEM, bind_rtp_to_media_address="yes"
    )


class OfficeKamailio(Kamailio):
    def __init__(self, lab: Lab, host: PbxHost, accounts: list[str]) -> None:
        super().__init__(lab, host, accounts)
        del self.systems["shared"]

    def arguments(self, system: str) -> list[str]:
        return ["-l", f"udp:{system}:5060", "-l", "tcp:0.0.0.0:5060", "-A", "OFFICES"]
