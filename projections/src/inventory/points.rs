//! The list of all snapshots, by server.

use log_format::event::{Feature, PoolRef, RecoveryPoint, SnapshotPurpose};
use log_format::ids::{RecoveryPointId, ServerId};

use super::Inventory;
use super::server::Server;

impl Inventory {
    /// Whether a server, even a deleted one, has snapshots.
    pub(crate) fn has_points(&self, server: ServerId) -> bool {
        self.points.contains_key(&server)
    }

    /// The servers that have snapshots, including deleted ones.
    pub(crate) fn servers_with_points(&self) -> impl Iterator<Item = ServerId> {
        self.points.keys().copied()
    }

    pub(crate) fn points_of_mut(&mut self, server: ServerId) -> &mut [RecoveryPoint] {
        self.points
            .get_mut(&server)
            .map_or(&mut [], Vec::as_mut_slice)
    }

    pub(crate) fn points_mut(&mut self) -> impl Iterator<Item = &mut RecoveryPoint> {
        self.points.values_mut().flatten()
    }

    /// Lists a snapshot at `position`, or else as the newest. One that is already listed in that
    /// pool keeps its position, and gets the new purpose.
    pub(crate) fn list_point(&mut self, point: &RecoveryPoint, position: Option<usize>) {
        let gives_new_purpose = self.has(Feature::PointAfterMove);
        let points = self.points.entry(point.server).or_default();
        let is_replaced = |listed: &&mut RecoveryPoint| {
            gives_new_purpose && listed.id == point.id && listed.place == point.place
        };
        match points.iter_mut().find(is_replaced) {
            Some(listed) => *listed = point.clone(),
            None => points.insert(position.unwrap_or(points.len()), point.clone()),
        }
    }

    /// Removes a server's matching snapshots from the list, and returns them. The server forgets
    /// the tests of datasets in which it has no backup left.
    pub(crate) fn unlist_points(
        &mut self,
        server: ServerId,
        is_gone: impl Fn(&RecoveryPoint) -> bool,
    ) -> Vec<RecoveryPoint> {
        let Some(points) = self.points.get_mut(&server) else {
            return Vec::new();
        };
        let removed = points.extract_if(.., |point| is_gone(point)).collect();
        if let Some(server) = self.servers.get_mut(&server) {
            let is_in_dataset = |point: &RecoveryPoint, dataset: &String| matches!(&point.purpose, SnapshotPurpose::Backup(name) if name == dataset);
            server
                .backup_tests
                .retain(|dataset, _| points.iter().any(|point| is_in_dataset(point, dataset)));
        }
        if points.is_empty() {
            self.points.remove(&server);
        }
        removed
    }

    /// Moves a snapshot behind the server's newest replica, if it is listed before that.
    pub(crate) fn make_newest_replica(
        &mut self,
        server: ServerId,
        id: RecoveryPointId,
        place: &PoolRef,
    ) {
        let Some(points) = self.points.get_mut(&server) else {
            return;
        };
        let index = points
            .iter()
            .position(|point| point.id == id && point.place == *place);
        let newest_index = points
            .iter()
            .rposition(|point| matches!(point.purpose, SnapshotPurpose::Replica(_)));
        if let Some((index, newest_index)) = index.zip(newest_index)
            && index < newest_index
        {
            let point = points.remove(index);
            points.insert(newest_index, point);
        }
    }

    /// The snapshots of a server in all pools, the oldest first.
    pub fn points_of(&self, server: ServerId) -> &[RecoveryPoint] {
        self.points.get(&server).map_or(&[], Vec::as_slice)
    }

    /// All snapshots.
    pub fn points(&self) -> impl Iterator<Item = &RecoveryPoint> {
        self.points.values().flatten()
    }

    /// A snapshot in one pool.
    pub fn point(
        &self,
        server: ServerId,
        id: RecoveryPointId,
        place: &PoolRef,
    ) -> Option<&RecoveryPoint> {
        self.points_of(server)
            .iter()
            .find(|point| point.id == id && point.place == *place)
    }

    /// The recovery points from which another host can take a server over, the oldest first.
    pub fn replicas<'a>(
        &'a self,
        server: &'a Server,
    ) -> impl DoubleEndedIterator<Item = &'a RecoveryPoint> {
        let is_elsewhere = |point: &&RecoveryPoint| point.place.host != server.place.host;
        self.points_of(server.id)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::Replica(_)))
            .filter(is_elsewhere)
    }

    /// The snapshots of the servers that no longer exist.
    pub(crate) fn points_of_deleted_mut(&mut self) -> impl Iterator<Item = &mut RecoveryPoint> {
        self.points
            .iter_mut()
            .filter(|(id, _)| !self.servers.contains_key(id))
            .flat_map(|(_, points)| points)
    }
}
