//! Hashes with a secret key, so that attackers cannot aim at a slot of a table or a fingerprint of
//! a filter.
//!
//! Proofs that a source received a packet use SipHash-1-3 over whole words of eight bytes (J.-P.
//! Aumasson, D. J. Bernstein, 2012). Counters and lookups need several hashes for each message.
//! They use one multiplication with a secret number for each word. This is enough because no hash
//! ever leaves the host. Both give the same values on every machine and in every release, so hosts
//! with the same secret share proofs.

use std::hash::{BuildHasher, Hasher};
use std::net::IpAddr;

/// The secret of an engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Key {
    first: u64,
    second: u64,
    /// Derived from the second half of the secret: odd, with ones spread over all bits.
    factor: u64,
}

impl Key {
    pub(crate) const fn new(secret: [u8; 16]) -> Self {
        let [a, b, c, d, e, f, g, h, rest @ ..] = secret;
        let first = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
        let second = u64::from_le_bytes(rest);
        Self {
            first,
            second,
            factor: fold(second ^ GOLDEN_RATIO, GOLDEN_RATIO ^ first.rotate_left(32)) | 1,
        }
    }

    /// Starts a hash for a counter or a lookup. `purpose` separates hashes of different things.
    #[inline]
    pub(crate) const fn hash(&self, purpose: Purpose) -> Hash<Folded> {
        Hash(Folded {
            state: self.first ^ ((purpose as u64) << 32),
            factor: self.factor,
        })
    }

    /// Starts a SipHash, for proof that a source received a packet.
    #[inline]
    pub(crate) fn sip_hash(&self, purpose: Purpose) -> Hash<SipHash> {
        Hash(SipHash::new(*self)).add_u64(purpose as u64)
    }
}

impl BuildHasher for Key {
    type Hasher = Folded;

    #[inline]
    fn build_hasher(&self) -> Folded {
        Folded {
            state: self.first,
            factor: self.factor,
        }
    }
}

/// A hasher for tables whose keys are keyed hashes already.
#[derive(Clone, Copy)]
pub(crate) struct AlreadyHashed;

impl BuildHasher for AlreadyHashed {
    type Hasher = IdentityHasher;

    #[inline]
    fn build_hasher(&self) -> IdentityHasher {
        IdentityHasher(0)
    }
}

/// A hasher that returns its input unchanged.
pub(crate) struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
}

/// What a hash is for.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Purpose {
    Transaction = 1,
    Attempt = 2,
    Account = 3,
    Nonce = 4,
    Tag = 5,
    Source = 6,
    User = 7,
    Branch = 8,
    Name = 9,
    Echo = 10,
    SharedNonce = 11,
    Challenged = 12,
    Registered = 13,
    Service = 14,
}

/// The state of a hash function over words of eight bytes.
pub(crate) trait State: Copy {
    fn add_word(self, word: u64) -> Self;

    /// Adds bytes. The caller must have added their length first.
    fn add_bytes(self, bytes: &[u8]) -> Self;

    fn end(self) -> u64;
}

/// The fractional part of the golden ratio. Half of its bits are ones, evenly spread.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

/// XORs the halves of a product, so that each bit depends on all bits of both factors.
#[inline]
const fn fold(one: u64, other: u64) -> u64 {
    let product = one as u128 * other as u128;
    product as u64 ^ (product >> 64) as u64
}

/// A state that is multiplied with a secret number for each word.
#[derive(Clone, Copy)]
pub(crate) struct Folded {
    state: u64,
    factor: u64,
}

impl State for Folded {
    #[inline]
    fn add_word(mut self, word: u64) -> Self {
        self.state = fold(self.state ^ word, self.factor);
        self
    }

    /// Adds bytes. The last word may overlap the one before, which is safe because the length is
    /// hashed too.
    #[inline]
    fn add_bytes(mut self, bytes: &[u8]) -> Self {
        if let Some(last) = bytes.last_chunk::<8>() {
            let (words, rest) = bytes.as_chunks::<8>();
            for word in words {
                self = self.add_word(u64::from_le_bytes(*word));
            }
            return if rest.is_empty() {
                self
            } else {
                self.add_word(u64::from_le_bytes(*last))
            };
        }
        if let (Some(first), Some(last)) = (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) {
            return self.add_word(
                u64::from(u32::from_le_bytes(*first)) << 32 | u64::from(u32::from_le_bytes(*last)),
            );
        }
        self.add_word(
            bytes
                .iter()
                .fold(0, |word, byte| word << 8 | u64::from(*byte)),
        )
    }

    #[inline]
    fn end(self) -> u64 {
        fold(self.state ^ GOLDEN_RATIO, self.factor)
    }
}

impl Hasher for Folded {
    fn write(&mut self, bytes: &[u8]) {
        *self = self.add_bytes(bytes);
    }

    #[inline]
    fn write_u8(&mut self, number: u8) {
        *self = self.add_word(u64::from(number));
    }

    #[inline]
    fn write_u16(&mut self, number: u16) {
        *self = self.add_word(u64::from(number));
    }

    #[inline]
    fn write_u32(&mut self, number: u32) {
        *self = self.add_word(u64::from(number));
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        *self = self.add_word(number);
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.end()
    }
}

/// The state of SipHash-1-3.
#[derive(Clone, Copy)]
pub(crate) struct SipHash {
    v0: u64,
    v1: u64,
    v2: u64,
    v3: u64,
    /// Bytes added so far, a multiple of eight.
    length: u64,
}

impl SipHash {
    const fn new(key: Key) -> Self {
        Self {
            v0: key.first ^ 0x736f_6d65_7073_6575,
            v1: key.second ^ 0x646f_7261_6e64_6f6d,
            v2: key.first ^ 0x6c79_6765_6e65_7261,
            v3: key.second ^ 0x7465_6462_7974_6573,
            length: 0,
        }
    }

    #[inline]
    const fn round(mut self) -> Self {
        self.v0 = self.v0.wrapping_add(self.v1);
        self.v2 = self.v2.wrapping_add(self.v3);
        self.v1 = self.v1.rotate_left(13) ^ self.v0;
        self.v3 = self.v3.rotate_left(16) ^ self.v2;
        self.v0 = self.v0.rotate_left(32).wrapping_add(self.v3);
        self.v2 = self.v2.wrapping_add(self.v1);
        self.v1 = self.v1.rotate_left(17) ^ self.v2;
        self.v3 = self.v3.rotate_left(21) ^ self.v0;
        self.v2 = self.v2.rotate_left(32);
        self
    }
}

impl State for SipHash {
    #[inline]
    fn add_word(mut self, word: u64) -> Self {
        self.length = self.length.wrapping_add(8);
        self.v3 ^= word;
        self = self.round();
        self.v0 ^= word;
        self
    }

    /// Adds whole words, and the rest filled up with zeros.
    #[inline]
    fn add_bytes(mut self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self = self.add_word(u64::from_le_bytes(*word));
        }
        if rest.is_empty() {
            return self;
        }
        let last = rest
            .iter()
            .rev()
            .fold(0, |word, byte| word << 8 | u64::from(*byte));
        self.add_word(last)
    }

    #[inline]
    fn end(self) -> u64 {
        let mut state = self.add_word(self.length << 56);
        state.v2 ^= 0xff;
        state = state.round().round().round();
        state.v0 ^ state.v1 ^ state.v2 ^ state.v3
    }
}

/// An unfinished hash.
#[derive(Clone, Copy)]
pub(crate) struct Hash<S>(S);

impl<S: State> Hash<S> {
    /// Adds bytes with their length, so that the border between two parts matters.
    #[inline]
    pub(crate) fn bytes(self, bytes: &[u8]) -> Self {
        Self(self.0.add_word(bytes.len() as u64).add_bytes(bytes))
    }

    /// Adds text in lower case.
    pub(crate) fn lower_case(self, bytes: &[u8]) -> Self {
        let mut state = self.0.add_word(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            state = state.add_word(ascii_lowercase_word(u64::from_le_bytes(*word)));
        }
        if !rest.is_empty() {
            let last = match bytes.last_chunk() {
                Some(last) => u64::from_le_bytes(*last) >> (64 - 8 * rest.len()),
                None => rest
                    .iter()
                    .rev()
                    .fold(0, |word, byte| word << 8 | u64::from(*byte)),
            };
            state = state.add_word(ascii_lowercase_word(last));
        }
        Self(state)
    }

    /// Adds an address: one word for IPv4, two for IPv6.
    #[inline]
    pub(crate) fn address(self, address: IpAddr) -> Self {
        match address {
            IpAddr::V4(v4) => self.add_u64(u64::from(v4.to_bits()) | 4 << 32),
            IpAddr::V6(v6) => {
                let bits = v6.to_bits();
                self.add_u64((bits >> 64) as u64).add_u64(bits as u64)
            }
        }
    }

    #[inline]
    pub(crate) fn add_u32(self, number: u32) -> Self {
        self.add_u64(number as u64)
    }

    #[inline]
    pub(crate) fn add_u64(self, number: u64) -> Self {
        Self(self.0.add_word(number))
    }

    #[inline]
    pub(crate) fn finish(self) -> u64 {
        self.0.end()
    }
}

/// Converts eight ASCII bytes to lower case at once.
#[inline]
const fn ascii_lowercase_word(word: u64) -> u64 {
    const ONE_IN_EACH_BYTE: u64 = u64::MAX / 0xff;
    // Each sum carries into the high bit of the bytes from that character on.
    let ascii = word & (0x7f * ONE_IN_EACH_BYTE);
    let from_a = ascii + (0x80 - b'A' as u64) * ONE_IN_EACH_BYTE;
    let after_z = ascii + (0x7f - b'Z' as u64) * ONE_IN_EACH_BYTE;
    word | (from_a & !after_z & !word & (0x80 * ONE_IN_EACH_BYTE)) >> 2
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use siphasher::sip::SipHasher13;

    use super::*;

    /// A pseudo-random 64-bit number for each input.
    fn scattered(number: u64) -> u64 {
        fold(number ^ GOLDEN_RATIO, GOLDEN_RATIO.rotate_left(17) | 1)
    }

    #[test]
    fn each_input_bit_flips_each_output_bit_in_half_of_the_cases() {
        const SAMPLES: u64 = 4_096;
        for flipped in 0..64 {
            let mut changed = [0_u64; 64];
            for sample in 0..SAMPLES {
                let key = Key::new(
                    (u128::from(scattered(sample)) << 64 | u128::from(sample)).to_le_bytes(),
                );
                let hash_of = |word| key.hash(Purpose::Source).add_u64(word).finish();
                let difference = hash_of(sample) ^ hash_of(sample ^ 1 << flipped);
                for (bit, count) in changed.iter_mut().enumerate() {
                    *count += difference >> bit & 1;
                }
            }
            let is_half = |count: &u64| (SAMPLES * 2 / 5..SAMPLES * 3 / 5).contains(count);
            assert!(changed.iter().all(is_half), "bit {flipped}: {changed:?}");
        }
    }

    #[test]
    fn similar_inputs_are_spread_like_random_ones() {
        const PLACES: usize = 1 << 16;
        let key = Key::new(*b"a secret of hash");
        // Consecutive addresses, consecutive users, and long texts with different ends.
        let hashes: [fn(&Key, u32) -> u64; 3] = [
            |key, number| key.hash_one(u64::from(number)),
            |key, number| {
                key.hash(Purpose::User)
                    .bytes(number.to_string().as_bytes())
                    .finish()
            },
            |key, number| {
                key.hash(Purpose::Name)
                    .bytes(format!("z9hG4bK-524287-{number:08}").as_bytes())
                    .finish()
            },
        ];
        for (kind, hash) in hashes.iter().enumerate() {
            for shift in [0, 16, 32, 48] {
                let mut taken = vec![false; PLACES];
                for number in 0..PLACES as u32 {
                    taken[(hash(&key, number) >> shift) as usize % PLACES] = true;
                }
                let free = taken.iter().filter(|is_taken| !**is_taken).count();
                // A fraction of 1/e of the slots stays free: 24,109, plus or minus some hundred.
                assert!(
                    (23_500..24_700).contains(&free),
                    "kind {kind}, shift {shift}: {free}"
                );
            }
        }
    }

    proptest! {
        #[test]
        fn whole_words_give_what_siphash_1_3_gives(secret: [u8; 16], words: Vec<u64>) {
            let mut reference = SipHasher13::new_with_key(&secret);
            let mut ours = SipHash::new(Key::new(secret));
            for word in &words {
                reference.write(&word.to_le_bytes());
                ours = ours.add_word(*word);
            }
            prop_assert_eq!(ours.end(), reference.finish());
        }

        #[test]
        fn parts_do_not_run_into_each_other(left: Vec<u8>, right: Vec<u8>) {
            let key = Key::new([1; 16]);
            let hash_of = |parts: [&[u8]; 2]| {
                let [first, second] = parts;
                key.hash(Purpose::Name).bytes(first).bytes(second).finish()
            };
            let joined = [&left[..], &right].concat();
            if !right.is_empty() {
                prop_assert_ne!(hash_of([&left, &right]), hash_of([&joined, &[]]));
            }
        }

        #[test]
        fn only_capital_letters_are_lowered(bytes: Vec<u8>) {
            let key = Key::new([1; 16]);
            let plain = key.sip_hash(Purpose::Name).bytes(&bytes.to_ascii_lowercase());
            prop_assert_eq!(key.sip_hash(Purpose::Name).lower_case(&bytes).finish(), plain.finish());
        }

        #[test]
        fn case_makes_no_difference_where_it_should_not(text in "[a-zA-Z0-9.]{0,40}") {
            let key = Key::new([1; 16]);
            let hash_of = |text: &str| key.hash(Purpose::Name).lower_case(text.as_bytes()).finish();
            prop_assert_eq!(hash_of(&text), hash_of(&text.to_ascii_uppercase()));
        }
    }
}
