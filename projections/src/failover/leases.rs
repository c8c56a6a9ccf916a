//! What the log knows of leases: which servers need one, the lease policy of each host, and how
//! long a takeover has to wait. [`super::plan::leases`] is the host's side.

use std::time::Duration;

use log_format::event::{
    Condition, Event, FailoverMode, Feature, LeaseAbsence, LeasePolicy, LeasePolicySet,
    LeasesWaived, SnapshotPurpose, Step, TaskKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::inventory::{Server, Task};

/// How long a takeover waits beyond the lease, if the host's kernel disconnects the server.
const UNPLUG_MARGIN: Duration = Duration::from_secs(2);

/// How long a takeover waits beyond lease and grace period, if the host's engine service has to
/// kill the server.
const STOP_MARGIN: Duration = Duration::from_secs(10);

/// Two clocks that a time server corrects differ by at most the length of a wait divided by this.
const DRIFT_DIVISOR: u32 = 500;

/// How long a target may take to claim the server on the network, beyond any wait for a lease.
const CLAIMS_TIMEOUT: Duration = Duration::from_secs(40);

impl<'a> Failover<'a> {
    /// Whether another host could take a server over, now or after a running task. Such a server
    /// runs only under a lease, unless that is waived.
    pub fn is_leased(self, server: &Server) -> bool {
        self.inventory().is_shared(&server.place)
            || self.replication_targets(server).next().is_some()
            || self.takeover_of(server).is_some()
    }

    /// The open takeover of a server.
    pub fn takeover_of(self, server: &Server) -> Option<&'a Task> {
        self.inventory().open_tasks().find(|task| {
            task.server() == Some(server.id) && matches!(task.work, TaskKind::Takeover { .. })
        })
    }

    /// The hosts that could take a server over, now or after a running task. May contain
    /// duplicates.
    pub fn standbys(self, server: &'a Server) -> impl Iterator<Item = HostId> {
        let sharing = self
            .inventory()
            .sharing_hosts(server)
            .map(|recovery| recovery.host);
        self.replication_targets(server)
            .map(|(host, _)| host)
            .chain(sharing)
    }

    /// The hosts that have or are getting a recovery point of a server, each with the schedule's
    /// name.
    fn replication_targets(self, server: &'a Server) -> impl Iterator<Item = (HostId, &'a str)> {
        let copies = self
            .inventory()
            .open_tasks()
            .filter(|task| task.server() == Some(server.id))
            .filter_map(|task| {
                if let TaskKind::Copy { to, purpose, .. } = &task.work {
                    Some((to.host, purpose))
                } else {
                    None
                }
            });
        let points = self
            .inventory()
            .replicas(server)
            .map(|point| (point.place.host, &point.purpose));
        let moves = self
            .inventory()
            .open_tasks()
            .filter(|task| task.server() == Some(server.id) && task.at.host != server.place.host);
        let former_hosts =
            moves.filter_map(move |task| Some((task.at.host, self.purpose_at_former_host(task)?)));
        points
            .chain(copies)
            .chain(former_hosts)
            .filter_map(|(host, purpose)| {
                if let SnapshotPurpose::Replica(schedule) = purpose {
                    Some((host, schedule.as_str()))
                } else {
                    None
                }
            })
    }

    /// Whether a replicated server's lease may be waived, since it enables no failover: each of its
    /// targets is away, or would not start it automatically.
    pub fn may_waive(self, server: &Server) -> bool {
        self.may_waive_without(server, None)
    }

    /// Whether the lease may be waived once the host `leaving` is away too.
    fn may_waive_without(self, server: &Server, leaving: Option<HostId>) -> bool {
        let is_harmless = |(host, schedule): (HostId, &str)| {
            let needs_person = self
                .copies()
                .plan(schedule)
                .is_some_and(|plan| self.needs_administrator(server, plan.failover_of(server)));
            #[cfg(bug = "lease_kept_for_absent_target")]
            if log_format::planted::is_on("lease_kept_for_absent_target") {
                return needs_person;
            }
            needs_person || self.inventory().is_away(host) || Some(host) == leaving
        };
        self.is_leased(server)
            && self.takeover_of(server).is_none()
            && self.replication_targets(server).all(is_harmless)
            && (self.needs_administrator(server, server.shared_failover())
                || self.inventory().sharing_hosts(server).all(|recovery| {
                    self.inventory().is_away(recovery.host) || Some(recovery.host) == leaving
                }))
    }

    /// Whether only an administrator could recover a server from a silent host. Until all hosts are
    /// upgraded, this is true only for the mode `forced`, since an older host would end any other
    /// waiver.
    fn needs_administrator(self, server: &Server, mode: FailoverMode) -> bool {
        if self.inventory().has(Feature::SchedulesOnlyAdd) {
            mode != FailoverMode::Automatic || self.networks().is_tied_to_host(server)
        } else {
            mode == FailoverMode::Forced
        }
    }

    /// Whether a server leaves the network by itself when its host is cut off. Only then can a
    /// takeover wait for that instead of being forced.
    pub fn has_lease(self, server: &Server) -> bool {
        #[cfg(bug = "waived_lease_awaited")]
        if log_format::planted::is_on("waived_lease_awaited") {
            return self.inventory().has_leases(server.place.host);
        }
        self.inventory().has_leases(server.place.host) && server.waived_at.is_none()
    }

    /// How long after its host's last renewal a server is certainly off the network.
    pub fn wait_after_renewal(self, server: &Server) -> Duration {
        self.wait_beyond_lease(server, self.lease_length(server.place.host))
    }

    /// Whether a takeover has to claim the server on its guest network, because the gateway may
    /// renew the server's lease.
    pub fn needs_claims(self, server: &Server) -> bool {
        self.networks().gateway_fence(server.id).is_some() && !self.is_off_for_certain(server)
    }

    /// The deadline by which a takeover's target must have fenced the server by claiming it.
    pub(crate) fn claims_due_by(self, task: &Task) -> Option<Timestamp> {
        let is_waiting = matches!(
            task.work,
            TaskKind::Takeover {
                is_forced: false,
                ..
            }
        ) && self.may_proceed_at_lease_end(task);
        let server = self
            .inventory()
            .server(task.server()?)
            .filter(|server| is_waiting && self.needs_claims(server))?;
        let wait = self
            .wait_after_renewal(server)
            .max(self.wait_after_stop(server));
        Some(
            task.done
                .last()
                .map_or(task.started_at, |done| done.at)
                .after(wait + CLAIMS_TIMEOUT),
        )
    }

    /// Whether a server's host has shut down, or has confirmed its stop and needs a majority to
    /// start it again.
    fn is_off_for_certain(self, server: &Server) -> bool {
        (!server.is_on
            && server.is_reconciled
            && matches!(server.condition.0, Condition::Stopped(_)))
            || self.inventory().leases_of(server.place.host).policy.absence
                == Some(LeaseAbsence::ShutDown)
    }

    /// The length of a host's leases. A new host has leases a moment before the log has its policy.
    pub fn lease_length(self, host: HostId) -> Duration {
        let declared = self
            .inventory()
            .host(host)
            .map_or(0, |known| known.lease_seconds);
        Duration::from_secs(
            declared
                .max(self.inventory().leases_of(host).policy.seconds)
                .into(),
        )
    }

    /// How long after its host has taken a long lease a server is certainly off the network; zero
    /// if the host has taken none.
    pub fn wait_after_stop(self, server: &Server) -> Duration {
        #[cfg(bug = "long_lease_not_awaited")]
        if log_format::planted::is_on("long_lease_not_awaited") {
            return Duration::ZERO;
        }
        let lease = self.inventory().leases_of(server.place.host).long_lease();
        if lease.is_zero() {
            lease
        } else {
            self.wait_beyond_lease(server, lease)
        }
    }

    /// How long after a lease of this length began the server is certainly off the network.
    fn wait_beyond_lease(self, server: &Server, lease: Duration) -> Duration {
        let policy = self.inventory().leases_of(server.place.host).policy;
        #[cfg(bug = "old_host_not_awaited")]
        let policy = LeasePolicy {
            unplugs: policy.unplugs || log_format::planted::is_on("old_host_not_awaited"),
            ..policy
        };
        // A server that its gateway fences has no lease that outlasts the target's claims.
        if self.is_off_for_certain(server) || self.is_gateway_fence_armed(server.id) {
            Duration::ZERO
        } else if policy.unplugs {
            lease + lease / DRIFT_DIVISOR + UNPLUG_MARGIN
        } else {
            lease + Duration::from_secs(server.longest_grace.into()) + STOP_MARGIN
        }
    }

    /// The earliest log time at which a takeover from an absent host can continue; `None` while the
    /// host answers. This is for display only: hosts count by their own clocks.
    pub fn lease_end(self, server: &Server) -> Option<Timestamp> {
        let leases = self.inventory().leases_of(server.place.host);
        let stopped = leases
            .policy
            .absence
            .map(|_| leases.since.after(self.wait_after_stop(server)));
        let silent = self
            .inventory()
            .last_contact_with(server.place.host)
            .map(|last_heard| last_heard.after(self.wait_after_renewal(server)));
        stopped.max(silent)
    }

    /// Whether a takeover may go on once its server's lease has ended. A host that reports a failed
    /// stop is alive, so only its kernel can be relied on to take the server off the network.
    pub fn may_proceed_at_lease_end(self, task: &Task) -> bool {
        let TaskKind::Takeover { is_forced, .. } = task.work else {
            return false;
        };
        let has_lease = task
            .server()
            .and_then(|id| self.inventory().server(id))
            .is_some_and(|server| self.has_lease(server));
        (is_forced || has_lease) && task.step() == Some(Step::Stop) && task.failures == 0
    }
}

impl Fold<'_> {
    pub(crate) fn apply_leases_waived(&mut self, waived: &LeasesWaived, at: Timestamp) {
        for id in &waived.servers {
            if let Some(server) = self.inventory_mut().server_mut(*id) {
                server.waived_at = waived.is_waived.then_some(at);
            }
        }
    }
}

impl Rules<'_> {
    /// Records a host's lease policy. If the host stops, the same entry waives the leases of the
    /// servers that only it could take over, since their hosts may have no majority afterwards.
    pub(crate) fn set_lease_policy(
        self,
        replaced_since: Timestamp,
        policy: LeasePolicy,
    ) -> Option<Vec<Event>> {
        let host = self.base.origin;
        #[cfg(bug = "late_terms_accepted")]
        let replaced_since = match log_format::planted::is_on("late_terms_accepted") {
            true => self.inventory().leases_of(host).since,
            false => replaced_since,
        };
        self.inventory().host(host)?;
        if self.inventory().leases_of(host).since != replaced_since {
            return None;
        }
        let is_freed = |server: &&Server| {
            policy.absence.is_some()
                && server.place.host != host
                && !self.inventory().is_away(server.place.host)
                && !self.failover().may_waive(server)
                && self.failover().may_waive_without(server, Some(host))
        };
        let waived = waiver_events(self.inventory().servers().filter(is_freed), true);
        Some(
            [LeasePolicySet { host, policy }.into()]
                .into_iter()
                .chain(waived)
                .collect(),
        )
    }

    pub(crate) fn waive_leases(self, servers: &[ServerId]) -> Vec<Event> {
        let reported = servers
            .iter()
            .filter_map(|id| self.server_rules().server_of_reporter(*id));
        waiver_events(
            reported.filter(|server| self.failover().may_waive(server)),
            true,
        )
    }

    /// Ends waivers. A late report names an earlier waiver, and so cannot end one under which the
    /// host has given up the lease again.
    pub(crate) fn end_waivers(self, servers: &[(ServerId, Timestamp)]) -> Vec<Event> {
        let server_with_waiver = |(id, at): &(ServerId, Timestamp)| {
            self.server_rules()
                .server_of_reporter(*id)
                .filter(|server| server.waived_at == Some(*at))
        };
        waiver_events(servers.iter().filter_map(server_with_waiver), false)
    }
}

fn waiver_events<'a>(servers: impl Iterator<Item = &'a Server>, is_waived: bool) -> Vec<Event> {
    let ids = Vec::from_iter(servers.map(|server| server.id));
    ids.chunks(LeasesWaived::MAX)
        .map(|chunk| {
            LeasesWaived {
                servers: chunk.to_vec(),
                is_waived,
            }
            .into()
        })
        .collect()
}
