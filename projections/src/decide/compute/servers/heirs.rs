//! An image in a shared pool outlives its host. If its server has left it, another host of the pool
//! inherits it, with its snapshots and with the duty to remove it.

use log_format::event::{Leftover, LeftoverKind, Point, PoolRef};
use log_format::ids::{Epoch, HostId, JobId, PointId, VpsId};

use crate::decide::compute::state::Compute;

impl Compute {
    /// The image of a server in this shared pool that some host has yet to inherit.
    pub fn inheritance(&self, vps: VpsId, pool: &PoolRef) -> Option<&Leftover> {
        self.is_shared(pool).then_some(())?;
        self.leftovers.keys().find(|own| {
            own.vps == vps
                && matches!(own.remains, LeftoverKind::Image(..))
                && self.is_same_shared_pool(&own.place, pool)
        })
    }

    /// Who would get a server's image from this place; `None`: no other host has that pool.
    pub(in crate::decide::compute) fn heir(&self, vps: VpsId, place: &PoolRef) -> Option<PoolRef> {
        let has_it = |other: &PoolRef| {
            self.inheritance(vps, place).is_some_and(|own| own.place == *other)
                || self.snapshots_at(vps, other).next().is_some()
        };
        let others = self.hosts_sharing(place).map(|other| other.place());
        others.min_by_key(|other| (!has_it(other), self.is_away(other.host)))
    }

    pub(in crate::decide::compute) fn pass_images_on(&mut self, host: HostId) {
        let points = self.points_in_pools().map(|point| (point.vps, &point.place));
        let all = points.chain(self.leftovers.keys().map(|own| (own.vps, &own.place)));
        let own = all.filter(|(_, place)| place.host == host && self.is_shared(place));
        for (vps, place) in Vec::from_iter(own.map(|(vps, place)| (vps, place.clone()))) {
            // An open job may turn back to this image. Its end passes the image on.
            if !self.open_jobs().any(|job| job.vps() == Some(vps) && job.at == place && job.has_own_epoch()) {
                self.pass_image_on(vps, &place);
            }
        }
    }

    /// Does nothing unless the image has lost both its host and its server.
    pub(in crate::decide::compute) fn pass_image_on(&mut self, vps: VpsId, place: &PoolRef) {
        if !self.is_removed(place.host) || !self.is_shared(place) || self.is_in_used_image(vps, place) {
            return;
        }
        let is_inside = |own: &&Leftover| own.vps == vps && own.place == *place;
        let has_data = self.leftovers.keys().any(|own| is_inside(&own))
            || self.snapshots_at(vps, place).next().is_some();
        let is_used = self.vps(vps).is_some_and(|own| self.is_same_shared_pool(&own.place, place));
        if let Some(heir) = self.heir(vps, place).filter(|_| has_data && !is_used) {
            self.move_snapshots(vps, place, &heir);
            let (point, job) = self.take_volumes(vps, place, &heir).unzip();
            let epoch = self.vps(vps).map_or(Epoch::new(u64::MAX), |own| own.epoch);
            let image = Leftover { place: heir, vps, remains: LeftoverKind::Image(epoch, point) };
            self.leftovers.insert(image, job.flatten());
        }
        for leftover in Vec::from_iter(self.leftovers.keys().filter(is_inside).cloned()) {
            self.forget_leftover(&leftover);
        }
        let lost = Vec::from_iter(self.snapshots_at(vps, place).cloned());
        self.forget_points(vps, |point| lost.contains(point));
    }

    /// A backup in a repository has the place of its dataset, but lies in no image.
    fn snapshots_at(&self, vps: VpsId, place: &PoolRef) -> impl Iterator<Item = &Point> {
        self.points_of(vps)
            .iter()
            .filter(move |point| point.place == *place && self.repository_of(point).is_none())
    }

    /// Takes out the leftovers that stand for an image's volume. Returns the snapshot that one of them
    /// asks for, with its job.
    fn take_volumes(
        &mut self,
        vps: VpsId,
        place: &PoolRef,
        heir: &PoolRef,
    ) -> Option<(PointId, Option<JobId>)> {
        let is_passed_on =
            |own: &Leftover| own.place == *heir && matches!(own.remains, LeftoverKind::Image(..));
        let taken = self
            .leftovers
            .extract_if(.., |own, _| own.vps == vps && (own.place == *place || is_passed_on(own)));
        taken.filter_map(|(own, job)| Some((own.remains.kept_as()?, job))).last()
    }

    /// Whether a leftover is still to be removed after the removal of its host.
    pub(in crate::decide::compute) fn lies_in_image(&self, leftover: &Leftover) -> bool {
        self.is_shared(&leftover.place) && !matches!(leftover.remains, LeftoverKind::Attachment(_))
    }
}
