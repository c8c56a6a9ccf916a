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

use crate::detect::{Attempt, Cover, Judgement};
use crate::keyed::{Hashed, Key, Purpose};
use crate::table::{Fill, Table};

/// How long a request waits for its response: Timer F, 64 x T1 (RFC 3261, 17.1.2.2).
const TIME_TO_LIVE: Duration = Duration::from_secs(32);
/// How long a call waits. A phone may ring for three minutes (Timer C, RFC 3261, 16.6).
const CALL_TIME_TO_LIVE: Duration = Duration::from_secs(200);
/// A server repeats its response for 32 s (Timer J). Its timer may fire this much later.
const LATE_TIMER: Duration = Duration::from_secs(2);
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
    /// A request with credentials, and its key for [`Transactions::settle`].
    Attempt(Attempt, u64),
    /// A request that was rejected before: the response is a retransmission.
    Again,
    /// A request without credentials, or one that was not captured.
    Unknown,
}

/// The requests that wait for a response.
pub(crate) struct Transactions {
    key: Key,
    requests: Waiting,
    calls: Waiting,
}

/// Requests with the same time to live.
struct Waiting {
    table: Table<u64, Option<Transaction>, Hashed>,
    lasts: Duration,
    expired: u64,
    /// A bit for each kind of request that was added since the table was last empty. Few OPTIONS
    /// have credentials, so their responses seldom need a lookup.
    kinds: u8,
}

struct Transaction {
    started: Timestamp,
    /// Distinct attempts that were neither accepted nor rejected so far.
    pending: u16,
    has_response: bool,
    /// The server has accepted a REGISTER with this branch. It takes any further one for a
    /// retransmission, whatever its account, and repeats its 200.
    is_registered: bool,
    attempt: Attempt,
}

impl Transactions {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            requests: Waiting::new(CAPACITY, TIME_TO_LIVE),
            calls: Waiting::new(CALL_CAPACITY, CALL_TIME_TO_LIVE),
        }
    }

    /// Adds a request. Returns false for a retransmission, which changes nothing.
    pub(crate) fn asked(
        &mut self,
        path: Path,
        request: Request<'_, '_>,
        mut attempt: Attempt,
        now: Timestamp,
    ) -> bool {
        let (key, secret) = (self.transaction((path, attempt.kind), request), self.key);
        let waiting = self.waiting(attempt.kind);
        waiting.expire(now);
        if waiting.table.len() == 0 {
            waiting.kinds = 0;
        }
        waiting.kinds |= bit_of(attempt.kind);
        let Some(known) = waiting.table.entry(key) else { return false };
        let (mut pending, mut started, mut is_registered) = (1, now, false);
        if let Some(other) = known {
            let (before, is_waiting) = (other.attempt, 0 < other.pending);
            (started, is_registered) = (other.started.max(now), other.is_registered);
            let is_same_account = (before.account, before.users) == (attempt.account, attempt.users);
            let is_repeated =
                before.fingerprint == attempt.fingerprint && is_same_account && before.cover == attempt.cover;
            if is_repeated && (is_waiting || !is_registered) {
                return false;
            }
            if (is_waiting || is_registered) && (!is_same_account || before.cover == Cover::SameBranch) {
                attempt = attempt.beside(&before, secret);
            }
            pending = other.pending.saturating_add(1);
        }
        *known = Some(Transaction { started, pending, has_response: false, is_registered, attempt });
        true
    }

    /// Whether a request of this kind may be waiting.
    #[inline]
    pub(crate) const fn awaits(&mut self, kind: AttackKind) -> bool {
        self.waiting(kind).kinds & bit_of(kind) != 0
    }

    /// Finds the request of a final response.
    pub(crate) fn answered(
        &mut self,
        (path, kind): (Path, AttackKind),
        request: Request<'_, '_>,
        status: u16,
        now: Timestamp,
    ) -> Answered {
        let waiting = self.waiting(kind);
        waiting.expire(now);
        if waiting.kinds & bit_of(kind) == 0 {
            return Answered::Unknown;
        }
        let key = self.transaction((path, kind), request);
        let Some(Some(transaction)) = self.waiting(kind).table.get_mut(&key) else {
            return Answered::Unknown;
        };
        let was_registered = transaction.is_registered;
        if kind == AttackKind::Register && (200..300).contains(&status) {
            (transaction.is_registered, transaction.started) = (true, now.after(LATE_TIMER));
        }
        match transaction.pending {
            0 if was_registered => Answered::Unknown,
            0 => Answered::Again,
            _ => Answered::Attempt(transaction.attempt, key),
        }
    }

    /// Notes what a response meant. An attempt waits until it is accepted or rejected: any other
    /// response may be that to another request with the same branch. An accepted one succeeds again
    /// if it is sent again.
    pub(crate) fn settle(&mut self, kind: AttackKind, key: u64, judgement: Judgement) {
        let table = &mut self.waiting(kind).table;
        let Some(Some(transaction)) = table.get_mut(&key) else { return };
        transaction.has_response = true;
        if matches!(judgement, Judgement::Success | Judgement::Strike(..)) {
            transaction.pending = transaction.pending.saturating_sub(1);
        }
        if judgement == Judgement::Success && transaction.pending == 0 && !transaction.is_registered {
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

    const fn waiting(&mut self, kind: AttackKind) -> &mut Waiting {
        if matches!(kind, AttackKind::Invite) { &mut self.calls } else { &mut self.requests }
    }

    fn transaction(&self, (path, kind): (Path, AttackKind), (message, branch): Request<'_, '_>) -> u64 {
        let hash = self
            .key
            .hash(Purpose::Transaction)
            .address(path.source)
            .address(path.victim)
            .number(u32::from(path.victim_port) | (kind as u32) << 16);
        match branch {
            Some(branch) => hash.bytes(branch).finish(),
            None => {
                let cseq = message.cseq();
                hash.bytes(message.call_id().unwrap_or_default())
                    .number(cseq.map_or(0, |cseq| cseq.number))
                    .bytes(cseq.map_or(&[], |cseq| cseq.method))
                    .finish()
            }
        }
    }
}

impl Waiting {
    fn new(capacity: usize, lasts: Duration) -> Self {
        Self { table: Table::new(capacity, Hashed), lasts, expired: 0, kinds: 0 }
    }

    /// Removes at most two expired requests, which is enough since one is added at a time.
    fn expire(&mut self, now: Timestamp) {
        for _ in 0..2 {
            let Some((_, Some(oldest))) = self.table.oldest() else { return };
            if now.since(oldest.started) < self.lasts {
                return;
            }
            self.expired += if oldest.has_response { 0 } else { u64::from(oldest.pending) };
            self.table.pop_oldest();
        }
    }
}

const fn bit_of(kind: AttackKind) -> u8 {
    1 << (kind as u8 % 8)
}
