//! Files that hosts share. The log names them; they are transferred and stored beside it.

use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::ListFields;
use crate::seal::hex;

/// The SHA-256 of a file's content, which serves as the file's name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileDigest([u8; 32]);

/// A file that hosts share.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ListFields,
)]
pub struct SharedFile {
    #[field(name = "file")]
    pub digest: FileDigest,
    /// The length in bytes.
    pub size: u64,
}

impl SharedFile {
    /// Name and size of a file with these bytes.
    pub fn of(bytes: &[u8]) -> Self {
        let digest = FileDigest(Sha256::digest(bytes).into());
        Self {
            digest,
            size: u64::try_from(bytes.len()).unwrap_or(u64::MAX),
        }
    }
}

impl FileDigest {
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    pub const fn get(self) -> [u8; 32] {
        self.0
    }
}

impl fmt::Display for FileDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

impl fmt::Debug for FileDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
