//! Limits connections that are not authenticated yet. Members' addresses have slots of their own,
//! and each other source has a limited share of the rest.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The limit for connections from members' addresses, far more than a cluster opens at once.
const MAX_MEMBERS: usize = 64;
/// The limit for connections from all other addresses.
const MAX_NON_MEMBERS: usize = 64;
/// The limit for connections from one source. It is enough for several joining hosts behind one
/// address, and is an eighth of [`MAX_NON_MEMBERS`].
const MAX_PER_SOURCE: usize = 8;
/// The prefix length of one IPv6 source. A subscriber usually has a whole /64.
const SOURCE_BITS: u32 = 64;

/// Whether a connection comes from a member's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Member,
    Elsewhere,
}

/// The slots for unauthenticated connections.
#[derive(Clone)]
pub(super) struct Slots {
    members: Arc<Semaphore>,
    non_members: Arc<Semaphore>,
    /// Number of connections of each source, never zero.
    sources: Arc<Mutex<BTreeMap<IpAddr, usize>>>,
}

/// The permit for one connection. Dropping it frees the slot.
pub(super) struct Slot {
    _permit: OwnedSemaphorePermit,
    _counted: Option<Counted>,
}

struct Counted {
    source: IpAddr,
    sources: Arc<Mutex<BTreeMap<IpAddr, usize>>>,
}

impl Slots {
    pub(super) fn new() -> Self {
        Self {
            members: Arc::new(Semaphore::new(MAX_MEMBERS)),
            non_members: Arc::new(Semaphore::new(MAX_NON_MEMBERS)),
            sources: Arc::default(),
        }
    }

    /// Takes a slot for a connection from this address, if one is free.
    pub(super) fn take(&self, address: IpAddr, origin: Origin) -> Option<Slot> {
        match origin {
            Origin::Member => {
                let permit = Arc::clone(&self.members).try_acquire_owned().ok()?;
                Some(Slot {
                    _permit: permit,
                    _counted: None,
                })
            }
            Origin::Elsewhere => {
                let counted = self.try_count_source(source_of(address))?;
                let permit = Arc::clone(&self.non_members).try_acquire_owned().ok()?;
                Some(Slot {
                    _permit: permit,
                    _counted: Some(counted),
                })
            }
        }
    }

    fn try_count_source(&self, source: IpAddr) -> Option<Counted> {
        // The map is consistent between any two statements, so a panic elsewhere does not affect
        // it.
        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        let count = sources.get(&source).copied().unwrap_or_default();
        if count >= MAX_PER_SOURCE {
            return None;
        }
        sources.insert(source, count + 1);
        Some(Counted {
            source,
            sources: Arc::clone(&self.sources),
        })
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        let count = sources.get(&self.source).copied().unwrap_or_default();
        match count.saturating_sub(1) {
            0 => drop(sources.remove(&self.source)),
            remaining => drop(sources.insert(self.source, remaining)),
        }
    }
}

fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => {
            let mask = u128::MAX << (Ipv6Addr::BITS - SOURCE_BITS);
            IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & mask))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn each_source_has_a_limited_share_of_slots() {
        let slots = Slots::new();
        let take = |text| slots.take(address(text), Origin::Elsewhere);
        for (one, same, other) in [
            ("192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2"),
            ("2001:db8::1", "2001:db8::ffff:1", "2001:db8:0:1::1"),
        ] {
            let mut taken: Vec<_> = (0..MAX_PER_SOURCE).map(|_| take(one).unwrap()).collect();
            assert!(take(same).is_none());
            assert!(take(other).is_some());
            taken.pop();
            assert!(take(same).is_some());
        }
        assert!(slots.sources.lock().unwrap().is_empty());
    }

    #[test]
    fn non_members_cannot_take_the_members_slots() {
        let slots = Slots::new();
        let all = (0..u8::MAX).map(|last| IpAddr::from([198, 51, 100, last]));
        let taken: Vec<_> = all
            .filter_map(|source| slots.take(source, Origin::Elsewhere))
            .collect();
        assert_eq!(taken.len(), MAX_NON_MEMBERS);
        let member = address("192.0.2.1");
        assert!(slots.take(member, Origin::Elsewhere).is_none());
        let members: Vec<_> = (0..=MAX_MEMBERS)
            .filter_map(|_| slots.take(member, Origin::Member))
            .collect();
        assert_eq!(members.len(), MAX_MEMBERS);
    }
}
