//! Each pool's cache of unpacked images and large templates.
//!
//! An entry is an image whose id comes from the fingerprint of its source. Its record is the empty
//! file `cache/unpacked/POOL/ID`, whose modification time is the entry's last use. The record is
//! written before the snapshot and removed after it. Only a recorded snapshot is ever evicted, and
//! an eviction affects no server.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{ImageId, ServerId};

use super::locks::LockKind;
use super::{Service, folder};
use crate::context::CallContext;
use crate::images::Base;
use crate::problem::IoContext;

/// The subfolder of the service's cache that has a folder of records for each pool.
const RECORDS_FOLDER: &str = "unpacked";
/// The maximum number of entries that a pool keeps.
const MAX_ENTRIES: usize = 8;
/// An entry that no new server has used for this long is evicted.
const MAX_IDLE_TIME: Duration = Duration::from_secs(14 * 24 * 3_600);
/// A sweep evicts all entries of a pool that has less than this percentage of its size free.
const LOW_SPACE_PERCENT: u64 = 10;

impl Service {
    /// Makes a server's draft as a snapshot of the cached image, and first unpacks that image if
    /// needed.
    pub(super) fn draft_from_cache(
        &self,
        server: ServerId,
        pool: &str,
        base: Base<'_>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let store = self.pools.get(pool)?;
        let image = ImageId::new(
            base.fingerprint
                .as_bytes()
                .first_chunk()
                .copied()
                .unwrap_or_default(),
        );
        let record = self.cache_records_folder(pool).join(image.to_string());
        let _lock = self
            .locks
            .take(image.snapshot().0, LockKind::Volume, context)?;
        match store.draft_from_image(server, image.snapshot(), context) {
            Err(problem) if problem.code == ProblemCode::Missing => {}
            Err(problem) => return Err(problem),
            Ok(draft) => {
                return record_use(&record)
                    .map(|_| draft)
                    .failed_to("record the use of an image");
            }
        }
        self.store_image(image, pool, context, |draft| {
            base.unpack(draft, context)?;
            record_use(&record)
                .and_then(|file| file.sync_all())
                .failed_to("record the use of an image")
        })?;
        self.evict_cached_images(pool, MAX_ENTRIES);
        store.draft_from_image(server, image.snapshot(), context)
    }

    /// Calls `create`. If the pool lacks space, empties the pool's cache and retries. After a
    /// failure, the space of the files that `create` has removed is free again.
    pub(super) fn retry_after_eviction<T>(
        &self,
        pool: &str,
        context: &CallContext,
        create: impl Fn() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let store = self.pools.get(pool)?;
        let lacks_space = |result: &Result<T, Problem>| {
            result
                .as_ref()
                .is_err_and(|problem| problem.code == ProblemCode::NoSpace)
        };
        let mut result = create();
        if lacks_space(&result) && self.evict_cached_images(pool, 0) {
            store.await_freed_space(context);
            result = create();
        }
        if lacks_space(&result) {
            store.await_freed_space(context);
        }
        result
    }

    /// Empties the pool's cache if files of this many bytes might not fit otherwise.
    pub(super) fn make_space_for(
        &self,
        pool: &str,
        bytes: u64,
        context: &CallContext,
    ) -> Result<(), Problem> {
        // Add 50% for partly filled blocks and for metadata.
        let needed = bytes.saturating_add(bytes / 2);
        let store = self.pools.get(pool)?;
        if store.capacity()?.spare_bytes() < needed && self.evict_cached_images(pool, 0) {
            store.await_freed_space(context);
        }
        Ok(())
    }

    /// Evicts the entries that have been idle for long, and all entries of a pool that is low on
    /// space.
    pub(super) fn sweep_image_caches(&self) {
        for space in self.pools.space() {
            let is_low = space.free_bytes < space.total_bytes / 100 * LOW_SPACE_PERCENT;
            self.evict_cached_images(&space.pool, if is_low { 0 } else { MAX_ENTRIES });
        }
    }

    /// Evicts idle entries, and all but the `keep_count` most recently used ones. An entry that is
    /// in use right now stays. Returns whether any entry was evicted.
    pub(super) fn evict_cached_images(&self, pool: &str, keep_count: usize) -> bool {
        let records = fs::read_dir(self.cache_records_folder(pool))
            .into_iter()
            .flatten()
            .flatten();
        let describe = |record: fs::DirEntry| {
            let idle_time = record
                .metadata()
                .ok()?
                .modified()
                .ok()?
                .elapsed()
                .unwrap_or_default();
            Some((idle_time, ImageId::parse(record.file_name().to_str()?)?))
        };
        let mut entries: Vec<_> = records.filter_map(describe).collect();
        entries.sort_unstable();
        let mut has_evicted = false;
        for (rank, (idle_time, image)) in entries.into_iter().enumerate() {
            if keep_count <= rank || idle_time > MAX_IDLE_TIME {
                has_evicted |= self.evict(pool, image).unwrap_or_else(|problem| {
                    tracing::warn!(%pool, "cannot evict an unpacked image: {problem}");
                    false
                });
            }
        }
        has_evicted
    }

    fn evict(&self, pool: &str, image: ImageId) -> Result<bool, Problem> {
        let (id, point) = image.snapshot();
        let Some(_lock) = self.locks.try_take(id, LockKind::Volume) else {
            return Ok(false);
        };
        // Fail if the pool is no longer mounted, since the snapshot would then seem to be gone.
        self.free_bytes(pool)?;
        self.pools.get(pool)?.remove_snapshot(id, point)?;
        fs::remove_file(self.cache_records_folder(pool).join(image.to_string()))
            .failed_to("remove a record")?;
        Ok(true)
    }

    fn cache_records_folder(&self, pool: &str) -> PathBuf {
        self.server_dirs
            .directory
            .join(folder::CACHE)
            .join(RECORDS_FOLDER)
            .join(pool)
    }
}

fn record_use(record: &Path) -> std::io::Result<File> {
    record.parent().map_or(Ok(()), fs::create_dir_all)?;
    let file = File::create(record)?;
    file.set_modified(SystemTime::now()).map(|()| file)
}
