//! Chooses the host that receives a server's copies, for jobs that leave the choice to the cluster.

use std::time::Duration;

use log_format::event::{Destination, PoolRef, SnapshotPurpose, TaskKind};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::Copies;
use super::schedule_state::ScheduleState;
use crate::inventory::{Requirements, Server, Task};
use crate::networks::Loads;

/// How long a cleanly stopped host remains the target of its copies. A reboot is shorter than this,
/// and another host would need a full copy.
const WAIT_AFTER_CLEAN_STOP: Duration = Duration::from_secs(15 * 60);

/// How long a host that stopped answering remains the target. A switch reboots within this time,
/// and so do most machines.
const WAIT_AFTER_SILENCE: Duration = Duration::from_secs(5 * 60);

impl Copies<'_> {
    /// The host to which a job last tried to copy a server, or else the one with its newest point.
    pub(super) fn last_target(self, plan: &ScheduleState, server: &Server) -> Option<HostId> {
        let newest = || {
            self.inventory()
                .replicas(server)
                .next_back()
                .map(|point| point.place.host)
        };
        plan.copied_to
            .get(&server.id)
            .copied()
            .or_else(newest)
            .filter(|host| *host != server.place.host)
    }

    /// The last target, unless it has to be replaced. It may be briefly unreachable.
    pub(super) fn current_target(self, plan: &ScheduleState, server: &Server) -> Option<HostId> {
        self.last_target(plan, server).filter(|host| {
            let now = self.state.routines.round_at.max(plan.claimed_until);
            let is_expected = self.expected_back_until(*host).is_some_and(|end| now < end);
            let is_former_host = server
                .former_place
                .as_ref()
                .is_some_and(|place| place.host == *host);
            match self.pool_for_copy(*host, server) {
                Some(_) => !(is_former_host && self.inventory().is_draining(*host)),
                None => is_expected && !is_former_host,
            }
        })
    }

    /// Until when a host that is away remains the target of its copies.
    fn expected_back_until(self, host: HostId) -> Option<Timestamp> {
        let leases = self.inventory().leases_of(host);
        let orderly = leases
            .policy
            .absence
            .map(|_| leases.since.after(WAIT_AFTER_CLEAN_STOP));
        let sudden = self
            .inventory()
            .down_since(host)
            .map(|since| since.after(WAIT_AFTER_SILENCE));
        #[cfg(bug = "silent_target_replaced")]
        let sudden = if log_format::planted::is_on("silent_target_replaced") {
            None
        } else {
            sudden
        };
        orderly
            .max(sudden)
            .max(self.inventory().cold_start_wait_until(host))
    }

    /// Whether the wait for an absent target has ended since the last round of copies. The state
    /// learns the time only from a round, and waiting servers start none.
    pub(crate) fn has_overdue_target(self, now: Timestamp) -> bool {
        let has_copies = |host: &HostId| {
            let mut auto_plans = self.plans().filter(|plan| plan.chooses_hosts());
            auto_plans.any(|plan| plan.copied_to.values().any(|target| target == host))
        };
        let is_over = |end: Timestamp| self.state.routines.round_at < end && end <= now;
        self.inventory()
            .engine_hosts()
            .any(|host| self.expected_back_until(host).is_some_and(is_over) && has_copies(&host))
    }

    /// The pool in which a host could take a copy of a server now.
    fn pool_for_copy(self, host: HostId, server: &Server) -> Option<PoolRef> {
        let pool = self
            .inventory()
            .pool_of(host, self.inventory().store_of(server)?)
            .ok()?;
        let place = PoolRef {
            host,
            pool: pool.name.clone(),
        };
        (host != server.place.host
            && !self.inventory().is_away(host)
            && self.networks().why_cannot_serve(&place, &[]).is_none())
        .then_some(place)
    }

    /// Whether any other host, even one that is away, has a pool for a server's copies.
    pub(crate) fn has_host_for_copies(self, server: &Server) -> bool {
        let kind = self.inventory().store_of(server);
        let others = self
            .inventory()
            .engine_hosts()
            .filter(|host| *host != server.place.host && !self.inventory().is_removed(*host));
        others
            .filter_map(|host| self.inventory().host(host))
            .flat_map(|engine_host| &engine_host.capabilities.pools)
            .any(|pool| Some(pool.kind) == kind)
    }

    /// The candidate pools for the server's next copy; empty while the current target is expected
    /// back.
    fn candidate_pools(
        self,
        plan: &ScheduleState,
        server: &Server,
    ) -> impl Iterator<Item = PoolRef> {
        let all_pools = move || {
            self.inventory()
                .engine_hosts()
                .filter_map(move |host| self.pool_for_copy(host, server))
        };
        let kept_target = self.current_target(plan, server);
        let is_awaited = kept_target
            .is_some_and(|kept_target| self.pool_for_copy(kept_target, server).is_none());
        let can_replace = kept_target.is_none() && all_pools().nth(1).is_some();
        let replaced_target = if can_replace {
            self.last_target(plan, server)
        } else {
            None
        };
        all_pools().filter(move |place| !is_awaited && Some(place.host) != replaced_target)
    }

    /// Whether a copy of a server could begin now.
    pub(super) fn has_target(self, plan: &ScheduleState, server: &Server) -> bool {
        !self.inventory().is_away(server.place.host)
            && self.candidate_pools(plan, server).next().is_some()
    }

    /// Whether a server is to be copied immediately because it has no valid target. Failovers from
    /// a dead target come first.
    pub(super) fn awaits_target(self, plan: &ScheduleState, server: &Server) -> bool {
        let last_target = plan.copied_to.get(&server.id).copied();
        let awaits_start_time = last_target.is_none() && Some(plan.claimed_until) < plan.first_slot;
        if awaits_start_time
            || (last_target.is_some() && self.current_target(plan, server).is_some())
        {
            return false;
        }
        self.candidate_pools(plan, server)
            .any(|place| Some(place.host) != last_target)
            && !self
                .inventory()
                .open_tasks()
                .any(|task| task.is_failover() && Some(task.at.host) == last_target)
    }

    /// Whether a host needs only an incremental copy of a server: it has a recovery point that the
    /// server's pool has too, or a snapshot from when the server ran there.
    pub(super) fn needs_only_changes(self, server: &Server, host: HostId) -> bool {
        self.inventory().points_of(server.id).iter().any(|point| {
            let is_replica = matches!(point.purpose, SnapshotPurpose::Replica(_));
            point.place.host == host
                && (is_replica || server.former_place.as_ref() == Some(&point.place))
                && self
                    .inventory()
                    .point(server.id, point.id, &server.place)
                    .is_some()
        })
    }

    /// Whether a task sends a full copy, although a host that needs only an incremental one is
    /// back.
    pub(crate) fn is_needless_copy(self, task: &Task) -> Option<bool> {
        let TaskKind::Copy {
            to,
            purpose: SnapshotPurpose::Replica(name),
            ..
        } = &task.work
        else {
            return None;
        };
        let plan = self.plan(name).filter(|plan| plan.chooses_hosts())?;
        let server = self.inventory().server(task.server()?)?;
        let is_back = |place: PoolRef| self.needs_only_changes(server, place.host);
        (!self.needs_only_changes(server, to.host)
            && self.candidate_pools(plan, server).any(is_back))
        .then_some(())?;
        #[cfg(bug = "returned_target_unused")]
        (!log_format::planted::is_on("returned_target_unused")).then_some(())?;
        Some(self.needs_only_changes(
            server,
            self.best_target(plan, server, &Loads::of(self.networks()))?,
        ))
    }

    /// The host for a server's next copy. The present target stays, unless it could not take the
    /// server over while another host could, or it violates the server's affinity settings. The
    /// server's former host is preferred to it, so that a failback has little to copy, and so is
    /// any host that avoids a full copy.
    pub(super) fn best_target(
        self,
        plan: &ScheduleState,
        server: &Server,
        loads: &Loads,
    ) -> Option<HostId> {
        let present_target = self.current_target(plan, server);
        let store = self.inventory().store_of(server);
        let has_points = |host| {
            self.inventory()
                .replicas(server)
                .any(|point| point.place.host == host)
        };
        let rank = |place: &PoolRef| {
            let host = place.host;
            let is_new_target = Some(place.host) != present_target;
            let memory_after_failover = loads.booked_after_failover(server, host);
            let obstacles = (
                self.networks()
                    .usable_pool(
                        host,
                        Requirements {
                            store,
                            ..Requirements::of(&server.profile)
                        },
                    )
                    .is_none(),
                !is_new_target && plan.failing.contains(&server.id) && !has_points(host),
                !self.inventory().has_room_beside(
                    place,
                    &server.profile,
                    memory_after_failover.saturating_sub(server.profile.memory_bytes),
                ),
                is_new_target
                    && (self.inventory().is_draining(host)
                        || self.inventory().is_nearly_full(place)),
            );
            let has_base = self.needs_only_changes(server, host);
            let is_former_host = server
                .former_place
                .as_ref()
                .is_some_and(|former| former.host == host);
            let cost = (
                !(has_base && is_former_host && !self.inventory().is_draining(host)),
                !has_base,
                is_new_target,
            );
            (
                obstacles,
                loads.affinity_violations_of_copy(server, host),
                cost,
                self.inventory()
                    .memory_share_of(host, memory_after_failover),
            )
        };
        self.candidate_pools(plan, server)
            .min_by_key(rank)
            .map(|place| place.host)
    }
}

impl ScheduleState {
    const fn chooses_hosts(&self) -> bool {
        matches!(self.schedule.destination, Destination::AnyHost(_))
    }
}
