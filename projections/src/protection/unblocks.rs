//! The rules that end a customer's unblock of an address early.

use std::net::IpAddr;

use log_format::event::{BlockReason, DenylistEvent, Event, UnblockEnded};
use log_format::time::Timestamp;

use super::state::Protection;

/// The maximum number of unblocks that one log entry ends because blocks began or ended. The others
/// expire at their regular time.
const MAX_ENDED: usize = 256;

/// Whether the victim's customer allows the source, so that the attack there is only recorded.
pub(super) fn is_allowed_at(
    protection: &Protection<'_>,
    source: IpAddr,
    victim: IpAddr,
    now: Timestamp,
) -> bool {
    protection.customers.has_customer_lists()
        && protection
            .owners()
            .of(victim)
            .is_some_and(|owner| protection.customers.lists_of(owner).allows(source, now))
}

/// Ends the unblock that let a source attack again. An attack without a victim was summed over
/// several hosts, and ends the source's unblocks for all customers.
pub(super) fn end_for_attack(
    protection: &Protection<'_>,
    source: IpAddr,
    victim: Option<IpAddr>,
    observed_at: Timestamp,
) -> Option<Event> {
    let mut earlier_unblocks = protection
        .customers
        .unblocks_of(source)
        .filter(|(_, unblock)| unblock.since < observed_at);
    let customer = match victim {
        Some(victim) => Some(
            earlier_unblocks
                .find(|(customer, _)| protection.owners().of(victim) == Some(*customer))?
                .0
                .to_owned(),
        ),
        None => earlier_unblocks.next().map(|_| None)?,
    };
    Some(UnblockEnded { source, customer }.into())
}

/// Ends the unblocks that these events make obsolete. An unblock applies to the blocks in force
/// when it was made: it ends with them, and when the provider blocks the address by hand.
pub(crate) fn end_with_blocks(protection: &Protection<'_>, events: &mut Vec<Event>) {
    let sources = events.iter().filter_map(|event| {
        if let Event::Denylist(DenylistEvent::AddressReleased(released)) = event {
            Some(released.source)
        } else if let Event::Denylist(DenylistEvent::AddressBlocked(blocked)) = event {
            matches!(blocked.reason, BlockReason::Manual { .. }).then_some(blocked.source)
        } else {
            None
        }
    });
    let unblocked =
        sources.filter(|source| protection.customers.unblocks_of(*source).next().is_some());
    let ended = Vec::from_iter(unblocked.take(MAX_ENDED));
    events.extend(ended.into_iter().map(|source| {
        UnblockEnded {
            source,
            customer: None,
        }
        .into()
    }));
}
