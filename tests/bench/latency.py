#!/usr/bin/env python3
"""Compares how soon Palisade, fail2ban and CrowdSec drop an attacker who guesses passwords.

    tests/bench/latency.py --palisade target/release/palisade [--rounds 3] [--only NAME…]

Each program protects a host in its own network namespace, with the configuration of its package:
after ten wrong passwords within a minute, nftables drops the address (with Palisade, XDP drops it
first). fail2ban follows the registrar's log with inotify; CrowdSec's bouncer polls every 10 s.

The attacker sends 1,000 registrations per second without waiting for responses. The *tip* is the
registrar's tenth rejection. The *delay* is the time from the tip to the first of the guesses that
no longer arrive. *passed* counts the guesses that arrive after the tip.

The programs take turns, and the results are medians, as one JSON object per line. Needs root and
Debian's packages fail2ban, python3-pyinotify, crowdsec and crowdsec-firewall-bouncer. Programs that
are not installed are reported and left out.
"""
import argparse
import json
import pathlib
import re
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))
from common import fail, until

HOST = "10.98.0.1"
ATTACKER = "10.98.0.2"
SPACES = {"host": "palisade-bench-host", "attacker": "palisade-bench-attacker"}
PER_SECOND = 1_000
SETTLE = 3
TIP = 10


def run(*words, **options):
    return subprocess.run([str(word) for word in words], check=True, text=True, stdin=subprocess.DEVNULL, **options)


def inside(namespace, *words):
    return ["ip", "netns", "exec", SPACES[namespace], *[str(word) for word in words]]


def create_namespaces():
    delete_namespaces()
    for name in SPACES.values():
        run("ip", "netns", "add", name)
    run("ip", "link", "add", "eth0", "netns", SPACES["host"], "type", "veth", "peer", "name", "eth0", "netns", SPACES["attacker"])
    for namespace, address in (("host", HOST), ("attacker", ATTACKER)):
        run(*inside(namespace, "ip", "address", "add", f"{address}/24", "dev", "eth0"))
        for device in ("lo", "eth0"):
            run(*inside(namespace, "ip", "link", "set", device, "up"))
    until("the veth link is up", lambda: "LOWER_UP" in run(*inside("attacker", "ip", "link", "show", "eth0"), capture_output=True).stdout, 60)


def delete_namespaces():
    for name in SPACES.values():
        subprocess.run(["ip", "netns", "delete", name], capture_output=True, check=False)


# These run inside the namespaces.


def registrar(log, seconds):
    """Rejects every password and logs it; prints which guesses arrived and when the tip was."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((HOST, 5060))
    server.settimeout(0.2)
    print("ready", flush=True)
    arrived = []
    rejected = 0
    tip = None
    ends = time.monotonic() + seconds
    with open(log, "a", buffering=1) as lines:
        while time.monotonic() < ends:
            try:
                message, sender = server.recvfrom(4096)
            except TimeoutError:
                continue
            text = message.decode()
            number = int(re.search(r"CSeq: (\d+)", text)[1])
            arrived.append(number)
            kept = "\r\n".join(line for line in text.split("\r\n") if line.startswith(("Via:", "From:", "To:", "Call-ID:", "CSeq:")))
            kept = re.sub(r"(To: [^\r]*)", rf"\1;tag=r{number}", kept)
            challenge = f'WWW-Authenticate: Digest realm="pbx", nonce="n{number:08x}{id(message):016x}"'
            server.sendto(f"SIP/2.0 401 Unauthorized\r\n{kept}\r\n{challenge}\r\nContent-Length: 0\r\n\r\n".encode(), sender)
            if "Authorization:" in text:
                rejected += 1
                tip = time.monotonic() if rejected == TIP else tip
                lines.write(f"{time.strftime('%Y-%m-%d %H:%M:%S')} registrar: wrong password from {sender[0]}\n")
    print(json.dumps({"tip": tip, "arrived": arrived}), flush=True)


def guesser(seconds):
    """Sends registrations at a constant rate, each with the latest nonce received."""
    client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    client.bind((ATTACKER, 5070))
    client.connect((HOST, 5060))
    client.setblocking(False)
    nonce = None
    sent = []
    began = time.monotonic()
    while len(sent) < seconds * PER_SECOND:
        due = began + len(sent) / PER_SECOND
        if time.monotonic() < due:
            try:
                found = re.search(rb'nonce="([^"]+)"', client.recv(4096))
                nonce = found[1].decode() if found else nonce
            except (BlockingIOError, ConnectionRefusedError):
                time.sleep(0.00005)
            continue
        number = len(sent) + 1
        guess = f'Authorization: Digest username="1001", realm="pbx", nonce="{nonce}", uri="sip:{HOST}", response="{number:032x}"\r\n' if nonce else ""
        message = (
            f"REGISTER sip:{HOST} SIP/2.0\r\nVia: SIP/2.0/UDP {ATTACKER}:5070;branch=z9hG4bK{number:08x};rport\r\nMax-Forwards: 70\r\n"
            f"From: <sip:1001@{HOST}>;tag=a{number}\r\nTo: <sip:1001@{HOST}>\r\nCall-ID: {number}@{ATTACKER}\r\nCSeq: {number} REGISTER\r\n"
            f"Contact: <sip:1001@{ATTACKER}:5070>\r\nUser-Agent: Phone 1.0\r\n{guess}Content-Length: 0\r\n\r\n"
        )
        try:
            client.send(message.encode())
        except (BlockingIOError, ConnectionRefusedError):
            pass
        sent.append(time.monotonic())
    print(json.dumps(sent), flush=True)


# The compared programs. Each function starts one, waits until it is ready, and returns its
# processes.


def palisade(folder, _log, arguments):
    made = folder / "cluster"
    run(arguments.palisade, "cluster", "init", "--out", made, "--host", f"one={HOST}:7100", "--device", "eth0", capture_output=True)
    config = next(made.rglob("palisade.toml"))
    with open(folder / "palisade.log", "w") as output:
        serve = subprocess.Popen(inside("host", arguments.palisade, "serve", "--config", config), stdout=subprocess.DEVNULL, stderr=output)

    def is_ready():
        printed = subprocess.run(inside("host", arguments.palisade, "cluster", "status", "--config", config, "--format", "jsonl"), capture_output=True, text=True, check=False).stdout
        return printed and json.loads(printed)["leader"] and json.loads(printed)["hosts"][0]["firewall"]["mode"] == "enforcing" and "capture started" in (folder / "palisade.log").read_text()

    until("palisade is ready", is_ready, 60)
    return [serve]


def fail2ban(folder, log, _arguments):
    config = folder / "fail2ban"
    shutil.copytree("/etc/fail2ban", config)
    (config / "jail.d").mkdir(exist_ok=True)
    for other in (config / "jail.d").iterdir():
        other.unlink()
    (config / "filter.d/registrar.conf").write_text("[Definition]\nfailregex = registrar: wrong password from <HOST>$\n")
    (config / "jail.local").write_text(
        f"[registrar]\nenabled = true\nfilter = registrar\nlogpath = {log}\nbackend = pyinotify\nmaxretry = {TIP}\nfindtime = 60\nbantime = 600\nprotocol = tcp,udp\nbanaction = nftables-allports\n"
    )
    (config / "fail2ban.local").write_text("[Definition]\ndbfile = None\n")
    paths = ["-c", config, "-s", folder / "f2b.sock", "-p", folder / "f2b.pid"]
    server = subprocess.Popen(inside("host", "fail2ban-server", *paths, "-xf", "--logtarget", folder / "fail2ban.log", "start"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    until("fail2ban is ready", lambda: subprocess.run(inside("host", "fail2ban-client", *paths, "status", "registrar"), capture_output=True, check=False).returncode == 0, 60)
    return [server]


def crowdsec(folder, log, _arguments):
    config = folder / "crowdsec"
    # Without the package's own rules, one of which exempts private addresses such as the attacker's.
    shutil.copytree("/etc/crowdsec", config, ignore=shutil.ignore_patterns("parsers", "scenarios", "collections", "postoverflows"))
    for name in ("data", "hub", "notifications", "parsers/s00-raw", "parsers/s01-parse", "scenarios", "postoverflows"):
        (config / name).mkdir(parents=True, exist_ok=True)
    (config / "hub/.index.json").write_text('{"parsers": {}, "scenarios": {}, "collections": {}, "postoverflows": {}}')
    (config / "config.yaml").write_text(
        f"common: {{daemonize: false, log_media: stdout, log_level: info, working_dir: .}}\n"
        f"config_paths: {{config_dir: {config}, data_dir: {config}/data, simulation_path: {config}/simulation.yaml, hub_dir: {config}/hub, index_path: {config}/hub/.index.json, notification_dir: {config}/notifications, plugin_dir: {config}/notifications}}\n"
        f"crowdsec_service: {{acquisition_path: {config}/acquis.yaml, parser_routines: 1}}\ncscli: {{output: human}}\n"
        f"db_config: {{log_level: info, type: sqlite, db_path: {config}/data/crowdsec.db}}\nplugin_config: {{user: nobody, group: nogroup}}\n"
        f"api: {{client: {{insecure_skip_verify: false, credentials_path: {config}/local_api_credentials.yaml}}, server: {{log_level: info, listen_uri: 127.0.0.1:8080, profiles_path: {config}/profiles.yaml}}}}\nprometheus: {{enabled: false}}\n"
    )
    (config / "acquis.yaml").write_text(f"filenames: [{log}]\nlabels: {{type: registrar}}\n")
    (config / "parsers/s00-raw/plain.yaml").write_text(
        "name: local/plain\nfilter: \"evt.Line.Labels.type == 'registrar'\"\nonsuccess: next_stage\nstatics:\n"
        "  - {parsed: message, expression: evt.Line.Raw}\n  - {parsed: program, expression: evt.Line.Labels.type}\n"
    )
    (config / "parsers/s01-parse/registrar.yaml").write_text(
        "name: local/registrar\nfilter: \"evt.Parsed.program == 'registrar'\"\nonsuccess: next_stage\n"
        'grok: {pattern: "registrar: wrong password from %{IP:source_ip}", apply_on: message}\nstatics:\n'
        '  - {meta: log_type, value: wrong_password}\n  - {meta: source_ip, expression: "evt.Parsed.source_ip"}\n'
    )
    (config / "scenarios/registrar.yaml").write_text(
        "type: leaky\nname: local/registrar\ndescription: wrong passwords\nfilter: \"evt.Meta.log_type == 'wrong_password'\"\ngroupby: evt.Meta.source_ip\n"
        f"capacity: {TIP - 1}\nleakspeed: 6s\nblackhole: 1m\nlabels: {{service: sip, remediation: true}}\n"
    )
    cscli = ["cscli", "-c", config / "config.yaml"]
    run(*inside("host", *cscli, "machines", "add", "bench", "--password", "bench-bench", "--force", "-f", config / "local_api_credentials.yaml"), capture_output=True)
    run(*inside("host", *cscli, "bouncers", "add", "bench", "--key", "0123456789abcdef0123456789abcdef"), capture_output=True)
    with open(folder / "crowdsec.log", "w") as output:
        agent = subprocess.Popen(inside("host", "crowdsec", "-c", config / "config.yaml"), stdout=output, stderr=subprocess.STDOUT)
    answers = lambda: subprocess.run(inside("host", *cscli, "lapi", "status"), capture_output=True, check=False).returncode == 0
    until("crowdsec responds", answers, 60)
    bouncer = folder / "bouncer.yaml"
    bouncer.write_text(
        f"mode: nftables\npid_dir: {folder}\nupdate_frequency: 10s\ndaemonize: false\nlog_mode: file\nlog_dir: {folder}\nlog_level: info\n"
        "api_url: http://127.0.0.1:8080/\napi_key: 0123456789abcdef0123456789abcdef\ndisable_ipv6: true\ndeny_action: DROP\ndeny_log: false\n"
        "nftables:\n  ipv4: {enabled: true, set-only: false, table: crowdsec, chain: crowdsec-chain}\n  ipv6: {enabled: false}\n"
    )
    dropper = subprocess.Popen(inside("host", "crowdsec-firewall-bouncer", "-c", bouncer), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    until("the bouncer is ready", lambda: "crowdsec" in run(*inside("host", "nft", "list", "tables"), capture_output=True).stdout, 60)
    return [dropper, agent]


# By name: the function that starts it, the required programs, and the duration of the attack in
# seconds.
DEFENCES = {
    "palisade": (palisade, [], 2),
    "fail2ban": (fail2ban, ["fail2ban-server"], 4),
    "crowdsec": (crowdsec, ["crowdsec", "crowdsec-firewall-bouncer"], 20),
}


def attack(name, arguments):
    """Attacks a new host. Returns the delay in milliseconds and how many guesses passed."""
    start, _, seconds = DEFENCES[name]
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"palisade-latency-{name}-"))
    log = folder / "registrar.log"
    log.touch()
    create_namespaces()
    defence = []
    try:
        defence = start(folder, log, arguments)
        time.sleep(SETTLE)  # Each program is busy for a moment after its start.
        server = subprocess.Popen(inside("host", sys.executable, __file__, "registrar", log, seconds + 1), stdout=subprocess.PIPE, text=True)
        assert server.stdout.readline() == "ready\n"
        sent = json.loads(run(*inside("attacker", sys.executable, __file__, "guesser", seconds), capture_output=True).stdout)
        seen = json.loads(server.communicate()[0])
    finally:
        for process in defence:
            process.terminate()
        for process in defence:
            process.wait()
        delete_namespaces()
    tip = seen["tip"]
    last = max(seen["arrived"], default=0)
    if tip is None or last == len(sent):
        fail(f"{name} dropped nothing within {seconds} s; its files are in {folder}")
    shutil.rmtree(folder)
    return 1_000 * (sent[last] - tip), sum(tip <= sent[number - 1] for number in seen["arrived"])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--palisade", required=True, type=lambda path: pathlib.Path(path).resolve())
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", choices=DEFENCES, default=list(DEFENCES))
    arguments = parser.parse_args()
    there = [name for name in arguments.only if all(shutil.which(program) for program in DEFENCES[name][1])]
    for name in set(arguments.only) - set(there):
        print(f"{name} is not installed and is left out", file=sys.stderr)
    figures = {name: [] for name in there}
    for _ in range(arguments.rounds):
        for name in there:
            figures[name].append(attack(name, arguments))
    for name, rounds in figures.items():
        delays = [round(delay, 2) for delay, _ in rounds]
        passed = statistics.median(passed for _, passed in rounds)
        print(json.dumps({"bench": "latency", "defence": name, "delay_ms": statistics.median(delays), "delays_ms": delays, "passed": passed}))


if __name__ == "__main__":
    if sys.argv[1:2] == ["registrar"]:
        registrar(sys.argv[2], float(sys.argv[3]))
    elif sys.argv[1:2] == ["guesser"]:
        guesser(int(sys.argv[2]))
    else:
        main()
