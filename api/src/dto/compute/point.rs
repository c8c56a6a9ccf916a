//! API responses about recovery points and backups, and warnings about servers that lack them.

use api_types::compute::{CheckState, Point, PointCheck, VpsBackup, VpsExposure, VpsName};
use log_format::event::{self, SnapshotPurpose};
use log_format::ids::VpsId;
use projections::decide::Vps;

use super::{ComputeView, vps_problem};

impl ComputeView<'_> {
    /// The server of a point, or the first of its former selves. A cluster that has found backups in
    /// a repository does not know which server was restored from which, but a restore keeps the
    /// name, the customer and the MAC address.
    fn original_server_id(self, point: &event::RecoveryPoint) -> VpsId {
        let mac = |point: &event::RecoveryPoint| point.profile.nics.first().map(|card| card.mac);
        let is_same = |other: &&event::RecoveryPoint| {
            mac(other) == mac(point)
                && (&other.profile.name, &other.profile.partition)
                    == (&point.profile.name, &point.profile.partition)
        };
        if self.compute.vps(point.vps).is_some() || mac(point).is_none() {
            return point.vps;
        }
        self.compute
            .points()
            .filter(is_same)
            .min_by_key(|other| other.taken_at)
            .map_or(point.vps, |first| first.vps)
    }

    pub(crate) fn point(self, point: &event::RecoveryPoint) -> Point {
        let purpose = if let SnapshotPurpose::Replica(name)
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
            vps: VpsName::new(point.vps, &self.compute.subject_of(point).name),
            vps_exists: self.compute.vps(point.vps).is_some(),
            original_vps_id: self.compute.original_of(self.original_server_id(point)).to_string(),
            engine: point.profile.engine.name().into(),
            kind: point.purpose.name().into(),
            keeper: purpose,
            repository: self.compute.repository_of(point).cloned(),
            host: self.host(point.place.host),
            pool: point.place.pool.clone(),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            age_unknown: self.is_in_the_future(point),
            size_bytes: self.compute.facts(point).and_then(|facts| facts.bytes),
            check: self.restore_test_result(point),
            outdated: self.compute.is_outdated(point)
                && matches!(point.purpose, SnapshotPurpose::Replica(_) | SnapshotPurpose::Backup(_)),
            unseen: self.compute.is_unseen(point),
        }
    }

    /// The state of a point's last test boot; `None` if the point was never checked.
    pub(super) fn restore_test_result(self, point: &event::RecoveryPoint) -> Option<PointCheck> {
        let last = self.compute.restore_test_of(point);
        let state = match last {
            _ if self.compute.is_being_tested(point.id)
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
            problem: last.and_then(|check| check.problem.as_ref()).map(vps_problem),
        })
    }

    pub(super) fn newest_backup(self, vps: &Vps) -> Option<VpsBackup> {
        let newest = self.backups(vps).next_back()?;
        let check =
            self.backups(vps).filter_map(|point| self.compute.restore_test_of(point)).max_by_key(|check| check.at);
        Some(VpsBackup {
            taken_at: newest.taken_at.into(),
            checked_at: check.map(|check| check.at.into()),
            passed: check.map(|check| check.problem.is_none()),
        })
    }

    pub(super) fn exposure(self, vps: &Vps) -> Option<VpsExposure> {
        let gap = self.compute.protection_gap(vps)?;
        Some(VpsExposure { code: gap.name().into(), detail: self.gap_text(&gap) })
    }
}
