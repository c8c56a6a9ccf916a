//! The requests for new and changed servers. Hosts send them to each other, so their fields never
//! change.

use log_format::event::{
    BackupExclusion, EngineKind, ImageOffer, Mac, OwnRules, PoolRef, RecoveryPoint, Sealed,
    ServerSpec, Source, TestCall, TestCallSetting,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::networks::NicRequest;

/// A command about the test calls of one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestCallCommand {
    /// Choose the SIP account for the test calls.
    Set(TestCallSetting),
    /// Record the call that the server's host has just made for the caller.
    Record(TestCall),
}

/// A request for a new server. The cluster chooses the values that are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewServer {
    pub name: String,
    pub source: Source,
    /// The encrypted root password.
    pub password: Option<Sealed>,
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    pub host: Option<HostId>,
    /// The name of the pool that will hold the server's volume.
    pub pool: Option<String>,
    pub engine: Option<EngineKind>,
    pub memory_bytes: Option<u64>,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: Option<u32>,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// The server's first NIC and address.
    #[serde(rename = "card")]
    pub nic: NicRequest,
    /// Whether the server is started once it has been created.
    pub is_on: bool,
}

/// New settings of a server. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ServerChange {
    pub name: Option<String>,
    /// The new MAC address of the primary NIC.
    pub mac: Option<Mac>,
    /// Whether the MAC address is changed at once, while the server runs.
    pub is_live: bool,
    pub memory_bytes: Option<u64>,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: Option<u32>,
    /// When backup jobs skip the server.
    pub exclusion: Option<BackupExclusion>,
    /// The server's overrides of the cluster's protection rules.
    pub rules: Option<OwnRules>,
}

/// The encrypted settings of a new guest, apart from its root password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSetup {
    /// The guest's SSH keys, variables and SIP accounts, encrypted.
    pub sealed: Sealed,
    /// Whether the settings include an SSH key with which root can sign in.
    pub has_ssh_key: bool,
}

/// A server to be made as a copy of another one, on the same host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewClone {
    pub original: ServerId,
    pub name: String,
    /// The clone's first NIC.
    #[serde(rename = "card")]
    pub nic: NicRequest,
    /// The name of a replication job that is to include the clone.
    pub replicate: Option<String>,
    /// When backup jobs leave the clone out.
    pub exclusion: BackupExclusion,
    /// Whether the clone starts once it is made.
    pub is_on: bool,
    /// Whether the clone may use the trunks of its original.
    pub with_trunks: bool,
}

/// An image to be added to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewImage {
    pub name: String,
    /// A path on the host, or a registry's address.
    pub source: String,
    /// The host that reads and unpacks the image.
    pub host: HostId,
    /// The pool into which that host unpacks the image; `None`: its first one for containers.
    pub pool: Option<String>,
    /// The customers that may make servers from the image.
    pub offer: ImageOffer,
}

/// A server that comes from outside the cluster, with the settings that its new owner chooses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncomingServer {
    /// The settings that the server brings, not yet validated.
    pub spec: ServerSpec,
    /// `None`: the server keeps the name in `spec`.
    pub name: Option<String>,
    /// `None`: the server's owner according to the log, or else the caller's customer.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// The primary NIC; `None`: the server gets no network.
    #[serde(rename = "card")]
    pub nic: Option<NicRequest>,
    /// Whether the server is started.
    pub is_on: bool,
}

/// A server to be made from an archive that the caller sends next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewImport {
    pub new: IncomingServer,
    /// `None`: the cluster chooses a host.
    pub host: Option<HostId>,
    /// `None`: the cluster chooses a pool.
    pub pool: Option<String>,
    /// The server that was exported, by the id in its manifest.
    pub original: Option<ServerId>,
    /// Whether the new server may use its trunks although the original may still run.
    pub with_trunks: bool,
}

/// A server to be made from a backup or a recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewRestore {
    pub point: RecoveryPointId,
    /// The server's name; `None`: the original's.
    pub name: Option<String>,
    /// The primary NIC; `None`: the server gets no network.
    #[serde(rename = "card")]
    pub nic: Option<NicRequest>,
    /// Whether the new server may use its trunks although the original may still run.
    pub with_trunks: bool,
    /// `None`: the customer that owns the backup or recovery point.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
}

/// A snapshot found in an adopted pool, or a backup found in a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundRecoveryPoint {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub point: RecoveryPointId,
    pub taken_at: Timestamp,
    /// The label that a user gave to the snapshot.
    pub label: Option<String>,
    /// The server's settings, not yet validated.
    pub spec: ServerSpec,
    /// The size of the snapshot's files, if known.
    pub bytes: Option<u64>,
}

impl NewServer {
    /// A request for a server that is started at once and has default settings.
    pub fn named(name: &str, source: Source) -> Self {
        Self {
            name: name.to_owned(),
            source,
            password: None,
            customer: None,
            host: None,
            pool: None,
            engine: None,
            memory_bytes: None,
            grace_seconds: None,
            may_emulate: false,
            nic: NicRequest::default(),
            is_on: true,
        }
    }
}

impl FoundRecoveryPoint {
    /// The most recovery points in one command. Each needs up to two of a log entry's 1,024 events.
    pub const MAX: usize = 100;

    /// Converts this into a recovery point of this cluster.
    pub(super) fn into_point(
        self,
        place: PoolRef,
        purpose: log_format::event::SnapshotPurpose,
    ) -> RecoveryPoint {
        RecoveryPoint {
            server: self.server,
            id: self.point,
            place,
            purpose,
            taken_at: self.taken_at,
            profile: self.spec,
        }
    }
}
