//! The rules for a server that attacks another one. Its blocks grow like those of an unknown
//! source, but never become permanent or cover a network. Each new victim gets an event that names
//! it.

use log_format::event::{BlockReason, DenylistEvent, Sanction, Scope};
use log_format::time::Timestamp;

use super::{DueBlock, Offence, dynamic_block, next_block, port_block_detail, soft_block};
use crate::protection::escalation;
use crate::protection::pairs::{Closed, Pair};
use crate::protection::precedence::Verdict;
use crate::protection::state::Protection;

/// The event for the attack of a server; `None` if nothing more is to be dropped.
pub(super) fn sanction(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let BlockReason::Attack { victim, .. } = offence.reason else {
        return None;
    };
    let source = offence.source;
    if protection.networks().is_outgoing_attack(source, victim) {
        return None;
    }
    let current_block = protection
        .addresses
        .blocks
        .strongest_of_address(source, at)
        .filter(|current_block| current_block.is_firm());
    let is_listed = matches!(
        protection.verdict(source, at),
        Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Denied { .. }
    );
    if is_listed || current_block.is_some_and(|current_block| !current_block.detail.is_dynamic) {
        return None;
    }
    let due = if offence.due_block == DueBlock::Block {
        Sanction::Block
    } else {
        Sanction::SoftBlock
    };
    let pair = Pair {
        source,
        victim,
        closed: Closed::of(offence.scope, due),
    };
    let is_new = !protection.addresses.pairs.covers(pair, at);
    match (pair.closed, current_block) {
        (Closed::SourcePort(_) | Closed::SipPorts, _) if !is_new => None,
        (Closed::SourcePort(port), _) => {
            let (sanction, until) = port_block_detail(protection, &offence, port, at);
            dynamic_block(
                protection,
                Offence {
                    scope: Scope::AddressPort(port),
                    ..offence
                },
                sanction,
                until,
                0,
            )
        }
        (Closed::SipPorts, _) => soft_block(
            protection,
            Offence {
                scope: Scope::Address,
                ..offence
            },
            at,
        ),
        (Closed::BlockPorts, None) => next_block(
            protection,
            Offence {
                scope: Scope::Address,
                ..offence
            },
            at,
        ),
        (Closed::BlockPorts, Some(current_block)) => {
            let extended = if protection.settings.has_single_block_time() {
                None
            } else {
                escalation::extended_until(current_block.detail.length, current_block.until, at)
            };
            let until = extended.or(is_new.then_some(current_block.until))?;
            let offence = Offence {
                block: current_block.id,
                scope: Scope::Address,
                ..offence
            };
            dynamic_block(
                protection,
                offence,
                Sanction::Block,
                until,
                current_block.detail.block_count,
            )
        }
    }
}
