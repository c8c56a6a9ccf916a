//! An image in a shared pool outlives its host. If its server has left it, another host of the pool
//! inherits it, with its snapshots and with the duty to remove it. While no host has the pool, the
//! image is an orphan, and waits.

use std::collections::BTreeSet;

use log_format::event::{Leftover, LeftoverKind, PoolRef, RecoveryPoint, StoreKind};
use log_format::ids::{Epoch, HostId, ServerId};

use super::{Copies, Fold, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Server, Task};

impl<'a> Copies<'a> {
    /// The pool that would inherit a server's image from this place; `None`: no other host has that
    /// pool.
    fn next_holder(self, server: ServerId, place: &PoolRef) -> Option<PoolRef> {
        let has_image_data = |other: &PoolRef| {
            self.inventory()
                .image_to_inherit(server, place)
                .is_some_and(|leftover| leftover.place == *other)
                || self.snapshots_at(server, other).next().is_some()
        };
        let others = self
            .inventory()
            .hosts_sharing(place)
            .map(|other| other.place());
        others.min_by_key(|other| (!has_image_data(other), self.inventory().is_away(other.host)))
    }

    /// The images that have lost both their host and their server, each with that host's pool. An
    /// orphan is passed on within the same event, unless no remaining host has the pool.
    pub fn orphans(self) -> BTreeSet<(ServerId, PoolRef)> {
        let has_ceph = |host: HostId| {
            self.inventory().host(host).is_some_and(|host| {
                host.capabilities
                    .pools
                    .iter()
                    .any(|pool| pool.kind == StoreKind::Rbd)
            })
        };
        if !self.inventory().removed_hosts().any(has_ceph) {
            return BTreeSet::new();
        }
        let points = self
            .points_in_pools()
            .map(|point| (point.server, &point.place));
        let stored = points.chain(
            self.inventory()
                .pending_removals()
                .map(|leftover| (leftover.server, &leftover.place)),
        );
        // An open task may still fall back to its image. The image is passed on when the task ends.
        let is_needed = |server, place: &PoolRef| {
            self.inventory().open_tasks().any(|task| {
                task.server() == Some(server) && task.at == *place && task.has_own_epoch()
            })
        };
        stored
            .filter(|(server, place)| {
                self.inventory().is_ownerless(*server, place) && !is_needed(*server, place)
            })
            .map(|(server, place)| (server, place.clone()))
            .collect()
    }

    /// The snapshots in a server's image. A backup in a repository is listed at its dataset's pool,
    /// but is not in any image.
    fn snapshots_at(
        self,
        server: ServerId,
        place: &PoolRef,
    ) -> impl Iterator<Item = &'a RecoveryPoint> {
        self.inventory()
            .points_of(server)
            .iter()
            .filter(move |point| point.place == *place && self.repository_of(point).is_none())
    }

    /// The first kind of object that still needs a pool, such as "backups".
    pub(crate) fn use_of_pool(self, place: &PoolRef) -> Option<&'static str> {
        let works_there = |task: &Task| task.at == *place || task.work.target() == Some(place);
        let uses = [
            (
                "virtual servers",
                self.inventory()
                    .servers()
                    .any(|server| server.place == *place),
            ),
            (
                "backup datasets",
                self.datasets().any(|dataset| dataset.place == *place),
            ),
            (
                "snapshots or recovery points",
                self.inventory()
                    .points()
                    .any(|point| point.place == *place && !self.is_kept_for_undelete(point)),
            ),
            (
                "images",
                self.inventory()
                    .images()
                    .any(|added| added.places.contains(place)),
            ),
            (
                "tasks at work",
                self.inventory().open_tasks().any(works_there),
            ),
            (
                "data that is being removed",
                self.inventory()
                    .leftovers()
                    .any(|(leftover, _)| leftover.place == *place),
            ),
        ];
        uses.into_iter()
            .find_map(|(what, is_used)| is_used.then_some(what))
    }
}

impl Fold<'_> {
    pub(crate) fn pass_images_on(&mut self) {
        for (server, place) in self.copies().orphans().iter() {
            self.pass_image_on(*server, place);
        }
    }

    /// Forgets the orphans after an administrator has given them up. Nothing changes in Ceph.
    pub(crate) fn forget_orphans(&mut self) {
        for (server, place) in self.copies().orphans().iter() {
            self.forget_image(*server, place);
        }
    }

    /// Passes an image on to another host, if it has lost both its host and its server.
    pub(crate) fn pass_image_on(&mut self, server: ServerId, place: &PoolRef) {
        if !self.inventory().is_ownerless(server, place) {
            return;
        }
        let has_data = self
            .inventory()
            .pending_removals()
            .any(|leftover| leftover.server == server && leftover.place == *place)
            || self.copies().snapshots_at(server, place).next().is_some();
        let is_used = self
            .inventory()
            .server(server)
            .is_some_and(|server| self.inventory().is_same_shared_pool(&server.place, place));
        if has_data && !is_used {
            let Some(next_holder) = self.copies().next_holder(server, place) else {
                return;
            };
            self.move_snapshots(server, place, &next_holder);
            let (point, task) = self
                .inventory_mut()
                .remove_volume_leftovers(server, place, &next_holder)
                .unzip();
            let epoch = self
                .inventory()
                .server(server)
                .map_or(Epoch::new(u64::MAX), |server| server.epoch);
            let image = Leftover {
                place: next_holder,
                server,
                remains: LeftoverKind::Image(epoch, point),
            };
            self.inventory_mut().add_leftover(image, task.flatten());
        }
        self.forget_image(server, place);
    }

    fn forget_image(&mut self, server: ServerId, place: &PoolRef) {
        let is_inside =
            |leftover: &&Leftover| leftover.server == server && leftover.place == *place;
        for leftover in Vec::from_iter(
            self.inventory()
                .pending_removals()
                .filter(is_inside)
                .cloned(),
        ) {
            self.forget_leftover(&leftover);
        }
        let lost = Vec::from_iter(self.copies().snapshots_at(server, place).cloned());
        self.forget_points(server, |point| lost.contains(point));
    }

    /// Moves a server's snapshots to its new host, since they are stored in its image.
    pub(crate) fn move_image(&mut self, server: ServerId, to: &PoolRef) {
        let Some(from) = self
            .inventory()
            .server(server)
            .map(|server| server.place.clone())
        else {
            return;
        };
        if self.inventory().is_same_shared_pool(&from, to) {
            self.move_snapshots(server, &from, to);
        }
    }

    fn move_snapshots(&mut self, server: ServerId, from: &PoolRef, to: &PoolRef) {
        let snapshots = self.inventory().points_of(server).iter();
        let is_in_image = Vec::from_iter(
            snapshots
                .map(|point| point.place == *from && self.copies().repository_of(point).is_none()),
        );
        let points = self
            .inventory_mut()
            .points_of_mut(server)
            .iter_mut()
            .zip(is_in_image);
        for (point, _) in points.filter(|(_, is_in_image)| *is_in_image) {
            point.place = to.clone();
        }
        for (leftover, task) in self.inventory_mut().take_snapshot_leftovers(server, from) {
            self.forget_leftover(&leftover);
            self.inventory_mut().add_leftover(
                Leftover {
                    place: to.clone(),
                    ..leftover
                },
                task,
            );
        }
    }
}

impl Rules<'_> {
    /// Refuses a move into a shared pool while another host has the server's image from an earlier
    /// stay there.
    pub(crate) fn require_free_image(self, server: &Server, to: &PoolRef) -> Result<(), Refused> {
        if let Some(image) = self.inventory().image_to_inherit(server.id, to) {
            let host = self.base.host_name(image.place.host);
            let name = &server.profile.name;
            let detail = format!(
                "host {host} is removing earlier data of {name} from that pool; try again later"
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        let points = self
            .inventory()
            .points_of(server.id)
            .iter()
            .filter(|point| self.copies().repository_of(point).is_none());
        let leftovers = self.inventory().pending_removals().filter(|leftover| {
            leftover.server == server.id && !matches!(leftover.remains, LeftoverKind::Attachment(_))
        });
        let mut places = points
            .map(|point| &point.place)
            .chain(leftovers.map(|leftover| &leftover.place));
        match places
            .find(|place| place.host != to.host && self.inventory().is_same_shared_pool(place, to))
        {
            Some(other) if !self.inventory().is_same_shared_pool(&server.place, to) => {
                let host = self.base.host_name(other.host);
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
