//! Lists the servers' data in a pool, including data that the cluster does not know.

use std::path::Path;

use engine_protocol::{StoredCopy, StoredServer};
use log_format::event::{EngineKind, Problem};
use log_format::ids::{Epoch, ServerId};

use super::export::is_temporary;
use crate::context::CallContext;
use crate::files::modified_at;
use crate::guest::HOST_NAME_FILE;
use crate::problem::invalid;
use crate::service::Service;
use crate::stores::{SharedPool, VolumeStore, manifests, split_image_pool};
use crate::volume::ROOTFS;
use crate::volume::root::Root;

/// The maximum number of volumes and snapshots in one answer.
const MAX_COPIES: usize = 65_536;
const MAX_HOST_NAME_CHARACTERS: usize = 64;
/// The maximum number of images in Ceph that are read at once.
const MAX_READERS: usize = 16;

impl Service {
    pub(super) fn stored_servers(
        &self,
        pool: &str,
        context: &CallContext,
    ) -> Result<Vec<StoredServer>, Problem> {
        if let Some((shared, server)) = split_image_pool(pool) {
            return self
                .stored_server_in_image(&*self.pools.shared(shared)?, server)
                .map(Vec::from_iter);
        }
        if let Ok(shared) = self.pools.shared(pool) {
            return self.stored_servers_in_ceph(&shared, context);
        }
        let store = self.pools.get(pool)?;
        let mut stored_servers = Vec::new();
        let mut count = 0;
        for server in store.servers()? {
            context.check_cancelled()?;
            let stored_server = self.stored_server(store.as_ref(), server)?;
            count += stored_server.copies.len();
            if count > MAX_COPIES {
                return Err(invalid(format!(
                    "the pool has more than {MAX_COPIES} volumes and snapshots"
                )));
            }
            if !stored_server.copies.is_empty() {
                stored_servers.push(stored_server);
            }
        }
        Ok(stored_servers)
    }

    /// Lists the servers in a Ceph pool. An unreadable image, such as a half-made one, does not
    /// hide the others.
    fn stored_servers_in_ceph(
        &self,
        pool: &SharedPool,
        context: &CallContext,
    ) -> Result<Vec<StoredServer>, Problem> {
        let server_ids = pool.foreign_servers()?;
        let read = |server: &ServerId| {
            let warn = |problem: &Problem| tracing::warn!("vps" = %server, "cannot read an image: {problem}");
            context
                .check_cancelled()
                .and_then(|()| self.stored_server_in_image(pool, *server))
                .inspect_err(warn)
                .ok()?
        };
        let stored_servers = std::thread::scope(|scope| {
            let parts = server_ids.chunks(server_ids.len().div_ceil(MAX_READERS).max(1));
            let readers =
                parts.map(|part| scope.spawn(|| Vec::from_iter(part.iter().filter_map(read))));
            Vec::from_iter(readers)
                .into_iter()
                .flat_map(|handle| handle.join().unwrap_or_default())
                .collect()
        });
        context.check_cancelled().map(|()| stored_servers)
    }

    /// Describes a server's Ceph image. An image without a volume is left out, since the snapshots
    /// in an image belong wherever its server is.
    fn stored_server_in_image(
        &self,
        pool: &SharedPool,
        server: ServerId,
    ) -> Result<Option<StoredServer>, Problem> {
        let found = pool.read_unused(server, |store, claimed_epoch| {
            self.stored_server(store, server)
                .map(|stored_server| StoredServer {
                    epoch: stored_server.epoch.max(claimed_epoch.next()),
                    ..stored_server
                })
        })?;
        Ok(found
            .filter(|stored_server| stored_server.copies.iter().any(|copy| copy.point.is_none())))
    }

    fn stored_server(
        &self,
        store: &dyn VolumeStore,
        server: ServerId,
    ) -> Result<StoredServer, Problem> {
        let home = store.home();
        let engine = store.kind().engine();
        let mut copies = Vec::new();
        // The snapshot of an image has the id of its volume.
        let points = store
            .snapshots(server)?
            .into_iter()
            .map(|snapshot| snapshot.point);
        for point in points.filter(|point| !is_temporary(*point) && point.get() != server.get()) {
            let manifest = manifests::read(&home, server, Some(point));
            let made_at = manifest.as_ref().map_or_else(
                || store.made_at(server, point),
                |manifest| Ok(manifest.taken_at),
            )?;
            copies.push(StoredCopy {
                point: Some(point),
                made_at,
                manifest,
            });
        }
        let newest = copies.last().and_then(|copy| copy.point);
        let volume = store.volume(server)?;
        if let Some(folder) = &volume {
            copies.push(StoredCopy {
                point: None,
                made_at: modified_at(folder)?,
                manifest: manifests::read(&home, server, None),
            });
        }
        let name = std::cell::Cell::new(None);
        if engine == EngineKind::Lxc && copies.iter().all(|copy| copy.manifest.is_none()) {
            match (&volume, newest) {
                (Some(folder), _) => name.set(host_name(folder)),
                (None, Some(point)) => store.read_snapshot(server, point, &|folder| {
                    name.set(host_name(folder));
                    Ok(())
                })?,
                (None, None) => {}
            }
        }
        let epoch = Epoch::new(
            self.epochs
                .epoch(server)?
                .get()
                .saturating_add(self.epochs.is_wiped(server).into()),
        );
        Ok(StoredServer {
            server,
            engine,
            epoch,
            copies,
            host_name: name.into_inner(),
        })
    }
}

fn host_name(volume: &Path) -> Option<String> {
    let (text, _) = Root::open(&volume.join(ROOTFS))
        .ok()?
        .read_text(HOST_NAME_FILE)
        .ok()??;
    Some(
        text.lines()
            .next()?
            .chars()
            .take(MAX_HOST_NAME_CHARACTERS)
            .collect(),
    )
}
