"""Tests ACME's challenges, refusals, and automatic renewals."""

from concurrent.futures import ThreadPoolExecutor

from authority import BLOCKED, EAB_KEY, Lab
from checks import expect, open_alerts
from rack import GATEWAY, run, wait

CONSOLE = "console.example.com"
PBX = "pbx.example.com"
SMALL = "--memory 128M --grace 1"
KEY = "/etc/palisade/tls/key.pem"


def add_console(lab: Lab) -> None:
    lab.point(CONSOLE, lab.hosts[2].address)
    lab.do(f"certificate add {CONSOLE} --console")
    for host in lab.hosts:
        lab.await_shown(CONSOLE, host.address, 8443)


def proofs(lab: Lab) -> None:
    with lab.that("every host shows the console's certificate, also after two refused nonces"):
        lab.refusals = [(400, "badNonce", {})] * 2
        add_console(lab)
    with lab.that("a server with closed ports gets one name by HTTP, since the hook lacks its zone, and one by DNS"):
        lab.install_hook()
        lab.do(f"{lab.acme} --dns-hook dns")
        lab.point(PBX, lab.create("pbx", SMALL, host="h2"))
        lab.do("server ports pbx --close-others")
        for name in (PBX, "pbx.example.net"):
            lab.do(f"certificate add {name} --for pbx")
        expect("its state", lab.listed(PBX)["state"], "installed")
        wait("the record is removed", lambda: "cleanup _acme-challenge.pbx.example.net." in (lab.hosts[1].engines / "hook.log").read_text())
    with lab.that("no host has the server's key in the clear"):
        line = lab.host.inside("pbx", "cat", KEY).splitlines()[10]
        files = [path for host in lab.hosts for path in (*host.data().rglob("*"), *host.folder.glob("*.log"))]
        expect("files", lab.host.run("sh", "-c", 'grep -lsF -- "$@" || true', "sh", line, *files), "")
    with lab.that("the server's next owner gets a new key, and the former certificate is revoked"):
        former = lab.listed(PBX)["serial"]
        expect("the former certificate", lab.status_of(former), "Valid")
        lab.do("customer add bank")
        lab.do("server set pbx --customer bank")
        wait("the revocation", lambda: lab.status_of(former) == "Revoked")
        expect("the new certificate", lab.status_of(lab.listed(PBX)["serial"]), "Valid")
        expect("the former key in the server", line in lab.host.inside("pbx", "cat", KEY), False)


def guests(lab: Lab) -> None:
    lab.point(PBX, lab.create("pbx", SMALL))
    with lab.that("the host answers the proof while the server's own pages go on, and the server's program is told"):
        lab.host.inside("pbx", "sh", "-ec", """mkdir -p /srv /etc/palisade; echo page >/srv/index.html; httpd -h /srv; cd /etc/palisade
            printf '#!/bin/sh\\necho told >>/told' >reload-certificate; chmod +x reload-certificate""")
        with ThreadPoolExecutor() as pool:
            order = pool.submit(lab.do, f"certificate add {PBX} --for pbx")
            pages = set()
            while not order.done():
                pages.add(run("curl", "--silent", "--show-error", "--noproxy", "*", f"http://{lab.addresses['pbx']}/"))
            order.result()
        expect("the pages, and what the program was told", (pages, lab.host.inside("pbx", "cat", "/told")), ({"page\n"}, "told\n"))
        wait("the rules go", lambda: "acme" not in lab.host.run("nft", "list", "tables"))
    with lab.that("a clone has another key"):
        lab.do("server clone pbx other")
        lab.do("server start other")
        expect("different keys", len({lab.host.inside(name, "cat", KEY) for name in ("pbx", "other")}), 2)
    with lab.that("a program that fails in the server is an alert"):
        lab.host.inside("pbx", "sh", "-c", "echo '; echo no room; exit 1' >>/etc/palisade/reload-certificate")
        lab.refuses(f"certificate renew {PBX}", "no room")
        wait("the alert", lambda: "certificate-failing" in open_alerts(lab.host))
    with lab.that("a host proves the name of a server behind its address, although a neighbour has port 80"):
        lab.do("network add INSIDE 10.1.0.0/24 --nat")
        lab.do(f"server add behind --network INSIDE --host h2 {SMALL}")
        lab.do("server forward add behind tcp 5061")
        lab.do(f"server add neighbour --network INSIDE --host h3 {SMALL}")
        lab.host.inside("neighbour", "httpd", "-p", "8080", "-h", "/etc")
        lab.do(f"server forward add neighbour tcp 80 --to-port 8080 --at {lab.hosts[1].address}")
        lab.point("behind.example.com", lab.hosts[1].address)
        lab.do("certificate add behind.example.com --for behind")


def refusals(lab: Lab) -> None:
    add = f"certificate add {CONSOLE} --console"
    with lab.that("a wrong directory changes nothing"):
        lab.refuses(lab.acme.replace("/dir", "/other"), "404")
        lab.refuses(lab.acme.partition(" --directory-ca")[0], "needs --directory-ca")
        lab.refuses(f"{lab.acme} --dns-hook ../dns", "not the name of a hook")
    with lab.that("the authority's reasons reach the user"):
        lab.refuses(f"certificate add {BLOCKED} --console", "rejectedIdentifier")
        lab.do(f"certificate remove {BLOCKED}")
        lab.point(CONSOLE, GATEWAY)
        lab.refuses(add, "connection refused")
        lab.refusals = [(403, "userActionRequired", {})]
        lab.refuses(add, "userActionRequired", "https://example.com/terms")
    with lab.that("a rate limit holds against a person and through a change of leader, and then the order goes on"):
        lab.point(CONSOLE, lab.hosts[0].address)
        lab.refusals = [(429, "rateLimited", {"Retry-After": 60})]
        lab.refuses(add, "rateLimited")
        orders = lab.orders
        lab.lead(lab.hosts[lab.leader().number % 3])
        lab.refuses(f"certificate renew {CONSOLE}", "rateLimited")
        expect("orders", lab.orders, orders)
        wait("the certificate", lambda: lab.listed(CONSOLE)["state"] == "issued", pause=1)
        expect("orders", lab.orders, orders + 1)


def renewals(lab: Lab) -> None:
    add_console(lab)
    with lab.that("a certificate is renewed by itself"):
        first = lab.listed(CONSOLE)["serial"]
        wait("another one", lambda: lab.listed(CONSOLE)["serial"] != first, pause=1)
        lab.await_shown(CONSOLE, lab.host.address, 8443)
    with lab.that("a renewal that fails is an alert before the end, and a critical one after it"):
        lab.refusals = [(503, "serverInternal", {})]
        for kind in ("certificate-failing", "certificate-expired"):
            wait(kind, lambda kind=kind: kind in open_alerts(lab.host), pause=1)
        wait("the next attempt ends it", lambda: not any("certificate" in kind for kind in open_alerts(lab.host)), pause=1)


def fleet(lab: Lab) -> None:
    with lab.that("an authority that binds accounts names what it lacks, and takes its key"):
        lab.refuses(lab.acme, "--eab-key-id")
        lab.host.palisade(f"{lab.acme} --eab-key-id palisade --eab-key-stdin", EAB_KEY + "=\n")
        add_console(lab)
    with lab.that("a certificate is renewed when the authority asks for that, and its order names it"):
        first = lab.listed(CONSOLE)["serial"]
        lab.revoked = int(first, 16)
        wait("another one", lambda: lab.listed(CONSOLE)["serial"] != first, pause=1)
        expect("the replaced certificate", lab.replaced, [lab.revoked])
    with lab.that("a rate limit is named, and holds up new names and no renewal"):
        lab.refusals = [(429, "rateLimited", {"Retry-After": 86_400})]
        lab.refuses("certificate add a.example.com --console", "rateLimited")
        orders = lab.orders
        lab.refuses("certificate add b.example.com --console", "rate limit")
        lab.do(f"certificate renew {CONSOLE}")
        expect("orders", lab.orders, orders + 1)
        wait("the alert", lambda: "rate limit of the CA" in lab.do("alerts"), pause=1)
