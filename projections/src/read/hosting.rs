//! The servers at one time, as both the API and the alerts need them.

mod fencing;
mod words;

use std::time::Duration;

use log_format::event::{self, Destination, HostRole, LeaseAbsence, SnapshotPurpose};
use log_format::ids::HostId;
use log_format::time::Timestamp;

pub use self::fencing::MajorityReason;
pub use self::words::{actor_name, escape_for_display, filtered_text};
use super::ReadModels;
use crate::decide::{CLOCK_TOLERANCE, Compute, HostState, ScheduleState, Server};

/// The read models at one time.
#[derive(Debug, Clone, Copy)]
pub struct Hosting<'a> {
    pub views: &'a ReadModels,
    /// The state of the servers in `views`.
    pub compute: &'a Compute,
    pub now: Timestamp,
}

impl<'a> Hosting<'a> {
    pub const fn new(views: &'a ReadModels, now: Timestamp) -> Self {
        Self {
            views,
            compute: &views.model.compute,
            now,
        }
    }

    /// A host's name; empty if the log does not know it.
    pub fn host_name(self, host: HostId) -> String {
        self.views
            .hosts
            .get(host)
            .map(|row| row.name.visible())
            .unwrap_or_default()
    }

    /// Whether the log lists a host as active.
    pub fn is_active(self, host: HostId) -> bool {
        self.views
            .hosts
            .get(host)
            .is_some_and(|row| row.state == HostState::Active)
    }

    /// The end of the long lease that a host took when Palisade was stopped there in an orderly
    /// way.
    pub fn long_lease_until(self, host: HostId) -> Option<Timestamp> {
        let leases = self.compute.leases_of(host);
        matches!(leases.policy.absence, Some(LeaseAbsence::Stopped(1..)))
            .then(|| leases.since.after(leases.long_lease()))
    }

    /// A server's backups, the oldest first.
    pub fn backups(
        self,
        server: &Server,
    ) -> impl DoubleEndedIterator<Item = &'a event::RecoveryPoint> + use<'a> {
        self.compute
            .points_of(server.id)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::Backup(_)))
    }

    /// Whether a recovery point's timestamp is in the future, because a host's clock was ahead.
    pub fn is_in_the_future(self, point: &event::RecoveryPoint) -> bool {
        point.taken_at.since(self.now) > CLOCK_TOLERANCE
    }

    /// Whether a recovery point is older than `max_age`, or of an unknown age.
    pub fn is_late(self, point: &event::RecoveryPoint, max_age: Duration) -> bool {
        max_age < self.now.since(point.taken_at) || self.is_in_the_future(point)
    }

    /// The newest recovery point of each server of a source cluster.
    pub fn newest_points_of<'b>(
        self,
        source: &'b str,
    ) -> impl Iterator<Item = &'b event::RecoveryPoint>
    where
        'a: 'b,
    {
        let compute = self.compute;
        compute
            .servers_of_source(source)
            .filter_map(move |(id, _)| compute.points_from_site(id).next_back())
    }

    /// Whether a server's newest backup is older than its jobs allow.
    pub fn has_late_backup(self, server: &Server) -> bool {
        let plans = self
            .compute
            .plans_of(server)
            .filter(|plan| !plan.is_replication() && self.compute.schedule_copies(plan, server));
        let max_age = plans.map(|plan| plan.max_fresh_age(server, self.now)).min();
        let newest = self.backups(server).next_back();
        max_age
            .zip(newest)
            .is_some_and(|(max_age, point)| max_age < self.now.since(point.taken_at))
    }

    /// Whether a server's newest recovery point in the cluster is older than its jobs allow.
    /// Without one, and without a job that would make one, its newest point at a site counts.
    pub fn has_late_recovery_point(self, server: &Server) -> bool {
        let replication_jobs = |is_to_site: bool| {
            let replications = self
                .compute
                .plans_of(server)
                .filter(|plan| plan.is_replication() && self.compute.schedule_copies(plan, server));
            replications.filter(move |plan| site_of(plan).is_some() == is_to_site)
        };
        let replica = self.compute.replicas(server).next_back();
        let is_only_at_sites = replica.is_none() && replication_jobs(false).next().is_none();
        let points_at_sites = replication_jobs(true)
            .filter_map(|plan| self.compute.last_sent_to(site_of(plan)?, server.id));
        let newest = if is_only_at_sites {
            points_at_sites.max_by_key(|point| point.taken_at)
        } else {
            replica
        };
        let max_age = replication_jobs(is_only_at_sites)
            .map(|plan| plan.max_fresh_age(server, self.now))
            .min();
        newest
            .zip(max_age)
            .is_some_and(|(point, max_age)| self.is_late(point, max_age))
    }
}

/// The hosts that may run servers: all except removed ones, sensor-only ones and a witness.
pub fn hosts_for_servers(views: &ReadModels) -> impl Iterator<Item = HostId> {
    let rows = views
        .hosts
        .rows()
        .filter(|row| row.state != HostState::Removed && row.role == HostRole::VoterCapable);
    rows.map(|row| row.host)
}

/// The site to which a job copies.
pub const fn site_of(plan: &ScheduleState) -> Option<&String> {
    if let Destination::Site(site, _) = &plan.schedule.destination {
        Some(site)
    } else {
        None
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
