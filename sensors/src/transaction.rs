//! Matches responses with requests.
//!
//! The key is the victim, its port, the source's address, the kind of request, and the branch of
//! the first Via as an opaque string (RFC 3261, 17.1.3). The kind is needed because a CANCEL has
//! the branch of its INVITE. Call-ID and CSeq do not identify a request, since tools keep both for
//! a whole run. The source's port is no part of the key: without `rport`, the response goes to the
//! port in the Via (RFC 3261, 18.2.2), which the sender chooses. Requests without a branch use
//! Call-ID and CSeq.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::AttackKind;
use log_format::time::Timestamp;
use sip::Message;

use crate::detect::{Attempt, AttemptOutcome, Masking};
use crate::keyed::{AlreadyHashed, Key, Purpose};
use crate::table::{Fill, Table};

/// How long a request waits for its response: Timer F, 64 x T1 (RFC 3261, 17.1.2.2).
const TIME_TO_LIVE: Duration = Duration::from_secs(32);
/// How long a call waits. A phone may ring for three minutes (Timer C, RFC 3261, 16.6).
const CALL_TIME_TO_LIVE: Duration = Duration::from_secs(200);
/// A server repeats its response for 32 s (Timer J). Its timer may fire this much later.
const LATE_TIMER: Duration = Duration::from_secs(2);
/// If a server takes longer than the first duration to answer a registration, it counts as
/// overloaded for the second duration.
const OVERLOADED: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(60));
/// Maximum number of expired attempts that wait to be counted, which the next frame does.
const MAX_EXPIRED: usize = 64;
/// Maximum number of waiting requests: 4,000 a second for the whole time.
const CAPACITY: usize = 131_072;
/// Maximum number of waiting calls: 80 a second for the whole time.
const CALL_CAPACITY: usize = 16_384;

/// The source of a request and the victim it was sent to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Path {
    pub(crate) source: IpAddr,
    pub(crate) victim: IpAddr,
    pub(crate) victim_port: u16,
}

/// A request or its response, with its branch.
type Request<'m, 'b> = (&'m Message<'b>, Option<&'b [u8]>);

/// The request that a final response answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answered {
    /// A request with credentials, and the key of its transaction.
    Attempt(Attempt, u64),
    /// A request that was rejected before: the response is a retransmission.
    Again,
    /// A request without credentials, or one that was not captured.
    Unknown,
}

/// A watched attempt without any response so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unanswered {
    pub(crate) path: Path,
    pub(crate) attempt: Attempt,
    pub(crate) since: Timestamp,
}

/// The requests that wait for a response.
pub(crate) struct Transactions {
    key: Key,
    requests: Waiting,
    calls: Waiting,
    /// The attempts that have expired without a response.
    pub(crate) expired: Vec<Unanswered>,
    overloaded_until: Timestamp,
}

/// Requests with the same time to live.
struct Waiting {
    table: Table<u64, Option<Transaction>, AlreadyHashed>,
    time_to_live: Duration,
    expired: u64,
    /// A bit for each kind of request that was added since the table was last empty. Few OPTIONS
    /// have credentials, so their responses seldom need a lookup.
    kinds_mask: u8,
}

struct Transaction {
    started: Timestamp,
    /// Distinct attempts that were neither accepted nor rejected so far.
    pending: u16,
    has_response: bool,
    /// The server has accepted a REGISTER with this branch. It treats any further one as a
    /// retransmission, whatever its account, and repeats its 200.
    is_registered: bool,
    /// The attempt was counted as rejected, because its response is overdue.
    is_counted: bool,
    path: Path,
    attempt: Attempt,
}

impl Transaction {
    fn unanswered(&self) -> Option<Unanswered> {
        let Self {
            path,
            attempt,
            started: since,
            ..
        } = *self;
        let is_open =
            attempt.is_presumed_rejected && attempt.masking != Masking::Counted && !self.is_counted;
        (is_open && !self.has_response).then_some(Unanswered {
            path,
            attempt,
            since,
        })
    }
}

impl Transactions {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            requests: Waiting::new(CAPACITY, TIME_TO_LIVE),
            calls: Waiting::new(CALL_CAPACITY, CALL_TIME_TO_LIVE),
            expired: Vec::new(),
            overloaded_until: Timestamp::ZERO,
        }
    }

    /// Adds a request and returns its key; `None` for a retransmission, which changes nothing.
    pub(crate) fn record_request(
        &mut self,
        path: Path,
        request: Request<'_, '_>,
        mut attempt: Attempt,
        now: Timestamp,
    ) -> Option<u64> {
        let key = self.transaction_key(path, attempt.kind, request);
        let secret = self.key;
        let waiting = self.expire_and_get_waiting(attempt.kind, now);
        if waiting.table.len() == 0 {
            waiting.kinds_mask = 0;
        }
        waiting.kinds_mask |= kind_bit(attempt.kind);
        let slot = waiting.table.entry(key)?;
        let mut pending = 1;
        let mut started = now;
        let mut is_registered = false;
        if let Some(earlier) = slot {
            let earlier_attempt = earlier.attempt;
            let is_waiting = earlier.pending > 0;
            started = earlier.started.max(now);
            is_registered = earlier.is_registered;
            let is_same_account = (earlier_attempt.account, earlier_attempt.users_hash)
                == (attempt.account, attempt.users_hash);
            let is_repeated = earlier_attempt.fingerprint == attempt.fingerprint
                && is_same_account
                && earlier_attempt.masking == attempt.masking;
            if is_repeated && (is_waiting || !is_registered) {
                return None;
            }
            if (is_waiting || is_registered)
                && (!is_same_account || earlier_attempt.masking == Masking::SameBranch)
            {
                attempt = attempt.merged_with(&earlier_attempt, secret);
            }
            pending = earlier.pending.saturating_add(1);
        }
        let has_response = false;
        let is_counted = false;
        *slot = Some(Transaction {
            started,
            pending,
            has_response,
            is_registered,
            is_counted,
            path,
            attempt,
        });
        Some(key)
    }

    fn get(&mut self, key: u64) -> Option<&mut Transaction> {
        self.requests
            .table
            .get_mut(&key)
            .or_else(|| self.calls.table.get_mut(&key))?
            .as_mut()
    }

    /// The attempt with this key, if it is watched and has had no response.
    pub(crate) fn unanswered_attempt(&mut self, key: u64) -> Option<Unanswered> {
        self.get(key)?.unanswered()
    }

    /// Notes that the attempt with this key counts as rejected. `is_replaced`: a later one has
    /// taken over its transaction.
    pub(crate) fn mark_counted_as_rejected(&mut self, key: u64, is_replaced: bool) {
        let Some(transaction) = self.get(key) else {
            return;
        };
        transaction.pending = transaction.pending.saturating_sub(is_replaced.into());
        transaction.is_counted = !is_replaced;
    }

    /// Records a provisional response to a call. Servers send it only after authentication.
    pub(crate) fn record_provisional(&mut self, path: Path, response: Request<'_, '_>) {
        let key = self.transaction_key(path, AttackKind::Invite, response);
        if let Some(transaction) = self.get(key) {
            transaction.attempt.is_presumed_rejected = false;
        }
    }

    /// Whether some server has lately been slow to answer.
    pub(crate) fn is_overloaded(&self, now: Timestamp) -> bool {
        now < self.overloaded_until
    }

    /// Whether a request of this kind may be waiting.
    #[inline]
    pub(crate) const fn may_have_pending(&mut self, kind: AttackKind) -> bool {
        self.waiting_for_kind(kind).kinds_mask & kind_bit(kind) != 0
    }

    /// Finds the request of a final response.
    pub(crate) fn match_response(
        &mut self,
        path: Path,
        kind: AttackKind,
        request: Request<'_, '_>,
        status: u16,
        now: Timestamp,
    ) -> Answered {
        if self.expire_and_get_waiting(kind, now).kinds_mask & kind_bit(kind) == 0 {
            return Answered::Unknown;
        }
        let key = self.transaction_key(path, kind, request);
        let Some(Some(transaction)) = self.waiting_for_kind(kind).table.get_mut(&key) else {
            return Answered::Unknown;
        };
        let was_registered = transaction.is_registered;
        let mut attempt = transaction.attempt;
        let is_late = kind == AttackKind::Register
            && !transaction.has_response
            && OVERLOADED.0 <= now.since(transaction.started);
        if transaction.is_counted && attempt.masking == Masking::None {
            attempt.masking = Masking::Counted;
        }
        if kind == AttackKind::Register && (200..300).contains(&status) {
            transaction.is_registered = true;
            transaction.started = now.after(LATE_TIMER);
        }
        let pending = transaction.pending;
        if is_late {
            self.overloaded_until = now.after(OVERLOADED.1);
        }
        match pending {
            0 if was_registered => Answered::Unknown,
            0 => Answered::Again,
            _ => Answered::Attempt(attempt, key),
        }
    }

    /// Notes what a response meant. An attempt waits until it is accepted or rejected: any other
    /// response may be that to another request with the same branch. An accepted one succeeds again
    /// if it is sent again.
    pub(crate) fn record_outcome(
        &mut self,
        kind: AttackKind,
        key: u64,
        attempt_outcome: AttemptOutcome,
    ) {
        let table = &mut self.waiting_for_kind(kind).table;
        let Some(Some(transaction)) = table.get_mut(&key) else {
            return;
        };
        transaction.has_response = true;
        if matches!(
            attempt_outcome,
            AttemptOutcome::Success | AttemptOutcome::AuthFailure(..)
        ) {
            transaction.pending = transaction.pending.saturating_sub(1);
        }
        if attempt_outcome == AttemptOutcome::Success
            && transaction.pending == 0
            && !transaction.is_registered
        {
            table.remove(&key);
        }
    }

    /// Fill level of the requests.
    pub(crate) fn fill(&self) -> Fill {
        self.requests.table.fill()
    }

    /// Fill level of the calls.
    pub(crate) fn fill_of_calls(&self) -> Fill {
        self.calls.table.fill()
    }

    /// Requests evicted by newer ones.
    pub(crate) const fn evicted(&self) -> u64 {
        self.requests.table.evicted() + self.calls.table.evicted()
    }

    /// Requests that never got a response.
    pub(crate) const fn unanswered(&self) -> u64 {
        self.requests.expired + self.calls.expired
    }

    /// The requests of a kind, after removing at most two that have expired. That is enough, since
    /// one is added at a time.
    fn expire_and_get_waiting(&mut self, kind: AttackKind, now: Timestamp) -> &mut Waiting {
        let waiting = if matches!(kind, AttackKind::Invite) {
            &mut self.calls
        } else {
            &mut self.requests
        };
        for _ in 0..2 {
            let Some((_, Some(oldest))) = waiting.table.oldest() else {
                break;
            };
            if now.since(oldest.started) < waiting.time_to_live {
                break;
            }
            if !oldest.has_response {
                waiting.expired += u64::from(oldest.pending);
                if self.expired.len() < MAX_EXPIRED
                    && let Some(unanswered) = oldest.unanswered()
                {
                    self.expired.push(unanswered);
                }
            }
            waiting.table.pop_oldest();
        }
        waiting
    }

    const fn waiting_for_kind(&mut self, kind: AttackKind) -> &mut Waiting {
        if matches!(kind, AttackKind::Invite) {
            &mut self.calls
        } else {
            &mut self.requests
        }
    }

    fn transaction_key(&self, path: Path, kind: AttackKind, request: Request<'_, '_>) -> u64 {
        let (message, branch) = request;
        let hash = self
            .key
            .hash(Purpose::Transaction)
            .address(path.source)
            .address(path.victim)
            .add_u32(u32::from(path.victim_port) | (kind as u32) << 16);
        match branch {
            Some(branch) => hash.bytes(branch).finish(),
            None => {
                let cseq = message.cseq();
                hash.bytes(message.call_id().unwrap_or_default())
                    .add_u32(cseq.map_or(0, |cseq| cseq.number))
                    .bytes(cseq.map_or(&[], |cseq| cseq.method))
                    .finish()
            }
        }
    }
}

impl Waiting {
    fn new(capacity: usize, time_to_live: Duration) -> Self {
        Self {
            table: Table::new(capacity, AlreadyHashed),
            time_to_live,
            expired: 0,
            kinds_mask: 0,
        }
    }
}

const fn kind_bit(kind: AttackKind) -> u8 {
    1 << (kind as u8 % 8)
}
