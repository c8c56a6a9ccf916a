//! The accounts of one telephone system: where they have registered, and which ones fail.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use api_types::compute::{AccountFailure, FailingAccount};
use log_format::time::Timestamp;
use sensors::signalling::Signal;

use crate::explanations;

/// The address and the name under which attempts are counted.
type AttemptKey = (IpAddr, String);

/// The maximum number of contacts that are remembered.
const MAX_PHONES: usize = 20_000;
/// The maximum number of accounts with open attempts: in all, of unknown sources, and of one
/// unknown source.
const MAX_ATTEMPTS: usize = 2_000;
const MAX_OF_UNKNOWN_SOURCES: usize = 100;
const MAX_PER_UNKNOWN_SOURCE: usize = 3;
/// A phone follows up a challenge, and a system responds, within this time.
const FOLLOW_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// This many challenges or requests in a row without a follow-up are a failure.
const MAX_WITHOUT_FOLLOW_UP: u32 = 3;
/// How long a failure is shown after its last attempt: of a known source, and of an unknown one.
const FAILURE_SHOWN_FOR: [Duration; 2] =
    [Duration::from_secs(24 * 3_600), Duration::from_secs(3_600)];

/// What has happened since an account last registered from an address.
struct Attempts {
    hop: sensors::signalling::Hop,
    since: Timestamp,
    user_agent: String,
    is_unknown_source: bool,
    /// Call-ID and CSeq of the last request, and of the last one that was refused.
    last_request: (String, u32),
    last_refused_request: (String, u32),
    has_credentials: bool,
    unanswered: u32,
    challenges: u32,
    refusals: u32,
    /// The last refusal, and whether its request had credentials.
    last_refusal: (u16, bool),
}

/// The accounts of one telephone system.
#[derive(Default)]
pub struct Accounts {
    phones: BTreeSet<(SocketAddr, String)>,
    attempts: BTreeMap<(IpAddr, String), Attempts>,
}

impl Accounts {
    /// Adopts the phones that the host knows, including those that registered before it started.
    pub fn adopt_phones(&mut self, phones: impl Iterator<Item = (SocketAddr, String)>) {
        if self.phones.len() > MAX_PHONES / 2 {
            self.phones.clear();
        }
        self.phones.extend(phones.take(MAX_PHONES));
    }

    /// The account of the phone at `peer` that calls itself `user`; `None` if the peer is not a
    /// phone.
    pub(crate) fn account_of(&self, peer: SocketAddr, user: &str) -> Option<&str> {
        let phones_from_port = |port| {
            self.phones
                .range((SocketAddr::new(peer.ip(), port), String::new())..)
        };
        let at_port = || phones_from_port(peer.port()).take_while(|(address, _)| *address == peer);
        let mut at_address =
            phones_from_port(0).take_while(|(address, _)| address.ip() == peer.ip());
        // Some phones append a suffix to their account name in their Contact.
        let matching_user = at_port()
            .filter(|(_, account)| user.starts_with(account))
            .last();
        let found = matching_user
            .or_else(|| at_port().next())
            .or_else(|| at_address.find(|(_, account)| account == user));
        found.map(|(_, account)| account.as_str())
    }

    /// Follows a phone's REGISTER, or the response to it.
    pub(crate) fn track_registration(&mut self, signal: &Signal) {
        let key = (signal.hop.peer.ip(), signal.to.clone());
        match signal.status {
            None => self.record_request(key, signal),
            Some(..200) => {}
            Some(200..300) => {
                self.attempts.remove(&key);
                if self.phones.len() < MAX_PHONES {
                    self.phones.insert((signal.hop.peer, key.1));
                }
            }
            Some(status) => {
                let Some(attempts) = self.attempts.get_mut(&key) else {
                    return;
                };
                attempts.unanswered = 0;
                if matches!(status, 401 | 407) && (!attempts.has_credentials || signal.is_stale) {
                    attempts.challenges = attempts.challenges.saturating_add(1);
                } else if attempts.last_refused_request != attempts.last_request {
                    attempts.last_refused_request = attempts.last_request.clone();
                    attempts.last_refusal = (status, attempts.has_credentials);
                    attempts.challenges = 0;
                    attempts.refusals = attempts.refusals.saturating_add(1);
                }
            }
        }
    }

    fn record_request(&mut self, key: AttemptKey, signal: &Signal) {
        if !self.attempts.contains_key(&key) && !self.has_room(signal) {
            return;
        }
        let attempts = self.attempts.entry(key).or_insert_with(|| Attempts {
            hop: signal.hop,
            since: signal.hop.at,
            user_agent: String::new(),
            is_unknown_source: false,
            last_request: Default::default(),
            last_refused_request: Default::default(),
            has_credentials: false,
            unanswered: 0,
            challenges: 0,
            refusals: 0,
            last_refusal: (0, false),
        });
        attempts.hop = signal.hop;
        attempts.is_unknown_source = signal.is_unknown_source;
        attempts.has_credentials = signal.user_name.is_some();
        attempts.last_request = (signal.call_id.clone(), signal.cseq);
        attempts.unanswered = attempts.unanswered.saturating_add(1);
        attempts.user_agent.clone_from(&signal.user_agent);
    }

    fn has_room(&self, signal: &Signal) -> bool {
        let unknown_sources = || {
            self.attempts
                .values()
                .filter(|attempts| attempts.is_unknown_source)
                .count()
        };
        let attempts_of_address = self.attempt_count_at(signal.hop.peer.ip());
        self.attempts.len() < MAX_ATTEMPTS
            && attempts_of_address < MAX_ATTEMPTS / 4
            && (!signal.is_unknown_source
                || (attempts_of_address <= MAX_PER_UNKNOWN_SOURCE
                    && unknown_sources() < MAX_OF_UNKNOWN_SOURCES))
    }

    fn attempt_count_at(&self, address: IpAddr) -> usize {
        self.attempts
            .range((address, String::new())..)
            .take_while(|(key, _)| key.0 == address)
            .count()
    }

    pub(crate) fn forget_old(&mut self, now: Timestamp) {
        self.attempts.retain(|_, attempts| {
            now.since(attempts.hop.at)
                < if attempts.is_unknown_source {
                    FAILURE_SHOWN_FOR[1]
                } else {
                    FAILURE_SHOWN_FOR[0]
                }
        });
    }

    /// The accounts that fail, those of unknown sources last. An unknown source that tries many
    /// accounts is left out.
    pub fn failing(&self, now: Timestamp) -> Vec<FailingAccount> {
        let open = Vec::from_iter(
            self.attempts
                .iter()
                .filter(|(_, attempts)| now.since(attempts.since) >= FOLLOW_UP_TIMEOUT),
        );
        if open.is_empty() {
            return Vec::new();
        }
        let registered_accounts =
            BTreeSet::from_iter(self.phones.iter().map(|(_, account)| account));
        let phone_addresses = BTreeSet::from_iter(self.phones.iter().map(|(peer, _)| peer.ip()));
        let mut failing = Vec::from_iter(open.into_iter().filter_map(
            |((address, account), attempts)| {
                let (status, count, cause) =
                    attempts.failure(registered_accounts.contains(account))?;
                let unknown_source =
                    attempts.is_unknown_source && !phone_addresses.contains(address);
                (!unknown_source || self.attempt_count_at(*address) <= MAX_PER_UNKNOWN_SOURCE).then(
                    || FailingAccount {
                        account: account.clone(),
                        address: address.to_string(),
                        port: attempts.hop.peer.port(),
                        user_agent: attempts.user_agent.clone(),
                        status,
                        count,
                        since: attempts.since.into(),
                        last: attempts.hop.at.into(),
                        detail: explanations::of_account(&cause).to_owned(),
                        cause,
                        stranger: unknown_source,
                        blocked: false,
                        server: None,
                        system: attempts.hop.system.ip().to_string(),
                    },
                )
            },
        ));
        failing.sort_by(|one, other| {
            (one.stranger, &one.account).cmp(&(other.stranger, &other.account))
        });
        failing
    }
}

impl Attempts {
    /// The status, count and cause of this account's failure; `None` if it does not fail.
    fn failure(&self, has_worked: bool) -> Option<(Option<u16>, u32, AccountFailure)> {
        // After refusals, silence is mostly caused by a block, and the cause is still the password.
        if self.unanswered >= MAX_WITHOUT_FOLLOW_UP && self.refusals == 0 {
            return Some((None, self.unanswered, AccountFailure::NoResponse));
        }
        if self.challenges >= MAX_WITHOUT_FOLLOW_UP {
            return Some((Some(401), self.challenges, AccountFailure::NoPassword));
        }
        let cause = match self.last_refusal {
            (401 | 403 | 407, true) if has_worked => AccountFailure::WrongPassword,
            (401 | 403 | 407, true) => AccountFailure::PasswordOrAccount,
            (403, false) => AccountFailure::Forbidden,
            (404 | 604, _) => AccountFailure::UnknownAccount,
            (423, _) => AccountFailure::TooBrief,
            (500..600, _) => AccountFailure::ServerError,
            _ => AccountFailure::Refused,
        };
        (self.refusals > 0).then_some((Some(self.last_refusal.0), self.refusals, cause))
    }
}
