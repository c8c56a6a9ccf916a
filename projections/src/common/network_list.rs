//! A list of networks with longest-prefix lookup. Entries may have an end, after which they are no
//! longer found.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Bound;

use ipnet::IpNet;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The data of a list entry.
pub(crate) trait Listed {
    /// When the entry expires; `None` if it stays until an administrator removes it.
    fn until(&self) -> Option<Timestamp>;

    /// Whether the entry is in force.
    fn is_in_force(&self, now: Timestamp) -> bool {
        self.until().is_none_or(|until| now < until)
    }
}

/// Networks in canonical form, each with its data. A lookup checks each prefix length in use, so
/// its cost does not grow with the number of networks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct NetworkList<T> {
    entries: BTreeMap<IpNet, T>,
    /// This field and the following ones are derived from `entries`: their ends, and the number of
    /// networks by prefix length.
    ends: BTreeSet<(Timestamp, IpNet)>,
    v4_lengths: BTreeMap<u8, usize>,
    v6_lengths: BTreeMap<u8, usize>,
}

impl<T: Listed> NetworkList<T> {
    pub(crate) fn new() -> Self {
        Self {
            entries: BTreeMap::new(),
            ends: BTreeSet::new(),
            v4_lengths: BTreeMap::new(),
            v6_lengths: BTreeMap::new(),
        }
    }

    /// Number of entries; one that has ended counts until its end is in the log.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn get(&self, network: &IpNet, now: Timestamp) -> Option<&T> {
        self.entries
            .get(network)
            .filter(|value| value.is_in_force(now))
    }

    /// Whether the network has an entry, even an ended one.
    pub(crate) fn has_entry(&self, network: &IpNet) -> bool {
        self.entries.contains_key(network)
    }

    pub(crate) fn iter(&self, now: Timestamp) -> impl Iterator<Item = (IpNet, &T)> {
        self.entries_after(None, now)
    }

    /// Networks after this one, in order.
    pub(crate) fn entries_after(
        &self,
        network: Option<IpNet>,
        now: Timestamp,
    ) -> impl Iterator<Item = (IpNet, &T)> {
        let first = network.map_or(Bound::Unbounded, Bound::Excluded);
        let following = self.entries.range((first, Bound::Unbounded));
        following
            .filter(move |(_, value)| value.is_in_force(now))
            .map(|(network, value)| (*network, value))
    }

    /// The data of all entries. The caller must not change their expiry.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.entries.values_mut()
    }

    /// Networks whose entry has ended, the earliest end first.
    pub(crate) fn ended(&self, now: Timestamp) -> impl Iterator<Item = IpNet> {
        self.ends
            .iter()
            .take_while(move |(until, _)| *until <= now)
            .map(|(_, network)| *network)
    }

    /// When the next entry ends.
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        self.ends.first().map(|(until, _)| *until)
    }

    /// Adds an entry, or replaces it.
    pub(crate) fn insert(&mut self, network: IpNet, value: T) {
        self.remove(&network);
        self.ends
            .extend(value.until().map(|until| (until, network)));
        self.entries.insert(network, value);
        *self
            .lengths_mut(&network)
            .entry(network.prefix_len())
            .or_default() += 1;
    }

    pub(crate) fn remove(&mut self, network: &IpNet) -> Option<T> {
        let value = self.entries.remove(network)?;
        if let Some(until) = value.until() {
            self.ends.remove(&(until, *network));
        }
        let length = network.prefix_len();
        let lengths = self.lengths_mut(network);
        match lengths.get_mut(&length) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => drop(lengths.remove(&length)),
        }
        Some(value)
    }

    /// The entries that contain `address`, longest prefix first.
    pub(crate) fn covering(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = (IpNet, &T)> {
        let lengths = match address {
            IpAddr::V4(_) => &self.v4_lengths,
            IpAddr::V6(_) => &self.v6_lengths,
        };
        lengths.keys().rev().filter_map(move |length| {
            let network = IpNet::new(address, *length).ok()?.trunc();
            self.get(&network, now).map(|value| (network, value))
        })
    }

    /// The entries within `network`, itself included.
    pub(crate) fn within(
        &self,
        network: &IpNet,
        now: Timestamp,
    ) -> impl Iterator<Item = (IpNet, &T)> {
        let outer = *network;
        self.entries
            .range(outer..)
            .take_while(move |(inner, _)| inner.network() <= outer.broadcast())
            .filter(move |(inner, value)| outer.contains(*inner) && value.is_in_force(now))
            .map(|(inner, value)| (*inner, value))
    }

    fn lengths_mut(&mut self, network: &IpNet) -> &mut BTreeMap<u8, usize> {
        match network {
            IpNet::V4(_) => &mut self.v4_lengths,
            IpNet::V6(_) => &mut self.v6_lengths,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Listed for Option<Timestamp> {
        fn until(&self) -> Option<Timestamp> {
            *self
        }
    }

    const NOW: Timestamp = Timestamp::from_seconds(10);

    #[test]
    fn ended_entries_are_not_found() {
        let mut list = NetworkList::new();
        let wide: IpNet = "10.0.0.0/8".parse().unwrap();
        let narrow: IpNet = "10.1.2.3/32".parse().unwrap();
        list.insert(wide, None);
        list.insert(narrow, Some(Timestamp::from_seconds(9)));
        list.insert(narrow, Some(NOW));
        for (now, found) in [
            (Timestamp::from_seconds(9), vec![narrow, wide]),
            (NOW, vec![wide]),
        ] {
            assert_eq!(
                list.covering(narrow.addr(), now)
                    .map(|(network, _)| network)
                    .collect::<Vec<_>>(),
                found
            );
            assert_eq!(list.iter(now).count(), found.len());
            assert_eq!(list.within(&wide, now).count(), found.len());
            assert_eq!(list.get(&narrow, now).is_some(), found.contains(&narrow));
        }
        assert_eq!(
            (list.next_end(), list.ended(NOW).collect::<Vec<_>>()),
            (Some(NOW), vec![narrow])
        );
        list.remove(&narrow);
        assert_eq!((list.next_end(), list.len()), (None, 1));
    }

    #[test]
    fn the_longest_prefix_comes_first() {
        let mut list = NetworkList::new();
        for text in ["10.0.0.0/8", "10.1.0.0/16", "10.1.2.3/32", "2001:db8::/32"] {
            list.insert(text.parse().unwrap(), None);
        }
        let found = |list: &NetworkList<Option<Timestamp>>, text: &str| -> Vec<String> {
            list.covering(text.parse().unwrap(), NOW)
                .map(|(network, _)| network.to_string())
                .collect()
        };
        assert_eq!(
            found(&list, "10.1.2.3"),
            ["10.1.2.3/32", "10.1.0.0/16", "10.0.0.0/8"]
        );
        assert_eq!(found(&list, "2001:db8::5"), ["2001:db8::/32"]);
        assert!(found(&list, "192.0.2.1").is_empty());
        list.remove(&"10.1.0.0/16".parse().unwrap());
        assert_eq!(found(&list, "10.1.2.3"), ["10.1.2.3/32", "10.0.0.0/8"]);
    }
}
