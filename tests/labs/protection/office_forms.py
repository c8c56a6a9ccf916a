"""What an honest office may have and do."""

from labs.protection.forms import Choice, Form


def has_dead_lines(form: Form) -> bool:
    return form["dead"] != "0"


def has_outside_guesser(form: Form) -> bool:
    """Whether a guesser sends from ports that no phone uses."""
    return form["guesser"] in ("one-port", "new-ports")


CHOICES = {
    "phones": Choice(0.75, "1" + " 8" * 35 + " 9" * 45 + " 50" * 19 + " 500"),
    # A base has four accounts on its port, a gateway all.
    "ports": Choice(0.35, "own bases bases gateway", lambda form: form["phones"] != "1"),
    "transport": Choice(0.3, "udp tcp mixed"),
    # Three more accounts, which never register.
    "callers": Choice(0.3, "none own-ports one-port"),
    # The answer to a wrong password.
    "refusal": Choice(0.3, "401 403"),
    "dead": Choice(0.55, "0 1 3 4 8"),
    "dead-account": Choice(0.5, "removed old-password", has_dead_lines),
    "dead-port": Choice(0.65, "own phones phones tcp", has_dead_lines),
    "dead-at": Choice(0.3, "home second", has_dead_lines),
    "lamps": Choice(0.2, "none 403 401 603"),
    "refused-calls": Choice(0.25, "none 403 403 503 603"),
    "changed": Choice(0.2, "none one some some all"),
    "outage": Choice(
        0.15, "none refuses refuses errors silent ignores-passwords", lambda form: form["changed"] == "none"
    ),
    "address": Choice(0.12, "same new"),
    "guesser": Choice(0.4, "none one-port one-port new-ports new-ports new-ports phones-port"),
    "guesser-transport": Choice(0.4, "udp tcp", has_outside_guesser),
    "guesser-at": Choice(0.35, "home second", has_outside_guesser),
    "targets": Choice(0.5, "1 4 20", lambda form: form["guesser"] != "none"),
    # Seconds for which the troubles go on before the phones are judged.
    "lasts": Choice(0.3, "22 65 65 65 125"),
}
NOWHERE = (
    # A connection leads to one system.
    "dead-port=phones dead-at=second transport=tcp",
    "dead-port=phones dead-at=second transport=mixed",
    # TCP itself would stay silent for minutes afterwards.
    "outage=silent transport=tcp",
    "outage=silent transport=mixed",
    # Nothing is promised to the phones that would be left to judge.
    "guesser=phones-port ports=own",
    "guesser=phones-port changed=all",
    "changed=all phones=500",
)
USELESS = {
    "asterisk": (
        *NOWHERE,
        "refusal=403",
        "lamps=403",
        "lamps=401",
        "outage=ignores-passwords",
        # It would have no connections left for other offices.
        "phones=500 ports=own transport=tcp",
    ),
    "kamailio": NOWHERE,
}
# Each takes a minute or more.
SLOW = ("phones=500", "address=new", "lasts=65", "lasts=125")
