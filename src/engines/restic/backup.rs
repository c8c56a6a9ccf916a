//! Saves a server's files as a snapshot of restic.

use std::fs;
use std::os::unix::fs::lchown;
use std::path::Path;
use std::sync::OnceLock;
use std::thread;

use engine_protocol::Manifest;
use log_format::event::Problem;
use log_format::ids::PointId;
use serde::Deserialize;

use super::Repository;
use super::call::Call;
use super::failure::{Cause, Failure};
use super::snapshots::{self, Backup, TAG, VOIDS};
use crate::engine::FIRST_ID;
use crate::lxc::ROOTFS;
use crate::problem::{IoContext, failed, invalid};
use crate::records;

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
    /// Stores a temporary copy of a volume as the backup that the manifest names, unless the
    /// repository has it. It changes the top folder of the copy. Returns the bytes of the files.
    pub(crate) fn back_up(
        &self,
        copy: &Path,
        manifest: &Manifest,
        limit_mbps: Option<u32>,
    ) -> Result<u64, Problem> {
        let point = manifest.point.ok_or_else(|| invalid("the manifest of a backup must name its id"))?;
        let json = serde_json::to_vec(manifest).doing("write the manifest")?;
        if json.len() > Manifest::MAX_BYTES || manifest.name.contains(char::is_control) {
            return Err(invalid("the manifest is larger than 64 KiB, or its server's name is not plain"));
        }
        prepare(copy, manifest)?;
        // Opening a repository keeps one core busy for half a second, so the search for the backup
        // runs beside it. If it loses the race, the next tidying removes the second copy.
        let earlier = OnceLock::new();
        let watch = |_| earlier.get().map_or(Ok(()), |_| Err(failed("the repository has the backup")));
        let mut call =
            Call { folder: Some(copy), watch: Some(&watch), ..Call::writing(&["backup", "--json", "."]) };
        call.arguments.extend(snapshots::labels(manifest, point, &json));
        call.arguments.extend(
            limit_mbps.map(|mbps| format!("--limit-upload={}", u64::from(mbps) * 1_000_000 / 8 / 1_024)),
        );
        let mut summary = Report::default();
        let saved = thread::scope(|scope| {
            let search =
                || self.lookup(point).ok().flatten().is_some_and(|backup| earlier.set(backup).is_ok());
            thread::Builder::new().spawn_scoped(scope, search).doing("start a thread")?;
            self.run_when_unlocked(&call, &mut |line| match serde_json::from_slice(line) {
                Ok(Report { bytes_done: Some(done), total_bytes, .. }) => {
                    self.context.report(done, total_bytes)
                }
                Ok(report @ Report { snapshot_id: Some(_), .. }) => summary = report,
                Ok(_) | Err(_) => {}
            })
        });
        let own = summary.snapshot_id.filter(|id| snapshots::is_id(id));
        let earlier = earlier.get().filter(|found| own.as_ref().is_none_or(|own| !found.id.starts_with(own)));
        match (saved, own, earlier) {
            (Ok(()), Some(_), _) => Ok(summary.total_bytes_processed),
            (Err(Failure { cause: Cause::Incomplete, problem }), Some(id), _) => {
                self.void(&id, point).and(Err(problem))
            }
            (_, None, Some(earlier)) => self.size_of(earlier),
            (Ok(()), None, None) => Err(failed("restic has not named the snapshot that it saved")),
            (Err(failure), ..) => Err(failure.problem),
        }
    }

    /// Makes sure that an incomplete snapshot never counts as a backup.
    fn void(&self, id: &str, point: PointId) -> Result<(), Problem> {
        if self.run(&Call::writing(&["forget", id]), &mut |_| {}).is_ok() {
            return Ok(());
        }
        // Removing needs the repository alone, but adding works beside other backups.
        let tags = format!("--tag={TAG},{},{VOIDS}{id}", snapshots::point_tag(point));
        let call = Call::writing(&["backup", "--host=palisade-incomplete", &tags, "/etc/passwd"]);
        Ok(self.run_when_unlocked(&call, &mut |_| {})?)
    }

    fn size_of(&self, backup: &Backup) -> Result<u64, Problem> {
        let mut bytes = backup.stored.bytes;
        if bytes.is_none() {
            self.run(&Call::reading(&["stats", "--json", &backup.id]), &mut |line| {
                let stats: serde_json::Value = serde_json::from_slice(line).unwrap_or_default();
                bytes = bytes.or_else(|| stats.get("total_size")?.as_u64());
            })?;
        }
        bytes.ok_or_else(|| failed("restic has not named the size of the backup"))
    }
}

/// Adds the manifest, and gives the service's own files the owner that restic records as root.
fn prepare(copy: &Path, manifest: &Manifest) -> Result<(), Problem> {
    let steps = || {
        records::remove(&copy.join(Manifest::FILE))?;
        fs::write(copy.join(Manifest::FILE), serde_json::to_string_pretty(manifest)? + "\n")?;
        for entry in fs::read_dir(copy)? {
            let entry = entry?;
            if entry.file_name() != ROOTFS {
                lchown(entry.path(), Some(FIRST_ID), Some(FIRST_ID))?;
            }
        }
        std::io::Result::Ok(())
    };
    steps().doing("add the manifest to the backup")
}
