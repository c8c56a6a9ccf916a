//! The protection of one partition's systems: its blocks, lists and countries.

use serde::{Deserialize, Serialize};

use crate::Time;

/// What applies to an address at the systems of one partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionAddress", default)]
pub struct CustomerAddress {
    #[serde(rename = "partition")]
    pub customer: String,
    pub address: String,
    pub country: Option<String>,
    pub outcome: CustomerOutcome,
    /// Whether phones or a trunk of the partition have worked from the address.
    pub has_phones: bool,
    /// Whether some of its packets are dropped there.
    pub dropped: bool,
    /// Whether the partition's unblock would let it through.
    pub can_unblock: bool,
    pub until: Option<Time>,
    pub cause: Option<BlockCause>,
    pub sentence: String,
}

/// Why an address is blocked, as far as a partition may know.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BlockCause {
    /// attack (on a system of the partition), passwords-elsewhere, attack-elsewhere or provider.
    pub kind: BlockCauseKind,
    /// Only for an attack on a system of the partition, as are count and victim.
    pub rule: Option<String>,
    pub count: Option<u32>,
    pub victim: Option<String>,
    pub sentence: String,
}

/// A block that concerns a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionBlock", default)]
pub struct CustomerBlock {
    /// An address, or an IPv6 network.
    pub address: String,
    /// The one port that is blocked.
    pub port: Option<u16>,
    /// The one telephone system at which the block holds; left out if it holds at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub system: Option<String>,
    pub country: Option<String>,
    pub since: Time,
    /// Null: until the provider ends it.
    pub until: Option<Time>,
    pub cause: BlockCause,
    /// Whether phones or a trunk of the partition have worked from the address.
    pub has_phones: bool,
    /// What applies at the partition's systems: as in the explanation of an address.
    pub outcome: CustomerOutcome,
    pub can_unblock: bool,
}

/// An account that equipment keeps trying with a password that is refused.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ForgottenLine {
    /// As user@host. Invisible characters are escaped.
    pub account: String,
    /// The address of the equipment.
    pub source: String,
    /// The telephone system.
    pub system: String,
    /// May be empty. Invisible characters are escaped.
    pub user_agent: String,
    /// When a sensor last noted it.
    pub at: Time,
}

/// An entry on a list of a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionListEntry", default)]
pub struct CustomerListEntry {
    /// A network, or a single address.
    pub network: String,
    pub since: Time,
    /// Null: until a user removes it.
    pub until: Option<Time>,
    pub note: String,
}

/// The countries that may reach the systems of a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionCountries", default)]
pub struct CustomerCountries {
    /// off; allow: only these countries; deny: all but these.
    pub policy: CountryPolicy,
    /// Two letters each, such as DE.
    pub countries: Vec<String>,
    /// Whether the cluster has a database of countries. Without one no address is dropped.
    pub has_database: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostPartitionUnblock", deny_unknown_fields)]
pub struct PostCustomerUnblock {
    /// 1 to 200. Those that are not blocked are left out, unless none is.
    pub addresses: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostPartitionEntries", deny_unknown_fields)]
pub struct PostCustomerEntries {
    /// 1 to 200 addresses or networks. Each leaves the other list.
    pub networks: Vec<String>,
    /// For how long; without it, until a user removes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u64>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostPartitionRemoval", deny_unknown_fields)]
pub struct PostCustomerRemoval {
    /// 1 to 200 entries of the list.
    pub networks: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PutPartitionCountries", deny_unknown_fields)]
pub struct PutCustomerCountries {
    /// off; allow: only these countries; deny: all but these.
    pub policy: CountryPolicy,
    /// Up to 64, with two letters each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub countries: Vec<String>,
}

words! {
    /// What applies to an address at the systems of a partition.
    CustomerOutcome {
        Open = "open",
        Allowed = "allowed",
        Unblocked = "unblocked",
        Denied = "denied",
        Country = "country",
        ProviderDenied = "provider-denied",
        Blocked = "blocked",
        PortBlocked = "port-blocked",
        Blocklist = "blocklist",
        ProviderCountry = "provider-country",
    }
}

words! {
    /// Why an address is blocked.
    BlockCauseKind {
        Attack = "attack",
        PasswordsElsewhere = "passwords-elsewhere",
        AttackElsewhere = "attack-elsewhere",
        Provider = "provider",
    }
}

words! {
    /// What a list of countries means.
    CountryPolicy { Off = "off", Allow = "allow", Deny = "deny" }
}
