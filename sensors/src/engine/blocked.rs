//! The first check of a packet: is its source blocked already? A tap sees frames before the kernel
//! drops them, and under a flood these frames must cost next to nothing here.
//!
//! Packets of a blocked source are counted. If the source still sends when half of its block is
//! over, it is reported again, and the block is prolonged.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Sanction, Scope};
use log_format::time::Timestamp;

use crate::keyed::Key;
use crate::observation::Verdict;
use crate::table::{Fill, Table};

/// The maximum number of blocked sources. Packets of further ones are analysed in full.
const CAPACITY: usize = 65_536;
/// The maximum number of verdicts kept for repeated reports. With its quoted message, a verdict is
/// several times as large as a blocked source's entry.
const MAX_VERDICTS: usize = 16_384;

#[derive(Default)]
struct Blocked {
    since: Timestamp,
    until: Timestamp,
    packets: u32,
}

/// Result of the first check.
pub(super) enum BlockCheck {
    /// Not blocked: analyse the packet.
    NotBlocked,
    /// The block has expired.
    Expired,
    Blocked,
    /// Blocked, and still sending after half of the block: report it again.
    StillSending(Box<Verdict>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Enforcement {
    On,
    Off,
}

pub(super) struct BlockedSources {
    table: Table<IpAddr, Blocked>,
    /// The latest verdicts of this sensor.
    verdicts: Table<IpAddr, Verdict>,
    enforcement: Enforcement,
    skipped: u64,
}

impl BlockedSources {
    pub(super) fn new(key: Key) -> Self {
        Self {
            table: Table::new(CAPACITY, key),
            verdicts: Table::new(MAX_VERDICTS, key),
            enforcement: Enforcement::Off,
            skipped: 0,
        }
    }

    /// Sets whether the kernel carries out blocks. While it does not, all packets are analysed.
    pub(super) fn set_enforcing(&mut self, is_enforced: bool) {
        self.enforcement = if is_enforced {
            Enforcement::On
        } else {
            Enforcement::Off
        };
    }

    /// Records that the kernel drops this source until `until`. A source that is blocked already
    /// gets the new end.
    pub(super) fn block(&mut self, source: IpAddr, now: Timestamp, until: Timestamp) {
        let Some(blocked) = self.table.entry(source) else {
            return;
        };
        if blocked.until <= now {
            *blocked = Blocked {
                since: now,
                ..Blocked::default()
            };
            self.verdicts.remove(&source);
        }
        blocked.until = until;
    }

    /// Blocks the source of this verdict.
    pub(super) fn block_for(&mut self, verdict: &Verdict, now: Timestamp) {
        if verdict.observed.scope == Scope::Address && Sanction::Block <= verdict.observed.sanction
        {
            let until = now.after(Duration::from_secs(verdict.seconds));
            self.block(verdict.observed.source, now, until);
            self.verdicts
                .insert(verdict.observed.source, verdict.clone());
        }
    }

    pub(super) fn unblock(&mut self, source: IpAddr) {
        self.table.remove(&source);
        self.verdicts.remove(&source);
    }

    /// Keeps only the sources that the kernel blocks.
    pub(super) fn retain(&mut self, is_in_kernel: impl Fn(IpAddr) -> bool) {
        let unblocked: Vec<IpAddr> = self
            .table
            .keys()
            .filter(|source| !is_in_kernel(*source))
            .collect();
        for source in unblocked {
            self.unblock(source);
        }
    }

    pub(super) fn unblock_all(&mut self) {
        while self.table.pop_oldest().is_some() {}
        while self.verdicts.pop_oldest().is_some() {}
    }

    /// Fill levels of the sources and of their verdicts.
    pub(super) fn fill(&self) -> [Fill; 2] {
        [self.table.fill(), self.verdicts.fill()]
    }

    /// Packets of blocked sources that were not analysed.
    pub(super) const fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Checks the source of a packet. `passes` says whether the packet arrives in spite of a block.
    #[inline]
    pub(super) fn check(
        &mut self,
        source: IpAddr,
        now: Timestamp,
        passes: impl FnOnce() -> bool,
    ) -> BlockCheck {
        if self.enforcement == Enforcement::Off || self.table.len() == 0 {
            return BlockCheck::NotBlocked;
        }
        let Some(blocked) = self.table.get_mut(&source) else {
            return BlockCheck::NotBlocked;
        };
        if blocked.until <= now {
            return BlockCheck::Expired;
        }
        if passes() {
            return BlockCheck::NotBlocked;
        }
        self.skipped += 1;
        blocked.packets = blocked.packets.saturating_add(1);
        let is_half_over = blocked.until.since(blocked.since) / 2 <= now.since(blocked.since);
        if !is_half_over {
            return BlockCheck::Blocked;
        }
        let Some(verdict) = self.verdicts.get_mut(&source) else {
            return BlockCheck::Blocked;
        };
        verdict.observed.count = std::mem::take(&mut blocked.packets);
        blocked.since = now;
        blocked.until = now.after(Duration::from_secs(verdict.seconds));
        BlockCheck::StillSending(Box::new(verdict.clone()))
    }
}
