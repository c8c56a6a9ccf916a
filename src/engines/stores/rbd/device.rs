//! Maps an image to this host and mounts its btrfs: with the kernel's RBD, or else through FUSE.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex};
use std::time::Duration;

use log_format::event::{MissingPrerequisite, Problem};
use serde_json::json;

use super::ceph::Ceph;
use crate::context::CallContext;
use crate::files;
use crate::problem::IoContext;
use crate::process::{Process, wait_for};
use crate::program::{self, command, first_missing_program};
use crate::records::held;

const DAEMON: &str = "qemu-storage-daemon";
const KERNEL_DEVICES: &str = "/sys/bus/rbd/devices";
const TRIAL_BYTES: u64 = 4 << 20;
/// How long the daemon gets to give the image's lock back.
const QUIT_TIMEOUT: Duration = Duration::from_secs(10);
/// With `notreelog`, syncing one file makes the writes of all files in the image durable. MariaDB
/// sometimes skips the sync of a table, and would otherwise lose rows: see
/// docs/internals/fencing.md.
const MOUNT_OPTIONS: &str = "noatime,notreelog,discard=async,_netdev";
/// Where a btrfs has its magic number, which `mkfs` writes last.
const MAGIC: (u64, [u8; 8]) = (0x1_0040, *b"_BHRfS_M");

static HAS_KERNEL_RBD: LazyLock<bool> = LazyLock::new(|| {
    // A failure is ignored: the driver may be built into the kernel.
    let _ = run(command("modprobe").args(["--quiet", "rbd"]));
    Path::new(KERNEL_DEVICES).exists()
});

fn run(command: &mut std::process::Command) -> Result<(), Problem> {
    program::run(command, &CallContext::default()).map(drop)
}

/// What this host lacks for a shared pool.
pub(in crate::stores) fn missing_prerequisite() -> Option<MissingPrerequisite> {
    let for_fuse =
        || first_missing_program(&[(DAEMON, "qemu-system-common qemu-utils qemu-block-extra")]);
    first_missing_program(&[("rbd", "ceph-common"), ("mkfs.btrfs", "btrfs-progs")])
        .or_else(|| if *HAS_KERNEL_RBD { None } else { for_fuse() })
}

/// Maps a small image as for a server, and reads it. The kernel's client may fail where Ceph's
/// programs work.
pub(super) fn test_image_access(ceph: &Ceph) -> Result<(), Problem> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = held(&ONE_AT_A_TIME);
    let device = Device {
        ceph,
        image: format!("palisade-trial-{}", ceph.host),
        folder: ceph.folder.join("trial"),
    };
    let remove = || {
        device.unmap(QUIT_TIMEOUT)?;
        ceph.remove(&device.image)
            .and_then(|()| files::remove(&device.folder))
    };
    // A service that was killed may have left a test image.
    remove().and_then(|()| files::make_folder(&device.folder))?;
    let read_result = ceph
        .create(&device.image, TRIAL_BYTES)
        .and_then(|()| device.map())
        .and_then(|source| {
            File::open(source)
                .and_then(|file| file.read_exact_at(&mut [0; 512], 0))
                .failed_to("read an image")
        });
    let removed = remove();
    read_result.and(removed)
}

pub(super) struct Device<'a> {
    pub(super) ceph: &'a Ceph,
    pub(super) image: String,
    /// The server's subfolder in the pool's folder.
    pub(super) folder: PathBuf,
}

/// A line of the kernel's table of mounts.
pub(super) struct Mounted {
    pub(super) device: String,
    is_read_only: bool,
}

impl Device<'_> {
    pub(super) fn mount_point(&self) -> PathBuf {
        self.folder.join("mount")
    }

    fn export_file(&self) -> PathBuf {
        self.folder.join("image.raw")
    }

    fn daemon(&self) -> Option<Process> {
        Process::from_pid_file(&self.folder.join("daemon.pid"), &self.image, |user| {
            user == 0
        })
    }

    /// Looks the mount up without touching the file system, which may hang.
    pub(super) fn mounted(&self) -> Option<Mounted> {
        let mount = files::mount_in(&self.mount_point()).ok()??;
        Some(Mounted {
            device: mount.source,
            is_read_only: mount.is_read_only,
        })
    }

    /// Whether the file system is mounted and can never write again, as after a fence.
    pub(super) fn is_dead(&self) -> bool {
        self.mounted().is_some_and(|mounted| {
            mounted.is_read_only
                || (mounted.device.starts_with("/dev/loop") && self.daemon().is_none())
        })
    }

    /// Opens the image with a client of its own, so that a fence hits no other server. Returns a
    /// block device or a file.
    pub(super) fn map(&self) -> Result<PathBuf, Problem> {
        self.map_as(true)
    }

    /// Mounts the image so that nothing in it changes, and no client loses its lock.
    pub(super) fn mount_for_reading(&self) -> Result<(), Problem> {
        let mount_point = self.mount_point();
        let source = files::make_folder(&mount_point).and_then(|()| self.map_as(false))?;
        let options = format!(
            "ro,rescue=nologreplay{}",
            if *HAS_KERNEL_RBD { "" } else { ",loop" }
        );
        run(command("mount")
            .args(["-t", "btrfs", "-o", &options])
            .arg(source)
            .arg(&mount_point))
    }

    fn map_as(&self, is_writable: bool) -> Result<PathBuf, Problem> {
        if *HAS_KERNEL_RBD {
            let monitors = &self.ceph.access.monitors;
            let uses_v1_protocol = (monitors.contains("v1:") || monitors.contains(":6789"))
                && !monitors.contains("v2:");
            let options = format!(
                "--options={},noshare,noudev{}",
                if is_writable { "exclusive" } else { "ro" },
                if uses_v1_protocol {
                    ""
                } else {
                    ",ms_mode=prefer-crc"
                }
            );
            return Ok(self
                .ceph
                .call("rbd", &["map", &self.image, &options])?
                .trim()
                .into());
        }
        let file = self.export_file();
        File::create(&file).failed_to("make the file for an image")?;
        let export = json!({
            "type": "fuse", "id": "export", "node-name": "disk", "mountpoint": file.to_string_lossy(),
            "writable": is_writable, "allow-other": "off",
        });
        let mut daemon = command(DAEMON);
        daemon
            .args(["--daemonize", "--pidfile"])
            .arg(self.folder.join("daemon.pid"));
        let mut options = self.ceph.block_options(&self.image, "disk");
        options
            .as_object_mut()
            .map(|members| members.insert("read-only".to_owned(), json!(!is_writable)));
        daemon.args(["--blockdev", &options.to_string()]);
        run(daemon.args(["--export", &export.to_string()]))
            .map(|()| file)
            .map_err(explain_missing_driver)
    }

    /// Mounts what [`Self::map`] has returned. Creates a file system only if the image is new and
    /// has none.
    pub(super) fn mount(&self, source: &Path, is_new: bool) -> Result<(), Problem> {
        let mut magic = [0; 8];
        let mount_point = self.mount_point();
        File::open(source)
            .and_then(|file| file.read_exact_at(&mut magic, MAGIC.0))
            .failed_to("read the image")?;
        if is_new && magic != MAGIC.1 {
            // Ceph keeps several copies of the metadata already.
            run(command("mkfs.btrfs")
                .args(["-q", "-f", "--nodiscard", "-m", "single"])
                .arg(source))?;
        }
        files::make_folder(&mount_point)?;
        let options = format!(
            "{MOUNT_OPTIONS}{}",
            if *HAS_KERNEL_RBD { "" } else { ",loop" }
        );
        run(command("mount")
            .args(["-t", "btrfs", "-o", &options])
            .arg(source)
            .arg(&mount_point))?;
        if !*HAS_KERNEL_RBD && let Some(mounted) = self.mounted() {
            // Without direct IO, data that is read is only cached twice.
            let _ = run(command("losetup").args(["--direct-io=on", &mounted.device]));
        }
        run(command("btrfs")
            .args(["filesystem", "resize", "max"])
            .arg(mount_point))
    }

    /// Flushes the image's data from the page cache.
    pub(super) fn flush(&self) -> Result<(), Problem> {
        let flush =
            |_| File::open(self.mount_point()).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
        self.mounted()
            .map_or(Ok(()), flush)
            .failed_to("write the volume to Ceph")
    }

    /// Unmounts and unmaps. Writes that Ceph has not accepted within `timeout` are given up.
    pub(super) fn close(&self, timeout: Duration) -> Result<(), Problem> {
        std::thread::scope(|scope| {
            let unmounting = scope.spawn(|| {
                // Fails if this client was fenced.
                let _ = self.flush();
                // Removing the folder also unmounts it in the namespaces of running containers.
                unmount(&self.mount_point()).and_then(|()| files::remove_empty(&self.mount_point()))
            });
            let is_clean = wait_for(timeout, || unmounting.is_finished());
            self.unmap(if is_clean {
                QUIT_TIMEOUT.min(timeout)
            } else {
                Duration::ZERO
            })?;
            unmounting.join().unwrap_or(Ok(()))
        })
    }

    fn unmap(&self, timeout: Duration) -> Result<(), Problem> {
        if let Some(daemon) = self.daemon() {
            daemon.signal(rustix::process::Signal::TERM.as_raw());
            wait_for(timeout, || daemon.has_ended());
            daemon.kill();
            wait_for(QUIT_TIMEOUT, || daemon.has_ended());
        }
        for number in files::list_names(Path::new(KERNEL_DEVICES)).unwrap_or_default() {
            let has_attribute = |(name, value): (&str, &String)| {
                fs::read_to_string(format!("{KERNEL_DEVICES}/{number}/{name}"))
                    .is_ok_and(|contents| contents.trim() == value)
            };
            if [
                ("name", &self.image),
                ("pool", &self.ceph.access.pool),
                ("cluster_fsid", &self.ceph.fsid),
            ]
            .into_iter()
            .all(has_attribute)
            {
                self.ceph.call(
                    "rbd",
                    &[
                        "unmap",
                        &format!("/dev/rbd{number}"),
                        "--options=force,noudev",
                    ],
                )?;
            }
        }
        unmount(&self.export_file()).and_then(|()| files::remove(&self.export_file()))
    }
}

fn unmount(mount_point: &Path) -> Result<(), Problem> {
    files::mount_in(mount_point)?.map_or(Ok(()), |_| {
        run(command("umount")
            .args(["--lazy", "--no-canonicalize"])
            .arg(mount_point))
    })
}

pub(super) fn explain_missing_driver(problem: Problem) -> Problem {
    if problem.detail.contains("Unknown driver") {
        return crate::problem::failed(
            "QEMU cannot use Ceph on this host; run `apt-get install qemu-block-extra`",
        );
    }
    problem
}
