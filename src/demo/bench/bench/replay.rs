//! The replay alone: how many events per second one core decodes and applies to a host's state.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::Context;
use log_format::envelope::Envelope;
use log_format::event::{
    AttackEvent, AttackKind, AttackObserved, AuthFailureDelta, AuthFailuresCounted, Evidence, Rule,
    Sanction, Scope, Text,
};
use log_format::ids::{CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::model::{Command, CommandBody, Decision, Model, ReadModels};
use serde::Serialize;

use super::measurement::{self, median, processor_time, rounded};

/// Failed authentications per report, as a sensor sends them in a busy half second.
const AUTH_FAILURES: u32 = 4;

#[derive(Serialize)]
struct ReplayMeasurement {
    events: usize,
    entries: usize,
    per_second: f64,
    rounds: Vec<f64>,
}

/// Creates a log in memory, replays it in each round, and prints the median.
pub(super) fn run(events: usize, rounds: usize) -> anyhow::Result<()> {
    let log = generate_log(events)?;
    let events: usize = log.iter().map(|(_, count)| count).sum();
    let mut rates = Vec::new();
    for _ in 0..rounds {
        let spent = time_replay(&log)?;
        rates.push(f64::from(u32::try_from(events)?) / spent.as_secs_f64());
    }
    measurement::print_figure(
        "replay",
        "events-folded",
        ReplayMeasurement {
            events,
            entries: log.len(),
            per_second: rounded(median(&rates), 0),
            rounds: rates.iter().map(|rate| rounded(*rate, 0)).collect(),
        },
    );
    Ok(())
}

/// Decodes and applies every entry, as a host does at its start.
fn time_replay(log: &[(Vec<u8>, usize)]) -> anyhow::Result<Duration> {
    let mut state = ReadModels::default();
    let started = processor_time()?;
    for (index, (bytes, _)) in (1..).zip(log) {
        let envelope = Envelope::decode(bytes).context("decode an entry that was just encoded")?;
        state.evolve(LogIndex::new(index), &envelope);
    }
    Ok(processor_time()?.saturating_sub(started))
}

/// Log entries, each with its number of events. The rules produce them from failed authentications,
/// and from attacks that each come from a new address.
fn generate_log(events: usize) -> anyhow::Result<Vec<(Vec<u8>, usize)>> {
    let mut model = Model::default();
    let mut log = Vec::new();
    let mut event_count = 0;
    let mut number = 0_u32;
    while event_count < events {
        number += 1;
        let at = Timestamp::from_nanos(u64::from(number) * 1_000_000);
        let command = command(number, at);
        let decided =
            projections::model::decide(&model, &command, at).context("decide an observation")?;
        let Decision::Events(decided) = decided else {
            continue;
        };
        let envelope = command.envelope(decided, &model, at, &mut || Salt::new([0x5a; 16]));
        model.evolve(LogIndex::new(u64::from(number)), &envelope);
        event_count += envelope.events.len();
        log.push((envelope.encode()?, envelope.events.len()));
    }
    Ok(log)
}

fn command(number: u32, at: Timestamp) -> Command {
    let source = |number: u32| IpAddr::V4(Ipv4Addr::from(0x1400_0000 | number & 0x00ff_ffff));
    let body = if number.is_multiple_of(2) {
        CommandBody::Observe(AttackEvent::Observed(sample_attack(source(number))))
    } else {
        let delta = |offset| AuthFailureDelta {
            source: source(number.wrapping_add(offset)),
            rule: Rule::BadRegistrations,
            proven: 1,
            unproven: 0,
        };
        CommandBody::Observe(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
            deltas: (0..AUTH_FAILURES).map(delta).collect(),
        }))
    };
    let origin = Origin {
        host: HostId::new(1),
        incarnation: Incarnation::new(1),
        sequence: OriginSequence::new(u64::from(number)),
    };
    let mut id = [0; 16];
    for (to, from) in id.iter_mut().zip(number.to_le_bytes()) {
        *to = from;
    }
    Command {
        id: CommandId::new(id),
        origin,
        observed_at: at,
        by: Caller::SYSTEM,
        body,
    }
}

pub(super) fn sample_attack(source: IpAddr) -> AttackObserved {
    AttackObserved {
        source,
        source_port: 5_060,
        victim: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)),
        victim_port: 5_060,
        attack: AttackKind::Register,
        rule: Rule::BadRegistrations,
        evidence: Evidence::Proven,
        sanction: Sanction::Block,
        user_agent: Text::new(b"friendly-scanner"),
        known_user_agent: true,
        count: 10,
        scope: Scope::Address,
        account: Text::default(),
        line: Text::default(),
        country: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_that_is_folded_has_attacks_blocks_and_auth_failures() {
        let log = generate_log(60).unwrap();
        let kinds = |bytes: &[u8]| {
            let events = Envelope::decode(bytes).unwrap().events;
            events
                .iter()
                .map(|recorded| recorded.event.kind().name())
                .collect::<Vec<_>>()
        };
        assert_eq!(kinds(&log[0].0), ["StrikesCounted"]);
        assert_eq!(kinds(&log[1].0), ["AttackObserved", "AddressBlocked"]);
        assert!(time_replay(&log).is_ok());
    }
}
