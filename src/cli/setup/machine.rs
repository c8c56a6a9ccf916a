//! Runs the system's tools, and writes its files.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use plumbing::whole_file::{self, Draft};

use crate::Failure;

/// The search path for tools. It is fixed, since root's own path lacks sbin after a plain `su`.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const LOCK: &str = "/run/palisade-setup.lock";
pub(super) const UNITS: &str = "/etc/systemd/system";
/// How long a host that has just started may take to get ready.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(300);

pub(super) fn output(program: &str, arguments: &[&str]) -> anyhow::Result<Output> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("PATH", PATH)
        .env("LC_ALL", "C")
        .output()
        .with_context(|| format!("run {program}"))
}

/// Runs a tool and returns its output, or fails with its error message.
pub(super) fn run(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let Output {
        status,
        stdout,
        stderr,
    } = output(program, arguments)?;
    ensure!(
        status.success(),
        "{program} {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&stderr).trim()
    );
    Ok(String::from_utf8_lossy(&stdout).into_owned())
}

pub(super) fn succeeds(program: &str, arguments: &[&str]) -> bool {
    run(program, arguments).is_ok()
}

pub(super) fn has_program(program: &str) -> bool {
    PATH.split(':')
        .any(|folder| Path::new(folder).join(program).exists())
}

pub(super) fn require_program(program: &str, package: &str) -> anyhow::Result<()> {
    ensure!(
        has_program(program),
        "{program} is missing; run `apt-get install {package}`"
    );
    Ok(())
}

/// Whether the packages for servers are installed. A host without them only protects.
pub(super) fn can_run_servers() -> bool {
    has_program("lxc-start") && has_program("mkfs.btrfs")
}

pub(super) fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}

/// The entries of a folder in order; none if it is missing.
pub(super) fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(
        fs::read_dir(folder)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path()),
    );
    paths.sort();
    paths
}

/// Writes a file atomically: after a power cut it is complete, or as before. It keeps its mode.
pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let write = || {
        // The leading dot hides the temporary file from tools that read a whole folder.
        let draft = Draft::at(
            &path.with_file_name(".palisade-new"),
            path,
            whole_file::PRIVATE_MODE,
        )?;
        let mode = path
            .metadata()
            .map_or(Permissions::from_mode(0o644), |old| old.permissions());
        draft.file().set_permissions(mode)?;
        draft.commit(text.as_bytes())
    };
    write().with_context(|| format!("write {}", path.display()))
}

/// Takes the lock that keeps a second setup from running while the returned file is open.
pub(super) fn lock() -> Result<File, Failure> {
    let file = File::options()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(LOCK);
    let file = file.with_context(|| format!("open {LOCK}"))?;
    let advice = "another `palisade setup` runs on this machine; finish or end it first";
    file.try_lock()
        .map_err(|_| Failure::Refused(advice.to_owned()))?;
    Ok(file)
}

/// Repeats an attempt until it succeeds or the time is over.
pub(super) fn retry<T, E>(timeout: Duration, attempt: impl Fn() -> Result<T, E>) -> Result<T, E> {
    let started_at = Instant::now();
    loop {
        match attempt() {
            Err(_) if started_at.elapsed() < timeout => std::thread::sleep(PAUSE),
            result => return result,
        }
    }
}
