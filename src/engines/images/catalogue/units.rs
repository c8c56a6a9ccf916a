//! Adapts a system's systemd to a container: its units and its network.

use std::path::Path;

use log_format::event::Problem;
use rustix::fs::OFlags;

use crate::guest::NETWORKD_FILE;
use crate::problem::IoContext;
use crate::volume::root::{Access, Root};

/// The folder in which an administrator's units override those of packages.
pub(super) const UNIT_FOLDER: &str = "etc/systemd/system";
/// These units mount file systems, load modules, read the audit log or offer a login on a console.
/// They fail in a container, at least with some versions of systemd, which then calls itself
/// degraded.
pub(super) const MASKED_UNITS: [&str; 8] = [
    "sys-kernel-config.mount",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "dev-mqueue.mount",
    "tmp.mount",
    "console-getty.service",
    "systemd-modules-load.service",
    "systemd-journald-audit.socket",
];
const NETWORK_SETTINGS: &str = "\
# Palisade sets the addresses and routes of these cards, so no other file here applies to them.
# Add settings of your own to this file.
[Match]
Name=eth*

[Network]
KeepConfiguration=yes
";

/// Masks the units that fail in a container. Skips units that the image's administrator has
/// written, and systems without systemd.
pub(in crate::images) fn mask_units(root: &Root) -> Result<(), Problem> {
    if !has_systemd_program(root, "systemd") {
        return Ok(());
    }
    let paths = MASKED_UNITS
        .iter()
        .map(|unit| Path::new(UNIT_FOLDER).join(unit));
    paths
        .filter(|path| root.find(path, OFlags::NOFOLLOW).is_err())
        .try_for_each(|path| {
            root.create_symlink(&path, Access::root(0o777), Path::new("/dev/null"))
                .failed_to(format_args!("mask the unit /{}", path.display()))
        })
}

/// Makes systemd-networkd keep the addresses that the host sets. The images of Incus wait for DHCP
/// otherwise, and so do all services that wait for the network.
pub(in crate::images) fn keep_addresses(root: &Root) -> Result<(), Problem> {
    if !has_systemd_program(root, "systemd-networkd") {
        return Ok(());
    }
    root.write_text(NETWORKD_FILE, Access::root(0o644), NETWORK_SETTINGS)
}

fn has_systemd_program(root: &Root, name: &str) -> bool {
    let is_in_folder = |folder: &str| {
        root.find(&Path::new(folder).join(name), OFlags::empty())
            .is_ok()
    };
    is_in_folder("usr/lib/systemd") || is_in_folder("lib/systemd")
}
