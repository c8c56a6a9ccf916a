"""Orders that are refused, and renewals that nobody has asked for."""

import pytest

from labs.certificates.authority import BLOCKED, DAY, EAB_KEY, Authority, Refusal
from labs.certificates.steps import CONSOLE, PBX, add_small_server, await_shown, listed, secure_console
from labs.harness import GATEWAY, Cluster, Lab, wait

ADD_CONSOLE = f"certificate add {CONSOLE} --console"
IMPATIENT = "[alerts]\npatience_seconds = 1  # A certificate of the lab may end before an alert would open."


def await_renewal(cluster: Cluster, former: str) -> None:
    wait("the console gets another certificate", lambda: listed(cluster, CONSOLE)["serial"] != former, pause=1)


@pytest.mark.minutes(1)
def test_the_reason_of_a_refusal_reaches_the_user(cluster: Cluster, authority: Authority):
    assert "404" in cluster.host.refusal(authority.choice.replace("/dir", "/other"))
    assert "needs --directory-ca" in cluster.host.refusal(authority.choice.partition(" --directory-ca")[0])
    assert "not the name of a hook" in cluster.host.refusal(f"{authority.choice} --dns-hook ../dns")

    # These orders reach the authority, so the wrong choices have changed nothing.
    assert "rejectedIdentifier" in cluster.host.refusal(f"certificate add {BLOCKED} --console")
    cluster.palisade(f"certificate remove {BLOCKED}")

    authority.point(CONSOLE, GATEWAY)
    assert "connection refused" in cluster.host.refusal(ADD_CONSOLE)

    authority.refusals = [Refusal(403, "userActionRequired")]
    output = cluster.host.refusal(ADD_CONSOLE)
    assert "userActionRequired" in output
    assert "https://example.com/terms" in output


@pytest.mark.minutes(2)
def test_an_order_waits_for_a_rate_limit_despite_a_person_and_a_new_leader(cluster: Cluster, authority: Authority):
    authority.point(CONSOLE, cluster.host.address)
    authority.refusals = [Refusal(429, "rateLimited", {"Retry-After": 60})]
    assert "rateLimited" in cluster.host.refusal(ADD_CONSOLE)
    orders = authority.orders

    leader = cluster.leader()
    cluster.lead(next(host for host in cluster.hosts if host is not leader))
    assert "rateLimited" in cluster.host.refusal(f"certificate renew {CONSOLE}")
    assert authority.orders == orders

    wait("the certificate is issued", lambda: listed(cluster, CONSOLE)["state"] == "issued", pause=1)
    assert authority.orders == orders + 1


@pytest.mark.minutes(1)
def test_a_program_that_fails_in_the_server_is_an_alert(lab: Lab, authority: Authority):
    cluster = lab.cluster(settings=IMPATIENT)
    cluster.palisade(authority.choice)
    add_small_server(cluster, authority)
    cluster.palisade(f"certificate add {PBX} --for pbx")
    install = "cat >/etc/palisade/reload-certificate; chmod +x /etc/palisade/reload-certificate"
    cluster.host.inside("pbx", "sh", "-ec", install, stdin="#!/bin/sh\necho no room\nexit 1\n")

    assert "no room" in cluster.host.refusal(f"certificate renew {PBX}")
    cluster.host.await_alert("certificate-failing")


@pytest.mark.minutes(5)
def test_a_certificate_is_renewed_by_itself_and_a_failed_renewal_is_an_alert(lab: Lab):
    authority = Authority(lab, life=75)
    cluster = lab.cluster(settings=IMPATIENT)
    cluster.palisade(authority.choice)
    secure_console(cluster, authority)

    await_renewal(cluster, listed(cluster, CONSOLE)["serial"])
    await_shown(cluster, authority, CONSOLE, cluster.host.address)

    authority.refusals = [Refusal(503, "serverInternal")]
    cluster.host.await_alert("certificate-failing")
    cluster.host.await_alert("certificate-expired")
    # The next attempt succeeds.
    wait("the alerts end", lambda: not any("certificate" in kind for kind in cluster.host.open_alerts()), pause=1)


@pytest.mark.minutes(3)
def test_an_authority_binds_accounts_asks_for_renewals_and_limits_new_names(lab: Lab, subtests: pytest.Subtests):
    authority = Authority(lab, binds_accounts=True)
    cluster = lab.cluster(settings=IMPATIENT)

    assert "--eab-key-id" in cluster.host.refusal(authority.choice)
    cluster.palisade(f"{authority.choice} --eab-key-id palisade --eab-key-stdin", f"{EAB_KEY}=\n")
    secure_console(cluster, authority)

    with subtests.test("a certificate is renewed when the authority asks for that, and its order names it"):
        first = listed(cluster, CONSOLE)["serial"]
        authority.revoked = int(first, 16)
        await_renewal(cluster, first)
        assert authority.replaced == [authority.revoked]

    with subtests.test("a rate limit is named, and holds up new names and no renewal"):
        authority.refusals = [Refusal(429, "rateLimited", {"Retry-After": DAY})]
        assert "rateLimited" in cluster.host.refusal("certificate add a.example.com --console")
        orders = authority.orders
        assert "rate limit" in cluster.host.refusal("certificate add b.example.com --console")
        cluster.palisade(f"certificate renew {CONSOLE}")
        assert authority.orders == orders + 1
        wait("the alert opens", lambda: "rate limit of the CA" in cluster.palisade("alerts"), pause=1)
