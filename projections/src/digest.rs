//! Canonical bytes of a state for SHA-256: equal states give equal hashes on every host.
//!
//! Numbers are little-endian, variants have a number, and collections start with their length, so
//! no two states share their bytes. Structs are destructured: a new field does not compile until it
//! is hashed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::{
    Actor, AttackKind, BlockScope, Country, EnforcementMode, Evidence, GeoProtection, HostRole,
    PortRange, Rule, RuleMode, Sanction, Scope, SharedFile, TestOutcome, Text,
};
use log_format::ids::{
    BlockId, ChapterNumber, CommandId, CredentialId, HostId, Incarnation, JoinTokenId, Level,
    LogIndex, OriginSequence, Position,
};
use log_format::time::Timestamp;
use sha2::{Digest, Sha256};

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
wrapped!(
    BlockId,
    ChapterNumber,
    CommandId,
    HostId,
    Incarnation,
    JoinTokenId,
    LogIndex,
    OriginSequence
);
wrapped!(CredentialId, Level);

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

impl Canonical for () {
    fn put(&self, _out: &mut CanonicalHasher) {}
}

impl<const N: usize> Canonical for [u8; N] {
    fn put(&self, out: &mut CanonicalHasher) {
        out.update(self);
    }
}

impl Canonical for SharedFile {
    fn put(&self, out: &mut CanonicalHasher) {
        let Self { digest, size } = self;
        digest.get().put(out);
        size.put(out);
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

impl Canonical for SocketAddr {
    fn put(&self, out: &mut CanonicalHasher) {
        self.ip().put(out);
        self.port().put(out);
    }
}

impl Canonical for HostRole {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for TestOutcome {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for IpNet {
    fn put(&self, out: &mut CanonicalHasher) {
        self.addr().put(out);
        self.prefix_len().put(out);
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

impl Canonical for Actor {
    fn put(&self, out: &mut CanonicalHasher) {
        match self {
            Self::System => 0_u8.put(out),
            Self::Administrator(name) => {
                1_u8.put(out);
                name.put(out);
            }
        }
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

impl Canonical for PortRange {
    fn put(&self, out: &mut CanonicalHasher) {
        let Self { first, last } = self;
        first.put(out);
        last.put(out);
    }
}

impl Canonical for BlockScope {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
    }
}

impl Canonical for Country {
    fn put(&self, out: &mut CanonicalHasher) {
        <[u8; 2]>::from(*self).put(out);
    }
}

impl Canonical for GeoProtection {
    fn put(&self, out: &mut CanonicalHasher) {
        let Self {
            is_on,
            policy,
            countries,
        } = self;
        is_on.put(out);
        policy.name().put(out);
        countries.put(out);
    }
}

impl Canonical for EnforcementMode {
    fn put(&self, out: &mut CanonicalHasher) {
        match self {
            Self::Block => 0_u8.put(out),
            Self::Watch => 1_u8.put(out),
        }
    }
}

impl Canonical for RuleMode {
    fn put(&self, out: &mut CanonicalHasher) {
        self.name().put(out);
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

impl<T: Canonical> Canonical for VecDeque<T> {
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        self.iter().for_each(|value| value.put(out));
    }
}

impl<T: Canonical> Canonical for BTreeSet<T> {
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        self.iter().for_each(|value| value.put(out));
    }
}

impl<K: Canonical, V: Canonical> Canonical for BTreeMap<K, V> {
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        for (key, value) in self {
            key.put(out);
            value.put(out);
        }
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
