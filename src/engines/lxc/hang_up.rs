//! Terminates the processes of a command whose client is gone, or whose service was killed.
//!
//! The command's processes are the descendants of its `lxc-attach`, and all members of the process
//! sessions that `lxc-attach` or those descendants lead. A daemon that is neither keeps running.

use std::collections::BTreeSet;
use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::engine::ServerDir;
use crate::process::{Process, Stat};

/// The variable that marks an `lxc-attach` as the service's. Its value is the container's name.
pub(super) const OWNER_VARIABLE: &str = "PALISADE_COMMAND_IN";
/// The time between `SIGHUP` and `SIGKILL`.
pub(crate) const HANG_UP_GRACE: Duration = Duration::from_secs(3);
/// How long `SIGKILL` is repeated for processes that fork, or that wait for a busy disk.
const KILL_RETRY_TIME: Duration = Duration::from_secs(10);
/// The pause between two searches through all processes of the host.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);

/// The known processes of one command. The start time tells a process from a later one with the
/// same PID.
struct CommandProcesses {
    /// The part of a cgroup's path that proves that a process belongs to the container.
    cgroup: String,
    ids_and_start_times: BTreeSet<(u32, u64)>,
    sessions: BTreeSet<u32>,
}

/// Sends `SIGHUP` to the processes of a command, and after `grace` kills them and `lxc-attach`.
pub(super) fn end_command(server_dir: &ServerDir, lxc_attach: &Process, grace: Duration) {
    let mut processes = CommandProcesses {
        cgroup: format!("/lxc.payload.{}", server_dir.name),
        ids_and_start_times: lxc_attach
            .stat()
            .map(|stat| (lxc_attach.id(), stat.started_ticks))
            .into_iter()
            .collect(),
        sessions: BTreeSet::from([lxc_attach.id()]),
    };
    let start = Instant::now();
    // A stopped process handles `SIGHUP` only after `SIGCONT`.
    let mut is_any_left = processes.signal_all(&[Signal::HUP, Signal::CONT]);
    while is_any_left && start.elapsed() < grace {
        thread::sleep(SEARCH_INTERVAL);
        is_any_left = processes.signal_all(&[]);
    }
    lxc_attach.kill();
    while processes.signal_all(&[Signal::KILL]) && start.elapsed() < grace + KILL_RETRY_TIME {
        thread::sleep(SEARCH_INTERVAL);
    }
}

/// A command that was started by an earlier run of the engine service.
pub(crate) struct AbandonedCommand {
    container_name: String,
    lxc_attach: Process,
}

impl AbandonedCommand {
    /// Finds the commands of all engine services on this machine. Call it before this service has
    /// started any command.
    pub(crate) fn find_all() -> Vec<Self> {
        let is_lxc_attach = |process: &Process| {
            process
                .status_field("Uid")
                .is_some_and(|ids| ids.starts_with("0\t"))
                && process.namespace_pids().len() == 1
                && process
                    .read("cmdline")
                    .is_some_and(|command_line| command_line.contains("lxc-attach\0--lxcpath="))
        };
        let abandoned = |lxc_attach: Process| {
            let variables = lxc_attach.read("environ")?;
            let name = variables
                .split('\0')
                .find_map(|text| text.strip_prefix(OWNER_VARIABLE)?.strip_prefix('='))?;
            Some(Self {
                container_name: name.to_owned(),
                lxc_attach,
            })
        };
        all_pids()
            .filter_map(Process::open)
            .filter(is_lxc_attach)
            .filter_map(abandoned)
            .collect()
    }

    pub(crate) fn runs_in(&self, server_dir: &ServerDir) -> bool {
        self.container_name == server_dir.name
    }

    pub(crate) fn end(&self, server_dir: &ServerDir) {
        if !self.lxc_attach.has_ended() {
            end_command(server_dir, &self.lxc_attach, HANG_UP_GRACE);
        }
    }
}

impl CommandProcesses {
    /// Sends these signals to the command's processes, and returns whether there are any.
    fn signal_all(&mut self, signals: &[Signal]) -> bool {
        let mut is_any_left = false;
        for (id, started_ticks) in self.refresh() {
            let Some(process) = Process::open(id) else {
                continue;
            };
            let is_same = process
                .stat()
                .is_some_and(|stat| stat.started_ticks == started_ticks);
            let is_inside = process
                .read("cgroup")
                .is_some_and(|paths| paths.contains(&self.cgroup));
            if is_same && is_inside && !process.has_ended() {
                is_any_left = true;
                for signal in signals.iter() {
                    process.signal(signal.as_raw());
                }
            }
        }
        is_any_left
    }

    /// Adds the processes that have started since the last search, and forgets those that are gone.
    fn refresh(&mut self) -> BTreeSet<(u32, u64)> {
        let mut processes: Vec<(u32, Stat)> = all_pids()
            .filter_map(|id| Some((id, Stat::of(id)?)))
            .collect();
        // Sort by start time, so that a parent comes before its children.
        processes.sort_by_key(|(id, stat)| (stat.started_ticks, *id));
        let known = std::mem::take(&mut self.ids_and_start_times);
        let mut ids = BTreeSet::new();
        for (id, stat) in processes {
            let key = (id, stat.started_ticks);
            if known.contains(&key)
                || ids.contains(&stat.parent)
                || self.sessions.contains(&stat.session)
            {
                ids.insert(id);
                self.ids_and_start_times.insert(key);
                if stat.session == id {
                    self.sessions.insert(id);
                }
            }
        }
        self.ids_and_start_times.clone()
    }
}

fn all_pids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}
