//! Data that a server has left behind on a former host. It is kept until a user has examined it.

use log_format::event::{
    Event, Feature, GuestAccess, Leftover, RecoveryPoint, RecoveryPointKept, ServerSpec,
    SnapshotPurpose,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};

use super::{Copies, Fold, Rules};

impl<'a> Copies<'a> {
    /// Whether a snapshot holds data left behind that no user has examined yet: from a former host,
    /// from before a failback, or from a copy that may be newer than the server's volume.
    pub fn is_unexamined(self, point: &RecoveryPoint) -> bool {
        self.facts(point).is_some_and(|facts| facts.is_unseen)
    }

    /// The servers whose abandoned volumes a host will save as snapshots once it answers again.
    pub fn abandoned_on(self, host: HostId) -> impl Iterator<Item = (ServerId, &'a ServerSpec)> {
        self.inventory()
            .pending_removals()
            .filter(move |leftover| leftover.place.host == host)
            .filter_map(move |leftover| {
                Some((
                    leftover.server,
                    self.spec_of_abandoned(leftover.server, leftover.remains.rescue_snapshot()?)?,
                ))
            })
    }

    fn spec_of_abandoned(self, server: ServerId, point: RecoveryPointId) -> Option<&'a ServerSpec> {
        self.inventory()
            .server(server)
            .map(|server| &server.profile)
            .or(self.state.abandoned.get(&point).map(|(_, spec)| spec))
    }
}

impl Fold<'_> {
    pub(crate) fn forget_leftover(&mut self, leftover: &Leftover) {
        self.inventory_mut().remove_leftover(leftover);
        self.state.routines.spent.remove(leftover);
        if let Some(point) = leftover.remains.rescue_snapshot() {
            self.state.abandoned.remove(&point);
        }
    }

    pub(crate) fn mark_examined_by_access(&mut self, access: &GuestAccess) {
        if let GuestAccess::Download {
            point: Some(point), ..
        }
        | GuestAccess::Export(Some(point)) = access
        {
            self.mark_examined(*point);
        }
    }

    pub(super) fn mark_examined(&mut self, point: RecoveryPointId) {
        self.state
            .facts
            .entry(point)
            .and_modify(|facts| facts.is_unseen = false);
    }

    pub(crate) fn record_abandoned_volume(&mut self, leftover: &Leftover, task: Option<TaskId>) {
        let Some(point) = leftover.remains.rescue_snapshot() else {
            return;
        };
        let granted_spec = || {
            if self.inventory().has(Feature::GatewayFencing) {
                self.copies().settings_granted_to(leftover.server).cloned()
            } else {
                None
            }
        };
        let spec = task
            .and_then(|task| self.inventory().task(task)?.profile.clone())
            .or_else(granted_spec);
        self.state
            .abandoned
            .extend(spec.map(|spec| (point, (leftover.server, spec))));
    }
}

impl Rules<'_> {
    /// Records the snapshot that a host has taken of an abandoned volume. Returns `None` if the
    /// server's customer is gone, so that the data is removed too.
    pub(crate) fn keep_left_behind(
        self,
        leftover: &Leftover,
        id: RecoveryPointId,
        task: Option<TaskId>,
    ) -> Option<Event> {
        let profile = self
            .copies()
            .spec_of_abandoned(leftover.server, id)?
            .clone();
        let left_at = task
            .and_then(|task| self.inventory().task(task)?.end.as_ref())
            .map(|(at, _)| *at);
        let taken_at = self
            .base
            .to_clock_time(left_at.unwrap_or(self.base.now.log));
        let server = leftover.server;
        let place = leftover.place.clone();
        let purpose = SnapshotPurpose::Diverged;
        Some(
            RecoveryPointKept {
                point: RecoveryPoint {
                    server,
                    id,
                    place,
                    purpose,
                    taken_at,
                    profile,
                },
            }
            .into(),
        )
    }
}
