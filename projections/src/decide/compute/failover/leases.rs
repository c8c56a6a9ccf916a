//! What the log knows of leases: which servers need one, the terms of each host, and how long a
//! takeover has to wait. [`crate::plan::leases`] is the host's side.

use std::time::Duration;

use log_format::event::{
    LeaseAbsence, Condition, Event, FailoverMode, Feature, JobKind, LeasePolicy, LeasePolicySet, LeasesWaived,
    SnapshotPurpose, Step,
};
use log_format::ids::{HostId, VpsId};
use log_format::time::Timestamp;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::failover::HostLeases;
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::{Compute, Vps};

/// What a takeover waits beyond the lease of a host whose kernel unplugs the server.
const UNPLUG_MARGIN: Duration = Duration::from_secs(2);
/// What it waits beyond lease and grace period of a host whose engine service has to kill the
/// server.
const STOP_MARGIN: Duration = Duration::from_secs(10);
/// Two clocks that a time server corrects differ by at most this part of a wait.
const DRIFT_DIVISOR: u32 = 500;
/// How long a target may take for its claims, beyond any wait for a lease.
const CLAIMS_TIMEOUT: Duration = Duration::from_secs(40);

impl Compute {
    /// The terms of a host's leases. A host that has set none stops its servers when their leases
    /// end.
    pub fn leases_of(&self, host: HostId) -> HostLeases {
        let none = HostLeases { policy: LeasePolicy::default(), since: Timestamp::ZERO };
        self.leases.get(&host).copied().unwrap_or(none)
    }

    /// Whether a host is silent, or has said that it stops.
    pub fn is_away(&self, host: HostId) -> bool {
        self.silent.contains_key(&host) || self.leases_of(host).policy.absence.is_some()
    }

    /// Whether another host could take a server over, now or after a running job. Such a server
    /// runs only under a lease, unless that is waived.
    pub fn is_leased(&self, vps: &Vps) -> bool {
        self.is_shared(&vps.place)
            || self.replication_targets(vps).next().is_some()
            || self.takeover_of(vps).is_some()
    }

    /// The open takeover of a server.
    pub fn takeover_of(&self, vps: &Vps) -> Option<&Job> {
        self.open_jobs().find(|job| job.vps() == Some(vps.id) && matches!(job.work, JobKind::Takeover { .. }))
    }

    /// The hosts that could take a server over, now or after a running job. A host may come twice.
    pub fn standbys<'a>(&'a self, vps: &'a Vps) -> impl Iterator<Item = HostId> {
        let sharing = self.sharing_hosts(vps).map(|own| own.host);
        self.replication_targets(vps).map(|(host, _)| host).chain(sharing)
    }

    /// The hosts that have or are getting a recovery point of a server, each with the job's name.
    fn replication_targets<'a>(&'a self, vps: &'a Vps) -> impl Iterator<Item = (HostId, &'a str)> {
        let copies = self.open_jobs().filter(|job| job.vps() == Some(vps.id)).filter_map(|job| {
            if let JobKind::Copy { to, purpose, .. } = &job.work { Some((to.host, purpose)) } else { None }
        });
        let points = self.replicas(vps).map(|point| (point.place.host, &point.purpose));
        let moves = self.open_jobs().filter(|job| job.vps() == Some(vps.id) && job.at.host != vps.place.host);
        let left = moves.filter_map(|job| Some((job.at.host, self.purpose_at_former_host(job)?)));
        points.chain(copies).chain(left).filter_map(|(host, purpose)| {
            if let SnapshotPurpose::Replica(job) = purpose { Some((host, job.as_str())) } else { None }
        })
    }

    /// Whether a replicated server's lease buys no failover: each of its targets is away, or would
    /// not start it without a person.
    pub fn may_waive(&self, vps: &Vps) -> bool {
        self.may_waive_without(vps, None)
    }

    /// The same once the host `leaving` is away, too.
    fn may_waive_without(&self, vps: &Vps, leaving: Option<HostId>) -> bool {
        let is_harmless = |(host, job): (HostId, &str)| {
            let needs_person =
                self.plan(job).is_some_and(|plan| self.needs_person(vps, plan.failover_of(vps)));
            #[cfg(bug = "lease_kept_for_absent_target")]
            if log_format::planted::is_on("lease_kept_for_absent_target") {
                return needs_person;
            }
            needs_person || self.is_away(host) || Some(host) == leaving
        };
        self.is_leased(vps)
            && self.takeover_of(vps).is_none()
            && self.replication_targets(vps).all(is_harmless)
            && (self.needs_person(vps, vps.shared_failover())
                || self.sharing_hosts(vps).all(|own| self.is_away(own.host) || Some(own.host) == leaving))
    }

    /// Whether only a person could bring a server back from a silent host. Until all hosts are
    /// upgraded that holds only for `forced`, since an older host would end any other waiver.
    fn needs_person(&self, vps: &Vps, mode: FailoverMode) -> bool {
        if self.has(Feature::JobsOnlyAdd) {
            mode != FailoverMode::Automatic || self.is_tied_to_host(vps)
        } else {
            mode == FailoverMode::Forced
        }
    }

    /// Whether a server leaves the network by itself when its host is cut off. Only then can a
    /// takeover wait for that instead of being forced.
    pub fn has_lease(&self, vps: &Vps) -> bool {
        #[cfg(bug = "waived_lease_awaited")]
        if log_format::planted::is_on("waived_lease_awaited") {
            return self.has_leases(vps.place.host);
        }
        self.has_leases(vps.place.host) && vps.waived_at.is_none()
    }

    /// How long after its host's last renewal a server is certainly off the network.
    pub fn wait_after_renewal(&self, vps: &Vps) -> Duration {
        self.wait_for(vps, self.lease_length(vps.place.host))
    }

    /// Whether a takeover of a server has to claim it on the phones' network, since its gateway may
    /// renew its lease.
    pub fn needs_claims(&self, vps: &Vps) -> bool {
        self.fence_of(vps.id).is_some() && !self.is_off_for_certain(vps)
    }

    /// When a takeover gives up whose target has not fenced the server by its claims.
    pub(in crate::decide::compute) fn claims_due_by(&self, job: &Job) -> Option<Timestamp> {
        let is_waiting =
            matches!(job.work, JobKind::Takeover { is_forced: false, .. }) && self.may_lapse(job);
        let vps = self.vps(job.vps()?).filter(|vps| is_waiting && self.needs_claims(vps))?;
        let wait = self.wait_after_renewal(vps).max(self.wait_after_stop(vps));
        Some(job.done.last().map_or(job.started_at, |done| done.at).after(wait + CLAIMS_TIMEOUT))
    }

    /// Whether a server's host has shut down, or has confirmed its stop and needs a majority to
    /// start it again.
    fn is_off_for_certain(&self, vps: &Vps) -> bool {
        (!vps.is_on && vps.is_reconciled && matches!(vps.condition.0, Condition::Stopped(_)))
            || self.leases_of(vps.place.host).policy.absence == Some(LeaseAbsence::ShutDown)
    }

    /// The length of a host's leases. A new host has them a moment before the log has their terms.
    pub fn lease_length(&self, host: HostId) -> Duration {
        let declared = self.host(host).map_or(0, |known| known.lease_seconds);
        Duration::from_secs(declared.max(self.leases_of(host).policy.seconds).into())
    }

    /// How long after its host has taken a long lease a server is certainly off the network; zero
    /// if the host has taken none.
    pub fn wait_after_stop(&self, vps: &Vps) -> Duration {
        #[cfg(bug = "long_lease_not_awaited")]
        if log_format::planted::is_on("long_lease_not_awaited") {
            return Duration::ZERO;
        }
        let lease = self.leases_of(vps.place.host).long_lease();
        if lease.is_zero() { lease } else { self.wait_for(vps, lease) }
    }

    fn wait_for(&self, vps: &Vps, lease: Duration) -> Duration {
        let policy = self.leases_of(vps.place.host).policy;
        #[cfg(bug = "old_host_not_awaited")]
        let policy = LeasePolicy {
            unplugs: policy.unplugs || log_format::planted::is_on("old_host_not_awaited"),
            ..policy
        };
        // An armed server has no lease that outlasts the claims.
        if self.is_off_for_certain(vps) || self.is_armed(vps.id) {
            Duration::ZERO
        } else if policy.unplugs {
            lease + lease / DRIFT_DIVISOR + UNPLUG_MARGIN
        } else {
            lease + Duration::from_secs(vps.longest_grace.into()) + STOP_MARGIN
        }
    }

    /// When a takeover from an absent host can go on at the earliest, by the log's time; `None`
    /// while the host answers. It is for people: hosts count by their own clocks.
    pub fn lease_end(&self, vps: &Vps) -> Option<Timestamp> {
        let leases = self.leases_of(vps.place.host);
        let stopped = leases.policy.absence.map(|_| leases.since.after(self.wait_after_stop(vps)));
        let silent = self.silent.get(&vps.place.host).map(|heard| heard.after(self.wait_after_renewal(vps)));
        stopped.max(silent)
    }

    /// Whether a takeover may go on once its server's lease has ended. A host that reports a failed
    /// stop is alive, so only its kernel can be relied on to take the server off the network.
    pub fn may_lapse(&self, job: &Job) -> bool {
        let JobKind::Takeover { is_forced, .. } = job.work else { return false };
        let has_lease = job.vps().and_then(|id| self.vps(id)).is_some_and(|vps| self.has_lease(vps));
        (is_forced || has_lease) && job.step() == Some(Step::Stop) && job.failures == 0
    }

    pub(in crate::decide::compute) fn apply_lease_policy(&mut self, set: &LeasePolicySet, at: Timestamp) {
        self.leases.insert(set.host, HostLeases { policy: set.policy, since: at });
    }

    pub(in crate::decide::compute) fn apply_leases_waived(&mut self, waived: &LeasesWaived, at: Timestamp) {
        for id in &waived.servers {
            self.servers.entry(*id).and_modify(|vps| vps.waived_at = waived.is_waived.then_some(at));
        }
    }
}

impl Rules<'_> {
    /// A host that stops frees the servers that only it could take over in the same entry, since
    /// their hosts may have no majority afterwards.
    pub(in crate::decide::compute) fn set_lease_policy(
        &self,
        replaced: Timestamp,
        policy: LeasePolicy,
    ) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        #[cfg(bug = "late_terms_accepted")]
        let replaced = match log_format::planted::is_on("late_terms_accepted") {
            true => self.compute.leases_of(host).since,
            false => replaced,
        };
        self.compute.host(host).filter(|_| self.compute.leases_of(host).since == replaced)?;
        let is_freed = |vps: &&Vps| {
            policy.absence.is_some()
                && vps.place.host != host
                && !self.compute.is_away(vps.place.host)
                && !self.compute.may_waive(vps)
                && self.compute.may_waive_without(vps, Some(host))
        };
        let waived = waiver_events(self.compute.servers().filter(is_freed), true);
        Some([LeasePolicySet { host, policy }.into()].into_iter().chain(waived).collect())
    }

    pub(in crate::decide::compute) fn waive_leases(&self, servers: &[VpsId]) -> Vec<Event> {
        let own = servers.iter().filter_map(|id| self.server_of_reporter(*id));
        waiver_events(own.filter(|vps| self.compute.may_waive(vps)), true)
    }

    /// A late report names an earlier waiver, and so cannot end one under which the host has given
    /// up the lease again.
    pub(in crate::decide::compute) fn end_waivers(&self, servers: &[(VpsId, Timestamp)]) -> Vec<Event> {
        let named = |(id, at): &(VpsId, Timestamp)| {
            self.server_of_reporter(*id).filter(|vps| vps.waived_at == Some(*at))
        };
        waiver_events(servers.iter().filter_map(named), false)
    }
}

fn waiver_events<'a>(servers: impl Iterator<Item = &'a Vps>, is_waived: bool) -> Vec<Event> {
    let ids = Vec::from_iter(servers.map(|vps| vps.id));
    ids.chunks(LeasesWaived::MAX)
        .map(|some| LeasesWaived { servers: some.to_vec(), is_waived }.into())
        .collect()
}
