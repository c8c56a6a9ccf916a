//! The units of systemd that cannot work in a container.

use std::path::Path;

use log_format::event::Problem;

use crate::images::root::{Access, Root};
use crate::problem::IoContext;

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

/// Masks the units that fail in a container. A system without systemd is left as it is.
pub(in crate::images) fn mask_units(root: &Root) -> Result<(), Problem> {
    let has = |path: &str| root.find(Path::new(path), rustix::fs::OFlags::empty()).is_ok();
    if !has("usr/lib/systemd/systemd") && !has("lib/systemd/systemd") {
        return Ok(());
    }
    MASKED_UNITS.iter().try_for_each(|unit| {
        root.link(&Path::new(UNIT_FOLDER).join(unit), Access::root(0o777), Path::new("/dev/null"))
            .doing(format_args!("mask the unit {unit}"))
    })
}
