//! Removes the temporary snapshot of an export and the draft of an import, also after a crash. Each
//! is recorded before it is made.

use std::fs;
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use log_format::ids::{RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::problem::IoContext;
use crate::records;
use crate::service::Service;

/// The subfolder of the service's folder with one record for each running export or import.
const RECORDS_FOLDER: &str = "archive-leftovers";

#[derive(Serialize, Deserialize)]
pub(super) struct Leftover {
    pub(super) pool: String,
    #[serde(rename = "vps")]
    pub(super) server: ServerId,
    /// The temporary snapshot; `None` means the server's draft, unless it has become its volume.
    pub(super) point: Option<RecoveryPointId>,
}

/// A guard that removes a leftover on drop.
pub(super) struct LeftoverGuard<'a> {
    service: &'a Service,
    record: PathBuf,
}

impl Service {
    pub(super) fn record_leftover(&self, leftover: Leftover) -> Result<LeftoverGuard<'_>, Problem> {
        let folder = self.server_dirs.directory.join(RECORDS_FOLDER);
        fs::create_dir_all(&folder).failed_to("make the folder for the records of archives")?;
        let record = folder.join(format!(
            "{}-{}.json",
            leftover.server,
            leftover.point.unwrap_or_default()
        ));
        records::write(&record, &leftover).map(|()| LeftoverGuard {
            service: self,
            record,
        })
    }

    /// Removes what a killed service has left. Call it before any request is served.
    pub(in crate::service) fn remove_archive_leftovers(&self) {
        for entry in fs::read_dir(self.server_dirs.directory.join(RECORDS_FOLDER))
            .into_iter()
            .flatten()
            .flatten()
        {
            drop(LeftoverGuard {
                service: self,
                record: entry.path(),
            });
        }
    }

    fn remove_leftover(&self, record: &Path) -> Result<(), Problem> {
        // If the service was killed while it wrote the record, nothing was made.
        if let Ok(Some(Leftover {
            pool,
            server,
            point,
        })) = records::read(record)
        {
            // Fail if the pool is no longer mounted, since the leftover would then seem to be gone.
            self.free_bytes(&pool)?;
            let store = self.pools.get(&pool)?;
            match point {
                Some(point) => store.remove_snapshot(server, point)?,
                None if store.volume(server)?.is_none() => store.wipe(server)?,
                None => {}
            }
        }
        records::remove(record).failed_to("remove a record")
    }
}

impl Drop for LeftoverGuard<'_> {
    fn drop(&mut self) {
        if let Err(problem) = self.service.remove_leftover(&self.record) {
            tracing::warn!(
                "cannot clean up after an export or import; the next service tries again: {problem}"
            );
        }
    }
}
