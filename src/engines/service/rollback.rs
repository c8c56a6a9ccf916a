//! Replaces a server's volume by a copy of one of its snapshots, or by a backup.
//!
//! The old volume is wiped, the new epoch is recorded, and then the new volume is made. So a volume
//! whose recorded epoch is the request's own is always the new one, wherever a service was killed.

use std::path::{Path, PathBuf};

use engine_protocol::{Contents, EpochToken, GuestSetup};
use log_format::event::Problem;
use log_format::ids::RecoveryPointId;

use super::locks::LockKind;
use super::{Service, engine, find_guest, folder};
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::problem::{invalid, quoted};
use crate::stores::VolumeStore;

impl Service {
    pub(super) fn replace_volume(
        &self,
        epoch_token: EpochToken,
        pool: &str,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let check = || {
            self.check_point((server, point), pool, self.free_bytes(pool)?, context)?;
            let store = self.pools.get(pool)?;
            store.read_snapshot(server, point, &|folder| {
                let unusable = |problem| {
                    invalid(format!(
                        "the snapshot {point} holds no usable server: {problem}"
                    ))
                };
                engine(store.kind().engine())
                    .check_snapshot(folder)
                    .map_err(unusable)
            })
        };
        let copy =
            |store: &dyn VolumeStore, ()| store.draft(server, Some((server, point)), context);
        self.replace_volume_by(epoch_token, pool, point, check, copy, context)
    }

    /// Replaces a volume with the data of `point`. `check` runs while the old volume still exists.
    /// `draft` receives the result of `check`, and returns the folder with the new data.
    pub(super) fn replace_volume_by<T>(
        &self,
        epoch_token: EpochToken,
        pool: &str,
        point: RecoveryPointId,
        check: impl FnOnce() -> Result<T, Problem>,
        draft: impl FnOnce(&dyn VolumeStore, T) -> Result<PathBuf, Problem>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let store = self.pools.get(pool)?;
        let _volume_lock = self.lock(epoch_token, LockKind::Volume, context)?;
        let _power_lock = self.lock(epoch_token, LockKind::Power, context)?;
        // Fail if the pool cannot be read, since it would then seem to have no volume.
        self.free_bytes(pool)?;
        if let Some((_, folder)) = self.find_volume(server)? {
            let is_in_pool = store.volume(server)?.is_some();
            match self
                .epochs
                .admit(epoch_token)?
                .volume
                .filter(|(recorded, _)| is_in_pool && recorded == pool)
            {
                Some((_, epoch)) if epoch == epoch_token.epoch => return Ok(()),
                Some(_) => {}
                None => {
                    return Err(invalid(format!(
                        "{server} has a volume that this host has not made or started in the pool {}; \
                         remove {} if it is not needed",
                        quoted(pool),
                        folder.display()
                    )));
                }
            }
        }
        if find_guest(&self.server_dirs.of(server)).is_some() {
            return Err(invalid(format!(
                "{server} runs, so its volume cannot be replaced; stop it first"
            )));
        }
        let checked = check()?;
        context.check_cancelled()?;
        self.epochs.admit(epoch_token)?;
        store.wipe(server)?;
        self.epochs.record_volume(epoch_token, Some(pool))?;
        self.meters.forget(server);
        let result = draft(store.as_ref(), checked).and_then(|folder| {
            self.finish_replacement(epoch_token, store.as_ref(), point, &folder, context)
        });
        result.inspect_err(|_| {
            if let Err(problem) = store.wipe(server) {
                tracing::warn!("vps" = %server, "cannot remove a draft: {problem}");
            }
            // Wait for space: the old data is restored next, and a failed download may have filled
            // the pool.
            store.await_freed_space(context);
        })
    }

    fn finish_replacement(
        &self,
        epoch_token: EpochToken,
        store: &dyn VolumeStore,
        point: RecoveryPointId,
        draft: &Path,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let source = VolumeSource {
            contents: &Contents::Point {
                of: epoch_token.server,
                point,
            },
            password: None,
            setup: &GuestSetup::default(),
            reader: self.user,
            cache: &self.server_dirs.directory.join(folder::CACHE),
        };
        engine(store.kind().engine()).fill(draft, &source, context)?;
        self.epochs.admit(epoch_token)?;
        store.finish(epoch_token.server).map(drop)
    }
}
