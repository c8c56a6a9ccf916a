//! The Unix user that the host process runs as. It may send requests, and images are read with its
//! rights.

use std::fs::File;
use std::io;
use std::path::Path;
use std::thread;

use log_format::event::Problem;
use rustix::fs::{CWD, Gid, Mode, OFlags, ResolveFlags, Uid, openat2};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

use crate::problem::{invalid, quoted};
use crate::records;
use crate::stores::{CallContext, program};

/// The group id (`nogroup`) for a numeric user that has no account.
const NO_GROUP: u32 = 65_534;

/// A Unix user of this machine, with its primary group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct User {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

impl User {
    /// The user root.
    pub const ROOT: Self = Self { uid: 0, gid: 0 };

    /// Finds a user by name or number.
    pub fn find(name: &str) -> Result<Self, Problem> {
        let number = |flag| {
            let said = program::run(program::command("id").args([flag, "--", name]), &CallContext::default());
            said.ok().and_then(|text| text.trim().parse().ok())
        };
        let uid = name.parse().ok().or_else(|| number("-u")).filter(|uid| *uid != u32::MAX);
        let uid = uid.ok_or_else(|| {
            invalid(format!("{} is not a user of this machine; name one, such as palisade", quoted(name)))
        })?;
        Ok(Self { uid, gid: number("-g").unwrap_or(NO_GROUP) })
    }

    /// Opens a regular file with the rights of this user. With root's rights, a request could copy
    /// any file of the machine into a volume.
    pub(crate) fn open(self, path: &Path) -> io::Result<File> {
        let open = || {
            if self.uid != 0 {
                // Linux keeps user and group ids per thread, so only this short-lived thread
                // changes.
                set_thread_groups(&[])?;
                set_thread_res_gid(Gid::ROOT, Gid::from_raw(self.gid), Gid::ROOT)?;
                set_thread_res_uid(Uid::ROOT, Uid::from_raw(self.uid), Uid::ROOT)?;
            }
            // Refuse the magic links in /proc/self, which would lead to the service's own files.
            let flags = OFlags::PATH | OFlags::CLOEXEC;
            records::reopen_regular_file(&openat2(
                CWD,
                path,
                flags,
                Mode::empty(),
                ResolveFlags::NO_MAGICLINKS,
            )?)
        };
        thread::scope(|scope| scope.spawn(open).join()).unwrap_or_else(|_| Err(io::ErrorKind::Other.into()))
    }

    /// Like [`Self::open`], with an error message that suits a file of an image.
    pub(crate) fn open_image(self, path: &Path) -> Result<File, Problem> {
        self.open(path).map_err(|error| {
            let path = quoted(path.display());
            if error.kind() == io::ErrorKind::PermissionDenied {
                let uid = self.uid;
                invalid(format!("the host's user ({uid}) may not read {path}; put the image where it may"))
            } else {
                invalid(format!("cannot read {path} of the image: {error}"))
            }
        })
    }
}
