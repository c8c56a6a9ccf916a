//! When a host renews its leases, and what it reports to the cluster about them. This module does
//! no IO, and its times are those of the machine's boot clock. See docs/internals/fencing.md.
//!
//! A *grant* is a request to the engine service that renews, releases or revokes leases. A *waiver*
//! is the log's permission to release a server's lease. The *lease policy* in the log states how
//! long the host's leases last. A host that stops in order takes a *long lease*, so that its
//! servers stay on the network in the meantime.
//!
//! There is one grant at a time, so an older one cannot undo a newer one. A stricter policy is
//! logged after the engine keeps it, and a looser one before the engine uses it.

mod grants;
pub(in crate::failover) mod promises;

use std::collections::BTreeMap;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, LeaseGrant};
use log_format::event::{
    FenceStage, LeaseAbsence, LeasePolicy, LeasesWaived, Problem, ProblemCode,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use self::grants::{ConfirmedReleases, Lists};
use super::effects::Effect;
use crate::failover::Failover;
use crate::inventory::{FencingReport, HostLeases, Report};

pub use self::promises::Promised;

/// How often leases are renewed. Several renewals may fail before the shortest lease ends, so a
/// short outage unplugs no server.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// How long after its last renewal a host reports that it misses renewals.
pub(super) const MISSED_AFTER: Duration = Duration::from_secs(5);
/// How many times a stopping host asks for a majority before it gives up its long lease.
const MAX_ATTEMPTS_TO_LEAVE: u8 = 2;
/// How often a stopping host sends the long lease to an engine service that does not confirm it,
/// and the pause between two attempts. A restart of that service takes a second or two.
const LAST_GRANTS: (u8, Duration) = (20, Duration::from_millis(500));

/// What a host knows at one moment.
#[derive(Debug, Clone, Copy)]
pub struct HostContext<'a> {
    /// The host's state of the log, which is never older than in an earlier call.
    pub failover: Failover<'a>,
    /// The length of lease that the host wants, in seconds; 0 for none.
    pub lease_seconds: u32,
    pub now: Duration,
}

/// The progress of one renewal.
///
/// ```text
///          a renewal is due               a majority confirms
/// Resting ─────────────────> Confirming ──────────────────────> Granting ──> Resting
///                                │ no majority                     ^      (the engine
///                                └────────────> Asking ────────────┘       service answers)
///                                                     the standbys promise
/// ```
///
/// `Confirming` and `Asking` return to `Resting` if there is nothing to grant. Without a majority,
/// `Asking` is skipped if no standby can be asked. The long lease of a stopping host goes from
/// `Resting` directly to `Granting`.
#[derive(Debug, Clone, Default)]
enum Phase {
    #[default]
    Resting,
    /// The host waits for a majority, for which it asked at this time.
    Confirming(Duration),
    /// The host waits for the standbys' promises of so many seconds, for which it asked at this
    /// time.
    Asking(Duration, u32),
    Granting(Sent),
}

/// A grant that was sent to the engine service and is not answered yet.
#[derive(Debug, Clone)]
struct Sent {
    purpose: Purpose,
    releases: ConfirmedReleases,
}

#[derive(Debug, Clone)]
enum Purpose {
    Renewal {
        asked: Duration,
        /// The lease policy in the confirmed state.
        known: HostLeases,
        /// The lease that the host wants to promise.
        seconds: u32,
        /// The waived servers that get a lease again.
        resumed: Vec<(ServerId, Timestamp)>,
        /// The servers whose stage of fencing this grant completes.
        staged: Vec<(ServerId, Timestamp)>,
    },
    /// The grant releases leases or renews promised ones, which needs no majority.
    Alone,
    /// The grant is the last one of this process.
    Last,
}

/// An orderly stop of the process.
#[derive(Debug, Clone)]
struct Leaving {
    absence: LeaseAbsence,
    /// The log time of the policy that the report of the stop replaces, and when that report was
    /// first made.
    reported: Option<(Timestamp, Duration)>,
    failed_attempts: u8,
    failed_grants: u8,
    /// When the long lease is sent again, after a failure.
    next_grant: Option<Duration>,
    has_long_lease: bool,
    has_left: bool,
}

impl Leaving {
    fn record_grant_result(&mut self, is_applied: bool, now: Duration) {
        self.failed_grants = self.failed_grants.saturating_add((!is_applied).into());
        self.next_grant = Some(now + LAST_GRANTS.1);
        self.has_long_lease = is_applied;
        self.has_left = is_applied || LAST_GRANTS.0 <= self.failed_grants;
    }
}

/// The leases of one host's process.
#[derive(Debug, Clone)]
pub struct Leases {
    host: HostId,
    phase: Phase,
    /// When the last attempt began, and the log time of the policy that it saw.
    last_attempt: Option<(Duration, Timestamp)>,
    /// The start of the first attempt that has not led to a renewal.
    unrenewed_since: Option<Duration>,
    /// An action waits for a renewal that begins at this time or later.
    renewal_wanted_since: Option<Duration>,
    /// When the last attempt with an outcome began, and that outcome.
    outcome: Option<(Duration, Result<(), Problem>)>,
    /// The log time of the policy that a majority first confirmed to this process. While the log
    /// has that policy, a report of an earlier process could still replace it.
    inherited_policy_since: Option<Timestamp>,
    /// The waivers under which no lease may be released, since a report that ends them may be on
    /// its way. There is at most one for each server of the host.
    spent_waivers: BTreeMap<ServerId, Timestamp>,
    /// Whether the kernel can unplug a server, as the engine service last reported. `None` if the
    /// service has not answered, or is too old to report it.
    unplugs: Option<bool>,
    releases: ConfirmedReleases,
    leaving: Option<Leaving>,
}

impl Leases {
    pub(crate) fn new(host: HostId) -> Self {
        Self {
            host,
            phase: Phase::Resting,
            last_attempt: None,
            unrenewed_since: None,
            renewal_wanted_since: None,
            outcome: None,
            inherited_policy_since: None,
            spent_waivers: BTreeMap::new(),
            unplugs: None,
            releases: ConfirmedReleases::default(),
            leaving: None,
        }
    }

    /// The outcome of a renewal that began at `since` or later. `None` if there is none yet; a
    /// renewal then begins soon.
    pub fn renewal_since(&mut self, since: Duration) -> Option<Result<(), Problem>> {
        let outcome = self
            .outcome
            .as_ref()
            .filter(|(asked_at, _)| since <= *asked_at);
        if outcome.is_none() {
            self.renewal_wanted_since = self.renewal_wanted_since.max(Some(since));
        }
        outcome.map(|(_, outcome)| outcome.clone())
    }

    /// Whether a majority has confirmed the host's state since the process started.
    pub(crate) const fn is_confirmed(&self) -> bool {
        self.inherited_policy_since.is_some()
    }

    /// The outcome of the last renewal, if the host has to renew any lease.
    pub fn last_outcome(&self) -> Option<&Result<(), Problem>> {
        self.outcome.as_ref().map(|(_, outcome)| outcome)
    }

    /// The time from which the host misses renewals, unless one succeeds before.
    pub fn misses_renewals_from(&self) -> Option<Duration> {
        self.unrenewed_since
            .map(|since| since + MISSED_AFTER - RENEWAL_INTERVAL)
    }

    /// Begins an orderly stop of the process.
    pub(crate) fn leave(&mut self, absence: LeaseAbsence) {
        self.leaving = Some(Leaving {
            absence,
            reported: None,
            failed_attempts: 0,
            failed_grants: 0,
            next_grant: None,
            has_long_lease: false,
            has_left: false,
        });
        self.last_attempt = None;
    }

    /// Whether the process may end: the log knows of its stop and its servers have their long
    /// lease, or a majority or the engine service does not answer.
    pub fn has_left(&self) -> bool {
        self.leaving
            .as_ref()
            .is_some_and(|leaving| leaving.has_left)
    }

    /// Whether the engine service has confirmed the lease that the log promises for this stop.
    pub fn has_long_lease(&self) -> bool {
        self.leaving
            .as_ref()
            .is_some_and(|leaving| leaving.has_long_lease)
    }

    /// When the next step is due, unless the state changes or an answer arrives first.
    pub(crate) fn next_time(&self) -> Option<Duration> {
        let is_resting = matches!(self.phase, Phase::Resting) && !self.has_left();
        let renewal = self
            .last_attempt
            .map_or(Duration::ZERO, |(at, _)| at + RENEWAL_INTERVAL);
        is_resting.then(|| {
            self.leaving
                .as_ref()
                .and_then(|leaving| leaving.next_grant)
                .unwrap_or(renewal)
        })
    }

    pub(crate) fn advance(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        if !matches!(self.phase, Phase::Resting)
            || self.has_left()
            || self.finish_leaving(context, effects)
        {
            return;
        }
        let since = context.failover.inventory().leases_of(self.host).since;
        let is_urgent = self
            .last_attempt
            .is_none_or(|(began, seen)| Some(began) < self.renewal_wanted_since || seen != since);
        if is_urgent || self.next_time().is_some_and(|next| next <= context.now) {
            self.last_attempt = Some((context.now, since));
            if self.is_renewal_needed(context) {
                self.phase = Phase::Confirming(context.now);
                self.unrenewed_since.get_or_insert(context.now);
                effects.push(Effect::Confirm);
            } else {
                self.outcome = None;
                self.unrenewed_since = None;
            }
        }
    }

    /// Whether a renewal would change anything. An idle host thus sends the cluster no requests.
    fn is_renewal_needed(&self, context: HostContext<'_>) -> bool {
        let known = context.failover.inventory().leases_of(self.host);
        let is_policy_outdated = !self.owns_policy(context.failover)
            || (known.policy.absence, known.policy.seconds) != (None, self.lease_seconds(context));
        let has_leases = || {
            let lists = self.grant_lists(context);
            !lists.revoked.is_empty()
                || !lists.staged.is_empty()
                || !lists.renewed.is_empty()
                || (context
                    .failover
                    .inventory()
                    .servers()
                    .any(|server| server.place.host == self.host)
                    && !self.releases.already_cover(&lists))
        };
        self.renewal_wanted_since.is_some()
            || self.leaving.is_some()
            || (self.has_policy(context.failover) && is_policy_outdated)
            || has_leases()
    }

    fn has_policy(&self, failover: Failover<'_>) -> bool {
        failover.inventory().host(self.host).is_some()
    }

    /// Whether no report of an earlier process can change the lease policy any more. A late report
    /// that the machine shuts down would let a takeover skip its wait.
    fn owns_policy(&self, failover: Failover<'_>) -> bool {
        self.inherited_policy_since
            .is_some_and(|inherited| inherited != failover.inventory().leases_of(self.host).since)
    }

    /// The length of a lease, in seconds. A host holds leases from the moment it wants them until
    /// the log records that they have ended.
    fn lease_seconds(&self, context: HostContext<'_>) -> u32 {
        match (
            context
                .failover
                .inventory()
                .host(self.host)
                .map_or(0, |known| known.lease_seconds),
            context.lease_seconds,
        ) {
            (0, seconds) | (seconds, 0) => seconds,
            (logged, wanted) => logged.min(wanted),
        }
    }

    fn grant_lists(&self, context: HostContext<'_>) -> Lists {
        Lists::of(
            context.failover,
            self.host,
            self.lease_seconds(context),
            &self.spent_waivers,
        )
    }

    /// Handles the result of asking a majority to confirm the state in `context`.
    pub fn on_confirmation(
        &mut self,
        context: HostContext<'_>,
        is_confirmed: bool,
        effects: &mut Vec<Effect>,
    ) {
        let Phase::Confirming(asked_at) = self.phase else {
            return;
        };
        self.phase = Phase::Resting;
        if !is_confirmed {
            return self.continue_without_majority(context, asked_at, effects);
        }
        let known = context.failover.inventory().leases_of(self.host);
        if self.inherited_policy_since.is_none() {
            self.inherited_policy_since = Some(known.since);
            let servers = context
                .failover
                .inventory()
                .servers()
                .filter(|server| server.place.host == self.host);
            self.spent_waivers = servers
                .filter_map(|server| Some((server.id, server.waived_at?)))
                .collect();
        }
        self.spent_waivers.retain(|id, spent| {
            context
                .failover
                .inventory()
                .server(*id)
                .is_some_and(|server| server.waived_at == Some(*spent))
        });
        self.report_absence(context, effects);
        if known.policy.absence != Some(LeaseAbsence::ShutDown)
            && self.absence() != Some(LeaseAbsence::ShutDown)
        {
            self.renew(context, asked_at, effects);
        }
    }

    fn absence(&self) -> Option<LeaseAbsence> {
        self.leaving.as_ref().map(|leaving| leaving.absence)
    }

    /// Takes the lease policy over from an earlier process, or reports to the cluster that this one
    /// stops.
    fn report_absence(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        let HostLeases { policy, since } = context.failover.inventory().leases_of(self.host);
        let seconds = self.lease_seconds(context);
        if !self.has_policy(context.failover) {
            return;
        }
        let is_inherited = !self.owns_policy(context.failover);
        let absence = match &mut self.leaving {
            Some(leaving) if !is_inherited => {
                // An older engine service could let a late request bring the long lease back.
                if let LeaseAbsence::Stopped(long_lease_seconds) = &mut leaving.absence {
                    *long_lease_seconds = if self.unplugs.is_some() {
                        seconds.max(*long_lease_seconds)
                    } else {
                        seconds
                    };
                }
                leaving.reported = leaving
                    .reported
                    .filter(|(replaced, _)| *replaced == since)
                    .or(Some((since, context.now)));
                Some(leaving.absence)
            }
            _ if policy.absence == Some(LeaseAbsence::ShutDown) => None,
            _ if is_inherited => policy.absence,
            _ => return,
        };
        effects.push(Effect::Report(Report::LeasePolicy {
            replaces_since: since,
            policy: LeasePolicy { absence, ..policy },
        }));
    }

    fn renew(&mut self, context: HostContext<'_>, asked_at: Duration, effects: &mut Vec<Effect>) {
        let known = context.failover.inventory().leases_of(self.host);
        let seconds = self.lease_seconds(context);
        let mut lists = self.grant_lists(context);
        let promised = if known.policy.seconds == 0 {
            seconds
        } else {
            seconds.min(known.policy.seconds)
        };
        // The lease counts from before the confirmation, so it ends before the wait of any later
        // takeover is over.
        let begin = asked_at;
        #[cfg(bug = "lease_counts_from_answer")]
        let begin = if log_format::planted::is_on("lease_counts_from_answer") {
            context.now
        } else {
            begin
        };
        lists.to_waive.truncate(LeasesWaived::MAX);
        if !lists.to_waive.is_empty() {
            effects.push(Effect::Report(Report::Waive(std::mem::take(
                &mut lists.to_waive,
            ))));
        }
        let resumed = std::mem::take(&mut lists.resumed);
        let purpose = Purpose::Renewal {
            asked: asked_at,
            known,
            seconds,
            resumed,
            staged: lists.staged.clone(),
        };
        self.send_grant(context, lists.into_grant(begin, promised), purpose, effects);
    }

    /// Continues without a majority, where only promises renew a lease. Leases that the log has
    /// waived are still released.
    fn continue_without_majority(
        &mut self,
        context: HostContext<'_>,
        asked: Duration,
        effects: &mut Vec<Effect>,
    ) {
        let problem = Problem::new(
            ProblemCode::TargetUnreachable,
            "no majority of the hosts answers",
        );
        self.record_outcome(asked, Err(problem));
        let lists = self.grant_lists(context);
        if let Some(leaving) = &mut self.leaving {
            leaving.failed_attempts = match lists.renewed.is_empty() {
                true => MAX_ATTEMPTS_TO_LEAVE,
                false => leaving.failed_attempts.saturating_add(1),
            };
        }
        let policy = context.failover.inventory().leases_of(self.host).policy;
        let asked = promises::standbys_to_ask(context.failover, &lists.renewed);
        let may_ask = self.owns_policy(context.failover)
            && self.leaving.is_none()
            && policy.absence.is_none();
        let seconds = self.lease_seconds(context).min(policy.seconds);
        if may_ask && policy.unplugs && !asked.is_empty() {
            self.phase = Phase::Asking(context.now, seconds);
            effects.push(Effect::AskStandbys(seconds, asked));
        } else {
            self.grant_without_majority(context, context.now, 0, &Promised::new(), effects);
        }
    }

    /// Handles the standbys' answers to [`Effect::AskStandbys`], or its timeout.
    pub fn on_promises(
        &mut self,
        context: HostContext<'_>,
        promised: &Promised,
        effects: &mut Vec<Effect>,
    ) {
        if let Phase::Asking(asked_at, seconds) = self.phase {
            self.phase = Phase::Resting;
            self.grant_without_majority(context, asked_at, seconds, promised, effects);
        }
    }

    fn grant_without_majority(
        &mut self,
        context: HostContext<'_>,
        asked_at: Duration,
        seconds: u32,
        promised: &Promised,
        effects: &mut Vec<Effect>,
    ) {
        let Lists {
            mut renewed,
            waived: released,
            ..
        } = self.grant_lists(context);
        renewed.retain(|(id, _)| promises::is_promised(context.failover, self.host, *id, promised));
        let has_changes = !renewed.is_empty() || !released.is_empty();
        if self.inherited_policy_since.is_some()
            && has_changes
            && self.absence() != Some(LeaseAbsence::ShutDown)
        {
            let until = asked_at + Duration::from_secs(seconds.into());
            let until_millis = u64::try_from(until.as_millis()).unwrap_or(u64::MAX);
            let grant = LeaseGrant {
                until_millis,
                renewed,
                released,
                ..LeaseGrant::default()
            };
            self.send_grant(context, grant, Purpose::Alone, effects);
        }
    }

    /// Takes the long lease once the log has this process's own report of its stop. The lease
    /// counts from before that report, so it ends before any other host's wait for it is over.
    fn finish_leaving(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) -> bool {
        let known = context.failover.inventory().leases_of(self.host);
        let lists = || self.grant_lists(context);
        let Some(leaving) = &self.leaving else {
            return false;
        };
        let is_logged = known.policy.absence == Some(leaving.absence);
        let reported = leaving
            .reported
            .filter(|(replaced, _)| is_logged && *replaced != known.since);
        #[cfg(bug = "long_lease_before_report")]
        let reported = match log_format::planted::is_on("long_lease_before_report") {
            true => Some((known.since, context.now)),
            false => reported,
        };
        match (reported, leaving.absence) {
            (Some(_), _) if Some(context.now) < leaving.next_grant => {}
            (Some((_, asked_at)), LeaseAbsence::Stopped(seconds)) => {
                let grant = lists().into_grant(asked_at, seconds);
                self.send_grant(context, grant, Purpose::Last, effects);
            }
            (None, _)
                if self.has_policy(context.failover)
                    && leaving.failed_attempts < MAX_ATTEMPTS_TO_LEAVE =>
            {
                return false;
            }
            (Some(_), LeaseAbsence::ShutDown) | (None, _) => self.end_leaving(),
        }
        true
    }

    fn end_leaving(&mut self) {
        if let Some(leaving) = &mut self.leaving {
            leaving.has_left = true;
        }
    }

    fn send_grant(
        &mut self,
        context: HostContext<'_>,
        mut grant: LeaseGrant,
        purpose: Purpose,
        effects: &mut Vec<Effect>,
    ) {
        // A request that gets no answer may still have started a lease.
        self.releases = ConfirmedReleases::default();
        let releases = ConfirmedReleases::after(&grant);
        self.phase = Phase::Granting(Sent { purpose, releases });
        grant.sequence = u64::try_from(context.now.as_nanos()).unwrap_or(u64::MAX);
        effects.push(Effect::Lease(EngineRequest::LeaseFrom(grant)));
    }

    /// Handles the engine service's answer to [`Effect::Lease`].
    pub fn on_grant_answer(
        &mut self,
        context: HostContext<'_>,
        answer: Result<EngineResponse, Problem>,
        effects: &mut Vec<Effect>,
    ) {
        let Phase::Granting(Sent { purpose, releases }) = self.phase.clone() else {
            return;
        };
        self.phase = Phase::Resting;
        if let Ok(response) = &answer {
            self.releases = releases;
            self.unplugs = if let EngineResponse::Leased { unplugs } = response {
                Some(*unplugs)
            } else {
                None
            };
        }
        match (purpose, answer) {
            (Purpose::Alone, _) => {}
            (Purpose::Last, answer) => {
                if let Some(leaving) = &mut self.leaving {
                    leaving.record_grant_result(answer.is_ok(), context.now);
                }
            }
            (
                Purpose::Renewal {
                    asked: asked_at, ..
                },
                Err(problem),
            ) => self.record_outcome(asked_at, Err(problem)),
            (
                Purpose::Renewal {
                    asked: asked_at,
                    known,
                    seconds,
                    mut resumed,
                    mut staged,
                },
                Ok(_),
            ) => {
                self.unrenewed_since = None;
                // A kernel that cannot unplug a server does not support the gateway fence either.
                let is_arming = |id| {
                    context
                        .failover
                        .networks()
                        .gateway_fence(id)
                        .is_some_and(|fence| fence.stage == FenceStage::Arming)
                };
                staged.retain(|(id, _)| self.unplugs == Some(true) || !is_arming(*id));
                if !staged.is_empty() {
                    effects.push(Effect::Report(Report::Fencing(FencingReport::Staged(
                        staged,
                    ))));
                }
                resumed.truncate(LeasesWaived::MAX);
                if !resumed.is_empty() {
                    self.spent_waivers.extend(resumed.iter().copied());
                    effects.push(Effect::Report(Report::Leased(resumed)));
                }
                let policy = LeasePolicy {
                    seconds,
                    unplugs: self.unplugs == Some(true),
                    absence: None,
                };
                let owns_policy = self.inherited_policy_since != Some(known.since);
                if self.has_policy(context.failover)
                    && owns_policy
                    && policy != known.policy
                    && self.leaving.is_none()
                {
                    effects.push(Effect::Report(Report::LeasePolicy {
                        replaces_since: known.since,
                        policy,
                    }));
                }
                // No server may start on a promise that an earlier process could still replace, or
                // that this kernel does not keep.
                if !self.has_policy(context.failover)
                    || (owns_policy && (policy.unplugs || !known.policy.unplugs))
                {
                    self.record_outcome(asked_at, Ok(()));
                }
            }
        }
    }

    fn record_outcome(&mut self, asked_at: Duration, outcome: Result<(), Problem>) {
        self.renewal_wanted_since = self
            .renewal_wanted_since
            .filter(|wanted| asked_at < *wanted);
        self.outcome = Some((asked_at, outcome));
    }
}
