//! Translates the log's firewall plan into changes of the kernel.

use std::collections::BTreeSet;
use std::net::IpAddr;

use actuators::firewall::{Change, Refused, Shaped, Traffic};
use log_format::event::{BlockScope, EnforcementMode, PortRange};
use log_format::time::Timestamp;
use projections::plan::firewall::{AddressPlan, FirewallChange, Membership, Terms};

/// The kernel's changes for a change of the plan, in order.
pub(crate) fn kernel_changes(change: &FirewallChange, now: Timestamp) -> Vec<Change> {
    let mut changes = Vec::new();
    for (&address, plan) in &change.addresses {
        changes.push(Change::Unblock { address });
        match plan {
            AddressPlan::Free => {}
            AddressPlan::SoftBlocked { until } => {
                changes.push(Change::SoftBlock { address, lasts: until.since(now) });
            }
            AddressPlan::Blocked { until } => {
                changes.push(Change::Block { address, lasts: until.since(now) })
            }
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
    changes.extend(change.blocked_nets.iter().map(|(&network, membership)| match membership {
        Membership::Listed => Change::BlockNet(network),
        Membership::Absent => Change::UnblockNet(network),
    }));
    changes.extend(change.denied.iter().map(|(&network, membership)| match membership {
        Membership::Listed => Change::Deny(network),
        Membership::Absent => Change::Undeny(network),
    }));
    changes.extend(change.allowed.iter().map(|(&network, membership)| match membership {
        Membership::Listed => Change::Allow(network),
        Membership::Absent => Change::Disallow(network),
    }));
    changes
}

/// The ports that blocks close, and what is shaped. In watch mode nothing is shaped.
pub(crate) fn traffic(terms: &Terms, beside_sip: &[PortRange]) -> Traffic {
    let Terms { mode, exclusion: _, sip_ports, block_scope, is_tftp_shaped, is_dns_shaped } = terms;
    let is_blocking = *mode == EnforcementMode::Block;
    Traffic {
        sip_ports: sip_ports.clone(),
        block_ports: match block_scope {
            BlockScope::Signalling => [sip_ports, beside_sip].concat(),
            BlockScope::Everything => Vec::new(),
        },
        shaped: Shaped { tftp: is_blocking && *is_tftp_shaped, dns: is_blocking && *is_dns_shaped },
    }
}

/// The changes without those that the kernel refused: allowed addresses, and addresses for which
/// there was no room, are not dropped.
pub(crate) fn without_refused(changes: &[Change], refused: &[Refused]) -> Vec<Change> {
    let refused: BTreeSet<IpAddr> = refused.iter().map(|refused| refused.address).collect();
    let is_taken = |change: &Change| match change {
        Change::Block { address, .. } | Change::Provisional { address, .. } => {
            !refused.contains(&address.to_canonical())
        }
        Change::Unblock { .. } | Change::SoftBlock { .. } | Change::ExemptRegistered { .. } => true,
        Change::BlockPort { .. } | Change::UnblockPorts { .. } => true,
        Change::Probe { .. } | Change::EndProbe { .. } | Change::Ration { .. } => true,
        Change::BlockPair { .. } | Change::UnblockPair(_) => true,
        Change::BlockNet(_) | Change::UnblockNet(_) => true,
        Change::Deny(_) | Change::Undeny(_) | Change::Allow(_) | Change::Disallow(_) => true,
    };
    changes.iter().copied().filter(is_taken).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use actuators::firewall::Refusal;

    use super::*;

    #[test]
    fn refused_blocks_are_left_out() {
        let block = |last: u8| {
            let address = IpAddr::from([192, 0, 2, last]);
            Change::Block { address, lasts: Duration::from_secs(60) }
        };
        let unblock = Change::Unblock { address: [192, 0, 2, 1].into() };
        let spared = Refused { address: [192, 0, 2, 1].into(), cause: Refusal::Allowed };
        assert_eq!(without_refused(&[unblock, block(1), block(2)], &[spared]), [unblock, block(2)]);
        let mapped =
            Change::Provisional { address: "::ffff:192.0.2.1".parse().unwrap(), lasts: Duration::MAX };
        assert_eq!(without_refused(&[mapped], &[spared]), []);
    }
}
