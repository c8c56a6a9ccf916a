//! Deleted servers and removed customers, whose data is kept for some days.

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::cluster::HostName;

/// A deleted server that can come back.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "DeletedVps", default)]
pub struct DeletedServer {
    pub id: String,
    pub name: String,
    /// The partition that it had.
    #[serde(rename = "partition")]
    pub customer: String,
    /// Whether that partition is removed. The server then comes back only with it.
    #[serde(rename = "partition_removed")]
    pub customer_removed: bool,
    /// The host that has its data.
    pub host: HostName,
    pub deleted_at: Time,
    /// When its data is erased at the latest.
    pub until: Time,
    /// The time of the data with which it would come back. Null while its host has yet to keep any.
    pub data_from: Option<Time>,
}

/// A removed partition that can come back.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "RemovedPartition", default)]
pub struct RemovedCustomer {
    /// Tells it from others of that name.
    pub id: String,
    pub name: String,
    pub removed_at: Time,
    /// When its data is erased at the latest.
    pub until: Time,
    /// The servers that would come back with it.
    pub servers: Vec<String>,
}

/// A partition that is on its way back, or has arrived.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionUndeleted", default)]
pub struct CustomerUndeleted {
    pub log_index: u64,
    pub name: String,
    /// Whether all is back that can be.
    pub complete: bool,
    /// Its servers that are back.
    pub servers: Vec<String>,
    /// Its servers that are not, for example since another one has the name now.
    pub left_out: Vec<String>,
    /// Whether it is suspended, as it was before its removal. Its servers are stopped then.
    pub suspended: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostUndelete {
    /// The name that it gets. Defaults to the one that it had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}
