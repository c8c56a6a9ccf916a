//! The Unix user that the host process runs as. It may send requests, and images are read with its
//! rights.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::Command;
use std::thread;

use log_format::event::Problem;
use rustix::fs::{CWD, Gid, Mode, OFlags, ResolveFlags, Uid, openat2};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

use crate::context::CallContext;
use crate::problem::{invalid, quoted};
use crate::{program, records};

/// The group id (`nogroup`) for a numeric user that has no account.
const NO_GROUP: u32 = 65_534;

/// A Unix user of this machine, with its primary group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct User {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

impl User {
    pub const ROOT: Self = Self { uid: 0, gid: 0 };

    /// Finds a user by name or number.
    pub fn find(name: &str) -> Result<Self, Problem> {
        let number = |flag| {
            let output = program::run(
                program::command("id").args([flag, "--", name]),
                &CallContext::default(),
            );
            output.ok().and_then(|text| text.trim().parse().ok())
        };
        let uid = name
            .parse()
            .ok()
            .or_else(|| number("-u"))
            .filter(|uid| *uid != u32::MAX);
        let uid = uid.ok_or_else(|| {
            invalid(format!(
                "{} is not a user of this machine; name one, such as palisade",
                quoted(name)
            ))
        })?;
        Ok(Self {
            uid,
            gid: number("-g").unwrap_or(NO_GROUP),
        })
    }

    /// Runs `work` with the rights of this user.
    pub(crate) fn run_as<T: Send>(self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let as_user = || {
            if self.uid != 0 {
                // Linux keeps user and group ids per thread, so only this short-lived thread
                // changes its user.
                set_thread_groups(&[])?;
                set_thread_res_gid(Gid::ROOT, Gid::from_raw(self.gid), Gid::ROOT)?;
                set_thread_res_uid(Uid::ROOT, Uid::from_raw(self.uid), Uid::ROOT)?;
            }
            Ok(work())
        };
        thread::scope(|scope| {
            let thread = thread::Builder::new().spawn_scoped(scope, as_user)?;
            thread
                .join()
                .unwrap_or_else(|_| Err(io::ErrorKind::Other.into()))
        })
    }

    /// A command whose program runs as this user, and is killed when the thread that starts it
    /// ends.
    pub(crate) fn command(self, name: &str) -> Command {
        let mut command = program::command("setpriv");
        command.args([
            format!("--reuid={}", self.uid),
            format!("--regid={}", self.gid),
        ]);
        // Changing the user clears the parent-death signal, so set it again.
        command
            .args([
                "--clear-groups",
                "--no-new-privs",
                "--pdeathsig",
                "KILL",
                "--",
                name,
            ])
            .current_dir("/");
        command
    }

    /// Opens a regular file with the rights of this user. With root's rights, a request could copy
    /// any file of the machine into a volume.
    pub(crate) fn open(self, path: &Path) -> io::Result<File> {
        self.run_as(|| {
            // Refuse the magic links in /proc/self, which would lead to the service's own files.
            let flags = OFlags::PATH | OFlags::CLOEXEC;
            records::reopen_regular_file(&openat2(
                CWD,
                path,
                flags,
                Mode::empty(),
                ResolveFlags::NO_MAGICLINKS,
            )?)
        })?
    }

    /// Opens a file of an image with the rights of this user, and explains a failure.
    pub(crate) fn open_image(self, path: &Path) -> Result<File, Problem> {
        self.open(path)
            .map_err(|error| self.unreadable_image(path, &error))
    }

    /// Explains why this user could not open a file of an image.
    pub(crate) fn unreadable_image(self, path: &Path, error: &io::Error) -> Problem {
        let path = quoted(path.display());
        let uid = self.uid;
        if error.kind() == io::ErrorKind::PermissionDenied {
            invalid(format!(
                "the host's user ({uid}) may not read {path}; put the image where it may"
            ))
        } else {
            invalid(format!("cannot read {path} of the image: {error}"))
        }
    }
}
