//! Lifts Linux's per-user limits, which all containers share because they have the same user ids.
//!
//! One guest could exhaust such a limit, and another's services would then fail to start. Each
//! counted object is also charged to the guest that creates it, so its memory limit still applies.

use std::fs;
use std::path::Path;

/// The highest value that all of the limits accept.
const HIGHEST: u64 = i32::MAX as u64;
/// The files below `/proc/sys`. Network namespaces keep their limit, since much of their memory is
/// charged to no cgroup.
const LIMITS: [&str; 13] = [
    "fs/epoll/max_user_watches",
    "fs/fanotify/max_user_groups",
    "fs/fanotify/max_user_marks",
    "fs/inotify/max_user_instances",
    "fs/inotify/max_user_watches",
    "fs/pipe-user-pages-soft",
    "user/max_cgroup_namespaces",
    "user/max_ipc_namespaces",
    "user/max_mnt_namespaces",
    "user/max_pid_namespaces",
    "user/max_time_namespaces",
    "user/max_user_namespaces",
    "user/max_uts_namespaces",
];

pub(crate) fn lift() {
    for limit in LIMITS {
        let file = Path::new("/proc/sys").join(limit);
        let present = fs::read_to_string(&file)
            .ok()
            .and_then(|text| text.trim().parse::<u64>().ok());
        // An older kernel lacks some of the files. A value of 0 means that an administrator has
        // switched a feature or its limit off.
        let is_too_low = present.is_some_and(|present| (1..HIGHEST).contains(&present));
        if is_too_low && let Err(error) = fs::write(&file, HIGHEST.to_string()) {
            tracing::info!(
                limit,
                "containers share a limit of the kernel that cannot be lifted: {error}"
            );
        }
    }
}
