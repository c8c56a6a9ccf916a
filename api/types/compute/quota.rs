//! The quotas of a partition, and the capacity of the hosts.

use serde::{Deserialize, Serialize};

use super::{CustomerContents, CustomerState, given_or_null};
use crate::Time;
use crate::cluster::HostName;

/// A partition with its quotas, and what it uses.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionQuotas", default)]
pub struct CustomerQuotas {
    pub name: String,
    pub display_name: Option<String>,
    pub contact: Option<String>,
    /// The provider's note. Null for the customer himself.
    pub note: Option<String>,
    pub health: super::Health,
    /// A later partition of the same name has another one. 0 is the partition system.
    pub id: u32,
    /// The limits that every server gets which the customer makes.
    pub limits: CustomerLimits,
    /// The most that the partition may have. Null for the partition system, which has no quotas.
    pub quota: Option<Amounts>,
    /// What the partition has. A server without a limit of its own counts as one processor and as
    /// 10 GiB of disk. Its snapshots count whole for the disk, and a check counts while it runs.
    pub used: Amounts,
    /// The quotas that the provider has set. The others have their defaults.
    pub set: Vec<String>,
    pub state: CustomerState,
    pub suspended_since: Option<Time>,
    /// Why it is suspended. Only for the provider, as is the next.
    pub reason: Option<String>,
    /// What goes when it is removed with its contents.
    pub contents: Option<CustomerContents>,
}

/// The limits for each server of a partition; null: none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionLimits", default)]
pub struct CustomerLimits {
    pub processes: Option<u32>,
    pub swap_bytes: Option<u64>,
    pub io_mbps: Option<u32>,
    pub bandwidth_mbps: Option<u32>,
}

/// An amount of everything that a quota limits.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Amounts {
    pub servers: u64,
    pub memory_bytes: u64,
    pub cpus: f64,
    pub disk_bytes: u64,
    pub addresses: u64,
    pub users: u64,
    pub roles: u64,
}

/// The memory of all hosts, and how far it may be overbooked.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ClusterCapacity {
    /// The memory that a host's servers may have together, in percent of the host's own.
    pub memory_percent: u32,
    pub hosts: Vec<HostCapacity>,
}

/// What a host can give to virtual servers. Its figures are null until it has reported them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostCapacity {
    pub host: HostName,
    pub servers: usize,
    pub processors: Option<u32>,
    pub memory_bytes: Option<u64>,
    /// The memory of the host's servers, running or not.
    pub booked_memory_bytes: u64,
    /// The memory that the host's servers may have together.
    pub bookable_memory_bytes: Option<u64>,
}

/// New texts, quotas and limits of a partition. Null gives a quota or a limit its default; those
/// left out stay.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PatchPartition", deny_unknown_fields)]
pub struct PatchCustomer {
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
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub servers: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub memory_bytes: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub cpus: Option<Option<f64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub disk_bytes: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub addresses: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub users: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub roles: Option<Option<u64>>,
    /// This and the next three are limits for each server. Servers with a higher one get it at
    /// once.
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub processes: Option<Option<u32>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub swap_bytes: Option<Option<u64>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub io_mbps: Option<Option<u32>>,
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub bandwidth_mbps: Option<Option<u32>>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutCapacity {
    /// The memory that a host's servers may have together, in percent of the host's own.
    pub memory_percent: u32,
}
