//! The failed authentications of one source: each one of the last minute, and their sums by account
//! over a day.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::num::NonZeroU16;
use std::time::Duration;

use log_format::event::Scope;
use log_format::time::Timestamp;

use super::meter::SlidingCount;
use super::{Ambiguity, Strength, Subject};

/// Which failures are summed: those of one port or of all, and at which pace.
type Selection = (Option<u16>, Pace);

/// Initial capacity for failures, enough for a mistyped password.
const FEW_AUTH_FAILURES: usize = 4;
/// The maximum number of accounts of a source that are counted separately, and so can be recognised
/// as stale devices. Further accounts are counted together.
pub(super) const MAX_TRACKED_ACCOUNTS: usize = 8;
/// The maximum number of different accounts that are distinguished within an hour.
pub(super) const MAX_DISTINCT_ACCOUNTS: usize = 32;
/// The whole IPv6 /64 is blamed once this many of its addresses have failed.
const HOSTS_TO_BLAME_NETWORK: usize = 4;
/// Mean gap of a stale device: 10 s for six tries a minute, less a little for network jitter.
pub(super) const STEADY_GAP: Duration = Duration::from_millis(9_500);
/// The shortest time after which a phone or a person tries again when a request was refused.
pub(super) const RETRY_GAP: Duration = Duration::from_millis(1_500);
/// How long a slow server or lost packets may delay a device's first try, which shortens the gap to
/// its second.
const LATE_TRY: Duration = Duration::from_secs(2);
/// A gap of this many times the mean is a pause, such as a temporary block, and no part of the
/// rhythm.
const PAUSE_FACTOR: u32 = 4;
/// The maximum number of tries of a stale device within a minute.
const STEADY_PER_MINUTE: usize = 7;
/// The number of tries that is needed to judge whether they are evenly spaced.
pub(super) const STEADY_TRIES: u32 = 5;
/// Mean gap of a telephone system that registers again after each rejection.
const TRUNK_GAP: Duration = Duration::from_millis(1_900);
/// The limits on the number of gaps and on the length of one, chosen so that their sum fits into 32
/// bits.
const MAX_GAPS: u32 = 1_000;
const LONGEST_GAP_MILLIS: u32 = 3_600_000;
const _: () = assert!(MAX_GAPS as u64 * LONGEST_GAP_MILLIS as u64 <= u32::MAX as u64);

/// A source with failed authentications.
#[derive(Default, Clone)]
pub(super) struct FailingSource {
    /// Failed authentications within the minute, oldest first.
    auth_failures: VecDeque<AuthFailure>,
    /// At most [`MAX_TRACKED_ACCOUNTS`] entries, and one for all further accounts.
    by_account: Vec<AccountFailures>,
    /// The different accounts whose password was wrong in the current hour, at most
    /// [`MAX_DISTINCT_ACCOUNTS`].
    names: Vec<u32>,
    names_since: Timestamp,
    hosts: Vec<u64>,
    /// The start and the length of the current run: failures that follow each other within a
    /// minute.
    run_since: Timestamp,
    run: u32,
    /// The failures of the run whose nonce may have been valid.
    valid_nonces: u32,
}

/// A rejected password. Its numbers are hashes, as in [`super::Attempt`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct AuthFailure {
    pub(crate) at: Timestamp,
    pub(crate) account: u32,
    pub(crate) users: u32,
    /// Hash of the request. It stays the same when the destination is translated.
    pub(crate) message: u32,
    pub(crate) name: u32,
    pub(crate) port: u16,
    pub(crate) strength: Strength,
    pub(crate) ambiguity: Ambiguity,
    /// The request came over a connection. A phone may open a new one, from another port, for each
    /// try.
    pub(crate) is_connected: bool,
    /// A working phone or trunk uses the source port.
    pub(crate) is_at_phone: bool,
    /// Some source succeeded with the account lately.
    pub(crate) is_in_use: bool,
    /// The number of other failures of the account within the minute; set when this one is added.
    pub(crate) earlier_failures: u8,
}

/// The size matters, since a source may have hundreds of failures.
const _: () = assert!(size_of::<AuthFailure>() == 32);

/// The time over which a rule counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Span {
    Minute,
    Hour,
    Day,
}

impl Span {
    pub(super) const fn length(self) -> Duration {
        Duration::from_secs(match self {
            Self::Minute => 60,
            Self::Hour => 3_600,
            Self::Day => 86_400,
        })
    }
}

/// The pattern of an account's tries, ordered from most to least suspicious.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pace {
    /// Fast, uneven, or from changing ports.
    Guessing,
    /// There was only one try.
    First,
    /// The tries look like a stale device's, but there are too few to be sure.
    Slow,
    /// The tries are a stale device's: from one port or over a connection each, a few a minute, and
    /// either evenly spaced or with an account in use.
    Steady,
}

/// A number of failures, counted in halves, since a doubtful failure weighs half.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FailureSum {
    halves: u32,
    proven_halves: u32,
}

/// Failed authentications with one account over hours.
#[derive(Debug, Clone, Copy)]
pub(super) struct AccountFailures {
    /// `None` stands for all accounts that have no entry of their own.
    account: Option<u32>,
    /// The port of all failed authentications, if it is always the same.
    pub(super) port: Option<NonZeroU16>,
    is_at_phone: bool,
    /// All failed authentications came over connections.
    is_connected: bool,
    pub(super) pace: Pace,
    /// For the hour and the day: all halves, and the proven ones.
    sums: [[SlidingCount; 2]; 2],
    last: Timestamp,
    gaps: Gaps,
}

/// Statistics of the times between tries, in milliseconds.
#[derive(Debug, Clone, Copy, Default)]
struct Gaps {
    count: u32,
    sum: u32,
    squares: u64,
}

impl AuthFailure {
    pub(super) const fn is_repeated(&self) -> bool {
        self.earlier_failures > 0
    }

    /// Whether a legitimate phone may get this rejection just before it succeeds.
    pub(super) const fn may_precede_success(&self) -> bool {
        matches!(self.ambiguity, Ambiguity::OldNonce | Ambiguity::OtherRealm) && !self.is_repeated()
    }

    /// Whether a success may still follow: a legitimate phone may get this rejection first, or the
    /// response may be late.
    pub(super) fn may_still_succeed(&self) -> bool {
        self.may_precede_success() || (self.ambiguity == Ambiguity::Unsaid && !self.is_repeated())
    }

    /// The failure's weight. An old nonce counts half while it may be a step to a success, and so
    /// does a barred call.
    fn weight(&self, may_be_step: bool) -> FailureSum {
        match self.strength {
            Strength::Proven if self.ambiguity == Ambiguity::Barred => FailureSum {
                halves: 1,
                proven_halves: 1,
            },
            Strength::Proven => FailureSum {
                halves: 2,
                proven_halves: 2,
            },
            Strength::Unproven if !(may_be_step && self.may_precede_success()) => FailureSum {
                halves: 2,
                proven_halves: 0,
            },
            Strength::Unproven | Strength::Weak => FailureSum {
                halves: 1,
                proven_halves: 0,
            },
        }
    }
}

impl FailureSum {
    pub(super) const fn all(self) -> u32 {
        self.halves / 2
    }

    pub(super) const fn proven(self) -> u32 {
        self.proven_halves / 2
    }

    const fn plus(self, other: Self) -> Self {
        Self {
            halves: self.halves + other.halves,
            proven_halves: self.proven_halves + other.proven_halves,
        }
    }
}

impl FailingSource {
    /// Adds a failure and returns it; `None` if it repeats the last one, seen again after address
    /// translation. At most `capacity` failures are kept. If `keeps_proven`, unproven ones cannot
    /// evict proven ones.
    pub(super) fn add(
        &mut self,
        mut auth_failure: AuthFailure,
        capacity: usize,
        keeps_proven: bool,
    ) -> Option<AuthFailure> {
        let is_translated_copy = |other: &&mut AuthFailure| {
            other.message == auth_failure.message && other.account != auth_failure.account
        };
        if let Some(other) = self
            .auth_failures
            .iter_mut()
            .rev()
            .take(FEW_AUTH_FAILURES)
            .find(is_translated_copy)
        {
            // Inverts the hash, so that each failure is matched with only one copy.
            other.message = !other.message;
            return None;
        }
        while self
            .auth_failures
            .pop_front_if(|oldest| Span::Minute.length() <= auth_failure.at.since(oldest.at))
            .is_some()
        {}
        if self.auth_failures.is_empty() {
            self.run_since = auth_failure.at;
            self.run = 0;
            self.valid_nonces = 0;
        }
        self.run = self.run.saturating_add(1);
        while capacity <= self.auth_failures.len() {
            let is_evictable =
                |other: &AuthFailure| !keeps_proven || other.strength != Strength::Proven;
            self.auth_failures.remove(
                self.auth_failures
                    .iter()
                    .position(is_evictable)
                    .unwrap_or(0),
            )?;
        }
        if self.auth_failures.len() == self.auth_failures.capacity() {
            // Double the capacity, up to the maximum.
            self.auth_failures.reserve_exact(
                self.auth_failures
                    .len()
                    .max(FEW_AUTH_FAILURES)
                    .min(capacity - self.auth_failures.len()),
            );
        }
        // A phone with an old nonce, behind a proxy with its own realm, is rejected once for each.
        let rejection_key = |auth_failure: &AuthFailure| {
            (
                auth_failure.name,
                auth_failure.ambiguity == Ambiguity::OtherRealm,
            )
        };
        let earlier = self
            .auth_failures
            .iter()
            .filter(|other| rejection_key(other) == rejection_key(&auth_failure))
            .count();
        auth_failure.earlier_failures = u8::try_from(earlier).unwrap_or(u8::MAX);
        if self.may_be_barred(&auth_failure) {
            auth_failure.ambiguity = Ambiguity::Barred;
        }
        let index = self.find_or_create_entry(auth_failure)?;
        let tracked = self.by_account.get_mut(index)?;
        if tracked.last == Timestamp::ZERO {
            // An account that gets its entry late must not look as if it had just begun to fail.
            // New accounts are exempt at a phone's port, so there a different spelling does not
            // count as new either.
            let is_same = |other: &&AuthFailure| {
                other.account == auth_failure.account
                    || (auth_failure.is_at_phone
                        && other.name == auth_failure.name
                        && other.port != auth_failure.port)
            };
            for other in self.auth_failures.iter().filter(is_same) {
                tracked.record_port_and_time(other);
            }
        }
        tracked.add(
            auth_failure,
            self.auth_failures
                .iter()
                .filter(|other| other.account == auth_failure.account)
                .count()
                + 1,
        );
        self.auth_failures.push_back(auth_failure);
        self.record_account_name(auth_failure);
        Some(auth_failure)
    }

    /// Whether a failed authentication may be a barred call of an account that has not been seen to
    /// work: the only account that fails is refused once more, at the pace of a person.
    fn may_be_barred(&self, auth_failure: &AuthFailure) -> bool {
        let is_paced = |tracked: &AccountFailures| {
            tracked.account == Some(auth_failure.account)
                && auth_failure.at.since(tracked.last) >= RETRY_GAP
        };
        auth_failure.ambiguity == Ambiguity::Call
            && auth_failure.strength == Strength::Proven
            && self.by_account.iter().any(is_paced)
            && self
                .auth_failures
                .iter()
                .all(|other| other.account == auth_failure.account)
    }

    /// The start and the length of the current run: failures that follow each other within a
    /// minute.
    pub(super) const fn run(&self) -> (Timestamp, u32) {
        (self.run_since, self.run)
    }

    pub(super) const fn count_valid_nonce(&mut self) {
        self.valid_nonces = self.valid_nonces.saturating_add(1);
    }

    /// The number of failures in the current run whose nonce may have been valid.
    pub(super) const fn valid_nonces(&self) -> u32 {
        self.valid_nonces
    }

    /// The index of the entry in which a failure is counted, which is created if necessary. If all
    /// entries are taken, one that has been silent for an hour is evicted; a failure at a phone's
    /// port may also evict any entry that is not at a phone's port. An evicted entry is merged into
    /// that of the further accounts.
    fn find_or_create_entry(&mut self, auth_failure: AuthFailure) -> Option<usize> {
        let account = Some(auth_failure.account);
        let named_entries = self
            .by_account
            .iter()
            .enumerate()
            .filter(|(_, tracked)| tracked.account.is_some());
        if named_entries.clone().count() < MAX_TRACKED_ACCOUNTS
            || named_entries
                .clone()
                .any(|(_, tracked)| tracked.account == account)
        {
            return Some(self.find_or_insert(AccountFailures::new(account, auth_failure)));
        }
        let is_evictable = |tracked: &AccountFailures| {
            !tracked.is_within(Span::Hour, auth_failure.at)
                || (auth_failure.is_at_phone && !tracked.is_at_phone)
        };
        let Some((index, _)) = named_entries
            .filter(|(_, tracked)| is_evictable(tracked))
            .min_by_key(|(_, tracked)| tracked.last)
        else {
            return Some(self.find_or_insert(AccountFailures::new(None, auth_failure)));
        };
        let evicted = self.by_account.swap_remove(index);
        let others = self.find_or_insert(AccountFailures {
            port: evicted.port,
            ..AccountFailures::new(None, auth_failure)
        });
        let others = self.by_account.get_mut(others)?;
        if others.port != evicted.port {
            others.port = None;
        }
        others.count(
            [Span::Hour, Span::Day].map(|span| evicted.sum(span, auth_failure.at)),
            auth_failure.at,
        );
        Some(self.find_or_insert(AccountFailures::new(account, auth_failure)))
    }

    /// The index of the entry for the account of `new`, which is added if there is none.
    fn find_or_insert(&mut self, new: AccountFailures) -> usize {
        let index = self
            .by_account
            .iter()
            .position(|tracked| tracked.account == new.account)
            .unwrap_or(self.by_account.len());
        if index == self.by_account.len() {
            self.by_account.reserve_exact(1);
            self.by_account.push(new);
        }
        index
    }

    /// The index of the entry that counts the failures of an account.
    fn index(by_account: &[AccountFailures], account: u32) -> Option<usize> {
        let find = |account| {
            by_account
                .iter()
                .position(|tracked| tracked.account == account)
        };
        find(Some(account)).or_else(|| find(None))
    }

    pub(super) fn pace(&self, account: u32) -> Pace {
        let tracked =
            Self::index(&self.by_account, account).and_then(|index| self.by_account.get(index));
        tracked.map_or(Pace::Guessing, |tracked| tracked.pace)
    }

    fn record_account_name(&mut self, auth_failure: AuthFailure) {
        if Span::Hour.length() <= auth_failure.at.since(self.names_since) {
            self.names = Vec::new();
            self.names_since = auth_failure.at;
        }
        if self.names.len() < MAX_DISTINCT_ACCOUNTS
            && !self.names.contains(&auth_failure.name)
            && !auth_failure.may_precede_success()
        {
            self.names.push(auth_failure.name);
        }
    }

    pub(super) fn record_ipv6_address(&mut self, source: IpAddr) {
        if let Some(host) = Subject::interface_id(source)
            && self.hosts.len() < HOSTS_TO_BLAME_NETWORK
            && !self.hosts.contains(&host)
        {
            self.hosts.push(host);
        }
    }

    /// Clears the failed authentications of requests for these users after one of them got through;
    /// after a registration also all others of its account. Returns whether there were any.
    pub(super) fn clear_after_success(
        &mut self,
        account: u32,
        users: u32,
        is_registered: bool,
    ) -> bool {
        let before = self.auth_failures.len();
        let by_account = &mut self.by_account;
        self.auth_failures.retain(|auth_failure| {
            let is_of_account = auth_failure.account == account;
            let is_cleared = (auth_failure.users == users
                && (is_of_account || auth_failure.ambiguity == Ambiguity::OtherRealm))
                || (is_registered && is_of_account);
            if is_cleared
                && let Some(index) = Self::index(by_account, auth_failure.account)
                && let Some(tracked) = by_account.get_mut(index)
            {
                tracked.subtract(auth_failure);
            }
            !is_cleared
        });
        self.by_account
            .retain(|tracked| !is_registered || tracked.account != Some(account));
        self.auth_failures.len() < before
    }

    pub(super) fn is_empty(&self) -> bool {
        self.auth_failures.is_empty() && self.by_account.is_empty()
    }

    /// The failed authentications of the last minute.
    pub(super) fn recent(&self) -> impl Iterator<Item = &AuthFailure> + Clone {
        self.auth_failures.iter()
    }

    /// The accounts with a failure within `span`.
    pub(super) fn by_account(
        &self,
        span: Span,
        now: Timestamp,
    ) -> impl Iterator<Item = &AccountFailures> + Clone {
        self.by_account
            .iter()
            .filter(move |tracked| tracked.is_within(span, now))
    }

    /// Sums the failures of the last minute that `is_wanted` accepts.
    pub(super) fn sum_of(&self, is_wanted: impl Fn(&AuthFailure) -> bool) -> FailureSum {
        let are_steps = self
            .auth_failures
            .iter()
            .all(AuthFailure::may_precede_success);
        let wanted = self
            .auth_failures
            .iter()
            .filter(|auth_failure| is_wanted(auth_failure));
        wanted.fold(FailureSum::default(), |sum, auth_failure| {
            sum.plus(auth_failure.weight(are_steps))
        })
    }

    /// Sums the failures of accounts up to this pace. With a port, only those that are known to
    /// come from it count.
    pub(super) fn sum(&self, selection: Selection, span: Span, now: Timestamp) -> FailureSum {
        let (port, pace) = selection;
        if span == Span::Minute {
            let counts = |auth_failure: &AuthFailure| {
                pace == Pace::Steady || self.pace(auth_failure.account) <= pace
            };
            return self.sum_of(|auth_failure| {
                port.is_none_or(|port| auth_failure.port == port) && counts(auth_failure)
            });
        }
        let at_port = self
            .by_account
            .iter()
            .filter(|tracked| port.is_none_or(|port| tracked.port == NonZeroU16::new(port)));
        at_port
            .filter(|tracked| tracked.pace <= pace)
            .fold(FailureSum::default(), |sum, tracked| {
                sum.plus(tracked.sum(span, now))
            })
    }

    /// Different accounts whose password was wrong within the hour.
    pub(super) fn names(&self) -> u32 {
        u32::try_from(self.names.len()).unwrap_or(u32::MAX)
    }

    pub(super) fn has_several_accounts(&self) -> bool {
        self.by_account.len() > 1
    }

    /// Whether this looks like a telephone system with a wrong password for its trunk: one account
    /// and one port, evenly spaced, seconds apart.
    pub(super) fn is_like_trunk(&self) -> bool {
        let [AccountFailures { port, gaps, .. }] = self.by_account.as_slice() else {
            return false;
        };
        port.is_some()
            && gaps.count + 1 >= STEADY_TRIES
            && gaps.mean_is_at_least(TRUNK_GAP, Duration::ZERO)
            && gaps.are_even()
    }

    /// The scope of the whole source: its address, or the /64 if it uses many addresses.
    pub(super) fn whole_source_scope(&self) -> Scope {
        if self.hosts.len() >= HOSTS_TO_BLAME_NETWORK {
            Scope::Prefix(Subject::PREFIX_LENGTH)
        } else {
            Scope::Address
        }
    }
}

impl AccountFailures {
    fn new(account: Option<u32>, auth_failure: AuthFailure) -> Self {
        let port = NonZeroU16::new(auth_failure.port);
        let AuthFailure {
            is_connected,
            is_at_phone,
            ..
        } = auth_failure;
        let (sums, gaps) = Default::default();
        Self {
            account,
            port,
            is_at_phone,
            is_connected,
            pace: Pace::Guessing,
            sums,
            last: Timestamp::ZERO,
            gaps,
        }
    }

    fn is_within(&self, span: Span, now: Timestamp) -> bool {
        now.since(self.last) < span.length()
    }

    /// Records the origin and the time of a failed authentication.
    fn record_port_and_time(&mut self, auth_failure: &AuthFailure) {
        self.port = self.port.filter(|port| port.get() == auth_failure.port);
        self.is_connected &= auth_failure.is_connected;
        if self.last != Timestamp::ZERO {
            self.gaps.add(auth_failure.at.since(self.last));
        }
        self.last = auth_failure.at;
    }

    /// Adds a failure. `recent` is the account's number of failures within the minute, including
    /// this one.
    fn add(&mut self, auth_failure: AuthFailure, recent: usize) {
        self.count([auth_failure.weight(true); 2], auth_failure.at);
        self.record_port_and_time(&auth_failure);
        let is_one_device = self.account.is_some() && (self.port.is_some() || self.is_connected);
        self.pace = match self.gaps.count + 1 {
            _ if !is_one_device
                || recent > STEADY_PER_MINUTE
                || !self.gaps.mean_is_at_least(STEADY_GAP, LATE_TRY) =>
            {
                Pace::Guessing
            }
            1 => Pace::First,
            ..STEADY_TRIES => Pace::Slow,
            _ if auth_failure.is_in_use || self.gaps.are_even() => Pace::Steady,
            _ => Pace::Guessing,
        };
    }

    /// Adds to the sums of the hour and of the day.
    fn count(&mut self, sums: [FailureSum; 2], at: Timestamp) {
        for (([all, proven], sum), span) in
            self.sums.iter_mut().zip(sums).zip([Span::Hour, Span::Day])
        {
            all.add(
                u16::try_from(sum.halves).unwrap_or(u16::MAX),
                span.length(),
                at,
            );
            proven.add(
                u16::try_from(sum.proven_halves).unwrap_or(u16::MAX),
                span.length(),
                at,
            );
        }
    }

    fn subtract(&mut self, auth_failure: &AuthFailure) {
        let FailureSum {
            halves,
            proven_halves,
        } = auth_failure.weight(true);
        for [all, proven] in &mut self.sums {
            all.take_back(halves as u16);
            proven.take_back(proven_halves as u16);
        }
    }

    /// The sum of the hour, or of the day.
    fn sum(&self, span: Span, now: Timestamp) -> FailureSum {
        let [hour, day] = self.sums;
        let [halves, proven_halves] =
            if span == Span::Day { day } else { hour }.map(|window| window.sum(span.length(), now));
        FailureSum {
            halves,
            proven_halves,
        }
    }
}

impl Gaps {
    fn add(&mut self, gap: Duration) {
        // A longer gap says nothing about the rhythm.
        let millis = u32::try_from(gap.as_millis())
            .unwrap_or(u32::MAX)
            .min(LONGEST_GAP_MILLIS);
        let is_pause = self.mean_is_at_least(STEADY_GAP, LATE_TRY)
            && self
                .sum
                .checked_div(self.count)
                .is_some_and(|mean| mean * PAUSE_FACTOR < millis);
        if self.count >= MAX_GAPS || is_pause {
            return;
        }
        self.count += 1;
        self.sum += millis;
        self.squares += u64::from(millis) * u64::from(millis);
    }

    /// Whether the mean gap is at least `gap`, after `slack` is added to their sum.
    fn mean_is_at_least(&self, gap: Duration, slack: Duration) -> bool {
        gap * self.count <= Duration::from_millis(self.sum.into()) + slack
    }

    /// Whether the coefficient of variation is below 0.35.
    fn are_even(&self) -> bool {
        let count = u128::from(self.count);
        let sum = u128::from(self.sum);
        let squares = u128::from(self.squares);
        let square = sum * sum;
        // Compares the squares, in integers: 0.35 * 0.35 = 1,225 / 10,000.
        sum > 0 && (count * squares).saturating_sub(square) * 10_000 < square * 1_225
    }
}
