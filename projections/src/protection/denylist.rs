//! Rules for blocks: which events follow from attacks, failed authentications, and requests of
//! administrators.

mod offices;
mod servers;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    Actor, AddressBlocked, AddressDenied, AddressReleased, AttackEvent, AttackKind, AttackObserved,
    AuthFailureDelta, AuthFailuresCounted, BlockReason, DenyReason, DenylistEvent, Event, Evidence,
    NoteObserved, PhonesSpared, ReleaseCause, Rule, RuleMode, Sanction, Scope,
};
use log_format::ids::{BlockId, CommandId, HostId};
use log_format::time::Timestamp;

use super::addresses::{Addresses, MAX_DENIED, victim_of};
use super::auth_failures::{AUTH_FAILURE_WINDOW, Tally};
use super::block_table::blockable_network;
use super::command::{BlockItem, MAX_BATCH, block_id};
use super::precedence::Verdict;
use super::seen::Seen;
use super::state::Protection;
use super::{escalation, lists};
use crate::cluster::{MAX_BLOCK_SECONDS, Preset, check_range};
use crate::common::{Rejection, canonical};

/// The maximum number of releases of one command that expires blocks, so that the
/// entry stays small; the rest follows in the next one.
pub const MAX_RELEASES: usize = 512;

/// The maximum age of a failed authentication when its sensor reports it. The sensor waits a second
/// for a success, and then for its next report.
const AUTH_FAILURE_DELAY: Duration = Duration::from_secs(2);
/// Proven blocks of an address after which the next one counts as corroborated.
const CORROBORATING_BLOCKS: u32 = 3;

/// The most severe block for an attack; the evidence limits it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DueBlock {
    /// On SIP ports for minutes, without counting towards the permanent block: the packets may be
    /// forged.
    SoftBlock,
    /// The whole address, longer each time.
    Block,
}

/// An attack that deserves a block.
struct Offence {
    /// The address, or the first address of a network.
    source: IpAddr,
    scope: Scope,
    due_block: DueBlock,
    reason: BlockReason,
    block: BlockId,
    seen: Observer,
}

/// The host that saw an attack, and the time by its clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observer {
    pub(crate) host: HostId,
    pub(crate) at: Timestamp,
}

/// Records an observation of a sensor, and blocks the sources for which that is due.
pub(crate) fn observe(
    protection: &Protection<'_>,
    event: AttackEvent,
    block: BlockId,
    observer: Observer,
    at: Timestamp,
) -> Vec<Event> {
    match event {
        AttackEvent::Observed(observed) => record_attack(protection, observed, block, observer, at),
        AttackEvent::AuthFailuresCounted(counted) => {
            count_auth_failures(protection, counted, block, observer, at)
        }
        AttackEvent::KnownSourcesSeen(seen) => vec![super::known_sources::seen_event(seen)],
        AttackEvent::PhonesSpared(spared) => vec![super::known_sources::spared(&spared)],
        AttackEvent::Noted(noted) => {
            let source = canonical(noted.source);
            let victim = canonical(noted.victim);
            vec![
                NoteObserved {
                    source,
                    victim,
                    ..noted
                }
                .into(),
            ]
        }
    }
}

/// Records an attack, and blocks its source if that is due.
fn record_attack(
    protection: &Protection<'_>,
    observed: AttackObserved,
    block: BlockId,
    observer: Observer,
    at: Timestamp,
) -> Vec<Event> {
    let observed = AttackObserved {
        source: canonical(observed.source),
        victim: canonical(observed.victim),
        ..observed
    };
    let offence = due_block(observed.sanction, observed.evidence).map(|due| {
        let (source, scope) = block_target(observed.source, observed.scope, due);
        let reason = BlockReason::Attack {
            rule: observed.rule,
            attack: observed.attack,
            evidence: observed.evidence,
            count: observed.count,
            victim: observed.victim,
            known_user_agent: observed.known_user_agent,
        };
        Offence {
            source,
            scope,
            due_block: due,
            reason,
            block,
            seen: observer,
        }
    });
    // A sensor that does not know a rule's new mode yet still reports it.
    let is_enforced = protection.settings.mode_of(observed.rule) == RuleMode::Enforce;
    let source = observed.source;
    let victim = observed.victim;
    let offence = if is_enforced
        && offence.is_some()
        && !super::unblocks::is_allowed_at(protection, source, victim, at)
    {
        offence
    } else {
        None
    };
    let unblock_ended = offence.as_ref().and_then(|_| {
        super::unblocks::end_for_attack(protection, source, Some(victim), observer.at)
    });
    let narrowed =
        offence.and_then(|offence| offices::narrow_offence(protection, offence, source, at));
    let (offence, spared_phones) = narrowed.unzip();
    let sanction = offence.and_then(|offence| sanction_event(protection, offence, source, at));
    let spared_phones = if sanction.is_some() {
        spared_phones.flatten().map(Event::from)
    } else {
        None
    };
    let observed_event = Event::from(observed);
    std::iter::once(observed_event)
        .chain(spared_phones)
        .chain(sanction.map(Event::Denylist))
        .chain(unblock_ended)
        .collect()
}

/// The address or network to block: at most what the sensor suggests. Unproven attacks never block
/// a network, because a forger could choose its addresses.
fn block_target(source: IpAddr, scope: Scope, due: DueBlock) -> (IpAddr, Scope) {
    match (scope, due) {
        (Scope::Prefix(length), DueBlock::Block) => blockable_network(source, length)
            .map_or((source, Scope::Address), |(base, length)| {
                (base, Scope::Prefix(length))
            }),
        (Scope::Address | Scope::Prefix(_), _) => (source, Scope::Address),
        (Scope::AddressPort(_) | Scope::PortAtSystem(_), _) => (source, scope),
        (Scope::AroundPhones, _) => (PhonesSpared::source_of(source), scope),
    }
}

/// Records failed authentications, and blocks each source whose failed authentications on all hosts
/// now trigger the rule.
fn count_auth_failures(
    protection: &Protection<'_>,
    counted: AuthFailuresCounted,
    block: BlockId,
    observer: Observer,
    at: Timestamp,
) -> Vec<Event> {
    let deltas: Vec<AuthFailureDelta> = counted
        .deltas
        .into_iter()
        .take(AuthFailuresCounted::MAX_DELTAS)
        .map(|delta| AuthFailureDelta {
            source: canonical(delta.source),
            ..delta
        })
        .collect();
    let limit = protection.settings.bad_registrations_per_minute;
    let is_enforced = protection.settings.mode_of(Rule::BadRegistrations) == RuleMode::Enforce;
    let sums = countable_failures(
        protection.addresses,
        &deltas,
        observer.host,
        observer.at,
        at,
    );
    let triggered: Vec<Event> = sums
        .into_iter()
        // The sum names no system, so its block would cut off the phones that work from the source.
        .filter(|(source, _)| {
            is_enforced && protection.known_sources.of(*source, at).next().is_none()
        })
        .filter_map(|(source, added)| {
            let tally = protection.auth_failures.tally(source, at).and(added);
            let evidence = tally.triggering_evidence(limit)?;
            let due = due_block(Sanction::Block, evidence)?;
            let reason = auth_failures_reason(source, evidence, tally.total());
            let scope = Scope::Address;
            let sanction = sanction_event(
                protection,
                Offence {
                    source,
                    scope,
                    due_block: due,
                    reason,
                    block,
                    seen: observer,
                },
                source,
                at,
            );
            let unblock_ended = super::unblocks::end_for_attack(
                protection,
                source,
                None,
                observer.at.before(AUTH_FAILURE_DELAY),
            );
            Some(
                sanction
                    .map(Event::Denylist)
                    .into_iter()
                    .chain(unblock_ended),
            )
        })
        .flatten()
        .collect();
    let counted_event = Event::from(AuthFailuresCounted { deltas });
    std::iter::once(counted_event).chain(triggered).collect()
}

/// The failed authentications of a report that count towards the sum of the last minute, one item
/// for each source, in order. A report older than the window does not count: a spool that is merged
/// after a network split could add up hours of an office's harmless failures. Failures before a
/// manual release of their source do not count either.
pub(crate) fn countable_failures(
    addresses: &Addresses,
    deltas: &[AuthFailureDelta],
    host: HostId,
    observed_at: Timestamp,
    at: Timestamp,
) -> Vec<(IpAddr, Tally)> {
    let mut sums: Vec<(IpAddr, Tally)> = Vec::new();
    if at.since(observed_at) > AUTH_FAILURE_WINDOW {
        return sums;
    }
    // All other rules are triggered by a single host, so there is nothing to sum.
    let summed = deltas
        .iter()
        .filter(|delta| delta.rule == Rule::BadRegistrations);
    sums.extend(summed.map(
        |AuthFailureDelta {
             source,
             rule: _,
             proven,
             unproven,
         }| { (*source, Tally::reported(*proven, *unproven, host)) },
    ));
    sums.retain(|(source, _)| {
        !addresses.was_released_since(*source, observed_at.before(AUTH_FAILURE_DELAY), at)
    });
    sums.sort_by_key(|(source, _)| *source);
    sums.dedup_by(|(source, added), (previous_source, sum)| {
        let is_same = source == previous_source;
        if is_same {
            *sum = sum.and(*added);
        }
        is_same
    });
    sums
}

/// Blocks several addresses on an administrator's request: all or none. The items are independent,
/// except for the room in the table.
pub(crate) fn block_all(
    protection: &Protection<'_>,
    items: Vec<BlockItem>,
    command: CommandId,
    by: &Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    if items.is_empty() {
        return Err(Rejection::EmptyList { field: "items" });
    }
    if items.len() > MAX_BATCH {
        return Err(Rejection::TooMany {
            field: "items",
            count: items.len(),
            limit: MAX_BATCH,
        });
    }
    let mut seen = BTreeSet::new();
    let mut events = Vec::new();
    for (index, item) in (0_u16..).zip(items) {
        let is_new = seen.insert(canonical(item.source));
        let id = block_id(command, index);
        let decided = if is_new {
            block(protection, item, id, usize::from(index), by.clone(), at)
        } else {
            Err(Rejection::Repeated { field: "source" })
        };
        #[cfg(bug = "batch_done_in_part")]
        if decided.is_err() && log_format::planted::is_on("batch_done_in_part") {
            continue;
        }
        events.extend(decided.map_err(|rejection| Rejection::InBatch {
            place: index,
            why: Box::new(rejection),
        })?);
    }
    Ok(events)
}

/// Blocks an address on an administrator's request, after `earlier` others in the same entry.
pub(crate) fn block(
    protection: &Protection<'_>,
    BlockItem {
        source,
        seconds,
        note,
    }: BlockItem,
    block: BlockId,
    earlier: usize,
    by: Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let source_address = canonical(source);
    let seconds = seconds.unwrap_or(protection.settings.seconds_of_block(1));
    check_range("seconds", seconds, 1, MAX_BLOCK_SECONDS)?;
    let until = at.after(Duration::from_secs(seconds));
    let network = IpNet::from(source_address);
    match protection.verdict(source_address, at) {
        Verdict::NeverBlocked(why) => {
            return Err(Rejection::NeverBlocked {
                source_address,
                why,
            });
        }
        Verdict::Allowed {
            network: allowed, ..
        } => return Err(Rejection::Allowlisted { network, allowed }),
        // A block that outlasts the denial applies after it.
        Verdict::Denied {
            network: denied,
            until: end,
        } if end.is_none_or(|end| until <= end) => {
            return Err(Rejection::AlreadyDenied { network, denied });
        }
        Verdict::Blocked {
            until: blocked_until,
        } if until <= blocked_until => {
            return Err(Rejection::AlreadyBlocked {
                source_address,
                until: blocked_until,
            });
        }
        // The kernel stores one end time per address, so a short block would cut the longer soft
        // block short.
        Verdict::SoftBlocked {
            until: blocked_until,
        } if until < blocked_until => {
            return Err(Rejection::AlreadyBlocked {
                source_address,
                until: blocked_until,
            });
        }
        Verdict::Denied { .. }
        | Verdict::Blocked { .. }
        | Verdict::SoftBlocked { .. }
        | Verdict::Free => {}
    }
    if !protection
        .addresses
        .blocks
        .has_room_after(earlier, source_address)
    {
        return Err(Rejection::ListFull {
            list: "blocks",
            limit: protection.addresses.blocks.limit(),
        });
    }
    let blocked = AddressBlocked {
        block,
        source: source_address,
        scope: Scope::Address,
        sanction: Sanction::Block,
        reason: BlockReason::Manual { by, note },
        until,
        block_count: 0,
    };
    Ok(vec![blocked.into()])
}

/// Records which addresses have no live block left, and which list entries have ended.
pub(crate) fn expiry_events(protection: &Protection<'_>, at: Timestamp) -> Vec<Event> {
    let ended = protection.addresses.blocks.expired_addresses(at);
    let released = ended.map(|source| {
        DenylistEvent::AddressReleased(AddressReleased {
            source,
            cause: ReleaseCause::Expired,
        })
    });
    released
        .chain(lists::expired_entries(protection, at))
        .take(MAX_RELEASES)
        .map(Event::Denylist)
        .collect()
}

/// The block for an attack: what the sensor suggests, limited by the evidence. An address is
/// denylisted permanently only when it reaches the block threshold.
const fn due_block(sanction: Sanction, evidence: Evidence) -> Option<DueBlock> {
    match (sanction, evidence) {
        (Sanction::Observe | Sanction::Shape, _) => None,
        (Sanction::SoftBlock, _) => Some(DueBlock::SoftBlock),
        (Sanction::Block | Sanction::Permanent, Evidence::Unproven) => Some(DueBlock::SoftBlock),
        (Sanction::Block | Sanction::Permanent, Evidence::Proven | Evidence::Corroborated) => {
            Some(DueBlock::Block)
        }
    }
}

/// The event for an attack; `None` if the address is never blocked, is blocked as severely already,
/// or was released by an administrator since.
fn sanction_event(
    protection: &Protection<'_>,
    offence: Offence,
    address: IpAddr,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let is_forgiven = |source| {
        protection
            .addresses
            .was_released_since(source, offence.seen.at, at)
    };
    if is_forgiven(address) || is_forgiven(offence.source) {
        return None;
    }
    let offence = corroborate(protection, offence, at);
    if protection.networks().server_sending_from(address).is_some() {
        return servers::sanction(
            protection,
            Offence {
                source: address,
                ..offence
            },
            at,
        );
    }
    match (
        protection.verdict(address, at),
        offence.scope,
        offence.due_block,
    ) {
        (Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Denied { .. }, _, _) => None,
        (
            Verdict::Blocked { .. },
            Scope::AddressPort(_) | Scope::PortAtSystem(_) | Scope::AroundPhones,
            _,
        ) => None,
        (_, Scope::PortAtSystem(_) | Scope::AroundPhones, _) => {
            offices::block_at_system(protection, offence, at)
        }
        (Verdict::SoftBlocked { .. } | Verdict::Free, Scope::AddressPort(port), _) => {
            block_port(protection, offence, port, at)
        }
        (_, Scope::Prefix(_), _) => block_network(protection, offence, at),
        (
            Verdict::Blocked { .. } | Verdict::SoftBlocked { .. },
            Scope::Address,
            DueBlock::SoftBlock,
        ) => None,
        (Verdict::Blocked { .. }, Scope::Address, DueBlock::Block) => {
            extend_block(protection, offence, at)
        }
        (Verdict::Free, Scope::Address, DueBlock::SoftBlock) => soft_block(protection, offence, at),
        (Verdict::SoftBlocked { .. } | Verdict::Free, Scope::Address, DueBlock::Block) => {
            escalate(protection, offence, at)
        }
    }
}

/// Upgrades proven evidence if earlier blocks confirm it: another victim, another host, or enough
/// blocks.
fn corroborate(protection: &Protection<'_>, mut offence: Offence, at: Timestamp) -> Offence {
    let source = offence.source;
    let victims = victim_of(&offence.reason);
    let hosts = Seen::One(offence.seen.host);
    if let BlockReason::Attack {
        evidence: evidence @ Evidence::Proven,
        ..
    } = &mut offence.reason
        && (protection
            .addresses
            .is_corroborated(source, victims, hosts, at)
            || protection.addresses.blocks_counted(source, at) >= CORROBORATING_BLOCKS)
    {
        *evidence = Evidence::Corroborated;
    }
    offence
}

fn soft_block(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let is_agent = matches!(
        offence.reason,
        BlockReason::Attack {
            rule: Rule::BlockedUserAgent,
            ..
        }
    );
    // The classic preset blocks a listed User-Agent for its usual hour, although the packet may be
    // forged; but only on SIP ports, and it does not count towards the denylist.
    let until = if is_agent && Preset::of(protection.settings) == Some(Preset::SipprotCompat) {
        at.after(Duration::from_secs(protection.settings.seconds_of_block(1)))
    } else {
        escalation::soft_block_until(offence.block, offence.source, at)
    };
    dynamic_block(protection, offence, Sanction::SoftBlock, until, 0)
}

/// Blocks one port of an address for minutes. It does not count towards the denylist.
fn block_port(
    protection: &Protection<'_>,
    offence: Offence,
    port: u16,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let (sanction, until) = port_block_detail(protection, &offence, port, at);
    let mut port_block = protection.addresses.blocks.port_blocks(offence.source, at);
    let is_already_blocked =
        port_block.any(|(blocked, port_block)| blocked == port && sanction <= port_block.sanction);
    if is_already_blocked {
        None
    } else {
        dynamic_block(protection, offence, sanction, until, 0)
    }
}

/// The sanction and the end of a port's next block.
fn port_block_detail(
    protection: &Protection<'_>,
    offence: &Offence,
    port: u16,
    at: Timestamp,
) -> (Sanction, Timestamp) {
    let source = offence.source;
    match offence.due_block {
        DueBlock::SoftBlock => (
            Sanction::SoftBlock,
            escalation::soft_block_until(offence.block, source, at),
        ),
        DueBlock::Block => {
            let repetition = protection
                .addresses
                .port_blocks_counted(source, port, at)
                .saturating_add(1);
            (
                Sanction::Block,
                escalation::port_block_until(repetition, at),
            )
        }
    }
}

/// Blocks an IPv6 network because many of its addresses attacked. Its blocks get longer like
/// others, but never permanent, because networks change their owner.
fn block_network(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let source = offence.source;
    let scope = offence.scope;
    let blocks = protection.addresses.blocks.blocks(source).iter();
    if blocks
        .filter(|block| block.scope == scope)
        .any(|block| block.is_live(at))
    {
        return None;
    }
    let block_count = protection
        .addresses
        .blocks_counted(source, at)
        .saturating_add(1);
    let until =
        escalation::firm_block_until(protection.settings, block_count, offence.block, source, at);
    dynamic_block(protection, offence, Sanction::Block, until, block_count)
}

/// Extends the block of a source that attacks during it. It stays the same block and counts once.
fn extend_block(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    if protection.settings.has_single_block_time() {
        return None;
    }
    let current_block = protection
        .addresses
        .blocks
        .strongest_of_address(offence.source, at)
        .filter(|current_block| current_block.detail.is_dynamic)?;
    let until = escalation::extended_until(current_block.detail.length, current_block.until, at)?;
    let id = current_block.id;
    let block_count = current_block.detail.block_count;
    dynamic_block(
        protection,
        Offence {
            block: id,
            ..offence
        },
        Sanction::Block,
        until,
        block_count,
    )
}

/// Escalates to a longer block, or to the denylist if the threshold is reached and the list is not
/// full.
fn escalate(protection: &Protection<'_>, offence: Offence, at: Timestamp) -> Option<DenylistEvent> {
    let source = offence.source;
    let blocks = protection.addresses.blocks_counted(source, at);
    let threshold = protection.settings.block_threshold;
    if 0 < threshold && threshold <= blocks && protection.addresses.denied.len() < MAX_DENIED {
        return Some(DenylistEvent::AddressDenied(AddressDenied {
            network: IpNet::from(source),
            reason: DenyReason::Threshold {
                blocks,
                last: offence.reason,
            },
            until: None,
        }));
    }
    next_block(protection, offence, at)
}

/// A block of the whole address that is longer than its last one.
fn next_block(
    protection: &Protection<'_>,
    offence: Offence,
    at: Timestamp,
) -> Option<DenylistEvent> {
    let source = offence.source;
    let block_count = protection
        .addresses
        .blocks_counted(source, at)
        .saturating_add(1);
    let until =
        escalation::firm_block_until(protection.settings, block_count, offence.block, source, at);
    // The kernel stores one end time per address, so a block must not end before the soft block
    // that it replaces.
    let soft_block_end = protection
        .addresses
        .blocks
        .strongest_of_address(source, at)
        .map(|current_block| current_block.until);
    dynamic_block(
        protection,
        offence,
        Sanction::Block,
        until.max(soft_block_end.unwrap_or_default()),
        block_count,
    )
}

/// The event for a dynamic block; `None` if the block table is full.
fn dynamic_block(
    protection: &Protection<'_>,
    offence: Offence,
    sanction: Sanction,
    until: Timestamp,
    block_count: u32,
) -> Option<DenylistEvent> {
    let Offence {
        source,
        scope,
        due_block: _,
        reason,
        block,
        seen: _,
    } = offence;
    let has_capacity = protection.addresses.blocks.has_room_for(source, sanction);
    has_capacity.then_some(DenylistEvent::AddressBlocked(AddressBlocked {
        block,
        source,
        scope,
        sanction,
        reason,
        until,
        block_count,
    }))
}

/// The reason for a block that no single packet triggered. It has no victim, which the unspecified
/// address expresses.
fn auth_failures_reason(source: IpAddr, evidence: Evidence, count: u32) -> BlockReason {
    let victim = match source {
        IpAddr::V4(_) => IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(std::net::Ipv6Addr::UNSPECIFIED),
    };
    BlockReason::Attack {
        rule: Rule::BadRegistrations,
        attack: AttackKind::Register,
        evidence,
        count,
        victim,
        known_user_agent: false,
    }
}
