//! Builds a system's packages into a tar archive, and keeps the archive in the host's cache.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::BufReader;
use std::path::Path;
use std::sync::{Mutex, TryLockError};
use std::time::Duration;

use engine_protocol::Priority;
use log_format::event::Problem;

use super::debian::{BASE_FILES, System};
use super::units::MASKED_UNITS;
use crate::context::CallContext;
use crate::images::layer;
use crate::problem::IoContext;
use crate::process::wait_for;
use crate::volume::launch::Launch;
use crate::volume::root::Root;
use crate::{background, program, records};

/// A cached archive that is older than this is rebuilt, to get security updates.
const CACHE_LIFETIME: Duration = Duration::from_secs(14 * 24 * 3_600);
/// A part of each archive's file name. Raise it when a list of packages or `bootstrap.sh` changes,
/// so that no host uses an archive of an earlier version.
const ARCHIVE_VERSION: u32 = 3;

/// The open archive of a template. It stays readable when a newer one replaces it in the cache.
pub(crate) struct Archive {
    system: &'static System,
    file: File,
}

impl Archive {
    /// Opens the system's archive, and first builds it if it is missing or old.
    pub(super) fn open_or_build(
        system: &'static System,
        cache: &Path,
        context: &CallContext,
    ) -> Result<Self, Problem> {
        let path = cache.join(format!(
            "{}-{}-v{ARCHIVE_VERSION}.tar",
            system.name,
            system.release()
        ));
        if !is_fresh(&path) {
            match refresh(system, &path, cache, context) {
                Err(problem) if path.exists() => {
                    context.check_cancelled()?;
                    tracing::warn!(
                        "using an old archive of the template {}: {problem}",
                        system.name
                    );
                }
                other => other?,
            }
        }
        Ok(Self {
            system,
            file: File::open(&path).failed_to("open the template's archive")?,
        })
    }

    /// A number that changes whenever [`Self::unpack`] would write other files.
    pub(in crate::images) fn fingerprint(&self) -> Result<u64, Problem> {
        let metadata = self
            .file
            .metadata()
            .failed_to("examine the template's archive")?;
        let mut hasher = DefaultHasher::new();
        (
            metadata.len(),
            metadata.modified().ok(),
            env!("CARGO_PKG_VERSION"),
        )
            .hash(&mut hasher);
        (self.system, BASE_FILES, MASKED_UNITS).hash(&mut hasher);
        Ok(hasher.finish())
    }

    /// Writes all files that are the same for each server from the template.
    pub(in crate::images) fn unpack(
        self,
        root: &Root,
        context: &CallContext,
    ) -> Result<Launch, Problem> {
        layer::unpack_root_archive(BufReader::new(self.file), root, context)?;
        self.system.configure(root)
    }
}

fn is_fresh(archive: &Path) -> bool {
    let age = fs::metadata(archive)
        .and_then(|metadata| metadata.modified())
        .ok()
        .and_then(|at| at.elapsed().ok());
    age.is_some_and(|age| age <= CACHE_LIFETIME)
}

/// Builds the archive, unless another call has built it meanwhile. One build runs at a time.
fn refresh(
    system: &System,
    archive: &Path,
    cache: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    static BUILDING: Mutex<()> = Mutex::new(());
    let mut lock = None;
    wait_for(Duration::MAX, || {
        lock =
            Some(BUILDING.try_lock()).filter(|lock| !matches!(lock, Err(TryLockError::WouldBlock)));
        lock.is_some() || context.check_cancelled().is_err()
    });
    context.check_cancelled()?;
    if is_fresh(archive) {
        return Ok(());
    }
    background::run(Priority::Background, || {
        bootstrap(system, archive, &cache.join("building"), context)
    })?;
    remove_earlier_archives(system, archive, cache)
        .failed_to("remove the template's earlier archives")
}

fn bootstrap(
    system: &System,
    archive: &Path,
    scratch: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    records::remove(scratch)
        .and_then(|()| fs::create_dir(scratch))
        .failed_to("make room for the template")?;
    let draft = scratch.join("draft.tar");
    // The build has its own namespaces, so that its mounts and processes end with it.
    let mut command = program::command("unshare");
    command
        .args(["--mount", "--pid", "--mount-proc", "--kill-child"])
        .env("TMPDIR", scratch);
    command.args(["sh", "-c", include_str!("bootstrap.sh"), "bootstrap.sh"]);
    command
        .arg(system.release())
        .arg(system.package_list())
        .arg(&draft);
    let built = program::run(&mut command, context).and_then(|_| {
        let synced = File::open(&draft).and_then(|file| file.sync_all());
        synced
            .and_then(|()| fs::rename(&draft, archive))
            .failed_to("keep the template's archive")
    });
    built.and(records::remove(scratch).failed_to("remove what built the template"))
}

/// Removes the system's archives of other releases and versions, such as `debian.tar`.
fn remove_earlier_archives(system: &System, current: &Path, cache: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(cache)? {
        let path = entry?.path();
        let template = path
            .file_stem()
            .and_then(|stem| stem.to_str()?.split('-').next());
        if template == Some(system.name)
            && path.extension().is_some_and(|end| end == "tar")
            && path != current
        {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}
