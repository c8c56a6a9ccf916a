//! Exports a snapshot, or a volume through a temporary snapshot.

use std::path::Path;

use engine_protocol::Manifest;
use log_format::event::{Problem, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};

use super::leftovers::{Leftover, LeftoverGuard};
use crate::context::CallContext;
use crate::problem::{failed, invalid, quoted};
use crate::service::locks::LockKind;
use crate::service::session::Session;
use crate::service::{Service, engine};
use crate::stores::{flatten, layers};

/// The id prefix of an export's temporary snapshot, which keeps a cluster from adopting it.
const TEMPORARY_PREFIX: [u8; 8] = *b"exported";

pub(super) fn is_temporary(point: RecoveryPointId) -> bool {
    point.get().starts_with(&TEMPORARY_PREFIX)
}

impl Service {
    pub(super) fn export(
        &self,
        pool: &str,
        manifest: &Manifest,
        session: &Session,
    ) -> Result<(), Problem> {
        if self.pools.get(pool)?.kind().engine() != manifest.engine {
            return Err(invalid(format!(
                "the pool {} keeps volumes of the other engine",
                quoted(pool)
            )));
        }
        if let Some(point) = manifest.point {
            return self.send_snapshot(pool, point, manifest, session);
        }
        let (point, _removal) = self.temporary_point(pool, manifest.id)?;
        session.cancel_on_disconnect(|context| {
            self.take_temporary_snapshot(pool, manifest.id, point, context)
        })?;
        self.send_snapshot(pool, point, manifest, session)
    }

    /// Calls `read` with a copy of a container's current files. The container keeps running.
    pub(in crate::service) fn with_copy_of_volume<T>(
        &self,
        server: ServerId,
        context: &CallContext,
        read: impl FnOnce(&Path) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let (pool, _) = self.container_volume(server)?;
        let (point, _removal) = self.temporary_point(&pool, server)?;
        self.take_temporary_snapshot(&pool, server, point, context)?;
        read(self.open_snapshot(&pool, (server, point), context)?.path())
    }

    /// The id for a temporary snapshot, and a guard that removes that snapshot.
    fn temporary_point(
        &self,
        pool: &str,
        server: ServerId,
    ) -> Result<(RecoveryPointId, LeftoverGuard<'_>), Problem> {
        let mut id = [TEMPORARY_PREFIX; 2];
        getrandom::fill(&mut id[1])
            .map_err(|error| failed(format!("cannot make a random id: {error}")))?;
        let point = RecoveryPointId::new(id.as_flattened().try_into().unwrap_or_default());
        Ok((
            point,
            self.record_leftover(Leftover {
                pool: pool.to_owned(),
                server,
                point: Some(point),
            })?,
        ))
    }

    /// Takes a snapshot with the same hook and pause as any other. It only reads the volume, so it
    /// needs no epoch token.
    fn take_temporary_snapshot(
        &self,
        pool: &str,
        server: ServerId,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let store = self.pools.get(pool)?;
        let server_dir = self.server_dirs.of(server);
        let _lock = self.locks.take(server, LockKind::Volume, context)?;
        self.finish_interrupted_work(&server_dir);
        let take =
            || engine(store.kind().engine()).snapshot(&server_dir, store.as_ref(), point, context);
        self.with_snapshot_hook(&server_dir, context, take)
    }

    fn send_snapshot(
        &self,
        pool: &str,
        point: RecoveryPointId,
        manifest: &Manifest,
        session: &Session,
    ) -> Result<(), Problem> {
        let store = self.pools.get(pool)?;
        let server = manifest.id;
        match store.kind() {
            StoreKind::Qcow2 => store.read_snapshot(server, point, &|folder| {
                if !layers::is_layered(folder) {
                    return self.send_archive(folder, manifest, session);
                }
                let copy = session.cancel_on_disconnect(|context| {
                    let copy = self
                        .temporary_draft(pool, None, |store, id| store.draft(id, None, context))?;
                    flatten(folder, copy.path(), context).map(|()| copy)
                })?;
                self.send_archive(copy.path(), manifest, session)
            }),
            // The draft shares the snapshot's data, and stays intact if the snapshot is deleted.
            StoreKind::Btrfs | StoreKind::Zfs | StoreKind::Rbd => {
                let copy = session.cancel_on_disconnect(|context| {
                    self.open_snapshot(pool, (server, point), context)
                })?;
                self.send_archive(copy.path(), manifest, session)
            }
        }
    }
}
