//! Texts that explain why a server lacks a copy.

use log_format::event::SnapshotPurpose;

use super::protection::ProtectionGap;
use crate::common::escape_for_display;
use crate::inventory::AlertContext;

/// What a server's protection lacks.
pub(crate) fn gap_text(context: AlertContext<'_>, gap: &ProtectionGap<'_>) -> String {
    match *gap {
        ProtectionGap::NoSchedule => {
            "no job replicates it or backs it up any more; add it to one, or set --exclude-from-backup always".to_owned()
        }
        ProtectionGap::OnTarget(schedule) => {
            format!(
                "it runs on the target of the job {schedule}, so it is not replicated; move it, or add a job to another host"
            )
        }
        ProtectionGap::NoRecoveryPoint(schedule) => {
            format!("it has no recovery point until the job {schedule} runs")
        }
        ProtectionGap::Outdated(schedule) => {
            format!("its recovery points are from before it got other data, until the job {schedule} runs")
        }
        ProtectionGap::NoBackup(schedule) => format!("it has no backup until the job {schedule} runs"),
        ProtectionGap::NoBridge(host, bridge) => {
            format!(
                "host {} has its recovery points but not the bridge {bridge}, so it cannot take over",
                context.host_name(host)
            )
        }
        ProtectionGap::RestoreTestFailed(point, problem) => {
            let what = if matches!(point.purpose, SnapshotPurpose::Backup(_)) {
                "backup"
            } else {
                "recovery point"
            };
            format!(
                "its {what} {:.8} failed its restore test: {}",
                point.id.to_string(),
                escape_for_display(&problem.detail)
            )
        }
    }
}
