//! Events about backups outside the cluster, and about servers that come in from outside.

use serde::{Deserialize, Serialize};

use super::{Actor, Fields, Sealed, Subject};
use crate::ids::{ClusterId, Epoch};
use crate::time::Timestamp;

/// A restic repository that holds the backups of a dataset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repository {
    /// The repository as restic names it, without a password.
    pub location: String,
    /// The repository's password and keys, encrypted.
    pub secrets: Sealed,
    /// Whether the cluster's users, settings, lists and jobs are backed up there too.
    pub keeps_state: bool,
}

/// The backups of a dataset are in a repository. The dataset's pool only restores and checks them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepositoryDefined {
    /// The dataset's name.
    pub dataset: String,
    /// The repository.
    pub repository: Repository,
}

impl RepositoryDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("name", &self.dataset);
        out.string("repository", &self.repository.location);
        out.word("keeps_state", self.repository.keeps_state);
    }
}

/// The cluster's users, settings, lists and jobs are in a dataset's repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateBackedUp {
    /// The dataset's name.
    pub dataset: String,
}

impl StateBackedUp {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("name", &self.dataset);
    }
}

/// The entries before this one have brought back the users, settings, lists and jobs of another
/// cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateRestored {
    /// The cluster whose state it was.
    pub previous: ClusterId,
    /// When the state was backed up.
    pub saved_at: Timestamp,
    /// Who restored it.
    pub by: Actor,
}

impl StateRestored {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("previous", self.previous);
        out.word("saved_at", self.saved_at);
        out.actor(&self.by);
    }
}

/// A server that was added in the same entry has its volume already, in an adopted pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsAdopted {
    /// The virtual server.
    pub subject: Subject,
    /// The server's epoch. Its engine service may remember those of the former cluster.
    pub epoch: Epoch,
}

impl VpsAdopted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("epoch", self.epoch);
    }
}
