//! Recovery points and backups, and the gaps in a server's protection.

use log_format::event::{Point, SnapshotPurpose};
use projections::decide::{CLOCK_TOLERANCE, Exposure, Vps};
use serde_json::{Value, json};

use super::{ComputeView, problem, time, visible};

impl ComputeView<'_> {
    pub(crate) fn point(self, point: &Point) -> Value {
        json!({
            "id": point.id.to_string(),
            "vps": { "id": point.vps.to_string(), "name": self.compute.subject_of(point).name },
            "vps_exists": self.compute.vps(point.vps).is_some(),
            "original_vps_id": self.compute.original_of(point.vps).to_string(),
            "kind": point.keeper.name(),
            "keeper": if let SnapshotPurpose::Replica(name) | SnapshotPurpose::Backup(name) = &point.keeper { Some(name) } else { None },
            "host": self.host(point.place.host),
            "pool": point.place.pool,
            "taken_at": point.taken_at.to_string(),
            "age_seconds": self.now.since(point.taken_at).as_secs(),
            "age_unknown": self.is_in_the_future(point),
            "size_bytes": self.compute.facts(point).and_then(|facts| facts.bytes),
            "check": self.check(point),
        })
    }

    /// Whether a clock that was ahead gave a point its time.
    pub(super) fn is_in_the_future(self, point: &Point) -> bool {
        CLOCK_TOLERANCE < point.taken_at.since(self.now)
    }

    /// A point's last start in isolation; null if it had none.
    pub(super) fn check(self, point: &Point) -> Value {
        let last = self.compute.check_of(point);
        let state = match last {
            _ if self.compute.is_being_checked(point.id)
                && !matches!(point.keeper, SnapshotPurpose::Base(_)) =>
            {
                "running"
            }
            Some(check) if check.problem.is_some() => "failed",
            Some(_) => "passed",
            None => return Value::Null,
        };
        let failure = problem(last.and_then(|check| check.problem.as_ref()));
        json!({ "state": state, "at": time(last.map(|check| check.at)), "problem": failure })
    }

    /// What a server has lost of its protection; null if nothing.
    pub(super) fn exposure(self, vps: &Vps) -> Value {
        let Some(exposure) = self.compute.exposure(vps) else { return Value::Null };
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
        json!({ "code": exposure.name(), "detail": detail })
    }
}
