//! A partition as a customer: its state, and what goes with it.

use serde::{Deserialize, Serialize};

use super::{Cause, PatchCustomer, ServerCreated};

/// A partition in the list of all.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "Partition", default)]
pub struct Customer {
    pub name: String,
    pub display_name: Option<String>,
    pub contact: Option<String>,
    /// Null unless the request needs it, and without the privilege vps.read.
    pub health: Option<super::Health>,
    /// Users who name it.
    pub users: usize,
    pub servers: usize,
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["active", "suspended", "removing"])))]
    pub state: CustomerState,
}

/// What goes when a partition is removed with its contents.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionContents", default)]
pub struct CustomerContents {
    pub servers: Vec<String>,
    /// The number of snapshots, recovery points and backups.
    pub copies: usize,
    /// The replication and backup jobs that select the partition.
    pub jobs: Vec<String>,
    pub networks: Vec<String>,
    /// Users of further partitions stay, and lose this one.
    pub users: Vec<String>,
    pub roles: Vec<String>,
    /// The API tokens that are narrowed to it.
    pub tokens: Vec<String>,
}

/// A partition after a change of its state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionChanged", default)]
pub struct CustomerChanged {
    pub log_index: u64,
    pub state: CustomerState,
    /// Its servers that run.
    pub running: Vec<String>,
    /// Its servers that have not reached their wanted state, or have failed to.
    pub pending: Vec<String>,
}

/// A new customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionAdded", default)]
pub struct CustomerAdded {
    pub log_index: u64,
    /// The partition's name as it is stored.
    pub name: String,
    pub admin: Option<FirstUser>,
    pub server: Option<ServerCreated>,
    /// The jobs that copy its servers.
    pub jobs: Vec<String>,
    /// What could not be set up, and how to do that later.
    pub notes: Vec<String>,
    /// What each of `notes` says, in the same order.
    pub note_causes: Vec<Cause<NoteCode>>,
}

/// The first user of a new customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FirstUser {
    pub email: String,
    /// The console's path at which the user sets a password, for 24 hours. A repeated request does
    /// not get it again.
    pub link: Option<String>,
    /// Whether the link is mailed to the user.
    pub mailed: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSuspension {
    /// One line for the provider's own people.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostPartition", deny_unknown_fields)]
pub struct PostCustomer {
    /// Lower-case letters, digits and hyphens. Blanks become hyphens.
    pub name: String,
    /// The customer's name as people write it, in up to 100 characters. An empty text is none, as
    /// for the next two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// The person to call or write to, in one line of up to 200 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contact: Option<String>,
    /// Up to 2,000 characters that only the provider sees.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<PatchCustomer>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admin: Option<PostFirstUser>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<PostFirstServer>,
}

/// The customer's first user, who gets the role partition-admin and a link that sets a password.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostFirstUser {
    pub email: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub first_name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub last_name: String,
}

/// The customer's first server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostFirstServer {
    /// Such as asterisk.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub template: String,
    /// In place of a template: the name of an added image. Root gets a random password that is not
    /// shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Public keys with which root may sign in, each one line of authorized_keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_keys: Vec<String>,
    /// The CPU limit as a number of processors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpus: Option<f64>,
    /// The most that its files may take.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_bytes: Option<u64>,
    /// Defaults to the partition's name with -pbx.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// May be left out if there is only one. A network of the provider is then offered to the
    /// partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// Defaults to auto, the host that spreads servers best.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// Whether the server is copied and backed up, by the cluster's jobs unless others have it
    /// already. Defaults to true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jobs: Option<bool>,
}

words! {
    /// The state of a partition.
    CustomerState { Active = "active", Suspended = "suspended", Removing = "removing", Removed = "removed" }
}

words! {
    /// What could not be set up for a new customer.
    NoteCode {
        NoAddress = "no_address",
        NotMailed = "not_mailed",
        NoOffer = "no_offer",
        NoReplicationJob = "no_replication_job",
        NoBackupJob = "no_backup_job",
        NoOtherHost = "no_other_host",
        NoDataset = "no_dataset",
    }
}
