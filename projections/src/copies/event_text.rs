//! Describes each event about snapshots, replication and backups in one plain sentence.

use engine_protocol::format_bytes;
use log_format::event::{
    DatasetDefined, DatasetRemoved, DefaultsFollowed, DefaultsSet, LinkJudged, RecoveryPointKept,
    RecoveryPointLost, RecoveryPointMeasured, RecoveryPointTested, RepositoryCheckBegun,
    RepositoryDefined, RepositoryExamined, RepositoryLocated, RepositoryRemovalSet, RoundClaimed,
    RoutinesAdvanced, RoutinesBegun, RunClaimed, ScheduleDefined, ScheduleRemoved,
    ServerRemembered, SlotsReset, SnapshotPurpose, SnapshotRemoved, SpentPointsRemoved,
    StateBackedUp, StateRestored,
};
use log_format::ids::HostId;

use super::rate::link_mbps;
use crate::common::{counted, quoted_name};

pub(crate) fn repository_located(
    found: &RepositoryLocated,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "At {}, the folder of the repository {} is on {}.",
        host_name(found.host),
        quoted_name(&found.dataset),
        if found.is_remote {
            "another machine"
        } else {
            "the host itself"
        }
    )
}

pub(crate) fn server_remembered(known: &ServerRemembered) -> String {
    format!(
        "The restored state had the server {}.",
        quoted_name(&known.profile.name)
    )
}

pub(crate) fn defaults_set(set: &DefaultsSet) -> String {
    let interval = set.defaults.copy_every();
    let failover = set.defaults.failover.name();
    let backups = set
        .defaults
        .backup
        .dataset()
        .map_or("off".to_owned(), |name| quoted_name(name));
    format!(
        "The defaults are: replication {interval}, failover {failover}, backups {backups}, restore \
                 tests {}.",
        set.defaults.restore_test_every()
    )
}

pub(crate) fn choices_found() -> String {
    "The upgrade leaves the settings that were chosen before it.".to_owned()
}

pub(crate) fn defaults_followed(set: &DefaultsFollowed) -> String {
    format!(
        "The job {} {}follows the defaults.",
        quoted_name(&set.schedule),
        if set.is_following { "" } else { "no longer " }
    )
}

pub(crate) fn round_claimed(round: &RoundClaimed) -> String {
    format!(
        "A round of replication began, with {}.",
        counted(round.servers.len() as u64, "server")
    )
}

pub(crate) fn routines_begun(begun: &RoutinesBegun) -> String {
    format!(
        "The routine replication of {} began.",
        counted(begun.servers.len() as u64, "server")
    )
}

pub(crate) fn routines_advanced(routines_advanced: &RoutinesAdvanced) -> String {
    let [unchanged, changed, copied, dropped] = [
        &routines_advanced.unchanged,
        &routines_advanced.changed,
        &routines_advanced.copied,
        &routines_advanced.dropped,
    ]
    .map(Vec::len);
    format!(
        "Routine replication: {unchanged} unchanged, {changed} changed, {copied} replicated, \
                 {dropped} given up."
    )
}

pub(crate) fn spent_points_removed(
    points_removed: &SpentPointsRemoved,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "{} removed {}.",
        host_name(points_removed.host),
        counted(points_removed.servers.len() as u64, "old snapshot")
    )
}

pub(crate) fn snapshot_removed(removed: &SnapshotRemoved) -> String {
    format!(
        "The snapshot {} of {} was removed.",
        quoted_name(&removed.label),
        quoted_name(&removed.subject.name)
    )
}

pub(crate) fn repository_defined(defined: &RepositoryDefined) -> String {
    format!(
        "The backups of the dataset {} are in {}.",
        quoted_name(&defined.dataset),
        quoted_name(&defined.repository.location)
    )
}

pub(crate) fn repository_removal_set(set: &RepositoryRemovalSet) -> String {
    format!(
        "The cluster removes {} backups from {}.",
        if set.never_deletes { "no" } else { "expired" },
        quoted_name(&set.dataset)
    )
}

pub(crate) fn repository_check_begun(begun: &RepositoryCheckBegun) -> String {
    format!(
        "A check reads the share {} of the repository of {}.",
        begun.share,
        quoted_name(&begun.dataset)
    )
}

pub(crate) fn repository_examined(found: &RepositoryExamined) -> String {
    let finding = match &found.integrity {
        Some(integrity) => {
            if integrity.problem().is_some() {
                "is damaged"
            } else {
                "has passed its check"
            }
        }
        None => "keeps all its backups",
    };
    format!(
        "The repository of {} {finding}.",
        quoted_name(&found.dataset)
    )
}

pub(crate) fn state_backed_up(done: &StateBackedUp) -> String {
    format!(
        "The cluster's state is backed up in {}.",
        quoted_name(&done.dataset)
    )
}

pub(crate) fn record_carried() -> String {
    "The audit log has a record of the lost cluster.".to_owned()
}

pub(crate) fn state_restored(restored: &StateRestored) -> String {
    format!(
        "The cluster has the users, settings, lists and jobs of cluster {}.",
        restored.previous
    )
}

pub(crate) fn recovery_point_kept(
    kept: &RecoveryPointKept,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let name = quoted_name(&kept.point.profile.name);
    let purpose = purpose_text(&kept.point.purpose);
    format!(
        "A snapshot of {name} is kept on {} as {purpose}.",
        host_name(kept.point.place.host)
    )
}

pub(crate) fn recovery_point_lost(
    lost: &RecoveryPointLost,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let name = quoted_name(&lost.subject.name);
    let purpose = purpose_text(&lost.purpose);
    format!(
        "A snapshot of {name} that was kept as {purpose} is gone from {}.",
        host_name(lost.place.host)
    )
}

pub(crate) fn recovery_point_measured(measured: &RecoveryPointMeasured) -> String {
    format!(
        "The snapshot {:.8} holds {}.",
        measured.point.to_string(),
        format_bytes(measured.bytes)
    )
}

pub(crate) fn recovery_point_tested(checked: &RecoveryPointTested) -> String {
    match (&checked.problem, quoted_name(&checked.subject.name)) {
        (Some(problem), name) => {
            format!(
                "A restore test of {name} failed: {}.",
                quoted_name(&problem.detail)
            )
        }
        (None, name) => format!("A restore test of {name} passed."),
    }
}

pub(crate) fn dataset_defined(
    defined: &DatasetDefined,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "The dataset {} is on {}.",
        quoted_name(&defined.dataset.name),
        host_name(defined.dataset.place.host)
    )
}

pub(crate) fn dataset_removed(removed: &DatasetRemoved) -> String {
    format!("The dataset {} was removed.", quoted_name(&removed.name))
}

pub(crate) fn schedule_defined(defined: &ScheduleDefined) -> String {
    match (
        quoted_name(&defined.schedule.name),
        defined.schedule.is_enabled,
    ) {
        (name, true) => format!(
            "The job {name} runs every {}.",
            counted(defined.schedule.cycle_minutes.into(), "minute")
        ),
        (name, false) => format!("The job {name} is paused."),
    }
}

pub(crate) fn schedule_removed(removed: &ScheduleRemoved) -> String {
    format!("The job {} was removed.", quoted_name(&removed.schedule))
}

pub(crate) fn slots_reset(reset: &SlotsReset) -> String {
    match (reset.first, quoted_name(&reset.schedule)) {
        (Some(first), name) => format!("The job {name} runs first at {first}."),
        (None, name) => format!("The job {name} runs at its slots after {}.", reset.after),
    }
}

pub(crate) fn run_claimed(
    RunClaimed {
        schedule,
        skip,
        servers,
        ..
    }: &RunClaimed,
) -> String {
    match skip {
        Some(skip) => format!(
            "The job {} skips a run: {}.",
            quoted_name(schedule),
            skip.name().replace('_', " ")
        ),
        None => format!(
            "The job {} runs for {}.",
            quoted_name(schedule),
            counted(servers.len() as u64, "virtual server")
        ),
    }
}

pub(crate) fn link_judged(judged: &LinkJudged) -> String {
    let verdict = if judged.is_slow {
        "too slow"
    } else {
        "fast enough again"
    };
    format!(
        "The link of the job {} is {verdict}: {:.1} Mbps.",
        quoted_name(&judged.schedule),
        link_mbps(&judged.rate)
    )
}

/// Why a snapshot is kept.
const fn purpose_text(purpose: &SnapshotPurpose) -> &'static str {
    match purpose {
        SnapshotPurpose::Diverged => "the data from before its takeover",
        SnapshotPurpose::SentToSite(_) => "the base of the replication to a site",
        SnapshotPurpose::FromSite(_) => "a source's recovery point",
        SnapshotPurpose::Deleted => "the data of a deleted server",
        SnapshotPurpose::Replica(_)
        | SnapshotPurpose::Backup(_)
        | SnapshotPurpose::Base(_)
        | SnapshotPurpose::Labelled(_) => purpose.name(),
    }
}
