//! The open calls of one telephone system. Assigns each message to its leg, and each leg to its
//! call.
//!
//! The main type is [`Ledger`]. Its open legs are bounded, for each system and for the whole host.

mod audio;

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use api_types::compute::{CallRecord, TracedMessage, TracedTransport};
use log_format::time::Timestamp;
use sensors::signalling::{Signal, Transport};

use crate::accounts::Accounts;
use crate::call::{Call, MAX_LEGS};
use crate::leg::Leg;
use crate::toll_fraud::Diversions;
use crate::{failure, micros};
pub use audio::mark_bad_uplink;

/// The maximum number of open legs. Beyond it, the oldest calls are recorded in their present
/// state, unanswered ones first.
const MAX_OPEN_LEGS: usize = 12_288;
/// The maximum number of open legs of all systems of a host. The system that has most loses its
/// oldest calls.
const MAX_LEGS_OF_A_HOST: usize = 2 * MAX_OPEN_LEGS;
/// The number of newest calls that are searched for a new leg's caller.
const MAX_CANDIDATES: usize = 2_048;
/// A call that lasts this long gets a preliminary record, which survives a crash of the host.
const ANNOUNCED_AFTER: Duration = Duration::from_secs(10);
/// Equal messages within this time are one message that two sensors saw. A retransmission comes
/// later.
const DUPLICATE_WITHIN: Duration = Duration::from_millis(150);
/// The maximum number of messages that are remembered to recognise such duplicates.
const MAX_RECENT: usize = 4_096;
const RECENT_FOR: Duration = Duration::from_secs(3);

/// The records that wait for the store.
#[derive(Debug, Default)]
pub struct PendingRecords {
    /// The calls that are over.
    pub ended: Vec<CallRecord>,
    /// Preliminary records of calls in progress.
    pub announced: Vec<CallRecord>,
    pub of_calls: Vec<TracedMessage>,
    /// Messages outside calls, such as registrations and subscriptions.
    pub of_accounts: Vec<TracedMessage>,
}

/// The open calls and the accounts of one telephone system.
#[derive(Default)]
pub struct Ledger {
    pub accounts: Accounts,
    /// Whether the ledger is of a capture file in which no phone has registered at the system yet.
    is_assumed: bool,
    /// The open calls, by an increasing number.
    calls: BTreeMap<u64, Call>,
    last_number: u64,
    open_legs: usize,
    by_call_id: BTreeMap<String, u64>,
    /// The checksums of the latest messages with their times: in order of age, and by checksum.
    recent: (VecDeque<(u32, Timestamp)>, BTreeMap<u32, Timestamp>),
    readings: audio::Readings,
    pub(crate) diversions: Diversions,
    pending_records: PendingRecords,
}

impl Ledger {
    /// The ledger of an address that a capture file seems to show as a telephone system.
    pub(crate) fn for_assumed_system() -> Self {
        Self {
            is_assumed: true,
            ..Self::default()
        }
    }

    /// Processes a SIP message.
    pub fn take(&mut self, signal: Signal) {
        if self.record_and_check_duplicate(&signal) {
            return;
        }
        let is_registration = signal.method == "REGISTER";
        if is_registration && signal.is_peers_request() {
            self.accounts.track_registration(&signal);
            self.is_assumed = false;
        }
        // A phone that is redirected calls through the system again.
        if !signal.diverted_to.is_empty() && self.accounts.account_of(signal.hop.peer, "").is_none()
        {
            self.diversions.record(&signal);
        }
        if self.open_legs >= MAX_OPEN_LEGS {
            self.make_room();
        }
        if let Some(account) = self.add_to_leg(&signal) {
            return self
                .pending_records
                .of_calls
                .push(to_traced_message(signal, account));
        }
        let user = if signal.is_peers_request() && !is_registration {
            &signal.from
        } else {
            &signal.to
        };
        let account = if is_registration {
            None
        } else {
            self.accounts.account_of(signal.hop.peer, user)
        };
        let account = account.unwrap_or(user).to_owned();
        self.pending_records
            .of_accounts
            .push(to_traced_message(signal, account));
    }

    fn record_and_check_duplicate(&mut self, Signal { hop, text, .. }: &Signal) -> bool {
        let (order, times) = &mut self.recent;
        let is_full = order.len() >= MAX_RECENT;
        let expired_count = order
            .iter()
            .take_while(|(_, at)| hop.at.since(*at) > RECENT_FOR)
            .count();
        for (checksum, _) in order.drain(..expired_count.max(is_full.into())) {
            times.remove(&checksum);
        }
        let checksum = crc32fast::hash(text.as_bytes()) ^ u32::from(hop.is_sent);
        order.push_back((checksum, hop.at));
        times
            .insert(checksum, hop.at)
            .is_some_and(|at| at.since(hop.at).max(hop.at.since(at)) < DUPLICATE_WITHIN)
    }

    /// Adds a message to its leg. Returns the leg's account, if it has one.
    fn add_to_leg(&mut self, signal: &Signal) -> Option<String> {
        let is_invite = signal.method == "INVITE";
        let opens_leg = is_invite && signal.status.is_none() && !signal.has_to_tag;
        let number = match self.by_call_id.get(&signal.call_id) {
            Some(number) => *number,
            // In a flood of unknown sources, a sensor may have lost the INVITE of a first call.
            None if opens_leg
                || (is_invite && signal.hop.is_sent && matches!(signal.status, Some(180..190))) =>
            {
                self.find_or_create_call(signal)
            }
            None => return None,
        };
        if opens_leg {
            self.join_early_continuation(number, signal);
        }
        let call = self.calls.get_mut(&number)?;
        let peer = signal.hop.peer;
        let belongs_to = |leg: &Leg| {
            leg.could_own(signal) && (!opens_leg || leg.is_inbound || leg.hop.peer == peer)
        };
        if (opens_leg || call.legs.is_empty())
            && !call.legs.iter().any(belongs_to)
            && call.legs.len() < MAX_LEGS
        {
            call.add_leg(Leg::new(signal, &self.accounts), signal);
            self.open_legs += 1;
        }
        let nearness = |leg: &&mut Leg| {
            (
                leg.hop.peer == peer,
                leg.hop.peer.ip() == peer.ip(),
                leg.answered.is_some(),
            )
        };
        let leg = call
            .legs
            .iter_mut()
            .filter(|leg| belongs_to(leg))
            .max_by_key(nearness)?;
        leg.apply_message(signal);
        call.last_active_at = call.last_active_at.max(signal.hop.at);
        Some(leg.account.clone())
    }

    /// Finds the call for a new Call-ID: the call that this leg passes on, the call that already
    /// passes this leg on, or else a new one.
    fn find_or_create_call(&mut self, first_message: &Signal) -> u64 {
        let account = self
            .accounts
            .account_of(first_message.hop.peer, &first_message.to)
            .unwrap_or(&first_message.to);
        let existing_call = if first_message.is_peers_request() {
            self.early_continuation_of(first_message)
        } else {
            let candidates = self.calls.iter().rev().take(MAX_CANDIDATES);
            let likely = candidates.filter_map(|(number, call)| {
                Some((
                    call.continuation_score(first_message, account)?,
                    Reverse(*number),
                ))
            });
            likely.max().map(|(_, number)| number.0)
        };
        let number = existing_call.unwrap_or_else(|| {
            self.last_number += 1;
            let mut call = Call::new(first_message);
            call.is_system_assumed = self.is_assumed;
            self.calls.insert(self.last_number, call);
            self.last_number
        });
        self.by_call_id
            .insert(first_message.call_id.clone(), number);
        number
    }

    /// The call that passes on a peer's INVITE, and was seen before it.
    fn early_continuation_of(&self, invite: &Signal) -> Option<u64> {
        self.calls
            .iter()
            .rev()
            .take(MAX_CANDIDATES)
            .take_while(|(_, call)| invite.hop.at < call.last_active_at)
            .filter(|(_, call)| call.is_continuation_of_late_invite(invite))
            .map(|(number, _)| *number)
            .min()
    }

    /// Lets a challenged call take the legs that pass on its second INVITE. Their HEP report can
    /// overtake that packet, and they would then count as a call that the system itself has begun.
    fn join_early_continuation(&mut self, number: u64, invite: &Signal) {
        if !self
            .calls
            .get(&number)
            .is_some_and(Call::awaits_credentials)
        {
            return;
        }
        let continuation = self
            .early_continuation_of(invite)
            .and_then(|other| self.calls.remove(&other));
        let (Some(continuation), Some(call)) = (continuation, self.calls.get_mut(&number)) else {
            return;
        };
        for leg in &continuation.legs {
            self.by_call_id.insert(leg.call_id.clone(), number);
        }
        call.last_active_at = call.last_active_at.max(continuation.last_active_at);
        call.legs.extend(continuation.legs);
    }

    /// Closes an eighth of the calls, and records them in their present state.
    fn make_room(&mut self) {
        let rank = |call: &Call| {
            (
                !call.has_ended(),
                call.answered_legs().next().is_some(),
                call.last_active_at,
            )
        };
        let mut ranks = Vec::from_iter(self.calls.values().map(rank));
        if !ranks.is_empty() {
            let cutoff_rank = *ranks.select_nth_unstable(self.calls.len() / 8).1;
            self.close_calls(|call| rank(call) <= cutoff_rank);
        }
    }

    fn close_calls(&mut self, is_over: impl Fn(&Call) -> bool) {
        for (_, call) in self.calls.extract_if(.., |_, call| is_over(call)) {
            for leg in &call.legs {
                self.by_call_id.remove(&leg.call_id);
            }
            self.open_legs -= call.legs.len();
            self.pending_records.ended.push(call.to_record(None));
        }
    }

    /// Records the calls that have begun by this time in their present state, since their system
    /// has stopped.
    pub fn close_calls_begun_by(&mut self, at: Timestamp) {
        self.close_calls(|call| call.began <= at);
    }

    /// Records all calls as cut, since their server has gone to another host.
    pub fn cut_off_all_calls(&mut self) {
        let ended_before = self.pending_records.ended.len();
        self.close_calls_begun_by(Timestamp::MAX);
        let open = self.pending_records.ended.split_off(ended_before);
        self.pending_records.ended.extend(
            open.into_iter()
                .map(|call| failure::mark_cut_off(call, None)),
        );
    }

    /// The start of the oldest call that has a preliminary record but no final one yet.
    pub fn oldest_announced(&self) -> Option<Timestamp> {
        self.calls
            .values()
            .filter(|call| call.has_preliminary_record)
            .map(|call| call.began)
            .min()
    }

    /// Takes the records that are new since this method was last called.
    pub fn pending_records(&mut self, now: Timestamp) -> PendingRecords {
        self.accounts.forget_old(now);
        self.close_calls(|call| call.is_over(now));
        for call in self.calls.values_mut() {
            if !call.has_preliminary_record
                && now.since(call.began) >= ANNOUNCED_AFTER
                && !call.has_ended()
            {
                call.has_preliminary_record = true;
                self.pending_records.announced.push(call.to_record(None));
            }
        }
        std::mem::take(&mut self.pending_records)
    }

    pub(crate) fn legs_of_calls(&mut self) -> impl Iterator<Item = &mut [Leg]> {
        self.calls.values_mut().map(|call| call.legs.as_mut_slice())
    }

    pub(crate) fn has_call(&self, call_id: &str) -> bool {
        self.by_call_id.contains_key(call_id)
    }

    /// The calls that the store does not have in their last form yet.
    pub fn open_calls(&self, now: Timestamp) -> impl ExactSizeIterator<Item = CallRecord> {
        self.calls
            .values()
            .map(move |call| call.to_record(Some(now)))
    }
}

/// Keeps the open calls of all systems of a host within one bound.
pub fn enforce_host_leg_limit<'a>(ledgers: impl Iterator<Item = &'a mut Ledger>) {
    let mut ledgers = Vec::from_iter(ledgers);
    while ledgers.iter().map(|ledger| ledger.open_legs).sum::<usize>() > MAX_LEGS_OF_A_HOST {
        if let Some(largest) = ledgers.iter_mut().max_by_key(|ledger| ledger.open_legs) {
            largest.make_room();
        }
    }
}

fn to_traced_message(
    Signal {
        hop,
        call_id,
        label,
        text,
        ..
    }: Signal,
    account: String,
) -> TracedMessage {
    let (source, destination) = if hop.is_sent {
        (hop.system, hop.peer)
    } else {
        (hop.peer, hop.system)
    };
    TracedMessage {
        at: hop.at.into(),
        micros: micros(hop.at),
        inbound: !hop.is_sent,
        source: source.to_string(),
        destination: destination.to_string(),
        transport: match hop.transport {
            Transport::Udp => TracedTransport::Udp,
            Transport::Tcp => TracedTransport::Tcp,
            Transport::Reported => TracedTransport::Reported,
        },
        call_id,
        account,
        label,
        text,
    }
}
