//! Datasets: the pools and restic repositories that hold backups.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{ServerProblem, is_false};
use crate::Time;
use crate::cluster::HostName;

/// A storage pool for backups, with the rule for which backups of each server stay.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Dataset {
    pub name: String,
    pub host: HostName,
    pub pool: String,
    /// Whether all backups of two days stay, besides the newest ones that `keep_last` counts.
    pub keep_recent: bool,
    pub keep_last: u16,
    pub keep_daily: u16,
    pub keep_weekly: u16,
    pub keep_monthly: u16,
    /// Whether each new backup is checked by a test boot without a network.
    pub check: bool,
    pub backups: usize,
    /// Set if the backups are in a restic repository. The pool then only restores and checks them.
    pub repository: Option<DatasetRepository>,
}

/// The restic repository of a dataset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DatasetRepository {
    pub location: String,
    /// Whether the repository was opened once. No job can use it before.
    pub open: bool,
    /// Whether the cluster's users, settings, lists and jobs are backed up there too.
    pub with_state: bool,
    pub state_backed_up_at: Option<Time>,
    /// Why the repository could not be tidied the last time.
    pub problem: Option<ServerProblem>,
    /// Whether the removal of backups was left to others.
    pub never_delete: bool,
    /// Whether the server has refused a removal. No backup expires then, until the dataset is saved
    /// again.
    pub refuses_removal: bool,
    /// When a check has last read a share of its data.
    pub verified_at: Option<Time>,
    /// What is lost or changed in it.
    pub damage: Option<ServerProblem>,
}

/// The response to a request that adds or changes a dataset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DatasetWritten {
    pub log_index: u64,
    /// The task that opens the repository and lists its backups. If it fails, a new dataset is
    /// removed again.
    pub task: Option<String>,
    /// The repository's password, if the request gave none. The API shows it only here.
    pub password: Option<String>,
}

/// Without any number to keep, all backups of two days stay, then 14 daily, 8 weekly and 6 monthly
/// ones.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostDataset {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether all backups of two days stay. It replaces `keep_last`, unless both are given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_recent: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_last: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_daily: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_weekly: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_monthly: Option<u16>,
    /// Whether each new backup is checked by a test boot without a network.
    #[serde(default, skip_serializing_if = "is_false")]
    pub check: bool,
    /// A restic repository that holds the backups: a full path, `s3:…`, `sftp:…` or `rest:…`. It is
    /// made if there is none. The dataset's pool then only restores and checks them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restic: Option<String>,
    /// The repository's password. Without it a new one is made, which the response shows once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Variables for restic, such as AWS_ACCESS_KEY_ID.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variables: Option<BTreeMap<String, String>>,
    /// Whether the cluster's users, settings, lists and jobs are backed up in the repository too.
    /// By default they are, if the caller has the privilege `host.members`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub with_state: Option<bool>,
    /// Whether the cluster leaves the removal of the repository's backups to others.
    #[serde(default, skip_serializing_if = "is_false")]
    pub never_delete: bool,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchDataset {
    /// The host that tidies the repository, and restores and checks its backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether all backups of two days stay. It replaces `keep_last`, unless both are given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_recent: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_last: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_daily: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_weekly: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_monthly: Option<u16>,
    /// Whether each new backup is checked by a test boot without a network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<bool>,
    /// The password with which the cluster opens the repository. The repository must accept it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// All variables for restic, such as AWS_ACCESS_KEY_ID. They replace the former ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variables: Option<BTreeMap<String, String>>,
    /// Whether the cluster's users, settings, lists and jobs are backed up there too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub with_state: Option<bool>,
    /// Whether the cluster leaves the removal of backups to others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub never_delete: Option<bool>,
}
