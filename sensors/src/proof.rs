//! Return-path proof: a source that repeats a nonce or a tag has received the packet with it.
//!
//! The victim sends its challenge to the source's address. Credentials with the same nonce prove
//! that the source receives packets there, which a forger of UDP source addresses does not. Nonces
//! are kept as 32-bit fingerprints in cuckoo filters with buckets of four. There are two
//! generations, so a nonce is known for five to ten minutes, which covers its lifetime at common
//! registrars. An invented nonce passes with a chance below 4 in 10^9. In a Bloom filter it would
//! be 8 in 1,000, enough to convict an innocent address with 60,000 forged packets.
//!
//! A nonce that the victim also gives to others proves nothing: an attacker can request it for
//! itself and repeat it in another's name. By default, Kamailio gives the same nonce to all clients
//! within a second. So the latest nonce of each victim is compared when the next challenge goes
//! out, from the same or another address of the server. A proxy that forwards a nonce does not
//! share it. Challenges that this sensor does not see are not compared.
//!
//! A tag or nonce that follows from the request proves nothing, because its sender can compute it:
//! one that repeats a part of the request, as Asterisk's tags do; the tag of a challenge, which
//! servers send without keeping state (RFC 3261, 8.2.7); a tag that another source was sent, too;
//! and the tags of SER, Kamailio and OpenSIPS, which are checksums of the request.
//!
//! None of this proves anything against an attacker on the path, or where the network accepts
//! packets from outside with the victim's own address.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use crate::detect::Subject;
use crate::keyed::{Key, Purpose};
use crate::paged::Paged;
use crate::table::Fill;

/// How long a generation collects nonces. Kamailio's are valid for that long, Asterisk's for 32
/// seconds.
const GENERATION: Duration = Duration::from_secs(300);
const SLOTS_PER_BUCKET: usize = 4;
/// Maximum number of fingerprints that one insertion may relocate. Buckets of four fill to 95 %
/// with fewer.
const MAX_KICKS: usize = 128;

/// Digits of the constant part of a tag by SER and its descendants.
const CONSTANT_DIGITS: usize = 32;

/// The minimum length of a repeated text. A shorter one may be part of another by chance.
const MIN_REPEATED: usize = 4;
/// The number of bytes that a nonce must have besides those that it repeats from the request.
const UNKNOWN_BYTES: usize = 8;

/// The number of slots for the latest victims, and for the latest nonces. Entries with the same
/// slot evict each other.
const LATEST_SLOTS: usize = 1_024;

/// The size of the bitmap of shared nonces in words: one page. Kamailio shares 300 nonces in a
/// generation.
const SHARED_WORDS: usize = 512;
/// The size of the bitmap of all sent nonces in words. 50,000 nonces in a generation set a sixth of
/// the bits.
const SENT_WORDS: usize = 4_096;

type Bucket = [u32; SLOTS_PER_BUCKET];

/// What a nonce in credentials proves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Echo {
    /// Nothing: the victim did not send this nonce to this source lately.
    Nothing,
    /// The victim sent the nonce to this source and to others.
    Shared,
    /// The victim sent the nonce to this source only, so the source has received it.
    Own,
}

/// A nonce that a victim has sent.
#[derive(Clone, Copy)]
struct SentNonce {
    /// The nonce's hash.
    nonce: u64,
    by: Subject,
    to: Subject,
}

/// The latest nonces of the victims.
struct LatestNonces {
    by_nonce: Paged<Option<SentNonce>, 128>,
    by_victim: Paged<Option<SentNonce>, 128>,
}

impl LatestNonces {
    fn new() -> Self {
        Self {
            by_nonce: Paged::new(LATEST_SLOTS),
            by_victim: Paged::new(LATEST_SLOTS),
        }
    }

    /// Notes a sent nonce. Returns whether another source was sent the same one just before, with
    /// no other nonce of that sender in between. A proxy that forwards a nonce was sent it too,
    /// before this packet or, for a retransmission, after it. Only our own systems are compared
    /// with each other: an attacker could repeat its nonce in a challenge of its own, to make the
    /// nonce useless as proof.
    fn record_and_check_shared(&mut self, sent_nonce: SentNonce, is_ours: bool) -> bool {
        let SentNonce { nonce, by, to } = sent_nonce;
        let same_nonce_before = self
            .by_nonce
            .get_mut(slot_of_nonce(nonce))
            .and_then(|slot| slot.replace(sent_nonce));
        let same_nonce_before = if is_ours { same_nonce_before } else { None };
        let same_nonce_before =
            same_nonce_before.filter(|before| self.latest(before.by) == Some(nonce));
        let same_victim_before = self
            .by_victim
            .get_mut(slot_of(by))
            .and_then(|slot| slot.replace(sent_nonce));
        let same_victim_before = same_victim_before.filter(|before| before.by == by);
        [same_victim_before, same_nonce_before]
            .into_iter()
            .flatten()
            .any(|before| {
                before.nonce == nonce && before.to != to && before.to != by && before.by != to
            })
    }

    fn latest(&self, victim: Subject) -> Option<u64> {
        let latest = self.by_victim.get(slot_of(victim));
        latest
            .filter(|latest| latest.by == victim)
            .map(|latest| latest.nonce)
    }
}

fn slot_of_nonce(hash: u64) -> usize {
    hash as usize % LATEST_SLOTS
}

/// Attackers cannot choose the victims' addresses, so this hash needs no secret.
fn slot_of(victim: Subject) -> usize {
    (victim.number().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize % LATEST_SLOTS
}

/// The number of nonces in a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FilterSize {
    buckets: usize,
}

impl FilterSize {
    /// A size for this many nonces in 300 seconds, at most 16 million (64 MiB for each generation).
    /// Memory is allocated as nonces arrive, so an idle host needs none.
    pub fn for_nonces(nonces: usize) -> Self {
        // Full filters lose nonces, so a tenth stays free.
        let slots = nonces.clamp(SLOTS_PER_BUCKET, 16_000_000) / 9 * 10 + SLOTS_PER_BUCKET;
        Self {
            buckets: (slots / SLOTS_PER_BUCKET).next_power_of_two(),
        }
    }

    /// Number of nonces that fills a generation: nine slots of ten.
    const fn nonces(self) -> usize {
        self.buckets * SLOTS_PER_BUCKET / 10 * 9
    }
}

impl Default for FilterSize {
    /// 900,000 nonces: 3,000 challenges a second, in 4 MiB a generation.
    fn default() -> Self {
        Self::for_nonces(900_000)
    }
}

/// The response that carried a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TagOrigin {
    /// A refusal.
    Refused,
    /// An answered call.
    Answered,
    /// A refusal or an answered call, but the tag is predictable and proves nothing.
    Predictable,
}

impl TagOrigin {
    /// The hash of a tag with this origin. All origins share its first bucket, and so its cache
    /// line.
    const fn mark(self, tag: u64) -> u64 {
        tag ^ (self as u64) << 8
    }
}

/// The hashes of a nonce in credentials, and of the nonce with its source and victim.
#[derive(Clone, Copy)]
pub(crate) struct EchoHashes {
    nonce: u64,
    pair: u64,
}

/// Nonces and tags, with the sources that were sent them.
pub(crate) struct NonceEcho {
    key: Key,
    current: Filter,
    previous: Filter,
    started: Timestamp,
    size: FilterSize,
    /// The number of fingerprints in the current generation.
    held: usize,
    lost: u64,
    /// The latest hash. It is added before the next use of the filter, when its bucket is loaded.
    pending: Option<u64>,
    latest: LatestNonces,
    /// When a nonce was last sent to a second source.
    shared: Option<Timestamp>,
}

impl NonceEcho {
    pub(crate) fn new(size: FilterSize, key: Key) -> Self {
        Self {
            key,
            current: Filter::new(size),
            previous: Filter::new(size),
            started: Timestamp::ZERO,
            size,
            held: 0,
            lost: 0,
            pending: None,
            latest: LatestNonces::new(),
            shared: None,
        }
    }

    /// Notes that a victim sent a nonce to a source.
    /// `by` is the victim, `to` the source, and `is_ours` says whether the victim is one of our
    /// systems.
    pub(crate) fn sent(
        &mut self,
        to: IpAddr,
        by: IpAddr,
        is_ours: bool,
        nonce: &[u8],
        now: Timestamp,
    ) {
        self.rotate(now);
        let nonce = self.nonce_hash(nonce);
        self.queue_insert(self.pair_hash(to, by, nonce));
        self.current.sent.set(nonce);
        let sent_nonce = SentNonce {
            nonce,
            by: Subject::of(by),
            to: Subject::of(to),
        };
        if self.latest.record_and_check_shared(sent_nonce, is_ours) {
            self.record_shared_hash(nonce, now);
        }
    }

    /// Records that a nonce may be known to others besides its receiver.
    #[cold]
    pub(crate) fn mark_shared(&mut self, nonce: &[u8], now: Timestamp) {
        self.rotate(now);
        self.record_shared_hash(self.nonce_hash(nonce), now);
    }

    fn record_shared_hash(&mut self, nonce: u64, now: Timestamp) {
        self.shared = Some(now);
        self.current.shared.set(nonce);
        self.queue_insert(self.shared_hash(nonce));
    }

    /// Hashes the nonce of a source's credentials, and starts to load its bucket.
    pub(crate) fn hash_echo(&self, from: IpAddr, to: IpAddr, nonce: &[u8]) -> EchoHashes {
        let nonce = self.nonce_hash(nonce);
        let pair = self.pair_hash(from, to, nonce);
        self.current.prefetch(pair);
        self.previous.prefetch(pair);
        EchoHashes { nonce, pair }
    }

    /// What credentials with this nonce prove about their source.
    pub(crate) fn check_echo(
        &mut self,
        EchoHashes { nonce, pair }: EchoHashes,
        now: Timestamp,
    ) -> Echo {
        self.rotate(now);
        if !self.has(pair) {
            return Echo::Nothing;
        }
        let is_any_shared = self
            .shared
            .is_some_and(|shared| now.since(shared) < GENERATION * 2);
        let may_be_shared =
            || self.current.shared.may_have(nonce) || self.previous.shared.may_have(nonce);
        if is_any_shared && may_be_shared() && self.has(self.shared_hash(nonce)) {
            Echo::Shared
        } else {
            Echo::Own
        }
    }

    /// Whether this nonce may have been sent lately, to any source. If not, it has expired or is
    /// invented.
    pub(crate) fn may_be_valid(&self, repeated: EchoHashes) -> bool {
        self.current.sent.may_have(repeated.nonce) || self.previous.sent.may_have(repeated.nonce)
    }

    /// Notes the victim's tag in a response to an INVITE. A source that knows it has received the
    /// response (RFC 3261, 12.1.1), unless the tag is predictable.
    pub(crate) fn record_sent_tag(
        &mut self,
        to: IpAddr,
        by: IpAddr,
        tag: &[u8],
        origin: TagOrigin,
        now: Timestamp,
    ) {
        self.rotate(now);
        let hash = self.tag_hash(to, by, tag);
        let is_predictable = is_checksum_tag(tag)
            || (origin == TagOrigin::Refused && self.record_refusal_tag(hash, by, tag));
        self.queue_insert(
            if is_predictable {
                TagOrigin::Predictable
            } else {
                origin
            }
            .mark(hash),
        );
    }

    /// Notes the tag of a refusal. Returns whether another source was sent it before this one.
    fn record_refusal_tag(&mut self, hash: u64, by: IpAddr, tag: &[u8]) -> bool {
        let tag_key = self
            .key
            .sip_hash(Purpose::SharedNonce)
            .address(by)
            .bytes(tag)
            .finish();
        let was_sent_to_others = self.has(tag_key) && !self.has(TagOrigin::Refused.mark(hash));
        self.queue_insert(tag_key);
        was_sent_to_others
    }

    /// The kind of response in which the victim sent this tag to this source; `None` if it did not
    /// in the last minutes.
    pub(crate) fn tag_echo(
        &mut self,
        from: IpAddr,
        to: IpAddr,
        tag: &[u8],
        now: Timestamp,
    ) -> Option<TagOrigin> {
        self.rotate(now);
        let origins = [
            TagOrigin::Predictable,
            TagOrigin::Refused,
            TagOrigin::Answered,
        ];
        let hash = self.tag_hash(from, to, tag);
        origins
            .into_iter()
            .find(|origin| self.has(origin.mark(hash)))
    }

    /// Remembers a keyed hash of some other fact, for as long as a nonce.
    pub(crate) fn mark(&mut self, fact: u64, now: Timestamp) {
        self.rotate(now);
        self.queue_insert(fact);
    }

    /// Whether this fact was marked lately.
    pub(crate) fn is_marked(&self, fact: u64) -> bool {
        self.pending == Some(fact) || self.has(fact)
    }

    /// Fill level of the current generation.
    pub(crate) fn fill(&self) -> Fill {
        let is_new = self.pending.is_some_and(|hash| !self.current.has(hash));
        Fill {
            held: self.held + usize::from(is_new),
            capacity: self.size.nonces(),
        }
    }

    /// Fingerprints lost in a full generation. Their nonces prove nothing.
    pub(crate) const fn lost(&self) -> u64 {
        self.lost
    }

    fn nonce_hash(&self, nonce: &[u8]) -> u64 {
        self.key.sip_hash(Purpose::Nonce).bytes(nonce).finish()
    }

    fn pair_hash(&self, source: IpAddr, victim: IpAddr, nonce: u64) -> u64 {
        self.key
            .sip_hash(Purpose::Echo)
            .address(source)
            .address(victim)
            .add_u64(nonce)
            .finish()
    }

    fn shared_hash(&self, nonce: u64) -> u64 {
        self.key
            .sip_hash(Purpose::SharedNonce)
            .add_u64(nonce)
            .finish()
    }

    fn has(&self, hash: u64) -> bool {
        self.current.has(hash) || self.previous.has(hash)
    }

    fn tag_hash(&self, source: IpAddr, victim: IpAddr, tag: &[u8]) -> u64 {
        self.key
            .sip_hash(Purpose::Tag)
            .address(source)
            .address(victim)
            .bytes(tag)
            .finish()
    }

    fn queue_insert(&mut self, hash: u64) {
        self.current.prefetch(hash);
        self.flush_pending();
        self.pending = Some(hash);
    }

    /// Adds the pending hash to the filter.
    #[inline]
    fn flush_pending(&mut self) {
        let Some(hash) = self.pending.take() else {
            return;
        };
        match self.current.insert(hash) {
            Inserted::Known => {}
            Inserted::New => self.held += 1,
            Inserted::Lost => (self.held, self.lost) = (self.held + 1, self.lost + 1),
        }
    }

    /// Starts a new generation when the current one is old or full. Under a flood of challenges,
    /// the latest nonces matter most.
    fn rotate(&mut self, now: Timestamp) {
        self.flush_pending();
        let age = now.since(self.started);
        if age < GENERATION && self.held < self.size.nonces() {
            return;
        }
        let fresh = Filter::new(self.size);
        let ended = std::mem::replace(&mut self.current, fresh);
        self.previous = if age < GENERATION * 2 {
            ended
        } else {
            Filter::new(self.size)
        };
        self.started = now;
        self.held = 0;
    }
}

/// Whether a tag repeats one of these fields of the request, or a part of it.
pub(crate) fn is_tag_derived_from(tag: &[u8], fields: [&[u8]; 3]) -> bool {
    let is_in = |part: &[u8], whole: &[u8]| {
        part == whole || (part.len() >= MIN_REPEATED && contains(whole, part))
    };
    fields
        .into_iter()
        .any(|field| is_in(tag, field) || is_in(field, tag))
}

/// Whether a nonce is nearly all taken from one of these fields of the request. A smaller part must
/// not count: a guesser could choose fields that void the proof against it, such as the time in the
/// nonce.
#[inline]
pub(crate) fn is_nonce_derived_from(nonce: &[u8], fields: [&[u8]; 2]) -> bool {
    fields.into_iter().any(|field| {
        if nonce.len() <= field.len() {
            nonce.len() >= MIN_REPEATED && contains(field, nonce)
        } else {
            field.len() >= MIN_REPEATED
                && nonce.len() < field.len() + UNKNOWN_BYTES
                && contains(nonce, field)
        }
    })
}

#[inline]
fn contains(whole: &[u8], part: &[u8]) -> bool {
    let Some(start) = part.first_chunk::<MIN_REPEATED>() else {
        return false;
    };
    whole
        .windows(part.len())
        .any(|window| window.starts_with(start) && window == part)
}

/// Whether the tag is an MD5 of the server's name and address, a separator, and a checksum of the
/// request's Via and Call-ID. Kamailio 5.6 sends the same one to every source.
fn is_checksum_tag(tag: &[u8]) -> bool {
    let Some((constant, [separator, checksum @ ..])) = tag.split_at_checked(CONSTANT_DIGITS) else {
        return false;
    };
    let is_hex = |digits: &[u8]| digits.iter().all(u8::is_ascii_hexdigit);
    is_hex(constant)
        && matches!(separator, b'.' | b'-')
        && matches!(checksum.len(), 4..=8)
        && is_hex(checksum)
}

/// Result of adding a fingerprint.
enum Inserted {
    Known,
    New,
    /// The filter was full, and this or another fingerprint was lost.
    Lost,
}

/// A cuckoo filter. A fingerprint is in one of two buckets; each can be computed from the other and
/// the fingerprint. Zero is a free slot.
///
/// A full bucket stays full, and a fingerprint goes to its second bucket only if the first is full.
/// So while the first bucket has a free slot, the second need not be searched.
struct Filter {
    /// The buckets, allocated in pages of 4 KiB.
    buckets: Paged<Bucket, 256>,
    /// This bitmap and the next let most nonces skip a second lookup in the buckets.
    shared: NonceBitmap<SHARED_WORDS>,
    sent: NonceBitmap<SENT_WORDS>,
}

/// A bit for each nonce, by its hash.
struct NonceBitmap<const WORDS: usize>(Paged<u64, 512>);

impl<const WORDS: usize> NonceBitmap<WORDS> {
    fn new() -> Self {
        Self(Paged::new(WORDS))
    }

    fn set(&mut self, nonce: u64) {
        if let Some(word) = self.0.get_mut((nonce / 64) as usize % WORDS) {
            *word |= 1 << (nonce % 64);
        }
    }

    fn may_have(&self, nonce: u64) -> bool {
        self.0.get((nonce / 64) as usize % WORDS) >> (nonce % 64) & 1 == 1
    }
}

impl Filter {
    fn new(size: FilterSize) -> Self {
        Self {
            buckets: Paged::new(size.buckets),
            shared: NonceBitmap::new(),
            sent: NonceBitmap::new(),
        }
    }

    fn prefetch(&self, hash: u64) {
        self.buckets.prefetch(self.fingerprint_and_bucket(hash).1);
    }

    fn has(&self, hash: u64) -> bool {
        let (fingerprint, index) = self.fingerprint_and_bucket(hash);
        let first = self.bucket(index);
        first.contains(&fingerprint)
            || (!first.contains(&0)
                && self
                    .bucket(self.alternate_bucket(index, fingerprint))
                    .contains(&fingerprint))
    }

    /// Adds a fingerprint.
    fn insert(&mut self, hash: u64) -> Inserted {
        let (mut fingerprint, first) = self.fingerprint_and_bucket(hash);
        if self.bucket(first).contains(&fingerprint) {
            return Inserted::Known;
        }
        if self.put_in_free_slot(first, fingerprint) {
            return Inserted::New;
        }
        let mut index = self.alternate_bucket(first, fingerprint);
        if self.bucket(index).contains(&fingerprint) {
            return Inserted::Known;
        }
        if self.put_in_free_slot(index, fingerprint) {
            return Inserted::New;
        }
        for kick in 0..MAX_KICKS {
            fingerprint = self.swap(index, kick % SLOTS_PER_BUCKET, fingerprint);
            index = self.alternate_bucket(index, fingerprint);
            if self.put_in_free_slot(index, fingerprint) {
                return Inserted::New;
            }
        }
        Inserted::Lost
    }

    /// The fingerprint and its first bucket, from different bits of the hash.
    fn fingerprint_and_bucket(&self, hash: u64) -> (u32, usize) {
        let [a, b, c, d, e, f, g, h] = hash.to_le_bytes();
        (
            u32::from_le_bytes([a, b, c, d]).max(1),
            u32::from_le_bytes([e, f, g, h]) as usize & self.mask(),
        )
    }

    fn alternate_bucket(&self, index: usize, fingerprint: u32) -> usize {
        (index ^ fingerprint.wrapping_mul(0x5bd1_e995) as usize) & self.mask()
    }

    /// The number of buckets is a power of two.
    fn mask(&self) -> usize {
        self.buckets.len() - 1
    }

    fn bucket(&self, index: usize) -> Bucket {
        self.buckets.get(index)
    }

    fn put_in_free_slot(&mut self, index: usize, fingerprint: u32) -> bool {
        let free = self
            .buckets
            .get_mut(index)
            .and_then(|bucket| bucket.iter_mut().find(|slot| **slot == 0));
        free.map(|slot| *slot = fingerprint).is_some()
    }

    fn swap(&mut self, index: usize, slot: usize, fingerprint: u32) -> u32 {
        let stored = self
            .buckets
            .get_mut(index)
            .and_then(|bucket| bucket.get_mut(slot));
        stored.map_or(0, |stored| std::mem::replace(stored, fingerprint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const VICTIM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));

    impl NonceEcho {
        fn echo(&mut self, from: IpAddr, to: IpAddr, nonce: &[u8], now: Timestamp) -> Echo {
            self.check_echo(self.hash_echo(from, to, nonce), now)
        }
    }

    fn echo(nonces: usize) -> NonceEcho {
        NonceEcho::new(FilterSize::for_nonces(nonces), Key::new([1; 16]))
    }

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn an_echo_counts_only_for_its_source_victim_and_nonce() {
        let mut echo = echo(100);
        echo.sent(SOURCE, VICTIM, true, b"n", at(0));
        assert_eq!(echo.echo(SOURCE, VICTIM, b"n", at(1)), Echo::Own);
        assert_eq!(echo.echo(SOURCE, VICTIM, b"m", at(1)), Echo::Nothing);
        assert_eq!(echo.echo(VICTIM, SOURCE, b"n", at(1)), Echo::Nothing);
        assert_eq!(echo.echo(SOURCE, SOURCE, b"n", at(1)), Echo::Nothing);
    }

    #[test]
    fn a_predictable_tag_is_no_proof() {
        let mut echo = echo(100);
        for (tag, proves) in [
            ("028c63d1fdf1b1daa5c0338e3910468e.32746fd0", false),
            ("028c63d1fdf1b1daa5c0338e3910468e-c3bb", false),
            ("028c63d1fdf1b1daa5c0338e3910468e", true),
            ("028c63d1fdf1b1daa5c0338e3910468e.", true),
            ("as3f2b91c0", true),
        ] {
            echo.record_sent_tag(SOURCE, VICTIM, tag.as_bytes(), TagOrigin::Refused, at(0));
            let origin = if proves {
                TagOrigin::Refused
            } else {
                TagOrigin::Predictable
            };
            assert_eq!(
                echo.tag_echo(SOURCE, VICTIM, tag.as_bytes(), at(1)),
                Some(origin),
                "{tag}"
            );
        }
    }

    #[test]
    fn a_tag_that_another_source_was_sent_is_no_proof() {
        let mut echo = echo(100);
        let other = address("203.0.113.9");
        for source in [other, other, SOURCE, SOURCE] {
            echo.record_sent_tag(source, VICTIM, b"constant", TagOrigin::Refused, at(0));
        }
        let origins =
            [other, SOURCE].map(|source| echo.tag_echo(source, VICTIM, b"constant", at(1)));
        assert_eq!(
            origins,
            [Some(TagOrigin::Refused), Some(TagOrigin::Predictable)]
        );
    }

    #[test]
    fn what_repeats_the_request_follows_from_it() {
        let fields = [&b"z9hG4bK-77ab01"[..], b"c4ll@host", b"t1"];
        for tag in ["z9hG4bK-77ab01", "77ab01", "x-c4ll@host", "t1"] {
            assert!(is_tag_derived_from(tag.as_bytes(), fields), "{tag}");
        }
        assert!(!is_tag_derived_from(b"as3ft1b91", fields));
        let with_call = |nonce: &str, call: &str| {
            is_nonce_derived_from(nonce.as_bytes(), [b"z9hG4bK-77ab01", call.as_bytes()])
        };
        assert!(with_call("77ab01", "c") && with_call("n-c4ll@host", "c4ll@host"));
        assert!(
            !with_call("1798000000/9e107d9d372bb6826bd81d3542a419d6", "1798000000"),
            "most of it is unknown"
        );
    }

    #[test]
    fn an_outsider_cannot_void_a_nonce_by_repeating_it() {
        let mut echo = echo(100);
        echo.sent(SOURCE, VICTIM, true, b"n", at(0));
        echo.sent(
            address("192.0.2.3"),
            address("203.0.113.9"),
            false,
            b"n",
            at(0),
        );
        assert_eq!(echo.echo(SOURCE, VICTIM, b"n", at(1)), Echo::Own);
    }

    #[test]
    fn a_nonce_is_known_for_five_to_ten_minutes() {
        for (sent, known_until, forgotten) in [(0, 299, 600), (299, 598, 900)] {
            let mut echo = echo(100);
            echo.sent(SOURCE, VICTIM, true, b"first", at(0));
            echo.sent(SOURCE, VICTIM, true, b"n", at(sent));
            assert_eq!(echo.echo(SOURCE, VICTIM, b"n", at(known_until)), Echo::Own);
            assert_eq!(
                echo.echo(SOURCE, VICTIM, b"n", at(forgotten)),
                Echo::Nothing
            );
        }
        let mut long_silence = echo(100);
        long_silence.sent(SOURCE, VICTIM, true, b"n", at(0));
        assert_eq!(
            long_silence.echo(SOURCE, VICTIM, b"n", at(100_000)),
            Echo::Nothing
        );
    }

    #[test]
    fn as_many_nonces_as_promised_are_all_known_and_no_others() {
        let mut echo = echo(50_000);
        for number in 0..50_000_u32 {
            echo.sent(SOURCE, VICTIM, true, &number.to_le_bytes(), at(0));
        }
        assert_eq!(echo.lost(), 0);
        assert!((0..50_000_u32).all(|number| echo.echo(
            SOURCE,
            VICTIM,
            &number.to_le_bytes(),
            at(1)
        ) == Echo::Own));
        let false_proofs = (50_000..1_050_000_u32)
            .filter(|number| {
                echo.echo(SOURCE, VICTIM, &number.to_le_bytes(), at(1)) != Echo::Nothing
            })
            .count();
        assert_eq!(false_proofs, 0);
    }

    #[test]
    fn the_oldest_nonces_are_evicted_first() {
        let mut echo = echo(1_000);
        for number in 0..10_000_u32 {
            echo.sent(SOURCE, VICTIM, true, &number.to_le_bytes(), at(0));
        }
        assert_eq!(echo.lost(), 0);
        assert!((9_200..10_000_u32).all(|number| echo.echo(
            SOURCE,
            VICTIM,
            &number.to_le_bytes(),
            at(1)
        ) == Echo::Own));
        assert_eq!(
            echo.echo(SOURCE, VICTIM, &0_u32.to_le_bytes(), at(1)),
            Echo::Nothing
        );
    }

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_nonce_sent_to_several_sources_is_no_proof() {
        let attacker = address("203.0.113.9");
        for (by_first, by_then) in [(VICTIM, VICTIM), (VICTIM, address("2001:db8::5"))] {
            for (first, then) in [(attacker, SOURCE), (SOURCE, attacker)] {
                let mut echo = echo(100);
                echo.sent(SOURCE, VICTIM, true, b"own", at(0));
                echo.sent(first, by_first, true, b"n", at(0));
                echo.sent(first, by_first, true, b"n", at(0));
                echo.sent(then, by_then, true, b"n", at(0));
                assert_eq!(echo.echo(first, by_first, b"n", at(1)), Echo::Shared);
                assert_eq!(echo.echo(SOURCE, VICTIM, b"own", at(1)), Echo::Own);
                assert_eq!(echo.echo(then, by_then, b"n", at(599)), Echo::Shared);
            }
        }
        let mut one_64 = echo(100);
        one_64.sent(address("2001:db8::1"), VICTIM, true, b"n", at(0));
        one_64.sent(address("2001:db8::2"), VICTIM, true, b"n", at(0));
        assert_eq!(
            one_64.echo(address("2001:db8::1"), VICTIM, b"n", at(1)),
            Echo::Own
        );
    }

    #[test]
    fn a_proxy_that_passes_a_nonce_on_does_not_share_it() {
        let proxy = address("192.0.2.3");
        let mut echo = echo(100);
        for _ in 0..2 {
            echo.sent(proxy, VICTIM, true, b"n", at(0));
            echo.sent(SOURCE, proxy, true, b"n", at(0));
        }
        assert_eq!(echo.echo(SOURCE, proxy, b"n", at(1)), Echo::Own);
        assert_eq!(echo.echo(proxy, VICTIM, b"n", at(1)), Echo::Own);
    }

    #[test]
    fn tags_are_no_nonces() {
        let mut echo = echo(100);
        echo.record_sent_tag(SOURCE, VICTIM, b"n", TagOrigin::Answered, at(0));
        assert_eq!(
            echo.tag_echo(SOURCE, VICTIM, b"n", at(1)),
            Some(TagOrigin::Answered)
        );
        assert_eq!(echo.echo(SOURCE, VICTIM, b"n", at(1)), Echo::Nothing);
    }

    #[test]
    fn the_same_nonce_sent_again_takes_no_more_room() {
        let mut echo = echo(4);
        for _ in 0..1_000 {
            echo.sent(SOURCE, VICTIM, true, b"n", at(0));
        }
        assert_eq!(echo.lost(), 0);
    }
}
