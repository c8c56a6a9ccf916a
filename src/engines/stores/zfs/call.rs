//! Calls of `zfs` and `zpool` that end even if ZFS does not answer.
//!
//! A program that waits for a suspended zpool cannot be killed. So each call has a thread, which is
//! left behind with its program.

use std::fs;
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use log_format::event::{Problem, ProblemCode};

use crate::context::CallContext;
use crate::files::failed;
use crate::program::{command, run};
use crate::records::held;

/// How long a call may take. It waits for a few commits of its zpool, each of which can take a
/// minute on a saturated disk.
const CALL_TIMEOUT: Duration = Duration::from_secs(600);
/// How soon a call notices that it was cancelled, or that its zpool was suspended.
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The threads of abandoned calls, with their zpools. A zpool gets no new call while it has such a
/// thread, which bounds the list.
static ABANDONED_CALLS: Mutex<Vec<(String, JoinHandle<()>)>> = Mutex::new(Vec::new());

/// Runs `zfs`. The last argument is a dataset or a snapshot.
pub(super) fn zfs(arguments: &[&str]) -> Result<String, Problem> {
    call("zfs", arguments, &CallContext::default())
}

/// Runs `zfs` or `zpool`. The last argument names the zpool, or something in it.
pub(in crate::stores) fn call(
    program: &str,
    arguments: &[&str],
    context: &CallContext,
) -> Result<String, Problem> {
    let zpool = zpool_of(arguments.last().unwrap_or(&""));
    call_within(CALL_TIMEOUT, zpool, program, arguments, context)
}

/// Runs any program that uses this dataset.
pub(in crate::stores) fn call_on(
    dataset: &str,
    program: &str,
    arguments: &[&str],
) -> Result<String, Problem> {
    call_within(
        CALL_TIMEOUT,
        zpool_of(dataset),
        program,
        arguments,
        &CallContext::default(),
    )
}

pub(super) fn zpool_of(dataset: &str) -> &str {
    dataset.split(['/', '@']).next().unwrap_or(dataset)
}

/// Whether a zpool is suspended. OpenZFS answers this without the locks that `zpool status` would
/// wait for.
pub(super) fn is_suspended(zpool: &str) -> bool {
    fs::read_to_string(format!("/proc/spl/kstat/zfs/{zpool}/state"))
        .is_ok_and(|state| state.trim() == "SUSPENDED")
}

fn call_within(
    limit: Duration,
    zpool: &str,
    program: &str,
    arguments: &[&str],
    context: &CallContext,
) -> Result<String, Problem> {
    refuse_suspended(zpool)?;
    refuse_if_call_hangs(zpool)?;
    let mut command = command(program);
    let call_context = CallContext::default();
    let (sender, receiver) = mpsc::sync_channel(1);
    command.args(arguments);
    let thread_context = call_context.clone();
    let thread =
        Builder::new().spawn(move || drop(sender.send(run(&mut command, &thread_context))));
    let thread = thread.map_err(failed("start a thread"))?;
    let started = Instant::now();
    let problem = loop {
        match receiver.recv_timeout(CANCEL_CHECK_INTERVAL) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Timeout) if started.elapsed() < limit => {}
            Err(_) => break no_answer(zpool),
        }
        if let Err(problem) = refuse_suspended(zpool) {
            break problem;
        }
        if context.check_cancelled().is_err() {
            call_context.cancel();
        }
    };
    call_context.cancel();
    held(&ABANDONED_CALLS).push((zpool.to_owned(), thread));
    Err(problem)
}

fn refuse_suspended(zpool: &str) -> Result<(), Problem> {
    if is_suspended(zpool) {
        let detail = format!(
            "ZFS has suspended the zpool {zpool}, because its disk failed or is full; repair that, \
             then run `zpool clear {zpool}`"
        );
        return Err(Problem::new(ProblemCode::EngineFailed, detail));
    }
    Ok(())
}

fn refuse_if_call_hangs(zpool: &str) -> Result<(), Problem> {
    let mut overdue = held(&ABANDONED_CALLS);
    overdue.retain(|(_, thread)| !thread.is_finished());
    if overdue.iter().any(|(other, _)| other == zpool) {
        Err(no_answer(zpool))
    } else {
        Ok(())
    }
}

fn no_answer(zpool: &str) -> Problem {
    let detail = format!("ZFS does not answer for the zpool {zpool}; see `zpool status {zpool}`");
    Problem::new(ProblemCode::EngineFailed, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_never_ends_is_given_up_and_other_zpools_are_still_served() {
        let context = CallContext::default();
        let problem =
            call_within(Duration::ZERO, "stuck", "sleep", &["infinity"], &context).unwrap_err();
        assert!(problem.detail.contains("`zpool status stuck`"), "{problem}");
        assert_eq!(call_on("sound/vps", "echo", &["here"]).unwrap(), "here\n");
    }
}
