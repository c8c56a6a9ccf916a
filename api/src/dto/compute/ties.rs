//! API responses about what still depends on a host that is to be removed.

use std::collections::BTreeMap;

use api_types::compute::{HostTie, TieKind};
use log_format::event::SnapshotPurpose;
use log_format::ids::HostId;

use super::ComputeView;

/// The kinds of copies, each with its singular and plural. The rarest data comes first.
const COPY_KINDS: [(TieKind, &str, &str); 4] = [
    (
        TieKind::LeftBehind,
        "volume of data left behind",
        "volumes of data left behind",
    ),
    (TieKind::Backups, "backup", "backups"),
    (TieKind::Snapshots, "snapshot", "snapshots"),
    (TieKind::RecoveryPoints, "recovery point", "recovery points"),
];

impl ComputeView<'_> {
    pub(super) fn ties(self, host: HostId) -> Vec<HostTie> {
        let ties = self.compute.failover().ties_of(host);
        let copies = ties.copies.iter().map(|point| {
            let kind = match point.purpose {
                _ if self.compute.copies().is_unexamined(point) => TieKind::LeftBehind,
                SnapshotPurpose::Diverged => TieKind::LeftBehind,
                SnapshotPurpose::Backup(_) => TieKind::Backups,
                SnapshotPurpose::Labelled(_) | SnapshotPurpose::Deleted => TieKind::Snapshots,
                SnapshotPurpose::Replica(_)
                | SnapshotPurpose::FromSite(_)
                | SnapshotPurpose::Base(_)
                | SnapshotPurpose::SentToSite(_) => TieKind::RecoveryPoints,
            };
            (kind, self.compute.copies().subject_of(point).name)
        });
        let volumes = ties
            .abandoned
            .iter()
            .map(|(_, spec)| (TieKind::LeftBehind, spec.name.clone()));
        let copies = Vec::from_iter(copies.chain(volumes));
        let mut host_ties = Vec::new();
        for (kind, singular, plural) in COPY_KINDS {
            let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
            for (_, name) in copies.iter().filter(|(tie_kind, _)| *tie_kind == kind) {
                *counts.entry(name).or_default() += 1;
            }
            host_ties.extend(counts.into_iter().map(|(name, count)| {
                let detail = format!(
                    "{count} {} of {name}",
                    if count == 1 { singular } else { plural }
                );
                HostTie {
                    kind: kind.clone(),
                    name: name.clone(),
                    count,
                    detail,
                }
            }));
        }
        let mut add = |kind, name: &str, detail| {
            host_ties.push(HostTie {
                kind,
                name: name.to_owned(),
                count: 1,
                detail,
            })
        };
        for name in ties.datasets.iter().map(|dataset| &dataset.name) {
            add(
                TieKind::Dataset,
                name,
                format!(
                    "the dataset {name}; its jobs need `palisade backup job set JOB --dataset NAME`"
                ),
            );
        }
        for name in ties.schedules.iter().map(|plan| &plan.schedule.name) {
            let advice =
                format!("another host stands in until `palisade replication set {name} --to HOST`");
            add(
                TieKind::Job,
                name,
                format!("the target of the job {name}; {advice}"),
            );
        }
        for name in ties.images.iter().map(|added| &added.image.name) {
            add(
                TieKind::Image,
                name,
                format!("the image {name}, which no other host has"),
            );
        }
        for name in ties.sources {
            add(
                TieKind::Source,
                name,
                format!(
                    "the replicas of the source {name}; `palisade site invite {name}` chooses another host"
                ),
            );
        }
        host_ties
    }
}
