//! Background task that updates the sensors' policy when settings, exemptions, servers or
//! business partners change.

use std::net::IpAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actuators::firewall;
use config::NetworkHints;
use ipnet::IpNet;
use sensors::{LocalNetworks, Policy};

use crate::exemptions::{connected_networks, networks};
use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::partners::{POLL_INTERVAL, Partners};
use crate::runtime::sensing::policy::{SensorServers, policy_of};
use crate::runtime::sensing::{guests, sensor};

/// How often the machine's addresses and routes are read.
const LOCAL_NETWORKS_INTERVAL: Duration = Duration::from_secs(30);
/// How often the customers' lists are checked for expired entries and new names.
const PASSES_INTERVAL: Duration = Duration::from_secs(5);
/// The most addresses of this machine that the sensors get. They search the list linearly.
const MAX_ADDRESSES: usize = 256;
/// The most allowlist entries that the sensors get. Each new policy copies all of them.
const MAX_ALLOWED: usize = 16_384;

pub(crate) struct SensorPolicy {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) sensors: Arc<sensor::SensorState>,
    pub(crate) firewall_handle: FirewallHandle,
    pub(crate) known_sources: Partners,
    /// Every address of the configured hosts.
    pub(crate) host_addresses: Vec<IpAddr>,
    /// Networks and systems that this host protects, as its configuration says.
    pub(crate) protected: Vec<IpNet>,
    pub(crate) network_hints: NetworkHints,
    pub(crate) servers: SensorServers,
    /// The sources that customers allow, with the state's revision and the period in which they
    /// were computed.
    pub(crate) passes: (sensors::customers::CustomerPasses, (u64, u64)),
    /// This machine's networks, and when they are read again.
    pub(crate) local_networks: (LocalNetworks, Duration),
    /// The MAC addresses of this host's guests, and when they are read again.
    pub(crate) guests: (Vec<[u8; 6]>, Duration),
}

impl SensorPolicy {
    fn guests(&mut self) -> Vec<[u8; 6]> {
        let now = self.host.clocks.now().monotonic;
        if self.guests.1 <= now {
            self.guests = (guests::mac_addresses(), now + POLL_INTERVAL / 2);
        }
        self.guests.0.clone()
    }

    fn local_networks(&mut self) -> LocalNetworks {
        let now = self.host.clocks.now().monotonic;
        if self.local_networks.1 <= now
            && let Ok(devices) = firewall::devices()
        {
            let addresses = devices
                .into_iter()
                .flat_map(|device| device.addresses)
                .take(MAX_ADDRESSES)
                .collect();
            let networks = connected_networks().into_iter().collect();
            self.local_networks = (
                LocalNetworks {
                    addresses,
                    networks,
                },
                now + LOCAL_NETWORKS_INTERVAL,
            );
        }
        self.local_networks.0.clone()
    }
}

impl BackgroundTask for SensorPolicy {
    const NAME: &'static str = "sensor_policy";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let never_block = networks(
            &self
                .host
                .state
                .exempt_networks
                .read()
                .unwrap_or_else(PoisonError::into_inner),
        );
        let settings = {
            let views = self.host.views();
            self.known_sources
                .poll(&views, &self.firewall_handle, self.host.clocks.now());
            if self.servers.revision != views.compute.inventory().revision() {
                let hosts: Vec<IpAddr> = views
                    .hosts
                    .rows()
                    .flat_map(|row| row.addresses.iter().copied())
                    .collect();
                self.servers = SensorServers::of(&views.compute, &hosts);
            }
            let now = self.host.clocks.now();
            let passes_key = (
                views.compute.inventory().revision(),
                now.monotonic.as_secs() / PASSES_INTERVAL.as_secs(),
            );
            if self.passes.1 != passes_key {
                let rules = projections::protection::customers::plan::rules(
                    views.owners(),
                    &views.known_sources,
                    now.wall,
                );
                self.passes = (passes_of(rules), passes_key);
            }
            views.settings.current().clone()
        };
        let policy = self.servers.add_to_policy(policy_of(
            &settings,
            &self.host_addresses,
            &never_block,
            &self.network_hints,
        ));
        let policy = Policy {
            local_networks: self.local_networks(),
            customers: self.passes.0.clone(),
            ..policy
        };
        let (known_sources, no_partners) = self.known_sources.known();
        let protected = self.protected.clone();
        let guests = self.guests();
        let allowlist = {
            let views = self.host.views();
            let allowed = views.denylist.allowed(self.host.clocks.now().wall);
            allowed
                .map(|(network, _)| network)
                .take(MAX_ALLOWED)
                .collect()
        };
        let policy = Policy {
            allowlist,
            ..policy
        };
        let followed = self.sensors.service.update_tracked_systems(&self.host);
        self.sensors.set_policy(Policy {
            partners: known_sources,
            no_partners,
            protected,
            followed,
            guests,
            ..policy
        });
        // Run again after a pause: known sources are read only once per interval, so the last
        // change may still be pending.
        BackgroundTaskOutcome::ok(Next::OnLogOrAfter(POLL_INTERVAL))
    }
}

fn passes_of(
    rules: Vec<projections::protection::customers::plan::CustomerRules>,
) -> sensors::customers::CustomerPasses {
    let to_pairs = |ranges: Vec<projections::common::spans::AddressRange>| {
        ranges
            .iter()
            .map(|range| (range.first, range.last))
            .collect()
    };
    sensors::customers::CustomerPasses::new(rules.into_iter().map(|customer_rules| {
        (
            to_pairs(customer_rules.systems),
            to_pairs(customer_rules.allowed),
            customer_rules.unblocked,
        )
    }))
}
