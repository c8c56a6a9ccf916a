//! Entries of the allowlist and the denylist.

use serde::{Deserialize, Deserializer, Serialize};

use crate::{List, Time};

words! {
    /// How an entry came onto its list.
    ListSource { Manual = "manual", Threshold = "threshold" }
}

words! {
    /// How much of an entry the other list overrides.
    ShadowExtent { Whole = "whole", Part = "part" }
}

/// One page of the allowlist or the denylist.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AddressListPage {
    #[serde(flatten)]
    pub list: List<Listed>,
}

/// A network on a list.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Listed {
    /// An address, or a network with its prefix length.
    pub network: String,
    /// The number of its addresses: a power of two.
    #[serde(deserialize_with = "power_of_two")]
    #[cfg_attr(feature = "schemas", schemars(with = "f64"))]
    pub addresses: u128,
    /// The note; may be empty.
    pub note: String,
    /// Who added it or changed it last.
    pub by: String,
    /// When it was added.
    pub since: Time,
    /// When it expires; null: never.
    pub expires: Option<Time>,
    /// Added manually or by an import, or after too many blocks.
    pub source: ListSource,
    pub shadowed_by: Option<Shadow>,
    /// The entry that added or changed it.
    pub log_index: u64,
}

/// A JSON reader keeps the size of an IPv6 network as a float, and may miss it by its last digit.
fn power_of_two<'de, D: Deserializer<'de>>(json: D) -> Result<u128, D::Error> {
    let exponent = f64::deserialize(json)?.log2().round() as u32;
    Ok(1_u128.checked_shl(exponent).unwrap_or(u128::MAX))
}

/// An entry of the other list that overrides this one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Shadow {
    /// The other list's network.
    pub network: String,
    /// How much of this entry it overrides.
    pub extent: ShadowExtent,
}

/// Networks to add to a list.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostListed {
    /// No network twice. An error names the item by its place, from 0: `items[3].network`.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 64)))]
    pub items: Vec<PostItem>,
    /// Deny a network even if it contains the client's own address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm: bool,
}

/// One network to add.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostItem {
    /// An address, or a network with its prefix length: none wider than /8 (IPv6: /16).
    pub network: String,
    /// Seconds until it expires; by default never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 31_536_000)))]
    pub seconds: Option<u64>,
    /// The reason; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schemas", schemars(length(max = 256)))]
    pub note: String,
}

/// Networks to remove from a list.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostRemoved {
    /// No network twice. An error names the item by its place, from 0: `items[3].network`.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 64)))]
    pub items: Vec<PostRemovedItem>,
    /// Remove them even if that blocks the client's own address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm: bool,
}

/// One network to remove.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostRemovedItem {
    /// An address or network as the list has it.
    pub network: String,
}

/// The whole entry of a network.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutListed {
    /// When it expires; by default never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Time>,
    /// The reason; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schemas", schemars(length(max = 256)))]
    pub note: String,
    /// Deny a network even if it contains the client's own address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm: bool,
}
