//! Attacks, and their counts.

#[cfg(feature = "schemas")]
use log_format::event::{AttackKind, Rule};
use serde::{Deserialize, Serialize};

#[cfg(feature = "schemas")]
use super::{COUNTRY, POSITION};
use crate::Time;
use crate::cluster::HostName;

words! {
    /// How certain a source address is.
    Evidence { Unproven = "unproven", Proven = "proven", Corroborated = "corroborated" }
}

words! {
    /// What is done about an attack.
    Sanction {
        Observe = "observe",
        Shape = "shape",
        SoftBlock = "soft-block",
        Block = "block",
        Permanent = "permanent",
    }
}

words! {
    /// What is blocked of an address. around-phones: all but the ports of its working phones.
    Scope { Address = "address", AddressPort = "address-port", Prefix = "prefix", AroundPhones = "around-phones" }
}

/// An attack.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Attack {
    /// Log index and number within the entry.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = POSITION)))]
    pub id: String,
    /// When the host saw it, by its own clock. RFC 3339 in UTC.
    pub at: Time,
    /// The leader's time. RFC 3339 in UTC.
    pub accepted_at: Time,
    pub source: String,
    #[cfg_attr(feature = "schemas", schemars(with = "u32", range(max = 65_535)))]
    pub source_port: u16,
    pub victim: String,
    #[cfg_attr(feature = "schemas", schemars(with = "u32", range(max = 65_535)))]
    pub victim_port: u16,
    /// SIP method or protocol.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = AttackKind::ALL.map(AttackKind::name))))]
    pub attack: String,
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = Rule::ALL.map(Rule::name))))]
    pub rule: String,
    pub evidence: Evidence,
    /// The sanction that the sensor proposed.
    pub sanction: Sanction,
    /// As the attacker sent it, with invisible characters escaped, cut to 200 characters.
    pub user_agent: String,
    /// Whether it is a known attack tool.
    pub known_user_agent: bool,
    /// How often the attack matched the rule within its window.
    pub count: u32,
    /// The scope that the sensor proposed.
    pub scope: Scope,
    /// The one telephone system at which that block holds; left out if it holds at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub system: Option<String>,
    /// The account whose password or number was tried, as user@host; empty if unknown. Invisible
    /// characters are escaped.
    pub account: String,
    /// First line of the packet that triggered the rule, without secrets; may be empty. Invisible
    /// characters are escaped.
    pub line: String,
    /// The source's country at that time (ISO 3166-1), by the database of the host that saw it;
    /// null if unknown. IP Geolocation by DB-IP.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = COUNTRY)))]
    pub country: Option<String>,
    pub host: HostName,
    /// Position in the cluster's log.
    pub log_index: u64,
    /// Whether geo protection was on at that time. Null: unknown.
    pub geo_protection: Option<bool>,
    /// The host's version of Palisade at that time. Null: unknown.
    pub host_version: Option<String>,
    /// The host's kernel at that time. Null: unknown.
    pub host_kernel: Option<String>,
    /// The name of the attacked telephone system; null if it has none. Several networks can contain
    /// the victim: the smallest one names it.
    pub victim_name: Option<String>,
    /// The customer of the attacked system; null if none is known.
    pub victim_customer: Option<String>,
    /// The name of the attacker, if it is a named system such as a virtual server; else left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub source_name: Option<String>,
    /// The customer of that system; left out if none is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub source_customer: Option<String>,
}

/// The attacks of one address.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AttackSource {
    /// The attacker's address.
    pub source: String,
    /// Two letters, as of its last attack; null if unknown.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = COUNTRY)))]
    pub country: Option<String>,
    /// The number of attacks.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub attacks: usize,
    /// When the first was accepted. RFC 3339 in UTC.
    pub first_at: Time,
    /// When the last was accepted. RFC 3339 in UTC.
    pub last_at: Time,
    /// Their types: SIP methods or protocols.
    #[cfg_attr(feature = "schemas", schemars(extend("items" = { "type": "string", "enum": AttackKind::ALL.map(AttackKind::name) })))]
    pub types: Vec<String>,
}

/// The number of attacks on one protected address.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EndpointCount {
    /// The protected address.
    pub endpoint: String,
    /// The number of attacks.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub attacks: usize,
    /// The name of the telephone system; null if it has none.
    pub name: Option<String>,
    /// The customer of the attacked system; null if none is known.
    pub customer: Option<String>,
}

/// The number of attacks on the systems of one customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CustomerCount {
    /// The customer; null: systems without one.
    pub customer: Option<String>,
    /// The number of attacks.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub attacks: usize,
}

/// The number of attacks from one country.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CountryCount {
    /// Two letters; null: the attacks of unknown origin.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = COUNTRY)))]
    pub country: Option<String>,
    /// The number of attacks.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub attacks: usize,
}

/// The number of attacks within one bucket of time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RateBucket {
    /// When the bucket begins; it ends where the next one begins. RFC 3339 in UTC.
    pub since: Time,
    /// The number of attacks.
    pub attacks: usize,
}
