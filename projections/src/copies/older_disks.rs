//! Handles a pool that has gone back in time, for example when a host's disk is restored from an
//! earlier image.
//!
//! Each copy also leaves its snapshot in the server's own pool. If that pool lacks the newest
//! snapshot, the volume may be older than the copy. The copy is then kept as data left behind,
//! which later copies do not replace. A snapshot that was deleted by hand looks the same, so the
//! server and its jobs keep running, and an administrator chooses between the two states.

use log_format::event::{Event, Feature, RecoveryPoint, RecoveryPointKept, SnapshotPurpose};
use log_format::ids::ServerId;

use super::{Copies, Rules};

impl<'a> Copies<'a> {
    /// Whether a snapshot is kept because its server's disk may have gone back to a time before it.
    pub fn is_newer_than_disk(self, point: &RecoveryPoint) -> bool {
        self.facts(point)
            .is_some_and(|facts| facts.is_newer_than_disk)
    }

    /// The server's newest copy, if the loss of these snapshots suggests that the volume is older
    /// than it.
    fn copy_ahead_of_volume(
        self,
        id: ServerId,
        lost: &[&RecoveryPoint],
    ) -> Option<&'a RecoveryPoint> {
        let own_pool = &self.inventory().server(id)?.place;
        let order = |point: &RecoveryPoint| self.facts(point).map(|facts| facts.order);
        let in_pools = || {
            self.inventory()
                .points_of(id)
                .iter()
                .filter(|point| self.repository_of(point).is_none())
        };
        let is_copy = |point: &&RecoveryPoint| {
            matches!(
                point.purpose,
                SnapshotPurpose::Replica(_) | SnapshotPurpose::Backup(_)
            ) && point.place != *own_pool
                && !self.is_outdated(point)
                && lost
                    .iter()
                    .any(|lost_point| lost_point.id == point.id && lost_point.place == *own_pool)
        };
        let copy = in_pools()
            .filter(is_copy)
            .max_by_key(|point| order(point))?;
        // A pool that still has a later snapshot has not gone back that far.
        let mut remaining_points =
            in_pools().filter(|point| point.place == *own_pool && !lost.contains(point));
        remaining_points
            .all(|point| order(point) < order(copy))
            .then_some(copy)
    }
}

impl Rules<'_> {
    /// The events that preserve a copy which may be newer than the server's volume, after these
    /// snapshots were lost.
    pub(super) fn keep_newer_copy(self, id: ServerId, lost: &[&RecoveryPoint]) -> Vec<Event> {
        #[cfg(bug = "old_disk_unnoticed")]
        if log_format::planted::is_on("old_disk_unnoticed") {
            return Vec::new();
        }
        if !self.inventory().has(Feature::NewerDataWins) {
            return Vec::new();
        }
        let Some(copy) = self.copies().copy_ahead_of_volume(id, lost) else {
            return Vec::new();
        };
        let point = RecoveryPoint {
            purpose: SnapshotPurpose::Diverged,
            ..copy.clone()
        };
        let mut events = vec![RecoveryPointKept { point }.into()];
        // A takeover from this copy must not replace it with the older volume.
        let takeover = self
            .inventory()
            .open_tasks()
            .find(|task| task.source_point() == Some(copy.id));
        events.extend(
            takeover
                .and_then(|task| self.base.skip_last_changes(task))
                .unwrap_or_default(),
        );
        events
    }
}
