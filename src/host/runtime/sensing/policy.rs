//! Derives the policy of this host's sensors from the cluster's settings.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use config::NetworkHints;
use ipnet::IpNet;
use log_format::event::{
    AllowedAddress, Nic, OwnRules, PortRange, Rule, RuleMode, ServerOption, Text,
};
use projections::access::SYSTEM;
use projections::cluster::{Preset, Settings};
use projections::inventory::Server;
use projections::model::Compute;
use sensors::{ForwardedPorts, GuestNic, Mode, Policy, SystemRules, VirtualServer};

/// The policy of a host with these exemptions, in a cluster of hosts with these addresses.
pub(crate) fn policy_of(
    settings: &Settings,
    host_addresses: &[IpAddr],
    never_block: &BTreeSet<IpNet>,
    network_hints: &NetworkHints,
) -> Policy {
    let base = match Preset::of(settings) {
        Some(Preset::SipprotCompat) => Policy::sipprot_compat(),
        Some(Preset::Standard) | None => Policy::default(),
    };
    let mut policy = Policy {
        sip_ports: settings.sip_ports.clone(),
        bad_registrations_per_minute: settings.bad_registrations_per_minute,
        blocked_user_agents: settings.blocked_user_agents.clone(),
        block_seconds: settings.seconds_of_block(1),
        never: host_addresses.to_vec(),
        allowed: never_block.iter().copied().collect(),
        decoys: network_hints.decoys.iter().copied().collect(),
        canary_users: network_hints
            .canary_users
            .iter()
            .map(|user| Text::new(user.as_bytes()))
            .collect(),
        ..base
    };
    for (configured, policy_ports) in [
        (&network_hints.tcp_ports, &mut policy.sip_tcp_ports),
        (&network_hints.websocket_ports, &mut policy.websocket_ports),
        (&network_hints.tls_ports, &mut policy.tls_ports),
    ] {
        if let Some(ports) = configured {
            policy_ports.clone_from(ports);
        }
    }
    for rule in Rule::ALL {
        policy.modes.set(rule, mode_of(settings.mode_of(rule)));
    }
    policy
}

/// What the sensors know of the servers of all hosts, since a server can change its host.
#[derive(Default)]
pub(crate) struct SensorServers {
    /// The revision of the state from which this was built.
    pub(crate) revision: u64,
    all: Vec<VirtualServer>,
    decoys: Vec<IpNet>,
    forwarded: Vec<ForwardedPorts>,
    rules: BTreeMap<IpAddr, SystemRules>,
}

impl SensorServers {
    pub(crate) fn of(compute: &Compute, hosts: &[IpAddr]) -> Self {
        let with_own_rules = compute
            .inventory()
            .servers_with_address()
            .filter(|(_, server)| server.profile.rules != OwnRules::default());
        let server_rules = with_own_rules.map(|(address, server)| {
            let OwnRules {
                modes,
                bad_registrations_per_minute,
            } = server.profile.rules.clone();
            let modes = modes
                .into_iter()
                .map(|(rule, mode)| (rule, mode_of(mode)))
                .collect();
            (
                address,
                SystemRules {
                    modes,
                    bad_registrations_per_minute,
                },
            )
        });
        Self {
            revision: compute.inventory().revision(),
            all: compute
                .inventory()
                .servers()
                .map(|server| virtual_server(compute, server))
                .collect(),
            decoys: compute.networks().decoys(hosts),
            forwarded: forwarded_ports(compute),
            rules: server_rules.collect(),
        }
    }

    /// Adds the servers to a policy. Sensors judge them differently from unknown sources, the
    /// unused addresses between them may be decoys, and each server may have its own rules.
    pub(crate) fn add_to_policy(&self, mut policy: Policy) -> Policy {
        policy
            .never
            .extend(self.all.iter().flat_map(|server| &server.addresses));
        policy.decoys.extend(&self.decoys);
        policy.never.extend(BTreeSet::from_iter(
            self.forwarded.iter().map(|ports| ports.address),
        ));
        Policy {
            systems: self.rules.clone(),
            servers: self.all.clone(),
            forwarded: self.forwarded.clone(),
            ..policy
        }
    }
}

/// Lists both ends of every port forward, since a sensor may see a packet before or after it is
/// rewritten.
fn forwarded_ports(compute: &Compute) -> Vec<ForwardedPorts> {
    let mut ports_of_ends = Vec::new();
    for (server, forwards) in compute.inventory().forwards() {
        let Some((_, inside)) = compute.networks().inside_address(server) else {
            continue;
        };
        for forward in &forwards.outside.forwards {
            let ends = [
                (forwards.outside.address, forward.ports),
                (inside, forward.to_ports()),
            ];
            ports_of_ends.extend(ends.map(|(address, ports)| ForwardedPorts {
                address,
                protocol: forward.protocol,
                ports,
            }));
        }
    }
    ports_of_ends
}

fn virtual_server(compute: &Compute, server: &Server) -> VirtualServer {
    let customer = &server.profile.customer;
    let nic = |nic: &Nic| {
        let networks = || {
            nic.addresses
                .iter()
                .filter_map(|address| compute.networks().network(&address.network))
        };
        let is_on_customer_network =
            customer != SYSTEM && networks().any(|network| network.customer == *customer);
        let customer_ranges = networks()
            .filter(|network| network.customer == *customer)
            .map(|network| network.range);
        GuestNic {
            mac: nic.mac.0,
            only_to: is_on_customer_network.then(|| customer_ranges.collect()),
        }
    };
    let allowed = ServerOption::allowed_addresses(&server.profile.options)
        .into_iter()
        .flat_map(|list| &list.0);
    let ranges = allowed.filter_map(|allowed| match allowed {
        AllowedAddress::Range(range) => Some(*range),
        AllowedAddress::Mac(_) => None,
    });
    VirtualServer {
        customer: customer.clone(),
        addresses: compute.networks().sending_addresses(server).collect(),
        allowed: ranges.collect(),
        nics: server.profile.nics.iter().map(nic).collect(),
    }
}

/// This host's ports of SIP over TCP, WebSocket and TLS, besides the cluster's SIP ports.
pub(crate) fn connection_ports(network_hints: &NetworkHints) -> Vec<PortRange> {
    let Policy {
        sip_tcp_ports,
        websocket_ports,
        tls_ports,
        ..
    } = policy_of(&Settings::default(), &[], &BTreeSet::new(), network_hints);
    [sip_tcp_ports, websocket_ports, tls_ports].concat()
}

const fn mode_of(mode: RuleMode) -> Mode {
    match mode {
        RuleMode::Off => Mode::Off,
        RuleMode::Observe | RuleMode::StopNew => Mode::Observe,
        RuleMode::Enforce => Mode::Enforce,
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{Actor, SettingChange, SettingsChanged, SettingsEvent};

    use super::*;

    fn changed(changes: Vec<SettingChange>) -> Settings {
        let mut settings = Settings::default();
        settings.evolve(&SettingsEvent::Changed(SettingsChanged {
            by: Actor::System,
            changes,
        }));
        settings
    }

    #[test]
    fn new_settings_are_the_sensors_own_defaults() {
        assert_eq!(
            policy_of(
                &Settings::default(),
                &[],
                &BTreeSet::new(),
                &NetworkHints::default()
            ),
            Policy::default()
        );
    }

    #[test]
    fn modes_addresses_and_networks_are_taken_over() {
        let host_addresses = [IpAddr::from([192, 0, 2, 1])];
        let gateway: IpNet = "192.0.2.254/32".parse().unwrap();
        let set = |rule, mode| SettingChange::RuleMode { rule, mode };
        let settings = changed(vec![
            set(Rule::Sweep, RuleMode::Observe),
            set(Rule::NotSip, RuleMode::Enforce),
        ]);
        let ports = vec![log_format::event::PortRange {
            first: 5081,
            last: 5081,
        }];
        let network_hints = NetworkHints {
            canary_users: vec!["9999".to_owned()],
            tls_ports: Some(ports.clone()),
            ..NetworkHints::default()
        };
        let policy = policy_of(
            &settings,
            &host_addresses,
            &BTreeSet::from([gateway]),
            &network_hints,
        );
        assert_eq!(
            (policy.canary_users, policy.tls_ports),
            (vec![Text::new(b"9999")], ports)
        );
        assert_eq!(policy.websocket_ports, Policy::default().websocket_ports);
        assert_eq!(
            (policy.never, policy.allowed),
            (host_addresses.to_vec(), vec![gateway])
        );
        assert_eq!(policy.modes.of(Rule::Sweep), Mode::Observe);
        assert_eq!(policy.modes.of(Rule::NotSip), Mode::Enforce);
    }

    #[test]
    fn the_compatible_preset_is_the_sensors_own() {
        let settings = changed(Preset::SipprotCompat.changes(&Settings::default()));
        assert_eq!(
            policy_of(&settings, &[], &BTreeSet::new(), &NetworkHints::default()),
            Policy::sipprot_compat()
        );
    }
}
