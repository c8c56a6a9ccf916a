//! The wanted state of each host's firewall, and how each entry of the log changes it.
//!
//! The plan is plain data, and the firewall actuator converges the kernel with it. It holds the
//! blocks that are live at a given time. The kernel ends blocks by itself, so a slightly old plan
//! blocks no address for too long.
//!
//! The actuator decides in the order of [`super::precedence`]: never-block first; of allowed
//! and denied networks the longest prefix, of equals the allowed one; then blocks, then soft
//! blocks. Denials by the threshold and temporary blocks of networks yield to every allowance, so
//! the plan leaves them out where one applies. Denied networks spare the known sources in them.

mod at_systems;
mod pairs;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList, AddressReleased,
    AttackEvent, BlockReason, BlockScope, ComputeEvent, DenylistEvent, EnforcementMode, Event,
    HostEvent, PortRange, Rule, RuleMode, Sanction, Scope, SettingsEvent, network_of,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::addresses::DeniedBy;
use super::block_table::networks_from;
use super::customers;
use super::customers::plan::{CustomerRules, CustomersChange};
use super::pairs::Pair;
use super::precedence::{Verdict, names_one_address};
use super::state::Protection;
use crate::cluster::Exclusion;

pub use self::at_systems::{AtSystem, Sparing, SystemBlocks};
pub use self::pairs::MAX_PAIRS;

/// The wanted state of the kernel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirewallPlan {
    /// Blocked addresses, each with the end of its block.
    pub blocked: BTreeMap<IpAddr, Timestamp>,
    /// Addresses that are blocked on SIP ports, each with the end of its block.
    pub soft_blocked: BTreeMap<IpAddr, Timestamp>,
    /// Single source ports that are blocked on SIP ports, each with the end of its block.
    pub port_blocks: BTreeMap<IpAddr, BTreeMap<u16, Timestamp>>,
    /// For each source, its blocks at single systems.
    pub at_systems: BTreeMap<IpAddr, SystemBlocks>,
    /// Servers that are blocked at other servers, each pair with the end of its block.
    pub pairs: BTreeMap<Pair, Timestamp>,
    /// IPv6 networks that are blocked for a time, until the plan removes them.
    pub blocked_nets: BTreeSet<IpNet>,
    /// The denylist. Its networks are blocked until the plan removes them.
    pub denied: BTreeSet<IpNet>,
    /// The known sources that are exempt from the denied networks that contain them.
    pub spared: BTreeSet<IpAddr>,
    /// The allowlist. Its networks are never blocked, unless a longer prefix is denied.
    pub allowed: BTreeSet<IpNet>,
    /// The addresses of the cluster's own hosts, which are never blocked.
    pub never_block: BTreeSet<IpNet>,
    /// The customers' rules for their own systems.
    pub customers: Vec<CustomerRules>,
    /// The cluster's settings for this host's kernel.
    pub settings: KernelSettings,
}

/// The cluster's settings for this host's kernel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KernelSettings {
    /// Whether this host blocks anything at all.
    pub mode: EnforcementMode,
    /// The order that excludes this host from protection. An excluded host only watches.
    pub exclusion: Option<Exclusion>,
    /// The ports on which soft blocks apply.
    pub sip_ports: Vec<PortRange>,
    /// Which ports a block closes.
    pub block_scope: BlockScope,
    /// Whether requests over TFTP are rate limited for each source.
    pub is_tftp_shaped: bool,
    /// Whether answers over DNS are rate limited for each network.
    pub is_dns_shaped: bool,
}

impl KernelSettings {
    fn of(protection: &Protection<'_>, host: HostId) -> Self {
        let settings = protection.settings;
        let is_enforced = |rule| settings.mode_of(rule) == RuleMode::Enforce;
        let exclusion = protection.hosts.exclusion(host).cloned();
        Self {
            mode: if exclusion.is_some() {
                EnforcementMode::Watch
            } else {
                settings.mode
            },
            exclusion,
            sip_ports: settings.sip_ports.clone(),
            // The kernel needs a module to distinguish servers from hosts, and only hosts that run
            // servers must have it.
            block_scope: match settings.block_scope {
                BlockScope::Servers if protection.networks().all().next().is_none() => {
                    BlockScope::Signalling
                }
                scope @ (BlockScope::Signalling | BlockScope::Everything | BlockScope::Servers) => {
                    scope
                }
            },
            is_tftp_shaped: is_enforced(Rule::Tftp),
            is_dns_shaped: is_enforced(Rule::Dns),
        }
    }
}

/// The wanted state of one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressPlan {
    Free,
    /// The address is blocked on SIP ports.
    SoftBlocked {
        until: Timestamp,
    },
    Blocked {
        until: Timestamp,
    },
}

/// Whether a network belongs on a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    Listed,
    Absent,
}

impl Membership {
    const fn of(is_listed: bool) -> Self {
        if is_listed {
            Self::Listed
        } else {
            Self::Absent
        }
    }
}

/// Changes of the plan. Each one names its target state, so applying it twice, or to a plan that
/// already has a part of it, is harmless.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FirewallChange {
    /// Addresses with their wanted state. The kernel first deletes all its entries for such an
    /// address, including a denial. A denial that should stay is therefore listed in `denied`
    /// again.
    pub addresses: BTreeMap<IpAddr, AddressPlan>,
    /// Addresses with their blocked ports; all other ports are not blocked.
    pub port_blocks: BTreeMap<IpAddr, BTreeMap<u16, Timestamp>>,
    /// Sources with all their blocks at single systems.
    pub at_systems: BTreeMap<IpAddr, SystemBlocks>,
    /// Addresses with working phones that a sensor has blocked at all systems, and the leader has
    /// not. Their provisional blocks end on every host.
    pub overruled: BTreeSet<IpAddr>,
    /// All blocked pairs of servers, if they may have changed.
    pub pairs: Option<BTreeMap<Pair, Timestamp>>,
    /// Networks to block or unblock.
    pub blocked_nets: BTreeMap<IpNet, Membership>,
    /// Networks to add to the denied ones or remove from them.
    pub denied: BTreeMap<IpNet, Membership>,
    /// All spared sources, if a denial concerns one. Other changes to them wait for the next full
    /// plan.
    pub spared: Option<BTreeSet<IpAddr>>,
    /// Networks to add to the allowed ones or remove from them.
    pub allowed: BTreeMap<IpNet, Membership>,
    /// The whole never-block list, if it changed.
    pub never_block: Option<BTreeSet<IpNet>>,
    /// The changes of the customers' rules. [`FirewallPlan::apply`] does not apply them.
    pub customers: CustomersChange,
    /// The settings, if they changed.
    pub settings: Option<KernelSettings>,
}

impl FirewallChange {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds later changes; of two targets for the same entry the later one wins.
    pub fn merge(&mut self, later: Self) {
        let Self {
            addresses,
            port_blocks,
            at_systems,
            overruled,
            pairs,
            blocked_nets,
            denied,
            spared,
            allowed,
            never_block,
            customers,
            settings,
        } = later;
        self.customers.merge(customers);
        self.addresses.extend(addresses);
        self.port_blocks.extend(port_blocks);
        self.at_systems.extend(at_systems);
        self.overruled.extend(overruled);
        self.pairs = pairs.or_else(|| self.pairs.take());
        self.blocked_nets.extend(blocked_nets);
        self.denied.extend(denied);
        self.spared = spared.or_else(|| self.spared.take());
        self.allowed.extend(allowed);
        self.never_block = never_block.or_else(|| self.never_block.take());
        self.settings = settings.or_else(|| self.settings.take());
    }
}

impl FirewallPlan {
    pub fn apply(&mut self, change: &FirewallChange) {
        let FirewallChange {
            addresses,
            port_blocks,
            at_systems,
            overruled: _,
            pairs,
            blocked_nets,
            denied,
            spared,
            allowed,
            never_block,
            customers: _,
            settings,
        } = change;
        for (address, plan) in addresses {
            self.blocked.remove(address);
            self.soft_blocked.remove(address);
            self.denied.remove(&IpNet::from(*address));
            match plan {
                AddressPlan::Free => {}
                AddressPlan::SoftBlocked { until } => {
                    self.soft_blocked.insert(*address, *until);
                }
                AddressPlan::Blocked { until } => {
                    self.blocked.insert(*address, *until);
                }
            }
        }
        for (address, ports) in port_blocks {
            self.port_blocks.remove(address);
            if !ports.is_empty() {
                self.port_blocks.insert(*address, ports.clone());
            }
        }
        for (source, blocks) in at_systems {
            self.at_systems.remove(source);
            if !blocks.is_empty() {
                self.at_systems.insert(*source, blocks.clone());
            }
        }
        if let Some(pairs) = pairs {
            self.pairs.clone_from(pairs);
        }
        apply_list(&mut self.blocked_nets, blocked_nets);
        apply_list(&mut self.denied, denied);
        if let Some(spared) = spared {
            self.spared.clone_from(spared);
        }
        apply_list(&mut self.allowed, allowed);
        if let Some(never_block) = never_block {
            self.never_block.clone_from(never_block);
        }
        if let Some(settings) = settings {
            self.settings.clone_from(settings);
        }
    }

    fn of_address(&self, address: IpAddr) -> AddressPlan {
        match (self.blocked.get(&address), self.soft_blocked.get(&address)) {
            (Some(until), _) => AddressPlan::Blocked { until: *until },
            (None, Some(until)) => AddressPlan::SoftBlocked { until: *until },
            (None, None) => AddressPlan::Free,
        }
    }
}

/// The full plan of a host at `now`. It walks all lists, so it is only used at start-up and for
/// convergence.
pub fn desired_plan(protection: &Protection<'_>, host: HostId, now: Timestamp) -> FirewallPlan {
    let mut plan = FirewallPlan {
        blocked: BTreeMap::new(),
        soft_blocked: BTreeMap::new(),
        port_blocks: BTreeMap::new(),
        at_systems: BTreeMap::new(),
        pairs: pairs::blocked_pairs(protection, host, now),
        blocked_nets: protection
            .addresses
            .blocks
            .networks()
            .filter(|network| is_network_blocked(protection, network, now))
            .collect(),
        denied: protection
            .addresses
            .denied
            .iter(now)
            .filter(|(network, denial)| is_in_force(protection, *network, denial.by, now))
            .map(|(network, _)| network)
            .collect(),
        spared: spared_sources(protection, now),
        allowed: protection
            .addresses
            .allowed
            .iter(now)
            .map(|(network, _)| network)
            .collect(),
        never_block: never_block(protection),
        customers: customers::plan::rules(protection.owners(), protection.known_sources, now),
        settings: KernelSettings::of(protection, host),
    };
    for address in protection.addresses.blocks.addresses() {
        match address_plan(protection, address, now) {
            AddressPlan::Free => {}
            AddressPlan::SoftBlocked { until } => {
                plan.soft_blocked.insert(address, until);
            }
            AddressPlan::Blocked { until } => {
                plan.blocked.insert(address, until);
            }
        }
        let ports = port_plan(protection, address, now);
        if !ports.is_empty() {
            plan.port_blocks.insert(address, ports);
        }
        let blocks = at_systems::of_source(protection, address, now);
        if !blocks.is_empty() {
            plan.at_systems.insert(address, blocks);
        }
    }
    plan
}

/// The changes from one plan to another.
pub fn difference(from: &FirewallPlan, to: &FirewallPlan) -> FirewallChange {
    let keys = |plan: &FirewallPlan| -> Vec<IpAddr> {
        plan.blocked
            .keys()
            .chain(plan.soft_blocked.keys())
            .copied()
            .collect()
    };
    let addresses = keys(from)
        .into_iter()
        .chain(keys(to))
        .filter(|address| from.of_address(*address) != to.of_address(*address));
    let port_blocks = from.port_blocks.keys().chain(to.port_blocks.keys());
    let port_blocks = port_blocks
        .filter(|address| from.port_blocks.get(*address) != to.port_blocks.get(*address));
    let addresses: BTreeMap<IpAddr, AddressPlan> = addresses
        .map(|address| (address, to.of_address(address)))
        .collect();
    let mut denied = list_difference(&from.denied, &to.denied);
    let changed_networks = addresses.keys().map(|address| IpNet::from(*address));
    denied.extend(
        changed_networks
            .filter(|network| to.denied.contains(network))
            .map(|network| (network, Membership::Listed)),
    );
    let sources = from.at_systems.keys().chain(to.at_systems.keys());
    let sources =
        sources.filter(|source| from.at_systems.get(*source) != to.at_systems.get(*source));
    FirewallChange {
        at_systems: sources
            .map(|source| {
                (
                    *source,
                    to.at_systems.get(source).cloned().unwrap_or_default(),
                )
            })
            .collect(),
        overruled: BTreeSet::new(),
        port_blocks: port_blocks
            .map(|address| {
                (
                    *address,
                    to.port_blocks.get(address).cloned().unwrap_or_default(),
                )
            })
            .collect(),
        addresses,
        pairs: (from.pairs != to.pairs).then(|| to.pairs.clone()),
        blocked_nets: list_difference(&from.blocked_nets, &to.blocked_nets),
        denied,
        spared: (from.spared != to.spared).then(|| to.spared.clone()),
        allowed: list_difference(&from.allowed, &to.allowed),
        never_block: (from.never_block != to.never_block).then(|| to.never_block.clone()),
        customers: CustomersChange {
            is_outdated: from.customers != to.customers,
            ..Default::default()
        },
        settings: (from.settings != to.settings).then(|| to.settings.clone()),
    }
}

/// The changes of one entry to a host's plan, after the model has folded it. The cost grows with
/// the entry, not with the lists.
pub fn changes_of(
    envelope: &Envelope,
    protection: &Protection<'_>,
    host: HostId,
) -> FirewallChange {
    let now = envelope.accepted_at;
    let mut change = FirewallChange::default();
    for recorded in &envelope.events {
        change
            .customers
            .add_event(&recorded.event, protection.customers);
        match &recorded.event {
            Event::Attack(AttackEvent::PhonesSpared(spared)) => {
                change.replan_blocks_at_systems(spared.source, protection, now)
            }
            Event::Attack(AttackEvent::Observed(attack))
                if at_systems::is_overruled(attack, protection, now) =>
            {
                change.overruled.insert(attack.source);
            }
            Event::Attack(_) => {}
            Event::Denylist(event) => change.replan_for_denylist_event(event, protection, now),
            Event::Settings(SettingsEvent::Changed(_)) => {
                change.settings = Some(KernelSettings::of(protection, host))
            }
            Event::Settings(_) => {} // Each host has a new GeoIP database when its file is here.
            Event::Host(
                HostEvent::Enrolled(_) | HostEvent::Removed(_) | HostEvent::Renumbered(_),
            ) => {
                change.never_block = Some(never_block(protection));
            }
            Event::Host(HostEvent::ModeSet(order)) if order.host == host => {
                change.settings = Some(KernelSettings::of(protection, host));
            }
            Event::Host(
                HostEvent::Active(_)
                | HostEvent::Inactive(_)
                | HostEvent::KeyAnnounced(_)
                | HostEvent::VersionsReported(_)
                | HostEvent::Switched(_)
                | HostEvent::ModeSet(_)
                | HostEvent::ProtectionTested(_)
                | HostEvent::SpoolDropped(_),
            ) => {}
            Event::Compute(event)
                if matches!(
                    **event,
                    ComputeEvent::NetworkDefined(_) | ComputeEvent::NetworkRemoved(_)
                ) =>
            {
                change.settings = Some(KernelSettings::of(protection, host));
            }
            Event::Membership(_)
            | Event::Chapter(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_)
            | Event::Erased(_) => {}
        }
    }
    if envelope
        .events
        .iter()
        .any(|recorded| pairs::are_changed_by(&recorded.event, protection))
    {
        change.pairs = Some(pairs::blocked_pairs(protection, host, now));
    }
    change
}

impl FirewallChange {
    fn replan_for_denylist_event(
        &mut self,
        event: &DenylistEvent,
        protection: &Protection<'_>,
        now: Timestamp,
    ) {
        match event {
            // The block of a server changes only pairs.
            DenylistEvent::AddressBlocked(AddressBlocked {
                source,
                scope,
                reason: BlockReason::Attack { .. },
                ..
            }) if protection.addresses.pairs.has(*source) && !scope.is_at_system() => {}
            DenylistEvent::AddressBlocked(AddressBlocked { source, scope, .. }) => match scope {
                Scope::Address => self.replan_address(*source, protection, now),
                Scope::AddressPort(_) => self.replan_ports(*source, protection, now),
                Scope::PortAtSystem(_) | Scope::AroundPhones => {
                    self.replan_blocks_at_systems(*source, protection, now)
                }
                Scope::Prefix(_) => {
                    self.replan_network_block(network_of(*source, *scope), protection, now)
                }
            },
            #[cfg(bug = "release_not_enforced")]
            DenylistEvent::AddressReleased(_)
                if log_format::planted::is_on("release_not_enforced") => {}
            DenylistEvent::AddressReleased(AddressReleased { source, cause: _ }) => {
                self.replan_address(*source, protection, now);
                self.replan_ports(*source, protection, now);
                self.replan_blocks_at_systems(*source, protection, now);
                self.replan_denial(IpNet::from(*source), protection, now);
                for network in networks_from(*source) {
                    self.replan_network_block(network, protection, now);
                }
            }
            DenylistEvent::AddressDenied(AddressDenied { network, .. }) => {
                self.replan_addresses_within(*network, protection, now);
                self.replan_denial(*network, protection, now);
                self.replan_spared_sources(*network, protection, now);
            }
            DenylistEvent::AddressAllowed(AddressAllowed { network, .. }) => {
                self.replan_allowance(*network, protection, now);
            }
            DenylistEvent::AddressDelisted(AddressDelisted {
                list,
                network,
                cause: _,
            }) => match list {
                AddressList::Allow => self.replan_allowance(*network, protection, now),
                AddressList::Deny => {
                    self.replan_addresses_within(*network, protection, now);
                    self.replan_denial(*network, protection, now);
                    self.replan_spared_sources(*network, protection, now);
                    let is_blockable =
                        networks_from(network.network()).any(|other| other == *network);
                    if is_blockable {
                        self.replan_network_block(*network, protection, now);
                        self.replan_blocks_at_systems(network.network(), protection, now);
                        // Sensors count by /64, and report each source only once.
                        self.customers.forgotten.insert(network.network());
                    }
                }
            },
        }
    }

    fn replan_address(&mut self, address: IpAddr, protection: &Protection<'_>, now: Timestamp) {
        self.addresses
            .insert(address, address_plan(protection, address, now));
        let single = IpNet::from(address);
        if protection.addresses.denied.has_entry(&single) {
            self.replan_denial(single, protection, now);
        }
    }

    fn replan_ports(&mut self, address: IpAddr, protection: &Protection<'_>, now: Timestamp) {
        self.port_blocks
            .insert(address, port_plan(protection, address, now));
    }

    fn replan_blocks_at_systems(
        &mut self,
        source: IpAddr,
        protection: &Protection<'_>,
        now: Timestamp,
    ) {
        self.at_systems
            .insert(source, at_systems::of_source(protection, source, now));
    }

    /// Updates the addresses within a network, since a list entry overrides their blocks.
    fn replan_addresses_within(
        &mut self,
        network: IpNet,
        protection: &Protection<'_>,
        now: Timestamp,
    ) {
        // A sensor may have blocked a single address for a minute; that ends as well.
        let single = (network.prefix_len() == network.max_prefix_len()).then_some(network.addr());
        for address in protection
            .addresses
            .blocks
            .addresses_within(&network)
            .chain(single)
        {
            self.replan_address(address, protection, now);
            self.replan_ports(address, protection, now);
            self.replan_blocks_at_systems(address, protection, now);
        }
    }

    /// Updates an allowed network, and the denials and blocks that it overrides.
    fn replan_allowance(&mut self, network: IpNet, protection: &Protection<'_>, now: Timestamp) {
        let is_listed = protection.addresses.allowed.get(&network, now).is_some();
        self.allowed.insert(network, Membership::of(is_listed));
        self.replan_addresses_within(network, protection, now);
        for (denied, _) in protection.addresses.denied.within(&network, now) {
            self.replan_denial(denied, protection, now);
        }
        for blocked in protection.addresses.blocks.networks_within(&network) {
            self.replan_network_block(blocked, protection, now);
        }
    }

    fn replan_denial(&mut self, network: IpNet, protection: &Protection<'_>, now: Timestamp) {
        let denial = protection.addresses.denied.get(&network, now);
        let is_listed =
            denial.is_some_and(|denial| is_in_force(protection, network, denial.by, now));
        self.denied.insert(network, Membership::of(is_listed));
    }

    /// Updates the spared sources. The model has already applied the whole entry, so one pass over
    /// the sources covers all its events.
    fn replan_spared_sources(
        &mut self,
        network: IpNet,
        protection: &Protection<'_>,
        now: Timestamp,
    ) {
        if self.spared.is_none()
            && protection
                .known_sources
                .within(network, now)
                .next()
                .is_some()
        {
            self.spared = Some(spared_sources(protection, now));
        }
    }

    fn replan_network_block(
        &mut self,
        network: IpNet,
        protection: &Protection<'_>,
        now: Timestamp,
    ) {
        self.blocked_nets.insert(
            network,
            Membership::of(is_network_blocked(protection, &network, now)),
        );
    }
}

/// The wanted state of an address, ignoring the networks that contain it.
fn address_plan(protection: &Protection<'_>, address: IpAddr, now: Timestamp) -> AddressPlan {
    let strongest = protection
        .addresses
        .blocks
        .strongest_of_address(address, now);
    // Only an administrator can cut a server off.
    let strongest = strongest
        .filter(|block| !(block.detail.is_dynamic && protection.addresses.pairs.has(address)));
    match (protection.verdict(address, now), strongest) {
        (
            Verdict::NeverBlocked(_)
            | Verdict::Allowed { .. }
            | Verdict::Denied { .. }
            | Verdict::Free,
            _,
        )
        | (_, None) => AddressPlan::Free,
        (Verdict::SoftBlocked { .. } | Verdict::Blocked { .. }, Some(block)) => {
            let until = block.until;
            if block.sanction <= Sanction::SoftBlock {
                AddressPlan::SoftBlocked { until }
            } else {
                AddressPlan::Blocked { until }
            }
        }
    }
}

/// The blocked ports of an address.
fn port_plan(
    protection: &Protection<'_>,
    address: IpAddr,
    now: Timestamp,
) -> BTreeMap<u16, Timestamp> {
    let mut ports = BTreeMap::new();
    for (port, block) in protection.addresses.blocks.port_blocks(address, now) {
        let until: &mut Timestamp = ports.entry(port).or_default();
        *until = block.until.max(*until);
    }
    if ports.is_empty() || protection.addresses.pairs.has(address) {
        return BTreeMap::new();
    }
    match protection.verdict(address, now) {
        Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Denied { .. } => {
            BTreeMap::new()
        }
        Verdict::Blocked { .. } | Verdict::SoftBlocked { .. } | Verdict::Free => ports,
    }
}

/// Whether a network is blocked for a time, and no allowance contains it.
fn is_network_blocked(protection: &Protection<'_>, network: &IpNet, now: Timestamp) -> bool {
    let mut allowances = protection.addresses.allowed.covering(network.addr(), now);
    let is_allowed = allowances.any(|(allowed, _)| allowed.contains(network));
    let mut blocks = protection.addresses.blocks.blocks(network.addr()).iter();
    !is_allowed
        && blocks
            .any(|block| block.scope == Scope::Prefix(network.prefix_len()) && block.is_live(now))
}

/// Whether a denial is in force. An automatic denial, which is always of a single address, is
/// overridden by any allowlist entry, regardless of prefix length.
fn is_in_force(protection: &Protection<'_>, network: IpNet, by: DeniedBy, now: Timestamp) -> bool {
    match by {
        DeniedBy::Person => true,
        DeniedBy::Threshold => protection
            .addresses
            .allowance(network.addr(), now)
            .is_none(),
    }
}

/// The known sources that are inside a denied network and are not denied by an administrator's
/// entry for their exact address.
fn spared_sources(protection: &Protection<'_>, now: Timestamp) -> BTreeSet<IpAddr> {
    let is_in_denied_network = |source: &IpAddr| {
        let denial = protection.addresses.denial(*source, DeniedBy::Person, now);
        denial.is_some_and(|(network, _)| !names_one_address(&network))
    };
    protection
        .known_sources
        .pairs(now)
        .map(|pair| pair.source)
        .filter(is_in_denied_network)
        .collect()
}

fn never_block(protection: &Protection<'_>) -> BTreeSet<IpNet> {
    protection.hosts.addresses().map(IpNet::from).collect()
}

fn apply_list(list: &mut BTreeSet<IpNet>, changes: &BTreeMap<IpNet, Membership>) {
    for (network, membership) in changes {
        match membership {
            Membership::Listed => list.insert(*network),
            Membership::Absent => list.remove(network),
        };
    }
}

fn list_difference(from: &BTreeSet<IpNet>, to: &BTreeSet<IpNet>) -> BTreeMap<IpNet, Membership> {
    let listed = to
        .difference(from)
        .map(|network| (*network, Membership::Listed));
    let absent = from
        .difference(to)
        .map(|network| (*network, Membership::Absent));
    listed.chain(absent).collect()
}
