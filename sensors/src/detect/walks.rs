//! An upper bound for sources whose refused requests are each exempt: a hundred different users
//! that do not exist are an enumeration, even from a known source or a new trunk.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::Key;
use crate::packet::AddressPair;
use crate::table::{Fill, Table};

/// The time within which the users count.
const WINDOW: Duration = Duration::from_secs(3_600);
/// About this many users set [`BITS`] of 128 bits.
pub(crate) const USERS: u32 = 100;
const BITS: u32 = 70;
/// Countries in which a trunk has numbers. Toll fraud tries one country after the other.
const MAX_TRUNK_COUNTRIES: usize = 3;
/// Maximum number of pairs of source and victim.
const CAPACITY: usize = 8_192;

#[derive(Debug, Clone, Copy, Default)]
struct Walk {
    began: Timestamp,
    /// A bit for each user, by its hash.
    users: [u64; 2],
    /// The port of the last request, and how many in a row came from it.
    port: u16,
    same_port_requests: u8,
    /// The codes of the countries that the source has called; 0 is a free slot.
    countries: [u32; MAX_TRUNK_COUNTRIES],
}

impl Walk {
    /// Adds a user. Returns whether the bound is reached.
    fn add(&mut self, user: u32) -> bool {
        if let Some(word) = self.users.get_mut(user as usize / 64 % 2) {
            *word |= 1 << (user % 64);
        }
        self.users.iter().map(|word| word.count_ones()).sum::<u32>() >= BITS
    }
}

/// A source that has reached the bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Walked {
    /// Most of the users were requested from one port.
    pub(crate) is_from_one_port: bool,
}

pub(crate) struct Walks {
    table: Table<(Subject, Subject), Walk>,
}

impl Walks {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            table: Table::new(CAPACITY, key),
        }
    }

    /// Notes the victim's response that a user does not exist.
    pub(crate) fn record_unknown_user(
        &mut self,
        source: IpAddr,
        port: u16,
        victim: IpAddr,
        user: u32,
        now: Timestamp,
    ) -> Option<Walked> {
        let walk = self.entry_or_insert((source, victim), now)?;
        let is_reached = walk.add(user);
        walk.same_port_requests = if walk.port == port {
            walk.same_port_requests.saturating_add(1)
        } else {
            1
        };
        walk.port = port;
        is_reached.then_some(Walked {
            is_from_one_port: u32::from(walk.same_port_requests) >= BITS,
        })
    }

    /// Notes the victim's response that a number does not exist, with the number's country if it
    /// has one. Returns whether a trunk might still deliver such a call.
    pub(crate) fn record_unknown_number(
        &mut self,
        ends: AddressPair,
        number: u32,
        country: Option<u32>,
        now: Timestamp,
    ) -> bool {
        let Some(walk) = self.entry_or_insert(ends, now) else {
            return false;
        };
        if let Some(country) = country {
            let Some(slot) = walk
                .countries
                .iter_mut()
                .find(|known| [0, country].contains(*known))
            else {
                return false;
            };
            *slot = country;
        }
        !walk.add(number)
    }

    fn entry_or_insert(&mut self, ends: AddressPair, now: Timestamp) -> Option<&mut Walk> {
        let (source, victim) = ends;
        let walk = self
            .table
            .entry((Subject::of(source), Subject::of(victim)))?;
        if now.since(walk.began) >= WINDOW {
            *walk = Walk {
                began: now,
                ..Walk::default()
            };
        }
        Some(walk)
    }

    /// Forgets an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        let pairs: Vec<_> = self
            .table
            .keys()
            .filter(|(source, _)| *source == Subject::of(address))
            .collect();
        for pair in pairs {
            self.table.remove(&pair);
        }
    }

    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }
}
