//! Moves a host's folder to where a service keeps its files.
//!
//! ```text
//!  folder/palisade.toml, and the files that it names ──> /etc/palisade           people write
//!  folder/ca.pem, host.pem, host.key, ca.key, …      ──> /var/lib/palisade/keys  the host writes
//!  folder/data                                       ──> /var/lib/palisade/data  the host writes
//! ```
//!
//! Everything is linked or copied first, and the configuration is written last, in one rename.
//! Until then the host can start from its folder as before.

#![expect(
    clippy::disallowed_methods,
    reason = "offline work on a host's own files"
)]

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, Metadata};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use log_format::disk::{Disk, StdDisk};
use thiserror::Error;

use crate::provision::{self, CONFIGURATION};
use crate::secret_files::wrapping_key;
use crate::{Config, ConfigError, rewrite};

/// The default folder for the files that the service changes.
pub const DEFAULT_STATE_DIR: &str = "/var/lib/palisade";
/// The maximum depth of folders that is followed. A data directory has three levels.
const MAX_DEPTH: usize = 8;

/// The paths of an installed host. The owner of `state` is the host's user.
pub struct Installation {
    configuration: PathBuf,
    state: PathBuf,
}

/// Why a host was not installed. The host's folder is unchanged.
#[derive(Debug, Error)]
pub enum InstallError {
    /// A host was set up here before.
    #[error(
        "{} exists already, from a host that was set up before; `palisade check` shows that host. To begin again, \
         remove it from its cluster and delete its files",
        .0.display()
    )]
    Used(PathBuf),
    /// An earlier set-up has left its folder.
    #[error("an earlier setup was interrupted; finish it with `palisade setup --from {}`, or delete that folder", .0.display())]
    Unfinished(PathBuf),
    /// The keys are already installed.
    #[error("this host has its keys in {} already; there is nothing to move", .0.display())]
    Installed(PathBuf),
    /// The host is running.
    #[error("{} is in use: stop the host first", .0.display())]
    Running(PathBuf),
    /// The configuration cannot be used.
    #[error(transparent)]
    Configuration(#[from] ConfigError),
    /// A file cannot be read, written or moved.
    #[error(transparent)]
    Failed(#[from] anyhow::Error),
}

/// A file or folder and its new path.
struct Move {
    from: PathBuf,
    to: PathBuf,
}

impl Installation {
    /// An installation with this configuration file, and with keys and data in the folder `state`.
    pub fn new(configuration: &Path, state: &Path) -> anyhow::Result<Self> {
        let absolute = |path: &Path| {
            std::path::absolute(path).with_context(|| format!("find '{}'", path.display()))
        };
        Ok(Self {
            configuration: absolute(configuration)?,
            state: absolute(state)?,
        })
    }

    pub fn configuration(&self) -> &Path {
        &self.configuration
    }

    /// Creates both folders, and refuses if the machine already has a host. Returns a folder in
    /// which a new host can be prepared.
    pub fn prepare(&self) -> Result<PathBuf, InstallError> {
        let staging = self.staging_folder();
        require_unused([
            &self.configuration,
            &self.keys_folder(),
            &self.data_folder(),
        ])?;
        if staging.exists() {
            return Err(InstallError::Unfinished(staging));
        }
        self.make_folders()?;
        Ok(staging)
    }

    /// Returns the folder of a new host that an interrupted setup has not installed. Removes
    /// unusable leftovers: a half-written folder, and a half-finished move.
    pub fn recover_interrupted_staging(&self) -> anyhow::Result<Option<PathBuf>> {
        let staging = self.staging_folder();
        let clear = |path: &Path| match path.exists() {
            true => remove(path).with_context(|| format!("remove {}", path.display())),
            false => Ok(()),
        };
        if self.configuration.exists() {
            return Ok(None);
        }
        clear(&staging.with_extension("cluster"))?;
        if !staging.join(CONFIGURATION).exists() {
            return clear(&staging).map(|()| None);
        }
        for copy in fs::read_dir(self.keys_folder())
            .into_iter()
            .flatten()
            .flatten()
        {
            if fs::read(staging.join(copy.file_name())).ok() == Some(fs::read(copy.path())?) {
                clear(&copy.path())?;
            }
        }
        // A folder that holds anything else stays, and the move is then refused.
        for folder in [self.keys_folder(), self.data_folder()] {
            drop(fs::remove_dir(folder));
        }
        Ok(Some(staging))
    }

    /// Moves the stopped host in `folder` into this installation. Returns the host's data directory
    /// if it is not moved, because the administrator put it outside `folder`.
    pub fn adopt(&self, folder: &Path) -> Result<Option<PathBuf>, InstallError> {
        let folder = folder
            .canonicalize()
            .with_context(|| format!("open {}", folder.display()))?;
        let file = folder.join(CONFIGURATION);
        let text = crate::text_file::read_toml(&file)
            .with_context(|| format!("read {}", file.display()))?;
        let config = crate::parse(&file, &text)?;
        let is_in_place = self
            .configuration
            .canonicalize()
            .is_ok_and(|path| path == file);
        if is_in_place && config.cluster.key.starts_with(self.keys_folder()) {
            return Err(InstallError::Installed(self.keys_folder()));
        }
        let data_stays = config.data.exists() && !is_inside(&config.data, &folder);
        let data = if data_stays {
            config.data.canonicalize().context("find host.data")?
        } else {
            self.data_folder()
        };
        require_unused([&self.keys_folder()])?;
        require_unused(
            [(&self.configuration, !is_in_place), (&data, !data_stays)]
                .into_iter()
                .filter_map(|(path, is_new)| is_new.then_some(path)),
        )?;
        let _lock = lock(&config.data)?;
        let mut moves = self.key_file_moves(&config)?;
        if !data_stays && config.data.exists() {
            moves.push(Move {
                from: config.data.clone(),
                to: data.clone(),
            });
        }
        let referenced_files = referenced_files(&text, &folder)
            .into_iter()
            .filter(|name| !moves.iter().any(|key| key.from == folder.join(name)));
        let referenced_files: Vec<Move> = referenced_files
            .map(|name| Move {
                from: folder.join(&name),
                to: self.configuration_folder().join(name),
            })
            .collect();
        let (kept_in_place, referenced_files) = if is_in_place {
            (referenced_files, Vec::new())
        } else {
            (Vec::new(), referenced_files)
        };
        require_unused(referenced_files.iter().map(|file| &file.to))?;
        moves.extend(referenced_files);
        let text =
            rewrite::with_paths(&text, &data, &self.keys_folder()).map_err(anyhow::Error::from)?;
        let paths_to_chown = kept_in_place
            .into_iter()
            .map(|file| file.to)
            .chain(data_stays.then(|| data.clone()))
            .collect();
        self.make_folders()?;
        if let Err(error) = self.install(&moves, paths_to_chown, &text) {
            // This removes only copies, since these names were unused before.
            for moved in &moves {
                drop(remove(&moved.to));
            }
            drop(remove(&self.keys_folder()));
            return Err(error.into());
        }
        let originals = moves
            .into_iter()
            .map(|moved| moved.from)
            .chain((!is_in_place).then_some(file));
        for original in originals {
            remove(&original).with_context(|| {
                format!("the host is installed; now delete {}", original.display())
            })?;
        }
        drop(fs::remove_dir(&folder)); // It stays if it holds more.
        Ok(data_stays.then_some(data))
    }

    /// Lists the moves of certificates and keys, including the files of an unfinished renewal, such
    /// as `host.key.new`.
    fn key_file_moves(&self, config: &Config) -> anyhow::Result<Vec<Move>> {
        let cluster = &config.cluster;
        for needed in [&cluster.ca, &cluster.certificate, &cluster.key] {
            ensure!(
                needed.is_file(),
                "{} is missing; copy the host's whole folder",
                needed.display()
            );
        }
        let [ca, certificate, key, ca_key] = rewrite::KEY_FILES;
        let files = [
            (&cluster.ca, ca),
            (&cluster.certificate, certificate),
            (&cluster.key, key),
            (&cluster.ca_key, ca_key),
            (&wrapping_key(config), "secrets.key"),
        ];
        let mut moves = Vec::new();
        for (path, new_name) in files {
            let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
            for entry in path
                .parent()
                .and_then(|folder| fs::read_dir(folder).ok())
                .into_iter()
                .flatten()
            {
                let entry = entry?;
                let entry_name = entry.file_name();
                let suffix = entry_name
                    .to_str()
                    .and_then(|entry_name| entry_name.strip_prefix(name));
                let belongs_to_key = |suffix: &&str| {
                    suffix.is_empty() || (suffix.starts_with('.') && suffix.ends_with(".new"))
                };
                let to = suffix
                    .filter(belongs_to_key)
                    .map(|suffix| self.keys_folder().join(format!("{new_name}{suffix}")));
                moves.extend(to.map(|to| Move {
                    from: entry.path(),
                    to,
                }));
            }
        }
        Ok(moves)
    }

    fn install(
        &self,
        moves: &[Move],
        mut paths_to_chown: Vec<PathBuf>,
        text: &str,
    ) -> anyhow::Result<()> {
        let owner = self.state.metadata()?;
        DirBuilder::new()
            .mode(0o700)
            .create(self.keys_folder())
            .with_context(|| format!("make {}", self.keys_folder().display()))?;
        for Move { from, to } in moves {
            fs::create_dir_all(to.parent().unwrap_or(to))?;
            copy_tree(from, to, MAX_DEPTH)
                .with_context(|| format!("copy {} to {}", from.display(), to.display()))?;
        }
        let draft_path = self.configuration.with_extension("new");
        drop(fs::remove_file(&draft_path));
        provision::write_new(&draft_path, text)?;
        paths_to_chown.extend(
            moves
                .iter()
                .map(|moved| moved.to.clone())
                .chain([self.keys_folder(), draft_path.clone()]),
        );
        for path in paths_to_chown {
            chown_tree(&path, &owner, MAX_DEPTH)
                .with_context(|| format!("change the owner of {}", path.display()))?;
        }
        rustix::fs::syncfs(File::open(&self.state)?)?;
        rustix::fs::syncfs(File::open(self.configuration_folder())?)?;
        fs::rename(&draft_path, &self.configuration)
            .with_context(|| format!("write {}", self.configuration.display()))?;
        // An error is ignored here. After an error the caller would remove the files that the
        // renamed configuration already names.
        drop(StdDisk.sync_dir(self.configuration_folder()));
        self.grant_folder_access(&owner);
        Ok(())
    }

    fn make_folders(&self) -> anyhow::Result<()> {
        for folder in [self.configuration_folder(), &self.state] {
            let made = DirBuilder::new().recursive(true).mode(0o750).create(folder);
            let usable =
                made.and_then(|()| Ok(rustix::fs::access(folder, rustix::fs::Access::WRITE_OK)?));
            usable
                .with_context(|| format!("write into {} (run this as root)", folder.display()))?;
        }
        Ok(())
    }

    /// Lets the owner's group read the configuration's folder, which only root can read if `cluster
    /// init` made it. A folder that is not named `palisade` may hold other files and stays closed;
    /// `palisade check` reports that.
    fn grant_folder_access(&self, owner: &Metadata) {
        let is_closed =
            |metadata: &Metadata| metadata.uid() != owner.uid() && metadata.mode() & 0o001 == 0;
        if self.configuration_folder().ends_with("palisade")
            && self
                .configuration_folder()
                .metadata()
                .as_ref()
                .is_ok_and(is_closed)
        {
            drop(lchown(self.configuration_folder(), None, Some(owner.gid())));
            let _ = rustix::fs::chmod(
                self.configuration_folder(),
                rustix::fs::Mode::from_raw_mode(0o750),
            );
        }
    }

    fn configuration_folder(&self) -> &Path {
        self.configuration.parent().unwrap_or(Path::new("/"))
    }

    fn staging_folder(&self) -> PathBuf {
        self.configuration_folder().join("new-host")
    }

    fn keys_folder(&self) -> PathBuf {
        self.state.join("keys")
    }

    fn data_folder(&self) -> PathBuf {
        self.state.join("data")
    }
}

fn require_unused<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> Result<(), InstallError> {
    let used = paths
        .into_iter()
        .find(|path| path.symlink_metadata().is_ok());
    used.map_or(Ok(()), |path| Err(InstallError::Used(path.clone())))
}

/// Whether `data` is really inside the folder: neither a link out of it nor a separate file system.
fn is_inside(data: &Path, folder: &Path) -> bool {
    let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
    let is_below = data
        .canonicalize()
        .is_ok_and(|real| real == data && real != folder && real.starts_with(folder));
    is_below && device(data) == device(folder)
}

/// Takes the lock that a running host holds.
fn lock(data: &Path) -> Result<Option<impl Sized>, InstallError> {
    match data
        .exists()
        .then(|| StdDisk.lock(&data.join("LOCK")))
        .transpose()
    {
        Err(error) if error.is_locked() => Err(InstallError::Running(data.to_owned())),
        locked => Ok(locked.map_err(anyhow::Error::from)?),
    }
}

/// The files in the folder that a key of the configuration names by a relative path.
fn referenced_files(text: &str, folder: &Path) -> BTreeSet<PathBuf> {
    let sections = toml::from_str::<toml::Table>(text).unwrap_or_default();
    let values = sections
        .values()
        .filter_map(toml::Value::as_table)
        .flat_map(toml::Table::values);
    let is_below = |path: &PathBuf| {
        path.components()
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
    };
    let paths = values
        .filter_map(toml::Value::as_str)
        .map(PathBuf::from)
        .filter(is_below);
    paths.filter(|path| folder.join(path).is_file()).collect()
}

/// Copies a tree. Hard-links files where it can, so that a large log needs neither time nor space.
fn copy_tree(from: &Path, to: &Path, depth: usize) -> anyhow::Result<()> {
    let kind = from.symlink_metadata()?.file_type();
    // A link stays a link. It may point to a certificate that another program renews.
    if kind.is_symlink() {
        return Ok(std::os::unix::fs::symlink(from.canonicalize()?, to)?);
    }
    if !kind.is_dir() {
        return Ok(fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(drop))?);
    }
    DirBuilder::new().mode(0o700).create(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy_tree(&from.join(&name), &to.join(&name), remaining_depth(depth)?)?;
    }
    Ok(())
}

/// Changes the owner of a tree, without following links. A folder is changed after its contents, so
/// its new owner cannot swap them meanwhile.
fn chown_tree(path: &Path, owner: &Metadata, depth: usize) -> anyhow::Result<()> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            chown_tree(&entry?.path(), owner, remaining_depth(depth)?)?;
        }
    }
    if metadata.uid() != owner.uid() {
        lchown(path, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
}

fn remaining_depth(depth: usize) -> anyhow::Result<usize> {
    depth
        .checked_sub(1)
        .ok_or_else(|| anyhow!("it has more than {MAX_DEPTH} levels of folders"))
}

fn remove(path: &Path) -> std::io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    }
}
