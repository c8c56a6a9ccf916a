//! Saves a server's files as a snapshot of restic.

use std::fs;
use std::os::unix::fs::lchown;
use std::path::Path;

use engine_protocol::Manifest;
use log_format::event::{Problem, ServerOption};
use log_format::ids::RecoveryPointId;
use serde::Deserialize;

use super::call::Call;
use super::failure::{Cause, Failure};
use super::snapshots::{self, INCOMPLETE_TAG_PREFIX, TAG};
use super::{Repository, holes};
use crate::engine::FIRST_ID;
use crate::problem::{IoContext, failed, invalid};
use crate::records;
use crate::volume::ROOTFS;

/// A line of `restic backup --json`: a status, or the summary.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Report {
    bytes_done: Option<u64>,
    total_bytes: Option<u64>,
    total_bytes_processed: u64,
    snapshot_id: Option<String>,
}

impl Repository<'_> {
    /// Stores a temporary copy of a volume as the backup that the manifest names, and modifies the
    /// copy's top folder on the way. Returns the total size of the files.
    ///
    /// A repeated call makes a second snapshot, which the next cleanup removes. Checking for the
    /// first one would cost every backup half a second.
    pub(crate) fn back_up(
        &self,
        copy: &Path,
        manifest: &Manifest,
        limit_mbps: Option<u32>,
    ) -> Result<u64, Problem> {
        let point = manifest
            .point
            .ok_or_else(|| invalid("the manifest of a backup must name its id"))?;
        let json = serde_json::to_vec(manifest).failed_to("write the manifest")?;
        if json.len() > Manifest::MAX_BYTES || manifest.name.contains(char::is_control) {
            return Err(invalid(
                "the manifest is larger than 64 KiB, or its server's name is not plain",
            ));
        }
        holes::check_read_size(
            copy,
            ServerOption::disk_bytes(&manifest.options).copied(),
            self.context,
        )?;
        add_manifest(copy, manifest)?;
        let mut call = Call {
            folder: Some(copy),
            ..Call::writing(&["backup", "--json", "."])
        };
        call.arguments
            .extend(snapshots::labels(manifest, point, &json));
        call.arguments.extend(
            limit_mbps
                .map(|mbps| format!("--limit-upload={}", u64::from(mbps) * 1_000_000 / 8 / 1_024)),
        );
        match self.save(&call, point) {
            // Retry and read every file again, which stores the data that the repository has lost.
            // restic 0.14 does not say in JSON why a file has failed.
            Err(Failure {
                cause: Cause::BadParent | Cause::Incomplete,
                ..
            }) => {
                call.arguments.push("--force".to_owned());
                Ok(self.save(&call, point)?)
            }
            result => Ok(result?),
        }
    }

    fn save(&self, call: &Call<'_>, point: RecoveryPointId) -> Result<u64, Failure> {
        let mut summary = Report::default();
        let result = self.run_when_unlocked(call, &mut |line| match serde_json::from_slice(line) {
            Ok(Report {
                bytes_done: Some(done),
                total_bytes,
                ..
            }) => self.context.report_progress(done, total_bytes),
            Ok(
                report @ Report {
                    snapshot_id: Some(_),
                    ..
                },
            ) => summary = report,
            Ok(_) | Err(_) => {}
        });
        match (
            result,
            summary.snapshot_id.filter(|id| snapshots::is_id(id)),
        ) {
            (Ok(()), Some(_)) => Ok(summary.total_bytes_processed),
            (Ok(()), None) => Err(failed("restic has not named the snapshot that it saved").into()),
            (Err(failure), Some(id)) => self.mark_incomplete(&id, point).and(Err(failure)),
            (Err(failure), None) => Err(failure),
        }
    }

    /// Makes sure that an incomplete snapshot never counts as a backup.
    fn mark_incomplete(&self, id: &str, point: RecoveryPointId) -> Result<(), Failure> {
        // Mark it as void by adding an empty snapshot. Removing it would need an exclusive lock and
        // the right to delete, and adding needs neither.
        let tags = format!(
            "--tag={TAG},{},{INCOMPLETE_TAG_PREFIX}{id}",
            snapshots::point_tag(point)
        );
        let call = Call::writing(&[
            "backup",
            "--force",
            "--host=palisade-incomplete",
            &tags,
            "/etc/passwd",
        ]);
        self.run_when_unlocked(&call, &mut |_| {})
    }
}

/// Adds the manifest, and gives the service's own files the owner that restic records as root.
fn add_manifest(copy: &Path, manifest: &Manifest) -> Result<(), Problem> {
    let steps = || {
        records::remove(&copy.join(Manifest::FILE))?;
        fs::write(
            copy.join(Manifest::FILE),
            serde_json::to_string_pretty(manifest)? + "\n",
        )?;
        for entry in fs::read_dir(copy)? {
            let entry = entry?;
            if entry.file_name() != ROOTFS {
                lchown(entry.path(), Some(FIRST_ID), Some(FIRST_ID))?;
            }
        }
        std::io::Result::Ok(())
    };
    steps().failed_to("add the manifest to the backup")
}
