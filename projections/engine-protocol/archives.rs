//! Requests that export and import servers: manifests, archives, and pools of other clusters.

use std::net::IpAddr;

use log_format::event::{EngineKind, Mac};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{EpochToken, Manifest};

/// A request about manifests, an import, or a pool that the cluster does not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ArchiveRequest {
    /// Writes each manifest into its pool, beside the volume or snapshot that it describes, which
    /// need not exist yet. A manifest is removed with its data.
    Describe(Vec<(String, Manifest)>),
    /// Adds an existing pool to this service, without changing its data. Answered by
    /// [`crate::EngineResponse::Capabilities`].
    AdoptPool {
        name: String,
        /// The pool's folder, loop file or ZFS dataset.
        path: String,
    },
    /// Lists the servers that have data in the named pool. Answered by
    /// [`crate::EngineResponse::StoredServers`].
    #[serde(rename = "Holdings")]
    StoredServers(String),
    /// Waits until an [`ArchiveSession::Import`] has made this volume, and fails as that session
    /// does. It also fails if no such session is open for a minute.
    AwaitImport(EpochToken),
}

/// A session that carries a server as one `.tar.zst`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ArchiveSession {
    /// Sends the archive of the manifest's snapshot in this pool. If the manifest names none, the
    /// service takes a snapshot of the volume, and removes it afterwards.
    Export(String, Box<Manifest>),
    /// Receives an archive, and makes it this server's volume in this pool once it is whole.
    Import(String, EpochToken),
    /// Like `Import`, but fails as soon as the server needs a disk of more than this many bytes.
    ImportWithin(String, EpochToken, u64),
    /// Receives a machine's root file system as a tar archive, and makes it this server's volume in
    /// this pool. The number limits the disk's size in bytes. Replies with an [`ImportResult`] as
    /// JSON.
    MoveIn(String, EpochToken, Option<u64>),
    /// Sends the [`crate::Listing`] of a container's files.
    List(ServerId),
    /// Receives a later [`crate::Pass`] of an import for a stopped container, and replies with an
    /// [`ImportResult`] as JSON.
    Pass {
        #[serde(rename = "vps")]
        server: ServerId,
        /// Whether the archive has only changes, after the paths that are to be removed.
        has_changes: bool,
        /// The size of the server's disk, which the files of the pass must fit.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        disk_bytes: Option<u64>,
    },
}

impl ArchiveSession {
    /// The server that the session reads or creates.
    pub const fn server(&self) -> ServerId {
        match self {
            Self::Export(_, manifest) => manifest.id,
            Self::Import(_, epoch_token)
            | Self::ImportWithin(_, epoch_token, _)
            | Self::MoveIn(_, epoch_token, _) => epoch_token.server,
            Self::List(server) | Self::Pass { server, .. } => *server,
        }
    }
}

/// What one pass of an import has changed in a machine's files, and the settings that it found in
/// them. All fields are untrusted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImportResult {
    /// One line for each change.
    pub changes: Vec<String>,
    /// The machine's first IPv4 address.
    pub address: Option<IpAddr>,
    /// The MAC address of the NIC that has `address`.
    pub mac: Option<Mac>,
    /// The machine's memory, in bytes.
    pub memory_bytes: Option<u64>,
}

impl ImportResult {
    /// The origin of an imported machine, in place of a template's name.
    pub const ORIGIN: &str = "(moved in)";
}

/// The source of an image that is made from a server, written as `server:NAME/ID`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServerSource(pub ServerId);

impl ServerSource {
    /// The prefix of such a source.
    pub const PREFIX: &str = "server:";
    /// What the log puts before the path of an image that is an export.
    pub const EXPORT_PREFIX: &str = "export:";

    /// Parses an image's source; `None` if it does not name a server.
    pub fn parse(source: &str) -> Option<Self> {
        ServerId::parse(source.strip_prefix(Self::PREFIX)?.rsplit('/').next()?).map(Self)
    }

    /// The source for a server of this name.
    pub fn to_source_text(self, name: &str) -> String {
        format!("{}{name}/{}", Self::PREFIX, self.0)
    }
}

/// The data of one server in a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The engine that runs the pool's data.
    pub engine: EngineKind,
    /// The lowest epoch that the service accepts for the server.
    pub epoch: Epoch,
    /// The server's volume and its snapshots, the oldest first and the volume last.
    pub copies: Vec<StoredCopy>,
    /// The host name inside the guest, if no manifest names the server. It is untrusted.
    pub host_name: Option<String>,
}

/// A volume or a snapshot in a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredCopy {
    /// The snapshot; `None`: the volume.
    pub point: Option<RecoveryPointId>,
    /// When the data arrived in the pool, according to the store.
    pub made_at: Timestamp,
    /// `None` if an earlier version made the copy, or the manifest cannot be read.
    pub manifest: Option<Manifest>,
}
