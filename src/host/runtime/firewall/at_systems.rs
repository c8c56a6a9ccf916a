//! The blocks that apply to a single telephone system: those from the log, and the provisional ones
//! from this host's sensors. Where both exist, the kernel gets the later expiry and spares the
//! phones of both.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use actuators::firewall::Change;
use log_format::event::PhonesSpared;
use log_format::time::Timestamp;
use projections::protection::MAX_SPARED;
use projections::protection::firewall::{AtSystem, Sparing, SystemBlocks};

use super::provisional::{KERNEL_TIMEOUT, LONGEST_VERDICT};

/// The most provisional blocks at systems. Together they spare at most [`MAX_SPARED`] phones.
const MAX_PROVISIONAL: usize = 4_096;

/// The blocks at single telephone systems, each with its expiry and the phones that it spares.
#[derive(Default)]
pub(super) struct BlocksAtSystems {
    decided: SystemBlocks,
    provisional: SystemBlocks,
}

impl BlocksAtSystems {
    /// Blocks a source at a system until the log has decided, and returns the changes for the
    /// kernel. If sparing all its phones would exceed the limit, nothing is blocked.
    pub(super) fn block(&mut self, key: AtSystem, sparing: Sparing, now: Timestamp) -> Vec<Change> {
        self.provisional.retain(|_, block| now < block.until);
        let spared: usize = self
            .provisional
            .values()
            .map(|block| block.phones.len())
            .sum();
        if self.provisional.len() >= MAX_PROVISIONAL || spared + sparing.phones.len() > MAX_SPARED {
            return Vec::new();
        }
        let until = sparing.until.min(now.after(LONGEST_VERDICT));
        self.edit_block(key, now, |blocks| {
            drop(blocks.provisional.insert(key, Sparing { until, ..sparing }))
        })
    }

    /// Replaces the log's decisions about a source, and returns what that changes in the kernel.
    pub(super) fn replace_decisions(
        &mut self,
        source: IpAddr,
        decided: &SystemBlocks,
        now: Timestamp,
    ) -> Vec<Change> {
        let keys = BTreeSet::from_iter(
            keys_of_source(&self.decided, source).chain(decided.keys().copied()),
        );
        let changes = keys.into_iter().flat_map(|key| {
            self.edit_block(key, now, |blocks| match decided.get(&key) {
                Some(sparing) => drop(blocks.decided.insert(key, sparing.clone())),
                None => drop(blocks.decided.remove(&key)),
            })
        });
        changes.collect()
    }

    /// Replaces all decisions of the log, before a convergence.
    pub(super) fn replace_all_decisions(&mut self, decided: &BTreeMap<IpAddr, SystemBlocks>) {
        self.decided = decided
            .values()
            .flatten()
            .map(|(at, sparing)| (*at, sparing.clone()))
            .collect();
    }

    /// Ends the provisional blocks of an address, and returns what that changes in the kernel.
    pub(super) fn lift(&mut self, address: IpAddr, now: Timestamp) -> Vec<Change> {
        let around_phones = keys_of_source(&self.provisional, PhonesSpared::source_of(address))
            .filter(|key| key.port.is_none());
        let lifted =
            BTreeSet::from_iter(keys_of_source(&self.provisional, address).chain(around_phones));
        let changes = lifted.into_iter().flat_map(|key| {
            self.edit_block(key, now, |blocks| drop(blocks.provisional.remove(&key)))
        });
        changes.collect()
    }

    /// Ends all provisional blocks.
    pub(super) fn clear(&mut self) {
        self.provisional.clear();
    }

    /// Returns the blocks that the kernel should have. This renews the provisional blocks.
    pub(super) fn desired(&self, now: Timestamp) -> SystemBlocks {
        let keys = self.decided.keys().chain(self.provisional.keys());
        keys.filter_map(|key| Some((*key, self.merged_block(*key, now)?)))
            .collect()
    }

    fn merged_block(&self, key: AtSystem, now: Timestamp) -> Option<Sparing> {
        let is_live = |block: &&Sparing| now < block.until;
        let [decided, provisional] =
            [&self.decided, &self.provisional].map(|blocks| blocks.get(&key).filter(is_live));
        let renewed = provisional.map(|block| block.until.min(now.after(KERNEL_TIMEOUT)));
        let until = decided.map(|block| block.until).max(renewed)?;
        let phones: BTreeSet<SocketAddr> = decided
            .into_iter()
            .chain(provisional)
            .flat_map(|block| &block.phones)
            .copied()
            .collect();
        Some(Sparing {
            until,
            phones: Vec::from_iter(phones),
        })
    }

    /// Changes one block, and returns the kernel's changes for that.
    fn edit_block(
        &mut self,
        key: AtSystem,
        now: Timestamp,
        edit: impl FnOnce(&mut Self),
    ) -> Vec<Change> {
        let before = self.merged_block(key, now);
        edit(self);
        let after = self.merged_block(key, now);
        if before == after {
            return Vec::new();
        }
        let system = key.system;
        let spared_phones = after.as_ref().map_or(&[][..], |block| &block.phones);
        let no_longer_spared = before
            .iter()
            .flat_map(|block| &block.phones)
            .filter(|phone| spared_phones.binary_search(phone).is_err());
        let mut changes =
            Vec::from_iter(no_longer_spared.map(|&phone| Change::EndSparing { phone, system }));
        match after.as_ref().map(|block| block.until.since(now)) {
            Some(duration) => {
                changes.extend(spared_phones.iter().map(|&phone| Change::Spare {
                    phone,
                    system,
                    lasts: duration,
                }));
                changes.push(Change::BlockAtSystem {
                    at: key,
                    lasts: duration,
                });
            }
            None => changes.push(Change::UnblockAtSystem(key)),
        }
        changes
    }
}

fn keys_of_source(blocks: &SystemBlocks, source: IpAddr) -> impl Iterator<Item = AtSystem> {
    let lowest = AtSystem {
        source,
        system: Ipv4Addr::UNSPECIFIED.into(),
        port: None,
    };
    blocks
        .range(lowest..)
        .map(|(at, _)| *at)
        .take_while(move |at| at.source == source)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW: Timestamp = Timestamp::from_seconds(1_000);
    const LASTS: Duration = Duration::from_secs(300);
    const AT: AtSystem = AtSystem {
        source: IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)),
        system: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)),
        port: None,
    };

    fn sparing(ports: impl IntoIterator<Item = u16>) -> Sparing {
        let phones = ports
            .into_iter()
            .map(|port| SocketAddr::new(AT.source, port))
            .collect();
        Sparing {
            until: NOW.after(LASTS),
            phones,
        }
    }

    #[test]
    fn the_phones_of_both_lists_are_spared_for_as_long_as_the_block_lasts() {
        let mut blocks = BlocksAtSystems::default();
        let system = AT.system;
        let phone = |port| SocketAddr::new(AT.source, port);
        let spare = |port, lasts| Change::Spare {
            phone: phone(port),
            system,
            lasts,
        };
        let end = |port| Change::EndSparing {
            phone: phone(port),
            system,
        };
        let block = |lasts| Change::BlockAtSystem { at: AT, lasts };
        assert_eq!(
            blocks.block(AT, sparing([1]), NOW),
            [spare(1, KERNEL_TIMEOUT), block(KERNEL_TIMEOUT)]
        );

        let decided = SystemBlocks::from([(AT, sparing([2]))]);
        assert_eq!(
            blocks.replace_decisions(AT.source, &decided, NOW),
            [spare(1, LASTS), spare(2, LASTS), block(LASTS)]
        );
        assert_eq!(blocks.replace_decisions(AT.source, &decided, NOW), []);
        assert_eq!(
            blocks.desired(NOW),
            SystemBlocks::from([(AT, sparing([1, 2]))])
        );
        assert_eq!(
            blocks.lift(AT.source, NOW),
            [end(1), spare(2, LASTS), block(LASTS)]
        );
        assert_eq!(
            blocks.replace_decisions(AT.source, &SystemBlocks::new(), NOW),
            [end(2), Change::UnblockAtSystem(AT)]
        );
        assert!(blocks.desired(NOW).is_empty());
    }

    #[test]
    fn without_room_for_all_its_phones_nothing_is_blocked() {
        let mut blocks = BlocksAtSystems::default();
        assert!(!blocks.block(AT, sparing(1..=u16::MAX), NOW).is_empty());
        let other = AtSystem {
            system: [10, 0, 0, 2].into(),
            ..AT
        };
        assert_eq!(blocks.block(other, sparing([1, 2]), NOW), []);
    }
}
