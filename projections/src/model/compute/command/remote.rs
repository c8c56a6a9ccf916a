//! The commands about things outside the cluster: archives, pools of other clusters, repositories
//! and sites. Variants are only added at the end, and their fields never change.
//!
//! A *source* is a paired cluster that sends its recovery points here. A *site* is a paired cluster
//! that receives this cluster's.

use ipnet::IpNet;
use log_format::event::{
    Dataset, PoolRef, Problem, Repository, RepositoryExamined, SharedFile, StoreKind,
};
use log_format::ids::{Epoch, HostId, RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use super::Retired;
use crate::servers::{FoundRecoveryPoint, IncomingServer, NewImport, NewRestore};
use crate::sites::{NewInvitation, Pairing, ReportedServer, SourceChange};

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
