//! Adopts a pool that another engine service has made. Its data stays where it is, and as it is.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt, FileTypeExt, symlink};
use std::path::{Path, PathBuf};

use engine_protocol::FailureSentence;
use log_format::event::{PoolSite, Problem, StoreKind};

use super::backing::{Backing, HOME, check_dataset_name, location_flaw};
use super::{LOOP_FILE, Pools, Record};
use crate::context::CallContext;
use crate::files;
use crate::problem::{IoContext, invalid, quoted};
use crate::program::{command, run};
use crate::records::held;
use crate::stores::{DISK, btrfs, zfs};

/// Where the file systems of loop files have their magic numbers.
const MAGIC_NUMBERS: [(StoreKind, u64, &[u8]); 2] = [
    (StoreKind::Btrfs, 0x1_0040, b"_BHRfS_M"),
    (StoreKind::Qcow2, 0x438, b"\x53\xef"),
];
const PATH_ADVICE: &str = "name a pool's folder such as /srv/vps, its file such as /mnt/old/pool.img, or its dataset such as tank/vps";

/// The pool that was found at a path.
struct FoundPool {
    kind: StoreKind,
    backing: PoolSite,
    /// The loop file, if the pool is in one.
    file: Option<PathBuf>,
}

impl Pools {
    /// Adopts the pool at `path`. Succeeds without a change if it is already this service's.
    pub fn adopt(&self, name: &str, path: &str, context: &CallContext) -> Result<(), Problem> {
        let _change_guard = held(&self.changing);
        self.finish_removal(name)?;
        let FoundPool {
            kind,
            backing,
            file,
        } = find_pool_at(path)?;
        let record = Record {
            name: name.to_owned(),
            kind,
            backing,
            is_made: true,
            is_removed: false,
        };
        let location = match (&file, &record.backing) {
            (Some(file), _) => file.display().to_string(),
            (None, _) => self.backing(&record).location(),
        };
        let mut pool_records = held(&self.records).clone();
        match pool_records
            .iter()
            .find(|other| other.name == name || self.backing(other).location() == location)
        {
            Some(other_record) if other_record.name != name => {
                return Err(invalid(format!(
                    "that is this host's pool {} already",
                    other_record.name
                )));
            }
            Some(other_record)
                if other_record.is_made && self.backing(other_record).location() == location =>
            {
                return Ok(());
            }
            Some(_) => {
                let message = FailureSentence::PoolExists.with(&[&name]);
                return Err(invalid(format!(
                    "{message}; give another name with `--name`"
                )));
            }
            None => Self::check_name_and_kind(&record, &pool_records)?,
        }
        let backing = self.backing(&record);
        self.check_location(&backing, &location, &pool_records)?;
        files::make_folder(&backing.own_folder)?;
        let opened = backing
            .connect(file.as_deref(), context)
            .and_then(|()| backing.open());
        let store = opened.inspect_err(|_| backing.disconnect())?;
        pool_records.push(record.clone());
        self.save(pool_records)?;
        held(&self.opened).insert(name.to_owned(), store);
        Ok(())
    }

    fn check_location(
        &self,
        backing: &Backing<'_>,
        location: &str,
        others: &[Record],
    ) -> Result<(), Problem> {
        let mut taken = self.taken_locations(others);
        // After the loss of pools.json, a pool is still in the folder that has its name.
        match Path::new(location)
            .strip_prefix(self.folder.join("pools"))
            .ok()
            .and_then(|rest| rest.iter().next())
        {
            Some(folder_name) if folder_name == backing.record.name.as_str() => drop(taken.pop()),
            Some(folder_name) => {
                return Err(invalid(
                    FailureSentence::PoolKeepsName.with(&[&folder_name.display()]),
                ));
            }
            // The links of an interrupted attempt lead to the same file.
            None if backing.location() == location
                && matches!(backing.record.backing, PoolSite::Loop(_)) => {}
            None => backing.check_vacant()?,
        }
        let flaw = location
            .starts_with('/')
            .then(|| location_flaw(location, &taken))
            .flatten();
        flaw.map_or(Ok(()), |reason| {
            Err(invalid(format!(
                "{} {reason}; only root may own and change a pool",
                quoted(location)
            )))
        })
    }
}

impl Backing<'_> {
    /// Links and mounts the pool's loop files, and points its datasets to this service.
    fn connect(&self, file: Option<&Path>, context: &CallContext) -> Result<(), Problem> {
        if let Some(file) = file {
            self.link_files(file)?;
            if self.record.kind == StoreKind::Zfs {
                if !self.has_zpool()? {
                    zfs::import(&self.own_folder, &self.zpool_name(), context)?;
                }
            } else if !files::is_mounted(&self.own_folder.join("mount"))
                && !self.loop_devices(context)?.is_empty()
            {
                return Err(invalid(format!(
                    "{0} is in use; `losetup --associated {0}` shows its device, and `findmnt` where that is mounted",
                    file.display()
                )));
            }
            self.attach()?;
        }
        match self.record.kind {
            StoreKind::Zfs if zfs::exists(&self.dataset_name())? => {
                zfs::move_mount_points(&self.dataset_name(), &self.own_folder)
            }
            StoreKind::Btrfs | StoreKind::Qcow2 if is_pool_top_folder(&self.home()) => Ok(()),
            StoreKind::Btrfs | StoreKind::Zfs | StoreKind::Qcow2 | StoreKind::Rbd => {
                Err(invalid(format!(
                    "{} holds no pool of Palisade; {PATH_ADVICE}",
                    quoted(self.location())
                )))
            }
        }
    }

    /// Links the pool's loop files. A zpool that has grown has further files beside the first.
    fn link_files(&self, first: &Path) -> Result<(), Problem> {
        let is_zpool = self.record.kind == StoreKind::Zfs && first.ends_with(LOOP_FILE);
        for (number, link) in self.loop_file_paths().enumerate() {
            let file = if number == 0 {
                first.to_owned()
            } else {
                first.with_file_name(link.file_name().unwrap_or_default())
            };
            if number != 0 && !(is_zpool && file.is_file()) {
                break;
            }
            if !link.exists() {
                symlink(&file, &link).failed_to(format_args!("link {}", file.display()))?;
            }
        }
        Ok(())
    }

    /// Undoes [`Self::connect`] after a failure. It removes only links and empty folders.
    fn disconnect(&self) {
        let context = CallContext::default();
        let mount = self.own_folder.join("mount");
        let undo = || {
            if self.has_zpool()? {
                zfs::call("zpool", &["export", &self.zpool_name()], &context)?;
            } else if files::is_mounted(&mount) {
                run(command("umount").arg(&mount), &context)?;
            }
            self.loop_file_paths()
                .filter(|file| file.is_symlink())
                .try_for_each(|link| files::remove(&link))?;
            files::remove_empty(&mount).and_then(|()| files::remove_empty(&self.own_folder))
        };
        if let Err(problem) = undo() {
            tracing::warn!(pool = %self.record.name, %problem, "cannot release a pool that was not adopted");
        }
    }
}

fn is_pool_top_folder(folder: &Path) -> bool {
    ["volumes", "points"]
        .iter()
        .all(|name| folder.join(name).is_dir())
}

/// Finds the pool in a folder, a loop file or a dataset. A path may also name the folder that
/// holds the loop file, or the pool's own folder `palisade`.
fn find_pool_at(text: &str) -> Result<FoundPool, Problem> {
    let text = text.trim_end_matches('/');
    let parent = text
        .strip_suffix(HOME)
        .and_then(|rest| rest.strip_suffix('/'));
    let no_pool = || {
        invalid(format!(
            "{} holds no pool of Palisade; {PATH_ADVICE}",
            quoted(text)
        ))
    };
    if !text.starts_with('/') {
        check_dataset_name(text).map_err(|_| no_pool())?;
        let dataset = if zfs::exists(&format!("{text}/{HOME}"))? {
            text
        } else {
            parent.ok_or_else(no_pool)?
        };
        return Ok(FoundPool {
            kind: StoreKind::Zfs,
            backing: PoolSite::Existing(dataset.to_owned()),
            file: None,
        });
    }
    if fs::metadata(text).is_ok_and(|metadata| metadata.file_type().is_block_device()) {
        return Err(invalid(format!(
            "{} is a disk; run `palisade setup`, which mounts the disks of an earlier host for good, or mount it \
             yourself and name the pool's folder, such as /srv/palisade/pool",
            quoted(text)
        )));
    }
    if let Some(file) = [text.into(), Path::new(text).join(LOOP_FILE)]
        .into_iter()
        .find(|path| path.is_file())
    {
        return pool_in_file(file);
    }
    let folder = [Some(text), parent]
        .into_iter()
        .flatten()
        .find(|top| is_pool_top_folder(&Path::new(top).join(HOME)));
    let folder = folder.ok_or_else(no_pool)?;
    let kind = kind_of_folder(&Path::new(folder).join(HOME))?;
    Ok(FoundPool {
        kind,
        backing: PoolSite::Existing(folder.to_owned()),
        file: None,
    })
}

fn pool_in_file(file: PathBuf) -> Result<FoundPool, Problem> {
    let opened = File::open(&file).failed_to(format_args!("read {}", file.display()))?;
    let has_magic = |offset, magic: &[u8]| {
        let mut bytes_read = vec![0; magic.len()];
        opened.read_exact_at(&mut bytes_read, offset).is_ok() && bytes_read == magic
    };
    let known = MAGIC_NUMBERS
        .into_iter()
        .find(|(_, offset, magic)| has_magic(*offset, magic));
    let bytes = fs::metadata(&file)
        .failed_to(format_args!("measure {}", file.display()))?
        .len();
    if known.is_none() && zfs::missing_prerequisite().is_some() {
        let file = quoted(file.display());
        return Err(invalid(format!(
            "{file} holds no pool of btrfs or ext4, and ZFS does not run here; {PATH_ADVICE}"
        )));
    }
    Ok(FoundPool {
        kind: known.map_or(StoreKind::Zfs, |(kind, ..)| kind),
        backing: PoolSite::Loop(bytes),
        file: Some(file),
    })
}

/// The kind of the pool in a folder. Its files decide, since a pool of machines may lie on btrfs
/// too.
fn kind_of_folder(home: &Path) -> Result<StoreKind, Problem> {
    let any_has = |folder: &str, file: &str| {
        let folder = home.join(folder);
        files::list_names(&folder).map(|names| {
            names
                .iter()
                .any(|name| folder.join(name).join(file).is_file())
        })
    };
    if any_has("volumes", DISK)? || any_has("points", "label")? {
        return Ok(StoreKind::Qcow2);
    }
    if btrfs::is_on_btrfs(home) {
        return Ok(StoreKind::Btrfs);
    }
    Err(invalid(format!(
        "{} holds no virtual machine and is not on btrfs; a pool of containers cannot be copied file by file, so \
         name the disk or the file that it was on",
        home.display()
    )))
}
