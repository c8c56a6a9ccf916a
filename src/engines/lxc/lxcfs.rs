//! Shows a container its own resource usage in /proc, through the host's lxcfs.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

/// The folder in which lxcfs offers its versions of the files in /proc.
const FOLDER: &str = "/var/lib/lxcfs/proc";
const FILES: [&str; 6] = ["cpuinfo", "loadavg", "meminfo", "stat", "swaps", "uptime"];
/// How long lxcfs may take to answer before a container starts without it.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of threads that may wait for an lxcfs that hangs.
const MAX_WAITING_THREADS: usize = 64;

/// The lines of LXC's configuration that mount the files; none unless lxcfs answers.
pub(super) fn config_lines() -> Vec<String> {
    // The mounts are optional, since a reboot from inside repeats them when lxcfs may be gone.
    let line = |name| format!("mount.entry = {FOLDER}/{name} proc/{name} none bind,optional 0 0");
    if is_answering() {
        FILES.map(line).into()
    } else {
        Vec::new()
    }
}

/// Reads one file of lxcfs in another thread, since the read blocks for as long as lxcfs hangs.
fn is_answering() -> bool {
    static WAITING: AtomicUsize = AtomicUsize::new(0);
    let (sender, answer) = mpsc::sync_channel(1);
    let read = move || {
        // Fails only if the caller has timed out.
        let _ = sender.send(fs::read(format!("{FOLDER}/uptime")).is_ok());
        WAITING.fetch_sub(1, Ordering::Relaxed);
    };
    if WAITING.fetch_add(1, Ordering::Relaxed) >= MAX_WAITING_THREADS
        || thread::Builder::new().spawn(read).is_err()
    {
        WAITING.fetch_sub(1, Ordering::Relaxed);
        return false;
    }
    answer.recv_timeout(ANSWER_TIMEOUT).unwrap_or(false)
}
