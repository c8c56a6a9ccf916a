"""Palisade, fail2ban and CrowdSec. Each function returns a new host that one of them protects.

Each has the configuration of its package, and drops an address after ten wrong passwords within a minute. fail2ban
follows the registrar's log with inotify, and CrowdSec's bouncer polls every 10 s.
"""

import shutil
from pathlib import Path

from labs.bench.guessing import LIMIT
from labs.bench.hosts import UnbridgedHost, await_capture, launch, spare_host, succeeds
from labs.harness import Host, Lab, wait

JAIL = """[registrar]
enabled = true
filter = registrar
logpath = {log}
backend = pyinotify
maxretry = {limit}
findtime = 60
bantime = 600
protocol = tcp,udp
banaction = nftables-allports
"""
BOUNCER_KEY = "0123456789abcdef0123456789abcdef"


def write_files(folder: Path, texts: dict[str, str]) -> None:
    for name, text in texts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def palisade(lab: Lab, _log: Path | None = None) -> Host:
    host = lab.cluster(hosts=1, kind=UnbridgedHost, pool=None).host
    await_capture(host)
    wait("the firewall drops", lambda: host.read("/cluster")["hosts"][0]["firewall"]["mode"] == "enforcing")
    return host


def fail2ban(lab: Lab, log: Path) -> Host:
    host = spare_host(lab)
    folder = host.folder / "fail2ban"
    shutil.copytree("/etc/fail2ban", folder, ignore=shutil.ignore_patterns("jail.d"))
    files = {
        "filter.d/registrar.conf": "[Definition]\nfailregex = registrar: wrong password from <HOST>$\n",
        "jail.local": JAIL.format(log=log, limit=LIMIT),
        "fail2ban.local": "[Definition]\ndbfile = None\n",
    }
    write_files(folder, files)
    paths = ["-c", folder, "-s", folder / "socket", "-p", folder / "pid"]
    launch(host, "fail2ban", "fail2ban-server", *paths, "-xf", "--logtarget", "stdout", "start")
    wait("fail2ban is ready", lambda: succeeds(host, "fail2ban-client", *paths, "status", "registrar"))
    return host


def crowdsec_files(folder: Path, log: Path) -> dict[str, str]:
    return {
        "hub/.index.json": '{"parsers": {}, "scenarios": {}, "collections": {}, "postoverflows": {}}',
        "config.yaml": f"""
common: {{daemonize: false, log_media: stdout, log_level: info, working_dir: .}}
config_paths:
  config_dir: {folder}
  data_dir: {folder}/data
  simulation_path: {folder}/simulation.yaml
  hub_dir: {folder}/hub
  index_path: {folder}/hub/.index.json
  notification_dir: {folder}/notifications
  plugin_dir: {folder}/notifications
crowdsec_service: {{acquisition_path: {folder}/acquis.yaml, parser_routines: 1}}
cscli: {{output: human}}
db_config: {{log_level: info, type: sqlite, db_path: {folder}/data/crowdsec.db}}
plugin_config: {{user: nobody, group: nogroup}}
api:
  client: {{insecure_skip_verify: false, credentials_path: {folder}/local_api_credentials.yaml}}
  server: {{log_level: info, listen_uri: 127.0.0.1:8080, profiles_path: {folder}/profiles.yaml}}
prometheus: {{enabled: false}}
""",
        "acquis.yaml": f"filenames: [{log}]\nlabels: {{type: registrar}}\n",
        "parsers/s00-raw/plain.yaml": """
name: local/plain
filter: "evt.Line.Labels.type == 'registrar'"
onsuccess: next_stage
statics:
  - {parsed: message, expression: evt.Line.Raw}
  - {parsed: program, expression: evt.Line.Labels.type}
""",
        "parsers/s01-parse/registrar.yaml": """
name: local/registrar
filter: "evt.Parsed.program == 'registrar'"
onsuccess: next_stage
grok: {pattern: "registrar: wrong password from %{IP:source_ip}", apply_on: message}
statics:
  - {meta: log_type, value: wrong_password}
  - {meta: source_ip, expression: "evt.Parsed.source_ip"}
""",
        "scenarios/registrar.yaml": f"""
type: leaky
name: local/registrar
description: wrong passwords
filter: "evt.Meta.log_type == 'wrong_password'"
groupby: evt.Meta.source_ip
capacity: {LIMIT - 1}
leakspeed: 6s
blackhole: 1m
labels: {{service: sip, remediation: true}}
""",
        "bouncer.yaml": f"""
mode: nftables
pid_dir: {folder}
update_frequency: 10s
daemonize: false
log_mode: file
log_dir: {folder}
log_level: info
api_url: http://127.0.0.1:8080/
api_key: {BOUNCER_KEY}
disable_ipv6: true
deny_action: DROP
deny_log: false
nftables:
  ipv4: {{enabled: true, set-only: false, table: crowdsec, chain: crowdsec-chain}}
  ipv6: {{enabled: false}}
""",
    }


def crowdsec(lab: Lab, log: Path) -> Host:
    host = spare_host(lab)
    folder = host.folder / "crowdsec"
    # One of the package's own rules exempts private addresses, such as the guesser's.
    own_rules = shutil.ignore_patterns("parsers", "scenarios", "collections", "postoverflows")
    shutil.copytree("/etc/crowdsec", folder, ignore=own_rules)
    for name in ("data", "notifications", "postoverflows"):
        (folder / name).mkdir(exist_ok=True)
    write_files(folder, crowdsec_files(folder, log))
    cscli = ["cscli", "-c", folder / "config.yaml"]
    credentials = folder / "local_api_credentials.yaml"
    host.run(*cscli, "machines", "add", "bench", "--password", "bench-bench", "--force", "-f", credentials)
    host.run(*cscli, "bouncers", "add", "bench", "--key", BOUNCER_KEY)
    launch(host, "crowdsec", "crowdsec", "-c", folder / "config.yaml")
    wait("CrowdSec answers", lambda: succeeds(host, *cscli, "lapi", "status"))
    launch(host, "bouncer", "crowdsec-firewall-bouncer", "-c", folder / "bouncer.yaml")
    wait("the bouncer is ready", lambda: "crowdsec" in host.run("nft", "list", "tables"))
    return host
