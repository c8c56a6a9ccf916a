"""Real phones and a browser that trust only pebble's root."""

import contextlib
import os
import subprocess

import templates
from authority import Lab
from checks import expect
from nat import Office
from orders import CONSOLE, PBX, add_console
from rack import TESTS, TIMEOUT, run, wait
from softphones import ECHOES, EchoingBaresip, Linphone

# isort: split
import sip


class PatientBaresip(EchoingBaresip):
    tone_seconds = 3 * TIMEOUT


def checking_phone(lab: Lab, office: Office) -> Linphone:
    class CheckingLinphone(Linphone):
        authority = lab.root

    return lab.enter_context(contextlib.closing(CheckingLinphone(lab.folder / "phone-1", office, PBX, 1, "tls")))


def registers(phone: Linphone) -> bool:
    def outcome() -> str | None:
        phone.process.stdin.write(b"register-status ALL\n")
        phone.process.stdin.flush()
        output = phone.log.read_text(errors="replace")[start:]
        return next((word for word in ("RegistrationOk", "RegistrationFailed") if word in output), None)

    phone.restart()
    start = len(phone.log.read_text(errors="replace"))
    return wait("Linphone tries to register", outcome, pause=1) == "RegistrationOk"


def rings(phone: Linphone, caller: EchoingBaresip) -> None:
    phone.log.write_text("")
    caller.order("dial", f"sip:101@{caller.domain()}")
    wait("Linphone rings", lambda: phone.has_rung("100"))
    caller.order("hangup")


def add_accounts(lab: Lab, template: str) -> None:
    lab.host.inside("pbx", "sh", "-ec", f"cat >/etc/{template}/accounts; systemctl is-system-running --wait || true; systemctl reload {template}",
                    stdin="".join(f"{account} {sip.password_of(account)}\n" for account in ("100", "101")))


def telephone(lab: Lab, template: str) -> None:
    templates.give(lab.host, template)
    lab.point(PBX, address := lab.create("pbx", f"--template {template} --memory 512M --grace 5"))
    add_accounts(lab, template)
    office = lab.enter_context(Office("10.77.0.240"))
    phone = checking_phone(lab, office)
    with lab.that("Linphone refuses the self-signed certificate, and accepts pebble's"):
        expect("it registers", registers(phone), False)
        print("   ", lab.do(f"certificate add {PBX} --for pbx"), end="")
        expect("the state, and whether it registers", (lab.listed(PBX)["state"], registers(phone)), ("in_use", True))
    caller = lab.enter_context(contextlib.closing(PatientBaresip(lab.folder / "phone-0", office, f"{address}:5061", 0, "tls")))
    lab.copy_routinely()
    lab.do("replication pause default_copies  # The failover must start from a copy from before the renewal.")
    lab.settle()
    with lab.that("a call over TLS goes on through a renewal, and no phone loses its connection"):
        start = caller.log.stat().st_size
        first = lab.listed(PBX)["serial"]
        caller.order("dial", f"sip:600@{caller.domain()}")
        caller.await_consent("INVITE", start)
        before = connections(office)
        expect("connected phones", len(before), 2)
        lab.do(f"certificate renew {PBX}")
        lab.await_shown(PBX, address, 5061)
        received = caller.echoes()
        wait("the echo goes on", lambda: received + ECHOES < caller.echoes(), pause=1)
        expect("is it new, and the connections", (lab.listed(PBX)["serial"] != first, connections(office)), (True, before))
        caller.order("hangup")
        caller.await_consent("BYE", start)
        rings(phone, caller)
        expect("Linphone accepts the new one", registers(phone), True)
    with lab.that("after a failover to a copy from before the renewal, the server shows the newest one, and the phone rings"):
        wait("pbx would fail over", lambda: any("pbx" in host["fail_over"] for host in lab.host.read("/readiness")["hosts"]), pause=1)
        orders = lab.orders
        lab.host.inside("pbx", "touch", "/after-the-renewal")
        lab.host.power_off()
        lab.await_shown(PBX, address, 5061)
        expect("the late file, and the orders", ("after-the-renewal" in lab.host.inside("pbx", "ls", "/"), lab.orders), (False, orders))
        wait("it is listed as in use", lambda: lab.listed(PBX)["state"] == "in_use")
        expect("Linphone registers", registers(phone), True)
        caller.restart()
        rings(phone, caller)
    with lab.that("a clone starts, with a key of its own"):
        lab.do("server clone pbx other")
        lab.do("server start other")
        wait("it listens", lambda: ":5061" in lab.host.inside("other", "ss", "-Hltn"))
        expect("different keys", len({lab.host.inside(name, "cat", f"/etc/{template}/tls/key.pem") for name in ("pbx", "other")}), 2)


def connections(office: Office) -> set[str]:
    return {line.split()[2] for line in run(*office.enter(), "ss", "-Htn", "state", "established", "dport", "5061").splitlines()}


def browser(lab: Lab) -> None:
    def visit(step: str) -> None:
        lab.point(CONSOLE, lab.host.address)
        password = lab.do("user one-time-password --format json")
        done = subprocess.run(["node", TESTS / "certificates/browser.mjs", step, f"https://{CONSOLE}:8443"], input=password,
                              env={"HOME": str(lab.folder), "PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)
        expect(f"the browser's step {step}", (done.returncode, done.stderr), (0, ""))

    (store := lab.folder / ".pki/nssdb").mkdir(parents=True)
    run("certutil", "-d", f"sql:{store}", "-N", "--empty-password")
    run("certutil", "-d", f"sql:{store}", "-A", "-t", "C,,", "-n", "pebble", "-i", lab.root)
    lab.point(PBX, lab.create("pbx", "--memory 128M", host="h2"))
    lab.do("customer add bank")
    with lab.that("Chromium refuses the host's own certificate, and accepts pebble's"):
        visit("refuse")
        add_console(lab)
        visit("manage")
        expect("the given names", lab.host.read("/partitions/bank/certificate-names"), {"names": ["*.bank.example.com"]})
    with lab.that("it does so after a renewal, and at another host after the death of the first"):
        lab.do(f"certificate renew {CONSOLE}")
        visit("look")
        lab.lead(lab.hosts[1])
        lab.host.power_off()
        visit("look")
