//! The rules for an *office*: a source from which phones or a trunk work. Its blocks apply at the
//! attacked system only, spare its working phones, last as long as those of a port, and never
//! become permanent.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{
    BlockReason, DenylistEvent, PhonesSpared, SITE_PREFIX, Sanction, Scope, network_of,
};
use log_format::time::Timestamp;

use super::{DueBlock, Offence, dynamic_block};
use crate::protection::escalation;
use crate::protection::state::Protection;

/// The maximum age of a list of spared phones for use by a new block. A sensor sends the list just
/// before it reports the attack; an older list may lack phones.
const MAX_LIST_AGE: Duration = Duration::from_secs(60);

/// Narrows the offence of an address, so that its block cuts off no phone that the log knows of.
/// Also returns the list of spared phones that the log still lacks for the block. `None` if nothing
/// may be blocked.
pub(super) fn narrow_offence(
    protection: &Protection<'_>,
    offence: Offence,
    address: IpAddr,
    at: Timestamp,
) -> Option<(Offence, Option<PhonesSpared>)> {
    let BlockReason::Attack { victim, .. } = offence.reason else {
        return Some((offence, None));
    };
    if protection.networks().server_sending_from(address).is_some() {
        return Some((offence, None));
    }
    let known_sources_in = |scope| {
        protection
            .known_sources
            .within(network_of(address, scope), at)
    };
    let is_known_source = |scope| known_sources_in(scope).next().is_some();
    let site = PhonesSpared::source_of(address);
    let site_scope = Scope::Prefix(SITE_PREFIX);
    let (source, scope) = match offence.scope {
        Scope::PortAtSystem(_) | Scope::AroundPhones => (offence.source, offence.scope),
        scope if !is_known_source(scope) => (offence.source, scope),
        Scope::Prefix(_) if !is_known_source(site_scope) => (site, site_scope),
        Scope::AddressPort(port) => (address, Scope::PortAtSystem(port)),
        Scope::Address | Scope::Prefix(_) => (site, Scope::AroundPhones),
    };
    let has_list = protection
        .known_sources
        .spared_list_recorded_at(site, victim)
        .is_some_and(|sent| at.since(sent) <= MAX_LIST_AGE);
    if scope != Scope::AroundPhones || has_list {
        return Some((
            Offence {
                source,
                scope,
                ..offence
            },
            None,
        ));
    }
    // An empty list must not replace that of a block in force.
    let mut blocks_at_systems = protection.addresses.blocks.blocks_at_systems(address, at);
    let may_have_phones = offence.scope == scope
        || known_sources_in(scope).any(|pair| pair.system == victim)
        || blocks_at_systems.any(|blocks_at_systems| {
            (blocks_at_systems.scope, blocks_at_systems.system) == (scope, Some(victim))
        });
    let empty_list = PhonesSpared {
        source,
        system: victim,
        phones: Vec::new(),
    };
    (!may_have_phones).then_some((
        Offence {
            source,
            scope,
            ..offence
        },
        Some(empty_list),
    ))
}

/// The block at the attacked system; `None` if one that is as severe is in force there.
pub(super) fn block_at_system(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let BlockReason::Attack { victim, .. } = offence.reason else {
        return None;
    };
    let source = offence.source;
    let scope = offence.scope;
    let (sanction, until) = match offence.due_block {
        DueBlock::SoftBlock => (
            Sanction::SoftBlock,
            escalation::soft_block_until(offence.block, source, at),
        ),
        DueBlock::Block => {
            let repetition = protection
                .addresses
                .blocks_counted_at(source, victim, scope, at)
                .saturating_add(1);
            (
                Sanction::Block,
                escalation::port_block_until(repetition, at),
            )
        }
    };
    let mut existing = protection.addresses.blocks.blocks_at_systems(source, at);
    let is_already_blocked = existing.any(|existing| {
        (existing.scope, existing.system) == (scope, Some(victim)) && sanction <= existing.sanction
    });
    if is_already_blocked {
        None
    } else {
        dynamic_block(protection, offence, sanction, until, 0)
    }
}
