//! Alerts about gaps in the cluster's readiness for a failure. A gap that follows from a user's
//! choice or from the cluster's size is only a notice.

use std::time::Duration;

use log_format::event::Alert;

use super::hosting::Hosting;
use super::readiness_report::{Gap, GapKind, Readiness};
use crate::cluster::cluster_view::ClusterView;
use crate::common::{AlertKind, counted};
use crate::inventory::{AlertTarget, Findings, Server};

/// How long a new server may take for its first copy and its first backup.
const TIME_FOR_FIRST_COPIES: Duration = Duration::from_secs(15 * 60);
const SEE_READINESS: &str = "`palisade readiness` names the servers, and the command for each gap";

const fn alert_kind_of(gap: GapKind) -> Option<AlertKind> {
    Some(match gap {
        GapKind::NoOtherHost
        | GapKind::PoolNotShared
        | GapKind::NotReplicated
        | GapKind::TooFewHosts
        | GapKind::Manual
        | GapKind::AddressStays
        | GapKind::ForwardAtHost
        | GapKind::NoLease => AlertKind::SafetyOff,
        GapKind::NoReplica
        | GapKind::StandbyUnreached
        | GapKind::StandbyUnfit
        | GapKind::NoMajority
        | GapKind::OldReplica
        | GapKind::NoRoom
        | GapKind::HookLimit
        | GapKind::Held => AlertKind::WouldNotSurvive,
        GapKind::Misplaced => AlertKind::Misplaced,
        GapKind::NotBackedUp
        | GapKind::NoFreshBackup
        | GapKind::BackupInside
        | GapKind::NotRestoreTested => AlertKind::BackupsLacking,
        GapKind::RestoreTestLate => AlertKind::ProofLate,
        // The server or the repository has its own alert.
        GapKind::RestoreTestFailed => return None,
        GapKind::NoMailServer | GapKind::NoRecipient => AlertKind::AlertsReachNobody,
        // The first mail of any kind tests the mail server, and a failed message has its own alert.
        GapKind::MailUnproven | GapKind::WebhookUnproven => return None,
    })
}

pub(super) fn find(hosting: Hosting<'_>, cluster: &ClusterView, findings: &mut Findings) {
    let compute = hosting.compute;
    let target = AlertTarget::cluster();
    let has_servers = compute.inventory().servers().next().is_some();
    // Most gaps of a cluster without defaults end when its last host is upgraded.
    let has_defaults = compute.copies().defaults().is_some();
    let mut gaps = Readiness::of(hosting, cluster, |_| true).gaps;
    gaps.retain_mut(|gap| {
        let is_young =
            |server: &Server| hosting.now.since(server.created_at) < TIME_FOR_FIRST_COPIES;
        gap.servers.retain(|server| {
            !(has_own_alert(hosting, gap.kind, server)
                || (awaits_copy(gap.kind) && is_young(server)))
        });
        !gap.servers.is_empty()
            || gap.kind == GapKind::NoRecipient
            || (gap.kind == GapKind::NoMailServer && has_servers)
    });
    let is_host_out = compute
        .inventory()
        .engine_hosts()
        .chain(cluster.voters.iter().copied())
        .any(|host| {
            !hosting.is_active(host)
                || (compute
                    .inventory()
                    .servers()
                    .any(|server| server.place.host == host)
                    && !hosting.context().is_host_working(host))
        });
    for kind in [
        AlertKind::WouldNotSurvive,
        AlertKind::AlertsReachNobody,
        AlertKind::ProofLate,
        AlertKind::SafetyOff,
        AlertKind::BackupsLacking,
        AlertKind::Misplaced,
    ] {
        let gaps_of_kind = Vec::from_iter(
            gaps.iter()
                .filter(|gap| alert_kind_of(gap.kind) == Some(kind)),
        );
        if is_host_out && kind != AlertKind::AlertsReachNobody {
            // The alert about the host covers these gaps, which cannot be judged without that host.
            findings.undecided.insert(target.id(kind));
        } else if has_defaults || kind == AlertKind::WouldNotSurvive {
            findings
                .found
                .extend(gaps_alert(hosting, kind, &gaps_of_kind));
        }
    }
}

const fn awaits_copy(gap: GapKind) -> bool {
    matches!(gap, GapKind::NoReplica | GapKind::NoFreshBackup)
}

/// Whether an alert about the server itself, its job or its pool already reports this gap.
fn has_own_alert(hosting: Hosting<'_>, gap: GapKind, server: &Server) -> bool {
    if gap == GapKind::PoolNotShared
        || (gap == GapKind::StandbyUnreached
            && hosting.compute.inventory().is_shared(&server.place))
    {
        let has_fault = |host| hosting.compute.inventory().faults_of(host).next().is_some();
        return hosting
            .compute
            .inventory()
            .sharing_hosts(server)
            .any(|recovery| has_fault(recovery.host));
    }
    let is_failing = || {
        hosting
            .compute
            .copies()
            .plans()
            .any(|plan| plan.failing.contains(&server.id))
    };
    (awaits_copy(gap) || gap == GapKind::OldReplica)
        && (hosting.compute.copies().protection_gap(server).is_some()
            || hosting.has_late_recovery_point(server)
            || hosting
                .compute
                .copies()
                .has_late_backup(server, hosting.now)
            || is_failing())
}

/// The alert names no server, since the affected servers change while it is open and no customer
/// can fix the problem.
fn gaps_alert(hosting: Hosting<'_>, kind: AlertKind, gaps: &[&Gap<'_>]) -> Option<Alert> {
    let first = gaps.first()?;
    let describe = |gap: &&Gap<'_>| match gap.servers.len() {
        0 => gap.kind.reason().to_owned(),
        count => format!("{}: {}", counted(count as u64, "server"), gap.kind.reason()),
    };
    let reasons = Vec::from_iter(gaps.iter().map(describe)).join("; ");
    let (text, remedy) = if kind == AlertKind::AlertsReachNobody {
        (reasons, format!("run `{}`", first.command(hosting.compute)))
    } else if matches!(kind, AlertKind::WouldNotSurvive | AlertKind::SafetyOff) {
        (
            format!("not every server would fail over automatically if its host failed; {reasons}"),
            SEE_READINESS.to_owned(),
        )
    } else {
        (reasons, SEE_READINESS.to_owned())
    };
    Some(AlertTarget::cluster().alert(kind, &text, &remedy))
}
