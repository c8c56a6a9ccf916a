//! Fault injection. Each seed selects the classes of faults and their strength.

use std::collections::BTreeSet;
use std::time::Duration;

use log_format::disk::{Fault as DiskFault, Operation};
use log_format::event::AuthFailuresCounted;
use log_format::ids::HostId;

use crate::clock::Skew;
use crate::disk::{End, Rot, WriteFault};
use crate::host::{HOSTS, first_hosts};
use crate::network::{LinkQuality, Order};
use crate::prng::Prng;
use crate::spoil::Spoil;

/// The product's limit for uncommitted bytes.
const USUAL_UNCOMMITTED: usize = 64 << 20;
/// A tight limit for uncommitted bytes. Raft needs a little more than one message. Large reports
/// that are not committed reach it within seconds.
const TIGHT_UNCOMMITTED: usize = 260 << 10;
/// The product's memory for durable entries.
const USUAL_TAIL: usize = 16 << 20;
/// Memory for only a few entries, so that others are read from the disk.
const SHORT_TAIL: usize = 2 << 10;
/// Small log files, so that a run uses several.
const SMALL_LOG_FILE: u64 = 128 << 10;
/// Space for several small chapters, so that data to be erased is in the current file.
const LARGE_LOG_FILE: u64 = 1 << 20;
/// A log file size for runs without large entries. The backlog after a slow sync, or of a returning
/// follower, then takes several batches.
const TINY_LOG_FILE: u64 = 16 << 10;
/// Spool size that no run fills.
const USUAL_SPOOL: u64 = 16 << 20;
/// A spool of two files with a few records each. Without a leader, it is full within seconds.
const SMALL_SPOOL: u64 = 128 << 10;
/// The product's chapter size, which no run reaches.
const USUAL_CHAPTER: u64 = 16_384;
/// The product's number of entries in the log besides the chapters, which no run reaches.
const USUAL_KEPT: u64 = 100_000;
/// The upper limit for a small number of kept log entries. With so few, lagging hosts must fetch
/// chapters.
const MAX_KEPT: u64 = 48;
/// Maximum error of wall clocks.
const MAX_SKEW: Duration = Duration::from_secs(600);
/// Maximum pause of a process.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Maximum downtime of a process, and maximum time of a blocked connection.
const MAX_DOWNTIME: Duration = Duration::from_secs(20);
/// Maximum sync time of a disk without faults.
const QUICK_SYNC: Duration = Duration::from_millis(3);
/// Maximum stall of a disk, long enough for elections.
const MAX_STALL: Duration = Duration::from_secs(6);
/// Number of disk changes in a write, including those that start a new file.
const CHANGES_OF_A_WRITE: u64 = 8;

/// A class of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    FiveHosts,
    Drop,
    Duplicate,
    Slow,
    LongDelays,
    Reorder,
    SlowSync,
    Stall,
    Skew,
    TightUncommitted,
    LargeReports,
    ShortTail,
    SmallSpool,
    SmallChapters,
    Erasure,
    ShortLog,
    Crash,
    CrashInTurn,
    CrashInWrite,
    DiskError,
    Rot,
    Split,
    Clog,
    Reset,
    Pause,
    SetClock,
    Transfer,
    Members,
    Wipe,
    SilentLeader,
    LiveRot,
    RotWhileDown,
    Unreadable,
}

impl Class {
    /// Classes that last for a whole run.
    const PERMANENT: [Self; 16] = [
        Self::FiveHosts,
        Self::Drop,
        Self::Duplicate,
        Self::Slow,
        Self::LongDelays,
        Self::Reorder,
        Self::SlowSync,
        Self::Stall,
        Self::Skew,
        Self::TightUncommitted,
        Self::LargeReports,
        Self::ShortTail,
        Self::SmallSpool,
        Self::SmallChapters,
        Self::Erasure,
        Self::ShortLog,
    ];
    /// Classes that occur at single moments.
    const SUDDEN: [Self; 17] = [
        Self::Crash,
        Self::CrashInTurn,
        Self::CrashInWrite,
        Self::DiskError,
        Self::Rot,
        Self::Split,
        Self::Clog,
        Self::Reset,
        Self::Pause,
        Self::SetClock,
        Self::Transfer,
        Self::Members,
        Self::Wipe,
        Self::SilentLeader,
        Self::LiveRot,
        Self::RotWhileDown,
        Self::Unreadable,
    ];
}

/// A single fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A process ends and restarts after some time.
    Crash {
        host: HostId,
        end: End,
        down: Duration,
    },
    /// A process ends between two outputs of its next iteration and restarts after some time.
    CrashInTurn {
        host: HostId,
        after: usize,
        down: Duration,
    },
    /// A process ends during its next write.
    Doom {
        host: HostId,
        doom: WriteFault,
        down: Duration,
    },
    /// A process ends, and its log is damaged while it is down.
    Rot {
        host: HostId,
        rot: Rot,
        down: Duration,
    },
    /// Some directions between hosts are cut, and all others are open.
    Split { cut: Vec<(HostId, HostId)> },
    /// All directions are open.
    Heal,
    /// Messages from one host to another are held back for some time.
    Clog {
        from: HostId,
        to: HostId,
        time: Duration,
    },
    /// All messages in transit between two hosts are lost.
    Reset { one: HostId, other: HostId },
    /// A process is paused.
    Pause { host: HostId, time: Duration },
    /// A wall clock is set.
    SetClock { host: HostId, offset: Duration },
    /// Leadership is transferred.
    Transfer { at: HostId, to: HostId },
    /// Another machine joins.
    Join,
    /// A host is removed.
    Remove { host: HostId },
    /// A host loses its data directory, with all its guarantees.
    Wipe { host: HostId },
    /// For some time, no host receives messages of the leader, and its disk stalls. The others
    /// elect a leader whose entries replace the unwritten ones.
    SilentLeader { time: Duration },
    /// A sector is damaged while the process runs, or while it is down for some time.
    Spoil {
        host: HostId,
        spoil: Spoil,
        down: Option<Duration>,
    },
}

/// The faults of a run and their strength.
#[derive(Debug, Clone)]
pub(crate) struct Faults {
    prng: Prng,
    /// The classes that this seed selects.
    drawn: Vec<Class>,
    /// Excluded classes, to find out which ones a failure needs.
    without: BTreeSet<Class>,
    has_ended: bool,
    /// Maximum time between two faults.
    gap: Duration,
    pub(crate) link_quality: LinkQuality,
    /// Maximum sync time.
    sync: Duration,
    pub(crate) skews: [Skew; HOSTS.len()],
    pub(crate) max_uncommitted: usize,
    pub(crate) max_tail: usize,
    /// Size of a spool in bytes.
    pub(crate) spool_bytes: u64,
    pub(crate) chapter_entries: u64,
    /// Number of entries that the log keeps besides the chapters.
    pub(crate) keep_entries: u64,
    /// Maximum number of deltas in a report of failed authentications.
    pub(crate) deltas: u64,
}

impl Faults {
    pub(crate) fn draw(mut prng: Prng, without: BTreeSet<Class>) -> Self {
        let classes = Class::PERMANENT.into_iter().chain(Class::SUDDEN);
        let mut drawn: Vec<Class> = Vec::new();
        for class in classes {
            if prng.chance_per_mille(500) {
                drawn.push(class);
            }
        }
        let is_on = |class| drawn.contains(&class) && !without.contains(&class);
        let value_for = |class, if_on: u64, if_off: u64| if is_on(class) { if_on } else { if_off };
        let strength = 1 + prng.below(4);
        let link_quality = LinkQuality {
            drop: value_for(Class::Drop, 40 * strength, 0),
            duplicate: value_for(Class::Duplicate, 40 * strength, 0),
            slow: value_for(Class::Slow, 50 * strength, 0),
            longest: Duration::from_millis(value_for(Class::LongDelays, 3_000, 300)),
            order: if is_on(Class::Reorder) {
                Order::Free
            } else {
                Order::Kept
            },
        };
        let skews = std::array::from_fn(|_| {
            let drawn = draw_skew(&mut prng);
            if is_on(Class::Skew) {
                drawn
            } else {
                Skew::NONE
            }
        });
        Self {
            gap: prng.between(Duration::from_millis(500), Duration::from_secs(8)),
            link_quality,
            sync: Duration::from_millis(value_for(Class::SlowSync, 800, 20)),
            skews,
            max_uncommitted: if is_on(Class::TightUncommitted) {
                TIGHT_UNCOMMITTED
            } else {
                USUAL_UNCOMMITTED
            },
            max_tail: if is_on(Class::ShortTail) {
                SHORT_TAIL
            } else {
                USUAL_TAIL
            },
            spool_bytes: value_for(Class::SmallSpool, SMALL_SPOOL, USUAL_SPOOL),
            chapter_entries: value_for(Class::SmallChapters, 24 + prng.below(104), USUAL_CHAPTER),
            deltas: value_for(
                Class::LargeReports,
                AuthFailuresCounted::MAX_DELTAS as u64,
                4,
            ),
            keep_entries: value_for(Class::ShortLog, prng.below(MAX_KEPT), USUAL_KEPT),
            has_ended: false,
            prng,
            drawn,
            without,
        }
    }

    /// The active classes.
    pub(crate) fn active_classes(&self) -> Vec<Class> {
        self.drawn
            .iter()
            .copied()
            .filter(|class| self.is_on(*class))
            .collect()
    }

    fn is_on(&self, class: Class) -> bool {
        self.drawn.contains(&class) && !self.without.contains(&class)
    }

    /// Whether an administrator adds, removes and replaces hosts.
    pub(crate) fn has_administrator(&self) -> bool {
        self.is_on(Class::Members) || self.is_on(Class::Wipe)
    }

    /// Number of machines that join regardless of faults.
    pub(crate) fn draw_joiner_count(&mut self) -> u64 {
        let drawn = self.prng.below(4);
        if self.is_on(Class::Members) { drawn } else { 0 }
    }

    /// The clocks of a machine that joins later.
    pub(crate) fn draw_joiner_skew(&mut self) -> Skew {
        let drawn = draw_skew(&mut self.prng);
        if self.is_on(Class::Skew) && !self.has_ended {
            drawn
        } else {
            Skew::NONE
        }
    }

    /// Whether old attacks are erased at the end.
    pub(crate) fn erases(&self) -> bool {
        self.is_on(Class::Erasure) && self.is_on(Class::SmallChapters)
    }

    /// Whether a host is off while the others erase, and must then fetch the remaining data.
    pub(crate) fn has_offline_host(&self) -> bool {
        self.erases() && self.is_on(Class::ShortLog)
    }

    /// Size of a log file.
    pub(crate) fn log_file_bytes(&self) -> u64 {
        match (self.erases(), self.is_on(Class::LargeReports)) {
            (true, _) => LARGE_LOG_FILE,
            (false, true) => SMALL_LOG_FILE,
            (false, false) => TINY_LOG_FILE,
        }
    }

    /// The founders of the cluster.
    pub(crate) fn founders(&self) -> &'static [HostId] {
        first_hosts(if self.is_on(Class::FiveHosts) { 5 } else { 3 })
    }

    /// The time until the next fault.
    pub(crate) fn gap(&mut self) -> Duration {
        self.prng.between(Duration::from_millis(50), self.gap)
    }

    /// The time that the next sync takes.
    pub(crate) fn draw_sync_time(&mut self) -> Duration {
        let slow = self.prng.chance_per_mille(100);
        let stalls = self.prng.chance_per_mille(10);
        let max_time = match (slow, stalls && self.is_on(Class::Stall)) {
            _ if self.has_ended => QUICK_SYNC,
            (_, true) => MAX_STALL,
            (true, false) => self.sync,
            (false, false) => QUICK_SYNC,
        };
        Duration::from_micros(100) + self.prng.log_uniform_up_to(max_time)
    }

    /// Whether all faults have ended.
    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Ends all faults.
    pub(crate) fn end(&mut self) {
        self.has_ended = true;
    }

    /// The next fault; `None` if no class is active. The random choice does not depend on excluded
    /// classes.
    pub(crate) fn next(&mut self, hosts: &[HostId]) -> Option<Fault> {
        let sudden: Vec<Class> = self
            .drawn
            .iter()
            .copied()
            .filter(|class| Class::SUDDEN.contains(class))
            .collect();
        let class = *self.prng.pick(&sudden)?;
        let host = *self.prng.pick(hosts)?;
        let other = *self.prng.pick(hosts)?;
        let mut prng = self.prng.fork();
        let fault = draw_fault(class, host, other, hosts, &mut prng);
        (!self.has_ended && self.is_on(class)).then_some(fault)
    }
}

fn draw_fault(
    class: Class,
    host: HostId,
    other: HostId,
    hosts: &[HostId],
    prng: &mut Prng,
) -> Fault {
    let down = Duration::from_millis(20) + prng.log_uniform_up_to(MAX_DOWNTIME);
    let end = if prng.chance_per_mille(500) {
        End::PowerCut
    } else {
        End::Killed
    };
    match class {
        Class::CrashInTurn => {
            let after = usize::try_from(prng.below(8)).unwrap_or(0);
            Fault::CrashInTurn { host, after, down }
        }
        Class::CrashInWrite => {
            let changes = prng.below(CHANGES_OF_A_WRITE);
            let is_large = prng.chance_per_mille(500);
            Fault::Doom {
                host,
                doom: WriteFault::Cut {
                    changes,
                    end,
                    is_large,
                },
                down,
            }
        }
        Class::DiskError => Fault::Doom {
            host,
            doom: WriteFault::Error {
                fault: draw_disk_fault(prng),
                end,
            },
            down,
        },
        Class::Rot => Fault::Rot {
            host,
            rot: Rot::draw(prng),
            down,
        },
        Class::Split if prng.chance_per_mille(400) => Fault::Heal,
        Class::Split => Fault::Split {
            cut: draw_partition(prng, host, other, hosts),
        },
        Class::Clog => Fault::Clog {
            from: host,
            to: other,
            time: prng.log_uniform_up_to(MAX_DOWNTIME),
        },
        Class::Reset => Fault::Reset { one: host, other },
        Class::Pause => Fault::Pause {
            host,
            time: prng.log_uniform_up_to(MAX_PAUSE),
        },
        Class::SetClock => Fault::SetClock {
            host,
            offset: draw_skew(prng).offset,
        },
        Class::Transfer => Fault::Transfer {
            at: other,
            to: host,
        },
        Class::Members if prng.chance_per_mille(500) => Fault::Join,
        Class::Members => Fault::Remove { host },
        Class::Wipe => Fault::Wipe { host },
        Class::LiveRot => Fault::Spoil {
            host,
            spoil: Spoil::draw_corruption(prng),
            down: None,
        },
        Class::RotWhileDown => Fault::Spoil {
            host,
            spoil: Spoil::draw_corruption(prng),
            down: Some(down),
        },
        Class::Unreadable => {
            let down = prng.chance_per_mille(500).then_some(down);
            Fault::Spoil {
                host,
                spoil: Spoil::draw_unreadable(prng),
                down,
            }
        }
        Class::SilentLeader => Fault::SilentLeader {
            time: prng.between(MAX_STALL / 3, MAX_STALL),
        },
        Class::Crash
        | Class::FiveHosts
        | Class::Drop
        | Class::Duplicate
        | Class::Slow
        | Class::LongDelays
        | Class::Reorder
        | Class::SlowSync
        | Class::Stall
        | Class::Skew
        | Class::TightUncommitted
        | Class::LargeReports
        | Class::ShortTail
        | Class::SmallSpool
        | Class::SmallChapters
        | Class::Erasure
        | Class::ShortLog => Fault::Crash { host, end, down },
    }
}

/// A failing device or a full disk, at any call of a write.
fn draw_disk_fault(prng: &mut Prng) -> DiskFault {
    use std::io::ErrorKind;
    let failing = [
        (Operation::SyncData, ErrorKind::Other),
        (Operation::SyncData, ErrorKind::Other),
        (Operation::Write, ErrorKind::Other),
        (Operation::Write, ErrorKind::StorageFull),
        (Operation::Create, ErrorKind::StorageFull),
        (Operation::Rename, ErrorKind::Other),
        (Operation::SyncDir, ErrorKind::Other),
    ];
    let (operation, kind) = prng
        .pick(&failing)
        .copied()
        .unwrap_or((Operation::SyncData, ErrorKind::Other));
    let after = u32::from(prng.chance_per_mille(300));
    DiskFault {
        operation,
        after,
        kind,
    }
}

fn draw_skew(prng: &mut Prng) -> Skew {
    let min_offset = Skew::NO_OFFSET - MAX_SKEW;
    let max_offset = Skew::NO_OFFSET + MAX_SKEW;
    Skew {
        drift: prng.below(2 * Skew::NO_DRIFT),
        offset: prng.between(min_offset, max_offset),
    }
}

/// Isolates one host, one direction, or the incoming messages of one host, or cuts any set of
/// directions.
fn draw_partition(
    prng: &mut Prng,
    host: HostId,
    other: HostId,
    hosts: &[HostId],
) -> Vec<(HostId, HostId)> {
    let kind = prng.below(4);
    let directions = hosts
        .iter()
        .flat_map(|from| hosts.iter().map(|to| (*from, *to)));
    directions
        .filter(|(from, to)| {
            from != to
                && match kind {
                    0 => *from == host || *to == host,
                    1 => *from == host && *to == other,
                    2 => *to == host,
                    _ => prng.chance_per_mille(400),
                }
        })
        .collect()
}
