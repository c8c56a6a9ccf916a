//! Serves the requests about restic repositories.

use std::net::Shutdown;

use engine_protocol::{
    Contents, EngineResponse, EpochToken, GuestSetup, RepositoryAccess, RepositoryRequest,
    RepositorySession,
};
use log_format::event::{EngineKind, Problem};
use log_format::ids::RecoveryPointId;

use super::images::Draft;
use super::session::Session;
use super::{Service, folder};
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::problem::{invalid, quoted};
use crate::restic::{Backup, Repository};
use crate::stores::VolumeStore;

impl Service {
    pub(super) fn execute_repository_request(
        &self,
        access: &RepositoryAccess,
        request: RepositoryRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let may_create = matches!(
            request,
            RepositoryRequest::Tidy {
                may_create: true,
                ..
            }
        );
        let pools = may_create.then(|| {
            self.pools
                .describe_all()
                .into_iter()
                .map(|pool| pool.location)
                .collect()
        });
        let repository = Repository::open(access, &self.server_dirs.directory, pools, context)?;
        match request {
            RepositoryRequest::Tidy {
                expired,
                may_create,
                maintenance,
            } => Ok(match repository.prune(&expired, may_create, maintenance)? {
                (backups, findings) if findings == Default::default() => {
                    EngineResponse::Backups(backups)
                }
                (backups, findings) => EngineResponse::Tidied(backups, findings),
            }),
            RepositoryRequest::Upload {
                pool,
                snapshot,
                manifest,
                limit_mbps,
            } => {
                let copy = self.open_snapshot(&pool, (manifest.id, snapshot), context)?;
                repository
                    .back_up(copy.path(), &manifest, limit_mbps)
                    .map(EngineResponse::Bytes)
            }
            RepositoryRequest::Restore {
                epoch_token,
                pool,
                point,
                has_new_owner,
            } => {
                let setup = GuestSetup {
                    has_new_owner,
                    ..GuestSetup::default()
                };
                self.restore(&repository, epoch_token, &pool, point, &setup, context)?;
                Ok(EngineResponse::Done)
            }
            RepositoryRequest::Find { pool, point, .. } => self
                .find_replacement_backup(&repository, point, &pool)
                .map(|_| EngineResponse::Done),
            RepositoryRequest::Replace {
                epoch_token,
                pool,
                point,
            } => {
                let find = || self.find_replacement_backup(&repository, point, &pool);
                let fetch = |store: &dyn VolumeStore, backup: Backup| {
                    let draft = store.draft(epoch_token.server, None, context)?;
                    repository.restore(&backup, &draft).map(|()| draft)
                };
                self.replace_volume_by(epoch_token, &pool, point, find, fetch, context)
                    .map(|()| EngineResponse::Done)
            }
        }
    }

    pub(super) fn serve_repository(
        &self,
        access: &RepositoryAccess,
        request: RepositorySession,
        session: &Session,
    ) -> Result<(), Problem> {
        let directory = &self.server_dirs.directory;
        match request {
            RepositorySession::Download(pool, file, point) => {
                self.download_fetched(&pool, &file, session, |draft, path, context| {
                    let repository = Repository::open(access, directory, None, context)?;
                    repository.restore_path(
                        &self.find_backup_for_pool(&repository, point, &pool)?,
                        draft,
                        path,
                    )
                })
            }
            RepositorySession::Export(pool, manifest) => {
                let point = manifest
                    .point
                    .ok_or_else(|| invalid("the manifest names no backup"))?;
                let draft = session.cancel_on_disconnect(|context| {
                    let repository = Repository::open(access, directory, None, context)?;
                    let backup = self.find_backup_for_pool(&repository, point, &pool)?;
                    let draft = self
                        .temporary_draft(&pool, None, |store, id| store.draft(id, None, context))?;
                    repository.restore(&backup, draft.path()).map(|()| draft)
                })?;
                self.send_archive(draft.path(), &manifest, session)
            }
            RepositorySession::StoreState | RepositorySession::AppendState => session
                .cancel_on_disconnect(|context| {
                    let repository = Repository::open(access, directory, None, context)?;
                    session.accept()?;
                    repository.store_state(
                        session.input(),
                        request == RepositorySession::AppendState,
                        || session.shut_down(Shutdown::Read),
                    )
                }),
        }
    }

    fn restore(
        &self,
        repository: &Repository<'_>,
        epoch_token: EpochToken,
        pool: &str,
        point: RecoveryPointId,
        setup: &GuestSetup,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let draft = || {
            let backup = self.find_backup_for_pool(repository, point, pool)?;
            let folder = self
                .pools
                .get(pool)?
                .draft(epoch_token.server, None, context)?;
            repository.restore(&backup, &folder).map(|()| Draft {
                folder,
                is_from_image: false,
            })
        };
        // The engine checks the restored files as it checks those of a snapshot from another host.
        let source = VolumeSource {
            contents: &Contents::Point {
                of: epoch_token.server,
                point,
            },
            password: None,
            setup,
            reader: self.user,
            cache: &self.server_dirs.directory.join(folder::CACHE),
        };
        self.make_volume(epoch_token, pool, &draft, &source, context)
    }

    /// Finds a backup that is to replace a volume. It needs space beside the snapshot of the old
    /// data.
    fn find_replacement_backup(
        &self,
        repository: &Repository<'_>,
        point: RecoveryPointId,
        pool: &str,
    ) -> Result<Backup, Problem> {
        let backup = self.find_backup_for_pool(repository, point, pool)?;
        // The size of a machine's backup may count the holes in its disk.
        let needed_bytes = match backup.stored.manifest.engine {
            EngineKind::Lxc => backup.stored.bytes.unwrap_or(0),
            EngineKind::Qemu => 0,
        };
        self.pools
            .get(pool)?
            .capacity()?
            .check_fits("the backup", needed_bytes)?;
        Ok(backup)
    }

    /// Finds a backup, and refuses it if this pool cannot hold its kind of server.
    fn find_backup_for_pool(
        &self,
        repository: &Repository<'_>,
        point: RecoveryPointId,
        pool: &str,
    ) -> Result<Backup, Problem> {
        let store = self.pools.get(pool)?;
        let backup = repository.find(point)?;
        let requirement = match backup.stored.manifest.engine {
            engine if engine == store.kind().engine() => return Ok(backup),
            EngineKind::Lxc => "a container, which needs a pool of btrfs or ZFS",
            EngineKind::Qemu => "a virtual machine, which needs a pool of qcow2",
        };
        Err(invalid(format!(
            "the backup does not suit the pool {}: it is of {requirement}",
            quoted(pool)
        )))
    }
}
