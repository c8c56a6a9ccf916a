//! Blocked addresses, manual blocks, and unblocking.

#[cfg(feature = "schemas")]
use log_format::event::{AttackKind, Rule};
use serde::{Deserialize, Serialize};

#[cfg(feature = "schemas")]
use super::{BLOCK_ID, COUNTRY};
use super::{Evidence, Sanction, Scope};
use crate::cluster::Behind;
use crate::{List, Time};

/// A blocked address.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Block {
    /// The blocked address, or network.
    pub address: String,
    /// The country of the address, or of the network's first address; null: unknown. Only in GET
    /// /blocks and in events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = COUNTRY)))]
    pub country: Option<Option<String>>,
    /// 32 hexadecimal digits: the command that created it.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = BLOCK_ID)))]
    pub block_id: String,
    /// When it began. RFC 3339 in UTC.
    pub since: Time,
    /// When it ends; null: permanent. RFC 3339 in UTC.
    pub until: Option<Time>,
    /// soft-block closes the SIP ports only.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["soft-block", "block", "permanent"])))]
    pub sanction: Sanction,
    /// What is blocked of the address.
    pub scope: Scope,
    /// The port, if the scope is address-port.
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "Option<u32>", range(max = 65_535))
    )]
    pub port: Option<u16>,
    /// The one telephone system at which the block holds; left out if it holds at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub system: Option<String>,
    /// SIP method or protocol of the attack; null for a manual block.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = AttackKind::ALL.map(AttackKind::name))))]
    pub attack: Option<String>,
    /// The rule that triggered; null for a manual block.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = Rule::ALL.map(Rule::name))))]
    pub rule: Option<String>,
    /// How certain the source address is.
    pub evidence: Option<Evidence>,
    /// As the attacker sent it, with invisible characters escaped, cut to 200 characters.
    pub user_agent: Option<String>,
    /// Whether it is a known attack tool.
    pub known_user_agent: bool,
    /// Matches within the rule's window, on all hosts; 0 for a manual block.
    pub count: u32,
    /// The protected address; null for a manual block, or if the sum over all hosts triggered the
    /// rule.
    pub victim: Option<String>,
    /// The number of this dynamic block within the threshold's window; 0 if it does not count.
    pub strikes: u32,
    /// Dynamic blocks after which the next is permanent; 0: never.
    pub threshold: u32,
    /// Who blocked it manually.
    pub by: Option<String>,
    /// The note of a manual block.
    pub note: Option<String>,
    /// Position in the cluster's log.
    pub log_index: u64,
    /// The ids of the hosts that enforce it in their kernel. null with at: the log does not have
    /// it.
    pub enforced_on: Option<Vec<String>>,
}

/// One page of the blocked addresses.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct BlockList {
    #[serde(flatten)]
    pub list: List<Block>,
    /// What this host lacks until it has caught up with the cluster; null: nothing.
    pub behind: Option<Behind>,
}

/// The number of blocked addresses of one country.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BlockedCountry {
    /// Two letters; null: the addresses of unknown origin.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = COUNTRY)))]
    pub country: Option<String>,
    /// The number of blocked addresses.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub addresses: usize,
}

/// An address to block.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostBlock {
    /// An IPv4 or IPv6 address.
    pub address: String,
    /// Seconds; by default as long as a first dynamic block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u64", range(min = 1, max = 31_536_000))
    )]
    pub seconds: Option<u64>,
    /// The reason; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schemas", schemars(length(max = 256)))]
    pub note: String,
    /// Block the address even if it is the client's own or that of a virtual server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm: bool,
}

/// Addresses to block in one entry of the log.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostBatch {
    /// No address twice. An error names the item by its place, from 0: `items[3].seconds`.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 64)))]
    pub items: Vec<PostBlock>,
}

/// The answer to a manual block.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Blocked {
    /// 32 hexadecimal digits.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = BLOCK_ID)))]
    pub block_id: String,
    /// Position in the cluster's log.
    pub log_index: u64,
}

/// The answer to several manual blocks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BatchBlocked {
    /// In the order of the items; 32 hexadecimal digits each.
    #[cfg_attr(feature = "schemas", schemars(inner(regex(pattern = BLOCK_ID))))]
    pub block_ids: Vec<String>,
    /// Position in the cluster's log.
    pub log_index: u64,
}

/// Addresses to unblock in one entry of the log.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostUnblocked {
    /// Addresses or networks, as GET /blocks shows them.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 200)))]
    pub addresses: Vec<String>,
}

/// The answer to unblocking several addresses.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Unblocked {
    /// Position in the cluster's log; null: none of them was blocked.
    pub log_index: Option<u64>,
    /// Those that were not blocked any more, as the request has them.
    pub missing: Vec<String>,
}
