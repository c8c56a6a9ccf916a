//! API responses about recovery points and backups, and warnings about servers that lack them.

use log_format::event::{self, SnapshotPurpose};
use projections::decide::{CLOCK_TOLERANCE, ProtectionGap, Vps};
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, Time, VpsName, VpsProblem, escape_for_display};

/// A recovery point or a backup.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Point {
    pub id: String,
    pub vps: VpsName,
    pub vps_exists: bool,
    /// The id of the original server, if this point's server was restored from a backup; otherwise
    /// the server's own id.
    pub original_vps_id: String,
    #[cfg_attr(test, schemars(extend("enum" = event::EngineKind::ALL.map(event::EngineKind::name))))]
    pub engine: String,
    /// Why the snapshot is kept. `base`: the source host needs it for the next incremental copy.
    /// `diverged`: it has the data that the former host wrote after the recovery point of a
    /// takeover. `snapshot`: a user or a rollback has taken it. `sent_to_site`: a site has got
    /// it, and it is the base of the next copy there. `from_site`: a source has sent it.
    #[cfg_attr(test, schemars(extend("enum" = ["replica", "backup", "base", "diverged", "snapshot", "sent_to_site", "from_site"])))]
    pub kind: String,
    /// The name of the replication job or the backup dataset that keeps this point, the label of
    /// a snapshot, or the name of the other cluster.
    pub keeper: Option<String>,
    /// The dataset whose restic repository holds this backup. Its pool only restores it.
    pub repository: Option<String>,
    pub host: HostName,
    pub pool: String,
    pub taken_at: Time,
    pub age_seconds: u64,
    /// Whether the age is unknown: `taken_at` lies in the future, because a host's clock was ahead.
    pub age_unknown: bool,
    /// The size of the snapshot, including data shared with other snapshots. Null if not measured.
    pub size_bytes: Option<u64>,
    /// The result of the last test boot of this snapshot, without a network.
    pub check: Option<PointCheck>,
}

/// The result of the last test boot of a recovery point or backup, without a network.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PointCheck {
    #[cfg_attr(test, schemars(extend("enum" = ["running", "passed", "failed"])))]
    pub state: String,
    /// When the last test boot ended.
    pub at: Option<Time>,
    pub problem: Option<VpsProblem>,
}

/// A warning that a server is not fully covered by replication or backups, with the reason.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsExposure {
    #[cfg_attr(test, schemars(extend("enum" = [
        "no_job", "on_target", "no_recovery_point", "no_backup", "no_bridge", "check_failed"
    ])))]
    pub code: String,
    pub detail: String,
}

/// A server's newest backup, and the newest check of any of its backups.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsBackup {
    pub taken_at: Time,
    pub checked_at: Option<Time>,
    pub passed: Option<bool>,
}

impl<'a> ComputeView<'a> {
    /// A server's backups, the oldest first.
    pub(crate) fn backups(self, vps: &Vps) -> impl DoubleEndedIterator<Item = &'a event::Point> + use<'a> {
        self.compute
            .points_of(vps.id)
            .iter()
            .filter(|point| matches!(point.keeper, SnapshotPurpose::Backup(_)))
    }

    pub(crate) fn point(self, point: &event::Point) -> Point {
        let keeper = if let SnapshotPurpose::Replica(name)
        | SnapshotPurpose::Backup(name)
        | SnapshotPurpose::SentToSite(name)
        | SnapshotPurpose::FromSite(name)
        | SnapshotPurpose::Labelled(name) = &point.keeper
        {
            Some(name.clone())
        } else {
            None
        };
        Point {
            id: point.id.to_string(),
            vps: VpsName::new(point.vps, &self.compute.subject_of(point).name),
            vps_exists: self.compute.vps(point.vps).is_some(),
            original_vps_id: self.compute.original_of(point.vps).to_string(),
            engine: point.profile.engine.name().to_owned(),
            kind: point.keeper.name().to_owned(),
            keeper,
            repository: self.compute.repository_of(point).cloned(),
            host: self.host(point.place.host),
            pool: point.place.pool.clone(),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            age_unknown: self.is_in_the_future(point),
            size_bytes: self.compute.facts(point).and_then(|facts| facts.bytes),
            check: self.point_check(point),
        }
    }

    /// Whether a point's timestamp lies in the future, because a host's clock was ahead.
    pub(super) fn is_in_the_future(self, point: &event::Point) -> bool {
        CLOCK_TOLERANCE < point.taken_at.since(self.now)
    }

    /// The state of a point's last test boot; `None` if the point was never checked.
    pub(super) fn point_check(self, point: &event::Point) -> Option<PointCheck> {
        let last = self.compute.check_of(point);
        let state = match last {
            _ if self.compute.is_being_checked(point.id)
                && !matches!(point.keeper, SnapshotPurpose::Base(_)) =>
            {
                "running"
            }
            Some(check) if check.problem.is_some() => "failed",
            Some(_) => "passed",
            None => return None,
        };
        Some(PointCheck {
            state: state.to_owned(),
            at: last.map(|check| check.at.into()),
            problem: last.and_then(|check| check.problem.as_ref()).map(VpsProblem::from),
        })
    }

    pub(super) fn newest_backup(self, vps: &Vps) -> Option<VpsBackup> {
        let newest = self.backups(vps).next_back()?;
        let check =
            self.backups(vps).filter_map(|point| self.compute.check_of(point)).max_by_key(|check| check.at);
        Some(VpsBackup {
            taken_at: newest.taken_at.into(),
            checked_at: check.map(|check| check.at.into()),
            passed: check.map(|check| check.problem.is_none()),
        })
    }

    pub(super) fn exposure(self, vps: &Vps) -> Option<VpsExposure> {
        let gap = self.compute.protection_gap(vps)?;
        Some(VpsExposure { code: gap.name().to_owned(), detail: self.gap_in_words(&gap) })
    }

    pub(crate) fn gap_in_words(self, gap: &ProtectionGap<'_>) -> String {
        match *gap {
            ProtectionGap::NoJob => {
                "no job copies it any more; add it to one, or set --exclude-from-backup always".to_owned()
            }
            ProtectionGap::OnTarget(job) => {
                format!(
                    "it runs on the target of the job {job}, so it is not replicated; move it, or add a job to another host"
                )
            }
            ProtectionGap::NoRecoveryPoint(job) => {
                format!("it has no recovery point until the job {job} runs")
            }
            ProtectionGap::NoBackup(job) => format!("it has no backup until the job {job} runs"),
            ProtectionGap::NoBridge(host, bridge) => {
                format!(
                    "host {} has its recovery points but not the bridge {bridge}, so it cannot take over",
                    self.host_name(host)
                )
            }
            ProtectionGap::CheckFailed(point, problem) => {
                let what = if matches!(point.keeper, SnapshotPurpose::Backup(_)) {
                    "backup"
                } else {
                    "recovery point"
                };
                format!(
                    "its {what} {:.8} failed its check: {}",
                    point.id.to_string(),
                    escape_for_display(&problem.detail)
                )
            }
        }
    }
}
