//! The networks of servers: addresses, bridges, tunnels, routes, forwards and filters.
//!
//! A network is the cluster's *own* if the hosts create its bridge and act as its gateway. It
//! *spans* the hosts if servers on different hosts reach each other in it. A *hook* is the
//! provider's program that moves an address to another host. A *forward* leads ports of an outside
//! address to a server. No IP or MAC address is given to two servers, unless the provider shares
//! it.

mod addresses;
pub(crate) mod alerts;
mod bridges;
mod certificates;
mod claims;
mod command;
mod definition;
mod encryption;
pub(crate) mod event_text;
mod faults;
mod fencing;
mod filter_text;
mod following;
mod forwards;
mod holders;
mod isolation;
mod loads;
mod nics;
mod offers;
mod paths;
mod placement;
pub mod plan;
mod ports;
mod probes;
mod reach;
mod routing;
mod senders;
mod site_ranges;
mod state;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::OnceLock;

use log_format::event::{Filtered, NetworkPolicy, NetworkServices, ReachRule, ServerNetwork};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::certificates::Certificates;
use self::fencing::Fencing;
use self::state::{Bridges, Routes};
use crate::inventory::{self, Inventory};
use crate::sites::{self, Sites};

pub(crate) use addresses::name_all_endpoints;
pub use alerts::routes::unreachable_text;
pub(crate) use alerts::routes::{exposure_text, move_warning_text};
pub(crate) use certificates::rules::{MAX_NAMES, MAX_WITHDRAWN};
pub use certificates::rules::{check_acme, foreign_name_text, normalize_dns_name};
pub use certificates::{Certificate, CertificateRecord};
pub(crate) use certificates::{CustomerCertificates, matches_any_name, name_addition};
pub use command::{
    CertificateCommand, NetworkChange, NewRouting, NicRequest, PolicyChange, PortsChange,
    RoutingCommand,
};
pub use encryption::{TunnelState, obstacle_text};
pub use fencing::GatewayFence;
pub use filter_text::filtered_text;
pub use following::{AddressFailover, Dependence, MoveWarning, Unreachable};
pub(crate) use loads::Loads;
pub(crate) use nics::OldAddresses;
pub use paths::{PathTrouble, ProbeVerdict};
pub(crate) use site_ranges::translated_into;
pub use state::Holder;

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    networks: BTreeMap<String, ServerNetwork>,
    /// The state of each network's bridge, keyed like `networks` by the lower-case name.
    bridges: BTreeMap<String, Bridges>,
    /// The name servers and NAT of the networks that have any, under the keys of `networks`.
    services: BTreeMap<String, NetworkServices>,
    /// The policies of the networks that have one, under the keys of `networks`.
    policies: BTreeMap<String, NetworkPolicy>,
    /// What the servers of each network may reach, under the keys of `networks`.
    #[serde(default)]
    reaches: BTreeMap<String, Vec<ReachRule>>,
    /// The public addresses that each host has found on its machine.
    #[serde(default)]
    public_addresses: BTreeMap<HostId, Vec<IpAddr>>,
    /// The hosts that have yet to report, after an upgrade, which services of hosts their guests
    /// use.
    #[serde(default)]
    unguarded: BTreeSet<HostId>,
    routes: Routes,
    fencing: Fencing,
    certificates: Certificates,
    /// The kinds of packets that each server's filter has caught, and when that was last reported.
    filtered: BTreeMap<ServerId, (Timestamp, Vec<Filtered>)>,
    /// Addresses that servers no longer use. Phones still contact them, so they are not used as
    /// decoys.
    retired: VecDeque<IpAddr>,
    /// The customers to which networks are offered, under the keys of `networks`; `None`: all.
    offers: BTreeMap<String, BTreeSet<Option<String>>>,
    /// An index of the servers on each network, built at its first use after an event.
    #[serde(skip)]
    by_network: OnceLock<BTreeMap<String, BTreeSet<ServerId>>>,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Networks<'a> {
    state: &'a State,
    sites: Sites<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    sites: sites::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) networks: Networks<'a>,
}

impl<'a> Networks<'a> {
    pub(crate) fn new(state: &'a State, sites: Sites<'a>) -> Self {
        Self { state, sites }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.sites.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.sites
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, sites: sites::Fold<'a>) -> Self {
        Self { state, sites }
    }

    pub(crate) fn networks(&self) -> Networks<'_> {
        Networks::new(self.state, self.sites())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.sites.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.sites.inventory_mut()
    }

    pub(crate) fn sites(&self) -> Sites<'_> {
        self.sites.sites()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut sites::Fold<'a> {
        &mut self.sites
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn networks(self) -> Networks<'a> {
        self.networks
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.networks.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.networks.sites()
    }

    pub(crate) fn site_rules(self) -> sites::Rules<'a> {
        sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }
}
