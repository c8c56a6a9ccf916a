//! Serves the requests about manifests, archives and adopted pools.

mod export;
mod import;
mod leftovers;
mod passes;
mod stored_servers;

use std::collections::BTreeMap;
use std::path::Path;

use engine_protocol::{ArchiveRequest, ArchiveSession, EngineResponse, Manifest};
use log_format::event::{EngineKind, Problem};

use self::import::ArchiveContents;
pub(super) use self::import::Imports;
use super::Service;
use super::session::Session;
use crate::context::CallContext;
use crate::guest;
use crate::images::archive;
use crate::stores::manifests;

impl Service {
    pub(super) fn execute_archive_request(
        &self,
        request: ArchiveRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        match request {
            ArchiveRequest::Describe(manifests) => self
                .write_manifests(&manifests)
                .map(|()| EngineResponse::Done),
            ArchiveRequest::AdoptPool { name, path } => self
                .pools
                .adopt(&name, &path, context)
                .map(|()| EngineResponse::Capabilities(self.capabilities())),
            ArchiveRequest::StoredServers(pool) => self
                .stored_servers(&pool, context)
                .map(EngineResponse::StoredServers),
            ArchiveRequest::AwaitImport(epoch_token) => self
                .await_import(epoch_token, context)
                .map(|()| EngineResponse::Done),
        }
    }

    pub(super) fn serve_archive(
        &self,
        request: ArchiveSession,
        session: &Session,
    ) -> Result<(), Problem> {
        match request {
            ArchiveSession::Export(pool, manifest) => self.export(&pool, &manifest, session),
            ArchiveSession::Import(pool, epoch_token) => {
                self.import(&pool, None, epoch_token, ArchiveContents::Export, session)
            }
            ArchiveSession::ImportWithin(pool, epoch_token, bytes) => self.import(
                &pool,
                Some(bytes),
                epoch_token,
                ArchiveContents::Export,
                session,
            ),
            ArchiveSession::MoveIn(pool, epoch_token, bytes) => {
                self.import(&pool, bytes, epoch_token, ArchiveContents::Root, session)
            }
            ArchiveSession::List(server) => self.list_files(server, session),
            ArchiveSession::Pass {
                server,
                has_changes,
                disk_bytes,
            } => self.receive_pass(server, has_changes, disk_bytes, session),
        }
    }

    /// Accepts the session, and sends the archive of a folder in the layout of a volume or of a
    /// snapshot. A container's files may have the host's ids or the guest's. They must be a
    /// temporary copy, since the keys that Palisade has put there are replaced.
    pub(super) fn send_archive(
        &self,
        folder: &Path,
        manifest: &Manifest,
        session: &Session,
    ) -> Result<(), Problem> {
        if manifest.engine == EngineKind::Lxc {
            guest::strip_original_keys(folder)?;
        }
        session.accept()?;
        session.cancel_on_disconnect(|context| archive::write(folder, manifest, session, context))
    }

    /// Writes the manifests, and continues after a failure, so that a lost pool blocks no other.
    /// Returns the first problem.
    fn write_manifests(&self, entries: &[(String, Manifest)]) -> Result<(), Problem> {
        let mut stores = BTreeMap::new();
        let mut write = |(pool, manifest): &(String, Manifest)| {
            if self.pools.is_shared(pool) {
                self.manifests.add(pool, manifest);
                return Ok(());
            }
            let store = stores
                .entry(pool.clone())
                .or_insert_with(|| self.pools.get(pool))
                .clone()?;
            manifests::write(&store.home(), manifest)
        };
        let mut result = Ok(());
        for entry in entries {
            result = result.and(write(entry));
        }
        result
    }
}
