//! Cleans up a Ceph image whose host was removed. Its server may be running here from another pool.

use engine_protocol::OrphanedImage;
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{RecoveryPointId, ServerId};

use crate::context::CallContext;
use crate::files;
use crate::problem::{failed, missing};
use crate::service::locks::LockKind;
use crate::service::{Service, engine};
use crate::stores::{VolumeStore, manifests};

impl Service {
    pub(super) fn clean_up_orphaned_image(
        &self,
        orphan: &OrphanedImage,
        context: &CallContext,
    ) -> Result<(), Problem> {
        match self.clear_image(orphan, context) {
            Ok(false) if orphan.keep_as.is_some() => Err(missing("the image has no volume")),
            // Do not pass on `Missing`, which would tell the host that there was nothing to keep.
            Err(problem) if problem.code == ProblemCode::Missing => Err(failed(problem)),
            result => result.map(drop),
        }
    }

    /// Cleans up the image, and returns whether it has the wanted snapshot.
    fn clear_image(&self, orphan: &OrphanedImage, context: &CallContext) -> Result<bool, Problem> {
        // Leave the server's own locks free, so that a stalled Ceph blocks none of its copies.
        let server = orphan.epoch_token.server;
        let pool = self.pools.shared(&orphan.pool)?;
        let other_id = ServerId::new(server.get().map(|byte| !byte));
        let _lock = self.locks.take(other_id, LockKind::Volume, context)?;
        let Some(store) = pool.take_over_orphan(orphan)? else {
            return Ok(false);
        };
        if let Some((point, _)) = orphan.keep_as.zip(store.volume(server)?) {
            self.snapshot_unused(store.as_ref(), server, point, other_id, context)?;
        }
        store
            .wipe(server)
            .inspect(|()| manifests::remove(&store.home(), server, None))?;
        let is_kept = store
            .snapshots(server)?
            .iter()
            .any(|snapshot| Some(snapshot.point) == orphan.keep_as);
        drop(store);
        pool.remove_if_empty(server, true).map(|()| is_kept)
    }

    /// Takes a snapshot of an image that is not in use. The engine is given the folder of another
    /// id, so that it finds no running guest.
    fn snapshot_unused(
        &self,
        store: &dyn VolumeStore,
        server: ServerId,
        point: RecoveryPointId,
        other_id: ServerId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let mut server_dir = self.server_dirs.of(other_id);
        server_dir.server = server;
        let result = engine(store.kind().engine()).snapshot(&server_dir, store, point, context);
        result.and(files::remove(&server_dir.folder))
    }
}
