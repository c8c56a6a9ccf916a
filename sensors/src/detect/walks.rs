//! The bound for sources whose refused requests are excused one by one: a hundred different users
//! that do not exist are an enumeration, also from a source with standing.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// The time within which the users count.
const WITHIN: Duration = Duration::from_secs(3_600);
/// About this many users set [`BITS`] of 128 bits.
pub(crate) const USERS: u32 = 100;
const BITS: u32 = 70;
/// Maximum number of pairs of source and victim.
const CAPACITY: usize = 8_192;

#[derive(Debug, Clone, Copy, Default)]
struct Walk {
    began: Timestamp,
    /// A bit for each user, by its hash.
    users: [u64; 2],
    /// The port of the last request, and how many in a row came from it.
    port: u16,
    row: u8,
}

/// A source that has reached the bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Walked {
    /// Most of them were asked for from one port.
    pub(crate) keeps_port: bool,
}

pub(crate) struct Walks {
    table: Table<(Subject, Subject), Walk>,
}

impl Walks {
    pub(crate) fn new(key: Key) -> Self {
        Self { table: Table::new(CAPACITY, key) }
    }

    /// Notes that the victim told the source that a user does not exist.
    pub(crate) fn refused(
        &mut self,
        (source, port): (IpAddr, u16),
        victim: IpAddr,
        user: u32,
        now: Timestamp,
    ) -> Option<Walked> {
        let walk = self.table.entry((Subject::of(source), Subject::of(victim)))?;
        if WITHIN <= now.since(walk.began) {
            *walk = Walk { began: now, ..Walk::default() };
        }
        *walk.users.get_mut(user as usize / 64 % 2)? |= 1 << (user % 64);
        (walk.row, walk.port) = (if walk.port == port { walk.row.saturating_add(1) } else { 1 }, port);
        let bits: u32 = walk.users.iter().map(|word| word.count_ones()).sum();
        (BITS <= bits).then_some(Walked { keeps_port: BITS <= u32::from(walk.row) })
    }

    /// Forgets an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        let pairs: Vec<_> = self.table.keys().filter(|(source, _)| *source == Subject::of(address)).collect();
        for pair in pairs {
            self.table.remove(&pair);
        }
    }

    /// Fill level.
    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }
}
