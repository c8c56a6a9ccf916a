//! Attacks of one hosted server on another. A second engine judges the messages between servers,
//! with the rules and budgets for unknown sources. It treats no server as one of our own systems.
//!
//! The rules count all addresses of an IPv6 /64 as one source, and the servers of many customers
//! share one. So that engine knows each address by an alias in a /64 of its own.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    AttackObserved, Evidence, KnownSource, NoteObserved, Rule, Sanction, Scope,
};
use log_format::time::Timestamp;

use super::{CapturedMessage, Engine};
use crate::detect::Subject;
use crate::detect::meter::{Meter, Rate};
use crate::keyed::{Key, Purpose};
use crate::observation::{Finding, Note, Verdict};
use crate::packet::AddressPair;
use crate::policy::{Mode, Policy};
use crate::proof::FilterSize;
use crate::table::Table;
use crate::transaction::Path;

/// The maximum number of remembered verdicts, and of servers whose verdicts are rate-limited.
const MAX_REPORTED: usize = 16_384;
/// The number of nonces that servers are expected to send each other in five minutes.
const NONCES: usize = 100_000;
/// The rate limit for verdicts about one server, for each sanction.
const VERDICT_RATE: Rate = Rate {
    every: Duration::from_secs(1),
    burst: 16,
};
/// The minimum time between two equal verdicts without a sanction.
const OBSERVED_EVERY: Duration = Duration::from_secs(3_600);

/// The engine for messages between servers, and what it has reported.
pub(super) struct Neighbours {
    engine: Engine,
    /// Until when a verdict about a source and a victim is not repeated.
    reported: Table<(IpAddr, IpAddr, Scope, Sanction), Timestamp>,
    rates: Table<(IpAddr, Sanction), Meter>,
}

impl Neighbours {
    /// Notes a verdict. Returns whether to report it.
    fn should_report(&mut self, verdict: &Verdict, now: Timestamp) -> bool {
        let AttackObserved {
            source,
            victim,
            scope,
            sanction,
            ..
        } = verdict.observed;
        let topic = (source, victim, scope, sanction);
        let should_report = self.reported.get(&topic).is_none_or(|until| *until <= now)
            && self
                .rates
                .entry((source, sanction))
                .is_some_and(|rate| rate.try_consume(VERDICT_RATE, now));
        if should_report {
            let quiet_time = match verdict.seconds {
                0 => OBSERVED_EVERY,
                seconds => Duration::from_secs(seconds) / 2,
            };
            self.reported.insert(topic, now.after(quiet_time));
        }
        should_report
    }
}

impl Engine {
    /// Updates the policy of the engine for messages between servers. That engine exists only while
    /// there are servers.
    pub(super) fn update_engine_for_servers(&mut self) {
        if self.prepared.policy.servers.is_empty() {
            self.neighbours = None;
            return;
        }
        let policy = self.policy_between_servers();
        let key = self.key;
        let neighbours = self.neighbours.get_or_insert_with(|| {
            let mut engine = Self::with_key(Policy::default(), key, FilterSize::for_nonces(NONCES));
            engine.is_between_servers = true;
            let reported = Table::new(MAX_REPORTED, key);
            let rates = Table::new(MAX_REPORTED, key);
            Box::new(Neighbours {
                engine,
                reported,
                rates,
            })
        });
        neighbours.engine.set_policy(policy);
    }

    fn policy_between_servers(&self) -> Policy {
        let main_policy = &self.prepared.policy;
        let alias = |address: &IpAddr| toggle_alias(self.key, *address);
        let addresses = main_policy
            .servers
            .iter()
            .flat_map(|server| &server.addresses);
        let allowed = addresses.filter(|address| self.prepared.is_allowed(**address));
        let partners = main_policy
            .partners
            .iter()
            .filter(|(one, other)| self.servers.are_neighbours(*one, *other));
        let mut policy = Policy {
            modes: main_policy.modes.clone(),
            limits: main_policy.limits.clone(),
            bad_registrations_per_minute: main_policy.bad_registrations_per_minute,
            sip_ports: main_policy.sip_ports.clone(),
            blocked_user_agents: main_policy.blocked_user_agents.clone(),
            block_seconds: main_policy.block_seconds,
            canary_users: main_policy.canary_users.clone(),
            allowed: allowed.map(alias).map(IpNet::from).collect(),
            partners: partners
                .map(|(system, partner)| (alias(system), alias(partner)))
                .collect(),
            no_partners: main_policy.no_partners.iter().map(alias).collect(),
            systems: main_policy
                .systems
                .iter()
                .map(|(system, rules)| (alias(system), rules.clone()))
                .collect(),
            ..Policy::default()
        };
        // These rules would mistake many sources from one network for a botnet.
        policy.modes.set(Rule::DistributedGuessing, Mode::Off);
        policy.modes.set(Rule::Flood, Mode::Off);
        policy
    }

    /// Passes a message to the engine for servers, if it goes from one server to another.
    pub(super) fn pass_to_engine_for_servers(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        findings: &mut Vec<Finding>,
        handle: impl FnOnce(&mut Self, &CapturedMessage<'_, '_>, &mut Vec<Finding>),
    ) {
        let CapturedMessage { path, mut seen, .. } = *captured;
        if !self.servers.are_neighbours(path.source, path.victim) {
            return;
        }
        let path = Path {
            source: toggle_alias(self.key, path.source),
            victim: toggle_alias(self.key, path.victim),
            ..path
        };
        seen.leaves_guest = false;
        self.run_engine_for_servers(seen.now, findings, |engine, findings| {
            engine.run_due_checks(seen.now, findings);
            handle(
                engine,
                &CapturedMessage {
                    path,
                    seen,
                    ..*captured
                },
                findings,
            );
        });
    }

    /// Runs the engine for servers, and appends its findings with the servers' real addresses.
    pub(super) fn run_engine_for_servers(
        &mut self,
        now: Timestamp,
        findings: &mut Vec<Finding>,
        run: impl FnOnce(&mut Self, &mut Vec<Finding>),
    ) {
        let key = self.key;
        let mut neighbour_findings = Vec::new();
        let Some(engine) = self.engine_for_servers() else {
            return;
        };
        run(engine, &mut neighbour_findings);
        let is_near_limit = engine.take_near_limit_flag();
        self.has_source_near_limit |= is_near_limit;
        for finding in neighbour_findings {
            match finding {
                Finding::Attack(verdict) => {
                    findings.extend(self.neighbour_verdict(verdict, now).map(Finding::Attack))
                }
                Finding::Note(Note {
                    observed,
                    packet,
                    at,
                }) => {
                    let source = toggle_alias(key, observed.source);
                    let victim = toggle_alias(key, observed.victim);
                    self.statistics.notes += 1;
                    let observed = NoteObserved {
                        source,
                        victim,
                        ..observed
                    };
                    findings.push(Finding::Note(Note {
                        observed,
                        packet,
                        at,
                    }));
                }
            }
        }
    }

    /// Converts a verdict of the engine for servers into the one to report.
    fn neighbour_verdict(&mut self, mut verdict: Verdict, now: Timestamp) -> Option<Verdict> {
        let neighbours = self.neighbours.as_mut()?;
        let observed = &mut verdict.observed;
        let attacker = observed.source;
        observed.source = toggle_alias(self.key, attacker);
        observed.victim = toggle_alias(self.key, observed.victim);
        // A blocked server can still reach its customer's other servers and its trunks, so it can
        // attack them next.
        if Sanction::SoftBlock <= observed.sanction {
            neighbours
                .engine
                .reports
                .withdraw_verdict(Subject::of(attacker), now);
        }
        let is_guessing = matches!(
            observed.rule,
            Rule::BadRegistrations | Rule::SlowGuessing | Rule::VerySlowGuessing
        );
        // A customer's proxy forwards whatever scanners and callers send to the customer's
        // telephone system.
        let is_spared = self.servers.customer_of(observed.source)
            == self.servers.customer_of(observed.victim)
            && !(is_guessing && Evidence::Proven <= observed.evidence);
        if is_spared {
            observed.sanction = Sanction::Observe;
            verdict.seconds = 0;
        }
        let is_blocked = Sanction::SoftBlock <= observed.sanction;
        if !neighbours.should_report(&verdict, now) {
            return None;
        }
        // Otherwise one wrong password would get the source blocked at the next server, too.
        if is_guessing && is_blocked {
            neighbours.engine.bad_registrations.forget(attacker);
        }
        self.statistics.attacks += 1;
        Some(Verdict {
            is_between_servers: true,
            ..verdict
        })
    }

    /// Notes that a server has forged a packet from the first address to the second.
    pub(super) fn note_forged_neighbour(&mut self, ends: AddressPair, now: Timestamp) {
        let (source, victim) = ends;
        if let Some(neighbours) = &mut self.neighbours
            && self.servers.are_neighbours(source, victim)
        {
            neighbours.engine.forged.record_request(
                toggle_alias(self.key, source),
                toggle_alias(self.key, victim),
                now,
            );
        }
    }

    /// Forgets the offences of an unblocked address, if it is a server's.
    pub(super) fn forget_neighbour(&mut self, source: IpAddr) {
        let Some(neighbours) = self.neighbours.as_mut() else {
            return;
        };
        if !self.servers.has_address(source) {
            return;
        }
        neighbours
            .engine
            .mark_unblocked(toggle_alias(self.key, source));
        let topics: Vec<_> = neighbours
            .reported
            .keys()
            .filter(|(known, ..)| *known == source)
            .collect();
        for topic in topics {
            neighbours.reported.remove(&topic);
        }
    }

    /// The servers that have become known sources at other servers since the last call.
    pub(super) fn drain_known_neighbours(&mut self, at: Timestamp) -> Vec<KnownSource> {
        let key = self.key;
        let known_sources = self
            .engine_for_servers()
            .map(|engine| engine.drain_known_sources(at));
        known_sources
            .into_iter()
            .flatten()
            .map(|known_sources| with_aliases(key, &known_sources))
            .collect()
    }

    /// Restores a known source, if it is a server that is known at another server.
    pub(super) fn restore_known_neighbours(
        &mut self,
        known_source: &KnownSource,
        at: Timestamp,
        until: Timestamp,
    ) {
        let aliased = with_aliases(self.key, known_source);
        if self
            .servers
            .are_neighbours(known_source.source, known_source.system)
            && let Some(engine) = self.engine_for_servers()
        {
            engine.restore_known_sources(&aliased, at, until);
        }
    }

    /// Forgets that a server is a known source at other servers.
    pub(super) fn withdraw_known_neighbours(&mut self, source: IpAddr) {
        if let Some(neighbours) = &mut self.neighbours {
            neighbours
                .engine
                .withdraw_known_sources(toggle_alias(self.key, source));
        }
    }

    /// The engine for servers, with this engine's clock.
    fn engine_for_servers(&mut self) -> Option<&mut Self> {
        let engine = &mut self.neighbours.as_mut()?.engine;
        engine.timeline = self.timeline;
        Some(engine)
    }
}

/// Maps an address to its alias, and an alias back to its address. The first byte stays, so that no
/// alias is a multicast address.
fn toggle_alias(key: Key, address: IpAddr) -> IpAddr {
    let (IpAddr::V6(v6), Some(host)) = (address, Subject::interface_id(address)) else {
        return address;
    };
    let network = key.hash(Purpose::Source).add_u64(host).finish() >> 8;
    Ipv6Addr::from_bits(v6.to_bits() ^ (u128::from(network) << 64)).into()
}

fn with_aliases(key: Key, known_source: &KnownSource) -> KnownSource {
    KnownSource {
        source: toggle_alias(key, known_source.source),
        system: toggle_alias(key, known_source.system),
        ..*known_source
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_of_one_64_have_aliases_in_different_ones() {
        let key = Key::new([1; 16]);
        let [one, other, v4]: [IpAddr; 3] =
            ["fd77::2", "fd77::3", "192.0.2.1"].map(|text| text.parse().unwrap());
        assert_ne!(
            Subject::of(toggle_alias(key, one)),
            Subject::of(toggle_alias(key, other))
        );
        assert_eq!(
            (
                toggle_alias(key, toggle_alias(key, one)),
                toggle_alias(key, v4)
            ),
            (one, v4)
        );
    }
}
