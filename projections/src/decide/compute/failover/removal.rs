//! What the cluster loses when a host is removed, and what passes to another host.

use log_format::event::{
    Dataset, Destination, Feature, PoolRef, RecoveryPoint, ServerSpec, SnapshotPurpose,
};
use log_format::ids::{HostId, ServerId};

use crate::decide::compute::state::servers::AddedImage;
use crate::decide::compute::state::{Compute, ScheduleState};

/// Everything that is stored on a host or refers to it, apart from its servers.
#[derive(Debug, Clone)]
pub struct HostTies<'a> {
    /// The host's backups, snapshots, recovery points and data left behind. The cluster forgets
    /// them.
    pub copies: Vec<&'a RecoveryPoint>,
    /// The servers whose data the host would keep as left behind if it came back.
    pub abandoned: Vec<(ServerId, &'a ServerSpec)>,
    /// The datasets in the host's pools. Their jobs fail until they get another dataset.
    pub datasets: Vec<&'a Dataset>,
    /// The replication jobs that target the host. They use a substitute until they get a new
    /// target.
    pub schedules: Vec<&'a ScheduleState>,
    /// The images that no other host has.
    pub images: Vec<&'a AddedImage>,
    /// The names of the paired clusters whose copies the host receives.
    pub sources: Vec<&'a str>,
}

impl Compute {
    /// Whether a host was removed from the cluster.
    pub fn is_removed(&self, host: HostId) -> bool {
        self.removed.contains(&host)
    }

    /// Everything that the removal of a host would affect.
    pub fn ties_of(&self, host: HostId) -> HostTies<'_> {
        let is_copy = |point: &&RecoveryPoint| {
            !matches!(
                point.purpose,
                SnapshotPurpose::Base(_) | SnapshotPurpose::SentToSite(_)
            )
        };
        let is_target = |plan: &&ScheduleState| matches!(plan.schedule.destination, Destination::Host(to, _) if to == host);
        let is_only_on_host = |added: &&AddedImage| {
            // `false` sorts first, so this holds if there is a place and all are on the host.
            added.places.iter().map(|place| place.host == host).min() == Some(true)
        };
        let sources = self.sites().filter(|state| {
            state
                .site
                .policy()
                .is_some_and(|policy| policy.host == host)
        });
        HostTies {
            copies: self
                .points()
                .filter(|point| self.is_lost_with_host(point, host))
                .filter(is_copy)
                .collect(),
            abandoned: self.abandoned_on(host).collect(),
            datasets: self
                .datasets()
                .filter(|dataset| dataset.place.host == host && !self.outlives_host(&dataset.name))
                .collect(),
            schedules: self.plans().filter(is_target).collect(),
            images: self.images().filter(is_only_on_host).collect(),
            sources: sources.map(|state| state.site.name.as_str()).collect(),
        }
    }

    /// Whether a dataset survives the removal of its host, because its data is in a repository.
    fn outlives_host(&self, dataset: &str) -> bool {
        #[cfg(bug = "repository_goes_with_host")]
        if log_format::planted::is_on("repository_goes_with_host") {
            return false;
        }
        self.has(Feature::RepositoryOutlivesHost) && self.repository(dataset).is_some()
    }

    fn is_lost_with_host(&self, point: &RecoveryPoint, host: HostId) -> bool {
        point.place.host == host
            && !self.is_shared(&point.place)
            && !self
                .repository_of(point)
                .is_some_and(|name| self.outlives_host(name))
    }

    pub(in crate::decide::compute) fn forget_host(&mut self, host: HostId) {
        self.removed.insert(host);
        self.capacities.forget_host(host);
        self.usage.forget_host(host);
        self.leases.remove(&host);
        self.awaited_pools.remove(&host);
        self.silent.remove(&host);
        self.drains.remove(&host);
        self.faults.remove(&host);
        self.public_addresses.remove(&host);
        self.unguarded.remove(&host);
        for by_host in self.routes.limits.values_mut() {
            by_host.remove(&host);
        }
        self.fencing.forget_host(host);
        for added in self.images.values_mut() {
            added.places.retain(|place| place.host != host);
        }
        self.hosts
            .entry(host)
            .and_modify(|known| known.is_answering = false);
        let lost_with_host = self
            .leftovers
            .keys()
            .filter(|leftover| leftover.place.host == host && !self.is_in_shared_image(leftover));
        for leftover in Vec::from_iter(lost_with_host.cloned()) {
            self.forget_leftover(&leftover);
        }
        self.pass_images_on();
        for bridges in self.bridges.values_mut() {
            bridges.states.remove(&host);
        }
        let lost_with_host = self
            .points()
            .filter(|point| self.is_lost_with_host(point, host));
        for (server, id, place) in Vec::from_iter(
            lost_with_host.map(|point| (point.server, point.id, point.place.clone())),
        ) {
            self.forget_points(server, |point| point.id == id && point.place == place);
        }
        let orphaned_datasets = self
            .datasets()
            .filter(|dataset| dataset.place.host == host && self.outlives_host(&dataset.name));
        let new_places = orphaned_datasets.filter_map(|dataset| {
            Some((dataset.name.clone(), self.other_pool_like(&dataset.place)?))
        });
        for (dataset, place) in Vec::from_iter(new_places) {
            self.datasets
                .entry(dataset.clone())
                .and_modify(|entry| entry.place = place);
            self.list_backups_at_dataset(&dataset);
        }
    }

    /// A pool of a host that is still a member: if possible one of this kind, on a host that
    /// answers.
    fn other_pool_like(&self, former: &PoolRef) -> Option<PoolRef> {
        let kind = self.pool(former).map(|pool| pool.kind);
        let members = self
            .hosts
            .iter()
            .filter(|(host, _)| !self.is_removed(**host));
        let pools = members
            .flat_map(|(host, known)| known.capabilities.pools.iter().map(|pool| (*host, pool)));
        let (host, pool) =
            pools.min_by_key(|(host, pool)| (Some(pool.kind) != kind, self.is_away(*host)))?;
        Some(PoolRef {
            host,
            pool: pool.name.clone(),
        })
    }
}
