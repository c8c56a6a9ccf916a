//! The sessions `Download` and `Upload`: files and folders of a container, in both directions.
//!
//! ```text
//! download   look up ─> send
//! upload     check ─> receive into a temporary folder ─> plan ─> stage ─> rename
//!                     of the pool                        └─ with the volume's lock ─┘
//! ```
//! So a slow client holds no lock, and a snapshot has all of an upload or none of it.

mod download;
mod install;
mod plan;
mod spool;

use std::io;
use std::path::{Path, PathBuf};

use engine_protocol::session::{GuestPath, Replaced};
use log_format::event::{EngineKind, Problem};
use log_format::ids::{RecoveryPointId, ServerId};
use rustix::io::Errno;

pub(super) use self::install::has_staged_files;
use self::plan::Plan;
use self::spool::Spool;
use super::Service;
use super::locks::LockKind;
use super::session::Session;
use super::test_boot::is_test_boot;
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::lxc::attach::RunningContainer;
use crate::problem::{failed, invalid, missing, quoted};
use crate::volume::files::GuestFiles;

/// The maximum size of a path, as in Linux.
const MAX_PATH_BYTES: usize = 4_095;
/// The maximum number of levels of folders in a copy.
const MAX_DEPTH: usize = 100;
const MACHINES_NOT_SUPPORTED: &str = "single files cannot be read from a snapshot or backup of a virtual \
    machine; restore it as another server, and copy them from there";

impl Service {
    pub(super) fn download(
        &self,
        file: &GuestPath,
        from: Option<(String, RecoveryPointId)>,
        session: &Session,
    ) -> Result<(), Problem> {
        let path = checked_path(&file.path)?;
        if let Some((pool, point)) = from {
            if self.pools.get(&pool)?.kind().engine() != EngineKind::Lxc {
                return Err(invalid(MACHINES_NOT_SUPPORTED));
            }
            let snapshot = session.cancel_on_disconnect(|context| {
                self.open_snapshot(&pool, (file.server, point), context)
            })?;
            return download::send(&GuestFiles::of_volume(snapshot.path())?, file, session);
        }
        if self.is_machine(file.server)? {
            return super::agent::files::download(&self.machine_dir(file.server)?, file, session);
        }
        let server_dir = self.server_dirs.of(file.server);
        let files = self.guest_files(&server_dir)?;
        download::send(&files, file, session)?;
        // A wipe or a rollback during a download removes files, which leaves the download
        // incomplete.
        let identity_of_root = |files: &GuestFiles| {
            files
                .find(Path::new("/"))
                .ok()
                .map(|identity_of_root| identity_of_root.device_and_inode())
        };
        if self
            .guest_files(&server_dir)
            .is_ok_and(|current_files| identity_of_root(&current_files) == identity_of_root(&files))
        {
            return Ok(());
        }
        Err(failed(format!(
            "the server changed while {} was copied; try again",
            quoted(path.display())
        )))
    }

    /// Sends a file or a folder of a backup. `fetch` restores the path into an empty draft.
    pub(super) fn download_fetched(
        &self,
        pool: &str,
        file: &GuestPath,
        session: &Session,
        fetch: impl FnOnce(&Path, &Path, &CallContext) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let path = checked_path(&file.path)?;
        if self.pools.get(pool)?.kind().engine() != EngineKind::Lxc {
            return Err(invalid(MACHINES_NOT_SUPPORTED));
        }
        let draft = session.cancel_on_disconnect(|context| {
            let draft =
                self.temporary_draft(pool, None, |store, id| store.draft(id, None, context))?;
            fetch(draft.path(), path, context).map(|()| draft)
        })?;
        download::send(&GuestFiles::of_volume(draft.path())?, file, session)
    }

    /// Receives an upload, and returns what it has replaced. Returns `None` for a virtual machine,
    /// where the guest's own programs install the files.
    pub(super) fn upload(
        &self,
        file: &GuestPath,
        session: &Session,
    ) -> Result<Option<Replaced>, Problem> {
        checked_path(&file.path)?;
        if self.is_machine(file.server)? {
            return super::agent::files::upload(&self.machine_dir(file.server)?, file, session)
                .map(|()| None);
        }
        let server_dir = self.server_dirs.of(file.server);
        let (pool, _) = self.container_volume(file.server)?;
        let epoch = self.epochs.epoch(file.server)?;
        plan::check_target(&self.guest_files(&server_dir)?, file)?;
        session.cancel_on_disconnect(|context| {
            let folder =
                self.temporary_draft(&pool, None, |store, id| store.draft(id, None, context))?;
            let headroom = self.headroom(file.server, &pool).unwrap_or(u64::MAX);
            session.accept()?;
            let spool = Spool::receive(folder.path(), file, session.input(), headroom)?;
            let _lock = self.locks.take(file.server, LockKind::Volume, context)?;
            self.finish_interrupted_work(&server_dir);
            // The server may have been started, stopped or wiped meanwhile.
            let files = self.guest_files(&server_dir)?;
            // A move or a rollback stops the server in a new epoch. It may have taken its last
            // snapshot already, and would then remove the upload with this volume.
            if self.epochs.epoch(file.server)? != epoch {
                return Err(failed(
                    "the server was moved or rolled back during the copy; try again",
                ));
            }
            let plan = Plan::new(&files, file, &spool)?;
            install::run(&server_dir, &files, &plan, context).map(|()| Some(plan.replaced()))
        })
    }

    /// The pool and the folder of a container's volume. Refuses a virtual machine.
    pub(super) fn container_volume(&self, server: ServerId) -> Result<(String, PathBuf), Problem> {
        match self.find_pool_and_volume(server)? {
            Some((pool, (store, folder))) if store.kind().engine() == EngineKind::Lxc => {
                Ok((pool, folder))
            }
            Some(_) => Err(invalid(MACHINES_NOT_SUPPORTED)),
            None => Err(missing(format!("{server} has no volume on this host"))),
        }
    }

    /// Removes what an interrupted upload has staged. The caller holds the lock of the volume.
    pub(super) fn remove_staged_files(&self, server_dir: &ServerDir) -> Result<(), Problem> {
        if has_staged_files(server_dir) {
            install::remove_staged(server_dir, &self.guest_files(server_dir)?)
        } else {
            Ok(())
        }
    }

    /// The files of a running container as it sees them, or else the files of its volume.
    fn guest_files(&self, server_dir: &ServerDir) -> Result<GuestFiles, Problem> {
        match RunningContainer::find(server_dir)? {
            Some(container) if !is_test_boot(server_dir) => container.files(),
            _ => GuestFiles::of_volume(&self.container_volume(server_dir.server)?.1),
        }
    }
}

fn checked_path(text: &str) -> Result<&Path, Problem> {
    if !text.starts_with('/') || text.contains('\0') || text.len() > MAX_PATH_BYTES {
        return Err(invalid(format!(
            "{} is not an absolute path, such as /etc/hosts",
            quoted(text)
        )));
    }
    Ok(Path::new(text))
}

/// A path in quotes. A guest chooses the names of its files, so control characters are escaped.
fn quoted_path(path: &Path) -> String {
    quoted(path.to_string_lossy().escape_debug())
}

/// Describes why a path in the container could not be looked up.
fn lookup_problem(path: &Path, error: io::Error) -> Problem {
    let path = quoted_path(path);
    match Errno::from_io_error(&error) {
        Some(Errno::NOENT) => missing(format!("the server has no file or folder {path}")),
        Some(Errno::NOTDIR) => invalid(format!("a part of {path} is a file, not a folder")),
        Some(Errno::LOOP | Errno::XDEV) => invalid(format!(
            "{path} leads through a loop of links, or through a link of /proc"
        )),
        Some(Errno::NAMETOOLONG) => invalid(format!("{path} is too long for a path")),
        _ => failed(format!("cannot look up {path}: {error}")),
    }
}

fn special_file_problem(path: &Path) -> Problem {
    invalid(format!(
        "{} is a device, a pipe, a socket or a part of a file system like /proc; only files and folders are copied",
        quoted_path(path)
    ))
}
