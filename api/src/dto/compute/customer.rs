//! A partition as a customer: its state, what goes with it, and its own protection.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{GeoProtection, Scope};
use projections::decide::{Contents, PartitionEntry};
use projections::read::{self, Cause};
use serde::{Deserialize, Serialize};

use super::{Time, VpsCreated};

/// What goes when a partition is removed with its contents.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionContents {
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

impl PartitionContents {
    pub(crate) fn new(contents: &Contents<'_>) -> Self {
        let Contents { servers, copies, jobs, networks, users, roles, tokens } = contents;
        let copies = copies
            .iter()
            .filter(|point| !matches!(point.keeper, log_format::event::SnapshotPurpose::Base(_)));
        Self {
            servers: servers.iter().map(|vps| vps.profile.name.clone()).collect(),
            copies: copies.count(),
            jobs: jobs.iter().map(|plan| plan.schedule.name.clone()).collect(),
            networks: networks.iter().map(|network| network.name.clone()).collect(),
            users: users.iter().map(|user| user.profile.email.clone()).collect(),
            roles: roles.iter().map(|role| role.name.clone()).collect(),
            tokens: tokens.iter().map(|token| token.name.clone()).collect(),
        }
    }
}

/// A partition after a change of its state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionChanged {
    pub log_index: u64,
    /// active, suspended, removing or removed.
    pub state: String,
    /// Its servers that run.
    pub running: Vec<String>,
    /// Its servers that have not reached their wanted state, or have failed to.
    pub pending: Vec<String>,
}

/// A new customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionAdded {
    pub log_index: u64,
    /// The partition's name as it is stored.
    pub name: String,
    pub admin: Option<FirstUser>,
    pub server: Option<VpsCreated>,
    /// The jobs that copy its servers.
    pub jobs: Vec<String>,
    /// What could not be set up, and how to do that later.
    pub notes: Vec<String>,
}

/// The first user of a new customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FirstUser {
    pub email: String,
    /// The console's path at which the user sets a password, for 24 hours. A repeated request does
    /// not get it again.
    pub link: Option<String>,
    /// Whether the link is mailed to the user.
    pub mailed: bool,
}

/// What applies to an address at the systems of one partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionAddress {
    pub partition: String,
    pub address: String,
    pub country: Option<String>,
    /// open, allowed, unblocked, denied, country, provider-denied, blocked, port-blocked, blocklist or
    /// provider-country.
    pub outcome: String,
    /// Whether some of its packets are dropped there.
    pub dropped: bool,
    /// Whether the partition's unblock would let it through.
    pub can_unblock: bool,
    pub until: Option<Time>,
    pub cause: Option<BlockCause>,
    pub sentence: String,
}

impl PartitionAddress {
    pub(crate) fn new(
        partition: &str,
        ruling: &read::PartitionRuling,
        country: Option<log_format::event::Country>,
    ) -> Self {
        Self {
            partition: partition.to_owned(),
            address: ruling.address.to_string(),
            country: country.map(|country| country.to_string()),
            outcome: ruling.outcome.name().to_owned(),
            dropped: ruling.outcome.drops(),
            can_unblock: ruling.outcome.yields_to_unblock(),
            until: ruling.outcome.until().map(Time::from),
            cause: ruling.cause.map(BlockCause::new),
            sentence: ruling.sentence(partition),
        }
    }
}

/// Why an address is blocked, as far as a partition may know.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BlockCause {
    /// attack (on a system of the partition), passwords-elsewhere, attack-elsewhere or provider.
    pub kind: String,
    /// Only for an attack on a system of the partition, as are count and victim.
    pub rule: Option<String>,
    pub count: Option<u32>,
    pub victim: Option<String>,
    pub sentence: String,
}

impl BlockCause {
    fn new(cause: Cause) -> Self {
        let shown = Self {
            kind: cause.name().to_owned(),
            sentence: format!("{}.", cause.in_words()),
            ..Self::default()
        };
        let Cause::Attack { rule, count, victim } = cause else { return shown };
        Self {
            rule: Some(rule.name().to_owned()),
            count: Some(count),
            victim: Some(victim.to_string()),
            ..shown
        }
    }
}

/// A block that concerns a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionBlock {
    /// An address, or an IPv6 network.
    pub address: String,
    /// The one port that is blocked.
    pub port: Option<u16>,
    pub country: Option<String>,
    pub since: Time,
    /// Null: until the provider ends it.
    pub until: Option<Time>,
    pub cause: BlockCause,
    /// Whether phones or a trunk of the partition have worked from the address.
    pub has_phones: bool,
    /// What applies at the partition's systems: as in the explanation of an address.
    pub outcome: String,
    pub can_unblock: bool,
}

impl PartitionBlock {
    pub(crate) fn new(block: &read::PartitionBlock<'_>, country: Option<log_format::event::Country>) -> Self {
        Self {
            address: network_in_words(block.row.network()),
            port: if let Scope::AddressPort(port) = block.row.scope { Some(port) } else { None },
            country: country.map(|country| country.to_string()),
            since: block.row.since.into(),
            until: block.row.until.map(Time::from),
            cause: BlockCause::new(block.cause),
            has_phones: block.has_phones,
            outcome: block.outcome.name().to_owned(),
            can_unblock: block.outcome.yields_to_unblock() && !matches!(block.row.scope, Scope::Prefix(_)),
        }
    }
}

/// An entry on a list of a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionListEntry {
    /// A network, or a single address.
    pub network: String,
    pub since: Time,
    /// Null: until a user removes it.
    pub until: Option<Time>,
    pub note: String,
}

impl PartitionListEntry {
    pub(crate) fn new((network, entry): (IpNet, &PartitionEntry)) -> Self {
        let (since, until) = (entry.since.into(), entry.until.map(Time::from));
        Self { network: network_in_words(network), since, until, note: entry.note.visible() }
    }
}

/// The countries that may reach the systems of a partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionCountries {
    /// off; allow: only these countries; deny: all but these.
    pub policy: String,
    /// Two letters each, such as DE.
    pub countries: Vec<String>,
    /// Whether the cluster has a database of countries. Without one no address is dropped.
    pub has_database: bool,
}

impl PartitionCountries {
    pub(crate) fn new(geo: &GeoProtection, has_database: bool) -> Self {
        let policy = if geo.is_on { geo.policy.name() } else { "off" }.to_owned();
        Self { policy, countries: geo.countries.iter().map(ToString::to_string).collect(), has_database }
    }
}

fn network_in_words(network: IpNet) -> String {
    let single: Option<IpAddr> = (network.prefix_len() == network.max_prefix_len()).then(|| network.addr());
    single.map_or_else(|| network.to_string(), |address| address.to_string())
}
