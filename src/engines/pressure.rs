//! Reads the kernel's counters of a server's lack of resources: how long it has waited, and how
//! many datagrams its full buffers have dropped.

use std::fs;
use std::path::{Path, PathBuf};

use engine_protocol::audio::ResourcePressure;

use crate::cgroups::Cgroup;
use crate::process::TICK_MILLIS;

/// Reads a container's counters. `folder` returns its cgroup for a controller, and `snmp` is the
/// path of its `net/snmp`.
pub(crate) fn of_container(
    folder: impl Fn(&str) -> Option<PathBuf>,
    snmp: &Path,
) -> ResourcePressure {
    let read = |controller, file, name| number_after(&folder(controller)?.join(file), name);
    let throttled_v1 = read("cpu", "cpu.stat", "throttled_time ").map(|nanos| nanos / 1_000);
    ResourcePressure {
        throttled: throttled_v1
            .or_else(|| read("", "cpu.stat", "throttled_usec "))
            .unwrap_or(0),
        cpu_pressure: read("", "cpu.pressure", "total=").unwrap_or(0),
        memory_pressure: read("", "memory.pressure", "total=").unwrap_or(0),
        steal: steal_micros().unwrap_or(0),
        buffer_drops: buffer_drops(&fs::read_to_string(snmp).unwrap_or_default()).unwrap_or(0)
            + number_after(&snmp.with_file_name("snmp6"), "Udp6RcvbufErrors").unwrap_or(0),
    }
}

/// Reads a virtual machine's counters. Without a cgroup v2, those of the whole host are used.
pub(crate) fn of_machine(cgroup: &Cgroup) -> ResourcePressure {
    let pressure = |name| {
        let cgroup_file = cgroup.file(&format!("{name}.pressure"));
        number_after(
            &cgroup_file.unwrap_or_else(|| Path::new("/proc/pressure").join(name)),
            "total=",
        )
        .unwrap_or(0)
    };
    ResourcePressure {
        cpu_pressure: pressure("cpu"),
        memory_pressure: pressure("memory"),
        steal: steal_micros().unwrap_or(0),
        ..ResourcePressure::default()
    }
}

fn number_after(file: &Path, name: &str) -> Option<u64> {
    fs::read_to_string(file)
        .ok()?
        .split_once(name)?
        .1
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

/// The steal time, as the mean of all processors.
fn steal_micros() -> Option<u64> {
    let ticks = plumbing::proc::processor_ticks()?;
    (ticks.stolen * TICK_MILLIS * 1_000).checked_div(ticks.processors as u64)
}

fn buffer_drops(snmp: &str) -> Option<u64> {
    let mut lines = snmp
        .lines()
        .filter(|line| line.starts_with("Udp: "))
        .map(str::split_whitespace);
    let counters = lines
        .next()?
        .zip(lines.next()?)
        .filter(|(name, _)| name.ends_with("bufErrors"));
    counters.map(|(_, count)| count.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    #[test]
    fn full_buffers_are_those_of_udp_in_both_directions() {
        let snmp = "Udp: NoPorts RcvbufErrors SndbufErrors\nUdp: 9 40 2\nUdpLite: RcvbufErrors\nUdpLite: 7\n";
        assert_eq!(super::buffer_drops(snmp), Some(42));
    }
}
