//! Recovery points and backups, and the gaps in a server's protection.

use log_format::event::{self, SnapshotPurpose};
use projections::decide::{CLOCK_TOLERANCE, Exposure, Vps};
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, Time, VpsName, VpsProblem, visible};

/// A recovery point or a backup.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Point {
    pub id: String,
    pub vps: VpsName,
    pub vps_exists: bool,
    /// The id that its server had before any restore.
    pub original_vps_id: String,
    /// base: a source keeps it for the next incremental copy. diverged: what a former host wrote
    /// after the point of a takeover.
    #[cfg_attr(test, schemars(extend("enum" = ["replica", "backup", "base", "diverged"])))]
    pub kind: String,
    /// The replication job or the dataset.
    pub keeper: Option<String>,
    pub host: HostName,
    pub pool: String,
    pub taken_at: Time,
    pub age_seconds: u64,
    /// Whether taken_at lies in the future, because a clock was ahead.
    pub age_unknown: bool,
    /// All its data, also what it shares with other points; null: not counted.
    pub size_bytes: Option<u64>,
    /// Its last start in isolation.
    pub check: Option<PointCheck>,
}

/// A point's last start in isolation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PointCheck {
    #[cfg_attr(test, schemars(extend("enum" = ["running", "passed", "failed"])))]
    pub state: String,
    /// The end of the last check.
    pub at: Option<Time>,
    pub problem: Option<VpsProblem>,
}

/// What a server has lost of its protection.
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

impl ComputeView<'_> {
    pub(crate) fn point(self, point: &event::Point) -> Point {
        let keeper = if let SnapshotPurpose::Replica(name) | SnapshotPurpose::Backup(name) = &point.keeper {
            Some(name.clone())
        } else {
            None
        };
        Point {
            id: point.id.to_string(),
            vps: VpsName::new(point.vps, &self.compute.subject_of(point).name),
            vps_exists: self.compute.vps(point.vps).is_some(),
            original_vps_id: self.compute.original_of(point.vps).to_string(),
            kind: point.keeper.name().to_owned(),
            keeper,
            host: self.host(point.place.host),
            pool: point.place.pool.clone(),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            age_unknown: self.is_in_the_future(point),
            size_bytes: self.compute.facts(point).and_then(|facts| facts.bytes),
            check: self.check(point),
        }
    }

    /// Whether a clock that was ahead gave a point its time.
    pub(super) fn is_in_the_future(self, point: &event::Point) -> bool {
        CLOCK_TOLERANCE < point.taken_at.since(self.now)
    }

    /// `None` for a point that was never checked.
    pub(super) fn check(self, point: &event::Point) -> Option<PointCheck> {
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

    pub(super) fn exposure(self, vps: &Vps) -> Option<VpsExposure> {
        let exposure = self.compute.exposure(vps)?;
        let detail = match exposure {
            Exposure::NoJob => {
                "no job copies it any more; add it to one, or set --exclude-from-backup always".to_owned()
            }
            Exposure::OnTarget(job) => {
                format!(
                    "it runs on the target of the job {job}, so it is not replicated; move it, or add a job to another host"
                )
            }
            Exposure::NoRecoveryPoint(job) => format!("it has no recovery point until the job {job} runs"),
            Exposure::NoBackup(job) => format!("it has no backup until the job {job} runs"),
            Exposure::NoBridge(host, bridge) => {
                format!(
                    "host {} has its recovery points but not the bridge {bridge}, so it cannot take over",
                    self.host_name(host)
                )
            }
            Exposure::CheckFailed(point, problem) => {
                let what = if matches!(point.keeper, SnapshotPurpose::Backup(_)) {
                    "backup"
                } else {
                    "recovery point"
                };
                format!(
                    "its {what} {:.8} failed its check: {}",
                    point.id.to_string(),
                    visible(&problem.detail)
                )
            }
        };
        Some(VpsExposure { code: exposure.name().to_owned(), detail })
    }
}
