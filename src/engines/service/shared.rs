//! Serves the requests about shared pools, and maintains the Ceph images that this host has
//! attached.

mod naming;
mod orphans;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use engine_protocol::{
    Attachment, EngineResponse, EpochToken, Manifest, RunConfig, SharedRequest, image_pool,
};
use log_format::event::{Problem, ServerOption};
use log_format::ids::{RecoveryPointId, ServerId};

use super::locks::LockKind;
use super::{Service, find_guest};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::process::wait_for;
use crate::records::held;
use crate::stores::{EndGuest, SharedPool, manifests, split_image_pool};
use crate::volume::UEFI_VARIABLES;
use crate::{files, records};

const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// How long a killed server may take to exit before its writes to a full Ceph are aborted.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Above this number, all waiting manifests are dropped. The host resends those that still exist.
const MAX_WAITING_MANIFESTS: usize = 16_384;

/// The manifests for images, by the names of their pools. An image may not be attached yet.
#[derive(Default)]
pub(super) struct WaitingManifests(Mutex<BTreeMap<(String, Option<RecoveryPointId>), Manifest>>);

impl WaitingManifests {
    pub(super) fn add(&self, pool: &str, manifest: &Manifest) {
        let mut waiting = held(&self.0);
        if waiting.len() >= MAX_WAITING_MANIFESTS {
            waiting.clear();
        }
        waiting.insert(
            (image_pool(pool, manifest.id), manifest.point),
            manifest.clone(),
        );
    }
}

impl Service {
    pub(super) fn execute_shared_request(
        &self,
        request: SharedRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        match request {
            SharedRequest::MakePool(name, access, key) => self
                .pools
                .make_shared(&name, &access, &key)
                .map(|()| EngineResponse::Capabilities(self.capabilities())),
            SharedRequest::Examine(pool) => self
                .pools
                .shared(&pool)?
                .configuration_advice()
                .map(EngineResponse::Advice),
            SharedRequest::Inherit(details) => self
                .clean_up_orphaned_image(&details, context)
                .map(|()| EngineResponse::Done),
            SharedRequest::Fence(epoch_token, pool) => {
                let _lock = self.lock(epoch_token, LockKind::Power, context)?;
                self.pools
                    .shared(&pool)?
                    .fence(epoch_token)
                    .map(EngineResponse::Fenced)
            }
            SharedRequest::Attach(details) => {
                let _lock = self.lock(details.epoch_token, LockKind::Power, context)?;
                self.attach(&details).map(|()| EngineResponse::Done)
            }
            SharedRequest::Detach(epoch_token, pool) => {
                let pool = self.pools.shared(&pool)?;
                self.kill_and_forget(epoch_token, context, |_| pool.detach(epoch_token.server))
                    .map(|()| EngineResponse::Done)
            }
        }
    }

    /// Attaches a server's Ceph image to this host. The caller holds the lock `Power`.
    fn attach(&self, attachment: &Attachment) -> Result<(), Problem> {
        let server = attachment.epoch_token.server;
        let pool = self.pools.shared(&attachment.pool)?;
        if !attachment.is_new {
            self.epochs.record_use(
                attachment.epoch_token,
                &image_pool(&attachment.pool, server),
            )?;
        }
        // A server that is new in the pool may run from another one.
        let running = if attachment.is_new {
            None
        } else {
            find_guest(&self.server_dirs.of(server))
        };
        let kill_guest = running.map(|guest| move || guest.kill());
        pool.attach(
            attachment,
            kill_guest
                .as_ref()
                .map(|kill_guest| kill_guest as EndGuest<'_>),
        )?;
        self.save_uefi_variables(&pool, server)
    }

    /// Claims and connects the image of a server that is to start, if it has one.
    pub(super) fn attach_for_start(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        let Some((pool, _)) = split_image_pool(&definition.pool) else {
            return Ok(());
        };
        let engine = definition.engine;
        let disk_bytes = ServerOption::disk_bytes(&definition.options).map_or(0, |bytes| *bytes);
        self.attach(&Attachment {
            epoch_token,
            pool: pool.to_owned(),
            engine,
            disk_bytes,
            is_new: false,
            is_restore_test: false,
        })
    }

    /// Calls `stop`, and unblocks the killed processes if they are stuck writing to a full Ceph.
    pub(super) fn stop_despite_full_ceph<T>(
        &self,
        server_dir: &ServerDir,
        grace: Duration,
        stop: impl FnOnce() -> T,
    ) -> T {
        let server = server_dir.server;
        std::thread::scope(|scope| {
            for (_, pool) in self
                .pools
                .all_shared()
                .into_iter()
                .filter(|(_, pool)| pool.is_mounted(server))
            {
                scope.spawn(move || {
                    wait_for(grace + EXIT_TIMEOUT, || find_guest(server_dir).is_none())
                        || pool.disconnect_if_full(server)
                });
            }
            stop()
        })
    }

    /// Writes a server's cached data to Ceph, since another host may start it without a wait.
    pub(super) fn flush_image(&self, server: ServerId) {
        for (_, pool) in self
            .pools
            .all_shared()
            .iter()
            .filter(|(_, pool)| pool.is_mounted(server))
        {
            pool.record_if_full();
            if let Err(problem) = pool
                .store(server)
                .and_then(|_| self.save_uefi_variables(pool, server))
                .and_then(|()| pool.flush(server))
            {
                tracing::warn!("vps" = %server, "a server's last writes may not be in Ceph: {problem}");
            }
        }
    }

    /// Saves a machine's UEFI variables into its volume. After a live move, the machine writes them
    /// outside its volume until it exits.
    fn save_uefi_variables(&self, pool: &SharedPool, server: ServerId) -> Result<(), Problem> {
        let folder = pool.arrival_folder(server);
        let has_ended = || find_guest(&self.server_dirs.of(server)).is_none();
        if !folder.exists() {
            return Ok(());
        }
        let has_ended = has_ended();
        let variables = files::read_or_empty(&folder.join(UEFI_VARIABLES))?;
        if let Some(file) = pool
            .store(server)?
            .volume(server)?
            .map(|volume| volume.join(UEFI_VARIABLES))
            && !variables.is_empty()
            && files::read_or_empty(&file)? != variables
        {
            records::write_bytes(&file, &variables)?;
        }
        if has_ended {
            files::remove(&folder)
        } else {
            Ok(())
        }
    }

    pub(super) fn drop_point(
        &self,
        server: ServerId,
        pool: &str,
        point: RecoveryPointId,
    ) -> Result<(), Problem> {
        let Ok(shared) = self.pools.shared(pool) else {
            return self.pools.get(pool)?.drop_snapshot(server, point);
        };
        shared.remove_if_empty(server, false)?;
        if shared.has_image(server) {
            shared.store(server)?.drop_snapshot(server, point)?;
        }
        shared.remove_if_empty(server, false)
    }

    /// Watches the images in a separate thread, since a call to Ceph may block indefinitely.
    pub(super) fn watch_images(self: &Arc<Self>) {
        loop {
            for (name, pool) in self.pools.all_shared() {
                for server in pool
                    .servers()
                    .into_iter()
                    .filter(|server| pool.is_mounted(*server))
                {
                    if let Err(problem) =
                        self.maintain_image(&image_pool(&name, server), &pool, server)
                    {
                        tracing::debug!("vps" = %server, "cannot look after an image: {problem}");
                    }
                }
            }
            std::thread::sleep(WATCH_INTERVAL);
        }
    }

    fn maintain_image(
        &self,
        name: &str,
        pool: &SharedPool,
        server: ServerId,
    ) -> Result<(), Problem> {
        let Some(lock) = self.locks.try_take(server, LockKind::Power) else {
            return Ok(());
        };
        pool.disconnect_if_dead(server, &|| {
            tracing::warn!("vps" = %server, "a server's image takes no more writes: it was fenced, or its client has failed");
            match find_guest(&self.server_dirs.of(server)) {
            Some(guest) if self.epochs.pool_of(server).as_deref() == Some(name) => guest.kill(),
            _ => Ok(()),
            }
        })?;
        if !pool.is_mounted(server) {
            return Ok(());
        }
        self.save_uefi_variables(pool, server)?;
        drop(lock);
        let home = pool.store(server)?.home();
        let due = Vec::from_iter(
            held(&self.manifests.0).extract_if(.., |(manifest_pool, _), _| manifest_pool == name),
        );
        due.iter()
            .try_for_each(|(_, manifest)| manifests::write_synced(&home, manifest))
    }
}
