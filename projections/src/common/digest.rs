//! Hashes that are equal on every host.
//!
//! A state's hash is that of its encoding, and may change with each release. [`Canonical`] bytes
//! are for the few hashes that must never change, above all that of the attack log, which saved
//! states store. Numbers are little-endian, and collections start with their length.

use std::net::IpAddr;

use log_format::codec;
use log_format::event::{AttackKind, Country, Evidence, Rule, Sanction, Scope, Text};
use log_format::ids::{BlockId, HostId, LogIndex, Position};
use log_format::time::Timestamp;
use serde::Serialize;
use sha2::{Digest, Sha256};

/// The hash of a state's encoding. Every collection in a state is encoded in order, so equal states
/// have equal hashes.
pub(crate) fn hash_of_encoding(state: &impl Serialize) -> [u8; 32] {
    match codec::encode_state(state) {
        Ok(bytes) => Sha256::digest(bytes).into(),
        // Such a state cannot be saved either, and that failure is reported.
        Err(too_large) => Sha256::digest(too_large.to_string()).into(),
    }
}

/// The size of the buffer in front of the hash. Fields are small, and a call for each would cost
/// more than the hashing. A whole attack fits into the buffer.
const BUFFER_BYTES: usize = 512;

/// Receives canonical bytes.
#[derive(Debug)]
pub(crate) struct CanonicalHasher {
    hash: Sha256,
    waiting: [u8; BUFFER_BYTES],
    filled: usize,
}

impl CanonicalHasher {
    /// The hash of the bytes that `put` writes.
    pub(crate) fn of(put: impl FnOnce(&mut Self)) -> [u8; 32] {
        let mut out = Self {
            hash: Sha256::new(),
            waiting: [0; BUFFER_BYTES],
            filled: 0,
        };
        put(&mut out);
        out.hash
            .update(out.waiting.get(..out.filled).unwrap_or_default());
        out.hash.finalize().into()
    }

    #[inline]
    fn update(&mut self, bytes: &[u8]) {
        match self
            .waiting
            .get_mut(self.filled..)
            .and_then(|free| free.get_mut(..bytes.len()))
        {
            Some(slot) => {
                slot.copy_from_slice(bytes);
                self.filled += bytes.len();
            }
            None => self.flush_with(bytes),
        }
    }

    #[cold]
    fn flush_with(&mut self, bytes: &[u8]) {
        self.hash
            .update(self.waiting.get(..self.filled).unwrap_or_default());
        self.hash.update(bytes);
        self.filled = 0;
    }
}

/// A value with canonical bytes.
pub(crate) trait Canonical {
    /// Adds the value's bytes.
    fn put(&self, out: &mut CanonicalHasher);
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Canonical for $number {
            #[inline]
            fn put(&self, out: &mut CanonicalHasher) {
                out.update(&self.to_le_bytes());
            }
        }
    )*};
}
numbers!(u8, u16, u32, u64);

macro_rules! wrapped {
    ($($name:ty),*) => {$(
        impl Canonical for $name {
            fn put(&self, out: &mut CanonicalHasher) {
                self.get().put(out);
            }
        }
    )*};
}
wrapped!(BlockId, HostId, LogIndex);

impl Canonical for usize {
    fn put(&self, out: &mut CanonicalHasher) {
        u64::try_from(*self).unwrap_or(u64::MAX).put(out);
    }
}

impl Canonical for bool {
    fn put(&self, out: &mut CanonicalHasher) {
        u8::from(*self).put(out);
    }
}

impl<const N: usize> Canonical for [u8; N] {
    fn put(&self, out: &mut CanonicalHasher) {
        out.update(self);
    }
}

impl Canonical for Timestamp {
    fn put(&self, out: &mut CanonicalHasher) {
        self.nanos().put(out);
    }
}

impl Canonical for Position {
    fn put(&self, out: &mut CanonicalHasher) {
        let Self { index, ordinal } = self;
        index.put(out);
        ordinal.put(out);
    }
}

impl Canonical for IpAddr {
    fn put(&self, out: &mut CanonicalHasher) {
        match self {
            Self::V4(address) => {
                4_u8.put(out);
                out.update(&address.octets());
            }
            Self::V6(address) => {
                6_u8.put(out);
                out.update(&address.octets());
            }
        }
    }
}

impl Canonical for Text {
    fn put(&self, out: &mut CanonicalHasher) {
        self.as_bytes().len().put(out);
        out.update(self.as_bytes());
    }
}

impl Canonical for str {
    #[inline]
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        out.update(self.as_bytes());
    }
}

impl Canonical for AttackKind {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for Rule {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for Evidence {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for Sanction {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for Scope {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
        match self {
            Self::Address | Self::AroundPhones => {}
            Self::AddressPort(port) => port.put(out),
            // This variant has the same name as `AddressPort`, so the flag tells the two apart.
            Self::PortAtSystem(port) => (true, *port).put(out),
            Self::Prefix(length) => length.put(out),
        }
    }
}

impl Canonical for Country {
    fn put(&self, out: &mut CanonicalHasher) {
        <[u8; 2]>::from(*self).put(out);
    }
}

impl<T: Canonical> Canonical for Option<T> {
    fn put(&self, out: &mut CanonicalHasher) {
        match self {
            None => 0_u8.put(out),
            Some(value) => {
                1_u8.put(out);
                value.put(out);
            }
        }
    }
}

impl<T: Canonical> Canonical for Vec<T> {
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        self.iter().for_each(|value| value.put(out));
    }
}

impl<A: Canonical, B: Canonical> Canonical for (A, B) {
    fn put(&self, out: &mut CanonicalHasher) {
        self.0.put(out);
        self.1.put(out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_that_of_all_bytes_however_they_are_cut() {
        let bytes: Vec<u8> = (0..=250).cycle().take(5 * BUFFER_BYTES).collect();
        for length in [
            1,
            7,
            BUFFER_BYTES - 1,
            BUFFER_BYTES,
            BUFFER_BYTES + 1,
            bytes.len(),
        ] {
            let hash =
                CanonicalHasher::of(|out| bytes.chunks(length).for_each(|piece| out.update(piece)));
            assert_eq!(
                hash,
                <[u8; 32]>::from(Sha256::digest(&bytes)),
                "pieces of {length}"
            );
        }
    }
}
