//! An alert prepared for display: a short headline, and what happens to each affected server.

use std::time::Duration;

use log_format::event::{Alert, RecoveryPoint, Subject, TaskKind};
use log_format::ids::HostId;

use super::AlertKind;
use crate::decide::{FailoverHold, OutageReason, Server, Task};
use crate::read::Hosting;

/// A longer headline is replaced by the title of the alert's kind.
const MAX_HEADLINE_WORDS: usize = 16;
/// The alerts about a host whose servers may have to move to another one.
const HOST_OUTAGE_KINDS: [AlertKind; 7] = [
    AlertKind::HostInactive,
    AlertKind::EnginesDown,
    AlertKind::HostStalled,
    AlertKind::UplinkDown,
    AlertKind::FailoverHeld,
    AlertKind::PoolGone,
    AlertKind::PoolReadOnly,
];

/// What happens to a server during an outage of its host. Sentences list the variants in this
/// order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailoverOutcome {
    /// The cluster fails the server over to this host.
    FailsOver(HostId),
    /// A user has ordered a takeover by this host.
    TakenOver(HostId),
    /// The server has moved to this host.
    HasLeft(HostId),
    /// The server needs a manual takeover.
    NeedsPerson,
    /// No other host has a recovery point from which it could start the server.
    NoPoint,
    /// The gateway fence may keep the server on the network, and no standby has reported whether it
    /// answers.
    Unknown,
    /// The server answers on the phones' network. Or it needs no lease, and its host's only fault
    /// is that it renews no leases.
    StaysPluggedIn,
}

impl FailoverOutcome {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::FailsOver(_) => "failing_over",
            Self::TakenOver(_) => "being_taken_over",
            Self::HasLeft(_) => "moved",
            Self::NeedsPerson => "needs_person",
            Self::NoPoint => "no_point",
            Self::Unknown => "unknown",
            Self::StaysPluggedIn => "stays_plugged_in",
        }
    }

    /// The host to which the server goes.
    pub const fn target(self) -> Option<HostId> {
        match self {
            Self::FailsOver(to) | Self::TakenOver(to) | Self::HasLeft(to) => Some(to),
            Self::NeedsPerson | Self::NoPoint | Self::Unknown | Self::StaysPluggedIn => None,
        }
    }

    /// Describes this outcome, in the singular or plural according to `servers`.
    pub const fn describe(self, servers: usize) -> &'static str {
        let (singular, plural) = match self {
            Self::FailsOver(_) => ("fails over", "fail over"),
            Self::TakenOver(_) => ("is being taken over", "are being taken over"),
            Self::HasLeft(_) => ("has moved", "have moved"),
            Self::NeedsPerson => ("waits for you", "wait for you"),
            Self::NoPoint => ("has no replica", "have no replica"),
            Self::Unknown => ("may run on", "may run on"),
            Self::StaysPluggedIn => ("runs on", "run on"),
        };
        if servers == 1 { singular } else { plural }
    }
}

/// A row in an alert's table of affected servers.
#[derive(Debug, Clone, Copy)]
pub struct Affected<'a> {
    pub server: &'a Subject,
    /// Set only in an open alert about the server's host or pool.
    pub outcome: Option<FailoverOutcome>,
    /// The age of the recovery point for a takeover, at the time when the outage began.
    pub point_age: Option<Duration>,
    /// Why the server does not fail over automatically, although its job asks for that.
    pub hold: Option<FailoverHold>,
}

/// The servers that an alert affects, in the order of their failover outcomes.
pub fn affected_servers<'a>(
    hosting: Hosting<'_>,
    alert: &'a Alert,
    is_open: bool,
) -> Vec<Affected<'a>> {
    let host =
        if is_open && AlertKind::of(alert).is_some_and(|kind| HOST_OUTAGE_KINDS.contains(&kind)) {
            alert.host
        } else {
            None
        };
    let row = |server: &'a Subject| {
        let existing_server = host.and(hosting.compute.server(server.id));
        let (outcome, point) = existing_server
            .zip(host)
            .map(|(server, host)| failover_outcome(hosting, server, host))
            .unzip();
        let outage_since = existing_server
            .and_then(|server| hosting.compute.outage_of(server))
            .map_or(alert.since, |(_, outage_since)| outage_since);
        let outage_since = hosting
            .compute
            .unanswered_since(server.id)
            .map_or(outage_since, |silent| silent.max(outage_since));
        let hold = existing_server.and_then(|server| {
            hosting
                .compute
                .failover_decision(server, hosting.now)?
                .err()
        });
        Affected {
            server,
            outcome,
            point_age: point
                .flatten()
                .map(|point| outage_since.since(point.taken_at)),
            hold,
        }
    };
    let mut rows = Vec::from_iter(alert.servers.iter().map(row));
    rows.sort_by_key(|row| (row.outcome, &row.server.name));
    rows
}

/// A summary of the alert in about a dozen words, with the failover outcomes of these servers.
pub fn headline(alert: &Alert, rows: &[Affected<'_>]) -> String {
    let trouble = alert.text.split("; ").next().unwrap_or_default();
    let is_too_long = trouble.split(' ').count() > MAX_HEADLINE_WORDS;
    let trouble = if is_too_long && let Some(kind) = AlertKind::of(alert) {
        format!("{}: {}", alert.subject.name, kind.title())
    } else {
        trouble.to_owned()
    };
    let outcomes = Vec::from_iter(rows.iter().filter_map(|row| row.outcome));
    let groups = outcomes
        .chunk_by(|left, right| left.name() == right.name())
        .enumerate()
        .filter_map(|(index, group)| {
            let noun = match (index, group.len()) {
                (0, 1) => " server",
                (0, _) => " servers",
                _ => "",
            };
            Some(format!(
                "{}{noun} {}",
                group.len(),
                group.first()?.describe(group.len())
            ))
        });
    let groups = Vec::from_iter(groups).join(", ");
    if groups.is_empty() {
        trouble
    } else {
        format!("{trouble}. {groups}")
    }
}

/// The failover outcome of a server of this host, with the recovery point from which it would
/// start.
pub(super) fn failover_outcome<'a>(
    hosting: Hosting<'a>,
    server: &'a Server,
    host: HostId,
) -> (FailoverOutcome, Option<&'a RecoveryPoint>) {
    let compute = hosting.compute;
    if server.place.host != host {
        return (FailoverOutcome::HasLeft(server.place.host), None);
    }
    let is_leaving = |task: &&Task| task.server() == Some(server.id) && compute.is_failover(task);
    if let Some(task) = compute
        .takeover_of(server)
        .or_else(|| compute.open_tasks().find(is_leaving))
        && let Some(to) = task.work.target()
    {
        let outcome = if compute.is_failover(task) {
            FailoverOutcome::FailsOver(to.host)
        } else {
            FailoverOutcome::TakenOver(to.host)
        };
        let point = if let TaskKind::Takeover { point, .. } = task.work {
            Some(point)
        } else {
            None
        };
        return (
            outcome,
            point.and_then(|point| compute.point(server.id, point, to)),
        );
    }
    let outage = compute.outage_of(server).map(|(outage, _)| outage);
    let is_leased = compute.is_leased(server) && compute.has_lease(server);
    match (
        compute.failover_decision(server, hosting.now),
        outage,
        compute.best_recovery(server),
    ) {
        (_, None, _) if compute.is_answering(server.id) => (FailoverOutcome::StaysPluggedIn, None),
        (_, Some(OutageReason::Host), _) if hosting.may_still_be_running(server) => {
            (FailoverOutcome::Unknown, None)
        }
        (Some(Ok(recovery)), Some(OutageReason::Uplink), _) => {
            (FailoverOutcome::FailsOver(recovery.host), None)
        }
        (Some(Ok(recovery)), ..) => (FailoverOutcome::FailsOver(recovery.host), recovery.point),
        (_, Some(OutageReason::Uplink), _) => (FailoverOutcome::NeedsPerson, None),
        (_, Some(OutageReason::Host), _) if hosting.is_active(host) && !is_leased => {
            (FailoverOutcome::StaysPluggedIn, None)
        }
        (.., Some(recovery)) => (FailoverOutcome::NeedsPerson, recovery.point),
        (.., None) => (FailoverOutcome::NoPoint, None),
    }
}
