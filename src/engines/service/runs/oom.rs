//! Learns from the kernel's log which processes were killed for lack of memory. The counter in a
//! container's cgroup is of no use, since LXC removes the cgroup with the container.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt;
use std::time::Duration;

use engine_protocol::{ExitCause, MemoryKills};
use rustix::fs::OFlags;

use crate::process::since_boot;

const MAX_KILLS: usize = 256;
/// The maximum number of containers whose last kill is remembered.
const MAX_CONTAINERS: usize = 8_192;
/// The kernel's limit for the name of a process.
const MAX_PROGRAM_CHARACTERS: usize = 15;
/// The maximum number of records that are read at once.
const MAX_RECORDS: usize = 16_384;
/// The kernel's limit for one record.
const RECORD_BYTES: usize = 8_192;
/// An OOM kill counts as the cause of an exit that follows within this time.
const KILL_EXIT_WINDOW: Duration = Duration::from_secs(10);
const SIGKILL: i32 = 9;

pub(super) struct OomKills {
    log: Option<File>,
    /// The latest kills, each with the time at which it was read.
    kills: VecDeque<(Duration, Victim)>,
    /// The time and the program of each container's last kill, by the name of its cgroup. Many
    /// kills in one container cannot push out another container's entry.
    last_by_container: BTreeMap<String, (Duration, String)>,
}

#[derive(Debug, PartialEq, Eq)]
enum Victim {
    Process(u32),
    /// A process in a container. The text begins with the container's name.
    InContainer(String),
}

impl OomKills {
    /// Opens the kernel's log at its end, so that only new records are read.
    pub(super) fn open() -> Self {
        let opened = File::options()
            .read(true)
            .custom_flags(OFlags::NONBLOCK.bits().cast_signed())
            .open("/dev/kmsg");
        let log = opened.and_then(|mut log| log.seek(SeekFrom::End(0)).map(|_| log));
        let log = log.inspect_err(|error| {
            tracing::warn!(
                "cannot read /dev/kmsg, so kills for lack of memory are not recognized: {error}"
            );
        });
        Self {
            log: log.ok(),
            kills: VecDeque::new(),
            last_by_container: BTreeMap::new(),
        }
    }

    pub(super) fn read_new(&mut self) {
        let Some(log) = &mut self.log else { return };
        let mut record = [0; RECORD_BYTES];
        for _ in 0..MAX_RECORDS {
            let length = match log.read(&mut record) {
                // The kernel has overwritten unread records. Reading continues at its oldest
                // record.
                Err(error) if error.kind() == ErrorKind::BrokenPipe => continue,
                Ok(0) | Err(_) => break,
                Ok(length) => length,
            };
            let text = String::from_utf8_lossy(record.get(..length).unwrap_or_default());
            let victim = victim_in(&text);
            if let Some(Victim::InContainer(container)) = &victim {
                self.last_by_container
                    .insert(container.clone(), (since_boot(), program_in(&text)));
            }
            self.kills
                .extend(victim.map(|victim| (since_boot(), victim)));
            self.kills
                .drain(..self.kills.len().saturating_sub(MAX_KILLS));
        }
        while self.last_by_container.len() > MAX_CONTAINERS {
            let oldest = self.last_by_container.values().map(|(at, _)| *at).min();
            self.last_by_container
                .retain(|_, (at, _)| Some(*at) != oldest);
        }
    }

    /// The last kill in the container with this name. LXC may append a number to the cgroup's name.
    pub(super) fn last_kill_in(&self, name: &str) -> Option<MemoryKills> {
        let of_container = self
            .last_by_container
            .range(name.to_owned()..)
            .take_while(|(cgroup, _)| cgroup.starts_with(name));
        let (at, program) = of_container.map(|(_, kill)| kill).max()?;
        let ago_millis = u64::try_from(since_boot().saturating_sub(*at).as_millis()).ok()?;
        Some(MemoryKills {
            program: program.clone(),
            ago_millis,
        })
    }

    /// Whether an OOM kill has ended the run with this PID, in the server with this name. That
    /// includes a first process that is a shell, and exits because its program was killed.
    pub(super) fn caused_exit(
        &mut self,
        pid: u32,
        name: &str,
        cause: ExitCause,
        ended_at: Duration,
    ) -> bool {
        self.read_new();
        let is_kill = [ExitCause::Signal(SIGKILL), ExitCause::Exit(128 + SIGKILL)].contains(&cause);
        self.kills
            .iter()
            .filter(|(at, _)| ended_at < *at + KILL_EXIT_WINDOW)
            .any(|(_, victim)| match victim {
                Victim::Process(killed) => *killed == pid,
                Victim::InContainer(container) => is_kill && container.starts_with(name),
            })
    }
}

/// Parses a record such as `3,712,9000,-;Out of memory: Killed process 40 (dd) …`.
fn victim_in(record: &str) -> Option<Victim> {
    let (head, message) = record.split_once(';')?;
    // Priorities of 8 and above belong to messages from user space, so ignore them.
    head.split(',')
        .next()?
        .parse::<u32>()
        .ok()
        .filter(|priority| *priority < 8)?;
    if message.starts_with("oom-kill:") {
        // Only the first match counts, since a guest names the cgroups below its own.
        let name = message
            .split_once("/lxc.payload.")?
            .1
            .split(['/', ','])
            .next()?;
        return Some(Victim::InContainer(name.to_owned()));
    }
    message
        .split_once(": Killed process ")?
        .1
        .split(' ')
        .next()?
        .parse()
        .ok()
        .map(Victim::Process)
}

/// The name of the process in a record `oom-kill:…,task=dd,pid=40,uid=0`, as plain text.
fn program_in(record: &str) -> String {
    let name = record
        .rsplit_once(",pid=")
        .and_then(|(head, _)| head.rsplit_once(",task="));
    let sanitize = |character: char| {
        if character.is_ascii_alphanumeric() || "-_.".contains(character) {
            character
        } else {
            '?'
        }
    };
    name.map_or("a program".to_owned(), |(_, name)| {
        name.chars()
            .map(sanitize)
            .take(MAX_PROGRAM_CHARACTERS)
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_kernel_names_a_victim() {
        let killed = "Memory cgroup out of memory: Killed process 40 (dd) total-vm:9kB\n";
        assert_eq!(
            victim_in(&format!("3,712,9000,-;{killed}")),
            Some(Victim::Process(40))
        );
        assert_eq!(victim_in(&format!("11,712,9000,-;{killed}")), None);
        let summary = "6,711,9000,-;oom-kill:constraint=CONSTRAINT_MEMCG,cpuset=lxc.payload.b,\
                       oom_memcg=/x/lxc.payload.a,task_memcg=/x/lxc.payload.a/lxc.payload.b,task=dd";
        assert_eq!(
            victim_in(summary),
            Some(Victim::InContainer("a".to_owned()))
        );
        assert_eq!(program_in(&format!("{summary} `x`,pid=40,uid=0")), "dd??x?");
        assert_eq!(
            victim_in("6,713,9000,-;br0: port 1 entered forwarding state"),
            None
        );
    }
}
