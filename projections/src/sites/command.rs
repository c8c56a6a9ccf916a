//! The values in the commands and reports about sites.

use log_format::event::{Sealed, SettingsAtSource, SourceState};
use log_format::ids::{HostId, PairingId, ServerId};
use serde::{Deserialize, Serialize};

/// A source's report to its site about one server. The two clusters also exchange this type as
/// JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedServer {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub state: SourceState,
    /// The server's settings at the source, not yet validated; `None` for a deleted server.
    pub settings: Option<SettingsAtSource>,
}

/// New settings for a cluster that sends its copies here. A field that is `None` stays as it is, or
/// gets its default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SourceChange {
    /// The most bytes that the copies may take; 0: no quota.
    pub quota_bytes: Option<u64>,
    /// For how many days the first recovery point of each day is kept.
    pub keep_days: Option<u16>,
}

/// An invitation to another cluster to send its copies here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewInvitation {
    /// The other cluster's name in this one. A source of that name is invited again, and keeps its
    /// recovery points.
    pub name: String,
    /// The pairing's id. If a source with this name exists, this is its id.
    pub id: PairingId,
    /// This cluster's key for the pairing.
    pub key: Sealed,
    /// SHA-256 of the invitation's secret.
    pub secret_hash: [u8; 32],
    /// The host that receives the copies.
    pub host: HostId,
    /// The customer that owns the copies; `None`: `system`.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// Quota and retention.
    #[serde(rename = "terms")]
    pub policy: SourceChange,
}

/// A site that has accepted this cluster's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pairing {
    pub id: PairingId,
    /// This cluster's key for the pairing.
    pub key: Sealed,
    /// SHA-256 of the site's public key.
    pub pin: [u8; 32],
    /// The host and port at which the site listens.
    pub address: String,
}
