//! The requests about shared pools. See docs/internals/fencing.md.

use log_format::event::{CephPool, EngineKind};
use log_format::ids::{RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::{EpochToken, Password};

/// A server's image in a shared pool, as a host is to connect it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attachment {
    /// The server and its epoch. Ceph stores the highest epoch, which applies to all hosts.
    #[serde(rename = "fence")]
    pub epoch_token: EpochToken,
    /// The pool's name on this host.
    pub pool: String,
    pub engine: EngineKind,
    /// The size of the server's disk; 0 if it has no fixed size.
    pub disk_bytes: u64,
    /// Whether the server is new in the pool, so that a missing image is made.
    pub is_new: bool,
    /// Whether this is the copy for a restore test. Its QEMU has no network, so its disk stays a
    /// file.
    #[serde(rename = "is_drill")]
    pub is_restore_test: bool,
}

/// An image that no server runs from, and whose host was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OrphanedImage {
    /// An image that was claimed in a later epoch is left alone.
    #[serde(rename = "fence")]
    pub epoch_token: EpochToken,
    pub pool: String,
    /// `None`: the log refers to nothing in the image, so the whole image is removed.
    pub engine: Option<EngineKind>,
    /// The snapshot to take of the volume first.
    pub keep_as: Option<RecoveryPointId>,
}

/// A request about a shared pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum SharedRequest {
    /// Makes a pool of Ceph usable under this name, with this key. Answered by the new
    /// capabilities.
    MakePool(String, CephPool, Password),
    /// Claims a server's images in this pool, and makes Ceph refuse the clients of other hosts.
    /// Answered by [`crate::EngineResponse::Fenced`].
    Fence(EpochToken, String),
    /// Does what `Fence` does, and then connects the image. Starting a server includes this.
    Attach(Attachment),
    /// Like a wipe, but the data stays in this pool.
    Detach(EpochToken, String),
    /// Checks the key and Ceph's settings. Answered by [`crate::EngineResponse::Advice`].
    Examine(String),
    /// Takes over an image from a removed host, and removes its volume. Fails with `Missing` if a
    /// snapshot was requested and there was no volume.
    Inherit(OrphanedImage),
}

/// The name under which a server's image in a shared pool is a pool of its own.
pub fn image_pool(pool: &str, server: ServerId) -> String {
    format!("{pool}@{server}")
}
