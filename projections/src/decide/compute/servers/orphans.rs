//! An image in a shared pool outlives its host. If its server has left it, another host of the pool
//! inherits it, with its snapshots and with the duty to remove it. While no host has the pool, the
//! image is an orphan, and waits.

use std::collections::BTreeSet;

use log_format::event::{Leftover, LeftoverKind, PoolRef, RecoveryPoint, StoreKind};
use log_format::ids::{Epoch, HostId, RecoveryPointId, ServerId, TaskId};

use crate::decide::compute::state::Compute;

impl Compute {
    /// The image of a server in this shared pool that some host has yet to inherit.
    pub fn image_to_inherit(&self, server: ServerId, pool: &PoolRef) -> Option<&Leftover> {
        self.is_shared(pool).then_some(())?;
        self.leftovers.keys().find(|leftover| {
            leftover.server == server
                && matches!(leftover.remains, LeftoverKind::Image(..))
                && self.is_same_shared_pool(&leftover.place, pool)
        })
    }

    /// The pool that would inherit a server's image from this place; `None`: no other host has that
    /// pool.
    fn next_holder(&self, server: ServerId, place: &PoolRef) -> Option<PoolRef> {
        let has_image_data = |other: &PoolRef| {
            self.image_to_inherit(server, place)
                .is_some_and(|leftover| leftover.place == *other)
                || self.snapshots_at(server, other).next().is_some()
        };
        let others = self.hosts_sharing(place).map(|other| other.place());
        others.min_by_key(|other| (!has_image_data(other), self.is_away(other.host)))
    }

    /// The images that have lost both their host and their server, each with that host's pool. An
    /// orphan is passed on within the same event, unless no remaining host has the pool.
    pub fn orphans(&self) -> BTreeSet<(ServerId, PoolRef)> {
        let has_ceph = |host: &HostId| {
            self.host(*host).is_some_and(|host| {
                host.capabilities
                    .pools
                    .iter()
                    .any(|pool| pool.kind == StoreKind::Rbd)
            })
        };
        if !self.removed.iter().any(has_ceph) {
            return BTreeSet::new();
        }
        let points = self
            .points_in_pools()
            .map(|point| (point.server, &point.place));
        let stored = points.chain(
            self.leftovers
                .keys()
                .map(|leftover| (leftover.server, &leftover.place)),
        );
        // An open task may still fall back to its image. The image is passed on when the task ends.
        let is_needed = |server, place: &PoolRef| {
            self.open_tasks().any(|task| {
                task.server() == Some(server) && task.at == *place && task.has_own_epoch()
            })
        };
        stored
            .filter(|(server, place)| {
                self.is_ownerless(*server, place) && !is_needed(*server, place)
            })
            .map(|(server, place)| (server, place.clone()))
            .collect()
    }

    fn is_ownerless(&self, server: ServerId, place: &PoolRef) -> bool {
        self.is_removed(place.host)
            && self.is_shared(place)
            && !self.is_in_used_image(server, place)
    }

    pub(in crate::decide::compute) fn pass_images_on(&mut self) {
        for (server, place) in self.orphans().iter() {
            self.pass_image_on(*server, place);
        }
    }

    /// Forgets the orphans after an administrator has given them up. Nothing changes in Ceph.
    pub(in crate::decide::compute) fn forget_orphans(&mut self) {
        for (server, place) in self.orphans().iter() {
            self.forget_image(*server, place);
        }
    }

    /// Passes an image on to another host, if it has lost both its host and its server.
    pub(in crate::decide::compute) fn pass_image_on(&mut self, server: ServerId, place: &PoolRef) {
        if !self.is_ownerless(server, place) {
            return;
        }
        let has_data = self
            .leftovers
            .keys()
            .any(|leftover| leftover.server == server && leftover.place == *place)
            || self.snapshots_at(server, place).next().is_some();
        let is_used = self
            .server(server)
            .is_some_and(|server| self.is_same_shared_pool(&server.place, place));
        if has_data && !is_used {
            let Some(next_holder) = self.next_holder(server, place) else {
                return;
            };
            self.move_snapshots(server, place, &next_holder);
            let (point, task) = self
                .remove_volume_leftovers(server, place, &next_holder)
                .unzip();
            let epoch = self
                .server(server)
                .map_or(Epoch::new(u64::MAX), |server| server.epoch);
            let image = Leftover {
                place: next_holder,
                server,
                remains: LeftoverKind::Image(epoch, point),
            };
            self.leftovers.insert(image, task.flatten());
        }
        self.forget_image(server, place);
    }

    fn forget_image(&mut self, server: ServerId, place: &PoolRef) {
        let is_inside =
            |leftover: &&Leftover| leftover.server == server && leftover.place == *place;
        for leftover in Vec::from_iter(self.leftovers.keys().filter(is_inside).cloned()) {
            self.forget_leftover(&leftover);
        }
        let lost = Vec::from_iter(self.snapshots_at(server, place).cloned());
        self.forget_points(server, |point| lost.contains(point));
    }

    /// The snapshots in a server's image. A backup in a repository is listed at its dataset's pool,
    /// but is not in any image.
    fn snapshots_at(
        &self,
        server: ServerId,
        place: &PoolRef,
    ) -> impl Iterator<Item = &RecoveryPoint> {
        self.points_of(server)
            .iter()
            .filter(move |point| point.place == *place && self.repository_of(point).is_none())
    }

    /// Removes the leftover entries for an image's volume. Returns the snapshot that one of them
    /// requests, with its task.
    fn remove_volume_leftovers(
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
    pub(in crate::decide::compute) fn is_in_shared_image(&self, leftover: &Leftover) -> bool {
        self.is_shared(&leftover.place) && !matches!(leftover.remains, LeftoverKind::Attachment(_))
    }
}
