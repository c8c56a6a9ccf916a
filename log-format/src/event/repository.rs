//! Events about backups outside the cluster, and about servers that come in from outside.

use serde::{Deserialize, Serialize};

use super::{Actor, Fields, ListFields, Problem, Sealed, Subject};
use crate::ids::{ClusterId, Epoch, HostId};
use crate::time::Timestamp;

/// A restic repository that holds the backups of a dataset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Repository {
    /// The repository as restic names it, without a password.
    #[field(name = "repository")]
    pub location: String,
    /// The repository's password and keys, encrypted.
    #[field(skip)]
    pub secrets: Sealed,
    /// Whether the cluster's users, settings, lists and jobs are backed up there too.
    pub keeps_state: bool,
}

/// The backups of a dataset are in a repository. The dataset's pool only restores and checks them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RepositoryDefined {
    /// The dataset's name.
    #[field(name = "name")]
    pub dataset: String,
    pub repository: Repository,
}

/// The cluster leaves the removal of a repository's backups to others, or no longer does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RepositoryRemovalSet {
    /// The dataset's name.
    #[field(name = "name")]
    pub dataset: String,
    /// Whether the cluster removes nothing there.
    pub never_deletes: bool,
}

/// One of the equal shares into which a repository's data is divided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataShare {
    /// The share's number, from 1.
    pub number: u8,
    /// How many shares there are.
    pub of: u8,
}

impl DataShare {
    /// All data.
    pub const WHOLE: Self = Self { number: 1, of: 1 };
}

impl std::fmt::Display for DataShare {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}/{}", self.number, self.of)
    }
}

/// The task that tidies a repository, and starts in the same entry, also reads a share of its data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RepositoryCheckBegun {
    /// The dataset's name.
    #[field(name = "name")]
    pub dataset: String,
    pub share: DataShare,
}

/// What a check of a repository has found, after the repairs that were possible.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Integrity {
    /// Nothing is wrong.
    Whole,
    /// Backups lack data. The index is correct, so new backups store that data again.
    LacksData(Problem),
    /// Damaged files are still in use, and can corrupt new backups.
    Damaged(Problem),
}

impl Integrity {
    /// The name in the API.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::LacksData(_) => "lacks_data",
            Self::Damaged(_) => "damaged",
        }
    }

    /// What is wrong.
    pub const fn problem(&self) -> Option<&Problem> {
        match self {
            Self::Whole => None,
            Self::LacksData(problem) | Self::Damaged(problem) => Some(problem),
        }
    }
}

/// The task that tidies a repository has learnt something about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RepositoryExamined {
    /// The dataset's name.
    #[field(name = "name")]
    pub dataset: String,
    /// Whether the repository's server has refused a removal.
    pub refuses_removal: bool,
    /// The result of the repository's check, if the task made one.
    #[field(with = list_integrity)]
    pub integrity: Option<Integrity>,
}

fn list_integrity(integrity: &Option<Integrity>, out: &mut Fields) {
    if let Some(integrity) = integrity {
        out.word("integrity", integrity.name());
        if let Some(problem) = integrity.problem() {
            problem.list_fields(out);
        }
    }
}

/// The cluster's users, settings, lists and jobs are in a dataset's repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct StateBackedUp {
    /// The dataset's name.
    #[field(name = "name")]
    pub dataset: String,
}

/// The entries before this one have brought back the users, settings, lists and jobs of another
/// cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct StateRestored {
    /// The cluster whose state it was.
    pub previous: ClusterId,
    /// When the state was backed up.
    pub saved_at: Timestamp,
    pub by: Actor,
}

/// Stands for any host of a lost cluster in the events of a recovered one, which reuses their ids.
pub const LOST_HOST: HostId = HostId::new(0);

/// A part of a log entry from a lost cluster's audit log. The parts in one entry together form that
/// entry, whose events are only read as a record and never applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RecordCarried {
    /// Counts the parts of the entry, from 0.
    pub part: u32,
    /// The name of the host that received the request.
    pub host_name: String,
    /// Whether the record is about the customers that came with the restored state, and not about
    /// earlier ones with the same names.
    #[field(skip)]
    pub is_of_present_customers: bool,
    /// This part of the entry's envelope.
    #[field(name = "length", count)]
    pub bytes: Vec<u8>,
}

impl RecordCarried {
    /// The most bytes of a part.
    pub const MAX_BYTES: usize = 32 << 10;
}

/// A server that was added in the same entry has its volume already, in an adopted pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerAdopted {
    pub subject: Subject,
    /// The server's epoch. Its engine service may remember those of the former cluster.
    pub epoch: Epoch,
}

/// A host has found the folder of a repository on a network file system, or no longer does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RepositoryLocated {
    /// The repository's dataset.
    #[field(name = "name")]
    pub dataset: String,
    pub host: HostId,
    /// Whether another machine holds the folder.
    #[field(name = "remote")]
    pub is_remote: bool,
}
