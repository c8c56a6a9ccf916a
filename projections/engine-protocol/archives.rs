//! Requests that take servers out of the cluster and into it: manifests, archives, and pools of
//! other clusters.

use log_format::event::EngineKind;
use log_format::ids::{Epoch, PointId, VpsId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Fence, Manifest};

/// A request about manifests, an import, or a pool that the cluster does not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ArchiveRequest {
    /// Writes each manifest into its pool, beside the volume or snapshot that it describes. That
    /// data may be still to come. A manifest is removed with its data.
    Describe(Vec<(String, Manifest)>),
    /// Makes an existing pool one of this service, without a change to its data. Answered by
    /// [`crate::EngineResponse::Survey`].
    AdoptPool {
        /// The name that the pool gets.
        name: String,
        /// The pool's folder, loop file or ZFS dataset.
        path: String,
    },
    /// Lists the servers of which the pool with this name has data. Answered by
    /// [`crate::EngineResponse::Holdings`].
    Holdings(String),
    /// Waits until an [`ArchiveSession::Import`] has made this volume, and fails as that session
    /// does. It also fails if no such session is open for a minute.
    AwaitImport(Fence),
}

/// A session that carries a server as one `.tar.zst`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ArchiveSession {
    /// Sends the archive of the manifest's snapshot in this pool. If the manifest names none, the
    /// service takes a snapshot of the volume, and removes it afterwards.
    Export(String, Box<Manifest>),
    /// Receives an archive, and makes it this server's volume in this pool once it is whole.
    Import(String, Fence),
    /// The same, but it fails as soon as the server turns out to need a disk of more bytes.
    ImportWithin(String, Fence, u64),
}

impl ArchiveSession {
    /// The virtual server that is read or made.
    pub const fn vps(&self) -> VpsId {
        match self {
            Self::Export(_, manifest) => manifest.id,
            Self::Import(_, fence) | Self::ImportWithin(_, fence, _) => fence.vps,
        }
    }
}

/// The data of one server in a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The server's id.
    pub vps: VpsId,
    /// The engine that runs the pool's data.
    pub engine: EngineKind,
    /// The lowest epoch that the service accepts for the server.
    pub epoch: Epoch,
    /// The server's volume and its snapshots, the oldest first and the volume last.
    pub copies: Vec<HeldCopy>,
    /// The host name inside the guest, if no manifest names the server. It is untrusted.
    pub host_name: Option<String>,
}

/// A volume or a snapshot in a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldCopy {
    /// The snapshot; `None`: the volume.
    pub point: Option<PointId>,
    /// When it came into the pool, as the store knows it.
    pub made_at: Timestamp,
    /// Its description; `None`: an earlier version made it, or the file cannot be read.
    pub manifest: Option<Manifest>,
}
