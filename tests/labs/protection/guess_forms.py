"""What a password guesser can choose."""

from labs.protection.forms import Choice


def has_account(form):
    return "account" in form["standing"]


def is_udp(form):
    return form["transport"] == "udp"


CHOICES = {
    "standing": Choice(0.5, "none account account account partner account-and-partner"),
    "own-registers": Choice(0.6, "once each-guess each-4 each-9 with-same-branch before-same-branch", has_account),
    "own-spelling": Choice(0.5, "one hosts escapes", has_account),
    "own-port": Choice(0.5, "same another new tcp", has_account),
    "nonces": Choice(0.3, "own shared"),
    "refusal": Choice(0.15, "401 403"),
    "transport": Choice(0.35, "udp tcp tcp-many"),
    "port": Choice(0.5, "one new new 53 69 5060 5061"),
    "datagram": Choice(
        0.25,
        "whole fragments reversed-fragments small-fragments header-fragment "
        "repeated-fragment ip-options changed-fragment after-overlap uneven-fragment "
        "after-unfinished after-abandoned",
        is_udp,
    ),
    "segments": Choice(
        0.4, "whole halves small-segments first-byte-apart last-byte-apart", lambda form: not is_udp(form)
    ),
    "pace": Choice(0.4, "each-answer pauses two-at-once three-at-once"),
    "targets": Choice(0.5, "one four many in-use"),
    "method": Choice(
        0.6,
        "REGISTER INVITE INVITE OPTIONS SUBSCRIBE MESSAGE PUBLISH NOTIFY REFER INFO "
        "UPDATE PRACK BYE PING register mixed",
    ),
    "nonce": Choice(0.5, "fresh reused reused last-refusal collected made-up from-tcp from-other-address"),
    "count": Choice(0.4, "1 rising 2 high 0 no-qop"),
    "realms": Choice(
        0.25, "one other-first other-last many-first own-first own-last proxy-first proxy-last same-last empty-first"
    ),
    "digest": Choice(
        0.2,
        "plain upper-names lower-scheme tight spaced reversed all-quoted bare-response "
        "upper-response user-with-domain two-responses two-users "
        "quoted-decoy no-algorithm other-uri",
    ),
    "style": Choice(
        0.2, "plain compact upper lower folded spaced tight reversed bare-newlines leading-newlines lower-version"
    ),
    "user": Choice(0.12, "plain escaped display-name bare with-password to-other to-own"),
    "host": Choice(0.12, "address name upper port new"),
    "to-tag": Choice(0.1, "none same new"),
    "branch": Choice(0.15, "new same missing empty no-cookie long"),
    "via": Choice(0.12, "plain no-rport two two-in-line other-host other-transport maddr"),
    "call": Choice(0.2, "new same same-cseq other-method-in-cseq long"),
    "extra": Choice(0.12, "none 2-kb 9-kb many-headers body no-agent no-contact expires-0 no-hops"),
    "unasked": Choice(0.15, "none 200-REGISTER 200-OPTIONS 200-INVITE 401-REGISTER 200-for-each-guess"),
}
# PALISADE_AROUND shows which forms a server does not check.
USELESS = {
    "asterisk": (
        "nonces=shared",
        "refusal=403",
        "method=BYE",
        "method=register",
        "digest=user-with-domain",
        "call=other-method-in-cseq",
        "transport=tcp style=bare-newlines",
        "transport=tcp-many style=bare-newlines",
        *(f"method={method} to-tag={tag}" for method in CHOICES["method"].values[1:] for tag in ("same", "new")),
    ),
    "kamailio": (
        "method=PRACK",
        "nonce=made-up",
        "digest=upper-response",
        "style=lower-version",
        "branch=empty",
        "nonces=own nonce=from-other-address",
    ),
}
