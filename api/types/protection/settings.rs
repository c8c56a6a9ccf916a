//! The firewall's settings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[cfg(feature = "schemas")]
use super::COUNTRY;
use crate::Time;

words! {
    /// Whether hosts drop blocked addresses.
    EnforcementMode { Block = "block", Watch = "watch" }
}

words! {
    /// What a rule or a feed does.
    RuleMode { Off = "off", Observe = "observe", Enforce = "enforce", StopNew = "stop-new" }
}

words! {
    /// Which ports a block closes.
    BlockScope { Signalling = "signalling", Everything = "everything", Servers = "servers" }
}

words! {
    /// Whether the named countries are the allowed or the blocked ones.
    GeoPolicy { Allow = "allow", Deny = "deny" }
}

words! {
    /// A named set of settings.
    Preset { Standard = "standard", SipprotCompat = "sipprot-compat" }
}

// The schema also describes `PutFirewallSettings`, so it requires only what a change must have.
/// The firewall's settings. An answer has all members. A change keeps the optional members that it
/// leaves out, and the modes of the rules that it does not name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("required" = REQUIRED)))]
#[serde(default)]
pub struct FirewallSettings {
    /// The ports with SIP over UDP and TCP.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 64)))]
    pub sip_ports: Vec<Ports>,
    /// The number of failed authentications within a minute that triggers the rule
    /// `bad-registrations`.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 1_000)))]
    pub bad_registrations_per_minute: u32,
    /// The length in seconds of an address's first block, its second, and so on. The last value
    /// applies to all further blocks.
    #[cfg_attr(
        feature = "schemas",
        schemars(length(min = 1, max = 16), inner(range(min = 60, max = 31_536_000)))
    )]
    pub block_seconds: Vec<u64>,
    /// The number of blocks within 30 days after which the next one is permanent. With 0, none is.
    #[cfg_attr(feature = "schemas", schemars(range(max = 32)))]
    pub block_threshold: u32,
    /// The User-Agents of attack tools. They are compared by whole words at the start of the
    /// header, and case matters.
    #[cfg_attr(
        feature = "schemas",
        schemars(length(max = 128), inner(length(max = 256)))
    )]
    pub blocked_user_agents: Vec<String>,
    /// With `block`, the hosts drop blocked addresses. With `watch`, they detect and show
    /// everything, and drop nothing.
    pub mode: EnforcementMode,
    /// The ports that a block closes. `signalling` closes those of SIP, DNS, TFTP and HTTP, so that
    /// calls from a shared address go on. With `servers`, a proven or manual block also closes all
    /// other ports of the cluster's servers. `everything` closes all ports.
    pub block_scope: BlockScope,
    pub geo: GeoProtection,
    /// The number of feeds that must list an address before it is blocked.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 16)))]
    pub feed_quorum: u32,
    /// The URL that gets a POST request for each incident, or empty for none. Only its scheme and
    /// host are shown, with `/***` for the rest. Sending it back in that form changes nothing.
    #[cfg_attr(feature = "schemas", schemars(length(max = 256)))]
    pub webhook: String,
    /// The mode of each rule, by its name. With `off` the rule does not run, with `observe` it only
    /// reports attacks, and with `enforce` it blocks them.
    #[cfg_attr(feature = "schemas", schemars(schema_with = "rule_modes"))]
    pub rules: BTreeMap<String, RuleMode>,
    /// The preset that equals these settings, if there is one. It is ignored in a change.
    pub preset: Option<Preset>,
    /// Whether a person has changed or confirmed the settings. It is ignored in a change.
    pub chosen: bool,
    /// The number of changes so far, which is also the ETag.
    pub version: u64,
}

#[cfg(feature = "schemas")]
const REQUIRED: [&str; 6] = [
    "sip_ports",
    "bad_registrations_per_minute",
    "block_seconds",
    "block_threshold",
    "blocked_user_agents",
    "mode",
];

#[cfg(feature = "schemas")]
fn rule_modes(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
    let mode = generator.subschema_for::<RuleMode>();
    let rules =
        log_format::event::Rule::ALL.map(|rule| (rule.name().to_owned(), mode.clone().into()));
    schemars::json_schema!({ "type": "object", "properties": serde_json::Map::from_iter(rules) })
}

/// An inclusive range of ports.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Ports {
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u32", range(min = 1, max = 65_535))
    )]
    pub first: u16,
    /// Not below first.
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u32", range(min = 1, max = 65_535))
    )]
    pub last: u16,
}

/// The countries that are blocked, or the only ones that are allowed. Addresses of unknown
/// countries, allowlisted ones, and those that registered within a day are never blocked by
/// country.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("required" = ["enabled", "policy", "countries"])))]
#[serde(default)]
pub struct GeoProtection {
    pub enabled: bool,
    /// allow: only these countries are allowed; deny: these are blocked.
    pub policy: GeoPolicy,
    /// ISO 3166-1, two letters.
    #[cfg_attr(feature = "schemas", schemars(length(max = 300), inner(regex(pattern = COUNTRY))))]
    pub countries: Vec<String>,
    /// When the previous countries return, unless POST /settings/firewall/confirm comes first;
    /// null: nothing is on trial. Ignored in a change. RFC 3339 in UTC.
    pub confirm_until: Option<Time>,
    /// Seconds until then. Ignored in a change.
    pub confirm_seconds: Option<u64>,
}

/// All settings, as a client wants them; an absent one stays as it is. Numbers have 64 bits, so
/// that one too large gets an error of its own. Its schema is that of [`FirewallSettings`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutFirewallSettings {
    pub sip_ports: Vec<PutPorts>,
    pub bad_registrations_per_minute: u64,
    pub block_seconds: Vec<u64>,
    pub block_threshold: u64,
    pub blocked_user_agents: Vec<String>,
    pub mode: EnforcementMode,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_scope: Option<BlockScope>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub geo: Option<PutGeo>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feed_quorum: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<String, RuleMode>,
    /// Ignored: accepted so that settings can be sent back as they were read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preset: Option<Preset>,
    /// Ignored, like `preset`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chosen: Option<bool>,
    /// Must equal `If-Match` if present.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
}

#[cfg(feature = "schemas")]
impl schemars::JsonSchema for PutFirewallSettings {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "PutFirewallSettings".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        generator.subschema_for::<FirewallSettings>()
    }
}

impl PutFirewallSettings {
    /// The request that changes none of these settings.
    pub fn keeping(settings: &FirewallSettings) -> Self {
        let ports = |ports: &Ports| PutPorts {
            first: ports.first.into(),
            last: ports.last.into(),
        };
        Self {
            sip_ports: settings.sip_ports.iter().map(ports).collect(),
            bad_registrations_per_minute: settings.bad_registrations_per_minute.into(),
            block_seconds: settings.block_seconds.clone(),
            block_threshold: settings.block_threshold.into(),
            blocked_user_agents: settings.blocked_user_agents.clone(),
            mode: settings.mode.clone(),
            ..Self::default()
        }
    }
}

/// An inclusive range of ports, as a client wants it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutPorts {
    pub first: u64,
    pub last: u64,
}

/// Blocked or allowed countries, as a client wants them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutGeo {
    pub enabled: bool,
    pub policy: GeoPolicy,
    pub countries: Vec<String>,
    /// Ignored, like the next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirm_until: Option<Time>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirm_seconds: Option<u64>,
}

// A host merges the body into its settings as JSON, and reads the result as `PutFirewallSettings`.
/// A merge patch (RFC 7396) without null. Arrays are replaced as a whole.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = refer_to_settings))]
#[serde(deny_unknown_fields)]
pub struct FirewallSettingsPatch {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "()"))]
    pub sip_ports: Option<Vec<Ports>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bad_registrations_per_minute: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_seconds: Option<Vec<u64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_threshold: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_user_agents: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<EnforcementMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feed_quorum: Option<u64>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<String, RuleMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_scope: Option<BlockScope>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "GeoPatch"))]
    pub geo: Option<GeoPatch>,
}

/// Gives each member of a patch, except `geo`, the schema that it has in the settings.
#[cfg(feature = "schemas")]
fn refer_to_settings(patch: &mut schemars::Schema) {
    let members = patch
        .get_mut("properties")
        .and_then(serde_json::Value::as_object_mut);
    for (name, member) in members
        .into_iter()
        .flatten()
        .filter(|(name, _)| *name != "geo")
    {
        let target = format!("#/components/schemas/FirewallSettings/properties/{name}");
        *member = schemars::Schema::new_ref(target).into();
    }
}

/// A change of the blocked or allowed countries.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(deny_unknown_fields)]
pub struct GeoPatch {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub enabled: Option<bool>,
    /// allow: only these countries are allowed; deny: these are blocked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "GeoPolicy"))]
    pub policy: Option<GeoPolicy>,
    /// ISO 3166-1, two letters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "Vec<String>", length(max = 300), inner(regex(pattern = COUNTRY))))]
    pub countries: Option<Vec<String>>,
}

/// A change of the settings to those of a preset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutPreset {
    /// standard is the default of new clusters; sipprot-compat blocks for an hour each time, the
    /// fourth time permanently, and enforces the classic rules only.
    pub preset: Preset,
}

/// The answer to a change of the settings.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SettingsChanged {
    /// The new version of the settings.
    pub version: u64,
    /// Position in the cluster's log.
    pub log_index: u64,
}
