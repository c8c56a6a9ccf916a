"""A real phone on TLS, behind forwards and with countries blocked, through a renewal, a drain and the loss of the cluster."""

import contextlib
import os
import signal
import subprocess

import templates
from authority import Lab
from checks import expect
from clients import PatientBaresip, add_accounts, checking_phone, registers, rings
from countries import write_countries
from nat import Office
from orders import PBX
from providers import HOOK, ROUTER, FailoverApi
from rack import GATEWAY, Host, add_address, run, wait

PUBLIC = "203.0.113.7"
OFFICE = "10.77.0.240"
ABROAD = "192.0.2.80"
PASSWORD = "Qm4-rt8-Zp2w-restic"


def forwarded(lab: Lab) -> None:
    def is_reached() -> None:
        wait("the certificate is in use", lambda: lab.listed(PBX)["state"] == "in_use", pause=1)
        lab.await_shown(PBX, PUBLIC, 5061, source=GATEWAY)
        expect("Linphone registers", registers(phone), True)
        caller.restart()
        rings(phone, caller)

    def is_closed_to_the_authority() -> bool:
        return subprocess.run(["curl", "--silent", "--noproxy", "*", "--max-time", "1", f"http://{PUBLIC}:5061"], check=False).returncode == 28

    new = lab.add_host(pool="4G", has_network=False)
    add_address(ROUTER)
    provider = FailoverApi(lab, [PUBLIC])
    provider.source = ABROAD
    # The authority asks from abroad, as Let's Encrypt does.
    run("ip", "address", "add", f"{ABROAD}/32", "dev", "lo")
    write_countries(countries := lab.folder / "countries.mmdb", {"10.77.0.0/24": "PL", f"{ABROAD}/24": "US"})
    templates.give(lab.host, "asterisk")
    lab.do(f"geo update --file {countries} --confirm")
    lab.host.once_ready("settings geo allow PL")
    for line in ("network add INSIDE 10.1.0.0/24 --nat", f"network add PUBLIC {PUBLIC}/32 --routed --on-move {HOOK}"):
        lab.do(line)
    lab.create("pbx", "--template asterisk --memory 512M --grace 5 --network INSIDE", on="10.1.0.")
    for ports in ("tcp 5061", "udp 10000-10199"):
        lab.do(f"server forward add pbx {ports} --at {PUBLIC}")
    wait("Asterisk knows its forwards", lambda: lab.host.inside(
        "pbx", "sh", "-c", "systemctl is-system-running --wait >/dev/null; systemctl is-active follow-forwards; true").strip() == "inactive", pause=1)
    add_accounts(lab, "asterisk")
    lab.point(PBX, PUBLIC)
    wait("the countries are blocked", lambda: provider.routes[PUBLIC] and is_closed_to_the_authority())
    lab.do(f"certificate add {PBX} --for pbx")
    office = lab.enter_context(Office(OFFICE, GATEWAY))
    run("sysctl", "net.ipv4.ip_forward=1")
    phone = checking_phone(lab, office)
    caller = lab.enter_context(contextlib.closing(PatientBaresip(lab.folder / "phone-0", office, f"{PUBLIC}:5061", 0, "tls")))

    with lab.that("the phone rings after a renewal"):
        first = lab.listed(PBX)["serial"]
        lab.do(f"certificate renew {PBX}")
        expect("is it new, and is the country still blocked", (lab.listed(PBX)["serial"] != first, is_closed_to_the_authority()), (True, True))
        is_reached()
    with lab.that("a host is not drained while the hook fails, and the phone rings once it is drained and off"):
        provider.is_locked = True
        lab.refuses("host drain h1 --deadline 1m", "is not drained", PUBLIC)
        provider.is_locked = False
        wait("the hook succeeds", lambda: not lab.host.read("/hosts/h1/servers")["dependents"], pause=1)
        expect("the drain says so", "h1 is drained" in lab.do("host drain h1"), True)
        lab.hosts[0].power_off()
        is_reached()
    with lab.that("the phone rings after a restore into a new cluster"):
        restore(lab, new)
        expect("its forwards", [forward["ports"] for forward in new.read("/vps/pbx")["forwards"]], ["10000-10199", "5061"])
        wait("the countries are blocked", lambda: provider.routes[PUBLIC] == new.address and is_closed_to_the_authority())
        is_reached()


def restore(lab: Lab, new: Host) -> None:
    """Backs the cluster up, loses it, and follows docs/disaster-recovery.md."""
    repository = lab.folder / "repository"
    state = lab.folder / "state"
    lab.host.palisade(f"backup dataset add cloud --restic {repository} --host h2 --with-state --password-stdin", PASSWORD)
    lab.do("server set pbx --backup cloud")
    lab.host.once_ready("server backup pbx")
    wait("the state is backed up", lambda: lab.host.read("/datasets")["items"][0]["repository"]["state_backed_up_at"], pause=1)
    for host in lab.hosts[:3]:
        host.power_off()
    restic = ["restic", "dump", "--no-lock", "--no-cache", "--tag", "palisade-state", "latest", "state"]
    keys = {"RESTIC_REPOSITORY": str(repository), "RESTIC_PASSWORD": PASSWORD}
    state.touch(mode=0o600)
    state.write_bytes(subprocess.run(restic, env=os.environ | keys, capture_output=True, check=True).stdout)
    new.signal("serve", signal.SIGTERM)
    new.palisade(f"recover --from-state {state}")
    new.start("serve")
    new.once_ready("backup restore pbx --with-trunks")
