//! Gives Palisade's own heavy work a lower priority than the servers: copies, backups, scrubs,
//! restore tests and the builds of templates.
//!
//! The thread that does the work gets a higher nice value, which also lowers its I/O priority. The
//! programs that it starts also join a cgroup, since a nice value counts only among the processes
//! of one cgroup. Weights are no hard limits, so the work finishes even on a busy host.

use std::cell::Cell;
use std::thread;

use engine_protocol::Priority;
use log_format::event::Problem;
use rustix::process::{Pid, getpriority_process, setpriority_process};

use crate::cgroups::Cgroup;
use crate::problem::{IoContext, failed};

const CGROUP_NAME: &str = "palisade.background";
/// Added to the service's nice value. That leaves a thread about a tenth of its CPU weight.
const NICE_INCREMENT: i32 = 10;
/// The cgroup weights of background work, a tenth of a server's, as (controller in cgroup v1, file,
/// value). A kernel has only some of these files.
pub(crate) const WEIGHTS: [(&str, &str, &str); 5] = [
    ("cpu", "cpu.weight", "10"),
    ("cpu", "cpu.shares", "102"),
    ("blkio", "io.weight", "10"),
    ("blkio", "io.bfq.weight", "10"),
    ("blkio", "blkio.bfq.weight", "10"),
];

thread_local! {
    static IS_BACKGROUND: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` at the given priority. The work must start no process or thread that outlives it.
pub(crate) fn run<T: Send>(
    priority: Priority,
    work: impl FnOnce() -> Result<T, Problem> + Send,
) -> Result<T, Problem> {
    if priority == Priority::Usual || IS_BACKGROUND.get() {
        return work();
    }
    // The work gets a thread of its own, since a thread is not always allowed to raise its priority
    // again.
    thread::scope(|scope| {
        let work_at_low_priority = || {
            IS_BACKGROUND.set(true);
            lower_thread_priority(rustix::thread::gettid());
            work()
        };
        let worker = thread::Builder::new()
            .spawn_scoped(scope, work_at_low_priority)
            .failed_to("start a thread")?;
        worker
            .join()
            .map_err(|_| failed("a thread for work in the background has failed"))?
    })
}

/// Gives a thread of any process the nice value of work in the background.
pub(crate) fn lower_thread_priority(id: Pid) {
    let service_nice = getpriority_process(Some(rustix::process::getpid())).unwrap_or(0);
    // Fails if the thread has ended.
    let _ = setpriority_process(Some(id), service_nice + NICE_INCREMENT);
}

/// The command prefix that makes a background thread's program join the cgroup.
pub(crate) fn command_prefix() -> Vec<String> {
    if !IS_BACKGROUND.get() {
        return Vec::new();
    }
    // Work that gets no cgroup still has its nice value.
    let cgroup = Cgroup::create_if_missing(CGROUP_NAME);
    lower_weights(&cgroup);
    // Lift any old memory limit, which would last until the next boot. Above that limit one large
    // task stalls all others.
    cgroup.set("memory.high", "max");
    cgroup.prefix().into()
}

/// Gives a cgroup the weights of work in the background.
pub(crate) fn lower_weights(cgroup: &Cgroup) {
    for (_, file, value) in WEIGHTS.iter() {
        cgroup.set(file, value);
    }
}
