//! API responses about recovery points and backups, and warnings about servers that lack them.

use api_types::compute::{CheckState, Point, PointCheck, ServerBackup, ServerExposure, ServerName};
use log_format::event::{self, SnapshotPurpose};
use log_format::ids::ServerId;
use projections::inventory::Server;

use super::{ComputeView, server_problem};

impl ComputeView<'_> {
    /// The id of a point's server, or of the earliest server from which it was restored. A cluster
    /// that has found backups in a repository does not know which server was restored from which,
    /// but a restore keeps the name, the customer and the MAC address.
    fn original_server_id(self, point: &event::RecoveryPoint) -> ServerId {
        let mac = |point: &event::RecoveryPoint| point.profile.nics.first().map(|nic| nic.mac);
        let is_same = |other: &&event::RecoveryPoint| {
            mac(other) == mac(point)
                && (&other.profile.name, &other.profile.customer)
                    == (&point.profile.name, &point.profile.customer)
        };
        if self.compute.inventory().server(point.server).is_some() || mac(point).is_none() {
            return point.server;
        }
        self.compute
            .inventory()
            .points()
            .filter(is_same)
            .min_by_key(|other| other.taken_at)
            .map_or(point.server, |first| first.server)
    }

    pub(crate) fn point(self, point: &event::RecoveryPoint) -> Point {
        let keeper = if let SnapshotPurpose::Replica(name)
        | SnapshotPurpose::Backup(name)
        | SnapshotPurpose::SentToSite(name)
        | SnapshotPurpose::FromSite(name)
        | SnapshotPurpose::Labelled(name) = &point.purpose
        {
            Some(name.clone())
        } else {
            None
        };
        Point {
            id: point.id.to_string(),
            server: ServerName::new(point.server, &self.compute.copies().subject_of(point).name),
            server_exists: self.compute.inventory().server(point.server).is_some(),
            original_server_id: self
                .compute
                .copies()
                .original_of(self.original_server_id(point))
                .to_string(),
            engine: point.profile.engine.name().into(),
            kind: point.purpose.name().into(),
            keeper,
            repository: self.compute.copies().repository_of(point).cloned(),
            host: self.host(point.place.host),
            pool: point.place.pool.clone(),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            age_unknown: self.is_in_the_future(point),
            size_bytes: self
                .compute
                .copies()
                .facts(point)
                .and_then(|facts| facts.bytes),
            check: self.restore_test_result(point),
            outdated: self.compute.copies().is_outdated(point)
                && matches!(
                    point.purpose,
                    SnapshotPurpose::Replica(_) | SnapshotPurpose::Backup(_)
                ),
            unseen: self.compute.copies().is_unexamined(point),
        }
    }

    /// The state of a point's last restore test; `None` if the point was never tested.
    pub(super) fn restore_test_result(self, point: &event::RecoveryPoint) -> Option<PointCheck> {
        let last = self.compute.copies().restore_test_of(point);
        let state = match last {
            _ if self.compute.copies().is_being_tested(point.id)
                && !matches!(point.purpose, SnapshotPurpose::Base(_)) =>
            {
                CheckState::Running
            }
            Some(check) if check.problem.is_some() => CheckState::Failed,
            Some(_) => CheckState::Passed,
            None => return None,
        };
        Some(PointCheck {
            state,
            at: last.map(|check| check.at.into()),
            problem: last
                .and_then(|check| check.problem.as_ref())
                .map(server_problem),
        })
    }

    pub(super) fn newest_backup(self, server: &Server) -> Option<ServerBackup> {
        let newest = self.backups(server).next_back()?;
        let check = self
            .backups(server)
            .filter_map(|point| self.compute.copies().restore_test_of(point))
            .max_by_key(|check| check.at);
        Some(ServerBackup {
            taken_at: newest.taken_at.into(),
            checked_at: check.map(|check| check.at.into()),
            passed: check.map(|check| check.problem.is_none()),
        })
    }

    /// What the server lacks to be protected against the loss of its host.
    pub(super) fn exposure(self, server: &Server) -> Option<ServerExposure> {
        let gap = self.compute.copies().protection_gap(server)?;
        Some(ServerExposure {
            code: gap.name().into(),
            detail: self.gap_text(&gap),
        })
    }
}
