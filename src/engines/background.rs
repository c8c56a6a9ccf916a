//! Keeps Palisade's own heavy work behind the servers: copies, backups, scrubs, restore tests and
//! the builds of templates.
//!
//! The service's thread gets a higher nice value, which also lowers its priority for the disk. Its
//! programs get a cgroup too, since a nice value counts only among the processes of one cgroup.
//! Weights only order the waiting, so the work ends on a busy host as well.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use engine_protocol::Priority;
use log_format::event::Problem;
use rustix::process::{Pid, getpriority_process, setpriority_process};

use crate::problem::{IoContext, failed};

const CGROUP_MOUNT: &str = "/sys/fs/cgroup";
const CGROUP_NAME: &str = "palisade.background";
/// Added to the service's nice value, this leaves about a tenth of its weight.
const NICE_INCREMENT: i32 = 10;
/// A tenth of a server's weights: the controller in version 1, and each file with its value. A
/// kernel has only some of the files.
pub(crate) const WEIGHTS: [(&str, &str, &str); 5] = [
    ("cpu", "cpu.weight", "10"),
    ("cpu", "cpu.shares", "102"),
    ("blkio", "io.weight", "10"),
    ("blkio", "io.bfq.weight", "10"),
    ("blkio", "blkio.bfq.weight", "10"),
];
/// The work has the host's memory divided by this number, and at least the given bytes. Beyond that
/// it loses its own page cache, and not that of a server.
const MEMORY_DIVISOR_AND_MIN: (u64, u64) = (16, 1 << 30);
/// The files for that bound in versions 2 and 1. Neither ends a process.
const MEMORY_FILES: [&str; 2] = ["memory.high", "memory.soft_limit_in_bytes"];
/// Joins the cgroups whose folders are the lines of `$0`, and runs a program.
const JOIN_SCRIPT: &str =
    "set -f; IFS='\n'; for own in $0; do echo 0 >\"$own/cgroup.procs\"; done 2>/dev/null; exec \"$@\"";

thread_local! {
    static IS_BACKGROUND: Cell<bool> = const { Cell::new(false) };
}

/// Does work at a priority. It must start no process and no thread that outlives it.
pub(crate) fn run<T: Send>(
    priority: Priority,
    work: impl FnOnce() -> Result<T, Problem> + Send,
) -> Result<T, Problem> {
    if priority == Priority::Usual || IS_BACKGROUND.get() {
        return work();
    }
    // A thread cannot get its priority back in every place where the service may run.
    thread::scope(|scope| {
        let lowered = || {
            IS_BACKGROUND.set(true);
            lower_thread(rustix::thread::gettid());
            work()
        };
        let worker = thread::Builder::new().spawn_scoped(scope, lowered).doing("start a thread")?;
        worker.join().map_err(|_| failed("a thread for work in the background has failed"))?
    })
}

/// Gives a thread of any process the nice value of work in the background.
pub(crate) fn lower_thread(id: Pid) {
    let usual = getpriority_process(Some(rustix::process::getpid())).unwrap_or(0);
    let _ended = setpriority_process(Some(id), usual + NICE_INCREMENT);
}

/// The words to put before a program, so that a background thread's program joins the cgroup.
pub(crate) fn prefix() -> Vec<String> {
    if !IS_BACKGROUND.get() {
        return Vec::new();
    }
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let kibibytes = read("/proc/meminfo").split_whitespace().nth(1).and_then(|word| word.parse::<u64>().ok());
    let folders = provide(Path::new(CGROUP_MOUNT), &read("/proc/self/cgroup"), kibibytes.unwrap_or(0) << 10);
    let lines = Vec::from_iter(folders.iter().filter_map(|folder| folder.to_str())).join("\n");
    ["sh", "-c", JOIN_SCRIPT, &lines].map(str::to_owned).into()
}

/// How many words [`prefix`] has.
pub(crate) fn prefix_length() -> usize {
    if IS_BACKGROUND.get() { 4 } else { 0 }
}

/// Makes the cgroups, and returns their folders. Work that gets none still has its nice value.
fn provide(mount: &Path, membership: &str, memory_bytes: u64) -> Vec<PathBuf> {
    // In version 2 a cgroup with processes has no children, so this one stands beside the containers.
    let parents = if mount.join("cgroup.procs").exists() {
        for controller in ["+cpu", "+io", "+memory"] {
            let _not_in_this_kernel = fs::write(mount.join("cgroup.subtree_control"), controller);
        }
        vec![mount.to_owned()]
    } else {
        let own = ["cpu", "blkio", "memory"].into_iter().filter_map(|name| find_controller(membership, name));
        own.map(|(hierarchy, path)| mount.join(hierarchy).join(path.trim_start_matches('/'))).collect()
    };
    let (divisor, least) = MEMORY_DIVISOR_AND_MIN;
    let bound = (memory_bytes / divisor).max(least).to_string();
    let make = |parent: PathBuf| {
        let folder = parent.join(CGROUP_NAME);
        (folder.exists() || fs::create_dir(&folder).is_ok() || folder.exists()).then_some(())?;
        let weights = WEIGHTS.map(|(_, file, value)| (file, value));
        for (file, value) in weights.into_iter().chain(MEMORY_FILES.map(|file| (file, bound.as_str()))) {
            set_if_present(&folder.join(file), value);
        }
        Some(folder)
    };
    parents.into_iter().filter_map(make).collect()
}

/// Finds a cgroup v1 controller's hierarchy and path in the text of `/proc/PID/cgroup`. The
/// controller `""` selects cgroup v2.
pub(crate) fn find_controller<'a>(membership: &'a str, controller: &str) -> Option<(&'a str, &'a str)> {
    let mut lines = membership.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    lines.find(|(hierarchy, _)| hierarchy.split(',').any(|name| name == controller))
}

pub(crate) fn set_if_present(file: &Path, value: &str) {
    if file.exists()
        && let Err(error) = fs::write(file, value)
    {
        tracing::debug!(file = %file.display(), "cannot lower the priority of work: {error}");
    }
}
