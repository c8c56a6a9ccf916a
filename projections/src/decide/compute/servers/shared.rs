//! Shared pools: which hosts have the same one, and what follows a server between them.

use log_format::event::{
    FailoverMode, Leftover, LeftoverKind, PoolRef, RecoveryPoint, Step, StoreKind, TaskKind,
};
use log_format::ids::{HostId, ServerId};

use super::placement::Requirements;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Compute, Server};
use crate::decide::{RefusalText, Refused};

/// Where another host could continue a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovery<'a> {
    pub host: HostId,
    pub pool: &'a str,
    /// The recovery point; `None`: the pool is shared, and has every write.
    pub point: Option<&'a RecoveryPoint>,
}

impl Recovery<'_> {
    pub(in crate::decide::compute) fn place(self) -> PoolRef {
        PoolRef {
            host: self.host,
            pool: self.pool.to_owned(),
        }
    }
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

impl Compute {
    /// The location that identifies a shared pool on all hosts; `None`: the pool is a local one.
    fn shared_location(&self, place: &PoolRef) -> Option<&str> {
        self.pool(place)
            .filter(|pool| pool.kind == StoreKind::Rbd)
            .map(|pool| pool.location.as_str())
    }

    pub fn is_shared(&self, place: &PoolRef) -> bool {
        self.shared_location(place).is_some()
    }

    pub(in crate::decide::compute) fn is_same_shared_pool(
        &self,
        one: &PoolRef,
        other: &PoolRef,
    ) -> bool {
        self.is_shared(one) && self.shared_location(one) == self.shared_location(other)
    }

    /// The kind of local pool that takes a server's snapshots.
    pub fn store_of(&self, server: &Server) -> Option<StoreKind> {
        self.pool(&server.place)
            .map(|pool| pool.kind.snapshot_store(server.profile.engine))
    }

    /// Narrows `needs` to a pool like the server's current one.
    pub(in crate::decide::compute) fn require_similar_pool<'a>(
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

    pub(super) fn hosts_sharing<'a>(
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

    /// Moves a server's snapshots to its new host, since they are stored in its image.
    pub(in crate::decide::compute) fn move_image(&mut self, server: ServerId, to: &PoolRef) {
        let Some(from) = self.server(server).map(|server| server.place.clone()) else {
            return;
        };
        if self.is_same_shared_pool(&from, to) {
            self.move_snapshots(server, &from, to);
        }
    }

    pub(super) fn move_snapshots(&mut self, server: ServerId, from: &PoolRef, to: &PoolRef) {
        let snapshots = self.points_of(server).iter();
        let is_in_image = Vec::from_iter(
            snapshots.map(|point| point.place == *from && self.repository_of(point).is_none()),
        );
        let points = self
            .points
            .get_mut(&server)
            .into_iter()
            .flatten()
            .zip(is_in_image);
        for (point, _) in points.filter(|(_, is_in_image)| *is_in_image) {
            point.place = to.clone();
        }
        let is_inside = |leftover: &Leftover| {
            leftover.server == server
                && leftover.place == *from
                && matches!(leftover.remains, LeftoverKind::Snapshot(_))
        };
        for (leftover, task) in Vec::from_iter(
            self.leftovers
                .extract_if(.., |other_leftover, _| is_inside(other_leftover)),
        ) {
            self.forget_leftover(&leftover);
            self.leftovers.insert(
                Leftover {
                    place: to.clone(),
                    ..leftover
                },
                task,
            );
        }
    }

    /// Whether a server's snapshots at this place lie in the image that it runs from. They outlive
    /// the removal of its host, since a takeover brings them along.
    pub(super) fn is_in_used_image(&self, server: ServerId, place: &PoolRef) -> bool {
        self.is_shared(place)
            && self
                .server(server)
                .is_some_and(|server| server.place == *place)
    }

    /// The host and pool that have a leftover now. A snapshot may have moved with its image.
    pub(in crate::decide::compute) fn relocated_leftover(&self, leftover: &Leftover) -> Leftover {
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
}

impl Rules<'_> {
    /// Refuses a shared pool, which holds one image for each server and nothing else.
    pub(in crate::decide::compute) fn require_local_pool(
        &self,
        place: &PoolRef,
    ) -> Result<(), Refused> {
        let advice =
            "is shared, and holds only servers; choose a local pool, or a repository for backups";
        if self.compute.is_shared(place) {
            Err(Refused::invalid("pool", &place.pool, advice))
        } else {
            Ok(())
        }
    }

    /// Refuses a move into a shared pool while another host has the server's image from an earlier
    /// stay there.
    pub(in crate::decide::compute) fn require_free_image(
        &self,
        server: &Server,
        to: &PoolRef,
    ) -> Result<(), Refused> {
        let compute = self.compute;
        if let Some(image) = compute.image_to_inherit(server.id, to) {
            let host = self.host_name(image.place.host);
            let name = &server.profile.name;
            let detail = format!(
                "host {host} is removing earlier data of {name} from that pool; try again later"
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        let points = compute
            .points_of(server.id)
            .iter()
            .filter(|point| compute.repository_of(point).is_none());
        let leftovers = compute.leftovers.keys().filter(|leftover| {
            leftover.server == server.id && !matches!(leftover.remains, LeftoverKind::Attachment(_))
        });
        let mut places = points
            .map(|point| &point.place)
            .chain(leftovers.map(|leftover| &leftover.place));
        match places.find(|place| place.host != to.host && compute.is_same_shared_pool(place, to)) {
            Some(other) if !compute.is_same_shared_pool(&server.place, to) => {
                let host = self.host_name(other.host);
                let name = &server.profile.name;
                let detail = RefusalText::advised(
                    format!("host {host} has earlier data of {name} in that pool"),
                    format!(
                        "move it with `--to {host}`, or remove what `palisade server points \
                         {name}` lists there"
                    ),
                );
                Err(Refused::conflict("still_in_use", detail))
            }
            Some(_) | None => Ok(()),
        }
    }
}
