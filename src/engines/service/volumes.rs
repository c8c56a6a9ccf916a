//! Finds a server's volume, and removes it. During a move within the host a server has two.

use std::path::PathBuf;
use std::sync::Arc;

use engine_protocol::EpochToken;
use log_format::event::Problem;
use log_format::ids::ServerId;

use super::epochs::Record;
use super::locks::LockKind;
use super::{Service, clean_up, find_guest};
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::records;
use crate::stores::{VolumeStore, manifests, split_image_pool};

/// A pool's store, and the folder of a volume in it.
type Volume = (Arc<dyn VolumeStore>, PathBuf);

impl Service {
    pub(super) fn find_volume(&self, server: ServerId) -> Result<Option<Volume>, Problem> {
        Ok(self.find_pool_and_volume(server)?.map(|(_, volume)| volume))
    }

    /// Finds a server's volume, and returns it with the name of its pool. The volume that the
    /// server has last used is preferred.
    pub(super) fn find_pool_and_volume(
        &self,
        server: ServerId,
    ) -> Result<Option<(String, Volume)>, Problem> {
        let recorded = self
            .epochs
            .read_record(server)
            .pools()
            .into_iter()
            .map(|pool| (self.pools.get(&pool), pool));
        let recorded =
            recorded.filter(|(store, pool)| store.is_ok() || split_image_pool(pool).is_some());
        let others = std::iter::once_with(|| self.pools.usable())
            .flatten()
            .map(|(pool, store)| (Ok(store), pool));
        for (store, pool) in recorded.chain(others) {
            let store = store?;
            if let Some(folder) = store.volume(server)? {
                return Ok(Some((pool, (store, folder))));
            }
        }
        Ok(None)
    }

    /// The local pool that has a volume of a server, whichever system has made it.
    pub(super) fn local_pool_with(&self, server: ServerId) -> Option<String> {
        let has_volume = |(_, store): &(String, Arc<dyn VolumeStore>)| {
            matches!(store.volume(server), Ok(Some(_)))
        };
        self.pools
            .usable()
            .into_iter()
            .find(has_volume)
            .map(|(pool, _)| pool)
    }

    /// Records a volume that came with an adopted pool, once the cluster has assigned it to this
    /// host.
    pub(super) fn record_found_volume(&self, epoch_token: EpochToken) -> Result<(), Problem> {
        let found = self
            .epochs
            .pool_of(epoch_token.server)
            .is_none()
            .then(|| self.local_pool_with(epoch_token.server));
        found
            .flatten()
            .map_or(Ok(()), |pool| self.epochs.record_found(epoch_token, pool))
    }

    pub(super) fn wipe(
        &self,
        epoch_token: EpochToken,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        self.kill_and_forget(epoch_token, context, |record| {
            // Remove only the volume that this service has made or started: a pool from another
            // host may hold another volume of the same server.
            record.pools().iter().try_for_each(|pool| self.wipe_in(pool, server))?;
            if let Ok(Some((_, folder))) = self.pools.find_volume(server) {
                tracing::warn!("vps" = %server, folder = %folder.display(), "left a volume that this host has not made");
            }
            self.pools.all_shared().iter().try_for_each(|(_, pool)| pool.remove_if_empty(server, true))
        })
    }

    fn wipe_in(&self, pool: &str, server: ServerId) -> Result<(), Problem> {
        if let Some((shared, _)) = split_image_pool(pool) {
            let shared = self.pools.shared(shared)?;
            if shared
                .remove_if_empty(server, true)
                .map(|()| !shared.has_image(server))?
            {
                return Ok(());
            }
        }
        // Fail if the pool is unavailable, or the volume would stay in it unnoticed.
        self.free_bytes(pool)?;
        let store = self.pools.get(pool)?;
        store
            .wipe(server)
            .inspect(|()| manifests::remove(&store.home(), server, None))
    }

    /// Removes the volume that a move within this host has left. The server may have a later epoch.
    pub(super) fn drop_volume(
        &self,
        epoch_token: EpochToken,
        pool: &str,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let _lock = self
            .locks
            .take(epoch_token.server, LockKind::Volume, context)?;
        let pool_name = self.pools.local_pool_name(pool, server);
        let Some(record) = self.epochs.admit_drop(epoch_token)? else {
            return Ok(());
        };
        if record.pools().len() == 2 && record.pools().contains(&pool_name) {
            self.wipe_in(&pool_name, server)?;
        }
        self.pools
            .shared(pool)
            .map_or(Ok(()), |shared| shared.remove_if_empty(server, true))?;
        self.meters.forget(server);
        self.epochs.record_drop(epoch_token, &pool_name)
    }

    /// Kills a server and forgets it. The callback `dispose` disposes of its data.
    pub(super) fn kill_and_forget(
        &self,
        epoch_token: EpochToken,
        context: &CallContext,
        dispose: impl FnOnce(Record) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let server_dir = self.server_dirs.of(epoch_token.server);
        let kill = || {
            self.runs.expect_end(server);
            find_guest(&server_dir).map_or(Ok(()), |guest| guest.kill())
        };
        // Kill before locking, to end a stop or a test boot that holds the locks.
        self.epochs.admit_wipe(epoch_token).and_then(|_| kill())?;
        let _locks = (
            self.locks.take(server, LockKind::Volume, context)?,
            self.locks.take(server, LockKind::Power, context)?,
        );
        let record = self.epochs.admit_wipe(epoch_token)?;
        kill()?;
        self.runs.forget(&server_dir);
        clean_up(&server_dir);
        self.server_dirs.update_dhcp(&server_dir);
        records::remove(&server_dir.folder).failed_to("remove the server's definition")?;
        dispose(record)?;
        self.meters.forget(server);
        self.leases.forget_if_expired(server);
        // After a failure, the next renewal removes the deadline.
        let _ = self.deadlines.sync_kernel();
        self.epochs
            .record_volume(epoch_token, None)
            .and(self.leases.save())
    }
}
