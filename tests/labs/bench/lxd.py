"""LXD beside Palisade on one host: with the same image and bridge, and a pool of btrfs in a loop file too."""

import json
import os
import time
from pathlib import Path

from labs.bench.hosts import launch, show_own_devices, succeeds
from labs.bench.memory import MIB
from labs.harness import TIMEOUT, Host, Lab, Row, run
from labs.harness.paths import REFERENCE_GUEST

PACKAGES = ["lxd", "lxd-client"]
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcH"
# Seconds for the boot of a guest.
BOOT = 20


def blob(descriptor: Row) -> Path:
    return REFERENCE_GUEST / "blobs" / descriptor["digest"].replace(":", "/")


def pack_image(folder: Path, mib: int) -> Path:
    """The reference guest in LXD's form, which Palisade reads too. Random data fills it up to this size."""
    root = folder / "image/rootfs"
    root.mkdir(parents=True)
    index = json.loads((REFERENCE_GUEST / "index.json").read_text())
    for layer in json.loads(blob(index["manifests"][0]).read_text())["layers"]:
        run("tar", "--numeric-owner", "-xf", blob(layer), "-C", root)
    missing = mib - int(run("du", "-sm", root).split()[0])
    with open(root / "filler", "wb") as filler:
        filler.writelines(os.urandom(MIB) for _ in range(missing))
    (root.parent / "metadata.yaml").write_text(f"architecture: {os.uname().machine}\ncreation_date: 1\n")
    run("tar", "--numeric-owner", "-cf", folder / "image.tar", "-C", root.parent, "metadata.yaml", "rootfs")
    return folder / "image.tar"


def options_for_image(lab: Lab, image: Path | str) -> str:
    """The options of `server add` that match `lxc launch`."""
    key = lab.folder / "key"
    key.write_text(KEY)
    return f"--image {image} --ssh-key {key} --grace 0"


class Lxd:
    """It has the image `pbx`, and a container `first` that has booted."""

    def __init__(self, lab: Lab, host: Host, image: Path) -> None:
        self.host = host
        self.settings = [f"LXD_DIR={lab.folder}/lxd", f"LXD_CONF={lab.folder}/lxd-client"]
        # The root of a container is another user, who must reach its files.
        lab.folder.chmod(0o755)
        show_own_devices(host)
        launch(host, "lxd", "env", *self.settings, "lxd")
        host.run("env", *self.settings, "lxd", "waitready", f"--timeout={TIMEOUT}")
        # A power cut would leave their control groups behind.
        lab.callback(succeeds, host, "env", *self.settings, "lxc", "stop", "--all", "--force")
        self.lxc("config set images.auto_update_interval 0")
        self.lxc("storage create pool btrfs size=4GiB")
        self.lxc("profile device add default root disk path=/ pool=pool")
        self.lxc(f"profile device add default eth0 nic nictype=bridged parent={host.device}")
        self.lxc(f"image import {image} --alias pbx")
        self.lxc("launch pbx first")
        time.sleep(BOOT)

    def lxc(self, line: str) -> None:
        # `env` takes as long to start as the `timeout` before each command of Palisade.
        self.host.run("env", *self.settings, "lxc", *line.split())
