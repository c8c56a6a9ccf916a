//! Countries of addresses, from a database in MaxMind's format by DB-IP or MaxMind.
//!
//! The file comes from outside. It is read once, into a smaller form, so that later changes to the
//! file have no effect. A database is accepted only if it knows the countries of some well-known
//! addresses.

mod borders;
pub(crate) mod sample;
mod tree;
mod trial;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use log_format::event::Country;
use log_format::time::Timestamp;
use maxminddb::{MaxMindDbError, PathElement, Reader};
use thiserror::Error;

use self::borders::Borders;
use self::tree::{Endless, Subtree, Tree};
pub use self::trial::Unsuitable;

/// Maximum size of a database. A country database has about eight million bytes.
pub const MAX_COUNTRIES_BYTES: usize = 64 * 1024 * 1024;

/// Addresses on all continents that have belonged to the same large networks for decades.
const WELL_KNOWN: [Ipv4Addr; 8] = [
    Ipv4Addr::new(8, 8, 8, 8),
    Ipv4Addr::new(17, 0, 0, 1),
    Ipv4Addr::new(41, 0, 0, 1),
    Ipv4Addr::new(53, 0, 0, 1),
    Ipv4Addr::new(133, 1, 0, 1),
    Ipv4Addr::new(139, 130, 4, 5),
    Ipv4Addr::new(193, 0, 0, 1),
    Ipv4Addr::new(200, 160, 0, 1),
];

/// Maximum number of IPv6 networks that stand for all of IPv4. Databases have up to four.
const MAX_ALIASES: usize = 16;

/// An accepted database.
pub struct Countries {
    v4: Borders,
    v6: Borders,
    /// IPv6 networks whose next 32 bits are an IPv4 address, such as those of 6to4: the first
    /// address of each, and the number of its host bits.
    ipv4_aliases: Vec<(u128, u32)>,
    built_at: Timestamp,
}

/// Ranges of addresses with both ends included, in order. They neither overlap nor touch.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Networks {
    pub v4: Vec<RangeInclusive<Ipv4Addr>>,
    /// IPv6 ranges, without IPv4-mapped addresses.
    pub v6: Vec<RangeInclusive<Ipv6Addr>>,
}

/// Why a database was rejected.
#[derive(Debug, Error)]
pub enum CountriesError {
    /// The file is too large for a country database.
    #[error("it has {size} bytes; a country database has at most {MAX_COUNTRIES_BYTES}")]
    TooLarge { size: usize },
    /// The file cannot be read.
    #[error("it is damaged or not in MaxMind's format (.mmdb)")]
    Unreadable(#[source] MaxMindDbError),
    /// The file's search tree has loops.
    #[error("it is damaged: its search tree has loops")]
    Endless,
    /// The file has no countries, or is nearly empty.
    #[error("it has a country for only {known} of {} well-known addresses; use a country database, such as DB-IP's", WELL_KNOWN.len())]
    NoCountries {
        /// The number of well-known addresses that have a country.
        known: usize,
    },
}

impl Countries {
    /// Reads a database from the bytes of its file.
    pub fn read(bytes: &[u8]) -> Result<Self, CountriesError> {
        let size = bytes.len();
        if size > MAX_COUNTRIES_BYTES {
            return Err(CountriesError::TooLarge { size });
        }
        let reader = Reader::from_source(bytes).map_err(CountriesError::Unreadable)?;
        let known = WELL_KNOWN
            .iter()
            .filter(|address| look_up(&reader, (**address).into()).is_some())
            .count();
        if known <= WELL_KNOWN.len() / 2 {
            return Err(CountriesError::NoCountries { known });
        }
        Self::from_search_tree(&reader, bytes).map_err(|Endless| CountriesError::Endless)
    }

    /// Walks the file's tree, and keeps only the addresses at which the country changes.
    fn from_search_tree(reader: &Reader<&[u8]>, bytes: &[u8]) -> Result<Self, Endless> {
        let metadata = reader.metadata();
        let nodes = metadata.node_count;
        let record_bits = metadata.record_size;
        let tree = Tree {
            bytes,
            node_count: nodes,
            record_bits,
            has_v6: metadata.ip_version == 6,
        };
        // Countries are cached by record: a few hundred serve hundreds of thousands of networks.
        let mut country_by_record = BTreeMap::new();
        let mut country = |record, address| {
            *country_by_record
                .entry(record)
                .or_insert_with(|| look_up(reader, address))
        };
        let [mut v4, mut v6] = [bytes.len() / 4; 2].map(Borders::with_capacity);
        let mut aliases = Vec::new();
        tree.walk_v4(|Subtree { record, first, .. }| {
            v4.push(first, country(record, ipv4(first).into()))
        })?;
        tree.walk_v6(
            |Subtree {
                 record,
                 first,
                 host_bits,
             }| {
                let is_alias = record < nodes;
                if is_alias && host_bits >= u32::BITS && aliases.len() < MAX_ALIASES {
                    aliases.push((first, host_bits));
                }
                v6.push(
                    first,
                    if is_alias {
                        None
                    } else {
                        country(record, Ipv6Addr::from_bits(first).into())
                    },
                );
            },
        )?;
        Ok(Self {
            v4,
            v6,
            ipv4_aliases: aliases,
            built_at: Timestamp::from_seconds(metadata.build_epoch),
        })
    }

    /// The country of an address; `None` if it is unknown, as for private addresses.
    pub fn of(&self, address: IpAddr) -> Option<Country> {
        // Not every database lists IPv4-mapped IPv6 addresses.
        let bits = match address.to_canonical() {
            IpAddr::V4(address) => return self.v4.country_of(address.to_bits().into()),
            IpAddr::V6(address) => address.to_bits(),
        };
        let embedded_v4 = |(first, host_bits): &(u128, u32)| {
            u32::try_from((bits ^ first) >> (host_bits - u32::BITS)).ok()
        };
        match self.ipv4_aliases.iter().find_map(embedded_v4) {
            Some(embedded_v4) => self.v4.country_of(embedded_v4.into()),
            None => self.v6.country_of(bits),
        }
    }

    /// All networks whose country is wanted.
    pub fn networks(&self, wanted: impl Fn(Country) -> bool) -> Networks {
        let v4 = self.v4.wanted_ranges(u32::MAX.into(), &wanted);
        let v6 = self.v6.wanted_ranges(u128::MAX, &wanted);
        let ipv6 = Ipv6Addr::from_bits;
        Networks {
            v4: v4
                .into_iter()
                .map(|(first, last)| ipv4(first)..=ipv4(last))
                .collect(),
            v6: v6
                .into_iter()
                .map(|(first, last)| ipv6(first)..=ipv6(last))
                .collect(),
        }
    }

    /// When the database was built.
    pub const fn built_at(&self) -> Timestamp {
        self.built_at
    }
}

/// Looks up the country of an address in the file itself.
fn look_up(reader: &Reader<&[u8]>, address: IpAddr) -> Option<Country> {
    let found = reader.lookup(address).ok()?;
    let read = |path: &[PathElement<'_>]| {
        let code: Option<&str> = found.decode_path(path).ok().flatten();
        code.and_then(Country::read)
    };
    // DB-IP's free file is flat; MaxMind's is nested.
    read(&[PathElement::Key("country_code")])
        .or_else(|| read(&[PathElement::Key("country"), PathElement::Key("iso_code")]))
}

fn ipv4(number: u128) -> Ipv4Addr {
    Ipv4Addr::from_bits(u32::try_from(number).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// This function and the next two encode a string, a two-byte number and a map in MaxMind's
    /// format.
    fn text(text: &str) -> Vec<u8> {
        [&[0x40 | text.len() as u8], text.as_bytes()].concat()
    }

    fn number(number: u16) -> Vec<u8> {
        [&[0xa2][..], &number.to_be_bytes()].concat()
    }

    fn map(pairs: &[(&str, Vec<u8>)]) -> Vec<u8> {
        let pairs_written = pairs
            .iter()
            .flat_map(|(name, value)| [text(name), value.clone()].concat());
        std::iter::once(0xe0 | pairs.len() as u8)
            .chain(pairs_written)
            .collect()
    }

    /// An IPv4 database with one country for the lower half of all addresses and one for the upper
    /// half.
    fn database(lower: &[u8], upper: &[u8]) -> Vec<u8> {
        let data = [lower, upper].concat();
        // The tree has one node. A record beyond the nodes is an offset in the data, plus 16.
        let record = |index: usize| (1 + 16 + index as u32).to_be_bytes()[1..].to_vec();
        let tree = [record(0), record(lower.len())].concat();
        let metadata = map(&[
            ("node_count", vec![0xc1, 1]),
            ("record_size", number(24)),
            ("ip_version", number(4)),
            ("database_type", text("country")),
            ("languages", vec![0x00, 0x04]),
            ("binary_format_major_version", number(2)),
            ("binary_format_minor_version", number(0)),
            ("build_epoch", vec![0x02, 0x02, 0x10, 0x00]),
            ("description", vec![0xe0]),
        ]);
        [
            &tree[..],
            &[0; 16],
            &data,
            b"\xab\xcd\xefMaxMind.com",
            &metadata,
        ]
        .concat()
    }

    fn flat(code: &str) -> Vec<u8> {
        map(&[("country_code", text(code))])
    }

    fn nested(code: &str) -> Vec<u8> {
        map(&[("country", map(&[("iso_code", text(code))]))])
    }

    #[test]
    fn both_forms_of_a_record_give_the_country() {
        let countries = Countries::read(&database(&flat("PL"), &nested("BR"))).unwrap();
        let of = |address: &str| {
            countries
                .of(address.parse().unwrap())
                .map(|country| country.to_string())
        };
        assert_eq!(of("8.8.8.8").as_deref(), Some("PL"));
        assert_eq!(of("200.1.1.1").as_deref(), Some("BR"));
        assert_eq!(of("::ffff:200.1.1.1").as_deref(), Some("BR"));
        assert_eq!(of("2001:db8::1"), None);
        assert_eq!(countries.built_at(), Timestamp::from_seconds(4_096));
    }

    #[test]
    fn a_file_without_countries_is_refused_with_the_reason() {
        let refused = |bytes: Vec<u8>| Countries::read(&bytes).err().unwrap().to_string();
        assert!(refused(b"a page that says 404".to_vec()).contains("not in MaxMind's format"));
        let known = refused(database(&flat("pl"), &nested("BR")));
        assert!(
            known.starts_with("it has a country for only 4 of 8 well-known addresses"),
            "{known}"
        );
    }

    /// Enough networks for a database to be accepted. Some are nested.
    const NETWORKS: [(&str, &str); 12] = [
        ("0.0.0.0/1", "US"),
        ("128.0.0.0/1", "BR"),
        ("53.0.0.0/8", "DE"),
        ("54.0.0.0/8", "DE"),
        ("133.0.0.0/8", "JP"),
        ("193.0.0.0/8", "NL"),
        ("193.0.1.0/24", "DE"),
        ("193.0.1.77/32", "PL"),
        ("2001:db8::/32", "DE"),
        ("2001:db9::/32", "DE"),
        ("2001:db9:1::/48", "PL"),
        ("2003::/16", "DE"),
    ];

    fn file(networks: &[(&str, &str)]) -> Vec<u8> {
        let networks: Vec<_> = networks
            .iter()
            .map(|(net, code)| (net.parse().unwrap(), *code))
            .collect();
        sample::database(&networks, Timestamp::from_seconds(77))
    }

    fn sample(networks: &[(&str, &str)]) -> Countries {
        Countries::read(&file(networks)).unwrap()
    }

    #[test]
    fn all_networks_of_a_country_are_found_and_joined() {
        let countries = sample(&NETWORKS);
        let germany = Country::read("DE");
        let Networks { v4, v6 } = countries.networks(|country| Some(country) == germany);
        let v4: Vec<_> = v4
            .iter()
            .map(|range| format!("{}-{}", range.start(), range.end()))
            .collect();
        assert_eq!(
            v4,
            [
                "53.0.0.0-54.255.255.255",
                "193.0.1.0-193.0.1.76",
                "193.0.1.78-193.0.1.255"
            ]
        );
        let v6: Vec<_> = v6
            .iter()
            .map(|range| format!("{}-{}", range.start(), range.end()))
            .collect();
        let last = "ffff:ffff:ffff:ffff:ffff";
        assert_eq!(
            v6,
            [
                format!("2001:db8::-2001:db9:0:{last}"),
                format!("2001:db9:2::-2001:db9:ffff:{last}"),
                format!("2003::-2003:ffff:ffff:{last}")
            ]
        );
        assert_eq!(countries.built_at(), Timestamp::from_seconds(77));
    }

    #[test]
    fn an_address_of_6to4_has_the_country_of_the_ipv4_address_in_it() {
        let mut bytes = file(&[&NETWORKS[..], &[("2002::/16", "JP")]].concat());
        // Where the record after this many bits of an address is.
        let record = |bytes: &[u8], address: u128, bits: u32| {
            let node = |at: usize| u32::from_be_bytes(*bytes[at..].first_chunk().unwrap()) as usize;
            (1..bits).fold(0, |at, bit| {
                node(at) * 8 + (address >> (127 - bit) & 1) as usize * 4
            })
        };
        let v4 = record(&bytes, 0, 96);
        let six_to_four = record(&bytes, 0x2002 << 112, 16);
        bytes.copy_within(v4..v4 + 4, six_to_four);
        let countries = Countries::read(&bytes).unwrap();
        let of = |address: &str| countries.of(address.parse().unwrap());
        let addresses = [
            "2002:c100:14d::1",
            "2002:c100:14e::",
            "::53.0.0.1",
            "2003::",
        ];
        assert_eq!(
            addresses.map(of),
            ["PL", "DE", "DE", "DE"].map(Country::read)
        );
        assert_eq!(
            countries
                .networks(|country| Some(country) == Country::read("JP"))
                .v6,
            []
        );
    }

    /// A tree with loops has more paths than can be walked.
    #[test]
    fn a_tree_without_end_is_refused() {
        let long = ("3000::1/128", "PL");
        let networks = NETWORKS
            .into_iter()
            .chain([long])
            .map(|(net, code)| (net.parse().unwrap(), code));
        let mut bytes = sample::database(&networks.collect::<Vec<_>>(), Timestamp::ZERO);
        let nodes = bytes
            .windows(16)
            .position(|window| window == [0; 16])
            .unwrap()
            / 8;
        // On the way to the longest network, both records of each node become the same.
        for node in nodes - 60..nodes - 1 {
            let next = (node as u32 + 1).to_be_bytes();
            bytes[node * 8..][..8].copy_from_slice(&[next, next].concat());
        }
        assert!(matches!(
            Countries::read(&bytes),
            Err(CountriesError::Endless)
        ));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// For any networks, the ranges contain exactly the addresses whose lookup gives the
        /// country.
        #[test]
        fn ranges_and_single_addresses_agree(
            more in proptest::collection::vec((any::<u32>(), 8_u8..=32, 0_usize..4), 0..40),
            near in 0_usize..40,
            by in -2_i64..3,
        ) {
            let codes = ["DE", "PL", "US", "--"];
            let more: Vec<(String, &str)> = more
                .iter()
                .map(|(address, length, code)| (format!("{}/{length}", Ipv4Addr::from(*address)), codes[*code]))
                .collect();
            let networks: Vec<_> = NETWORKS.into_iter().chain(more.iter().map(|(net, code)| (net.as_str(), *code))).collect();
            let countries = sample(&networks);
            let (v4, _) = networks[near % networks.len()].0.split_once('/').unwrap();
            let near = v4.parse::<Ipv4Addr>().map_or(0, Ipv4Addr::to_bits);
            let address = Ipv4Addr::from_bits((i64::from(near) + by).clamp(0, u32::MAX.into()) as u32);
            let file = file(&networks);
            let reader = Reader::from_source(&file[..]).unwrap();
            prop_assert_eq!(countries.of(address.into()), look_up(&reader, address.into()));
            for wanted in [Country::read("DE"), Country::read("US")] {
                let ranges = countries.networks(|country| Some(country) == wanted).v4;
                let is_found = ranges.iter().any(|range| range.contains(&address));
                prop_assert_eq!(is_found, countries.of(address.into()) == wanted);
                prop_assert!(ranges.windows(2).all(|two| two[0].end().to_bits() + 1 < two[1].start().to_bits()));
            }
        }

        #[test]
        fn a_damaged_database_answers_or_is_refused(at in 0_usize..400, bit in 0_u8..8, end in 0_usize..400) {
            let mut bytes = database(&flat("PL"), &nested("BR"));
            let at = at % bytes.len();
            bytes[at] ^= 1 << bit;
            bytes.truncate(end.max(40));
            crate::fuzzing::mmdb(&bytes);
        }
    }
}
