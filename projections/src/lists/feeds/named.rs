//! Reads one feed and leaves out implausible entries.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use log_format::event::AddressList;
use log_format::time::Timestamp;
use thiserror::Error;

use crate::common::canonical_network;
use crate::lists::formats;
use crate::lists::formats::{AddressRange, End, Entry, Skip, Summary, Unreadable, Wanted};

/// The maximum number of single addresses per address family. The longest blocklists have a few
/// hundred thousand, and the kernel's set has space for this many.
pub const MAX_ADDRESSES: usize = 1_048_576;
/// The maximum number of networks. They go into an interval set, which gets slower with its size;
/// lists of networks have a few thousand.
pub const MAX_NETWORKS: usize = 16_384;
/// The shortest IPv4 prefix that a feed may list. Lists of hijacked networks have /11 and longer.
pub const SHORTEST_V4: u8 = 10;
/// The shortest IPv6 prefix that a feed may list. Registries assign /29 and longer even to abusers.
pub const SHORTEST_V6: u8 = 24;

/// One feed's networks may cover at most a 32nd of an address family; this is that fraction as a
/// shift. The largest lists of hijacked networks cover a 200th of IPv4, so more is a mistake or
/// sabotage.
const MAX_COVERAGE_SHIFT: u32 = 5;
/// The maximum number of networks before duplicates are removed: a range may become several
/// hundred.
const MAX_NETWORKS_BEFORE_DEDUP: usize = 1 << 20;

/// IPv4 addresses without an owner on the Internet: private, shared, special. Documentation
/// networks are not listed, because no traffic comes from them.
const RESERVED_V4: [([u8; 4], u8); 9] = [
    ([0, 0, 0, 0], 8),
    ([10, 0, 0, 0], 8),
    ([100, 64, 0, 0], 10),
    ([127, 0, 0, 0], 8),
    ([169, 254, 0, 0], 16),
    ([172, 16, 0, 0], 12),
    ([192, 168, 0, 0], 16),
    ([224, 0, 0, 0], 4),
    ([240, 0, 0, 0], 4),
];
/// All allocated IPv6 addresses.
const GLOBAL_V6: ([u16; 8], u8) = ([0x2000, 0, 0, 0, 0, 0, 0, 0], 3);

/// The entries of a feed, without overlaps: no network contains another entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeedEntries {
    /// The single IPv4 addresses, sorted.
    pub(super) v4: Vec<u32>,
    /// The single IPv6 addresses, sorted.
    pub(super) v6: Vec<u128>,
    /// The networks, sorted. Each has more than one address.
    pub(super) networks: Vec<IpNet>,
}

/// The result of reading a feed's file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Read {
    pub named: FeedEntries,
    /// The number of lines without a usable entry.
    pub left_out: usize,
}

/// Why a file is not accepted as a feed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum FeedFileError {
    /// The file is a list in a format that cannot be read.
    #[error(transparent)]
    Unreadable(Unreadable),
    /// The file is no list, but for example an error page or a login page.
    #[error("most of its lines contain no address; check the contents of the URL")]
    NoList,
    /// The file has no usable entry.
    #[error("it contains no address that can be blocked")]
    Empty,
    /// The file is longer than any real list.
    #[error("it has more than {MAX_ADDRESSES} addresses or {MAX_NETWORKS} networks")]
    TooLong,
    /// The file covers too much of the Internet.
    #[error("its networks cover more than a 32nd of all addresses; no real list does")]
    TooWide,
}

/// Reads a feed's file in any form that [`lists`] knows. Entries that must not be blocked are left
/// out; `spared` lists networks of this cluster.
pub fn read(file: &[u8], spared: &[IpNet]) -> Result<Read, FeedFileError> {
    let mut pages = Pages::default();
    pages.add(file, spared, Timestamp::ZERO)?;
    pages.finish()
}

/// The pages of a feed that have arrived. Most feeds have one.
#[derive(Debug, Default)]
pub struct Pages {
    named: FeedEntries,
    accepted_count: usize,
    /// The number of lines that were not understood.
    unparsed_count: usize,
    /// The number of entries that must not be blocked.
    refused: usize,
    /// The first line that was left out, and why.
    first_left_out: Option<String>,
}

impl Pages {
    /// Reads a page. Entries that ended before `now` are left out.
    pub fn add(
        &mut self,
        file: &[u8],
        spared: &[IpNet],
        now: Timestamp,
    ) -> Result<Summary, FeedFileError> {
        let wanted = Wanted {
            list: AddressList::Deny,
            set: None,
            is_plain: false,
        };
        let mut is_too_long = false;
        let summary = formats::read(file, wanted, &mut |line, found| {
            let FeedEntries { v4, v6, networks } = &self.named;
            is_too_long |= networks.len() > MAX_NETWORKS_BEFORE_DEDUP
                || v4.len() + v6.len() > MAX_NETWORKS_BEFORE_DEDUP * 4;
            match found {
                _ if is_too_long => {}
                Ok(entry) if has_ended(&entry, now) => self.leave_out(line, None, "it has ended"),
                Ok(entry) if is_plausible(entry.range, spared) => {
                    for network in entry.range.networks() {
                        self.named.push(network);
                    }
                    self.accepted_count += 1;
                }
                Ok(_) => self.leave_out(line, None, "it is too wide, private or never blocked"),
                // A provider's text may contain the API key, so none of it is kept.
                Err(skip @ Skip::NoAddress(_)) => {
                    self.leave_out(line, Some(&skip), "it has no address")
                }
                Err(skip) => self.leave_out(line, Some(&skip), &skip),
            }
        });
        match summary {
            _ if is_too_long => Err(FeedFileError::TooLong),
            Ok(summary) if summary.is_sentence => Err(FeedFileError::NoList),
            Err(Unreadable::Markup | Unreadable::Message | Unreadable::NoAddress(..)) => {
                Err(FeedFileError::NoList)
            }
            other => other.map_err(FeedFileError::Unreadable),
        }
    }

    /// The first line that was left out, and why.
    pub fn first_left_out(&self) -> Option<&str> {
        self.first_left_out.as_deref()
    }

    /// The entries of all pages, if they are a plausible list.
    pub fn finish(self) -> Result<Read, FeedFileError> {
        let Self {
            mut named,
            accepted_count: taken,
            unparsed_count: unread,
            refused,
            first_left_out: _,
        } = self;
        if taken + refused < unread {
            return Err(FeedFileError::NoList);
        }
        named.sort_and_remove_overlaps();
        if named.is_empty() {
            return Err(FeedFileError::Empty);
        }
        if named.v4.len().max(named.v6.len()) > MAX_ADDRESSES || named.networks.len() > MAX_NETWORKS
        {
            return Err(FeedFileError::TooLong);
        }
        if named.covers_too_much() {
            return Err(FeedFileError::TooWide);
        }
        Ok(Read {
            named,
            left_out: unread + refused,
        })
    }

    fn leave_out(&mut self, line: usize, skip: Option<&Skip>, reason: impl std::fmt::Display) {
        if skip.is_some_and(Skip::is_unread) {
            self.unparsed_count += 1;
        } else {
            self.refused += 1;
        }
        self.first_left_out
            .get_or_insert_with(|| format!("line {line}: {reason}"));
    }
}

fn has_ended(entry: &Entry<'_>, now: Timestamp) -> bool {
    !entry.is_end_assumed && matches!(entry.end, End::At(end) | End::Local(end) if end < now)
}

/// Whether a feed may block a range. A range is accepted or refused as a whole.
fn is_plausible(range: AddressRange, spared: &[IpNet]) -> bool {
    !range.is_wider_than(SHORTEST_V4, SHORTEST_V6)
        && range
            .networks()
            .all(|network| is_network_plausible(&network, spared))
}

fn is_network_plausible(network: &IpNet, spared: &[IpNet]) -> bool {
    let overlaps = |other: &IpNet| other.contains(network) || network.contains(other);
    let is_public = match network {
        IpNet::V4(network) => network.prefix_len() >= SHORTEST_V4 && !is_reserved(network),
        IpNet::V6(network) => {
            let (segments, length) = GLOBAL_V6;
            let global = Ipv6Net::new(Ipv6Addr::from(segments), length);
            network.prefix_len() >= SHORTEST_V6
                && global.is_ok_and(|global| global.contains(network))
        }
    };
    is_public && !spared.iter().any(overlaps)
}

fn is_reserved(network: &Ipv4Net) -> bool {
    RESERVED_V4.iter().any(|(octets, length)| {
        let reserved = Ipv4Net::new(Ipv4Addr::from(*octets), *length);
        reserved.is_ok_and(|reserved| reserved.contains(network) || network.contains(&reserved))
    })
}

impl FeedEntries {
    /// These networks, without those that a feed may not block.
    pub fn of(networks: impl Iterator<Item = IpNet>) -> Self {
        let mut entries = Self::default();
        networks
            .map(canonical_network)
            .filter(|network| is_network_plausible(network, &[]))
            .for_each(|network| entries.push(network));
        entries.sort_and_remove_overlaps();
        entries
    }

    /// The number of addresses and networks.
    pub fn len(&self) -> usize {
        let Self { v4, v6, networks } = self;
        v4.len() + v6.len() + networks.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The entry for an address, if there is one.
    pub fn entry_for(&self, address: IpAddr) -> Option<IpNet> {
        let address = address.to_canonical();
        let is_listed_singly = match address {
            IpAddr::V4(address) => self.v4.binary_search(&address.to_bits()).is_ok(),
            IpAddr::V6(address) => self.v6.binary_search(&address.to_bits()).is_ok(),
        };
        if is_listed_singly {
            return Some(IpNet::from(address));
        }
        self.before(&IpNet::from(address))
            .filter(|network| network.contains(&address))
    }

    /// The format in which hosts share feeds and in which this cluster publishes its own: one entry
    /// a line, in order. [`read`] reads it back unchanged.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        let Self { v4, v6, networks } = self;
        // Writing to a string cannot fail.
        let _ = v4
            .iter()
            .try_for_each(|address| writeln!(text, "{}", Ipv4Addr::from_bits(*address)));
        let _ = v6
            .iter()
            .try_for_each(|address| writeln!(text, "{}", Ipv6Addr::from_bits(*address)));
        let _ = networks
            .iter()
            .try_for_each(|network| writeln!(text, "{network}"));
        text
    }

    fn push(&mut self, network: IpNet) {
        match network {
            IpNet::V4(network) if network.prefix_len() == 32 => {
                self.v4.push(network.addr().to_bits())
            }
            IpNet::V6(network) if network.prefix_len() == 128 => {
                self.v6.push(network.addr().to_bits())
            }
            IpNet::V4(_) | IpNet::V6(_) => self.networks.push(network),
        }
    }

    /// Sorts all entries and removes overlaps.
    fn sort_and_remove_overlaps(&mut self) {
        self.networks.sort_unstable();
        let mut last: Option<IpNet> = None;
        self.networks.retain(|network| {
            let is_new = !last.is_some_and(|last| last.contains(network));
            if is_new {
                last = Some(*network);
            }
            is_new
        });
        let Self { v4, v6, networks } = self;
        v4.sort_unstable();
        v4.dedup();
        v6.sort_unstable();
        v6.dedup();
        let is_in_a_network = |address: IpAddr| {
            before(networks, &IpNet::from(address))
                .is_some_and(|network| network.contains(&address))
        };
        if !networks.is_empty() {
            v4.retain(|address| !is_in_a_network(Ipv4Addr::from_bits(*address).into()));
            v6.retain(|address| !is_in_a_network(Ipv6Addr::from_bits(*address).into()));
        }
    }

    fn before(&self, network: &IpNet) -> Option<IpNet> {
        before(&self.networks, network)
    }

    fn covers_too_much(&self) -> bool {
        let covered_addresses = |bits: u8, is_of_family: fn(&IpNet) -> bool| -> u128 {
            let of_family = self.networks.iter().filter(|network| is_of_family(network));
            of_family
                .map(|network| 1_u128 << bits.saturating_sub(network.prefix_len()).min(127))
                .sum()
        };
        let v4 = covered_addresses(32, |network| matches!(network, IpNet::V4(_)));
        let v6 = covered_addresses(128, |network| matches!(network, IpNet::V6(_)));
        // Only 2000::/3 of IPv6 is allocated, which has 2^125 addresses.
        v4 > (1_u128 << (32 - MAX_COVERAGE_SHIFT)) || v6 > (1_u128 << (125 - MAX_COVERAGE_SHIFT))
    }
}

/// The last network that does not begin after this one. Since networks do not overlap, no other one
/// can contain it.
fn before(networks: &[IpNet], network: &IpNet) -> Option<IpNet> {
    let next_index = networks.partition_point(|other| other <= network);
    networks.get(next_index.checked_sub(1)?).copied()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(file: &str) -> Result<(String, usize), FeedFileError> {
        read(file.as_bytes(), &["203.0.113.8/32".parse().unwrap()])
            .map(|read| (read.named.to_text(), read.left_out))
    }

    #[test]
    fn lists_of_every_format_are_stored_in_one_form() {
        let file = "\u{feff}# a comment\r\n; another\r\n\r\n198.51.100.7\r\n192.0.2.77/24 ; SBL1\n\
            \"198.51.100.9\",2026-01-02,\"x\"\n::ffff:198.51.100.7\n2001:DB8:0::1 # v6\n192.0.2.3\n198.51.100.8\t12\n2001:db8:1::/48";
        let named = "198.51.100.7\n198.51.100.8\n198.51.100.9\n2001:db8::1\n192.0.2.0/24\n2001:db8:1::/48\n";
        assert_eq!(text(file), Ok((named.to_owned(), 0)));
        assert_eq!(
            text(named),
            Ok((named.to_owned(), 0)),
            "the form itself is such a list"
        );
    }

    #[test]
    fn entries_that_must_not_be_blocked_are_left_out_and_counted() {
        let file = "0.0.0.0/0\n::/0\n10.0.0.0/8\n10.1.2.3\n192.168.0.0/16\n127.0.0.1\n224.0.0.0/3\n8.0.0.0/9\nfe80::1\nfd00::/8\n\
            2001::/16\n203.0.113.8\n203.0.113.0/24\nnonsense\n198.51.100.7\n";
        assert_eq!(text(file), Ok(("198.51.100.7\n".to_owned(), 14)));
    }

    #[test]
    fn ranges_are_accepted_whole_or_left_out_and_counted() {
        let file = "# start, end, netmask\n198.51.100.0\t198.51.100.255\t24\t117\n192.0.2.0 - 192.0.2.7 , 100 , Net\n\
            203.0.113.0 - 203.0.113.255 , 100 , with an address of this cluster\n\
            20.0.0.0 - 20.127.255.255 , 100 , wider than a network may be\n\
            21.0.0.0 - 21.95.255.255 , 100 , as wide in two pieces\n\
            9.255.255.0 - 10.0.0.255 , 100 , half private\n192.0.2.9 - 192.0.2.8\n";
        assert_eq!(
            text(file),
            Ok(("192.0.2.0/29\n198.51.100.0/24\n".to_owned(), 5))
        );
    }

    #[test]
    fn a_message_with_an_address_is_no_list() {
        for message in [
            "Too many requests from 198.51.100.7",
            "Access denied for 198.51.100.7",
            "{\"message\": \"slow down\", \"ip\": \"198.51.100.7\"}",
            "{\"error\": \"too many requests\", \"ip\": \"198.51.100.7\"}",
            "<html>\n<p>Your address: 198.51.100.7</p>",
        ] {
            assert_eq!(text(message), Err(FeedFileError::NoList), "{message}");
        }
        assert_eq!(
            text("{\"ipaddress\": [\"198.51.100.7\"]}"),
            Ok(("198.51.100.7\n".to_owned(), 0))
        );
        assert_eq!(
            text("create a hash:ip\nadd a 198.51.100.7"),
            Ok(("198.51.100.7\n".to_owned(), 0))
        );
    }

    #[test]
    fn an_entry_ends_only_by_a_named_column() {
        let left = |file: &str| {
            let mut pages = Pages::default();
            pages
                .add(
                    file.as_bytes(),
                    &[],
                    Timestamp::parse("2027-01-01T00:00:00Z").unwrap(),
                )
                .unwrap();
            pages.finish().unwrap().named.to_text()
        };
        let rows = "192.0.2.1,2026-01-01\n192.0.2.2,2028-01-01\n";
        assert_eq!(left(&format!("ip,expires\n{rows}")), "192.0.2.2\n");
        assert_eq!(left(rows), "192.0.2.1\n192.0.2.2\n");
    }

    #[test]
    fn files_that_are_no_lists_are_refused() {
        let page = "<!DOCTYPE html>\n<html><body>\n<h1>Sign in</h1>\n198.51.100.7\n</body></html>";
        assert_eq!(text(page), Err(FeedFileError::NoList));
        assert_eq!(text("# nobody today\n"), Err(FeedFileError::Empty));
        assert_eq!(text("0.0.0.0/0\n"), Err(FeedFileError::Empty));
        let many: String = (0..=MAX_NETWORKS)
            .map(|at| {
                format!(
                    "{}.{}.{}.0/25\n",
                    20 + at / 65_536,
                    at / 256 % 256,
                    at % 256
                )
            })
            .collect();
        assert_eq!(text(&many), Err(FeedFileError::TooLong));
    }

    #[test]
    fn a_feed_cannot_name_the_whole_internet_in_pieces() {
        let tens: String = (0..64_u16)
            .map(|at| format!("{}.{}.0.0/10\n", 20 + at / 4, at % 4 * 64))
            .collect();
        assert_eq!(text(&tens), Err(FeedFileError::TooWide));
        let of_v6: String = (0x2400..0x2404_u32)
            .flat_map(|one| (0..256).map(move |two| format!("{one:x}:{:x}00::/24\n", two)))
            .collect();
        assert!(text(&of_v6).is_ok());
    }

    #[test]
    fn an_address_is_found_with_its_feed_entry() {
        let named = read(
            b"192.0.2.0/24\n198.51.100.7\n2001:db8::/32\n2001:db9::1",
            &[],
        )
        .unwrap()
        .named;
        let naming = |address: &str| {
            named
                .entry_for(address.parse().unwrap())
                .map(|network| network.to_string())
        };
        assert_eq!(naming("192.0.2.255"), Some("192.0.2.0/24".to_owned()));
        assert_eq!(
            naming("::ffff:198.51.100.7"),
            Some("198.51.100.7/32".to_owned())
        );
        assert_eq!(naming("2001:db8:ffff::"), Some("2001:db8::/32".to_owned()));
        assert_eq!(naming("2001:db9::1"), Some("2001:db9::1/128".to_owned()));
        assert_eq!(
            (
                naming("192.0.3.0"),
                naming("191.0.0.1"),
                naming("2001:db9::2")
            ),
            (None, None, None)
        );
    }

    proptest! {
        #[test]
        fn whatever_comes_is_read_or_refused_and_read_again_the_same(file in prop::collection::vec(any::<u8>(), 0..400)) {
            if let Ok(Read { named, .. }) = read(&file, &[]) {
                prop_assert_eq!(read(named.to_text().as_bytes(), &[]), Ok(Read { named, left_out: 0 }));
            }
        }

        #[test]
        fn nothing_is_named_twice(networks in prop::collection::vec((any::<u8>(), 24..=32_u8), 1..40)) {
            let file: String = networks.iter().map(|(last, length)| format!("198.51.100.{last}/{length}\n")).collect();
            let named = read(file.as_bytes(), &[]).unwrap().named;
            prop_assert_eq!(read(named.to_text().as_bytes(), &[]).unwrap().named, named.clone());
            for last in 0..=255_u8 {
                let address = IpAddr::from([198, 51, 100, last]);
                let is_named = networks.iter().any(|(last, length)| {
                    IpNet::new([198, 51, 100, *last].into(), *length).unwrap().contains(&address)
                });
                prop_assert_eq!(named.entry_for(address).is_some(), is_named);
                let IpAddr::V4(v4) = address else { unreachable!() };
                let times = named.networks.iter().filter(|network| network.contains(&address)).count()
                    + named.v4.iter().filter(|held| **held == v4.to_bits()).count();
                prop_assert_eq!(times, usize::from(is_named));
            }
        }
    }
}
