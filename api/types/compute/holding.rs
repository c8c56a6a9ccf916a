//! A pool that another cluster has used, and the servers in it.

use serde::{Deserialize, Serialize};

use super::{EngineKind, is_false};
use crate::cluster::HostName;

/// The response to the adoption of a pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PoolAdoption {
    pub log_index: u64,
    /// The task that opens the pool. Null if the host has a pool at that path already.
    pub task: Option<String>,
    pub host: HostName,
    pub pool: String,
}

/// The data of one server in a pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Holding {
    /// The server's id.
    pub id: String,
    /// The server's name, or a proposal if nothing names it.
    pub name: String,
    /// Whether its settings are known. Earlier versions wrote no manifests into their pools.
    pub described: bool,
    /// Whether the cluster has this server.
    pub known: bool,
    /// Whether the pool has the server's volume, and not only snapshots of it.
    pub has_volume: bool,
    /// Whether that is an old volume of a server that lives on another host.
    #[serde(skip_serializing_if = "is_false")]
    pub has_old_volume: bool,
    /// The number of its snapshots and backups that the cluster does not list.
    pub new_copies: usize,
    pub engine: EngineKind,
    pub memory_bytes: u64,
    pub networks: Vec<HoldingNetwork>,
}

/// A network in which a server had an address.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HoldingNetwork {
    pub name: String,
    pub range: String,
    /// Null if the network had been removed, so that its range is not known.
    pub gateway: Option<String>,
    /// Whether this cluster has a network with that name or with the server's address.
    pub exists: bool,
}

/// What the cluster has made of a server's data in a pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HoldingAdopted {
    pub log_index: u64,
    pub name: String,
    /// Whether the volume has become a server.
    pub server: bool,
    /// Whether the volume has become data left behind.
    #[serde(skip_serializing_if = "is_false")]
    pub left_behind: bool,
    /// The number of copies that have become labelled snapshots of the server.
    pub snapshots: usize,
    /// The number of copies that have become backups.
    pub backups: usize,
    /// The dataset that lists these backups.
    pub dataset: Option<String>,
    /// The id of the newest of these backups.
    pub newest_backup: Option<String>,
    /// The settings in the manifest that the server has not got, since they would loosen a guard.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostAdoption {
    /// The pool's folder, loop file or ZFS dataset. For a shared pool that the host has: its pool
    /// in Ceph.
    pub path: String,
    /// The host that has the pool. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The name that the pool gets. Defaults to the one that it had before the host's
    /// reinstallation, or else to `adopted`, with a number if that is taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostHolding {
    /// The host that has the pool. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The server's name. Defaults to the one in the list of holdings, as does its memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// The server's network. Defaults to the one that it had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// Whether the server gets no network card.
    #[serde(default, skip_serializing_if = "is_false")]
    pub isolated: bool,
    /// Whether the server is started.
    #[serde(default, skip_serializing_if = "is_false")]
    pub start: bool,
    /// Whether the server also gets the settings of its manifest that loosen a guard. Only for the
    /// provider.
    #[serde(default, skip_serializing_if = "is_false")]
    pub keep_settings: bool,
}
