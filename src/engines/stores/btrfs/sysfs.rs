//! What the kernel shows of a btrfs file system in /sys: its disks and its quota groups.

use std::fs;
use std::path::{Path, PathBuf};

use log_format::event::Problem;

use crate::context::CallContext;
use crate::files;
use crate::problem::failed;
use crate::program::{command, run};

/// The folder of one file system in /sys/fs/btrfs.
pub(super) struct Sysfs(PathBuf);

/// The counts of one subvolume's quota group.
#[derive(Clone, Copy)]
pub(super) struct Qgroup {
    pub(super) id: u64,
    /// The bytes that the subvolume refers to, with `unwritten_bytes`.
    pub(super) used_bytes: u64,
    /// The bytes that wait in the page cache, or are on the disk and wait for the next commit.
    pub(super) unwritten_bytes: u64,
    pub(super) limit_bytes: Option<u64>,
}

impl Sysfs {
    pub(super) fn of(folder: &Path) -> Result<Self, Problem> {
        let mut find = command("findmnt");
        find.args([
            "--noheadings",
            "--nofsroot",
            "--output",
            "SOURCE",
            "--target",
        ])
        .arg(folder);
        let source = PathBuf::from(
            run(&mut find, &CallContext::default())?
                .lines()
                .last()
                .unwrap_or_default(),
        );
        // A name in /dev/mapper is a link to the kernel's name.
        let source = source.canonicalize().unwrap_or(source);
        let mut file_systems = fs::read_dir("/sys/fs/btrfs")
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path());
        let found = source
            .file_name()
            .and_then(|name| file_systems.find(|path| path.join("devices").join(name).exists()));
        found
            .map(Self)
            .ok_or_else(|| failed(format!("/sys/fs/btrfs does not show {}", folder.display())))
    }

    /// The file system's disks as `major:minor`. A partition stands for its disk, since only a
    /// whole disk can be throttled.
    pub(super) fn devices(&self) -> Result<Vec<String>, Problem> {
        let number = |name: String| {
            let device = self.0.join("devices").join(name);
            let file = device.join(if device.join("partition").exists() {
                "../dev"
            } else {
                "dev"
            });
            let number =
                fs::read_to_string(file).map_err(files::failed("find the pool's disks"))?;
            Ok(number.trim().to_owned())
        };
        files::list_names(&self.0.join("devices"))?
            .into_iter()
            .map(number)
            .collect()
    }

    pub(super) fn has_quotas(&self) -> bool {
        self.0.join("qgroups").exists()
    }

    /// Whether the counts are wrong until a rescan has ended. Linux shows this since 6.1.
    pub(super) fn is_inconsistent(&self) -> bool {
        self.read_qgroup_number("inconsistent") == Some(1)
    }

    pub(super) fn qgroup(&self, id: u64) -> Option<Qgroup> {
        let number = |name| self.read_qgroup_number(&format!("0_{id}/{name}"));
        // A commit moves bytes from the first count to the second, so reading in this order misses
        // none.
        let unwritten_bytes = number("rsv_data")?;
        let used_bytes = number("referenced")?.saturating_add(unwritten_bytes);
        let limit_bytes = number("max_referenced").filter(|bytes| *bytes > 0);
        Some(Qgroup {
            id,
            used_bytes,
            unwritten_bytes,
            limit_bytes,
        })
    }

    pub(super) fn exclusive_bytes(&self, id: u64) -> Option<u64> {
        self.read_qgroup_number(&format!("0_{id}/exclusive"))
    }

    fn read_qgroup_number(&self, path: &str) -> Option<u64> {
        fs::read_to_string(self.0.join("qgroups").join(path))
            .ok()?
            .trim()
            .parse()
            .ok()
    }
}
