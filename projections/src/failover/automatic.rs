//! When the cluster takes a server over by itself, and from which recovery point.

use std::cell::OnceCell;
use std::time::Duration;

use log_format::event::{
    Event, FailoverMode, RecoveryPoint, ServerSpec, SnapshotPurpose, Step, TaskKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::copies::ScheduleState;
use crate::inventory::{FAILOVER_REASON, OutageReason, Recovery, Requirements, Server, Task};

/// The most failovers of one server within an hour, unless a user has moved it in between. A server
/// that crashes its hosts must not be passed from host to host for ever.
pub const MAX_FAILOVERS_AN_HOUR: usize = 2;

/// Hosts whose last contacts are within this time of each other count as having failed together.
const FAILED_TOGETHER_WITHIN: Duration = Duration::from_secs(60);

/// Why a server whose host is down waits for an administrator, although its failover is automatic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailoverHold {
    /// The server has no lease, so it may still be on the network.
    NoLease,
    /// So many hosts fell silent at once that the fault may lie elsewhere.
    ManyHosts,
    /// The server has failed over [`MAX_FAILOVERS_AN_HOUR`] times.
    Repeated,
    /// No host that answers has a recovery point and could run the server.
    NoTarget,
    /// The newest usable recovery point was older than the schedule allows when the host fell
    /// silent.
    TooOld { age: Duration, limit: Duration },
    /// The server's data has been replaced since its recovery points, for example by a rollback.
    Outdated,
    /// The hosts with a fresh recovery point lack the memory or the disk space.
    NoRoom,
    /// The server's address, or the other servers of its network, would not follow it.
    AddressStays,
}

impl FailoverHold {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoLease => "no_lease",
            Self::ManyHosts => "many_hosts",
            Self::Repeated => "repeated",
            Self::NoTarget => "no_target",
            Self::TooOld { .. } => "too_old",
            Self::Outdated => "outdated",
            Self::NoRoom => "no_room",
            Self::AddressStays => "address_stays",
        }
    }
}

/// An outage, either real or assumed for a forecast.
#[derive(Clone, Copy)]
pub(crate) struct Failure<'a> {
    pub(super) outage: OutageReason,
    pub(super) since: Timestamp,
    /// The last contact with the server's host, if that host is silent.
    pub(super) last_heard: Option<Timestamp>,
    /// Returns the bytes of memory that the servers of another host have booked.
    pub(super) booked_memory: &'a dyn Fn(HostId) -> u64,
    /// The servers with affinity settings (apart from or together with others), computed on first
    /// use.
    pub(super) servers_with_affinity: &'a OnceCell<Vec<ServerId>>,
}

impl<'a> Failover<'a> {
    /// Where a server fails over to once its lease has ended, or why it waits for an administrator.
    /// `None`: the server is switched off, its host is healthy, its failover is not automatic, a
    /// takeover is running, or no other host reaches its network either.
    pub fn failover_decision(
        self,
        server: &'a Server,
        now: Timestamp,
    ) -> Option<Result<Recovery<'a>, FailoverHold>> {
        if !server.is_on {
            return None;
        }
        let (outage, since) = self.networks().outage_of(server)?;
        if outage == OutageReason::Uplink
            && !self.inventory().has_uplink_anywhere(&server.profile.nics)
        {
            return None;
        }

        let is_busy = |task: &Task| {
            task.server() == Some(server.id)
                && (task.creates_server()
                    || (outage == OutageReason::Uplink && task.changes_host())
                    || matches!(task.work, TaskKind::Takeover { .. } | TaskKind::Delete))
        };
        let last_heard = self.inventory().last_contact_with(server.place.host);
        let booked = |host| self.inventory().booked_memory(host);
        (!self.inventory().open_tasks().any(is_busy)).then(|| {
            self.failover_decision_for(
                server,
                Failure {
                    outage,
                    since,
                    last_heard,
                    booked_memory: &booked,
                    servers_with_affinity: &OnceCell::new(),
                },
                now,
            )
        })?
    }

    /// Whether a takeover is cancelled if its source host returns: it is a failover, and the
    /// source's pool works.
    pub fn yields_to_source(self, task: &Task) -> bool {
        let outage = task
            .server()
            .and_then(|id| self.networks().outage_of(self.inventory().server(id)?));
        task.is_failover() && !matches!(outage, Some((OutageReason::Pool, _)))
    }

    /// Whether a failover's source host is back before the server runs on the new host. The source
    /// then keeps the server with all its writes.
    pub(crate) fn is_source_back(self, task: &Task) -> bool {
        #[cfg(bug = "returning_source_loses")]
        if log_format::planted::is_on("returning_source_loses") {
            return false;
        }
        let is_down = |server: &Server| {
            matches!(
                self.networks().outage_of(server),
                Some((OutageReason::Host, _))
            )
        };
        self.yields_to_source(task)
            && matches!(
                task.step(),
                Some(Step::CheckTarget | Step::Stop | Step::MakeVolume)
            )
            && task
                .server()
                .and_then(|id| self.inventory().server(id))
                .is_some_and(|server| !is_down(server))
    }

    /// Whether the lost uplink that caused a move is back before the move has stopped its server.
    pub(crate) fn is_uplink_back(self, task: &Task) -> bool {
        let is_needless = |server: &Server| {
            server
                .failovers
                .iter()
                .any(|(at, _)| *at == task.started_at)
                && self
                    .inventory()
                    .lost_uplink(task.at.host, &server.profile.nics)
                    .is_none()
        };
        matches!(task.work, TaskKind::Move { .. })
            && task.is_before_interruption()
            && task
                .server()
                .and_then(|id| self.inventory().server(id))
                .is_some_and(is_needless)
    }

    /// The outcome of a failure for a server; `None`: its failover is not automatic.
    pub(super) fn failover_decision_for(
        self,
        server: &'a Server,
        failure: Failure<'_>,
        now: Timestamp,
    ) -> Option<Result<Recovery<'a>, FailoverHold>> {
        if self.inventory().is_shared(&server.place) {
            let choose = || {
                self.reason_to_hold(server, failure, now)
                    .map_or_else(|| self.choose_sharing_host(server, failure), Err)
            };
            return (server.shared_failover() == FailoverMode::Automatic).then(choose);
        }
        let is_automatic =
            |plan: &ScheduleState| plan.failover_of(server) == FailoverMode::Automatic;
        let points = self.inventory().replicas(server).filter_map(|point| {
            let SnapshotPurpose::Replica(schedule) = &point.purpose else {
                return None;
            };
            let plan = self
                .copies()
                .plan(schedule)
                .filter(|plan| is_automatic(plan))?;
            Some((point, plan.max_point_age(plan.cycle_of(server))))
        });
        let points = Vec::from_iter(points);
        let would_copy = |plan: &ScheduleState| {
            plan.schedule.destination.is_host() && self.copies().schedule_copies(plan, server)
        };
        let is_chosen = !points.is_empty()
            || self
                .copies()
                .plans_of(server)
                .any(|plan| is_automatic(plan) && would_copy(plan));
        is_chosen.then(
            || match (self.reason_to_hold(server, failure, now), failure.outage) {
                (Some(hold), _) => Err(hold),
                (None, OutageReason::Uplink) => self
                    .choose_move_target(server, points, failure.since)
                    .map(Recovery::from),
                (None, OutageReason::Host | OutageReason::Pool) => self
                    .choose_failover_point(server, points, failure)
                    .map(Recovery::from),
            },
        )
    }

    fn reason_to_hold(
        self,
        server: &Server,
        failure: Failure<'_>,
        now: Timestamp,
    ) -> Option<FailoverHold> {
        let recent = server
            .failovers
            .iter()
            .filter(|(at, _)| now.since(*at) < Duration::from_hours(1))
            .count();
        #[cfg(bug = "failover_in_a_circle")]
        let recent = if log_format::planted::is_on("failover_in_a_circle") {
            0
        } else {
            recent
        };
        // In other kinds of outage the host stops the server itself, so no lease is needed.
        if failure.outage == OutageReason::Host && !self.has_lease(server) {
            Some(if self.networks().is_tied_to_host(server) {
                FailoverHold::AddressStays
            } else {
                FailoverHold::NoLease
            })
        } else if failure
            .last_heard
            .is_some_and(|heard| self.is_one_of_many_silent(server.place.host, heard))
        {
            Some(FailoverHold::ManyHosts)
        } else {
            (recent >= MAX_FAILOVERS_AN_HOUR).then_some(FailoverHold::Repeated)
        }
    }

    /// Whether this host is among several that fell silent together and make up more than a third
    /// of the hosts that can run servers. Hosts on which Palisade has stopped cleanly do not count.
    fn is_one_of_many_silent(self, host: HostId, last_heard: Timestamp) -> bool {
        let at_once =
            last_heard.before(FAILED_TOGETHER_WITHIN)..=last_heard.after(FAILED_TOGETHER_WITHIN);
        let others = self
            .networks()
            .fallen_silent()
            .iter()
            .filter(|(other, heard)| *other != host && at_once.contains(heard));
        let silent_count = others.count() + usize::from(self.networks().should_answer(host));
        #[cfg(bug = "failover_stampede")]
        let silent_count = if log_format::planted::is_on("failover_stampede") {
            0
        } else {
            silent_count
        };
        silent_count >= 2 && self.inventory().lease_policy_count() < 3 * silent_count
    }

    /// Chooses the recovery point for a failover. Each candidate comes with the maximum age that
    /// its schedule allows. A host at which a failover has just failed is the last choice, and a
    /// draining host the second to last.
    fn choose_failover_point(
        self,
        server: &Server,
        mut points: Vec<(&'a RecoveryPoint, Duration)>,
        Failure {
            since,
            booked_memory: booked,
            ..
        }: Failure<'_>,
    ) -> Result<&'a RecoveryPoint, FailoverHold> {
        points.retain(|(point, _)| {
            self.could_take_over(server, (*point).into())
                && self.could_probe_server(server, point.place.host)
        });
        points.last().ok_or(FailoverHold::NoTarget)?;
        points.retain(|(point, _)| !self.networks().would_be_cut_off(server, point.place.host));
        points.last().ok_or(FailoverHold::AddressStays)?;
        let is_outdated = |point| self.copies().is_outdated(point);
        #[cfg(bug = "failover_undoes_rollback")]
        let is_outdated =
            |point| is_outdated(point) && !log_format::planted::is_on("failover_undoes_rollback");
        points.retain(|(point, _)| !is_outdated(point));
        let (newest, limit) = *points.last().ok_or(FailoverHold::Outdated)?;
        // The server may have written until its host fell silent, or until its long lease ended.
        let leases = self.inventory().leases_of(server.place.host);
        let writes_ended_at = match leases.long_lease() {
            _ if self.is_gateway_fence_armed(server.id) => since,
            Duration::ZERO => since,
            long_lease => leases.since.after(long_lease),
        };
        // Fencing by the gateway may have kept the server on the network for days after that.
        let writes_ended_at =
            writes_ended_at.max(self.unanswered_since(server.id).unwrap_or(writes_ended_at));
        #[cfg(bug = "failover_from_old_point")]
        let writes_ended_at = if log_format::planted::is_on("failover_from_old_point") {
            Timestamp::ZERO
        } else {
            writes_ended_at
        };
        points.retain(|(point, limit)| writes_ended_at.since(point.taken_at) <= *limit);
        if points.is_empty() {
            return Err(FailoverHold::TooOld {
                age: writes_ended_at.since(newest.taken_at),
                limit,
            });
        }
        let has_failed = |host| server.has_failed_over_to(host, since);
        let newest_first = points.into_iter().rev().map(|(point, _)| point);
        newest_first
            .filter(|point| {
                self.inventory().has_room_beside(
                    &point.place,
                    &server.profile,
                    booked(point.place.host),
                )
            })
            .min_by_key(|point| {
                (
                    has_failed(point.place.host),
                    self.inventory().is_draining(point.place.host),
                )
            })
            .ok_or(FailoverHold::NoRoom)
    }

    /// Chooses the target for a server whose host and pool still work. Such a server is moved, so
    /// the age of its recovery points does not matter.
    fn choose_move_target(
        self,
        server: &Server,
        mut points: Vec<(&'a RecoveryPoint, Duration)>,
        since: Timestamp,
    ) -> Result<&'a RecoveryPoint, FailoverHold> {
        points.retain(|(point, _)| {
            self.could_take_over(server, (*point).into())
                && !self.inventory().is_draining(point.place.host)
        });
        points.last().ok_or(FailoverHold::NoTarget)?;
        points.retain(|(point, _)| !self.networks().would_be_cut_off(server, point.place.host));
        points.last().ok_or(FailoverHold::AddressStays)?;
        let newest_first = points.into_iter().rev().map(|(point, _)| point);
        newest_first
            .filter(|point| self.inventory().has_room(&point.place, &server.profile))
            .min_by_key(|point| server.has_failed_over_to(point.place.host, since))
            .ok_or(FailoverHold::NoRoom)
    }

    /// Chooses among the hosts of a server's shared pool: first by the server's affinity settings,
    /// then by the least booked memory.
    fn choose_sharing_host(
        self,
        server: &'a Server,
        failure: Failure<'_>,
    ) -> Result<Recovery<'a>, FailoverHold> {
        let Failure {
            outage,
            since,
            booked_memory: booked,
            ..
        } = failure;
        let mut candidates = Vec::from_iter(
            self.inventory()
                .sharing_hosts(server)
                .filter(|recovery| self.could_take_over(server, *recovery)),
        );
        candidates.retain(|recovery| {
            outage != OutageReason::Uplink || !self.inventory().is_draining(recovery.host)
        });
        candidates.retain(|recovery| self.could_probe_server(server, recovery.host));
        candidates.last().ok_or(FailoverHold::NoTarget)?;
        candidates.retain(|recovery| !self.networks().would_be_cut_off(server, recovery.host));
        candidates.last().ok_or(FailoverHold::AddressStays)?;
        candidates.retain(|recovery| {
            self.inventory().has_room_beside(
                &recovery.place(),
                &server.profile,
                booked(recovery.host),
            )
        });
        let host_of = |other: &Server| {
            self.takeover_of(other)
                .and_then(|task| task.work.target())
                .unwrap_or(&other.place)
                .host
        };
        let servers_with_affinity = failure.servers_with_affinity.get_or_init(|| {
            let names_others = |server: &&Server| {
                !(server.profile.apart_from().is_empty()
                    && server.profile.together_with().is_empty())
            };
            self.inventory()
                .servers()
                .filter(names_others)
                .map(|server| server.id)
                .collect()
        });
        let hosts = |affinity_of: fn(&ServerSpec) -> &[ServerId]| {
            let by_id = |id: &ServerId| self.inventory().server(*id);
            let others = servers_with_affinity
                .iter()
                .filter_map(by_id)
                .filter(|other| affinity_of(&other.profile).contains(&server.id));
            Vec::from_iter(
                affinity_of(&server.profile)
                    .iter()
                    .filter_map(by_id)
                    .chain(others)
                    .map(host_of),
            )
        };
        let apart = hosts(ServerSpec::apart_from);
        let together = hosts(ServerSpec::together_with);
        let rank = |&Recovery { host, .. }: &Recovery<'_>| {
            let drawbacks = (
                self.inventory().is_draining(host),
                apart.contains(&host),
                !together.contains(&host),
            );
            (
                server.has_failed_over_to(host, since),
                drawbacks,
                booked(host),
            )
        };
        candidates
            .into_iter()
            .min_by_key(rank)
            .ok_or(FailoverHold::NoRoom)
    }

    pub(super) fn could_take_over(self, server: &Server, recovery: Recovery<'_>) -> bool {
        self.networks()
            .usable_pool(
                recovery.host,
                Requirements {
                    pool: Some(recovery.pool),
                    ..Requirements::of(&server.profile)
                },
            )
            .is_some()
            && !self.misses_claims_of(server, recovery.host)
    }

    /// The place with the newest data at which a user could take a server over now. An outdated
    /// recovery point is the last choice, and a host without capacity the second to last.
    pub fn best_recovery(self, server: &'a Server) -> Option<Recovery<'a>> {
        let usable = self
            .inventory()
            .recoveries(server)
            .filter(|recovery| self.could_take_over(server, *recovery));
        usable.min_by_key(|recovery| {
            (
                recovery.point.map(|point| self.copies().is_outdated(point)),
                !self
                    .inventory()
                    .has_room(&recovery.place(), &server.profile),
            )
        })
    }
}

impl Fold<'_> {
    pub(crate) fn record_failover(&mut self, task: &Task) {
        let target = if task.changes_host() {
            task.work.target()
        } else {
            None
        };
        let is_failover = self.inventory().is_failover(task);
        let Some((to, server)) = target.zip(
            task.server()
                .and_then(|id| self.inventory_mut().server_mut(id)),
        ) else {
            return;
        };
        if is_failover {
            server.failovers.push((task.started_at, to.host));
            server
                .failovers
                .drain(..server.failovers.len().saturating_sub(MAX_FAILOVERS_AN_HOUR));
        } else {
            server.failovers.clear();
        }
    }
}

impl Rules<'_> {
    pub(crate) fn fail_over(self, id: ServerId) -> Option<Vec<Event>> {
        let server = self.inventory().server(id)?;
        let Recovery { host, point, .. } = self
            .failover()
            .failover_decision(server, self.base.now.log)?
            .ok()?;
        if matches!(
            self.networks().outage_of(server),
            Some((OutageReason::Uplink, _))
        ) {
            return self.move_server(id, Some(host)).ok();
        }
        self.take_over(
            id,
            host,
            point.map(|point| point.id),
            false,
            FAILOVER_REASON.to_owned(),
        )
        .ok()
    }
}
