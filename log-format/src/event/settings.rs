//! Changes of the cluster's settings: single settings, never the whole form.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Actor, Country, Fields, ListFields, Rule, Sealed, SettingsEvent, SharedFile, Text};
use crate::time::Timestamp;

impl SettingsEvent {
    pub const fn by(&self) -> &Actor {
        match self {
            Self::Changed(event) => &event.by,
            Self::GeoDatabaseChosen(event) => &event.by,
            Self::EndpointNamed(event) => &event.by,
            Self::EndpointUnnamed(event) => &event.by,
            Self::KnownSourceRemoved(event) => &event.by,
            Self::UrlSealed(event) => &event.by,
        }
    }
}

/// An administrator changed settings; the settings' version grows by one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SettingsChanged {
    pub by: Actor,
    /// The changes, each setting at most once.
    pub changes: Vec<SettingChange>,
}

/// Every host takes countries from this GeoIP database, a file that the hosts share. The settings'
/// version stays, because the administrator's form does not show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeoDatabaseChosen {
    pub file: SharedFile,
    /// When the publisher built the database.
    pub built_at: Timestamp,
    pub by: Actor,
}

impl ListFields for GeoDatabaseChosen {
    fn list_fields(&self, out: &mut Fields) {
        let Self {
            file: SharedFile { digest, size },
            built_at,
            by,
        } = self;
        out.actor(by);
        out.word("digest", digest);
        out.word("size", size);
        out.word("built_at", built_at);
    }
}

/// A telephone system was named or renamed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct EndpointNamed {
    /// The system's address or network; a single address is a full-length prefix.
    pub network: IpNet,
    /// The display name.
    pub name: Text,
    /// The system's customer; may be empty.
    pub customer: Text,
    pub by: Actor,
}

/// A telephone system's name was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct EndpointUnnamed {
    /// The system's address or network.
    pub network: IpNet,
    pub by: Actor,
}

/// The whole URL of the webhook or of a feed. Its setting has only the shortened form from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UrlSealed {
    /// The feed; `None`: the webhook.
    pub feed: Option<Text>,
    /// The URL's scheme and host, followed by `/***`.
    pub shortened: Text,
    /// The whole URL.
    #[field(skip)]
    pub url: Sealed,
    /// Who has set the URL; the cluster, if it has sealed a URL that an older event holds
    /// unencrypted.
    pub by: Actor,
}

impl UrlSealed {
    /// The purpose for which the URL of this feed, or of the webhook, is sealed.
    pub fn purpose(feed: Option<&Text>) -> String {
        match feed {
            Some(feed) => format!("URL of the feed {}", feed.visible()),
            None => "URL of the webhook".to_owned(),
        }
    }
}

/// One setting's new value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SettingChange {
    /// Ports on which SIP is expected.
    SipPorts(Vec<PortRange>),
    /// How many bad registrations within a minute trigger the rule.
    BadRegistrationsPerMinute(u32),
    /// Seconds of the first, second, third, … dynamic block; the last value applies to all further
    /// ones.
    BlockSeconds(Vec<u64>),
    /// Dynamic blocks after which the next one is permanent; 0: never.
    BlockThreshold(u32),
    /// User agents that are blocked: whole words at the start of the header, case as written.
    BlockedUserAgents(Vec<Text>),
    /// Whether blocks reach the kernel.
    Mode(EnforcementMode),
    /// What happens when a rule is triggered.
    RuleMode { rule: Rule, mode: RuleMode },
    /// Which ports a block closes.
    BlockScope(BlockScope),
    /// The countries that may connect. Ends a trial.
    Geo(GeoProtection),
    /// The countries that may connect, on trial: the previous setting returns at the end unless an
    /// administrator confirms this one.
    GeoTrial {
        /// The setting on trial.
        geo: GeoProtection,
        /// When the trial ends.
        until: Timestamp,
    },
    /// How many feeds must list an address before it is blocked.
    FeedQuorum(u32),
    /// The URL that receives incidents; empty: none.
    Webhook(Text),
}

impl ListFields for SettingChange {
    fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::SipPorts(ports) => {
                out.list(
                    "sip_ports",
                    ports
                        .iter()
                        .map(|range| format!("{}-{}", range.first, range.last)),
                );
            }
            Self::BadRegistrationsPerMinute(count) => {
                out.word("bad_registrations_per_minute", count)
            }
            Self::BlockSeconds(seconds) => out.list("block_seconds", seconds.iter()),
            Self::BlockThreshold(count) => out.word("block_threshold", count),
            Self::BlockedUserAgents(agents) => out.texts("blocked_user_agents", agents),
            Self::Mode(new) => out.word("mode", new.name()),
            Self::RuleMode { rule, mode } => {
                out.word("rule", format_args!("{}/{}", rule.name(), mode.name()));
            }
            Self::BlockScope(scope) => out.word("block_scope", scope.name()),
            Self::Geo(geo) => geo.list_fields(out),
            Self::GeoTrial { geo, until } => {
                geo.list_fields(out);
                out.word("on_trial_until", until);
            }
            Self::FeedQuorum(count) => out.word("feed_quorum", count),
            Self::Webhook(url) => out.text("webhook", url),
        }
    }
}

named! {
    /// Which ports a block of an address closes.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum BlockScope {
        /// The ports of signalling and provisioning, so that calls of others behind the same
        /// address continue.
        Signalling = "signalling",
        Everything = "everything",
        /// As `signalling`. A blocked address also loses all other ports of the servers.
        Servers = "servers",
    }
}

impl BlockScope {
    /// The scope that the leader sets in a cluster in which no user has chosen one.
    pub const SAFE: Self = Self::Servers;
}

/// The countries that may connect. Addresses without a known country always may.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeoProtection {
    pub is_on: bool,
    /// Whether the countries are allowed or denied.
    pub policy: GeoPolicy,
    /// Sorted, without duplicates.
    pub countries: Vec<Country>,
}

impl ListFields for GeoProtection {
    fn list_fields(&self, out: &mut Fields) {
        let Self {
            is_on,
            policy,
            countries,
        } = self;
        out.word("geo", if *is_on { policy.name() } else { "off" });
        out.list("countries", countries.iter());
    }
}

named! {
    /// Whether the listed countries are allowed or denied.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum GeoPolicy {
        /// Only the listed countries may connect.
        Allow = "allow",
        /// All but the listed countries may connect.
        Deny = "deny",
    }
}

impl GeoProtection {
    /// Whether addresses of this country are blocked.
    pub fn blocks_country(&self, country: Country) -> bool {
        let is_listed = self.countries.contains(&country);
        self.is_on && (is_listed == (self.policy == GeoPolicy::Deny))
    }
}

impl Default for GeoProtection {
    fn default() -> Self {
        Self {
            is_on: false,
            policy: GeoPolicy::Deny,
            countries: Vec::new(),
        }
    }
}

named! {
    /// What happens when a rule is triggered.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum RuleMode {
        /// The rule is not checked.
        Off = "off",
        /// The attack is recorded without a block.
        Observe = "observe",
        /// The source is blocked.
        Enforce = "enforce",
        /// Only for [`Rule::AccountFraud`]: calls to new costly destinations are stopped.
        StopNew = "stop-new",
    }
}

impl RuleMode {
    /// The modes that every rule and every feed can have.
    pub const COMMON: [Self; 3] = [Self::Off, Self::Observe, Self::Enforce];

    /// The mode of a rule that is not set. Three rules are not enforced:
    ///
    /// - [`Rule::NotSip`]: browsers, monitors and crawlers speak HTTP to any port.
    /// - [`Rule::TlsSessions`]: load balancers open empty TLS sessions as health checks.
    /// - [`Rule::AccountFraud`]: the calls may be real, and enforcing it ends the usual ones too.
    pub const fn default_for(rule: Rule) -> Self {
        if matches!(rule, Rule::AccountFraud) {
            Self::StopNew
        } else if matches!(rule, Rule::NotSip | Rule::TlsSessions) {
            Self::Observe
        } else {
            Self::Enforce
        }
    }

    /// Whether a rule can have this mode.
    pub const fn is_allowed_for(self, rule: Rule) -> bool {
        !matches!(self, Self::StopNew) || matches!(rule, Rule::AccountFraud)
    }
}

/// An inclusive range of ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PortRange {
    pub first: u16,
    /// Last port; not below the first.
    pub last: u16,
}

impl PortRange {
    /// The range of one port.
    pub const fn single(port: u16) -> Self {
        Self {
            first: port,
            last: port,
        }
    }

    /// Whether the range has this port.
    pub const fn contains(self, port: u16) -> bool {
        self.first <= port && port <= self.last
    }

    /// Whether the two have a port in common.
    pub const fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl std::fmt::Display for PortRange {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { first, last } = self;
        if first == last {
            write!(out, "{first}")
        } else {
            write!(out, "{first}-{last}")
        }
    }
}

/// Whether blocks reach the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EnforcementMode {
    /// Blocked addresses are dropped.
    Block,
    /// Everything is decided and shown, nothing is blocked.
    Watch,
}

impl EnforcementMode {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Block => "block",
            Self::Watch => "watch",
        }
    }
}
