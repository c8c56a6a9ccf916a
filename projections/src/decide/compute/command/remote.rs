//! The commands about things outside the cluster: archives, pools of other clusters, repositories
//! and sites. Variants are only added at the end, and their fields never change.
//!
//! A *source* is a paired cluster that sends its recovery points here. A *site* is a paired cluster
//! that receives this cluster's.

use ipnet::IpNet;
use log_format::event::{
    Dataset, PoolRef, Problem, RecoveryPoint, Repository, RepositoryExamined, Sealed, ServerSpec,
    SettingsAtSource, SharedFile, SourceState, StoreKind,
};
use log_format::ids::{Epoch, HostId, PairingId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{NicRequest, Retired};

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

/// A new server whose manifest the provider vouches for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trusted {
    /// Import the server, as [`RemoteCommand::ImportCopy`] does.
    Import(Box<NewImport>),
    /// Restore the server, as [`RemoteCommand::RestoreInto`] does.
    Restore(NewRestore),
    /// Adopt the server, as [`RemoteCommand::AdoptServer`] does.
    Adopt(PoolRef, ServerId, Epoch, Box<IncomingServer>),
}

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

impl FoundRecoveryPoint {
    /// The most recovery points in one command. Each needs up to two of a log entry's 1,024 events.
    pub const MAX: usize = 100;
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

/// A user's command about archives, adopted pools, repositories or sites.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteCommand {
    /// Keeps the position of an earlier form of [`Self::ImportCopy`].
    Import(Retired),
    /// Add the existing pool at this path to the cluster, under this name.
    AdoptPool { pool: PoolRef, path: String },
    /// Turn a volume in a pool into a server with this id and epoch.
    AdoptServer {
        pool: PoolRef,
        id: ServerId,
        epoch: Epoch,
        server: Box<IncomingServer>,
    },
    /// List snapshots in a pool: as labelled snapshots of their server, or else as backups.
    AdoptPoints {
        pool: PoolRef,
        points: Vec<FoundRecoveryPoint>,
    },
    /// Add a dataset whose backups are in a repository.
    AddRepository {
        dataset: Dataset,
        repository: Repository,
    },
    /// Change the settings or keys of a dataset whose backups are in a repository.
    ChangeRepository {
        dataset: Dataset,
        repository: Repository,
    },
    /// Invite another cluster to send its copies here.
    Invite(NewInvitation),
    /// Add a site under this name, or pair the site of this name again.
    AddSite { name: String, pairing: Pairing },
    /// Change the quota and the retention of a source.
    ChangeSource { name: String, change: SourceChange },
    /// End a pairing. With `with_points`, a source's recovery points are removed too. If they are
    /// kept, the source's name is kept as well.
    RemoveSite { name: String, with_points: bool },
    /// Map a source's network to a local one; `None` removes the mapping.
    MapNetwork {
        source: String,
        network: String,
        local_network: Option<String>,
    },
    /// Run a source's server here, from this recovery point or else its newest one.
    TakeOver {
        server: ServerId,
        point: Option<RecoveryPointId>,
    },
    /// Fetch a server back from the site that has taken it over, to its own host if that host
    /// answers.
    FailBack(ServerId),
    /// Fetch a server back from the site that has taken it over, to this host.
    FailBackTo { server: ServerId, host: HostId },
    /// Make a server from an archive that the caller sends next.
    ImportCopy(Box<NewImport>),
    /// Make a server from a backup, perhaps for another customer.
    RestoreInto(NewRestore),
    /// Create a server with all the settings of its manifest, even those that weaken a safeguard.
    KeepSettings(Trusted),
    /// Add or change a dataset in a repository, and say whether backups are removed there.
    DefineRepository {
        dataset: Dataset,
        repository: Repository,
        /// Whether the dataset is added rather than changed.
        is_new: bool,
        /// Whether the cluster leaves the removal of backups to another machine.
        never_deletes: bool,
    },
    /// Read all data in the repository of this dataset, and repair what can be repaired.
    CheckRepository(String),
    /// Validate an [`Self::ImportCopy`] without changing anything.
    TryImport(Box<NewImport>),
}

/// A host's findings from a repository or another cluster. All ids are this cluster's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteReport {
    /// The repository of this dataset has these backups.
    Found {
        dataset: String,
        backups: Vec<FoundRecoveryPoint>,
    },
    /// The repository of this dataset lacks these backups.
    Missing {
        dataset: String,
        backups: Vec<RecoveryPointId>,
    },
    /// The cluster's state is in the repository of this dataset.
    StateBackedUp(String),
    /// A cluster with this key presents the secret of an invitation.
    Paired {
        /// The name of the source.
        site: String,
        /// SHA-256 of the secret.
        secret_hash: [u8; 32],
        /// SHA-256 of the source's public key.
        pin: [u8; 32],
    },
    /// A source offers a recovery point.
    Offered {
        /// The name of the source.
        site: String,
        copy: Box<FoundRecoveryPoint>,
        /// The kind of storage that the recovery point needs.
        store: StoreKind,
        /// How many of the server's newest recovery points the source wants to keep.
        keep: u16,
    },
    /// The offered recovery point has arrived completely.
    Received {
        /// The name of the source.
        site: String,
        /// The recovery point. Its size is the length of its stream.
        copy: Box<FoundRecoveryPoint>,
        /// Whether its server answered SIP.
        answers_sip: bool,
        /// How many of the server's newest recovery points the source wants to keep.
        keep: u16,
    },
    /// A source has sent its blocks and its allowlist.
    Lists {
        /// The name of the source.
        site: String,
        /// The shared file with the blocked networks.
        file: SharedFile,
        /// The number of networks in that file, and of those that were left out.
        counts: (u32, u32),
        allowed: Vec<IpNet>,
    },
    /// A source requests a snapshot of its server that runs here. The source repeats the request
    /// until the snapshot is in the log.
    SnapshotWanted {
        /// The name of the source.
        site: String,
        server: ServerId,
        /// The id that the snapshot gets.
        point: RecoveryPointId,
        /// Whether the server is stopped first.
        is_last: bool,
    },
    /// A source reports its failbacks. At most one server is removed at a time.
    Failbacks {
        /// The name of the source.
        site: String,
        /// The servers that the source is fetching.
        open: Vec<ServerId>,
        /// The servers that run at the source again, each with the last snapshot that it fetched.
        done: Vec<(ServerId, RecoveryPointId)>,
    },
    /// The result of a request to a site.
    SiteAnswered {
        /// The name of the site.
        site: String,
        /// The finished failbacks that the request to the site named.
        reported: Vec<(ServerId, RecoveryPointId)>,
        /// The servers that the site has taken over, or why that is not known.
        taken_over: Result<Vec<ServerId>, Problem>,
    },
    /// A source reports the states of its servers.
    ServersReported {
        source: String,
        servers: Vec<ReportedServer>,
    },
    /// The site with this name runs these servers, each with whether it is switched on there.
    PowerAtSite {
        site: String,
        servers: Vec<(ServerId, bool)>,
    },
    /// The findings of a repository's maintenance task.
    Examined(RepositoryExamined),
    /// A source has sent a recovery point as an incremental stream from `base`, or as a full stream
    /// if `base` is `None`.
    BuiltOn {
        source: String,
        server: ServerId,
        base: Option<RecoveryPointId>,
    },
}

impl FoundRecoveryPoint {
    /// Converts this into a recovery point of this cluster.
    pub(in crate::decide::compute) fn into_point(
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
