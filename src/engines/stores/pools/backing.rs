//! Validates, prepares and mounts a pool's backing: the folder, loop file or ZFS dataset in which
//! its data lives.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine_protocol::FailureSentence;
use log_format::event::{PoolSite, Problem, ProblemCode, StoreKind};

use super::{LOOP_FILE, Record};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::program::{command, run};
use crate::stores::VolumeStore;
use crate::stores::btrfs::{self, Btrfs};
use crate::stores::qcow2::Qcow2;
use crate::stores::zfs::{self, Zfs};

/// The smallest loop file in which every store works.
pub(super) const MIN_LOOP_BYTES: u64 = 128 << 20;
pub(super) const MAX_LOOP_BYTES: u64 = 1 << 46;
const MAX_LOCATION_BYTES: usize = 160;
/// System folders in which no pool may be made, since other programs act on the files there.
const SYSTEM_FOLDERS: &[&str] = &[
    "/bin", "/boot", "/dev", "/etc", "/lib", "/proc", "/root", "/run", "/sbin", "/sys", "/usr",
];
/// A marker in the pool's own folder, which was empty before. It proves that everything there comes
/// from an unfinished attempt to make the pool, and may be removed.
const UNFINISHED_MARKER: &str = "unfinished";
/// The name of the folder or dataset that a pool makes for itself inside its backing.
pub(super) const HOME: &str = "palisade";

fn invalid(detail: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::Invalid, detail)
}

/// A pool's record, and the pool's own folder inside the service's folder.
pub(super) struct Backing<'a> {
    pub(super) record: &'a Record,
    pub(super) own_folder: PathBuf,
}

impl Backing<'_> {
    /// The pool's folder, file or dataset, as it is shown to users.
    pub(super) fn location(&self) -> String {
        match &self.record.backing {
            PoolSite::Default | PoolSite::Ceph(_) => self.home().display().to_string(),
            PoolSite::Loop(_) => {
                // The file of an adopted pool stays where it is, behind a link.
                let loop_file = self.own_folder.join(LOOP_FILE);
                fs::read_link(&loop_file)
                    .unwrap_or(loop_file)
                    .display()
                    .to_string()
            }
            PoolSite::Existing(location) => location.clone(),
        }
    }

    /// Refuses an unsuitable backing. `taken_locations` has the locations of the service and of its
    /// other pools.
    pub(super) fn check(&self, service: &Path, taken_locations: &[String]) -> Result<(), Problem> {
        let kind = self.record.kind;
        let folder = match (&self.record.backing, kind) {
            (PoolSite::Ceph(_), _) | (_, StoreKind::Rbd) => {
                return Err(invalid("a shared pool needs the key of Ceph"));
            }
            (PoolSite::Loop(bytes), _) if (MIN_LOOP_BYTES..=MAX_LOOP_BYTES).contains(bytes) => {
                return Ok(());
            }
            (PoolSite::Loop(bytes), _) => {
                return Err(invalid(format!(
                    "a pool cannot have {bytes} bytes; give 128M to 64T, such as 8G"
                )));
            }
            (PoolSite::Default, StoreKind::Zfs) => {
                return Err(invalid(
                    "a pool of ZFS needs a dataset, or a file of its own: add `--loop 8G`",
                ));
            }
            (PoolSite::Existing(dataset), StoreKind::Zfs) => {
                return self.check_dataset(dataset, taken_locations);
            }
            (PoolSite::Existing(folder), _) => {
                check_folder(folder, taken_locations).map(|()| Path::new(folder))?
            }
            (PoolSite::Default, _) => service,
        };
        if kind == StoreKind::Btrfs && !btrfs::is_on_btrfs(folder) {
            return Err(invalid(
                FailureSentence::NotBtrfs.with(&[&folder.display()]),
            ));
        }
        Ok(())
    }

    /// Whether the pool's own folder holds the remains of an attempt to make it.
    pub(super) fn is_unfinished(&self) -> bool {
        self.own_folder.join(UNFINISHED_MARKER).exists()
    }

    /// Refuses if anything is in the pool's own folder: it may be a pool whose record was lost.
    pub(super) fn check_vacant(&self) -> Result<(), Problem> {
        let names = if self.own_folder.exists() {
            files::list_names(&self.own_folder)?
        } else {
            Vec::new()
        };
        let names = names.iter().filter(|name| *name != "lost+found");
        let (obstacle, remedy) =
            match names.max_by_key(|name| [LOOP_FILE, HOME].contains(&name.as_str())) {
                Some(name) => (
                    self.own_folder.join(name).display().to_string(),
                    format!("move {} away", self.own_folder.display()),
                ),
                // A zpool stays imported when its file is moved.
                None if self.has_zpool()? => (
                    format!("the zpool {}", self.zpool_name()),
                    format!("run `zpool export {}`", self.zpool_name()),
                ),
                None => return Ok(()),
            };
        let remains = FailureSentence::PoolRemains.with(&[&obstacle]);
        Err(invalid(format!(
            "{remains}. It may hold servers and backups, so it is left as it is. Take it with `palisade \
             storage adopt`, or put the old pools.json back and restart the engine service, or give the \
             new pool another name with `--name`, or {remedy}"
        )))
    }

    /// Removes the marker of an unfinished attempt, once the pool is listed as made.
    pub(super) fn remove_unfinished_marker(&self) -> Result<(), Problem> {
        files::remove(&self.own_folder.join(UNFINISHED_MARKER))
    }

    /// Creates the pool's folder or dataset, and for a loop file also its file system.
    pub(super) fn prepare(&self, context: &CallContext) -> Result<(), Problem> {
        if let PoolSite::Loop(_) = self.record.backing {
            self.clear()?;
        }
        files::make_folder(&self.own_folder)?;
        let marker = self.own_folder.join(UNFINISHED_MARKER);
        let marked = File::create(&marker).and_then(|_| File::open(&self.own_folder)?.sync_all());
        marked.map_err(failed(format_args!("make {}", marker.display())))?;
        if let PoolSite::Loop(bytes) = self.record.backing {
            let image = self.own_folder.join(LOOP_FILE);
            let made = File::create_new(&image).and_then(|file| file.set_len(bytes));
            made.map_err(failed(format_args!("make {}", image.display())))?;
            let zpool = self.zpool_name();
            let (program, arguments) = match self.record.kind {
                StoreKind::Btrfs | StoreKind::Rbd => ("mkfs.btrfs", vec!["-q"]),
                StoreKind::Qcow2 => ("mkfs.ext4", vec!["-q", "-m", "0"]),
                StoreKind::Zfs => (
                    "zpool",
                    vec!["create", "-o", "cachefile=none", "-m", "none", &zpool],
                ),
            };
            run(command(program).args(arguments).arg(image), context)?;
            self.attach()?;
        }
        match self.record.kind {
            StoreKind::Zfs => zfs::make(&self.dataset_name(), &self.own_folder),
            StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd => {
                files::make_folder(&self.home())
            }
        }
    }

    /// Removes what a failed attempt left in the service's folder, and refuses anything else.
    pub(super) fn clear(&self) -> Result<(), Problem> {
        if !self.is_unfinished() {
            return self.check_vacant();
        }
        let context = CallContext::default();
        let mount = self.own_folder.join("mount");
        if files::is_mounted(&mount) {
            run(command("umount").arg(mount), &context)?;
        }
        if self.has_zpool()? {
            zfs::call("zpool", &["destroy", &self.zpool_name()], &context)?;
        }
        // Remove the marker last, so that an interrupted removal can be repeated.
        ["mount", LOOP_FILE, HOME, UNFINISHED_MARKER]
            .iter()
            .try_for_each(|name| files::remove(&self.own_folder.join(name)))
    }

    /// Whether this is a pool of ZFS in a loop file, and a zpool of its name is imported.
    pub(super) fn has_zpool(&self) -> Result<bool, Problem> {
        let is_zpool = matches!(
            (self.record.kind, &self.record.backing),
            (StoreKind::Zfs, PoolSite::Loop(_))
        );
        Ok(is_zpool && zfs::exists(&self.zpool_name())?)
    }

    pub(super) fn open(&self) -> Result<Arc<dyn VolumeStore>, Problem> {
        if let PoolSite::Loop(_) = self.record.backing {
            self.attach()?;
        }
        let home = self.home();
        Ok(match self.record.kind {
            StoreKind::Zfs => Arc::new(Zfs::open(&self.dataset_name(), &self.own_folder)?),
            // The pool's disk is not mounted. Do not make an empty pool in the bare mount point.
            _ if !home.is_dir() => {
                return Err(Problem::new(
                    ProblemCode::Missing,
                    format!("{} is not there", home.display()),
                ));
            }
            StoreKind::Btrfs | StoreKind::Rbd => Arc::new(Btrfs::open(&home, &self.own_folder)?),
            StoreKind::Qcow2 => Arc::new(Qcow2::open(&home, &self.own_folder)?),
        })
    }

    /// Makes the file system in the loop file available. `mount` uses the file's loop device if it
    /// has one, as it does while containers of an earlier service run. A device that it makes is
    /// released with its last mount.
    pub(super) fn attach(&self) -> Result<(), Problem> {
        let context = CallContext::default();
        let mount = self.own_folder.join("mount");
        if self.record.kind == StoreKind::Zfs {
            if !zfs::exists(&self.zpool_name())? {
                let folder = self.own_folder.display().to_string();
                zfs::call(
                    "zpool",
                    &[
                        "import",
                        "-o",
                        "cachefile=none",
                        "-d",
                        &folder,
                        &self.zpool_name(),
                    ],
                    &context,
                )?;
            }
            zfs::tune_zpool(&self.zpool_name());
        } else if !files::is_mounted(&mount) {
            files::make_folder(&mount)?;
            // With `discard`, space that is freed in the pool is also freed in the loop file.
            let discard = if self.record.kind == StoreKind::Btrfs {
                "discard=async"
            } else {
                "discard"
            };
            run(
                command("mount")
                    .args(["-o", "loop,noatime", "-o", discard])
                    .arg(self.own_folder.join(LOOP_FILE))
                    .arg(mount),
                &context,
            )?;
            if let Err(problem) = self.enable_direct_io(&context) {
                tracing::info!(%problem, "the file of a pool has no direct IO, so its data is cached twice");
            }
        }
        Ok(())
    }

    /// Makes the loop device bypass the page cache, since the file system in it has its own.
    fn enable_direct_io(&self, context: &CallContext) -> Result<(), Problem> {
        let switch = |device: String| {
            run(
                command("losetup").args(["--direct-io=on", &device]),
                context,
            )
            .map(drop)
        };
        self.loop_devices(context)?.into_iter().try_for_each(switch)
    }

    pub(super) fn loop_devices(&self, context: &CallContext) -> Result<Vec<String>, Problem> {
        let mut list = command("losetup");
        list.args(["--noheadings", "--output", "NAME", "--associated"])
            .arg(self.own_folder.join(LOOP_FILE));
        Ok(run(&mut list, context)?
            .split_whitespace()
            .map(str::to_owned)
            .collect())
    }

    pub(super) fn home(&self) -> PathBuf {
        match &self.record.backing {
            PoolSite::Default | PoolSite::Ceph(_) => self.own_folder.join(HOME),
            PoolSite::Loop(_) => self.own_folder.join("mount").join(HOME),
            PoolSite::Existing(folder) => Path::new(folder).join(HOME),
        }
    }

    /// The name of a zpool in a loop file, which no other service on this machine has.
    pub(super) fn zpool_name(&self) -> String {
        format!(
            "{HOME}-{:.12}",
            blake3::hash(self.own_folder.as_os_str().as_encoded_bytes())
                .to_hex()
                .as_str()
        )
    }

    pub(super) fn dataset_name(&self) -> String {
        match &self.record.backing {
            PoolSite::Existing(dataset) => format!("{dataset}/{HOME}"),
            PoolSite::Default | PoolSite::Loop(_) | PoolSite::Ceph(_) => {
                format!("{}/{HOME}", self.zpool_name())
            }
        }
    }

    fn check_dataset(&self, dataset: &str, taken_locations: &[String]) -> Result<(), Problem> {
        check_dataset_name(dataset)?;
        let is_inside = taken_locations
            .iter()
            .any(|other| Path::new(dataset).starts_with(Path::new(other).join(HOME)));
        if is_inside
            || dataset.starts_with(&format!("{HOME}-"))
            || zfs::exists(&self.dataset_name())?
        {
            return Err(invalid(FailureSentence::DatasetTaken.with(&[&dataset])));
        }
        Ok(())
    }
}

pub(super) fn check_dataset_name(dataset: &str) -> Result<(), Problem> {
    let is_plain = |part: &str| {
        part.starts_with(|first: char| first.is_ascii_alphanumeric())
            && part
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_-.:".contains(&byte))
    };
    if dataset.len() > MAX_LOCATION_BYTES
        || !dataset.split('/').all(is_plain)
        || !zfs::exists(dataset)?
    {
        return Err(invalid(
            FailureSentence::NotDataset.with(&[&format!("{dataset:?}")]),
        ));
    }
    Ok(())
}

/// Why a pool must not be in this file or folder: the location is in use, or a user other than root
/// can fill, replace or redirect it.
pub(super) fn location_flaw(text: &str, taken_locations: &[String]) -> Option<&'static str> {
    let path = Path::new(text);
    if text.len() > MAX_LOCATION_BYTES || text.contains(char::is_control) || !path.is_absolute() {
        return Some(FailureSentence::NotAbsolute.text());
    }
    if !fs::canonicalize(path).is_ok_and(|real| real == path) {
        return Some(FailureSentence::NotFolder.text());
    }
    let mut forbidden = SYSTEM_FOLDERS
        .iter()
        .copied()
        .chain(taken_locations.iter().map(String::as_str));
    if forbidden.any(|other| path.starts_with(other)) {
        return Some(FailureSentence::PathTaken.text());
    }
    let is_safe = |ancestor: &Path| {
        // In a sticky folder, users cannot replace what root owns.
        let is_writable_by_root_only =
            |mode: u32| mode & 0o022 == 0 || (mode & 0o1000 != 0 && ancestor != path);
        fs::symlink_metadata(ancestor)
            .is_ok_and(|metadata| metadata.uid() == 0 && is_writable_by_root_only(metadata.mode()))
    };
    (!path.ancestors().all(is_safe)).then_some(FailureSentence::PathUnsafe.text())
}

/// Why root cannot keep data in a folder. `taken_locations` has the folders that are in use.
pub(crate) fn folder_flaw(text: &str, taken_locations: &[String]) -> Option<&'static str> {
    location_flaw(text, taken_locations)
        .or_else(|| (!Path::new(text).is_dir()).then_some(FailureSentence::NotFolder.text()))
}

/// Accepts only an empty folder that no user but root can fill, replace or redirect.
fn check_folder(text: &str, taken_locations: &[String]) -> Result<(), Problem> {
    let refuse = |reason: &str| {
        Err(invalid(format!(
            "{text:?} {reason}; name an empty folder that only root can change, such as /srv/vps"
        )))
    };
    let folder = Path::new(text);
    if let Some(reason) = folder_flaw(text, taken_locations) {
        return refuse(reason);
    }
    if folder.join(HOME).join("volumes").is_dir() {
        return refuse(FailureSentence::HoldsPool.text());
    }
    if files::list_names(folder)?
        .iter()
        .any(|name| name != "lost+found")
    {
        return Err(invalid(
            FailureSentence::NotEmpty.with(&[&format!("{text:?}")]),
        ));
    }
    Ok(())
}
