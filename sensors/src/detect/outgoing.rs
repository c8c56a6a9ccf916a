//! Attacks that a hosted server sends to the outside.
//!
//! A telephone system does much for which an unknown source would be blocked: it checks hundreds of
//! phones, dials wrong numbers all day, and retries dead trunks. So these rules have limits of
//! their own, and count only what no such system does.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{AttackKind, Rule};
use log_format::time::Timestamp;

use super::Answer;
use super::agents::AgentId;
use super::meter::SlidingCount;
use super::sources::GRACE;
use crate::keyed::{AlreadyHashed, Key, Purpose};
use crate::policy::Limit;
use crate::table::Table;
use crate::transaction::Path;

/// The maximum number of senders whose offences are counted. One host runs fewer servers.
const MAX_SENDERS: usize = 4_096;
/// The maximum number of requests that wait for a response.
const MAX_REQUESTS: usize = 4_096;
/// The maximum number of entries in each table of destinations and of users.
const MAX_REMEMBERED: usize = 16_384;
/// A device with a wrong password waits at least this long before it tries again.
const MIN_RETRY_GAP: Duration = Duration::from_secs(10);
/// How long a refused user does not count again.
const USER_LASTS: Duration = Duration::from_secs(3_600);
/// How long a system that has accepted a server counts as its carrier.
const ACCEPTED_LASTS: Duration = Duration::from_secs(7 * 86_400);
/// An offence has been confirmed or dismissed within this time after it reached its limit.
const CHECK_TIME: Duration = GRACE.saturating_mul(2);
/// The minimum time between two reports of the same offence of a sender.
const REPORT_EVERY: Duration = Duration::from_secs(3_600);

/// A server, and how certain it is that the packets are its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Sender {
    pub(crate) address: IpAddr,
    pub(crate) origin: Origin,
}

/// The evidence that a packet comes from a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Origin {
    /// The packet has the server's address and comes from its NIC.
    Own,
    /// The packet has the server's address, and has passed a router or is forged.
    AddressOnly,
    /// The packet comes from the server's NIC with a foreign address: it is relayed or forged.
    NicOnly,
}

/// A kind of attack that a hosted server sends to the outside.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum OutgoingAttack {
    /// Rejected registrations of an account that follow each other faster than a device retries.
    Guessing,
    /// Different users that are refused or challenged.
    Enumeration,
    /// New addresses that do not respond.
    Scan,
}

impl OutgoingAttack {
    /// The rule under which the offence is reported.
    pub(crate) const fn rule(self) -> Rule {
        match self {
            Self::Guessing => Rule::BadRegistrations,
            Self::Enumeration => Rule::Enumeration,
            Self::Scan => Rule::Sweep,
        }
    }

    const fn limit(self) -> Limit {
        let (count, seconds) = match self {
            Self::Guessing => (30, 60),
            Self::Enumeration => (100, 60),
            Self::Scan => (200, 600),
        };
        Limit {
            count,
            within: Duration::from_secs(seconds),
        }
    }
}

/// A request outside a dialog.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request {
    pub(crate) sender: Sender,
    pub(crate) kind: AttackKind,
    /// Hash of the user of the credentials, or else of the user in To.
    pub(crate) user: u32,
    pub(crate) has_credentials: bool,
    pub(crate) agent: AgentId,
}

#[derive(Default)]
struct Count {
    sum: SlidingCount,
    /// Until when reaching the limit has no effect, because the offence is being checked or was
    /// reported.
    quiet_until: Timestamp,
}

/// The rules and their counters.
pub(crate) struct Outgoing {
    key: Key,
    counts: Table<(Sender, OutgoingAttack), Count>,
    requests: Table<u64, Request, AlreadyHashed>,
    /// Pairs of source and destination, each with its sender until the destination has responded.
    destinations: Table<(IpAddr, IpAddr), Option<Sender>>,
    /// When a destination last accepted a registration or credentials of a source.
    accepted: Table<(IpAddr, IpAddr), Timestamp>,
    /// When each user was last refused, and when its password was last rejected.
    refused: Table<u64, Timestamp, AlreadyHashed>,
}

impl Outgoing {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            counts: Table::new(MAX_SENDERS, key),
            requests: Table::new(MAX_REQUESTS, AlreadyHashed),
            destinations: Table::new(MAX_REMEMBERED, key),
            accepted: Table::new(MAX_REMEMBERED, key),
            refused: Table::new(MAX_REMEMBERED, AlreadyHashed),
        }
    }

    /// Notes a request with this branch. Returns whether its sender now seems to scan.
    pub(crate) fn asked(
        &mut self,
        path: Path,
        branch: &[u8],
        request: Request,
        now: Timestamp,
    ) -> bool {
        self.requests
            .insert(self.transaction_hash(path, branch), request);
        let pair = (path.source, path.victim);
        if self.destinations.get(&pair).is_some() {
            self.destinations.refresh(&pair);
            return false;
        }
        self.destinations.insert(pair, Some(request.sender));
        self.count_offence(request.sender, OutgoingAttack::Scan, now)
    }

    /// Notes a final response. Returns its request, if the sender has reached the limit of an
    /// offence.
    pub(crate) fn record_response(
        &mut self,
        path: Path,
        branch: &[u8],
        answer: Answer,
        now: Timestamp,
    ) -> Option<(Request, OutgoingAttack)> {
        let request = self.requests.remove(&self.transaction_hash(path, branch))?;
        let Request {
            sender,
            kind,
            user,
            has_credentials,
            ..
        } = request;
        let pair = (path.source, path.victim);
        if let Some(pending_sender) = self.destinations.get_mut(&pair).and_then(Option::take)
            && let Some(count) = self.counts.get_mut(&(pending_sender, OutgoingAttack::Scan))
        {
            count.sum.take_back(1);
        }
        let is_registration = kind == AttackKind::Register;
        if (200..300).contains(&answer.status) && (is_registration || has_credentials) {
            self.accepted.insert(pair, now);
        }
        // A dialler calls many numbers, and repeats the password of its trunk with each call.
        let names_account = has_credentials || is_registration || kind == AttackKind::Options;
        let is_refused = matches!(answer.status, 401 | 403 | 404 | 407) && !answer.is_stale;
        if !is_refused || !names_account || self.is_accepted(path, now) {
            return None;
        }
        let is_guess = is_registration
            && has_credentials
            && self.record_refusal(path, user, true, MIN_RETRY_GAP, now);
        let is_new_user = !self.record_refusal(path, user, false, USER_LASTS, now);
        [
            (is_guess, OutgoingAttack::Guessing),
            (is_new_user, OutgoingAttack::Enumeration),
        ]
        .into_iter()
        .find_map(|(applies, offence)| {
            (applies && self.count_offence(sender, offence, now)).then_some((request, offence))
        })
    }

    /// Checks an offence again, [`GRACE`] after it reached its limit on this path: a system that
    /// starts sends all its requests before the first response. Returns the count to report.
    pub(crate) fn recheck_offence(
        &mut self,
        sender: Sender,
        offence: OutgoingAttack,
        path: Path,
        now: Timestamp,
    ) -> Option<u32> {
        let is_accepted = self.is_accepted(path, now);
        let count = self.counts.get_mut(&(sender, offence))?;
        let limit = offence.limit();
        let sum = count.sum.sum(limit.within, now);
        let is_reported = now.after(CHECK_TIME) < count.quiet_until;
        let is_confirmed = !is_reported
            && match offence {
                OutgoingAttack::Guessing => true,
                OutgoingAttack::Enumeration => !is_accepted,
                OutgoingAttack::Scan => limit.count <= sum,
            };
        if is_confirmed {
            count.quiet_until = now.after(REPORT_EVERY);
        } else if offence == OutgoingAttack::Enumeration {
            count.sum = SlidingCount::default();
        }
        is_confirmed.then_some(sum.max(limit.count))
    }

    /// Whether the server with this address was lately found to scan, or seems to.
    pub(crate) fn is_scanning(&self, address: IpAddr, now: Timestamp) -> bool {
        let count = self.counts.get(&(
            Sender {
                address,
                origin: Origin::Own,
            },
            OutgoingAttack::Scan,
        ));
        count.is_some_and(|count| now < count.quiet_until)
    }

    /// Counts an offence. Returns whether it has reached its limit and is to be checked.
    fn count_offence(&mut self, sender: Sender, offence: OutgoingAttack, now: Timestamp) -> bool {
        let (Some(count), limit) = (self.counts.entry((sender, offence)), offence.limit()) else {
            return false;
        };
        count.sum.add(1, limit.within, now);
        let is_due = count.quiet_until <= now && limit.count <= count.sum.sum(limit.within, now);
        if is_due {
            count.quiet_until = now.after(CHECK_TIME);
        }
        is_due
    }

    /// Notes the refusal of a user or of its password. Returns whether the previous refusal was
    /// within the given time.
    fn record_refusal(
        &mut self,
        path: Path,
        user: u32,
        is_password: bool,
        within: Duration,
        now: Timestamp,
    ) -> bool {
        let hash = self
            .key
            .hash(Purpose::Account)
            .address(path.source)
            .address(path.victim);
        let hash = hash.add_u32(user).add_u32(is_password.into()).finish();
        let is_recent = self
            .refused
            .get(&hash)
            .is_some_and(|at| now.since(*at) < within);
        self.refused.insert(hash, now);
        is_recent
    }

    fn is_accepted(&self, path: Path, now: Timestamp) -> bool {
        self.accepted
            .get(&(path.source, path.victim))
            .is_some_and(|at| now.since(*at) < ACCEPTED_LASTS)
    }

    fn transaction_hash(&self, path: Path, branch: &[u8]) -> u64 {
        self.key
            .hash(Purpose::Transaction)
            .address(path.source)
            .address(path.victim)
            .bytes(branch)
            .finish()
    }
}
