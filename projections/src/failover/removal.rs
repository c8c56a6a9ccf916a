//! What the cluster loses when a host is removed, and what passes to another host.

use log_format::event::{
    Dataset, Destination, Feature, PoolRef, RecoveryPoint, ServerSpec, SnapshotPurpose,
};
use log_format::ids::{HostId, ServerId};

use super::{Failover, Fold};
use crate::copies::ScheduleState;
use crate::inventory::AddedImage;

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

impl<'a> Failover<'a> {
    /// Everything that the removal of a host would affect.
    pub fn ties_of(self, host: HostId) -> HostTies<'a> {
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
        let sources = self.sites().all().filter(|state| {
            state
                .site
                .policy()
                .is_some_and(|policy| policy.host == host)
        });
        HostTies {
            copies: self
                .inventory()
                .points()
                .filter(|point| self.is_lost_with_host(point, host))
                .filter(is_copy)
                .collect(),
            abandoned: self.copies().abandoned_on(host).collect(),
            datasets: self
                .copies()
                .datasets()
                .filter(|dataset| dataset.place.host == host && !self.outlives_host(&dataset.name))
                .collect(),
            schedules: self.copies().plans().filter(is_target).collect(),
            images: self.inventory().images().filter(is_only_on_host).collect(),
            sources: sources.map(|state| state.site.name.as_str()).collect(),
        }
    }

    /// Whether a dataset survives the removal of its host, because its data is in a repository.
    fn outlives_host(self, dataset: &str) -> bool {
        #[cfg(bug = "repository_goes_with_host")]
        if log_format::planted::is_on("repository_goes_with_host") {
            return false;
        }
        self.inventory().has(Feature::RepositoryOutlivesHost)
            && self.copies().repository(dataset).is_some()
    }

    fn is_lost_with_host(self, point: &RecoveryPoint, host: HostId) -> bool {
        point.place.host == host
            && !self.inventory().is_shared(&point.place)
            && !self
                .copies()
                .repository_of(point)
                .is_some_and(|name| self.outlives_host(name))
    }

    /// A pool of a host that is still a member: if possible one of this kind, on a host that
    /// answers.
    fn other_pool_like(self, former: &PoolRef) -> Option<PoolRef> {
        let kind = self.inventory().pool(former).map(|pool| pool.kind);
        let members = self
            .inventory()
            .engine_hosts()
            .filter(|host| !self.inventory().is_removed(*host))
            .filter_map(|host| Some((host, self.inventory().host(host)?)));
        let pools = members.flat_map(|(host, known)| {
            known
                .capabilities
                .pools
                .iter()
                .map(move |pool| (host, pool))
        });
        let (host, pool) = pools.min_by_key(|(host, pool)| {
            (Some(pool.kind) != kind, self.inventory().is_away(*host))
        })?;
        Some(PoolRef {
            host,
            pool: pool.name.clone(),
        })
    }
}

impl Fold<'_> {
    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.inventory_mut().forget_host(host);
        self.networks_mut().forget_host(host);
        self.customers_mut().forget_host(host);
        let lost_with_host = self.inventory().pending_removals().filter(|leftover| {
            leftover.place.host == host && !self.inventory().is_in_shared_image(leftover)
        });
        for leftover in Vec::from_iter(lost_with_host.cloned()) {
            self.copies_mut().forget_leftover(&leftover);
        }
        self.copies_mut().pass_images_on();

        let lost_with_host = self
            .inventory()
            .points()
            .filter(|point| self.failover().is_lost_with_host(point, host));
        for (server, id, place) in Vec::from_iter(
            lost_with_host.map(|point| (point.server, point.id, point.place.clone())),
        ) {
            self.copies_mut()
                .forget_points(server, |point| point.id == id && point.place == place);
        }
        let orphaned_datasets = self.copies().datasets().filter(|dataset| {
            dataset.place.host == host && self.failover().outlives_host(&dataset.name)
        });
        let new_places = orphaned_datasets.filter_map(|dataset| {
            Some((
                dataset.name.clone(),
                self.failover().other_pool_like(&dataset.place)?,
            ))
        });
        for (dataset, place) in Vec::from_iter(new_places) {
            self.copies_mut().move_dataset(&dataset, place);
        }
    }
}
