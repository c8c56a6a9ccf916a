//! A blocked address, from an event or from the denylist view: both give the same [`BlockData`].

use std::net::IpAddr;

use api_types::Time;
use api_types::protection::Block;
use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    Actor, AddressBlocked, AddressDenied, AttackKind, BlockReason, Country, DenyReason, Evidence,
    Rule, Sanction, Scope, Text, network_of,
};
use log_format::ids::{BlockId, LogIndex};
use log_format::time::Timestamp;
use projections::cluster::host_status::FirewallMode;
use projections::protection::{AttackReason, DenylistRow, Reason, attacker_user_agent};

use super::shown;
use crate::ports::ClusterView;

/// The data of a [`Block`], from an event or from a row of the denylist.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BlockData<'a> {
    network: IpNet,
    block: BlockId,
    since: Timestamp,
    until: Option<Timestamp>,
    sanction: Sanction,
    scope: Scope,
    origin: BlockOrigin<'a>,
    block_count: u32,
    index: LogIndex,
}

/// Why an address is blocked.
#[derive(Debug, Clone, Copy)]
enum BlockOrigin<'a> {
    Attack {
        rule: Rule,
        attack: AttackKind,
        evidence: Evidence,
        count: u32,
        victim: Option<IpAddr>,
        user_agent: Option<&'a Text>,
        known_user_agent: bool,
    },
    Manual {
        by: &'a Actor,
        note: &'a Text,
    },
}

/// What a [`Block`] needs beside its own data: the threshold in force, and what each host enforces.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BlockContext<'a> {
    pub(crate) threshold: u32,
    pub(crate) view: &'a ClusterView,
}

/// The position of an event in the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub(crate) index: LogIndex,
    pub(crate) envelope: &'a Envelope,
}

impl<'a> BlockData<'a> {
    pub(crate) fn from_row(row: &DenylistRow<'a>) -> Self {
        let DenylistRow {
            block,
            address: _,
            scope,
            sanction,
            since,
            until,
            block_count,
            reason,
            by,
            log_index,
        } = *row;
        let origin = match reason {
            Reason::Attack(AttackReason {
                rule,
                attack,
                evidence,
                count,
                victim,
                user_agent,
                known_user_agent,
            }) => BlockOrigin::Attack {
                rule: *rule,
                attack: *attack,
                evidence: *evidence,
                count: *count,
                victim: *victim,
                user_agent: Some(user_agent),
                known_user_agent: *known_user_agent,
            },
            Reason::Manual { note } => BlockOrigin::Manual { by, note },
        };
        Self {
            network: row.network(),
            block,
            since,
            until,
            sanction,
            scope,
            origin,
            block_count,
            index: log_index,
        }
    }

    pub(crate) fn from_blocked_event(event: &'a AddressBlocked, entry: Entry<'a>) -> Self {
        let AddressBlocked {
            block,
            source,
            scope,
            sanction,
            reason,
            until,
            block_count,
        } = event;
        let network = network_of(*source, *scope);
        Self {
            network,
            block: *block,
            since: entry.envelope.accepted_at,
            until: Some(*until),
            sanction: *sanction,
            scope: *scope,
            origin: BlockOrigin::of(reason, attacker_user_agent(entry.envelope, &network)),
            block_count: *block_count,
            index: entry.index,
        }
    }

    pub(crate) fn from_denied_event(event: &'a AddressDenied, entry: Entry<'a>) -> Self {
        let AddressDenied {
            network,
            reason,
            until,
        } = event;
        let (origin, block_count) = match reason {
            DenyReason::Threshold { blocks, last } => (
                BlockOrigin::of(last, attacker_user_agent(entry.envelope, network)),
                *blocks,
            ),
            DenyReason::Manual { by, note } => (BlockOrigin::Manual { by, note }, 0),
        };
        let is_address = network.prefix_len() == network.max_prefix_len();
        Self {
            network: *network,
            block: BlockId::new(entry.envelope.command.get()),
            since: entry.envelope.accepted_at,
            until: *until,
            sanction: Sanction::Permanent,
            scope: if is_address {
                Scope::Address
            } else {
                Scope::Prefix(network.prefix_len())
            },
            origin,
            block_count,
            index: entry.index,
        }
    }
}

impl<'a> BlockOrigin<'a> {
    fn of(reason: &'a BlockReason, user_agent: Option<&'a Text>) -> Self {
        match reason {
            BlockReason::Attack {
                rule,
                attack,
                evidence,
                count,
                victim,
                known_user_agent,
            } => {
                Self::Attack {
                    rule: *rule,
                    attack: *attack,
                    evidence: *evidence,
                    count: *count,
                    // Unspecified if the sum over all hosts triggered the rule, not one packet.
                    victim: Some(*victim).filter(|victim| !victim.is_unspecified()),
                    user_agent,
                    known_user_agent: *known_user_agent,
                }
            }
            BlockReason::Manual { by, note } => Self::Manual { by, note },
        }
    }
}

pub(crate) fn block(data: BlockData<'_>, context: BlockContext<'_>) -> Block {
    let BlockData {
        network,
        block,
        since,
        until,
        sanction,
        scope,
        origin,
        block_count,
        index,
    } = data;
    let mut response = Block {
        address: address_text(network),
        block_id: block.to_string(),
        since: since.into(),
        until: until.map(Time::from),
        sanction: sanction.name().into(),
        scope: scope.name().into(),
        port: scope.port(),
        strikes: block_count,
        threshold: context.threshold,
        log_index: index.get(),
        enforced_on: enforced_on(context.view, index),
        ..Block::default()
    };
    add_origin(&mut response, origin);
    response.system = if scope.is_at_system() {
        response.victim.clone()
    } else {
        None
    };
    response
}

/// Adds the country of the address, or of the network's first address.
pub(crate) fn add_country(block: &mut Block, country_of: impl FnOnce(IpAddr) -> Option<Country>) {
    let first = block
        .address
        .split('/')
        .next()
        .and_then(|first| first.parse().ok());
    block.country = Some(
        first
            .and_then(country_of)
            .map(|country| country.to_string()),
    );
}

fn add_origin(block: &mut Block, origin: BlockOrigin<'_>) {
    match origin {
        BlockOrigin::Attack {
            rule,
            attack,
            evidence,
            count,
            victim,
            user_agent,
            known_user_agent,
        } => {
            block.attack = Some(attack.name().into());
            block.rule = Some(rule.name().into());
            block.evidence = Some(evidence.name().into());
            block.count = count;
            block.victim = victim.map(|victim| victim.to_string());
            block.user_agent = Some(user_agent.map(shown).unwrap_or_default());
            block.known_user_agent = known_user_agent;
        }
        BlockOrigin::Manual { by, note } => {
            block.by = Some(actor_name(by));
            block.note = Some(note.as_note());
        }
    }
}

/// An actor's name in JSON.
pub(crate) fn actor_name(actor: &Actor) -> String {
    match actor {
        Actor::System => "system".to_owned(),
        Actor::Administrator(name) => shown(name),
    }
}

/// A network of one address is written as that address.
pub(crate) fn address_text(network: IpNet) -> String {
    if network.prefix_len() == network.max_prefix_len() {
        network.addr().to_string()
    } else {
        network.to_string()
    }
}

/// The hosts whose kernel enforces the log up to `index`. A host that does not answer is left out.
pub(crate) fn enforced_on(view: &ClusterView, index: LogIndex) -> Option<Vec<String>> {
    let answering = view
        .hosts
        .iter()
        .filter(|host| host.unknown_since.is_none());
    let enforcing = answering.filter(|host| host.firewall_mode() == Some(FirewallMode::Enforcing));
    let enforcing = enforcing.filter(|host| {
        host.status
            .as_ref()
            .is_some_and(|status| index <= status.enforced)
    });
    (!view.is_from_log).then(|| enforcing.map(|host| host.id.to_string()).collect())
}
