//! Whether a server's newest copies are as fresh as its jobs demand.

use std::time::Duration;

use log_format::event::{Destination, RecoveryPoint, SnapshotPurpose};
use log_format::time::Timestamp;

use super::Copies;
use super::schedule_state::ScheduleState;
use crate::cluster::CLOCK_TOLERANCE;
use crate::inventory::Server;

impl<'a> Copies<'a> {
    /// A server's backups, the oldest first.
    pub(crate) fn backups_of(
        self,
        server: &Server,
    ) -> impl DoubleEndedIterator<Item = &'a RecoveryPoint> + use<'a> {
        self.inventory()
            .points_of(server.id)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::Backup(_)))
    }

    /// Whether a server's newest backup is older than its jobs allow.
    pub(crate) fn has_late_backup(self, server: &Server, now: Timestamp) -> bool {
        let plans = self
            .plans_of(server)
            .filter(|plan| !plan.is_replication() && self.schedule_copies(plan, server));
        let max_age = plans.map(|plan| plan.max_fresh_age(server, now)).min();
        let newest = self.backups_of(server).next_back();
        max_age
            .zip(newest)
            .is_some_and(|(max_age, point)| max_age < now.since(point.taken_at))
    }

    /// Whether a server's newest recovery point in the cluster is older than its jobs allow.
    /// Without one, and without a job that would make one, its newest point at a site counts.
    pub(crate) fn has_late_recovery_point(self, server: &Server, now: Timestamp) -> bool {
        let replication_jobs = |is_to_site: bool| {
            let replications = self
                .plans_of(server)
                .filter(|plan| plan.is_replication() && self.schedule_copies(plan, server));
            replications.filter(move |plan| site_of(plan).is_some() == is_to_site)
        };
        let replica = self.inventory().replicas(server).next_back();
        let is_only_at_sites = replica.is_none() && replication_jobs(false).next().is_none();
        let points_at_sites = replication_jobs(true)
            .filter_map(|plan| self.sites().last_sent_to(site_of(plan)?, server.id));
        let newest = if is_only_at_sites {
            points_at_sites.max_by_key(|point| point.taken_at)
        } else {
            replica
        };
        let max_age = replication_jobs(is_only_at_sites)
            .map(|plan| plan.max_fresh_age(server, now))
            .min();
        newest
            .zip(max_age)
            .is_some_and(|(point, max_age)| is_late(point, max_age, now))
    }
}

/// Whether a recovery point's timestamp is in the future, because a host's clock was ahead.
pub(crate) fn is_in_the_future(point: &RecoveryPoint, now: Timestamp) -> bool {
    point.taken_at.since(now) > CLOCK_TOLERANCE
}

/// Whether a recovery point is older than `max_age`, or of an unknown age.
pub(crate) fn is_late(point: &RecoveryPoint, max_age: Duration, now: Timestamp) -> bool {
    max_age < now.since(point.taken_at) || is_in_the_future(point, now)
}

/// The site to which a job copies.
pub const fn site_of(plan: &ScheduleState) -> Option<&String> {
    if let Destination::Site(site, _) = &plan.schedule.destination {
        Some(site)
    } else {
        None
    }
}
