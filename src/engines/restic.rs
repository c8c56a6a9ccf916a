//! Keeps backups in a restic repository, through the program `restic` from version 0.14 on.
//!
//! Neither the address nor the repository's contents are trusted. docs/internals/transfers.md gives
//! the reasons.

mod backup;
mod call;
mod check;
mod failure;
mod holes;
mod location;
mod locks;
mod restore;
mod sandbox;
mod snapshots;
mod state;
mod tidy;

use std::fs::{self, DirBuilder};
use std::net::ToSocketAddrs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use engine_protocol::RepositoryAccess;
use log_format::event::Problem;
use log_format::ids::RecoveryPointId;

use self::call::Call;
use self::failure::Failure;
use self::location::{Backend, Location};
use self::locks::Locks;
pub(crate) use self::snapshots::Backup;
use self::snapshots::Listing;
use crate::context::CallContext;
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::program;
use crate::stores::folder_flaw;

/// The subfolder of the service's folder that holds restic's own files.
const HOME_FOLDER: &str = "restic";
/// The subfolder for restic's cache of indexes and trees, which are encrypted.
const CACHE_FOLDER: &str = "cache";
const ROOT_FOLDER: &str = "root";
/// The entries that `restic init` creates in a folder, and those of a new file system.
const REPOSITORY_ENTRIES: [&str; 7] = [
    "config",
    "data",
    "index",
    "keys",
    "locks",
    "snapshots",
    "lost+found",
];

/// A repository with a validated address. It lives for one request.
pub(crate) struct Repository<'a> {
    location: Location,
    program: PathBuf,
    home: PathBuf,
    locks: Locks,
    context: &'a CallContext,
}

impl<'a> Repository<'a> {
    /// Validates the address, and checks that this host can use it. `service` is the engine
    /// service's folder. If `pools` gives the paths of the host's pools, a missing folder is
    /// created, unless it is inside one of them.
    pub(crate) fn open(
        access: &RepositoryAccess,
        service: &Path,
        pools: Option<Vec<String>>,
        context: &'a CallContext,
    ) -> Result<Self, Problem> {
        let location = Location::parse(access)?;
        let not_installed = |program, package| {
            missing(format!(
                "{program} is not installed; run `apt install {package}`"
            ))
        };
        let program = program::find("restic").ok_or_else(|| not_installed("restic", "restic"))?;
        match &location.backend {
            Backend::Folder(folder) => check_folder(folder, service, pools)?,
            Backend::Ssh(_) if !program::is_installed("ssh") => {
                return Err(not_installed("ssh", "openssh-client"));
            }
            Backend::Ssh(host) | Backend::Web(host) => check_host(host)?,
        }
        let home = service.join(HOME_FOLDER);
        for name in [CACHE_FOLDER, ROOT_FOLDER] {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(home.join(name))
                .failed_to("make restic's cache")?;
        }
        Ok(Self {
            locks: Locks::of(&location.display_address, &home)?,
            location,
            program,
            home,
            context,
        })
    }

    /// The backup with this id.
    pub(crate) fn find(&self, point: RecoveryPointId) -> Result<Backup, Problem> {
        self.list(&snapshots::point_tag(point))?
            .backups
            .into_iter()
            .next()
            .ok_or_else(|| {
                missing(format!(
                    "the repository {} has no backup {point}",
                    quoted(&self.location.display_address)
                ))
            })
    }

    /// restic's help for a command, which shows what this version can do.
    fn help(&self, command: &str) -> Result<String, Problem> {
        program::run(
            program::command(&self.program)
                .args(command.split(' '))
                .arg("--help"),
            self.context,
        )
    }

    fn list(&self, tag: &str) -> Result<Listing, Failure> {
        let mut listing = None;
        self.run(
            &Call::reading(&["snapshots", "--json", "--tag", tag]),
            &mut |line| {
                if let Ok(snapshots) = serde_json::from_slice::<Option<Vec<_>>>(line) {
                    listing = Some(Listing::of(&snapshots.unwrap_or_default()));
                }
            },
        )?;
        Ok(listing
            .ok_or_else(|| failed("restic has printed no list of snapshots that can be read"))?)
    }
}

/// Accepts a folder that only root can change, and that is empty or a repository.
fn check_folder(folder: &Path, service: &Path, pools: Option<Vec<String>>) -> Result<(), Problem> {
    let quoted_folder = quoted(folder.display());
    let may_create = pools.is_some();
    let reserved_paths = [
        pools.unwrap_or_default(),
        vec![service.display().to_string()],
    ]
    .concat();
    let refuse = |reason: &str| {
        invalid(format!(
            "{quoted_folder} {reason}; name an empty folder that only root can change, such as /srv/restic"
        ))
    };
    let flaw = |folder: &Path| folder_flaw(&folder.to_string_lossy(), &reserved_paths);
    if fs::symlink_metadata(folder).is_err() {
        let Some(parent) = folder
            .parent()
            .filter(|parent| may_create && parent.is_dir())
        else {
            return Err(missing(format!(
                "this host has no folder {quoted_folder}; a repository in a folder must be mounted at the same \
                 path on every host that uses it"
            )));
        };
        flaw(parent).map_or(Ok(()), |reason| {
            Err(refuse(&format!("is in a folder that {reason}")))
        })?;
        DirBuilder::new()
            .mode(0o700)
            .create(folder)
            .failed_to(format_args!("make {quoted_folder}"))?;
    }
    flaw(folder).map_or(Ok(()), |reason| Err(refuse(reason)))?;
    let is_repository = folder.join("config").is_file() && folder.join("keys").is_dir();
    let mut entries = fs::read_dir(folder)
        .failed_to(format_args!("read {quoted_folder}"))?
        .flatten();
    if is_repository
        || entries.all(|entry| {
            REPOSITORY_ENTRIES
                .iter()
                .any(|name| entry.file_name() == *name)
        })
    {
        return Ok(());
    }
    Err(refuse("is neither empty nor a restic repository"))
}

/// Refuses a host that resolves to a forbidden address. restic reports a name that does not
/// resolve.
fn check_host(host: &str) -> Result<(), Problem> {
    let mut addresses = (host, 0)
        .to_socket_addrs()
        .into_iter()
        .flatten()
        .map(|address| address.ip());
    addresses.find(|address| location::is_forbidden(*address)).map_or(Ok(()), |address| {
        Err(invalid(format!(
            "{} has the address {address}, which is link-local or reserved; name the backup server's own",
            quoted(host)
        )))
    })
}
