//! Limits connections by source and streams by owner, so that no client can take them all.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, PoisonError};

/// Bits of an IPv6 address that one subscriber controls.
const IPV6_SUBSCRIBER_BITS: u32 = 64;

/// One source: an IPv4 address, or the /64 of an IPv6 address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourcePrefix(IpAddr);

impl SourcePrefix {
    pub(crate) fn of(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self(IpAddr::V4(address)),
            IpAddr::V6(address) => {
                let mask = u128::MAX << (128 - IPV6_SUBSCRIBER_BITS);
                Self(IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & mask)))
            }
        }
    }
}

/// Counts the slots that each owner has taken. Owners without a slot are not kept.
#[derive(Debug)]
pub struct OwnerSlots<K: Ord> {
    taken: Arc<Mutex<BTreeMap<K, usize>>>,
}

/// One slot, which is released when dropped.
#[derive(Debug)]
pub struct OwnerSlot<K: Ord> {
    taken: Arc<Mutex<BTreeMap<K, usize>>>,
    owner: K,
}

impl<K: Ord> Default for OwnerSlots<K> {
    fn default() -> Self {
        Self {
            taken: Arc::default(),
        }
    }
}

impl<K: Ord + Clone> OwnerSlots<K> {
    /// Takes a slot; `None` if the owner has `limit` already.
    pub fn try_acquire(&self, owner: K, limit: usize) -> Option<OwnerSlot<K>> {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let count = taken.get(&owner).copied().unwrap_or_default();
        if limit <= count {
            return None;
        }
        taken.insert(owner.clone(), count + 1);
        Some(OwnerSlot {
            taken: Arc::clone(&self.taken),
            owner,
        })
    }

    /// Takes one of `total` slots for the owner in `owners` that has the fewest. An owner gets up
    /// to `limit`, and only while it has fewer than are free, so that busy owners leave some to
    /// others.
    pub fn try_acquire_fair_share(
        &self,
        owners: &[K],
        limit: usize,
        total: usize,
    ) -> Option<OwnerSlot<K>> {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let free = total.saturating_sub(taken.values().sum());
        let counts = owners
            .iter()
            .map(|owner| (taken.get(owner).copied().unwrap_or_default(), owner));
        let (count, owner) = counts.min().filter(|(count, _)| *count < limit.min(free))?;
        taken.insert(owner.clone(), count + 1);
        Some(OwnerSlot {
            taken: Arc::clone(&self.taken),
            owner: owner.clone(),
        })
    }
}

impl<K: Ord> Drop for OwnerSlot<K> {
    fn drop(&mut self) {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = taken.get_mut(&self.owner) {
            *count = count.saturating_sub(1);
            if *count == 0 {
                taken.remove(&self.owner);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_place_is_free_again() {
        let slots = OwnerSlots::default();
        let address = SourcePrefix::of(IpAddr::from([198, 51, 100, 1]));
        let first = slots.try_acquire(address, 2);
        let second = slots.try_acquire(address, 2);
        assert!(first.is_some() && second.is_some());
        assert!(slots.try_acquire(address, 2).is_none());
        assert!(
            slots
                .try_acquire(SourcePrefix::of(IpAddr::from([198, 51, 100, 2])), 2)
                .is_some()
        );
        drop(first);
        assert!(slots.try_acquire(address, 2).is_some());
        drop(second);
        assert!(
            slots.taken.lock().unwrap().is_empty(),
            "sources without a place are not kept"
        );
    }

    #[test]
    fn an_ipv4_address_written_as_ipv6_is_the_same_source() {
        let v4 = IpAddr::from([198, 51, 100, 1]);
        let mapped = IpAddr::from([0, 0, 0, 0, 0, 0xffff, 0xc633, 0x6401]);
        assert_eq!(SourcePrefix::of(v4), SourcePrefix::of(mapped));
    }
}
