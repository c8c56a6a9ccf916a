//! What happens to each server during an outage of its host.

use log_format::event::{RecoveryPoint, TaskKind};
use log_format::ids::HostId;

use crate::failover::Failover;
use crate::inventory::{AlertContext, OutageReason, Server, Task};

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

/// The failover outcome of a server of this host, with the recovery point from which it would
/// start.
pub(crate) fn failover_outcome<'a>(
    context: AlertContext<'a>,
    failover: Failover<'a>,
    server: &'a Server,
    host: HostId,
) -> (FailoverOutcome, Option<&'a RecoveryPoint>) {
    if server.place.host != host {
        return (FailoverOutcome::HasLeft(server.place.host), None);
    }
    let is_leaving =
        |task: &&Task| task.server() == Some(server.id) && context.inventory.is_failover(task);
    if let Some(task) = failover
        .takeover_of(server)
        .or_else(|| context.inventory.open_tasks().find(is_leaving))
        && let Some(to) = task.work.target()
    {
        let outcome = if context.inventory.is_failover(task) {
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
            point.and_then(|point| context.inventory.point(server.id, point, to)),
        );
    }
    let outage = failover
        .networks()
        .outage_of(server)
        .map(|(outage, _)| outage);
    let is_leased = failover.is_leased(server) && failover.has_lease(server);
    match (
        failover.failover_decision(server, context.now),
        outage,
        failover.best_recovery(server),
    ) {
        (_, None, _) if failover.networks().is_answering(server.id) => {
            (FailoverOutcome::StaysPluggedIn, None)
        }
        (_, Some(OutageReason::Host), _) if failover.may_still_be_running(server) => {
            (FailoverOutcome::Unknown, None)
        }
        (Some(Ok(recovery)), Some(OutageReason::Uplink), _) => {
            (FailoverOutcome::FailsOver(recovery.host), None)
        }
        (Some(Ok(recovery)), ..) => (FailoverOutcome::FailsOver(recovery.host), recovery.point),
        (_, Some(OutageReason::Uplink), _) => (FailoverOutcome::NeedsPerson, None),
        (_, Some(OutageReason::Host), _) if context.is_active(host) && !is_leased => {
            (FailoverOutcome::StaysPluggedIn, None)
        }
        (.., Some(recovery)) => (FailoverOutcome::NeedsPerson, recovery.point),
        (.., None) => (FailoverOutcome::NoPoint, None),
    }
}

/// Whether this is a server's former host, to which a failback moves it.
pub fn is_former_host(server: &Server, host: HostId) -> bool {
    server.place.host != host
        && server
            .former_place
            .as_ref()
            .is_some_and(|place| place.host == host)
}
