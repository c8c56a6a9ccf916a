//! Finds the disks of this machine, and whether anything uses them.

use std::fs::File;
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use engine_protocol::{POOL_LABEL, format_bytes};
use rustix::fs::{OFlags, major, minor};

use super::machine;

/// The name prefixes of local disks. Others, such as zd0 and rbd0, may be a guest's.
const LOCAL_DISK_PREFIXES: [&str; 5] = ["/dev/sd", "/dev/vd", "/dev/xvd", "/dev/nvme", "/dev/md"];
/// The smallest usable disk. A telephone system and its template need about this much.
const MIN_BYTES: u64 = 1 << 30;
/// The unit of a size in sysfs, whatever the disk's sectors are.
const SECTOR_BYTES: u64 = 512;

#[derive(PartialEq, Eq)]
pub(super) struct Disk {
    pub path: String,
    in_sysfs: PathBuf,
}

impl Disk {
    /// Finds a disk by a name such as `sdb` or `/dev/sdb`, or by a link to it.
    pub(super) fn find(name: &str) -> anyhow::Result<Self> {
        let path = Path::new("/dev")
            .join(name)
            .canonicalize()
            .unwrap_or_default();
        let metadata = path
            .metadata()
            .ok()
            .filter(|metadata| metadata.file_type().is_block_device());
        let number = metadata
            .with_context(|| {
                format!("'{name}' is not a disk, such as /dev/sdb; `lsblk` lists them")
            })?
            .rdev();
        let in_sysfs = format!("/sys/dev/block/{}:{}", major(number), minor(number)).into();
        Ok(Self {
            path: path.display().to_string(),
            in_sysfs,
        })
    }

    /// All block devices.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let nodes = machine::entries(Path::new("/dev"))
            .into_iter()
            .filter(|path| !path.is_symlink());
        nodes.filter_map(|path| Self::find(path.to_str()?).ok())
    }

    /// Whether setup proposes this disk: a whole, fixed, local disk that nothing uses.
    pub(super) fn is_proposed(&self) -> bool {
        self.is_local()
            && self.sysfs_attribute("partition").is_empty()
            && self.sysfs_attribute("removable") != "1"
            && self.check_unused().is_ok()
    }

    pub(super) fn check_unused(&self) -> anyhow::Result<()> {
        let path = &self.path;
        match self.open_exclusively() {
            Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => {
                bail!("'{path}' is in use; `lsblk {path}` shows by what")
            }
            opened => drop(opened.with_context(|| format!("open '{path}'"))?),
        }
        let signatures = machine::run(
            "wipefs",
            &["--no-act", "--noheadings", "--output", "TYPE", path],
        )?;
        ensure!(
            !self.has_pool(),
            "'{path}' holds a pool of Palisade; name all its disks and no other, to mount it"
        );
        if let Some(kind) = signatures.split_whitespace().next() {
            bail!(
                "'{path}' holds data ({kind}); if you need none of it, run `wipefs --all {path}` first"
            );
        }
        ensure!(self.sysfs_attribute("ro") != "1", "'{path}' is read-only");
        let [size, min_size] = [self.bytes(), MIN_BYTES].map(format_bytes);
        ensure!(
            self.bytes() >= MIN_BYTES,
            "'{path}' has {size}, and a pool needs {min_size}"
        );
        Ok(())
    }

    /// The UUID of the file system on this disk.
    pub(super) fn uuid(&self) -> Option<String> {
        self.blkid_tag("UUID")
    }

    /// Whether `setup` has made the disk's file system, on this machine or another.
    pub(super) fn has_pool(&self) -> bool {
        self.blkid_tag("LABEL").is_some_and(|tag| tag == POOL_LABEL)
            && self.blkid_tag("TYPE").is_some_and(|tag| tag == "btrfs")
    }

    /// Whether this is a local disk, or a partition of one, with a pool that is not mounted.
    pub(super) fn has_unmounted_pool(&self) -> bool {
        self.is_local() && self.open_exclusively().is_ok() && self.has_pool()
    }

    fn is_local(&self) -> bool {
        LOCAL_DISK_PREFIXES
            .iter()
            .any(|start| self.path.starts_with(start))
    }

    /// Opens the disk exclusively. The kernel refuses that while the disk or one of its partitions
    /// is mounted, used as swap, or in an array.
    fn open_exclusively(&self) -> std::io::Result<File> {
        File::options()
            .read(true)
            .custom_flags(OFlags::EXCL.bits().cast_signed())
            .open(&self.path)
    }

    fn blkid_tag(&self, name: &str) -> Option<String> {
        let output = machine::run(
            "blkid",
            &[
                "--probe",
                "--match-tag",
                name,
                "--output",
                "value",
                &self.path,
            ],
        );
        output
            .ok()
            .map(|output| output.trim().to_owned())
            .filter(|output| !output.is_empty())
    }

    pub(super) fn description(&self) -> String {
        format!(
            "{}  {}  {}",
            self.path,
            format_bytes(self.bytes()),
            self.sysfs_attribute("device/model")
        )
    }

    fn bytes(&self) -> u64 {
        self.sysfs_attribute("size")
            .parse()
            .unwrap_or(0_u64)
            .saturating_mul(SECTOR_BYTES)
    }

    fn sysfs_attribute(&self, name: &str) -> String {
        machine::read(&self.in_sysfs.join(name))
            .unwrap_or_default()
            .trim()
            .to_owned()
    }
}
