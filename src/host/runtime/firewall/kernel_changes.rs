//! Translates the log's firewall plan into changes of the kernel.

use std::collections::BTreeSet;
use std::net::IpAddr;

use actuators::firewall::{Change, RateLimited, Refused, Traffic};
use ipnet::IpNet;
use log_format::event::{BlockScope, EnforcementMode, PortRange};
use log_format::time::Timestamp;
use projections::protection::firewall::{AddressPlan, FirewallChange, KernelSettings, Membership};

/// The ports that phones need besides SIP: DNS, TFTP and HTTP. A block at a single telephone system
/// leaves them open.
const PROVISIONING_PORTS: [u16; 3] = [53, 69, 80];
/// HTTPS, which a block at a system closes only if it is configured as a port of SIP.
const HTTPS: u16 = 443;

/// The kernel's changes for a change of the plan, in order.
pub(crate) fn kernel_changes(change: &FirewallChange, now: Timestamp) -> Vec<Change> {
    let mut changes = Vec::new();
    for (&address, plan) in &change.addresses {
        changes.push(Change::Unblock { address });
        match plan {
            AddressPlan::Free => {}
            AddressPlan::SoftBlocked { until } => {
                changes.push(Change::SoftBlock {
                    address,
                    lasts: until.since(now),
                });
            }
            AddressPlan::Blocked { until } => changes.push(Change::Block {
                address,
                lasts: until.since(now),
            }),
        }
    }
    for (&address, ports) in &change.port_blocks {
        changes.push(Change::UnblockPorts { address });
        let blocked = ports.iter();
        changes.extend(blocked.map(|(&port, until)| Change::BlockPort {
            address,
            port,
            lasts: until.since(now),
        }));
    }
    changes.extend(
        change
            .blocked_nets
            .iter()
            .map(|(&network, membership)| match membership {
                Membership::Listed => Change::BlockNet(network),
                Membership::Absent => Change::UnblockNet(network),
            }),
    );
    let contains_spared = |network: IpNet| {
        let addresses = network.network()..=network.broadcast();
        change
            .spared
            .as_ref()
            .is_some_and(|spared| spared.range(addresses).next().is_some())
    };
    changes.extend(
        change
            .denied
            .iter()
            .filter_map(|(&network, membership)| match membership {
                // Skip a denied network that contains spared sources, which must never be dropped.
                // It is applied with the whole plan, which lists those sources.
                Membership::Listed if contains_spared(network) => None,
                Membership::Listed => Some(Change::Deny(network)),
                Membership::Absent => Some(Change::Undeny(network)),
            }),
    );
    changes.extend(
        change
            .allowed
            .iter()
            .map(|(&network, membership)| match membership {
                Membership::Listed => Change::Allow(network),
                Membership::Absent => Change::Disallow(network),
            }),
    );
    changes
}

/// Returns the ports that blocks close, and the traffic that is shaped. In watch mode nothing is
/// shaped.
pub(crate) fn traffic(settings: &KernelSettings, connection_ports: &[PortRange]) -> Traffic {
    let KernelSettings {
        mode,
        exclusion: _,
        sip_ports,
        block_scope,
        is_tftp_shaped,
        is_dns_shaped,
    } = settings;
    let is_blocking = *mode == EnforcementMode::Block;
    let all_sip = [sip_ports, connection_ports].concat();
    let other_ports = PROVISIONING_PORTS
        .into_iter()
        .chain([HTTPS])
        .map(|port| PortRange {
            first: port,
            last: port,
        });
    Traffic {
        sip_ports: sip_ports.clone(),
        block_ports: match block_scope {
            BlockScope::Signalling | BlockScope::Servers => {
                all_sip.iter().copied().chain(other_ports).collect()
            }
            BlockScope::Everything => Vec::new(),
        },
        closes_servers: *block_scope == BlockScope::Servers,
        system_ports: PROVISIONING_PORTS.into_iter().fold(all_sip, without_port),
        rate_limited: RateLimited {
            tftp: is_blocking && *is_tftp_shaped,
            dns: is_blocking && *is_dns_shaped,
        },
    }
}

/// Removes one port from these ranges.
fn without_port(ranges: Vec<PortRange>, port: u16) -> Vec<PortRange> {
    let parts = ranges.into_iter().flat_map(|PortRange { first, last }| {
        let below = PortRange {
            first,
            last: last.min(port.saturating_sub(1)),
        };
        [
            below,
            PortRange {
                first: first.max(port.saturating_add(1)),
                last,
            },
        ]
    });
    parts.filter(|range| range.first <= range.last).collect()
}

/// Filters out the changes that the kernel refused. It does not drop allowlisted addresses, nor
/// addresses that did not fit into a set.
pub(crate) fn without_refused(changes: &[Change], refused: &[Refused]) -> Vec<Change> {
    let refused: BTreeSet<IpAddr> = refused.iter().map(|refused| refused.address).collect();
    let is_accepted = |change: &Change| match change {
        Change::Block { address, .. } | Change::Provisional { address, .. } => {
            !refused.contains(&address.to_canonical())
        }
        Change::Unblock { .. } | Change::SoftBlock { .. } | Change::ExemptRegistered { .. } => true,
        Change::BlockPort { .. } | Change::UnblockPorts { .. } => true,
        Change::Probe { .. } | Change::EndProbe { .. } | Change::RateLimit { .. } => true,
        Change::BlockPair { .. } | Change::UnblockPair(_) => true,
        Change::BlockAtSystem { .. }
        | Change::UnblockAtSystem(_)
        | Change::Spare { .. }
        | Change::EndSparing { .. } => true,
        Change::BlockNet(_) | Change::UnblockNet(_) => true,
        Change::Deny(_) | Change::Undeny(_) | Change::Allow(_) | Change::Disallow(_) => true,
    };
    changes.iter().copied().filter(is_accepted).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use actuators::firewall::Refusal;

    use super::*;

    #[test]
    fn a_block_at_a_system_closes_all_of_sip_and_nothing_else() {
        let ports = |first, last| PortRange { first, last };
        let settings = KernelSettings {
            mode: EnforcementMode::Block,
            exclusion: None,
            sip_ports: vec![ports(5060, 5060)],
            block_scope: BlockScope::Everything,
            is_tftp_shaped: false,
            is_dns_shaped: false,
        };
        let closed = traffic(&settings, &[ports(80, 81), ports(5061, 5061)]).system_ports;
        assert_eq!(
            closed,
            [ports(5060, 5060), ports(81, 81), ports(5061, 5061)]
        );
    }

    #[test]
    fn refused_blocks_are_left_out() {
        let block = |last: u8| {
            let address = IpAddr::from([192, 0, 2, last]);
            Change::Block {
                address,
                lasts: Duration::from_secs(60),
            }
        };
        let unblock = Change::Unblock {
            address: [192, 0, 2, 1].into(),
        };
        let spared = Refused {
            address: [192, 0, 2, 1].into(),
            cause: Refusal::Allowed,
        };
        assert_eq!(
            without_refused(&[unblock, block(1), block(2)], &[spared]),
            [unblock, block(2)]
        );
        let mapped = Change::Provisional {
            address: "::ffff:192.0.2.1".parse().unwrap(),
            lasts: Duration::MAX,
        };
        assert_eq!(without_refused(&[mapped], &[spared]), []);
    }

    #[test]
    fn a_denied_network_with_a_spared_source_waits_for_the_whole_plan() {
        let with_office: IpNet = "192.0.2.0/24".parse().unwrap();
        let without_office: IpNet = "198.51.100.0/24".parse().unwrap();
        let change = FirewallChange {
            denied: [
                (with_office, Membership::Listed),
                (without_office, Membership::Listed),
            ]
            .into(),
            spared: Some([IpAddr::from([192, 0, 2, 7])].into()),
            ..FirewallChange::default()
        };
        assert_eq!(
            kernel_changes(&change, Timestamp::ZERO),
            [Change::Deny(without_office)]
        );
    }
}
