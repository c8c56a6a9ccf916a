//! The DNS rule: networks that receive more answers than normal clients need.
//!
//! The source of a UDP query is often the victim, since a resolver answers a forged query with a
//! longer message. So the rule limits networks instead of blocking them. It meters queries and
//! answers separately, because a tap may see only one direction.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use crate::dns::{self, Direction};
use crate::keyed::Key;
use crate::policy::Limits;
use crate::table::{Fill, Table};

use super::meter::{Meter, SlidingCount};

/// Maximum number of networks.
const CAPACITY: usize = 16_384;
/// Window in which queries and answers are compared.
const COMPARISON_WINDOW: Duration = Duration::from_secs(60);
/// A client that gets more answers than this for each query has not asked for them. Resolvers
/// repeat themselves, but not that often.
const MAX_ANSWERS_PER_QUERY: u32 = 10;

#[derive(Debug, Clone, Copy, Default)]
struct Network {
    queries: Meter,
    answers: Meter,
    any_queries: Meter,
    query_count: SlidingCount,
    answer_count: SlidingCount,
}

/// How a datagram compares with the rate limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RateVerdict {
    Usual,
    TooMuch,
    /// Over a limit, and the client did not ask for these answers.
    Unasked {
        answers: u32,
    },
}

pub(crate) struct DnsFlood {
    networks: Table<u64, Network>,
}

impl DnsFlood {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            networks: Table::new(CAPACITY, key),
        }
    }

    /// Counts a datagram to or from port 53; `client` is the other side.
    pub(crate) fn count_datagram(
        &mut self,
        client: IpAddr,
        is_answer: bool,
        payload: &[u8],
        limits: &Limits,
        now: Timestamp,
    ) -> RateVerdict {
        let Ok(packet) = dns::parse(payload) else {
            return RateVerdict::Usual;
        };
        if is_answer != matches!(packet.direction, Direction::Response { .. }) {
            return RateVerdict::Usual;
        }
        let is_any = packet.question.is_some_and(|question| question.is_any());
        let Some(network) = self.networks.entry(network_of(client)) else {
            return RateVerdict::Usual;
        };
        let counter = if is_answer {
            &mut network.answer_count
        } else {
            &mut network.query_count
        };
        counter.add(1, COMPARISON_WINDOW, now);
        let meter = if is_answer {
            &mut network.answers
        } else {
            &mut network.queries
        };
        let is_within = meter.try_consume(limits.dns, now);
        // Either the query or its answer is metered, not both.
        let is_any_within =
            is_answer || !is_any || network.any_queries.try_consume(limits.dns_any, now);
        if is_within && is_any_within {
            return RateVerdict::Usual;
        }
        let answers = network.answer_count.sum(COMPARISON_WINDOW, now);
        let queries = network.query_count.sum(COMPARISON_WINDOW, now);
        if is_answer && queries.saturating_mul(MAX_ANSWERS_PER_QUERY) < answers {
            RateVerdict::Unasked { answers }
        } else {
            RateVerdict::TooMuch
        }
    }

    pub(crate) fn fill(&self) -> Fill {
        self.networks.fill()
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.networks.evicted()
    }
}

/// The /28 of an IPv4 address or the /56 of an IPv6 address, which usually belong to one customer.
fn network_of(client: IpAddr) -> u64 {
    match client {
        IpAddr::V4(v4) => u64::from(v4.to_bits() & 0xffff_fff0),
        IpAddr::V6(v6) => (v6.to_bits() >> 64) as u64 & !0xff,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A query for `a.example`, or its answer. Kind 1 is A, 255 is ANY.
    fn message(kind: u8, is_answer: bool) -> Vec<u8> {
        let flags = if is_answer { 0x80 } else { 0x01 };
        let mut bytes = vec![0, 1, flags, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        bytes.extend_from_slice(b"\x01a\x07example\x00\x00");
        bytes.extend_from_slice(&[kind, 0, 1]);
        bytes
    }

    /// Sends 2,000 datagrams at this rate and returns the first that is over a limit.
    fn first_over_limit(kind: u8, is_answer: bool, per_second: u64) -> Option<u64> {
        let mut rule = DnsFlood::new(Key::new([1; 16]));
        let client = "192.0.2.17".parse().unwrap();
        let begin = Timestamp::from_seconds(1_000_000);
        (0..2_000).find(|number| {
            let at = begin.after(Duration::from_nanos(number * 1_000_000_000 / per_second));
            rule.count_datagram(
                client,
                is_answer,
                &message(kind, is_answer),
                &Limits::default(),
                at,
            ) != RateVerdict::Usual
        })
    }

    #[test]
    fn floods_are_found_and_normal_use_is_not() {
        assert_eq!(first_over_limit(1, false, 19), None);
        assert_eq!(first_over_limit(1, true, 19), None);
        assert_eq!(first_over_limit(1, false, 200), Some(111));
        assert_eq!(first_over_limit(1, true, 200), Some(111));
        assert_eq!(first_over_limit(255, false, 1), None);
        assert_eq!(first_over_limit(255, false, 100), Some(10));
    }

    #[test]
    fn a_network_is_metered_as_one() {
        let mut rule = DnsFlood::new(Key::new([1; 16]));
        let at = Timestamp::from_seconds(1_000_000);
        let mut seen = |last: u8| {
            let client = IpAddr::from([192, 0, 2, last]);
            rule.count_datagram(client, false, &message(1, false), &Limits::default(), at)
                != RateVerdict::Usual
        };
        assert_eq!(
            (0..150_u8)
                .map(|number| number % 16)
                .filter(|last| seen(*last))
                .count(),
            50
        );
        assert!(!seen(16));
    }
}
