//! The digest-leak rule: when the victim hangs up, the caller challenges its BYE to get a hash of
//! the victim's password (GHSA-3v3f-99mv-qvj4).
//!
//! Honest peers also send challenges, but those are gateways where the victim has registered
//! ([`super::protected`]). The victim's BYE went to the peer's address and the challenge repeats
//! its branch, which proves the peer's address.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use crate::keyed::{AlreadyHashed, Key, Purpose};
use crate::table::{Fill, Table};

/// Maximum number of requests that wait for a response.
const CAPACITY: usize = 16_384;
/// How long a response may take: Timer F (RFC 3261, 17.1.2.2).
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(32);

pub(crate) struct Leaks {
    key: Key,
    sent: Table<u64, Timestamp, AlreadyHashed>,
}

impl Leaks {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            sent: Table::new(CAPACITY, AlreadyHashed),
        }
    }

    pub(crate) fn fill(&self) -> Fill {
        self.sent.fill()
    }

    /// Notes the BYE of a victim.
    pub(crate) fn record_bye(
        &mut self,
        victim: IpAddr,
        peer: IpAddr,
        branch: &[u8],
        now: Timestamp,
    ) {
        let hash = self.hash(victim, peer, branch);
        if let Some(last) = self.sent.entry(hash) {
            *last = now;
        }
    }

    /// Whether a peer's challenge is an attempt to get the hash.
    pub(crate) fn is_leak(
        &self,
        victim: IpAddr,
        peer: IpAddr,
        branch: &[u8],
        now: Timestamp,
    ) -> bool {
        let sent = self.sent.get(&self.hash(victim, peer, branch));
        sent.is_some_and(|sent| now.since(*sent) < RESPONSE_TIMEOUT)
    }

    fn hash(&self, victim: IpAddr, peer: IpAddr, branch: &[u8]) -> u64 {
        self.key
            .hash(Purpose::Branch)
            .address(victim)
            .address(peer)
            .bytes(branch)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_to_the_victims_own_request_is_a_leak() {
        let mut leaks = Leaks::new(Key::new([1; 16]));
        let address = |last: u8| IpAddr::from([192, 0, 2, last]);
        let at = |seconds: u64| Timestamp::from_seconds(1_000_000 + seconds);
        let victim = address(1);
        let peer = address(2);
        leaks.record_bye(victim, peer, b"z9hG4bK-1", at(10));
        assert!(leaks.is_leak(victim, peer, b"z9hG4bK-1", at(11)));
        assert!(
            !leaks.is_leak(victim, address(3), b"z9hG4bK-1", at(11)),
            "was not sent this nonce"
        );
        assert!(
            !leaks.is_leak(victim, peer, b"z9hG4bK-2", at(11)),
            "answers no request"
        );
        assert!(
            !leaks.is_leak(victim, peer, b"z9hG4bK-1", at(50)),
            "too late"
        );
    }
}
