//! Caches the last good DNS answer for each host name whose addresses a host never drops.
//!
//! A failing resolver must not end an exemption: it may be a server on this very host, and is most
//! likely to fail when everything else does. So an answer stays valid for a day after it was last
//! given, also across a restart. An empty answer is ignored, and so are placeholder addresses that
//! no packet can come from.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

/// The maximum number of addresses of one name. A provider's pool has a handful.
const MAX_ADDRESSES: usize = 32;
/// How long an answer stays valid after it was last given: long enough to repair a resolver, and
/// short enough that an address which the name no longer has does not stay exempt.
const ANSWER_LIFETIME: Duration = Duration::from_secs(24 * 3_600);

/// The last good answer for each name that has one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct DnsAnswerCache(BTreeMap<String, Answer>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Answer {
    addresses: BTreeSet<IpAddr>,
    at: Timestamp,
}

impl DnsAnswerCache {
    /// Parses the answers that an earlier run saved for these names. Each line has a name, the Unix
    /// time of the answer, and the addresses. Unreadable lines are skipped.
    pub(crate) fn read(text: &str, names: &BTreeSet<String>) -> Self {
        let answer = |line: &str| {
            let mut words = line.split_whitespace();
            let name = words.next().filter(|name| names.contains(*name))?;
            let at = Timestamp::from_seconds(words.next()?.parse().ok()?);
            let addresses = usable_addresses(words.filter_map(|word| word.parse().ok()));
            (!addresses.is_empty()).then(|| (name.to_owned(), Answer { addresses, at }))
        };
        Self(text.lines().filter_map(answer).collect())
    }

    /// Serialises the answers in the format that [`read`](Self::read) parses.
    pub(crate) fn write(&self) -> String {
        let line = |(name, answer): (&String, &Answer)| {
            let addresses: String = answer
                .addresses
                .iter()
                .map(|address| format!(" {address}"))
                .collect();
            format!(
                "{name} {}{addresses}\n",
                answer.at.since(Timestamp::ZERO).as_secs()
            )
        };
        self.0.iter().map(line).collect()
    }

    /// Stores an answer. Returns false, and keeps the previous answer, if it has no usable address.
    pub(crate) fn record_answer(
        &mut self,
        name: &str,
        addresses: impl Iterator<Item = IpAddr>,
        now: Timestamp,
    ) -> bool {
        let addresses = usable_addresses(addresses);
        let is_good = !addresses.is_empty();
        if is_good {
            self.0
                .insert(name.to_owned(), Answer { addresses, at: now });
        }
        is_good
    }

    /// The addresses that are still valid, each with its name.
    pub(crate) fn addresses(&self, now: Timestamp) -> impl Iterator<Item = (IpAddr, &str)> {
        let valid_answers = self
            .0
            .iter()
            .filter(move |(_, answer)| now.since(answer.at) < ANSWER_LIFETIME);
        valid_answers.flat_map(|(name, answer)| {
            answer
                .addresses
                .iter()
                .map(|address| (*address, name.as_str()))
        })
    }
}

/// Keeps the addresses that a packet from another machine can come from. Some resolvers answer
/// `0.0.0.0` and the like for a name that they refuse.
fn usable_addresses(addresses: impl Iterator<Item = IpAddr>) -> BTreeSet<IpAddr> {
    addresses
        .map(projections::common::canonical)
        .filter(|address| {
            !(address.is_unspecified() || address.is_loopback() || address.is_multicast())
        })
        .take(MAX_ADDRESSES)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "trunk.example.net";

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    fn addresses(texts: &[&str]) -> impl Iterator<Item = IpAddr> {
        let addresses: Vec<IpAddr> = texts.iter().map(|text| text.parse().unwrap()).collect();
        addresses.into_iter()
    }

    fn valid_addresses(names: &DnsAnswerCache, now: Timestamp) -> Vec<String> {
        names
            .addresses(now)
            .map(|(address, name)| format!("{name} {address}"))
            .collect()
    }

    #[test]
    fn the_last_good_answer_holds_for_a_day() {
        let mut names = DnsAnswerCache::default();
        assert!(names.record_answer(NAME, addresses(&["192.0.2.1", "2001:db8::1"]), at(0)));
        assert!(names.record_answer(NAME, addresses(&["192.0.2.2"]), at(60)));
        for no_answer in [&[][..], &["0.0.0.0", "::"], &["127.0.0.1"], &["224.0.0.1"]] {
            assert!(
                !names.record_answer(NAME, addresses(no_answer), at(120)),
                "{no_answer:?}"
            );
        }
        assert_eq!(
            valid_addresses(&names, at(60 + 86_399)),
            ["trunk.example.net 192.0.2.2"]
        );
        assert_eq!(valid_addresses(&names, at(60 + 86_400)), [""; 0]);
        // Setting the clock back does not expire an answer.
        assert_eq!(valid_addresses(&names, at(0)).len(), 1);
    }

    #[test]
    fn what_was_known_outlives_a_restart_for_names_that_are_still_named() {
        let mut names = DnsAnswerCache::default();
        names.record_answer(
            NAME,
            addresses(&["192.0.2.1", "::ffff:192.0.2.7", "2001:db8::1"]),
            at(0),
        );
        names.record_answer("gone.example.net", addresses(&["192.0.2.9"]), at(0));
        let written = format!(
            "{}{NAME}\nnonsense\n{NAME} x 192.0.2.8\n{NAME} 7 nobody\n",
            names.write()
        );
        let read = DnsAnswerCache::read(&written, &BTreeSet::from([NAME.to_owned()]));
        assert_eq!(
            valid_addresses(&read, at(10)),
            ["192.0.2.1", "192.0.2.7", "2001:db8::1"].map(|text| format!("{NAME} {text}"))
        );
        assert_eq!(valid_addresses(&read, at(86_400)), [""; 0]);
    }

    #[test]
    fn no_more_addresses_are_taken_than_a_pool_has() {
        let mut names = DnsAnswerCache::default();
        let many = (0..1_000_u32).map(|number| IpAddr::V4((0xc633_6400 + number).into()));
        assert!(names.record_answer(NAME, many, at(0)));
        assert_eq!(valid_addresses(&names, at(0)).len(), MAX_ADDRESSES);
    }
}
