//! Blocks that apply at only one telephone system. They are used for sources with working phones.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use log_format::event::{AttackObserved, PhonesSpared, Sanction, Scope, network_of};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::protection::state::Protection;

/// What a source may not send to the SIP ports of one system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AtSystem {
    /// The source's address. Without a port, an IPv6 address is the first of a /64 and means the
    /// whole /64.
    pub source: IpAddr,
    pub system: IpAddr,
    /// The one port that is dropped. `None` drops all ports except those of the spared phones.
    pub port: Option<u16>,
}

impl AtSystem {
    /// The block with this scope; `None` if the scope applies at all systems.
    pub fn of(source: IpAddr, system: IpAddr, scope: Scope) -> Option<Self> {
        let source = source.to_canonical();
        let system = system.to_canonical();
        let port = scope.port();
        let source = if port.is_some() {
            source
        } else {
            PhonesSpared::source_of(source)
        };
        scope.is_at_system().then_some(Self {
            source,
            system,
            port,
        })
    }
}

/// The end of a block at a system, and the phones that it lets through.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sparing {
    pub until: Timestamp,
    /// The working phones; none for the block of a port.
    pub phones: Vec<SocketAddr>,
}

pub type SystemBlocks = BTreeMap<AtSystem, Sparing>;

/// The blocks that have this address as their source. A block that spares phones applies only while
/// the log has the list of those phones.
pub(super) fn of_source(
    protection: &Protection<'_>,
    source: IpAddr,
    now: Timestamp,
) -> SystemBlocks {
    let mut planned = SystemBlocks::new();
    for block in protection
        .addresses
        .blocks
        .blocks(source)
        .iter()
        .filter(|block| block.is_live(now))
    {
        let Some(key) = block
            .system
            .and_then(|system| AtSystem::of(source, system, block.scope))
        else {
            continue;
        };
        let mut allowances = protection.addresses.allowed.covering(source, now);
        let is_allowed = allowances.any(|(allowed, _)| allowed.contains(&block.network(source)));
        let phones = if key.port.is_some() {
            Some(&[][..])
        } else {
            protection.known_sources.spared(source, key.system)
        };
        if !is_allowed && let Some(phones) = phones {
            let until = planned
                .get(&key)
                .map_or(block.until, |existing| existing.until.max(block.until));
            planned.insert(
                key,
                Sparing {
                    until,
                    phones: phones.to_vec(),
                },
            );
        }
    }
    planned
}

/// Whether a sensor has asked for a block at all systems that the leader has narrowed or refused,
/// because phones work from the source.
pub(super) fn is_overruled(
    attack: &AttackObserved,
    protection: &Protection<'_>,
    now: Timestamp,
) -> bool {
    Sanction::SoftBlock <= attack.sanction
        && !attack.scope.is_at_system()
        && protection
            .known_sources
            .within(network_of(attack.source, Scope::AroundPhones), now)
            .next()
            .is_some()
        && !protection.verdict(attack.source, now).drops()
}
