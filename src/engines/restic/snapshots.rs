//! Labels restic's snapshots as backups, and decides which of them are valid. It does no IO.

use std::collections::BTreeSet;

use data_encoding::BASE64URL_NOPAD;
use engine_protocol::{Manifest, StoredBackup};
use log_format::ids::RecoveryPointId;
use serde::Deserialize;

/// The tag of every backup of a server.
pub(super) const TAG: &str = "palisade";
/// The prefix of the tag by which one snapshot marks another as incomplete.
pub(super) const INCOMPLETE_TAG_PREFIX: &str = "incomplete=";
/// The prefix of an exclude pattern that matches no file, and carries the manifest. The JSON list
/// of snapshots includes it, so one call lists all backups. A tag would flood restic's table.
const MANIFEST_PATTERN: &str = "/palisade-manifest/";

/// A snapshot in the output of `restic snapshots --json`.
#[derive(Deserialize)]
pub(super) struct Snapshot {
    id: String,
    tags: Option<Vec<String>>,
    excludes: Option<Vec<String>>,
    /// Only restic 0.17 and later record a summary.
    summary: Option<Summary>,
}

#[derive(Deserialize)]
struct Summary {
    total_bytes_processed: Option<u64>,
}

/// A backup, with restic's id for it.
pub(crate) struct Backup {
    pub(super) id: String,
    pub(crate) stored: StoredBackup,
}

/// Palisade's snapshots in a repository. A snapshot with an unreadable manifest is in neither list,
/// since a later version may have made it.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) backups: Vec<Backup>,
    /// The ids of incomplete snapshots, and of second copies of a backup.
    pub(super) garbage: Vec<String>,
}

pub(super) fn point_tag(point: RecoveryPointId) -> String {
    format!("point={point}")
}

/// The arguments with which `restic backup` labels a backup. `json` is the serialised manifest.
pub(super) fn labels(manifest: &Manifest, point: RecoveryPointId, json: &[u8]) -> Vec<String> {
    let time: String = manifest
        .taken_at
        .to_string()
        .replace('T', " ")
        .chars()
        .take(19)
        .collect();
    vec![
        format!("--host={}", manifest.name),
        format!("--time={time}"),
        format!("--tag={TAG},server={},{}", manifest.id, point_tag(point)),
        format!(
            "--exclude={MANIFEST_PATTERN}{}",
            BASE64URL_NOPAD.encode(json)
        ),
    ]
}

impl Snapshot {
    fn tags(&self) -> impl Iterator<Item = &str> {
        self.tags.iter().flatten().map(String::as_str)
    }

    /// The id of the snapshot that this one marks as incomplete.
    fn voided_id(&self) -> Option<&str> {
        self.tags()
            .find_map(|tag| tag.strip_prefix(INCOMPLETE_TAG_PREFIX))
            .filter(|id| is_id(id))
    }

    fn manifest(&self) -> Option<Manifest> {
        let text = self
            .excludes
            .iter()
            .flatten()
            .find_map(|pattern| pattern.strip_prefix(MANIFEST_PATTERN))?;
        let json = BASE64URL_NOPAD
            .decode(text.as_bytes())
            .ok()
            .filter(|json| json.len() <= Manifest::MAX_BYTES)?;
        let manifest: Manifest = serde_json::from_slice(&json).ok()?;
        let tag = point_tag(manifest.point?);
        (manifest.format <= Manifest::FORMAT && self.tags().any(|other_tag| other_tag == tag))
            .then_some(manifest)
    }
}

/// Whether the text is a snapshot's id, or the eight digits to which restic shortens it.
pub(super) fn is_id(text: &str) -> bool {
    (8..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl Listing {
    pub(super) fn of(snapshots: &[Snapshot]) -> Self {
        let tagged = snapshots
            .iter()
            .filter(|snapshot| is_id(&snapshot.id) && snapshot.tags().any(|tag| tag == TAG));
        let voided: Vec<_> = tagged.clone().filter_map(Snapshot::voided_id).collect();
        let mut listing = Self::default();
        let mut seen = BTreeSet::new();
        for snapshot in tagged {
            let id = snapshot.id.clone();
            if voided.iter().any(|id_prefix| id.starts_with(id_prefix))
                || snapshot.voided_id().is_some()
            {
                listing.garbage.push(id);
            } else if let Some(manifest) = snapshot.manifest() {
                let bytes = snapshot
                    .summary
                    .as_ref()
                    .and_then(|summary| summary.total_bytes_processed);
                match seen.insert((manifest.id, manifest.point)) {
                    true => listing.backups.push(Backup {
                        id,
                        stored: StoredBackup { manifest, bytes },
                    }),
                    false => listing.garbage.push(id),
                }
            }
        }
        listing
    }
}
