"""The hosts prove names by HTTP and by DNS, and keep the keys to themselves."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from labs.certificates.authority import Authority, Refusal, install_dns_hook
from labs.certificates.steps import PBX, SMALL, add_small_server, listed, secure_console
from labs.harness import Cluster, run, wait

KEY = "/etc/palisade/tls/key.pem"
WEB_SERVER = r"""mkdir -p /srv /etc/palisade
echo page >/srv/index.html
httpd -h /srv
printf '#!/bin/sh\necho told >>/told' >/etc/palisade/reload-certificate
chmod +x /etc/palisade/reload-certificate
"""


@pytest.mark.ci
@pytest.mark.minutes(2)
def test_the_console_and_a_server_get_certificates_by_http_and_by_dns(
    cluster: Cluster, authority: Authority, subtests: pytest.Subtests
):
    with subtests.test("every host shows the console's certificate, also after two refused nonces"):
        authority.refusals = [Refusal(400, "badNonce"), Refusal(400, "badNonce")]
        secure_console(cluster, authority)

    for host in cluster.hosts:
        install_dns_hook(host)
    cluster.palisade(f"{authority.choice} --dns-hook dns")
    add_small_server(cluster, authority, host="h2")
    cluster.palisade("server ports pbx --close-others")

    with subtests.test("a server with closed ports gets a name by HTTP, since the hook lacks its zone"):
        cluster.palisade(f"certificate add {PBX} --for pbx")
        assert listed(cluster, PBX)["state"] == "installed"

    with subtests.test("it gets another name by DNS, and the record is removed"):
        cluster.palisade("certificate add pbx.example.net --for pbx")
        assert listed(cluster, PBX)["state"] == "installed"
        log = cluster.named("h2").engines / "hook.log"
        wait("the record is removed", lambda: "cleanup _acme-challenge.pbx.example.net." in log.read_text())

    line_of_key = cluster.host.inside("pbx", "cat", KEY).splitlines()[10]

    with subtests.test("no host has the server's key in the clear"):
        for host in cluster.hosts:
            files = [*host.data().rglob("*"), *host.folder.glob("*.log")]
            assert not host.run("sh", "-c", 'grep -lsF -- "$@" || true', "sh", line_of_key, *files)

    with subtests.test("the server's next owner gets a new key, and the former certificate is revoked"):
        former = listed(cluster, PBX)["serial"]
        assert authority.status_of(former) == "Valid"
        cluster.palisade("customer add bank")
        cluster.palisade("server set pbx --customer bank")
        wait("the former certificate is revoked", lambda: authority.status_of(former) == "Revoked")
        assert authority.status_of(listed(cluster, PBX)["serial"]) == "Valid"
        assert line_of_key not in cluster.host.inside("pbx", "cat", KEY)


@pytest.mark.minutes(1)
def test_the_host_answers_the_proof_while_the_servers_own_pages_go_on(cluster: Cluster, authority: Authority):
    address = add_small_server(cluster, authority)
    cluster.host.inside("pbx", "sh", "-ec", WEB_SERVER)

    pages = set()
    with ThreadPoolExecutor() as pool:
        order = pool.submit(cluster.palisade, f"certificate add {PBX} --for pbx")
        while not order.done():
            pages.add(run("curl", "--silent", "--show-error", "--noproxy", "*", f"http://{address}/"))
        order.result()

    assert pages == {"page\n"}
    assert cluster.host.inside("pbx", "cat", "/told") == "told\n"
    wait("the rules of the proof go", lambda: "acme" not in cluster.host.run("nft", "list", "tables"))


@pytest.mark.minutes(1)
def test_a_clone_has_another_key(cluster: Cluster, authority: Authority):
    add_small_server(cluster, authority)
    cluster.palisade(f"certificate add {PBX} --for pbx")

    cluster.palisade("server clone pbx other")
    cluster.palisade("server start other")

    assert cluster.host.inside("other", "cat", KEY) != cluster.host.inside("pbx", "cat", KEY)


@pytest.mark.minutes(1)
def test_a_host_proves_a_name_behind_it_although_a_neighbour_has_port_80(cluster: Cluster, authority: Authority):
    public = cluster.named("h2").address
    cluster.palisade("network add INSIDE 10.1.0.0/24 --nat")
    cluster.palisade(f"server add behind --network INSIDE --host h2 {SMALL}")
    cluster.palisade("server forward add behind tcp 5061")
    cluster.palisade(f"server add neighbour --network INSIDE --host h3 {SMALL}")
    cluster.host.inside("neighbour", "httpd", "-p", "8080", "-h", "/etc")
    cluster.palisade(f"server forward add neighbour tcp 80 --to-port 8080 --at {public}")
    authority.point("behind.example.com", public)

    cluster.palisade("certificate add behind.example.com --for behind")
