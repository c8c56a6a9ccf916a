//! Backtests: replay the sensors' observations with other settings and today's rules, and compare
//! the blocks with those that happened.
//!
//! ```text
//!            ┌─ what people, hosts and time did ────────────────┐
//!  entries ──┤                                                  ├──> evolve ──> verdicts ──> compare
//!            └─ what sensors saw ──> decide with other settings ┘
//! ```
//!
//! The log limits the result. A blocked source was no longer observed, so a milder policy can only
//! be said to let it continue. Limits and ports of the sensors have no effect here.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList,
    AddressReleased, AttackEvent, AttackObserved, BlockReason, Class, DenyReason, DenylistEvent,
    Event, Evidence, HostEnrolled, HostEvent, NoteKind, NoteObserved, ReleaseCause, Rule, RuleMode,
    Sanction, Scope, SettingsEvent, Text, network_of,
};
use log_format::ids::{CommandId, LogIndex, Origin, Salt};
use log_format::time::Timestamp;

use super::command::{Command, CommandBody};
use super::decide::{decide_again, expired_events};
use super::state::Model;
use super::views::ReadModels;
use crate::access::Caller;
use crate::cluster::{HostState, Settings};
use crate::protection::ListSource;

/// The maximum number of sources with penalties. It equals the number of sources that can have
/// failed authentications at once, and is more than an administrator reads. Further sources are
/// only counted.
pub const MAX_PENALTIES: usize = 65_536;

/// Folds the log with other settings.
#[derive(Debug, Clone)]
pub struct Backtest {
    model: Model,
    penalties: Penalties,
    observations: u64,
    erased: u64,
}

/// Sources that were blocked for attacks, or would have been.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Penalties {
    by_source: BTreeMap<IpNet, Penalty>,
    left_out: u64,
}

/// The blocks of one source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Penalty {
    /// When the source's first block began.
    pub since: Timestamp,
    /// How often the source was blocked, or its block extended.
    pub blocks: u32,
    /// The most severe sanction.
    pub sanction: Sanction,
    /// The rule that triggered `sanction`.
    pub rule: Rule,
    /// The evidence for `sanction`.
    pub evidence: Evidence,
}

/// The difference that other settings make for a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// The source would have been blocked, and was not.
    Blocked,
    /// The source was blocked, and would not have been.
    Spared,
    /// The source would have been blocked more severely.
    Harder,
    /// The source would have been blocked less severely.
    Milder,
}

/// A source with a different result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    /// The source; a single address is a full-length prefix.
    pub source: IpNet,
    pub change: Change,
    /// The source's actual penalty.
    pub actual: Option<Penalty>,
    /// The source's penalty with the other settings.
    pub simulated: Option<Penalty>,
}

impl Change {
    /// Every change, in display order.
    pub const ALL: [Self; 4] = [Self::Blocked, Self::Spared, Self::Harder, Self::Milder];

    /// The name in API and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Blocked => "blocked",
            Self::Spared => "spared",
            Self::Harder => "harder",
            Self::Milder => "milder",
        }
    }
}

impl Backtest {
    /// Starts after the last entry of the model, as if these settings had come into force then.
    pub fn new(mut model: Model, settings: Settings) -> Self {
        model.settings = settings;
        Self {
            model,
            penalties: Penalties::default(),
            observations: 0,
            erased: 0,
        }
    }

    /// Applies other settings from now on.
    pub fn set_settings(&mut self, settings: Settings) {
        self.model.settings = settings;
    }

    /// Folds one committed entry. Entries come in log order, each once.
    pub fn fold(&mut self, index: LogIndex, envelope: &Envelope) {
        let Envelope {
            command,
            origin,
            accepted_at: at,
            events,
        } = envelope;
        let mut folded = Vec::with_capacity(events.len());
        let mut add = |recorded: &Recorded, event| {
            folded.push(Recorded {
                event,
                ..recorded.clone()
            })
        };
        for recorded in events {
            match self.replay_action(&recorded.event) {
                Replay::Keep => add(recorded, recorded.event.clone()),
                Replay::Decide(event) => {
                    self.observations = self.observations.saturating_add(1);
                    let id = *command;
                    let observed_at = recorded.observed_at;
                    let body = CommandBody::Observe(event);
                    let command = Command {
                        id,
                        origin: *origin,
                        observed_at,
                        by: Caller::SYSTEM,
                        body,
                    };
                    decide_again(&self.model, &command, *at)
                        .into_iter()
                        .for_each(|event| add(recorded, event));
                }
                Replay::Erased => self.erased = self.erased.saturating_add(1),
                Replay::Skip => {}
            }
        }
        if let Some(recorded) = events.first() {
            for event in expired_events(&self.model, *at) {
                add(recorded, event);
            }
        }
        let folded = Envelope {
            command: *command,
            origin: *origin,
            accepted_at: *at,
            events: folded,
        };
        self.penalties.record_blocks(&folded);
        self.model.evolve(index, &folded);
    }

    /// Classifies an event of the log.
    fn replay_action(&mut self, event: &Event) -> Replay {
        match event {
            Event::Attack(AttackEvent::Observed(observed)) => {
                Replay::Decide(AttackEvent::Observed(self.apply_limits(observed.clone())))
            }
            Event::Attack(AttackEvent::AuthFailuresCounted(counted)) => {
                Replay::Decide(AttackEvent::AuthFailuresCounted(counted.clone()))
            }
            Event::Attack(AttackEvent::KnownSourcesSeen(_) | AttackEvent::PhonesSpared(_)) => {
                Replay::Keep
            }
            Event::Attack(AttackEvent::Noted(noted)) => match self.attack_from_note(noted) {
                Some(observed) => Replay::Decide(AttackEvent::Observed(observed)),
                None => Replay::Keep,
            },
            Event::Denylist(
                DenylistEvent::AddressBlocked(AddressBlocked {
                    reason: BlockReason::Attack { .. },
                    ..
                })
                | DenylistEvent::AddressDenied(AddressDenied {
                    reason: DenyReason::Threshold { .. },
                    ..
                })
                | DenylistEvent::AddressReleased(AddressReleased {
                    cause: ReleaseCause::Expired,
                    ..
                })
                | DenylistEvent::AddressDelisted(AddressDelisted {
                    cause: ReleaseCause::Expired,
                    ..
                }),
            )
            | Event::Settings(SettingsEvent::Changed(_)) => Replay::Skip,
            Event::Erased(kind) if kind.class() == Class::Attack => Replay::Erased,
            Event::Denylist(_) | Event::Settings(_) => Replay::Keep,
            Event::Host(_)
            | Event::Membership(_)
            | Event::Chapter(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_) => Replay::Keep,
            Event::Erased(_) => Replay::Keep,
        }
    }

    /// An attack below the limits of these settings gets no sanction.
    fn apply_limits(&self, observed: AttackObserved) -> AttackObserved {
        let settings = self.model.settings();
        let is_over_limit = match observed.rule {
            Rule::BadRegistrations => settings.bad_registrations_per_minute <= observed.count,
            Rule::BlockedUserAgent => settings.blocks_agent(&observed.user_agent),
            Rule::SlowGuessing
            | Rule::VerySlowGuessing
            | Rule::Enumeration
            | Rule::Sweep
            | Rule::Decoy
            | Rule::ToolFingerprint
            | Rule::PrefixWalk
            | Rule::Malformed
            | Rule::RequestRate
            | Rule::NotSip
            | Rule::Tftp
            | Rule::Dns
            | Rule::AccountUnderAttack
            | Rule::Volume
            | Rule::TlsSessions
            | Rule::DigestLeak
            | Rule::UriInjection
            | Rule::TollFraud
            | Rule::DistributedGuessing
            | Rule::Flood
            | Rule::Reflection
            | Rule::AccountFraud => true,
        };
        if is_over_limit {
            observed
        } else {
            AttackObserved {
                sanction: Sanction::Observe,
                ..observed
            }
        }
    }

    /// Turns a note into an attack if its rule, or its User-Agent, is blocked by these settings.
    /// The log does not record the evidence for a note, so it counts as unproven.
    fn attack_from_note(&self, noted: &NoteObserved) -> Option<AttackObserved> {
        let settings = self.model.settings();
        let is_enforced = |rule: &Rule| settings.mode_of(*rule) == RuleMode::Enforce;
        let agent = settings
            .blocks_agent(&noted.user_agent)
            .then_some(Rule::BlockedUserAgent);
        let observed = if noted.kind == NoteKind::RuleObserved {
            noted.rule
        } else {
            None
        };
        let rule = observed
            .filter(is_enforced)
            .or_else(|| agent.filter(is_enforced))?;
        let NoteObserved {
            source,
            source_port,
            victim,
            victim_port,
            attack,
            count,
            ..
        } = *noted;
        Some(AttackObserved {
            source,
            source_port,
            victim,
            victim_port,
            attack,
            rule,
            evidence: Evidence::Unproven,
            sanction: Sanction::SoftBlock,
            user_agent: noted.user_agent.clone(),
            known_user_agent: false,
            count,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::default(),
            country: None,
        })
    }

    /// The number of observations that were replayed.
    pub const fn observations(&self) -> u64 {
        self.observations
    }

    /// The number of observations that cannot be replayed because they are erased.
    pub const fn erased(&self) -> u64 {
        self.erased
    }

    /// Sources that would have been blocked.
    pub const fn penalties(&self) -> &Penalties {
        &self.penalties
    }
}

/// How a backtest treats an event of the log.
enum Replay {
    /// The event does not depend on the settings.
    Keep,
    /// The event is an observation, which is decided again.
    Decide(AttackEvent),
    /// The event followed from the settings of that time.
    Skip,
    /// An erased observation.
    Erased,
}

/// A model with the hosts and lists of [`hosts_and_lists`], and without blocks for attacks. It
/// replaces the past state when two sets of settings are compared.
pub fn model_from_events(hosts_and_lists: Vec<Event>) -> Model {
    let (host, incarnation, sequence) = Default::default();
    let command = CommandId::default();
    let origin = Origin {
        host,
        incarnation,
        sequence,
    };
    let recorded = |event| Recorded {
        observed_at: Timestamp::default(),
        salt: Salt::default(),
        event,
    };
    let events = hosts_and_lists.into_iter().map(recorded).collect();
    let mut model = Model::default();
    model.evolve(
        LogIndex::default(),
        &Envelope {
            command,
            origin,
            accepted_at: Timestamp::default(),
            events,
        },
    );
    model
}

/// The hosts and list entries in force, as events.
pub fn hosts_and_lists(views: &ReadModels, now: Timestamp) -> Vec<Event> {
    let hosts = views
        .hosts
        .rows()
        .filter(|row| row.state != HostState::Removed)
        .map(|row| {
            Event::Host(HostEvent::Enrolled(HostEnrolled {
                host: row.host,
                name: row.name.clone(),
                addresses: row.addresses.clone(),
                peer: row.peer,
                role: row.role,
                token: None,
            }))
        });
    let allowed = views.denylist.listed(AddressList::Allow, now).map(|row| {
        let network = row.network;
        let until = row.until;
        let by = Actor::System;
        let note = Text::default();
        DenylistEvent::AddressAllowed(AddressAllowed {
            network,
            until,
            by,
            note,
        })
    });
    let denied = views.denylist.listed(AddressList::Deny, now);
    let denied = denied
        .filter(|row| row.source == ListSource::Manual)
        .map(|row| {
            let reason = DenyReason::Manual {
                by: Actor::System,
                note: Text::default(),
            };
            DenylistEvent::AddressDenied(AddressDenied {
                network: row.network,
                reason,
                until: row.until,
            })
        });
    hosts
        .chain(allowed.chain(denied).map(Event::Denylist))
        .collect()
}

impl Penalties {
    /// Records the blocks for attacks in this entry.
    pub fn record_blocks(&mut self, envelope: &Envelope) {
        for recorded in &envelope.events {
            let (source, sanction, reason) = match &recorded.event {
                Event::Denylist(DenylistEvent::AddressBlocked(event)) => (
                    network_of(event.source, event.scope),
                    event.sanction,
                    &event.reason,
                ),
                Event::Denylist(DenylistEvent::AddressDenied(AddressDenied {
                    network,
                    reason: DenyReason::Threshold { blocks: _, last },
                    until: _,
                })) => (*network, Sanction::Permanent, last),
                Event::Denylist(_) | Event::Attack(_) | Event::Settings(_) | Event::Host(_) => {
                    continue;
                }
                Event::Membership(_)
                | Event::Chapter(_)
                | Event::Access(_)
                | Event::Account(_)
                | Event::Mail(_)
                | Event::Feed(_)
                | Event::License(_)
                | Event::Compute(_)
                | Event::Erased(_) => continue,
            };
            if let BlockReason::Attack { rule, evidence, .. } = reason {
                let rule = *rule;
                let evidence = *evidence;
                self.add(
                    source,
                    Penalty {
                        since: envelope.accepted_at,
                        blocks: 1,
                        sanction,
                        rule,
                        evidence,
                    },
                );
            }
        }
    }

    fn add(&mut self, source: IpNet, penalty: Penalty) {
        let is_full = self.by_source.len() >= MAX_PENALTIES;
        match self.by_source.get_mut(&source) {
            Some(existing) => {
                let since = existing.since;
                let blocks = existing.blocks.saturating_add(1);
                let hardest = if existing.sanction < penalty.sanction {
                    penalty
                } else {
                    *existing
                };
                *existing = Penalty {
                    since,
                    blocks,
                    ..hardest
                };
            }
            None if is_full => self.left_out = self.left_out.saturating_add(1),
            None => drop(self.by_source.insert(source, penalty)),
        }
    }

    pub fn len(&self) -> usize {
        self.by_source.len()
    }

    /// Whether no source was blocked.
    pub fn is_empty(&self) -> bool {
        self.by_source.is_empty()
    }

    /// The number of blocks that were left out because the maximum number of sources was reached.
    pub const fn left_out(&self) -> u64 {
        self.left_out
    }

    /// The sources with a different result in `other`, in order of change and source.
    pub fn compare(&self, other: &Self) -> Vec<Difference> {
        let sources = self
            .by_source
            .keys()
            .chain(other.by_source.keys().filter(|source| {
                !self.by_source.contains_key(source) // Those of both come with the first.
            }));
        let differences = sources.filter_map(|source| {
            let was = self.by_source.get(source).copied();
            let would = other.by_source.get(source).copied();
            let change = match (was, would) {
                (None, Some(_)) => Change::Blocked,
                (Some(_), None) => Change::Spared,
                (Some(was), Some(would)) if was.sanction < would.sanction => Change::Harder,
                (Some(was), Some(would)) if would.sanction < was.sanction => Change::Milder,
                (Some(_), Some(_)) | (None, None) => return None,
            };
            Some(Difference {
                source: *source,
                change,
                actual: was,
                simulated: would,
            })
        });
        let mut differences: Vec<Difference> = differences.collect();
        differences.sort_by_key(|difference| (difference.change, difference.source));
        differences
    }
}
