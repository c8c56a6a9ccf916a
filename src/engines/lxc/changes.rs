//! Detects whether the files or services of a running container have changed since a given time.
//!
//! The writer of a file is unknown, so a service's own writes count too, except in the folders for
//! logs, caches and temporary files.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use log_format::event::Problem;
use rustix::fs::{Mode, OFlags};

use super::Container;
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::problem::{IoContext, failed, quoted};
use crate::records;
use crate::volume::ROOTFS;

/// The paths whose changes a rollback need not undo. They include those to which apt and dpkg write
/// before they change a package.
const TRANSIENT_PATHS: [&str; 12] = [
    "run",
    "tmp",
    "var/cache",
    "var/lib/apt/lists",
    "var/lib/apt/periodic",
    "var/lib/dpkg/lock",
    "var/lib/dpkg/lock-frontend",
    "var/lib/dpkg/triggers/Lock",
    "var/lib/systemd/timers",
    "var/log",
    "var/run",
    "var/tmp",
];
/// The kernel stamps files by a clock that is up to one tick behind.
const CLOCK_TICK: Duration = Duration::from_millis(10);
/// The maximum number of levels of folders that are searched. A deeper one counts as changed.
const MAX_DEPTH: usize = 128;

pub(crate) struct Watch {
    server_dir: ServerDir,
    /// When the watch began, as the time since 1970.
    began_at: Duration,
    services: BTreeSet<u32>,
}

impl Watch {
    pub(crate) fn begin(server_dir: ServerDir) -> Result<Self, Problem> {
        let services =
            service_pids(&server_dir).ok_or_else(|| failed("the server does not run"))?;
        let now = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        Ok(Self {
            server_dir,
            began_at: now.saturating_sub(CLOCK_TICK),
            services,
        })
    }

    /// Describes one change since the watch began, the first that is found; `None` if nothing has
    /// changed.
    pub(crate) fn first_change(
        &self,
        volume: &Path,
        context: &CallContext,
    ) -> Result<Option<String>, Problem> {
        if service_pids(&self.server_dir).as_ref() != Some(&self.services) {
            return Ok(Some("a service has started or ended".to_owned()));
        }
        let changed = changed_file(&volume.join(ROOTFS), Path::new(""), self.began_at, context);
        Ok(changed
            .failed_to("search the server's files")?
            .map(|path| quoted(Path::new("/").join(path).display())))
    }
}

/// The PIDs of a container's first process and of its children, which include all daemons.
fn service_pids(server_dir: &ServerDir) -> Option<BTreeSet<u32>> {
    let init = Container::find(server_dir)?.init_process()?;
    let children = init
        .children()
        .into_iter()
        .filter(|child| !child.has_ended());
    Some(
        children
            .map(|child| child.id())
            .chain([init.id()])
            .collect(),
    )
}

/// Finds the first file at or below `host_path` whose ctime is after a given time. No program can
/// set a ctime back, and a removal changes the parent's. `path` is the same file's path in the
/// container.
fn changed_file(
    host_path: &Path,
    path: &Path,
    since: Duration,
    context: &CallContext,
) -> io::Result<Option<PathBuf>> {
    if TRANSIENT_PATHS
        .iter()
        .any(|transient_path| path == Path::new(transient_path))
    {
        return Ok(None);
    }
    context.check_cancelled().map_err(io::Error::other)?;
    let metadata = fs::symlink_metadata(host_path)?;
    let seconds = Duration::from_secs(metadata.ctime().try_into().unwrap_or_default());
    let changed_at =
        seconds + Duration::from_nanos(metadata.ctime_nsec().try_into().unwrap_or_default());
    if since <= changed_at || path.components().count() > MAX_DEPTH {
        return Ok(Some(path.to_owned()));
    }
    if !metadata.is_dir() {
        return Ok(None);
    }
    // Follow no link: the guest may replace the folder with one meanwhile.
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let folder: OwnedFd = rustix::fs::open(host_path, flags, Mode::empty())?;
    for entry in fs::read_dir(records::path_of(&folder))? {
        let entry = entry?;
        if let Some(changed) =
            changed_file(&entry.path(), &path.join(entry.file_name()), since, context)?
        {
            return Ok(Some(changed));
        }
    }
    Ok(None)
}
