"""Asterisk and Kamailio as offices need them: they take calls, refuse them, and break down.

One process is many telephone systems, because Palisade tells those apart by address. So each office
with an outage has a system of its own. The last three digits of a number are the answer to a call
or a lamp, and the header `X-Trouble` makes the server fail for one request.
"""

import re
from collections.abc import Iterator

import sip
from asterisk import Asterisk, section
from guesses import TARGETS
from kamailio import Kamailio
from lab import SYSTEM, Lab, SetupError, run

GUESSED = TARGETS["401"]
OWN_SYSTEMS = "198.18.0.0/16"
# Over UDP, a server that listens on all addresses would answer from the first.
RULES = f"""table ip offices {{
    set silent {{ type ipv4_addr; }}
    chain outage {{ type filter hook prerouting priority raw; ip daddr @silent drop; }}
    chain systems {{ type nat hook prerouting priority dstnat; udp dport 5060 dnat to {SYSTEM}; }}
}}"""
MODULES = ("res_pjsip_sdp_rtp", "res_pjsip_endpoint_identifier_ip", "pbx_config", "codec_ulaw")
DIALPLAN = """[default]
exten => 200,1,Answer()
 same => n,Wait(60)
exten => _00442079460403,1,Hangup(21)
exten => _00442079460503,1,Hangup(34)
exten => _00442079460603,1,Hangup(16)
"""


def own_system(number: int) -> str:
    return f"198.18.{number // 250}.{1 + number % 250}"


def add_systems(lab: Lab, addresses: list[str]) -> None:
    run("ip", "-n", lab.host, "-batch", "-", stdin="".join(f"address add {it}/32 dev eth0\n" for it in addresses))
    run("ip", "-n", lab.outside, "route", "add", OWN_SYSTEMS, "via", SYSTEM)
    run(*lab.on_host("nft", "-f", "-"), stdin=RULES)


async def set_silent(lab: Lab, system: str, is_silent: bool) -> None:
    """The packets are lost behind Palisade, which still sees them."""
    status, output = await lab.ask("nft", "add" if is_silent else "delete", f"element ip offices silent {{ {system} }}")
    if status:
        raise SetupError(f"nft: {output}")


def pjsip_conf(accounts: list[str]) -> str:
    parts = [section("global", type="global", taskprocessor_overload_trigger="none",
                     endpoint_identifier_order="header,username"),
             # Asterisk answers 500 when it cannot find the passwords, as without its database.
             section("broken", type="endpoint", auth="missing", identify_by="header"),
             section("broken", type="identify", endpoint="broken", match_header="X-Trouble: errors")]
    parts += [section(kind, type="transport", protocol=kind, bind="0.0.0.0:5060") for kind in ("udp", "tcp")]
    for name in accounts:
        parts.append(section(name, type="endpoint", auth=name, aors=name, allow="ulaw", allow_subscribe="no",
                             media_address=SYSTEM, bind_rtp_to_media_address="yes"))
        parts.append(section(name, type="aor", max_contacts=1, remove_existing="yes"))
        parts.append(section(name, type="auth", username=name, password=sip.password_of(name)))
    return "".join(parts)


class OfficeAsterisk(Asterisk):
    # Asterisk takes 1,021 connections, including those whose close it misses because of a drop.
    most_connections = 750

    def __init__(self, lab: Lab, accounts: list[str]) -> None:
        super().__init__(lab, accounts, modules=MODULES)
        (self.etc / "pjsip.conf").write_text(pjsip_conf(accounts))
        (self.etc / "extensions.conf").write_text(DIALPLAN)

    def wrong_passwords(self, text: str) -> Iterator[re.Match]:
        return (line for line in super().wrong_passwords(text) if line["account"] in GUESSED)


class OfficeKamailio(Kamailio):
    most_connections = 4000

    def __init__(self, lab: Lab, accounts: list[str]) -> None:
        super().__init__(lab, accounts)
        self.systems = {"own": SYSTEM}

    def arguments(self, system: str) -> list[str]:
        return ["-l", f"udp:{system}:5060", "-l", "tcp:0.0.0.0:5060", "-A", "OFFICES"]

    def wrong_passwords(self, text: str) -> Iterator[re.Match]:
        return (line for line in super().wrong_passwords(text) if line["account"] in GUESSED)


SERVERS = {"asterisk": OfficeAsterisk, "kamailio": OfficeKamailio}
