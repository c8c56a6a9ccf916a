//! Finds the first process of a container. The tests of hosts include this file, too.

use std::fs;

/// The child of LXC's monitor that is process 1 of its namespace; `None` during a reboot. Hooks and
/// helpers are children of the monitor as well.
pub(crate) fn init_below(monitor: &str) -> Option<String> {
    let is_init = |child: &&str| {
        let status = fs::read_to_string(format!("/proc/{child}/status")).unwrap_or_default();
        !status.contains("(zombie)")
            && status
                .lines()
                .any(|line| line.starts_with("NSpid:") && line.ends_with("\t1"))
    };
    let children = fs::read_to_string(format!("/proc/{monitor}/task/{monitor}/children")).unwrap();
    children.split_whitespace().find(is_init).map(str::to_owned)
}
