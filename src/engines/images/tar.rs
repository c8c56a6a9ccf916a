//! Reads and writes tar archives.
//!
//! The crate `tar` is used only to decode and encode header blocks. Its own reader cannot detect a
//! truncated archive, and fails on a PAX record with a newline, which attributes may contain.

mod extensions;
mod reader;
#[cfg(test)]
mod tests;
mod writer;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

pub(super) use self::reader::{EndProof, Reader};
pub(super) use self::writer::Writer;
use super::attributes::{ACCESS_ACL, DEFAULT_ACL};
use crate::volume::root::Access;

const BLOCK_BYTES: u64 = 512;
/// The maximum number of extents of one sparse file.
pub(super) const MAX_EXTENTS: usize = 1 << 20;
/// The extended attribute of each kind of ACL, and the key of the PAX record with its text.
const ACL_KEYS: [(&str, &str); 2] = [
    (ACCESS_ACL, "SCHILY.acl.access"),
    (DEFAULT_ACL, "SCHILY.acl.default"),
];
/// The start of the key of a PAX record that holds an extended attribute.
const ATTRIBUTE_PREFIX: &str = "SCHILY.xattr.";

/// A member of an archive, without its contents.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    pub(super) kind: Kind,
    pub(super) access: Access,
    /// The modification time, since 1970.
    pub(super) modified: Duration,
    /// The extended attributes, as names and values.
    pub(super) attributes: Vec<(String, Vec<u8>)>,
    /// The ACLs that the archive has as text, each with the name of its extended attribute.
    pub(super) text_acls: Vec<(&'static str, String)>,
}

impl Entry {
    /// An entry without attributes that only root may read.
    pub(super) fn owned_by_root(name: &str, kind: Kind, modified: Duration) -> Self {
        let (attributes, text_acls) = Default::default();
        Self {
            path: name.into(),
            kind,
            access: Access::root(0o600),
            modified,
            attributes,
            text_acls,
        }
    }
}

pub(super) enum Kind {
    /// A plain file of `size` bytes. The archive holds only the extents, and the rest is holes.
    File {
        size: u64,
        extents: Vec<Extent>,
    },
    Folder,
    Symlink(PathBuf),
    HardLink(PathBuf),
    Fifo,
    /// The device 0:0, with which a layer of Docker or Podman marks a removed file.
    Whiteout,
    Device,
}

/// A range of a file that holds data.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    pub(super) offset: u64,
    pub(super) length: u64,
}

/// The number of zeros that pad `bytes` bytes of data to a whole block.
const fn padding_after(bytes: u64) -> u64 {
    (BLOCK_BYTES - bytes % BLOCK_BYTES) % BLOCK_BYTES
}

pub(super) fn bad_data(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}
