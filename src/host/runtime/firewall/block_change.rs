//! Describes the kernel's blocks to the sensors, which check that the blocks are effective.

use std::net::IpAddr;
use std::time::Duration;

use actuators::firewall::{Change, Desired};
use ipnet::IpNet;
use log_format::time::Timestamp;
use projections::protection::firewall::AtSystem;
use sensors::{BlockChange, Reach};

/// How long the sensors check a block that never expires in the kernel. Each convergence (a full
/// comparison of kernel and plan) sends the block again.
const UNTIL_RESENT: Duration = Duration::from_secs(600);
/// The only length of a blocked IPv6 network that sensors check.
const CHECKED_PREFIX_LENGTH: u8 = 64;

/// Converts changes of the kernel's blocks into changes for the sensors.
pub(super) fn from_kernel_changes(changes: &[Change]) -> Vec<BlockChange> {
    let mut block_changes = Vec::new();
    for change in changes {
        match *change {
            Change::Block { address, lasts } | Change::Provisional { address, lasts } => {
                block_changes.push(BlockChange::Began(address, Reach::Signalling, lasts));
            }
            Change::SoftBlock { address, lasts } => {
                block_changes.push(BlockChange::Began(address, Reach::Sip, lasts))
            }
            Change::Unblock { address } => {
                block_changes.extend(
                    [Reach::Signalling, Reach::Sip].map(|reach| BlockChange::Ended(address, reach)),
                );
            }
            Change::BlockPort {
                address,
                port,
                lasts,
            } => {
                block_changes.push(BlockChange::Began(address, Reach::Port(port), lasts));
            }
            Change::UnblockPorts { address } => {
                block_changes.push(BlockChange::PortsEnded(address))
            }
            Change::BlockAtSystem { at, lasts } => {
                block_changes.push(BlockChange::Began(at.source, reach_of(at), lasts))
            }
            Change::UnblockAtSystem(at) => {
                block_changes.push(BlockChange::Ended(at.source, reach_of(at)))
            }
            Change::Spare { phone, system, .. } => {
                block_changes.push(BlockChange::Spared(phone, system))
            }
            Change::EndSparing { phone, system } => {
                block_changes.push(BlockChange::NotSpared(phone, system))
            }
            Change::Deny(network) => block_changes.extend(
                single_address(&network).map(|source| began_without_expiry(source, Reach::Denied)),
            ),
            Change::Undeny(network) => block_changes.extend(
                single_address(&network).map(|source| BlockChange::Ended(source, Reach::Denied)),
            ),
            Change::BlockNet(network) => block_changes.extend(
                checked_prefix(&network).map(|source| began_without_expiry(source, Reach::Network)),
            ),
            Change::UnblockNet(network) => block_changes.extend(
                checked_prefix(&network).map(|source| BlockChange::Ended(source, Reach::Network)),
            ),
            Change::BlockPair { .. } | Change::UnblockPair(_) | Change::ExemptRegistered { .. } => {
            }
            Change::Probe { .. } | Change::EndProbe { .. } | Change::RateLimit { .. } => {}
            Change::Allow(_) | Change::Disallow(_) => {}
        }
    }
    block_changes
}

/// All blocks in the kernel after a convergence. If they exceed the sensors' capacity, denied
/// addresses are left out first.
pub(super) fn from_desired_state(desired: &Desired, now: Timestamp) -> Vec<BlockChange> {
    let timed =
        |source, reach, until: &Timestamp| BlockChange::Began(source, reach, until.since(now));
    let mut blocks = Vec::new();
    let whole_addresses = desired.provisional.iter().chain(&desired.blocked);
    blocks.extend(whole_addresses.map(|(source, until)| timed(*source, Reach::Signalling, until)));
    blocks.extend(
        desired
            .at_systems
            .iter()
            .map(|(at, sparing)| timed(at.source, reach_of(*at), &sparing.until)),
    );
    blocks.extend(
        desired
            .narrow
            .iter()
            .map(|((source, port), until)| timed(*source, Reach::Port(*port), until)),
    );
    blocks.extend(
        desired
            .soft_blocked
            .iter()
            .map(|(source, until)| timed(*source, Reach::Sip, until)),
    );
    blocks.extend(
        desired
            .blocked_nets
            .iter()
            .filter_map(checked_prefix)
            .map(|source| began_without_expiry(source, Reach::Network)),
    );
    let denied = desired
        .denied
        .iter()
        .filter_map(single_address)
        .filter(|source| !desired.spared.contains(source));
    blocks.extend(
        denied
            .map(|source| began_without_expiry(source, Reach::Denied))
            .take(BlockChange::MAX_VERIFIED),
    );
    blocks.truncate(BlockChange::MAX_VERIFIED);
    for (at, sparing) in &desired.at_systems {
        blocks.extend(
            sparing
                .phones
                .iter()
                .map(|phone| BlockChange::Spared(*phone, at.system)),
        );
    }
    blocks
}

const fn reach_of(at: AtSystem) -> Reach {
    match at.port {
        Some(port) => Reach::PortAtSystem(port, at.system),
        None => Reach::AroundPhones(at.system),
    }
}

/// Returns the address of a denied network that consists of a single address.
fn single_address(network: &IpNet) -> Option<IpAddr> {
    (network.prefix_len() == network.max_prefix_len()).then(|| network.addr())
}

/// The first address of a blocked network that is a /64.
fn checked_prefix(network: &IpNet) -> Option<IpAddr> {
    (network.prefix_len() == CHECKED_PREFIX_LENGTH).then(|| network.network())
}

const fn began_without_expiry(source: IpAddr, reach: Reach) -> BlockChange {
    BlockChange::Began(source, reach, UNTIL_RESENT)
}
