//! Shared pools: which hosts have the same one, and what follows a server between them.

use log_format::event::{
    FailoverMode, Leftover, LeftoverKind, PoolRef, RecoveryPoint, Step, StoreKind, TaskKind,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};

use super::Inventory;
use super::placement::Requirements;
use super::rules::Rules;
use super::server::Server;
use super::task::Task;
use crate::common::Refused;

/// Where another host could continue a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovery<'a> {
    pub host: HostId,
    pub pool: &'a str,
    /// The recovery point; `None`: the pool is shared, and has every write.
    pub point: Option<&'a RecoveryPoint>,
}

impl<'a> From<&'a RecoveryPoint> for Recovery<'a> {
    fn from(point: &'a RecoveryPoint) -> Self {
        Self {
            host: point.place.host,
            pool: &point.place.pool,
            point: Some(point),
        }
    }
}

impl Recovery<'_> {
    pub(crate) fn place(self) -> PoolRef {
        PoolRef {
            host: self.host,
            pool: self.pool.to_owned(),
        }
    }
}

impl Task {
    /// Whether the task gives its server another host within a shared pool, and so copies nothing.
    pub fn keeps_volume(&self) -> bool {
        self.steps()
            .iter()
            .any(|step| matches!(step, Step::Detach | Step::Fence))
    }

    /// Whether the task moves its server to another pool of the same host.
    pub fn stays_on_host(&self) -> bool {
        matches!(&self.work, TaskKind::Move { to } if to.host == self.at.host)
    }
}

impl Server {
    /// The server's failover mode within a shared pool.
    pub fn shared_failover(&self) -> FailoverMode {
        self.profile
            .failover()
            .mode()
            .unwrap_or(self.safety.failover)
    }
}

impl Inventory {
    /// The location that identifies a shared pool on all hosts; `None`: the pool is a local one.
    fn shared_location(&self, place: &PoolRef) -> Option<&str> {
        self.pool(place)
            .filter(|pool| pool.kind == StoreKind::Rbd)
            .map(|pool| pool.location.as_str())
    }

    pub fn is_shared(&self, place: &PoolRef) -> bool {
        self.shared_location(place).is_some()
    }

    pub(crate) fn is_same_shared_pool(&self, one: &PoolRef, other: &PoolRef) -> bool {
        self.is_shared(one) && self.shared_location(one) == self.shared_location(other)
    }

    /// The kind of local pool that takes a server's snapshots.
    pub fn store_of(&self, server: &Server) -> Option<StoreKind> {
        self.pool(&server.place)
            .map(|pool| pool.kind.snapshot_store(server.profile.engine))
    }

    /// Narrows `needs` to a pool like the server's current one.
    pub(crate) fn require_similar_pool<'a>(
        &'a self,
        server: &Server,
        needs: Requirements<'a>,
    ) -> Requirements<'a> {
        let store = self.pool(&server.place).map(|pool| pool.kind);
        Requirements {
            store,
            location: self.shared_location(&server.place),
            ..needs
        }
    }

    /// The other hosts that have a server's shared pool, including those that are away.
    pub fn sharing_hosts<'a>(&'a self, server: &'a Server) -> impl Iterator<Item = Recovery<'a>> {
        self.hosts_sharing(&server.place)
    }

    pub(crate) fn hosts_sharing<'a>(
        &'a self,
        place: &'a PoolRef,
    ) -> impl Iterator<Item = Recovery<'a>> {
        self.shared_location(place)
            .into_iter()
            .flat_map(move |location| {
                let others = self
                    .hosts
                    .iter()
                    .filter(|(host, _)| **host != place.host && !self.is_removed(**host));
                others.filter_map(move |(host, known)| {
                    let pool =
                        known.capabilities.pools.iter().find(|pool| {
                            pool.kind == StoreKind::Rbd && pool.location == location
                        })?;
                    Some(Recovery {
                        host: *host,
                        pool: &pool.name,
                        point: None,
                    })
                })
            })
    }

    /// All places from which a server could be taken over, the newest data first.
    pub fn recoveries<'a>(&'a self, server: &'a Server) -> impl Iterator<Item = Recovery<'a>> {
        self.sharing_hosts(server)
            .chain(self.replicas(server).rev().map(Recovery::from))
    }

    /// Whether a server's snapshots at this place lie in the image that it runs from. They outlive
    /// the removal of its host, since a takeover brings them along.
    fn is_in_used_image(&self, server: ServerId, place: &PoolRef) -> bool {
        self.is_shared(place)
            && self
                .server(server)
                .is_some_and(|server| server.place == *place)
    }

    /// The host and pool that have a leftover now. A snapshot may have moved with its image.
    pub(crate) fn relocated_leftover(&self, leftover: &Leftover) -> Leftover {
        let holder = self
            .image_to_inherit(leftover.server, &leftover.place)
            .map(|other_leftover| &other_leftover.place);
        let moved = holder.or(self.server(leftover.server).map(|server| &server.place)).filter(|current_place| {
            matches!(leftover.remains, LeftoverKind::Snapshot(id)
                if self.is_same_shared_pool(&leftover.place, current_place) && self.point(leftover.server, id, &leftover.place).is_none())
        });
        Leftover {
            place: moved.unwrap_or(&leftover.place).clone(),
            ..*leftover
        }
    }

    /// The image of a server in this shared pool that some host has yet to inherit.
    pub fn image_to_inherit(&self, server: ServerId, pool: &PoolRef) -> Option<&Leftover> {
        self.is_shared(pool).then_some(())?;
        self.leftovers.keys().find(|leftover| {
            leftover.server == server
                && matches!(leftover.remains, LeftoverKind::Image(..))
                && self.is_same_shared_pool(&leftover.place, pool)
        })
    }

    pub(crate) fn is_ownerless(&self, server: ServerId, place: &PoolRef) -> bool {
        self.is_removed(place.host)
            && self.is_shared(place)
            && !self.is_in_used_image(server, place)
    }

    /// Removes the leftover entries for an image's volume. Returns the snapshot that one of them
    /// requests, with its task.
    pub(crate) fn remove_volume_leftovers(
        &mut self,
        server: ServerId,
        place: &PoolRef,
        next_holder: &PoolRef,
    ) -> Option<(RecoveryPointId, Option<TaskId>)> {
        let is_passed_on = |leftover: &Leftover| {
            leftover.place == *next_holder && matches!(leftover.remains, LeftoverKind::Image(..))
        };
        let taken = self.leftovers.extract_if(.., |leftover, _| {
            leftover.server == server && (leftover.place == *place || is_passed_on(leftover))
        });
        taken
            .filter_map(|(leftover, task)| Some((leftover.remains.rescue_snapshot()?, task)))
            .last()
    }

    /// Whether a leftover is still to be removed after the removal of its host.
    pub(crate) fn is_in_shared_image(&self, leftover: &Leftover) -> bool {
        self.is_shared(&leftover.place) && !matches!(leftover.remains, LeftoverKind::Attachment(_))
    }
}

impl Rules<'_> {
    /// Refuses a shared pool, which holds one image for each server and nothing else.
    pub(crate) fn require_local_pool(&self, place: &PoolRef) -> Result<(), Refused> {
        let advice =
            "is shared, and holds only servers; choose a local pool, or a repository for backups";
        if self.inventory.is_shared(place) {
            Err(Refused::invalid("pool", &place.pool, advice))
        } else {
            Ok(())
        }
    }
}
