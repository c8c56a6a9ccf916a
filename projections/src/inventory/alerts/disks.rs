//! The problems of the disks below a pool that still works.

use engine_protocol::{DamagedFile, MISSING_DISK, PoolFlaw, PoolLiveness};
use log_format::event::{Alert, PoolRef};

use super::{AlertContext, AlertTarget, Findings, with_error, with_servers};
use crate::common::AlertKind;

const KINDS: [AlertKind; 5] = [
    AlertKind::PoolDiskFailing,
    AlertKind::PoolUnmirrored,
    AlertKind::PoolMetadataFull,
    AlertKind::PoolDamaged,
    AlertKind::PoolUnscrubbed,
];

pub(crate) fn find_alerts(
    context: AlertContext<'_>,
    place: &PoolRef,
    liveness: &PoolLiveness,
    findings: &mut Findings,
) {
    findings.found.extend(
        liveness
            .flaws
            .iter()
            .map(|flaw| alert_for_flaw(context, place, flaw)),
    );
    let target = AlertTarget::pool(place.host, &place.pool);
    match liveness.has_failing_disk {
        None => findings.undecided.extend(KINDS.map(|kind| target.id(kind))),
        // An engine service of version 0.2.0 reports no details.
        Some(true) if liveness.flaws.is_empty() => {
            let host = context.host_name(place.host);
            let pool = &place.pool;
            let text = format!("{host}: a disk of the pool {pool} is missing or has errors");
            let remedy = "`systemctl restart palisade-engines` there lets this alert name it";
            findings
                .found
                .push(target.alert(AlertKind::PoolDiskFailing, &text, remedy));
        }
        Some(_) => {}
    }
}

fn alert_for_flaw(
    context: AlertContext<'_>,
    PoolRef { host, pool }: &PoolRef,
    flaw: &PoolFlaw,
) -> Alert {
    let target = AlertTarget::pool(*host, pool);
    let host = context.host_name(*host);
    let alert = |kind, text: String, remedy: String| {
        target.alert(kind, &format!("{host}: {text}"), &remedy)
    };
    let scrub = format!("`palisade storage scrub {pool} --host {host}`");
    let replace =
        |disk: &str| format!("run `palisade storage replace {pool} {disk} NEW-DISK --host {host}`");
    match flaw {
        PoolFlaw::FailingDisk(None) => alert(
            AlertKind::PoolDiskFailing,
            format!("a disk of the pool {pool} is missing"),
            format!(
                "before another one fails, put an empty disk in and {}",
                replace(MISSING_DISK)
            ),
        ),
        PoolFlaw::FailingDisk(Some(disk)) => alert(
            AlertKind::PoolDiskFailing,
            format!("a disk of the pool {pool} has errors: {disk}"),
            format!(
                "{}; if a cable was to blame, {scrub} ends this once it finds no error",
                replace(disk)
            ),
        ),
        PoolFlaw::Unmirrored => alert(
            AlertKind::PoolUnmirrored,
            format!("what was written while the pool {pool} lacked a disk is on one disk only"),
            format!(
                "a pool of `palisade setup` is being mirrored again; for another one, run {scrub}"
            ),
        ),
        PoolFlaw::LacksMetadata => alert(
            AlertKind::PoolMetadataFull,
            format!(
                "the pool {pool} is running out of space for metadata, and will then accept no new files"
            ),
            format!("run {scrub}, which also packs its data more tightly"),
        ),
        PoolFlaw::Unscrubbed(error) => with_error(
            alert(
                AlertKind::PoolUnscrubbed,
                format!("the scrub of the pool {pool} has failed"),
                format!("run {scrub}"),
            ),
            error,
        ),
        PoolFlaw::Damaged(files) => {
            let describe_file = |DamagedFile {
                                     server,
                                     path,
                                     is_copy,
                                 }: &DamagedFile| {
                let owner = context
                    .inventory
                    .server(*server)
                    .map_or("an image or a removed server", |server| {
                        &server.profile.name
                    });
                format!(
                    "{path:?} of {}{owner}",
                    if *is_copy { "a snapshot of " } else { "" }
                )
            };
            let list = Some(Vec::from_iter(files.iter().map(describe_file)).join(", "))
                .filter(|list| !list.is_empty());
            let list = list
                .unwrap_or_else(|| "a part of an older snapshot, or of its metadata".to_owned());
            let remedy = format!(
                "restore the files from a backup or a replica, remove the snapshots that have them, and run {scrub}"
            );
            let damage_alert = alert(
                AlertKind::PoolDamaged,
                format!("the pool {pool} cannot read {list}"),
                remedy,
            );
            with_servers(
                damage_alert,
                context
                    .inventory
                    .servers()
                    .filter(|server| files.iter().any(|file| file.server == server.id)),
            )
        }
    }
}
