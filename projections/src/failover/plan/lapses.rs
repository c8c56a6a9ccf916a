//! How the leader knows that the leases of a silent host have ended.
//!
//! A renewed lease counts from the moment at which its host asked the leader to confirm its state.
//! That request has reached this leader, or an earlier one before this one was elected. So no lease
//! counts from later than the host's last message or the election. A renewal that is confirmed
//! after a takeover is committed omits that server.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{HostFault, TaskKind};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::failover::Failover;
use crate::inventory::{OutageReason, Report, Server, Task};

/// How long a lost uplink or a broken pool must persist before servers fail over. By then the other
/// hosts have reported the fault too, if they share it.
pub(crate) const FAULT_SETTLES: Duration = Duration::from_secs(8);

/// A host that leads the cluster, at one moment. The durations are times of its monotonic clock.
#[derive(Debug, Clone, Copy)]
pub struct Leader {
    pub host: HostId,
    /// When the host became the leader.
    pub since: Duration,
    pub now: Duration,
    /// The present time of the log.
    pub log_now: Timestamp,
}

/// What a host has observed of the others, with at most one entry for each host of the cluster.
#[derive(Debug, Clone, Default)]
pub struct Lapses {
    /// When each host last sent a message that could ask for a confirmation.
    heard: BTreeMap<HostId, Duration>,
    /// For each host, the log time of its lease policy, and when this host first saw that policy. A
    /// long lease counts from before its entry, and so from before this host saw it.
    policy_first_seen: BTreeMap<HostId, (Timestamp, Duration)>,
}

impl Lapses {
    /// Records that a consensus message has arrived from a host.
    pub fn record_heard(&mut self, host: HostId, now: Duration) {
        self.heard.insert(host, now);
    }

    /// Records the lease policies in the committed state. Every host does so, since it may become
    /// the leader.
    pub fn record_lease_policies(&mut self, failover: Failover<'_>, now: Duration) {
        let first_seen = |host| {
            let since = failover.inventory().leases_of(host).since;
            (
                host,
                self.policy_first_seen
                    .get(&host)
                    .copied()
                    .filter(|seen| seen.0 == since)
                    .unwrap_or((since, now)),
            )
        };
        self.policy_first_seen = failover
            .inventory()
            .engine_hosts()
            .map(first_seen)
            .collect();
    }

    /// The takeovers that need wait no longer, and the failovers that can begin. `compute` must be
    /// a committed state: a takeover that is only proposed stops no renewal.
    pub fn due_reports(&self, failover: Failover<'_>, leader: Leader) -> Vec<Report> {
        let has_lapsed = |task: &&Task| {
            matches!(
                task.work,
                TaskKind::Takeover {
                    is_forced: false,
                    ..
                }
            ) && failover.may_proceed_at_lease_end(task)
                && task
                    .server()
                    .and_then(|id| failover.inventory().server(id))
                    .is_some_and(|server| {
                        !failover.needs_claims(server)
                            && self.has_server_lease_ended(failover, server, leader)
                    })
        };
        let lapsed = failover
            .inventory()
            .open_tasks()
            .filter(has_lapsed)
            .map(|task| Report::Lapsed(task.id));
        // A failover begins only once its wait is over, so a host that returns sooner keeps its
        // servers.
        let is_due = |server: &&Server| {
            let has_waited = match failover.networks().outage_of(server) {
                Some((OutageReason::Host, _)) => {
                    self.is_off_network(failover, server, leader)
                        && failover
                            .inventory()
                            .cold_start_wait_until(server.place.host)
                            .is_none_or(|end| end <= leader.log_now)
                }
                Some((OutageReason::Pool, since)) => leader.log_now.since(since) >= FAULT_SETTLES,
                // When a switch or a router comes back, the hosts regain their uplinks one after
                // the other.
                Some((OutageReason::Uplink, since)) => {
                    leader
                        .log_now
                        .since(since.max(failover.networks().last_uplink_return()))
                        >= FAULT_SETTLES
                }
                None => false,
            };
            has_waited
                && matches!(
                    failover.failover_decision(server, leader.log_now),
                    Some(Ok(_))
                )
        };
        let is_down = |host: &HostId| {
            failover.inventory().down_since(*host).is_some()
                || failover.inventory().faults_of(*host).next().is_some()
        };
        let down = failover.inventory().engine_hosts().filter(is_down);
        let failing = down
            .flat_map(|host| failover.inventory().servers_by_priority(host))
            .filter(is_due);
        lapsed
            .chain(failing.map(|server| Report::FailOver(server.id)))
            .collect()
    }

    /// Whether a server is off the network. If its gateway may renew its lease, the server fails
    /// over only once it is silent. Its takeover then claims it.
    fn is_off_network(&self, failover: Failover<'_>, server: &Server, leader: Leader) -> bool {
        #[cfg(bug = "answering_server_fails_over")]
        if log_format::planted::is_on("answering_server_fails_over")
            && failover.needs_claims(server)
        {
            return true;
        }
        match failover.needs_claims(server) {
            true => failover.unanswered_since(server.id).is_some(),
            false => {
                self.has_server_lease_ended(failover, server, leader)
                    || self.is_unplugged(failover, server, leader)
            }
        }
    }

    fn has_server_lease_ended(
        &self,
        failover: Failover<'_>,
        server: &Server,
        leader: Leader,
    ) -> bool {
        let host = server.place.host;
        let elected_at = leader.since;
        #[cfg(bug = "new_leader_trusts_its_silence")]
        let elected_at = match log_format::planted::is_on("new_leader_trusts_its_silence") {
            true => Duration::ZERO,
            false => elected_at,
        };
        let last_heard = if host == leader.host {
            Some(&leader.now)
        } else {
            self.heard.get(&host)
        };
        let renewed_at = last_heard.map_or(elected_at, |last_heard| elected_at.max(*last_heard));
        #[cfg(bug = "renewals_ignored")]
        let renewed_at = if log_format::planted::is_on("renewals_ignored") {
            elected_at
        } else {
            renewed_at
        };
        renewed_at + failover.wait_after_renewal(server) <= leader.now
            && self.has_long_lease_ended(failover, server, leader)
    }

    fn has_long_lease_ended(
        &self,
        failover: Failover<'_>,
        server: &Server,
        leader: Leader,
    ) -> bool {
        let host = server.place.host;
        let wait = failover.wait_after_stop(server);
        let seen = self
            .policy_first_seen
            .get(&host)
            .filter(|seen| seen.0 == failover.inventory().leases_of(host).since);
        wait.is_zero() || seen.is_some_and(|(_, at)| *at + wait <= leader.now)
    }

    /// Whether a server is probably off the network because its host has stalled or its engine
    /// service is down. That is not certain, so the takeover waits for the lease once more.
    fn is_unplugged(&self, failover: Failover<'_>, server: &Server, leader: Leader) -> bool {
        let host = server.place.host;
        let has_passed = |wait, since| wait <= leader.log_now.since(since);
        failover.inventory().host(host).is_some_and(|known| {
            let lease = Duration::from_secs(known.lease_seconds.into());
            (!known.is_answering
                && has_passed(failover.wait_after_renewal(server), known.failed_at))
                || failover
                    .inventory()
                    .fault_since(host, &HostFault::Stalled)
                    .is_some_and(|since| has_passed(lease, since))
        }) && !failover.inventory().is_away(server.place.host)
    }
}
