//! The service's folder: its permissions, the lock that admits one service, and the socket.

use std::fs::{self, DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use log_format::event::Problem;
use rustix::fs::{FlockOperation, Mode, fcntl_lock};
use rustix::process::{Flock, FlockType, Signal, fcntl_getlk, geteuid, kill_process, umask};

use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::process::wait_for;
use crate::user::User;
use crate::{records, wire};

/// The subfolder that holds one folder for each defined server.
pub(crate) const SERVERS: &str = "servers";
/// The subfolder that holds one file for each server, with the highest epoch seen for it.
pub(crate) const EPOCHS: &str = "fences";
/// The subfolder that caches templates that take long to build.
pub(crate) const CACHE: &str = "cache";
/// The subfolder into which root puts the hooks of networks.
pub(crate) const HOOKS: &str = "hooks";
/// How long an old service may ignore `SIGTERM` before it gets `SIGKILL`.
const SIGTERM_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a new service waits for the old one to exit. A busy disk can delay the exit.
const OLD_SERVICE_EXIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Creates the service's folder, and returns its canonical path. Fails if the host's user could
/// replace the folder, since that user could then make root run any configuration.
pub(crate) fn prepare(directory: &Path, user: User) -> Result<PathBuf, Problem> {
    if !geteuid().is_root() {
        return Err(missing("the engine service needs root; run it with `sudo`"));
    }
    let action = format!("make {}", directory.display());
    let absolute = std::path::absolute(directory).failed_to(&action)?;
    absolute
        .ancestors()
        .skip(1)
        .try_for_each(|ancestor| check_ancestor(ancestor, user))?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o711)
        .create(&absolute)
        .failed_to(&action)?;
    let real = fs::canonicalize(&absolute).failed_to(&action)?;
    real.ancestors()
        .skip(1)
        .try_for_each(|ancestor| check_ancestor(ancestor, user))?;
    for path in [&absolute, &real] {
        let metadata = fs::symlink_metadata(path).failed_to(&action)?;
        if metadata.uid() != 0 || (metadata.is_dir() && metadata.mode() & 0o002 != 0) {
            let path = quoted(path.display());
            return Err(invalid(format!(
                "the engine service's folder {path} must belong to root alone"
            )));
        }
    }
    fs::set_permissions(&real, Permissions::from_mode(0o711)).failed_to(&action)?;
    for name in [SERVERS, EPOCHS, CACHE, HOOKS] {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(real.join(name))
            .failed_to(&action)?;
    }
    Ok(real)
}

fn check_ancestor(ancestor: &Path, user: User) -> Result<(), Problem> {
    let Ok(metadata) = fs::symlink_metadata(ancestor) else {
        return Ok(());
    };
    let is_sticky = metadata.mode() & 0o1000 != 0;
    let is_writable = metadata.mode() & 0o002 != 0
        || (metadata.mode() & 0o020 != 0 && metadata.gid() == user.gid);
    if user.uid != 0
        && (metadata.uid() == user.uid || (metadata.is_dir() && is_writable && !is_sticky))
    {
        return Err(invalid(format!(
            "the host's user can change {}, so the engine service's folder cannot be below it; \
             set vps.engines to a place like /var/lib/palisade-engines",
            quoted(ancestor.display())
        )));
    }
    Ok(())
}

/// Terminates the service that holds the folder's lock, and acquires the lock. The lock is held for
/// as long as the returned file is open.
pub(crate) fn replace_running_service(directory: &Path) -> Result<File, Problem> {
    evict_and_lock(&directory.join("service.lock"), SIGTERM_TIMEOUT)
}

/// Terminates the holder of a lock, and acquires the lock. The holder is killed after `timeout`.
pub(crate) fn evict_and_lock(path: &Path, timeout: Duration) -> Result<File, Problem> {
    umask(Mode::RWXG | Mode::RWXO);
    let lock = File::create(path).failed_to("open the service's lock")?;
    let start = Instant::now();
    let is_acquired = wait_for(OLD_SERVICE_EXIT_TIMEOUT, || {
        // An `fcntl` lock is used, since it reveals the holder's PID and children do not inherit
        // it.
        if let Ok(Some(Flock {
            pid: Some(holder), ..
        })) = fcntl_getlk(&lock, &FlockType::WriteLock.into())
        {
            // Fails only if the holder has just exited.
            let _ = kill_process(
                holder,
                if start.elapsed() < timeout {
                    Signal::TERM
                } else {
                    Signal::KILL
                },
            );
        }
        fcntl_lock(&lock, FlockOperation::NonBlockingLockExclusive).is_ok()
    });
    if is_acquired {
        Ok(lock)
    } else {
        Err(failed(
            "the engine service that runs in this folder does not end",
        ))
    }
}

/// Creates the service's socket, to which only root and `user` can connect.
pub(crate) fn listen(directory: &Path, user: User) -> Result<UnixListener, Problem> {
    let steps = || {
        let path = wire::socket_path(directory);
        let draft = directory.join("new.sock");
        records::remove(&draft)?;
        let listener = UnixListener::bind(wire::ShortPath::to(&draft)?)?;
        listener.set_nonblocking(true)?;
        fs::set_permissions(&draft, Permissions::from_mode(0o600))?;
        std::os::unix::fs::chown(&draft, Some(user.uid), None)?;
        fs::rename(draft, path).map(|()| listener)
    };
    steps().failed_to("open the socket")
}
