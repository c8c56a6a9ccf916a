//! Which servers a grant renews, releases and revokes.

use std::collections::BTreeMap;
use std::time::Duration;

use engine_protocol::LeaseGrant;
use engine_protocol::fencing::FencedServer;
use log_format::event::{FenceStage, Leftover, LeftoverKind, Step};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use crate::failover::Failover;
use crate::inventory::{Server, Task};

/// What happens to the lease of each server of a host.
#[derive(Debug, Default)]
pub(super) struct Lists {
    pub(super) renewed: Vec<(ServerId, u32)>,
    /// The servers that need no lease, and those that have left the host.
    free: Vec<ServerId>,
    /// The servers whose leases are released under a waiver.
    pub(super) waived: Vec<ServerId>,
    pub(super) revoked: Vec<ServerId>,
    /// The renewed servers that need a new waiver.
    pub(super) to_waive: Vec<ServerId>,
    /// The renewed servers whose waivers can end, each with the time of its waiver.
    pub(super) resumed: Vec<(ServerId, Timestamp)>,
    /// The renewed servers whose gateways renew their leases, too.
    fenced: Vec<FencedServer>,
    /// The servers whose stage of fencing this grant completes, each with the time of that stage.
    pub(super) staged: Vec<(ServerId, Timestamp)>,
}

impl Lists {
    /// The lists for leases of `seconds`. No lease is released under a waiver in `spent`.
    pub(super) fn of(
        failover: Failover<'_>,
        host: HostId,
        seconds: u32,
        spent: &BTreeMap<ServerId, Timestamp>,
    ) -> Self {
        let mut lists = Self::default();
        let policy = failover.inventory().leases_of(host).policy;
        // A takeover ends the renewals. A longer lease from before has to end with them, or the
        // server would outlive the shorter wait that the host promises next.
        let may_have_longer = policy.absence.is_some() || seconds < policy.seconds;
        #[cfg(bug = "long_lease_outlives_terms")]
        let may_have_longer =
            may_have_longer && !log_format::planted::is_on("long_lease_outlives_terms");
        for server in failover
            .inventory()
            .servers()
            .filter(|server| server.place.host == host)
        {
            if failover.takeover_of(server).is_some_and(Task::ends_lease) {
                if may_have_longer && !failover.is_gateway_fence_armed(server.id) {
                    lists.revoked.push(server.id);
                }
                continue;
            } else if seconds == 0 || !failover.is_leased(server) {
                lists.free.push(server.id);
            } else {
                lists.add_replicated(failover, server, spent.get(&server.id));
            }
            let changing = failover
                .networks()
                .gateway_fence(server.id)
                .filter(|fence| fence.stage != FenceStage::Armed);
            lists
                .staged
                .extend(changing.map(|fence| (server.id, fence.since)));
        }
        // A VM that arrives by live migration has a lease here before this host owns it.
        let arriving = || {
            failover
                .inventory()
                .open_tasks()
                .filter(|task| task.may_have_arrived() && task.host() == host)
        };
        for (task, server) in
            arriving().filter_map(|task| Some((task, failover.inventory().server(task.server()?)?)))
        {
            match task.step() {
                _ if seconds == 0 => lists.free.push(server.id),
                Some(Step::Migrate) => lists
                    .renewed
                    .push((server.id, server.profile.grace_seconds)),
                _ => lists.revoked.push(server.id),
            }
        }
        let leftover = || {
            failover
                .inventory()
                .leftovers()
                .map(|(leftover, _)| leftover)
                .filter(|leftover| leftover.place.host == host)
        };
        let was_taken_over = |leftover: &&Leftover| {
            matches!(
                leftover.remains,
                LeftoverKind::Diverged(..) | LeftoverKind::Attachment(_)
            )
        };
        lists.revoked.extend(
            leftover()
                .filter(was_taken_over)
                .map(|leftover| leftover.server),
        );
        // An ended lease would stay for ever, and block the first start if the server came back.
        let has_left = |server: &&Server| {
            server
                .former_place
                .as_ref()
                .is_some_and(|place| place.host == host)
                && leftover().all(|leftover| leftover.server != server.id)
                && arriving().all(|task| task.server() != Some(server.id))
        };
        lists.free.extend(
            failover
                .inventory()
                .servers()
                .filter(has_left)
                .map(|server| server.id),
        );
        lists
    }

    fn add_replicated(
        &mut self,
        failover: Failover<'_>,
        server: &Server,
        spent: Option<&Timestamp>,
    ) {
        let may_waive = failover.may_waive(server);
        let is_waived = server.waived_at.is_some_and(|at| Some(&at) != spent);
        #[cfg(bug = "released_before_waiver")]
        let is_waived = is_waived || log_format::planted::is_on("released_before_waiver");
        if may_waive && is_waived {
            return self.waived.push(server.id);
        }
        self.renewed.push((server.id, server.profile.grace_seconds));
        let fence = failover
            .networks()
            .gateway_fence(server.id)
            .filter(|fence| fence.stage != FenceStage::Disarming);
        #[cfg(bug = "gateway_renews_nothing")]
        let fence = if log_format::planted::is_on("gateway_renews_nothing") {
            None
        } else {
            fence
        };
        self.fenced.extend(fence.map(|fence| FencedServer {
            server: server.id,
            epoch: failover.settled_epoch(server),
            network: fence.network.clone(),
            address: fence.address,
            confirmed_at: Duration::ZERO,
        }));
        if may_waive {
            self.to_waive.push(server.id);
        } else {
            self.resumed
                .extend(server.waived_at.map(|at| (server.id, at)));
        }
    }

    fn released(&self) -> Vec<ServerId> {
        [self.free.as_slice(), &self.waived].concat()
    }

    /// The grant of leases that count from `begin`.
    pub(super) fn into_grant(mut self, begin: Duration, seconds: u32) -> LeaseGrant {
        let until = begin + Duration::from_secs(seconds.into());
        let until_millis = u64::try_from(until.as_millis()).unwrap_or(u64::MAX);
        let released = self.released();
        self.fenced
            .iter_mut()
            .for_each(|server| server.confirmed_at = begin);
        let Self {
            renewed,
            revoked,
            fenced,
            ..
        } = self;
        LeaseGrant {
            sequence: 0,
            until_millis,
            renewed,
            released,
            revoked,
            fenced,
        }
    }
}

/// The servers whose leases the last confirmed grant released; `None` if it renewed any.
#[derive(Debug, Clone, Default)]
pub(super) struct ConfirmedReleases(Option<Vec<ServerId>>);

impl ConfirmedReleases {
    /// The state once the engine service has confirmed this grant. From then on the service refuses
    /// earlier renewals.
    pub(super) fn after(grant: &LeaseGrant) -> Self {
        Self(grant.renewed.is_empty().then(|| grant.released.clone()))
    }

    /// Whether a grant with these lists would only repeat a confirmed release.
    pub(super) fn already_cover(&self, lists: &Lists) -> bool {
        lists.renewed.is_empty() && self.0 == Some(lists.released())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_confirmed_release_of_the_same_servers_ends_the_grants() {
        let [one, two] = [1, 2].map(|byte| ServerId::new([byte; 16]));
        let lists = |renewed, free| Lists {
            renewed,
            free,
            ..Lists::default()
        };
        let release = || lists(vec![], vec![one]);
        let renewal = || lists(vec![(two, 60)], vec![one]);
        let after = |lists: Lists| ConfirmedReleases::after(&lists.into_grant(Duration::ZERO, 0));
        assert!(after(release()).already_cover(&release()));
        assert!(!after(release()).already_cover(&lists(vec![], vec![one, two])));
        assert!(!after(release()).already_cover(&renewal()));
        assert!(!after(renewal()).already_cover(&release()));
        assert!(!ConfirmedReleases::default().already_cover(&lists(vec![], vec![])));
    }
}
