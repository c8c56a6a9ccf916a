//! Data that a server has left behind on a former host. It is kept until a user has examined it.

use log_format::event::{
    Event, Feature, GuestAccess, Leftover, RecoveryPoint, RecoveryPointKept, ServerSpec,
    SnapshotPurpose,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::Compute;

impl Compute {
    /// Whether a snapshot holds data left behind that no user has examined yet: from a former host,
    /// from before a failback, or from a copy that may be newer than the server's volume.
    pub fn is_unexamined(&self, point: &RecoveryPoint) -> bool {
        self.facts(point).is_some_and(|facts| facts.is_unseen)
    }

    /// The servers whose abandoned volumes a host will save as snapshots once it answers again.
    pub fn abandoned_on(&self, host: HostId) -> impl Iterator<Item = (ServerId, &ServerSpec)> {
        self.leftovers
            .keys()
            .filter(move |leftover| leftover.place.host == host)
            .filter_map(|leftover| {
                Some((
                    leftover.server,
                    self.spec_of_abandoned(leftover.server, leftover.remains.rescue_snapshot()?)?,
                ))
            })
    }

    fn spec_of_abandoned(&self, server: ServerId, point: RecoveryPointId) -> Option<&ServerSpec> {
        self.server(server)
            .map(|server| &server.profile)
            .or(self.abandoned.get(&point).map(|(_, spec)| spec))
    }

    pub(in crate::decide::compute) fn record_abandoned_volume(
        &mut self,
        leftover: &Leftover,
        task: Option<TaskId>,
    ) {
        let Some(point) = leftover.remains.rescue_snapshot() else {
            return;
        };
        let granted_spec = || {
            if self.has(Feature::GatewayFencing) {
                self.settings_granted_to(leftover.server).cloned()
            } else {
                None
            }
        };
        let spec = task
            .and_then(|task| self.task(task)?.profile.clone())
            .or_else(granted_spec);
        self.abandoned
            .extend(spec.map(|spec| (point, (leftover.server, spec))));
    }

    pub(in crate::decide::compute) fn forget_leftover(&mut self, leftover: &Leftover) {
        self.leftovers.remove(leftover);
        self.routines.spent.remove(leftover);
        if let Some(point) = leftover.remains.rescue_snapshot() {
            self.abandoned.remove(&point);
        }
    }

    pub(in crate::decide::compute) fn mark_examined_by_access(&mut self, access: &GuestAccess) {
        if let GuestAccess::Download {
            point: Some(point), ..
        }
        | GuestAccess::Export(Some(point)) = access
        {
            self.mark_examined(*point);
        }
    }

    pub(super) fn mark_examined(&mut self, point: RecoveryPointId) {
        self.facts
            .entry(point)
            .and_modify(|facts| facts.is_unseen = false);
    }
}

impl Rules<'_> {
    /// Records the snapshot that a host has taken of an abandoned volume. Returns `None` if the
    /// server's customer is gone, so that the data is removed too.
    pub(in crate::decide::compute) fn keep_left_behind(
        &self,
        leftover: &Leftover,
        id: RecoveryPointId,
        task: Option<TaskId>,
    ) -> Option<Event> {
        let profile = self.compute.spec_of_abandoned(leftover.server, id)?.clone();
        let left_at = task
            .and_then(|task| self.compute.task(task)?.end.as_ref())
            .map(|(at, _)| *at);
        let taken_at = self.to_clock_time(left_at.unwrap_or(self.now.log));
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
