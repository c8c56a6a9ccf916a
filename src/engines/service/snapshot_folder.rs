//! Makes a snapshot readable as a folder.
//!
//! Not every store can mount a snapshot, but every store can make a draft volume from one. So the
//! folder is a draft under a random server id. The id is recorded before the draft is made, so that
//! the next service can wipe the drafts of a killed one.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::Service;
use crate::context::CallContext;
use crate::problem::{IoContext, failed};
use crate::records;
use crate::stores::{PointKey, VolumeStore};

/// The subfolder of the service's folder with one file `ID.json` for each temporary draft. The file
/// holds the name of the draft's pool.
const RECORDS_FOLDER: &str = "temporary-drafts";

/// A temporary copy of a snapshot. Dropping this value wipes the copy.
pub(crate) struct SnapshotFolder {
    store: Arc<dyn VolumeStore>,
    draft_id: ServerId,
    record: PathBuf,
    path: PathBuf,
}

impl Service {
    /// Makes a temporary copy of a snapshot in this pool. The snapshot's server need not exist.
    pub(super) fn open_snapshot(
        &self,
        pool: &str,
        snapshot: PointKey,
        context: &CallContext,
    ) -> Result<SnapshotFolder, Problem> {
        // Use `draft_from_image`, which shares the snapshot's blocks. `draft` would copy them on
        // ZFS.
        self.temporary_draft(pool, None, |store, id| {
            store.draft_from_image(id, snapshot, context)
        })
    }

    /// Calls `make` to make a draft with this id, or with a random one. The draft is wiped when the
    /// result is dropped, even if it was finished as a volume.
    pub(super) fn temporary_draft(
        &self,
        pool: &str,
        id: Option<ServerId>,
        make: impl FnOnce(&dyn VolumeStore, ServerId) -> Result<PathBuf, Problem>,
    ) -> Result<SnapshotFolder, Problem> {
        let store = self.pools.get(pool)?;
        let mut random = [0; 16];
        getrandom::fill(&mut random)
            .map_err(|error| failed(format!("cannot make a random id: {error}")))?;
        let draft_id = id.unwrap_or(ServerId::new(random));
        let folder = self.server_dirs.directory.join(RECORDS_FOLDER);
        let record = folder.join(format!("{draft_id}.json"));
        fs::create_dir_all(&folder)
            .failed_to("make the folder for the records of temporary drafts")?;
        records::write(&record, &pool)?;
        // The guard exists before the draft, so that a half-made draft is wiped too.
        let mut copy = SnapshotFolder {
            store,
            draft_id,
            record,
            path: PathBuf::new(),
        };
        copy.path = make(copy.store.as_ref(), draft_id)?;
        Ok(copy)
    }

    /// Wipes the temporary drafts that a killed service left. Call it before any request is served.
    pub(super) fn wipe_temporary_drafts(&self) {
        for entry in fs::read_dir(self.server_dirs.directory.join(RECORDS_FOLDER))
            .into_iter()
            .flatten()
            .flatten()
        {
            let record = entry.path();
            let draft_id = entry
                .file_name()
                .to_str()
                .and_then(|name| ServerId::parse(name.strip_suffix(".json")?));
            let Some(draft_id) = draft_id else {
                // The service was killed while it wrote this record, so no draft exists.
                let _ = fs::remove_file(&record);
                continue;
            };
            let pool = records::read::<String>(&record).map(Option::unwrap_or_default);
            match pool.and_then(|pool| self.pools.get(&pool)) {
                Ok(store) => wipe_draft(store.as_ref(), draft_id, &record),
                Err(problem) => {
                    tracing::warn!("cannot wipe a temporary copy of a snapshot: {problem}")
                }
            }
        }
    }
}

impl SnapshotFolder {
    /// The top folder of the snapshot's volume. Its contents are untrusted: follow no link there.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SnapshotFolder {
    fn drop(&mut self) {
        wipe_draft(self.store.as_ref(), self.draft_id, &self.record);
    }
}

/// Wipes a draft, and then removes its record. After a failure the next service tries again.
fn wipe_draft(store: &dyn VolumeStore, draft_id: ServerId, record: &Path) {
    if let Err(problem) = store
        .wipe(draft_id)
        .and_then(|()| records::remove(record).failed_to("remove a record"))
    {
        tracing::warn!("cannot wipe a temporary copy of a snapshot: {problem}");
    }
}
