//! Rewrites the name of a shared pool in a request to the name of the server's Ceph image, so that
//! the handlers see an ordinary pool.

use std::time::Duration;

use engine_protocol::session::SessionRequest;
use engine_protocol::{
    ArchiveSession, EngineRequest, MigrationSession, RepositoryRequest, RepositorySession,
};

use crate::process::wait_for;
use crate::service::Service;

/// How long an import waits for its image, since an archive arrives while its task still makes the
/// image.
const IMPORT_WAIT: Duration = Duration::from_secs(20);

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a shared pool refuses a request that is left out"
)]
impl Service {
    pub(in crate::service) fn rewrite_pool_name(&self, request: &mut EngineRequest) {
        use EngineRequest as Request;
        let (pool, server) = match request {
            Request::Points { server, pool } | Request::Measure { server, pool, .. } => {
                (pool, *server)
            }
            Request::CheckRequirements(needs) if needs.point.is_some() => {
                (&mut needs.definition.pool, needs.server)
            }
            Request::MakeVolume {
                epoch_token, pool, ..
            }
            | Request::ReplaceVolume {
                epoch_token, pool, ..
            }
            | Request::Repository(
                _,
                RepositoryRequest::Restore {
                    epoch_token, pool, ..
                }
                | RepositoryRequest::Replace {
                    epoch_token, pool, ..
                },
            ) => (pool, epoch_token.server),
            Request::Repository(_, RepositoryRequest::Find { server, pool, .. }) => (pool, *server),
            Request::Start(epoch_token, config)
            | Request::Reconfigure(epoch_token, config)
            | Request::TestBoot(epoch_token, config) => (&mut config.pool, epoch_token.server),
            Request::Repository(_, RepositoryRequest::Upload { pool, manifest, .. }) => {
                (pool, manifest.id)
            }
            _ => return,
        };
        *pool = self.pools.local_pool_name(pool, server);
    }

    pub(in crate::service) fn rewrite_pool_name_of_session(&self, request: &mut SessionRequest) {
        use SessionRequest::{Archive, Download, Migration, Repository};
        let Some(server) = request.server() else {
            return;
        };
        let pool = match request {
            Archive(
                ArchiveSession::Import(pool, _)
                | ArchiveSession::ImportWithin(pool, ..)
                | ArchiveSession::MoveIn(pool, ..),
            ) => {
                wait_for(IMPORT_WAIT, || {
                    self.pools
                        .shared(pool)
                        .ok()
                        .is_none_or(|shared| shared.has_image(server))
                });
                pool
            }
            Download(_, Some((pool, _))) | Archive(ArchiveSession::Export(pool, _)) => pool,
            // These sessions only need some temporary space.
            Repository(
                _,
                RepositorySession::Download(pool, ..) | RepositorySession::Export(pool, _),
            ) if self
                .pools
                .shared(pool)
                .is_ok_and(|shared| shared.has_image(server)) =>
            {
                pool
            }
            Migration(MigrationSession::Receive(_, definition)) => &mut definition.pool,
            _ => return,
        };
        *pool = self.pools.local_pool_name(pool, server);
    }
}
