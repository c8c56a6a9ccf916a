//! Turns off real-time scheduling for all systemd services. It is not permitted in a container, so
//! a service that asks for it would not start. The override also covers services installed later.

use std::io;

use super::config_files::{ConfigFiles, Entry};

/// The override's path. Its name sorts last, since systemd orders overrides by name, not folder.
pub(super) const FILE: &str = "etc/systemd/system/service.d/zz-palisade.conf";
/// `Nice` is not overridden, so that background work keeps its low priority. systemd limits a
/// negative value by itself.
const SETTINGS: &str = "\
# A container gets no real-time scheduling, and a service that asks for it would not start.
# Palisade writes this file only if it is missing.
[Service]
CPUSchedulingPolicy=
IOSchedulingClass=
LimitRTPRIO=0
";
const PROGRAMS: [&str; 2] = ["usr/lib/systemd/systemd", "lib/systemd/systemd"];

/// Writes the override for all services. Returns whether the file was written.
pub(super) fn disable_for_all_services(files: &ConfigFiles) -> io::Result<bool> {
    if !PROGRAMS.iter().any(|program| files.exists(program)) || files.entry(FILE) != Entry::Missing
    {
        return Ok(false);
    }
    files
        .write(FILE, &Entry::text(SETTINGS.to_owned()), 0o644)
        .map(|()| true)
}
