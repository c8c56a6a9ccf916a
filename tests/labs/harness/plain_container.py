"""A control on a host itself: the reference guest in plain namespaces, of which Palisade knows nothing."""

import subprocess

from labs.harness.host import Host
from labs.harness.paths import PROJECT
from labs.harness.processes import run
from labs.harness.switch import GATEWAY

# In the root of the reference guest, this ends the calls to itself that keep it busy.
QUIETEN = "echo '[startup_commands]' >etc/asterisk/cli.conf"
ADD_PORT = """mkdir -p /run/netns
mount --types tmpfs netns /run/netns
ip netns add plain
ip link add plain up master br0 type veth peer name plain0 netns plain
"""
FIRST_PROCESS = f"""set -e
{QUIETEN}
for device in null zero random urandom; do touch dev/$device; mount --bind /dev/$device dev/$device; done
mount --types proc proc proc
ip link set lo up
ip link set plain0 up
ip address add $0/24 dev plain0
ip route add default via {GATEWAY}
exec chroot . sh -ec 'install -d -o mysql /run/mysqld; install -d -o asterisk /run/asterisk
    mariadbd --user=mysql & exec asterisk -f -U asterisk -G asterisk'
"""


def start_plain_container(host: Host, address: str) -> None:
    """It has a port in the host's bridge, and ends with the host."""
    root = host.folder / "plain"
    root.mkdir()
    run(PROJECT / "tests/guest/unpack.sh", root)
    host.run("sh", "-ec", ADD_PORT)
    detached = ["setsid", "--fork", "env", "--chdir", root]
    isolated = ["unshare", "--pid", "--fork", "--mount", "--ipc", "--uts", "ip", "netns", "exec", "plain"]
    command = host.enter(*detached, *isolated, "sh", "-c", FIRST_PROCESS, address)
    with open(host.folder / "plain.log", "w") as log:
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)
