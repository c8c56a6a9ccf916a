//! What each source asks for: users, protected addresses and numbers, and how often.
//!
//! An honest phone first sends a request without credentials, and then one with them. So a
//! requested user counts against the source only when the next step is missing: [`GRACE`] after a
//! challenge, or at once if the response says that there is no such user. If a registrar does not
//! respond at all, its phones are not to blame.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use log_format::event::AttackKind;
use log_format::time::Timestamp;

use super::Subject;
use super::agents::AgentId;
use super::doorkeeper::Doorkeeper;
use super::meter::{Meter, Rate, whole_seconds};
use super::probes::{Monitoring, Probes};
use crate::keyed::{Key, Purpose};
use crate::policy::{Limit, Limits};
use crate::table::{Fill, Table};

/// Maximum number of sources. The table takes 20 MiB, and is many times larger than the number of
/// real attackers on a busy day.
const CAPACITY: usize = 45_056;
/// The number of users remembered for each source, twice the default limit.
const MAX_USERS: usize = 16;
/// The number of protected addresses remembered for each source, more than the default hourly
/// limit.
const MAX_VICTIMS: usize = 8;
/// The maximum number of registrars that a phone tries in turn.
const MAX_FALLBACK_REGISTRARS: u8 = 6;
/// A placeholder for the user's hash where the user does not matter.
const ANY_USER: u32 = 0;
/// Seconds for which forgeable evidence matters: the longest window of these counts.
const FORGEABLE_FOR: u32 = 3_600;
/// How long a phone may take from a challenge to its credentials.
pub(crate) const GRACE: Duration = Duration::from_secs(3);

/// The last step of a request for a user.
///
/// ```text
/// None ─ request ─> Asked or AskedUnseen ─┬─ challenge ─> Challenged ─ receipt ─> ChallengedProven
///                                         ├─ challenge ─> ChallengedOwn
///                                         ├─ response ──> Answered
///                                         └─ refusal ───> Refused ──── receipt ─> RefusedProven
///
/// A receipt is proof that the source got the response. Credentials for the user free the entry.
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
enum Step {
    /// Free entry.
    #[default]
    None,
    /// Sent, without a response so far.
    Asked,
    /// Sent to a victim that never responded to any source.
    AskedUnseen,
    /// A request about the sender's own user, such as a keepalive or a quality report, was
    /// challenged. Phones send those from their own ports, and many leave the challenge unanswered.
    ChallengedOwn,
    Challenged,
    /// Challenged, and the source is proven to have received the challenge.
    ChallengedProven,
    /// Answered without a challenge, as for OPTIONS. Phones send such requests for themselves, each
    /// from its own port.
    Answered,
    Refused,
    /// Refused, and the source is proven to have received the refusal.
    RefusedProven,
}

#[derive(Debug, Clone, Copy, Default)]
struct User {
    name: u32,
    /// In seconds.
    at: u32,
    port: u16,
    /// 8-bit hash of the requested address.
    victim: u8,
    step: Step,
}

#[derive(Debug, Clone, Copy, Default)]
struct Victim {
    name: u32,
    first: u32,
    last: u32,
    /// 16-bit hash of the first requested user at this address.
    user: u16,
    /// The source has a legitimate relationship with this address.
    has_relationship: bool,
    /// The address has responded, to this source or another.
    is_heard: bool,
}

impl User {
    fn new(callee: Callee, step: Step, now: Timestamp) -> Self {
        let Callee { user, victim, port } = callee;
        Self {
            name: user,
            at: whole_seconds(now),
            port,
            victim: victim as u8,
            step,
        }
    }
}

impl Step {
    /// How strong this step is as evidence. Entries with a low weight are replaced first.
    const fn weight(self) -> u8 {
        match self {
            Self::None => 0,
            Self::Asked | Self::AskedUnseen | Self::Answered => 1,
            Self::ChallengedOwn | Self::Challenged | Self::ChallengedProven => 2,
            Self::Refused | Self::RefusedProven => 3,
        }
    }
}

/// The counters of one source. The fields that every request needs come first, within one or two of
/// its eight cache lines.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C)]
pub(crate) struct Source {
    requests: Meter,
    next_user: u8,
    /// The numbers of users with an open request, and of victims without a relationship. While they
    /// are small, there is nothing to judge.
    open_users: u8,
    open_victims: u8,
    /// The source sent a request to a decoy.
    pub(crate) is_decoyed: bool,
    /// A rule with a sanction has detected the source.
    pub(crate) is_detected: bool,
    /// A delayed check is scheduled.
    is_check_scheduled: bool,
    /// The source's address is proven.
    pub(crate) has_proved: bool,
    /// The source is counted in the statistics.
    pub(crate) is_counted: bool,
    /// The source has used a TLS session, so a later failure is an accident.
    pub(crate) uses_tls: bool,
    /// The capture truncated some of the source's requests, which may have had credentials.
    pub(crate) is_truncated: bool,
    /// The source sent REGISTER without credentials, as some monitoring does.
    has_register: bool,
    /// The source sent something that monitoring does not.
    has_non_monitoring_request: bool,
    /// The verdict waits to see whether the source comes back, as monitoring does.
    pub(crate) is_verdict_deferred: bool,
    /// One of the source's calls was answered, but it is not a trunk yet.
    pub(crate) has_called: bool,
    /// The source changed its user agent during unsuccessful requests for many users.
    pub(crate) has_changed_agent: bool,
    /// The number of requested users that exist.
    existing_users: u8,
    /// When a request that may have been forged last counted against the source, in seconds.
    forgeable_at: u32,
    /// The transaction of the source's last credentials while they await a response; otherwise 0.
    pub(crate) attempt: u64,
    /// The user agent of the source's first request.
    pub(crate) agent: AgentId,
    victims: [Victim; MAX_VICTIMS],
    probes: Probes,
    users: [User; MAX_USERS],
    protected_requests: Meter,
    /// Points of single offences within a window.
    points: Window,
    /// The part of `points` whose responses the source is proven to have received.
    points_proven: Window,
    malformed: Window,
    malformed_tcp: Window,
    not_sip: Window,
    tls_sessions: Window,
    unanswered: Window,
}

/// A count that restarts when its window is over.
#[derive(Debug, Clone, Copy, Default)]
struct Window {
    began: u32,
    count: u16,
}

impl Window {
    /// Adds to the count and returns it; `None` below the limit.
    fn add(&mut self, amount: u16, limit: Limit, now: u32) -> Option<u32> {
        if limit.within.as_secs() <= u64::from(now.saturating_sub(self.began)) {
            *self = Self {
                began: now,
                count: 0,
            };
        }
        self.count = self.count.saturating_add(amount);
        let count = u32::from(self.count);
        (limit.count.max(1) <= count).then_some(count)
    }
}

/// The result of a source's requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UnsuccessfulUsers {
    pub(crate) count: u32,
    pub(crate) is_proven: bool,
}

/// The user and address that a request is for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Callee {
    /// Hash of the user.
    pub(crate) user: u32,
    /// Hash of the requested address.
    pub(crate) victim: u32,
    /// The source's port.
    pub(crate) port: u16,
}

/// A request without credentials.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlainRequest {
    pub(crate) callee: Callee,
    /// The victim responded to some source before.
    pub(crate) is_heard: bool,
    /// The victim does not respond at present.
    pub(crate) is_down: bool,
    /// The victim is a registrar, not a phone.
    pub(crate) is_registrar: bool,
}

/// The counter of [`Source`] for an offence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViolationCounter {
    Points,
    PointsProven,
    Malformed,
    MalformedTcp,
    NotSip,
    TlsSessions,
    Unanswered,
}

pub(crate) struct Sources {
    key: Key,
    table: Table<Subject, Source>,
    doorkeeper: Doorkeeper,
    not_admitted: u64,
    /// The last hashed victim, since most packets go to the same few.
    last_victim: (IpAddr, u32),
}

impl Sources {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            table: Table::new(CAPACITY, key),
            doorkeeper: Doorkeeper::new(key),
            not_admitted: 0,
            last_victim: (IpAddr::V4(Ipv4Addr::UNSPECIFIED), 1),
        }
    }

    /// Starts to load the entry of a source.
    #[inline]
    pub(crate) fn prefetch(&mut self, address: IpAddr) {
        self.table.prefetch(&Subject::of(address));
    }

    /// The entry of a source, if there is one.
    #[inline]
    pub(crate) fn get(&mut self, address: IpAddr) -> Option<&mut Source> {
        self.table.get_mut(&Subject::of(address))
    }

    /// The entry of a source, created if necessary. When the table is full, only returning sources
    /// get a new one.
    #[inline]
    pub(crate) fn entry_or_insert(
        &mut self,
        address: IpAddr,
        now: Timestamp,
    ) -> Option<&mut Source> {
        let subject = Subject::of(address);
        let is_crowded = self.table.len() >= CAPACITY;
        if is_crowded
            && self.table.get(&subject).is_none()
            && !self.doorkeeper.check_and_record(subject, now)
        {
            self.not_admitted += 1;
            return None;
        }
        self.table.entry(subject)
    }

    /// Forgets the offences of an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        if let Some(source) = self.get(address) {
            let Source {
                is_counted,
                has_proved,
                uses_tls,
                agent,
                ..
            } = *source;
            *source = Source {
                is_counted,
                has_proved,
                uses_tls,
                agent,
                ..Source::default()
            };
        }
    }

    /// Clears a source's open requests after a success.
    pub(crate) fn succeed(&mut self, address: IpAddr, victim: u32) {
        if let Some(source) = self.get(address) {
            if source.open_users != 0 {
                source.users = [User::default(); MAX_USERS];
                source.open_users = 0;
            }
            source.add_relationship(victim);
        }
    }

    #[inline]
    pub(crate) fn user_hash(&self, user: &[u8]) -> u32 {
        self.key.hash(Purpose::User).bytes(user).finish() as u32
    }

    #[inline]
    pub(crate) fn victim_hash(&mut self, victim: IpAddr) -> u32 {
        if self.last_victim.0 != victim {
            // Zero is a free entry.
            let hash = (self.key.hash(Purpose::Source).address(victim).finish() as u32).max(1);
            self.last_victim = (victim, hash);
        }
        self.last_victim.1
    }

    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }

    /// Sources that were evicted or not admitted.
    pub(crate) const fn lost(&self) -> u64 {
        self.table.evicted() + self.not_admitted
    }
}

impl Source {
    /// Starts to load the probes and the first user, which most requests need.
    #[inline]
    pub(crate) fn prefetch(&self) {
        crate::prefetch::value(&self.probes);
        crate::prefetch::value(&self.users);
    }

    /// Notes a request without credentials.
    pub(crate) fn record_plain_request(
        &mut self,
        request: PlainRequest,
        limits: &Limits,
        now: Timestamp,
    ) {
        let PlainRequest {
            callee,
            is_heard,
            is_down,
            is_registrar,
        } = request;
        let step = if is_heard {
            Step::Asked
        } else {
            Step::AskedUnseen
        };
        self.record_user(User::new(callee, step, now), limits.users);
        if !is_down {
            let user = if is_registrar { ANY_USER } else { callee.user };
            self.record_victim(callee.victim, user, is_heard, limits, whole_seconds(now));
        }
    }

    /// Notes a request without credentials to the victim with this hash.
    #[inline]
    pub(crate) fn record_probe(&mut self, kind: AttackKind, victim: u32, now: Timestamp) {
        self.has_register |= kind == AttackKind::Register;
        self.has_non_monitoring_request |=
            !matches!(kind, AttackKind::Options | AttackKind::Register);
        if !self.has_non_monitoring_request || kind == AttackKind::Options {
            self.probes.record(victim, whole_seconds(now));
        }
    }

    /// Records whether a request that counts against the source is proven. Returns whether all such
    /// requests of the last hour were proven: a phone's own connection must not lend proof to what
    /// a forger sent before it.
    #[inline]
    pub(crate) fn record_and_check_proof(&mut self, is_proven: bool, now: Timestamp) -> bool {
        if !is_proven {
            self.forgeable_at = whole_seconds(now);
        }
        is_proven && whole_seconds(now).saturating_sub(self.forgeable_at) >= FORGEABLE_FOR
    }

    /// Notes credentials, which monitoring does not send.
    #[inline]
    pub(crate) const fn note_credentials(&mut self) {
        self.has_non_monitoring_request = true;
    }

    /// Whether the source has sent only OPTIONS, at most one a second, and as monitoring does.
    pub(crate) fn is_only_probing(&self) -> bool {
        !self.has_register && self.probes.are_slow() && self.monitoring() == Monitoring::Yes
    }

    /// Whether the source is a monitoring system. One that uses REGISTER or sends bursts must ask
    /// for a single user.
    pub(crate) fn monitoring(&self) -> Monitoring {
        if self.seeks_registrar() {
            let mut silent = self
                .victims
                .iter()
                .filter(|victim| victim.name != 0 && !victim.is_heard);
            let has_come_back = silent.all(|victim| victim.first < victim.last);
            return if has_come_back {
                Monitoring::Yes
            } else {
                Monitoring::Perhaps
            };
        }
        if self.has_non_monitoring_request
            || (self.open_users > 1 && (self.has_register || !self.probes.are_slow()))
        {
            return Monitoring::No;
        }
        let asked = self.victims.iter().filter(|victim| victim.name != 0);
        let silent = asked.clone().filter(|victim| !victim.is_heard).count();
        self.probes
            .classify(asked.count(), silent, !self.has_register)
    }

    /// Whether the source may be a phone that tries a few registrars in turn, of which at most one
    /// has ever responded. Such a phone retries each of them, as monitoring does.
    pub(crate) fn seeks_registrar(&self) -> bool {
        let heard = self.victims.iter().filter(|victim| victim.is_heard).count();
        self.has_register && self.open_victims <= MAX_FALLBACK_REGISTRARS && heard <= 1
    }

    /// Whether at least `count` users were refused, and there is a slot for another.
    pub(crate) fn has_room_after_refusals(&self, count: u32) -> bool {
        let refused = self
            .users
            .iter()
            .filter(|user| Step::Refused <= user.step)
            .count();
        (count as usize..MAX_USERS).contains(&refused)
    }

    /// Clears the request for this user if it was challenged. Returns whether it was.
    pub(crate) fn take_challenge(&mut self, user: u32) -> bool {
        let is_challenged = self.open_user_mut(user).is_some_and(|known| {
            (Step::ChallengedOwn..=Step::ChallengedProven).contains(&known.step)
        });
        if is_challenged {
            self.clear_open_request(user, None);
        }
        is_challenged
    }

    /// Whether the source has long sent OPTIONS at a steady pace.
    pub(crate) fn is_steady(&self) -> bool {
        self.probes.are_steady()
    }

    /// Notes that the victim with this hash has responded.
    #[inline]
    pub(crate) fn record_victim_response(&mut self, victim: u32) {
        if let Some(known) = self.victims.iter_mut().find(|known| known.name == victim) {
            known.is_heard = true;
        }
    }

    /// Notes that a user that the source asked for exists.
    pub(crate) const fn count_existing_user(&mut self) {
        self.existing_users = self.existing_users.saturating_add(1);
    }

    /// Notes invented credentials. They may also come from an honest client whose nonce is too old.
    pub(crate) fn note_invented_credentials(
        &mut self,
        victim: u32,
        limits: &Limits,
        now: Timestamp,
    ) {
        self.record_victim(victim, ANY_USER, true, limits, whole_seconds(now));
    }

    /// Clears the open request for this user because its credentials came, and the one to `victim`
    /// if given.
    pub(crate) fn clear_open_request(&mut self, user: u32, victim: Option<u32>) {
        if let Some(known) = self.open_user_mut(user) {
            *known = User::default();
            self.open_users = self.open_users.saturating_sub(1);
        }
        if let Some(victim) = victim {
            self.add_relationship(victim);
        }
    }

    /// Notes a challenge. The time for the credentials starts here, since a registrar may take its
    /// time.
    pub(crate) fn record_challenge(&mut self, user: u32, is_own: bool, now: Timestamp) {
        if let Some(known) = self.open_user_mut(user)
            && matches!(known.step, Step::Asked | Step::AskedUnseen)
        {
            known.step = if is_own {
                Step::ChallengedOwn
            } else {
                Step::Challenged
            };
            known.at = whole_seconds(now);
        }
    }

    pub(crate) fn record_refusal(
        &mut self,
        callee: Callee,
        is_proven: bool,
        limits: &Limits,
        now: Timestamp,
    ) {
        let step = if is_proven {
            Step::RefusedProven
        } else {
            Step::Refused
        };
        self.record_user(User::new(callee, step, now), limits.users);
    }

    /// Notes a response without a challenge.
    pub(crate) fn record_unchallenged_response(
        &mut self,
        callee: Callee,
        limits: &Limits,
        now: Timestamp,
    ) {
        self.record_user(User::new(callee, Step::Answered, now), limits.users);
    }

    /// Clears the requests to a victim that cannot be reached: the source knows it and is not to
    /// blame.
    pub(crate) fn clear_unreachable_victim(&mut self, victim: u32) {
        for user in self
            .users
            .iter_mut()
            .filter(|user| user.victim == victim as u8 && user.step != Step::None)
        {
            *user = User::default();
            self.open_users = self.open_users.saturating_sub(1);
        }
        self.add_relationship(victim);
    }

    /// Notes that the source received the response about this user. Returns whether it was a
    /// refusal, or a challenge without credentials so far.
    pub(crate) fn record_receipt(&mut self, user: u32) -> bool {
        self.open_user_mut(user).is_some_and(|known| {
            known.step = match known.step {
                Step::Challenged => Step::ChallengedProven,
                Step::Refused => Step::RefusedProven,
                other @ (Step::None
                | Step::Asked
                | Step::AskedUnseen
                | Step::ChallengedOwn
                | Step::ChallengedProven
                | Step::Answered
                | Step::RefusedProven) => other,
            };
            matches!(known.step, Step::ChallengedProven | Step::RefusedProven)
        })
    }

    /// The number of users requested without success at one address, if it reaches the limit. The
    /// limit is doubled where the victim's responses are not seen, or if as many requested users
    /// exist. A telephone system also sends requests for many users, but each to its phone's
    /// address. `has_registered` returns whether a user's credentials came from another address.
    pub(crate) fn unsuccessful_users(
        &self,
        victim: u32,
        limit: Limit,
        is_unseen: bool,
        has_registered: impl Fn(u32) -> bool,
        now: Timestamp,
    ) -> Option<UnsuccessfulUsers> {
        let now = whole_seconds(now);
        // The number of unsuccessful users, and how many of them are proven.
        let mut amount = (0_u32, 0_u32);
        for user in self.users.iter().filter(|user| user.victim == victim as u8) {
            let age = now.saturating_sub(user.at);
            if limit.within.as_secs() <= u64::from(age) {
                continue;
            }
            let is_late = u64::from(age) >= GRACE.as_secs();
            amount.0 += u32::from(match user.step {
                Step::None => false,
                // The phones of an office use ports of their own.
                Step::Asked | Step::AskedUnseen => is_unseen && is_late && self.shares_port(user),
                Step::ChallengedOwn => is_late && self.shares_port(user),
                Step::Challenged => is_late && !has_registered(user.name),
                Step::ChallengedProven => is_late,
                Step::Answered => self.shares_port(user),
                Step::Refused | Step::RefusedProven => true,
            });
            amount.1 += u32::from(match user.step {
                Step::ChallengedProven => is_late,
                Step::RefusedProven => true,
                Step::None
                | Step::Asked
                | Step::AskedUnseen
                | Step::ChallengedOwn
                | Step::Challenged
                | Step::Answered
                | Step::Refused => false,
            });
        }
        let extra_allowance = if is_unseen {
            limit.count
        } else {
            limit.count.min(u32::from(self.existing_users))
        };
        let limit = limit.count.saturating_add(extra_allowance);
        // The source's entry holds no more users than this.
        let limit = limit.clamp(1, MAX_USERS as u32);
        (limit <= amount.0).then_some(UnsuccessfulUsers {
            count: amount.0,
            is_proven: limit <= amount.1,
        })
    }

    /// The number of protected addresses with which the source has no relationship, if it reaches a
    /// limit. A scanner requests the same user at each, or targets registrars. A telephone system
    /// that checks its phones requests another user at each.
    pub(crate) fn unsuccessful_victims(&self, limits: &Limits, now: Timestamp) -> Option<u32> {
        let now = whole_seconds(now);
        let count_within = |limit: Limit| {
            let within = |victim: &&Victim| {
                let age = u64::from(now.saturating_sub(victim.last));
                let is_late = u64::from(now.saturating_sub(victim.first)) >= GRACE.as_secs();
                victim.name != 0
                    && !victim.has_relationship
                    && is_late
                    && age < limit.within.as_secs()
            };
            let unsuccessful = || self.victims.iter().filter(within);
            let count_with_same_user = |victim: &Victim| {
                unsuccessful()
                    .filter(|other| other.user == victim.user)
                    .count()
            };
            let count = unsuccessful()
                .map(count_with_same_user)
                .max()
                .unwrap_or_default();
            let count = u32::try_from(count).unwrap_or(u32::MAX);
            (limit.count.max(1) <= count).then_some(count)
        };
        let is_known = self.victims.iter().any(|victim| victim.has_relationship);
        if is_known {
            None
        } else {
            count_within(limits.victims).or_else(|| count_within(limits.victims_slow))
        }
    }

    #[inline]
    pub(crate) fn has_enough_to_judge(&self, limits: &Limits) -> bool {
        let threshold = |limit: u32| u8::try_from(limit.max(1)).unwrap_or(u8::MAX);
        threshold(limits.users.count) <= self.open_users
            || threshold(limits.victims.count.min(limits.victims_slow.count)) <= self.open_victims
    }

    /// Whether to schedule a check for when [`GRACE`] is over. Returns true only once until the
    /// check is done.
    pub(crate) fn claim_check(&mut self, limits: &Limits) -> bool {
        let is_wanted = self.has_enough_to_judge(limits);
        let is_new = is_wanted && !self.is_check_scheduled;
        self.is_check_scheduled |= is_wanted;
        is_new
    }

    /// Records that the scheduled check has run.
    pub(crate) fn mark_check_done(&mut self) {
        self.is_check_scheduled = false;
    }

    /// Counts a request without credentials; false if there are too many. `is_protected` is called
    /// only if needed.
    #[inline]
    pub(crate) fn count_plain_request(
        &mut self,
        rate: Rate,
        protected_rate: Rate,
        is_protected: impl FnOnce() -> bool,
        now: Timestamp,
    ) -> bool {
        self.requests.try_consume(rate, now)
            || (is_protected() && self.protected_requests.try_consume(protected_rate, now))
    }

    /// Counts a request of an unknown dialog at a victim whose responses are not seen; false if
    /// there are too many.
    pub(crate) fn count_unknown_dialog_request(&mut self, rate: Rate, now: Timestamp) -> bool {
        self.protected_requests.try_consume(rate, now)
    }

    /// Counts an offence. Returns the count if it reaches the limit.
    pub(crate) fn count_violation(
        &mut self,
        count: ViolationCounter,
        amount: u16,
        limit: Limit,
        now: Timestamp,
    ) -> Option<u32> {
        let window = match count {
            ViolationCounter::Points => &mut self.points,
            ViolationCounter::PointsProven => &mut self.points_proven,
            ViolationCounter::Malformed => &mut self.malformed,
            ViolationCounter::MalformedTcp => &mut self.malformed_tcp,
            ViolationCounter::NotSip => &mut self.not_sip,
            ViolationCounter::TlsSessions => &mut self.tls_sessions,
            ViolationCounter::Unanswered => &mut self.unanswered,
        };
        window.add(amount, limit, whole_seconds(now))
    }

    /// Subtracts points that turned out not to count.
    pub(crate) fn refund_points(&mut self, amount: u16) {
        for points in [&mut self.points, &mut self.points_proven] {
            points.count = points.count.saturating_sub(amount);
        }
    }

    /// Whether the same port also asked for another user.
    fn shares_port(&self, user: &User) -> bool {
        let is_other = |other: &User| other.step != Step::None && other.name != user.name;
        self.users
            .iter()
            .any(|other| is_other(other) && other.port == user.port)
    }

    fn open_user_mut(&mut self, name: u32) -> Option<&mut User> {
        if self.open_users == 0 {
            return None;
        }
        self.users
            .iter_mut()
            .find(|user| user.step != Step::None && user.name == name)
    }

    fn record_user(&mut self, requested: User, limit: Limit) {
        if let Some(known) = self.open_user_mut(requested.name) {
            let is_old = limit.within.as_secs() <= u64::from(requested.at.saturating_sub(known.at));
            // For a repeated request, the time of the first one counts.
            if is_old {
                *known = requested;
            } else if known.step < requested.step {
                known.step = requested.step;
            }
            return;
        }
        let Some(chosen) = self.slot_for(&requested, limit) else {
            return;
        };
        self.next_user = u8::try_from(chosen.saturating_add(1) % MAX_USERS).unwrap_or_default();
        if let Some(slot) = self.users.get_mut(chosen) {
            self.open_users += u8::from(slot.step == Step::None);
            *slot = requested;
        }
    }

    /// The entry for one more user: a free one, or the oldest of those with the lowest weight.
    /// Challenges count only after the grace time, so they are kept. Otherwise a fast source would
    /// evict each one before it counts.
    fn slot_for(&self, requested: &User, limit: Limit) -> Option<usize> {
        if self.open_users == 0 {
            // Reuse the first entry, since it is in the cache.
            return Some(0);
        }
        let weight = |user: &User| {
            let is_over = limit.within.as_secs() <= u64::from(requested.at.saturating_sub(user.at));
            if is_over {
                Step::None.weight()
            } else {
                user.step.weight()
            }
        };
        // Entries are used in turn, so the next one is the oldest.
        let next = usize::from(self.next_user);
        if self
            .users
            .get(next)
            .is_some_and(|user| user.step == Step::None)
        {
            return Some(next);
        }
        let turns = (next..next.saturating_add(MAX_USERS)).map(|turn| turn % MAX_USERS);
        let (index, slot_weight) = turns
            .filter_map(|index| Some((index, weight(self.users.get(index)?))))
            .min_by_key(|(_, slot_weight)| *slot_weight)?;
        // Requests without a response count only after the grace time, so they must not evict each
        // other.
        let weight = requested.step.weight();
        (slot_weight < weight || (slot_weight == weight && requested.step != Step::AskedUnseen))
            .then_some(index)
    }

    fn record_victim(&mut self, name: u32, user: u32, is_heard: bool, limits: &Limits, now: u32) {
        let max_age = limits.victims_slow.within.as_secs();
        if let Some(known) = self.victims.iter_mut().find(|victim| victim.name == name) {
            known.last = now;
            return;
        }
        let slot = self.victims.iter_mut().min_by_key(|victim| {
            let is_old = max_age <= u64::from(now.saturating_sub(victim.last));
            (
                victim.name != 0 && !is_old,
                victim.has_relationship,
                victim.last,
            )
        });
        if let Some(slot) = slot {
            self.open_victims += u8::from(slot.name == 0 || slot.has_relationship);
            *slot = Victim {
                name,
                first: now,
                last: now,
                user: user as u16,
                has_relationship: false,
                is_heard,
            };
        }
    }

    fn add_relationship(&mut self, name: u32) {
        if let Some(victim) = self.victims.iter_mut().find(|victim| victim.name == name)
            && !victim.has_relationship
        {
            victim.has_relationship = true;
            self.open_victims = self.open_victims.saturating_sub(1);
        }
    }
}

#[cfg(test)]
#[path = "sources_tests.rs"]
mod tests;
