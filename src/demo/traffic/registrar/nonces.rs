//! The nonces that a registrar has issued.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::time::Timestamp;

use super::super::prng::Prng;

/// Nonces remembered: half a minute of the fastest guesser known (2,249 a second). The oldest is
/// forgotten first, and then counts as stale, as after a restart.
const MAX_NONCES: usize = 65_536;

/// Whether a nonce in credentials is still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NonceState {
    /// The nonce was issued and has not expired.
    Fresh,
    /// The nonce has expired, was forgotten, or was never issued.
    Stale,
}

/// Fresh nonces with their expiry.
#[derive(Debug)]
pub(super) struct Nonces {
    lifetime: Duration,
    expiry: BTreeMap<String, Timestamp>,
    order: VecDeque<String>,
}

impl Nonces {
    pub(super) const fn new(lifetime: Duration) -> Self {
        Self {
            lifetime,
            expiry: BTreeMap::new(),
            order: VecDeque::new(),
        }
    }

    /// Issues a new nonce.
    pub(super) fn issue(&mut self, prng: &mut Prng, now: Timestamp) -> String {
        let nonce = prng.hex_32();
        self.expiry.insert(nonce.clone(), now.after(self.lifetime));
        self.order.push_back(nonce.clone());
        if self.order.len() > MAX_NONCES
            && let Some(oldest) = self.order.pop_front()
        {
            self.expiry.remove(&oldest);
        }
        nonce
    }

    pub(super) fn state_of(&self, nonce: &str, now: Timestamp) -> NonceState {
        match self.expiry.get(nonce) {
            Some(expiry) if now < *expiry => NonceState::Fresh,
            Some(_) | None => NonceState::Stale,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nonce_ages_and_a_stranger_is_stale() {
        let mut nonces = Nonces::new(Duration::from_secs(5));
        let mut prng = Prng::new(1);
        let start = Timestamp::from_seconds(100);
        let nonce = nonces.issue(&mut prng, start);
        assert_ne!(nonce, nonces.issue(&mut prng, start));
        assert_eq!(
            nonces.state_of(&nonce, start.after(Duration::from_secs(4))),
            NonceState::Fresh
        );
        assert_eq!(
            nonces.state_of(&nonce, start.after(Duration::from_secs(5))),
            NonceState::Stale
        );
        assert_eq!(nonces.state_of("stranger", start), NonceState::Stale);
    }

    #[test]
    fn the_oldest_is_forgotten_when_the_table_is_full() {
        let mut nonces = Nonces::new(Duration::from_secs(5));
        let mut prng = Prng::new(1);
        let first = nonces.issue(&mut prng, Timestamp::ZERO);
        let second = nonces.issue(&mut prng, Timestamp::ZERO);
        for _ in 1..MAX_NONCES {
            nonces.issue(&mut prng, Timestamp::ZERO);
        }
        assert_eq!(nonces.state_of(&first, Timestamp::ZERO), NonceState::Stale);
        assert_eq!(nonces.state_of(&second, Timestamp::ZERO), NonceState::Fresh);
        assert_eq!(
            (nonces.order.len(), nonces.expiry.len()),
            (MAX_NONCES, MAX_NONCES)
        );
    }
}
