//! Reads the log of a container's LXC monitor, the only record of how the first process exited.
//!
//! A line is `lxc-start NAME TIME LEVEL part - source - message`.

use std::fs::{self, File};
use std::path::Path;

use engine_protocol::ExitCause;

use crate::records;

pub(crate) const FILE: &str = "lxc.log";
/// The size above which the log is truncated at a reboot. Each boot adds a few KiB.
const MAX_BYTES: u64 = 1 << 20;
/// The signals by which the kernel reports that the guest has rebooted, or has powered itself off.
const SIGHUP: i32 = 1;
const SIGINT: i32 = 2;

fn read(folder: &Path) -> String {
    let bytes = File::open(folder.join(FILE)).and_then(records::read_limited);
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}

/// The level and the message of each line.
fn messages(log: &str) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    log.lines().filter_map(|line| {
        Some((
            line.split_whitespace().nth(3)?,
            line.splitn(3, " - ").nth(2)?,
        ))
    })
}

/// The first error, which names the cause of a failed start.
pub(super) fn first_error(folder: &Path) -> Option<String> {
    messages(&read(folder))
        .find(|(level, _)| *level == "ERROR")
        .map(|(_, message)| message.to_owned())
}

/// The PID of the container's most recent init process that managed to start its program.
pub(crate) fn last_init_pid(folder: &Path) -> Option<u32> {
    last_init_pid_in(&read(folder))
}

fn last_init_pid_in(log: &str) -> Option<u32> {
    messages(log).rev().find_map(|(_, message)| {
        message
            .strip_prefix("Started \"")?
            .rsplit_once("\" with pid \"")?
            .1
            .strip_suffix('"')?
            .parse()
            .ok()
    })
}

/// How the first process with this PID has ended. The monitor must have ended too.
pub(crate) fn exit_cause(folder: &Path, id: u32) -> ExitCause {
    // A monitor that exits normally removes its PID file.
    cause_in(&read(folder), id, !folder.join("pid").exists())
}

fn cause_in(log: &str, id: u32, is_complete: bool) -> ExitCause {
    let prefix = format!("Child <{id}> ended on ");
    let ending = messages(log)
        .rev()
        .find_map(|(_, message)| message.strip_prefix(&prefix));
    let Some(ending) = ending else {
        // LXC does not log the exit code 0.
        let is_success = is_complete && last_init_pid_in(log) == Some(id);
        return if is_success {
            ExitCause::Exit(0)
        } else {
            ExitCause::Unknown
        };
    };
    match ending
        .rsplit_once('(')
        .and_then(|(_, number)| number.strip_suffix(')')?.parse().ok())
    {
        Some(code) if ending.starts_with("error") => ExitCause::Exit(code),
        Some(SIGHUP) => ExitCause::Reboot,
        Some(SIGINT) => ExitCause::Exit(0),
        Some(signal) => ExitCause::Signal(signal),
        None => ExitCause::Unknown,
    }
}

/// Truncates a large log, so that a container in a reboot loop cannot fill the host's disk.
pub(crate) fn truncate_if_large(folder: &Path) {
    let path = folder.join(FILE);
    if fs::metadata(&path).is_ok_and(|metadata| metadata.len() > MAX_BYTES) {
        // A failure is retried at the next reboot.
        let _ = File::create(path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_means_success_only_in_the_whole_log_of_that_process() {
        let line = |message: &str| {
            format!("lxc-start a 20261228040000.000 INFO     start - a.c:f:1 - {message}\n")
        };
        let started = line("Started \"/sbin/a - b\" with pid \"40\"");
        let cause = |last: &str| cause_in(&(started.clone() + &line(last)), 40, true);
        assert_eq!(cause("Child <40> ended on error (3)"), ExitCause::Exit(3));
        assert_eq!(
            cause("Child <40> ended on signal Killed(9)"),
            ExitCause::Signal(9)
        );
        assert_eq!(cause("Child <40> ended on signal (2)"), ExitCause::Exit(0));
        assert_eq!(
            cause("Child <39> ended on signal Hangup(1)"),
            ExitCause::Exit(0)
        );
        assert_eq!(
            [cause_in(&started, 40, false), cause_in("", 40, true)],
            [ExitCause::Unknown; 2]
        );
    }
}
