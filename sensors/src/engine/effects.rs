//! Verifies blocks by their effect: a telephone system that answers a blocked source is
//! unprotected, whatever the kernel's table holds.
//!
//! Only responses are read, since the fast path hides the requests of a blocked source. A system
//! may still owe responses to requests from before the block, and repeats some. So each transaction
//! counts once, and a block has failed once more transactions are answered than the source had
//! recently begun.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::coverage::Coverage;
use super::prepared::Origin;
use super::{CapturedMessage, Engine};
use crate::detect::Subject;
use crate::keyed::{Key, Purpose};
use crate::table::Table;

/// The maximum number of blocks of one address or one IPv6 /64 that are checked.
const MAX_BLOCKS_PER_SUBJECT: usize = 512;
/// The maximum number of spared phones: as many as the kernel's two sets hold.
const MAX_SPARED: usize = 262_144;
/// The maximum number of transactions that are remembered, so that a repeated response does not
/// count.
const MAX_COUNTED: usize = 16_384;
/// The maximum number of systems that are remembered as answering blocked sources.
const MAX_SYSTEMS: usize = 256;
/// Sources share 2^12 request counters. A collision only delays the detection of a failed block.
const SLOT_BITS: u32 = 12;
/// A request is counted for at least this long, which is more than a response is repeated (64 x
/// T1).
const PERIOD: Duration = Duration::from_secs(40);
/// This many responses beyond the counted requests are tolerated, since a capture can lose a frame.
const TOLERATED_RESPONSES: u32 = 3;
/// Once a block is this old, no earlier request is still open, and a fixed number of responses
/// proves its failure.
const SETTLED_AFTER: Duration = Duration::from_secs(60);
const SETTLED_ANSWERS: u32 = 2;
/// A system reports a request when it reads it, which may be this long after its arrival.
const REPORTS_LAG: Duration = Duration::from_secs(2);
/// The kernel may end a block this much earlier than the sensor expects.
const END_MARGIN: Duration = Duration::from_secs(10);
/// A sensor learns of an unblocked or allowlisted address later than the kernel, so a failed block
/// is confirmed only after this time.
const CONFIRMED_AFTER: Duration = Duration::from_secs(3);
/// How long the packets of blocked sources are analysed after a block seems to have failed, without
/// confirmation.
const DOUBT_LASTS: Duration = Duration::from_secs(30);

/// Which packets of its source a block drops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reach {
    /// All signalling.
    Signalling,
    /// All signalling, because the source is on the denylist.
    Denied,
    /// The signalling of the source's whole IPv6 /64.
    Network,
    /// Packets to the cluster's SIP ports.
    Sip,
    /// Packets from one source port to the cluster's SIP ports.
    Port(u16),
    /// Packets from one source port to this system.
    PortAtSystem(u16, IpAddr),
    /// Packets to this system from the address or its /64, except from spared phones.
    AroundPhones(IpAddr),
}

/// A change of what the kernel drops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockChange {
    /// The kernel drops a source for this long from now on.
    Began(IpAddr, Reach, Duration),
    /// The kernel no longer drops the source.
    Ended(IpAddr, Reach),
    /// The kernel no longer drops any single port of this source.
    PortsEnded(IpAddr),
    /// A phone passes the blocks at a system.
    Spared(SocketAddr, IpAddr),
    /// The phone no longer passes the blocks at the system.
    NotSpared(SocketAddr, IpAddr),
}

impl BlockChange {
    /// The maximum number of blocks that a sensor verifies. Further ones are not verified.
    pub const MAX_VERIFIED: usize = 65_536;
    /// How long a sensor remembers that a system has answered a blocked source.
    pub const PROOF_LASTS: Duration = Duration::from_secs(3_600);
}

/// The endpoints of a response.
#[derive(Clone, Copy)]
struct Answer {
    system: SocketAddr,
    client: SocketAddr,
    /// Whether the system's port is one of the cluster's SIP ports.
    is_from_sip_port: bool,
}

struct Block {
    source: IpAddr,
    reach: Reach,
    since: Timestamp,
    until: Timestamp,
    /// The number of the source's recent requests, which the system may still answer. It is set at
    /// the first response, when all earlier frames have been read.
    owed_responses: Option<u32>,
    answers: u32,
    settled_answers: u32,
}

impl Block {
    /// Counts a new transaction. Returns whether the block has failed.
    fn count(&mut self, now: Timestamp) -> bool {
        self.answers = self.answers.saturating_add(1);
        if now.since(self.since) >= SETTLED_AFTER {
            self.settled_answers = self.settled_answers.saturating_add(1);
        }
        self.owed_responses
            .is_some_and(|owed| owed + TOLERATED_RESPONSES < self.answers)
            || self.settled_answers >= SETTLED_ANSWERS
    }
}

/// The state that all sources with one hash share. It lets traffic of unblocked sources skip the
/// lookup of blocks.
#[derive(Clone, Copy, Default)]
struct Slot {
    requests: u16,
    earlier_requests: u16,
    has_block: bool,
}

/// The kernel's blocks, and the responses that their sources have received in spite of them.
pub(super) struct Effects {
    key: Key,
    slots: Box<[Slot]>,
    period_began: Timestamp,
    blocks: HashMap<Subject, Vec<Block>, Key>,
    block_count: usize,
    spared: HashSet<(SocketAddr, IpAddr), Key>,
    counted: Table<u64, ()>,
    /// The responses that show a failed block and wait for confirmation, by system.
    unconfirmed_failures: BTreeMap<SocketAddr, (Answer, Timestamp)>,
    /// The systems that answer blocked sources, each with the time until which that is assumed.
    answering_systems: BTreeMap<IpAddr, Timestamp>,
    /// How long the fast path should pause, because of blocks that failed since the host last
    /// fetched this value.
    pause: Option<Duration>,
}

impl Effects {
    pub(super) fn new(key: Key) -> Self {
        Self {
            key,
            slots: vec![Slot::default(); 1 << SLOT_BITS].into(),
            period_began: Timestamp::ZERO,
            blocks: HashMap::with_hasher(key),
            block_count: 0,
            spared: HashSet::with_hasher(key),
            counted: Table::new(MAX_COUNTED, key),
            unconfirmed_failures: BTreeMap::new(),
            answering_systems: BTreeMap::new(),
            pause: None,
        }
    }

    #[inline(always)]
    fn slot(&mut self, source: IpAddr) -> Option<&mut Slot> {
        let hash = Subject::of(source)
            .number()
            .wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.slots
            .get_mut((hash >> (u64::BITS - SLOT_BITS)) as usize)
    }

    #[inline(always)]
    pub(super) fn count_request(&mut self, source: IpAddr) {
        if let Some(slot) = self.slot(source) {
            slot.requests = slot.requests.saturating_add(1);
        }
    }

    #[inline(always)]
    pub(super) fn may_be_blocked(&mut self, source: IpAddr) -> bool {
        self.block_count != 0 && self.slot(source).is_some_and(|slot| slot.has_block)
    }

    /// Whether packets of blocked sources are known to reach this system.
    #[inline]
    pub(super) fn answers_blocked_sources(&self, system: IpAddr) -> bool {
        self.answering_systems.contains_key(&system)
    }

    fn apply_change(&mut self, change: BlockChange, now: Timestamp) {
        match change {
            BlockChange::Began(source, reach, duration) => {
                self.begin(source, reach, now, now.after(duration))
            }
            BlockChange::Ended(source, reach) => {
                self.end(source, |other_reach| other_reach == reach)
            }
            BlockChange::PortsEnded(source) => {
                self.end(source, |reach| matches!(reach, Reach::Port(_)))
            }
            BlockChange::Spared(phone, system) if self.spared.len() < MAX_SPARED => {
                self.spared.insert((phone, system));
            }
            BlockChange::Spared(..) => {}
            BlockChange::NotSpared(phone, system) => _ = self.spared.remove(&(phone, system)),
        }
    }

    fn begin(&mut self, source: IpAddr, reach: Reach, now: Timestamp, until: Timestamp) {
        let is_full = self.block_count >= BlockChange::MAX_VERIFIED;
        if is_full && !self.blocks.contains_key(&Subject::of(source)) {
            return;
        }
        if let Some(slot) = self.slot(source) {
            slot.has_block = true;
        }
        let blocks = self
            .blocks
            .entry(Subject::of(source))
            .or_insert_with(|| Vec::with_capacity(1));
        let new = Block {
            source,
            reach,
            since: now,
            until,
            owed_responses: None,
            answers: 0,
            settled_answers: 0,
        };
        let has_room = !is_full && blocks.len() < MAX_BLOCKS_PER_SUBJECT;
        match blocks
            .iter_mut()
            .find(|block| block.source == source && block.reach == reach)
        {
            Some(known) if now < known.until => known.until = until,
            Some(ended) => *ended = new,
            None if has_room => {
                blocks.push(new);
                self.block_count += 1;
            }
            None => {}
        }
    }

    fn end(&mut self, source: IpAddr, reach_matches: impl Fn(Reach) -> bool) {
        let Some(blocks) = self.blocks.get_mut(&Subject::of(source)) else {
            return;
        };
        self.block_count -= blocks
            .extract_if(.., |block| {
                block.source == source && reach_matches(block.reach)
            })
            .count();
        if blocks.is_empty() {
            self.blocks.remove(&Subject::of(source));
        }
    }

    /// Replaces all blocks. A block that stays keeps its age and its counts.
    fn replace(&mut self, changes: &[BlockChange], now: Timestamp) {
        let mut old_blocks = std::mem::replace(&mut self.blocks, HashMap::with_hasher(self.key));
        self.block_count = 0;
        self.spared.clear();
        for slot in self.slots.iter_mut() {
            slot.has_block = false;
        }
        for change in changes {
            if let BlockChange::Began(source, reach, _) = *change
                && self.block_count < BlockChange::MAX_VERIFIED
                && let Some(earlier) = old_blocks.get_mut(&Subject::of(source))
                && let Some(index) = earlier
                    .iter()
                    .position(|block| block.source == source && block.reach == reach)
            {
                let blocks = self
                    .blocks
                    .entry(Subject::of(source))
                    .or_insert_with(|| Vec::with_capacity(1));
                blocks.push(earlier.swap_remove(index));
                self.block_count += 1;
            }
            self.apply_change(*change, now);
        }
    }

    /// The block that should have dropped the request to which this is the response.
    fn block_of(&mut self, answer: Answer, now: Timestamp) -> Option<&mut Block> {
        let Answer {
            system,
            client,
            is_from_sip_port,
        } = answer;
        let is_spared =
            || self.spared.len() >= MAX_SPARED || self.spared.contains(&(client, system.ip()));
        let covers = |block: &Block| {
            let is_source = block.source == client.ip();
            match block.reach {
                Reach::Signalling | Reach::Denied => is_source,
                Reach::Network => true,
                Reach::Sip => is_source && is_from_sip_port,
                Reach::Port(port) => is_source && port == client.port() && is_from_sip_port,
                Reach::PortAtSystem(port, blocked_system) => {
                    is_source && port == client.port() && blocked_system == system.ip()
                }
                Reach::AroundPhones(blocked_system) => {
                    blocked_system == system.ip() && !is_spared()
                }
            }
        };
        let blocks = self.blocks.get_mut(&Subject::of(client.ip()))?;
        blocks.iter_mut().find(|block| {
            block.since <= now && now.after(END_MARGIN) < block.until && covers(block)
        })
    }

    /// Counts a response that a block should have prevented. Returns whether that block has failed.
    fn count(&mut self, answer: Answer, transaction: u64, origin: Origin, now: Timestamp) -> bool {
        let slot = self.slot(answer.client.ip()).copied().unwrap_or_default();
        let is_repeated = self.counted.get(&transaction).is_some();
        self.counted.insert(transaction, ());
        let Some(block) = self.block_of(answer, now) else {
            return false;
        };
        block
            .owed_responses
            .get_or_insert(u32::from(slot.requests) + u32::from(slot.earlier_requests));
        let may_be_earlier =
            matches!(origin, Origin::Report { .. }) && now.since(block.since) < REPORTS_LAG;
        !is_repeated && !may_be_earlier && block.count(now)
    }

    fn forget_old(&mut self, now: Timestamp) {
        self.answering_systems.retain(|_, until| now < *until);
        if now.since(self.period_began) >= PERIOD {
            self.period_began = now;
            for slot in self.slots.iter_mut() {
                slot.earlier_requests = std::mem::take(&mut slot.requests);
            }
        }
    }
}

impl Engine {
    /// Applies changes that the kernel has accepted. `at` is the current time.
    pub fn apply_block_changes(&mut self, changes: &[BlockChange], at: Timestamp) {
        let now = self.timeline.engine_time_at(at);
        for change in changes {
            self.effects.apply_change(*change, now);
        }
    }

    /// Replaces all blocks and spared phones with those that the kernel holds.
    pub fn replace_blocks(&mut self, changes: &[BlockChange], at: Timestamp) {
        let now = self.timeline.engine_time_at(at);
        self.effects.replace(changes, now);
    }

    /// For how long nothing should drop packets before the sensor sees them, if a system has
    /// answered a blocked source since the last call. The sensor may get only copies of that
    /// system's packets.
    pub const fn take_pause_of_fast_path(&mut self) -> Option<Duration> {
        self.effects.pause.take()
    }

    /// Examines a final response to a source that may be blocked.
    #[inline(never)]
    pub(super) fn check_block_effect(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        status: u16,
        origin: Origin,
    ) {
        let CapturedMessage {
            message,
            path,
            source_port,
            seen,
            ..
        } = *captured;
        let Some(cseq) = message.cseq() else { return };
        // A call from before the block may ring for minutes. These responses come at once.
        let is_prompt = cseq.method != b"INVITE" || matches!(status, 401 | 403 | 404 | 407 | 484);
        let answer = Answer {
            system: SocketAddr::new(path.victim, path.victim_port),
            client: SocketAddr::new(path.source, source_port),
            is_from_sip_port: self.prepared.sip_udp_ports.contains(path.victim_port),
        };
        if !is_prompt || seen.is_tunnelled || !self.should_be_dropped(answer, seen.now) {
            return;
        }
        let hash = self
            .key
            .hash(Purpose::Transaction)
            .address(path.source)
            .add_u32(cseq.number);
        let hash = hash.bytes(message.call_id().unwrap_or_default());
        let transaction = hash.bytes(message.branch().unwrap_or_default()).finish();
        if self.effects.count(answer, transaction, origin, seen.now) {
            if self.effects.unconfirmed_failures.len() < MAX_SYSTEMS {
                self.effects
                    .unconfirmed_failures
                    .entry(answer.system)
                    .or_insert((answer, seen.now));
            }
            self.analyse_blocked_sources(path.victim, DOUBT_LASTS, seen.now);
        }
    }

    /// Analyses the packets of blocked sources to this system for some time.
    fn analyse_blocked_sources(&mut self, system: IpAddr, duration: Duration, now: Timestamp) {
        if self.effects.answering_systems.len() < MAX_SYSTEMS
            || self.effects.answers_blocked_sources(system)
        {
            let until = self.effects.answering_systems.entry(system).or_insert(now);
            *until = now.after(duration).max(*until);
        }
        // A server's root can send any response, and must not slow down its host's firewall.
        if !self.servers.has_address(system) {
            self.effects.pause = self.effects.pause.max(Some(duration));
        }
    }

    fn should_be_dropped(&mut self, answer: Answer, now: Timestamp) -> bool {
        let source = answer.client.ip();
        self.effects.block_of(answer, now).is_some()
            && !self.prepared.is_never_blamed(source)
            && !self.prepared.is_allowed(source)
            && !self.prepared.is_on_allowlist(source)
            && !self
                .prepared
                .policy
                .customers
                .lets_through(source, answer.system.ip())
    }

    /// Reports the failed blocks that are still in force after [`CONFIRMED_AFTER`].
    pub(super) fn confirm_failed_blocks(&mut self, now: Timestamp) {
        self.effects.forget_old(now);
        let is_due =
            |_: &SocketAddr, (_, at): &mut (Answer, Timestamp)| now.since(*at) >= CONFIRMED_AFTER;
        for (system, (answer, _)) in
            Vec::from_iter(self.effects.unconfirmed_failures.extract_if(.., is_due))
        {
            if self.should_be_dropped(answer, now) {
                self.coverage_hints.insert(Coverage::AnswersBlocked(system));
                self.analyse_blocked_sources(system.ip(), BlockChange::PROOF_LASTS, now);
            }
        }
    }
}
