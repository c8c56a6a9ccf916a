//! An alert prepared for display: a short headline, and what happens to each affected server.

use std::time::Duration;

use log_format::event::{Alert, Subject};

use super::hosting::Hosting;
use crate::common::AlertKind;
use crate::failover::{FailoverHold, FailoverOutcome, failover_outcome};

/// A longer headline is replaced by the title of the alert's kind.
const MAX_HEADLINE_WORDS: usize = 16;
/// The alerts about a host whose servers may have to move to another one.
const HOST_OUTAGE_KINDS: [AlertKind; 7] = [
    AlertKind::HostInactive,
    AlertKind::EnginesDown,
    AlertKind::HostStalled,
    AlertKind::UplinkDown,
    AlertKind::FailoverHeld,
    AlertKind::PoolGone,
    AlertKind::PoolReadOnly,
];

/// A row in an alert's table of affected servers.
#[derive(Debug, Clone, Copy)]
pub struct Affected<'a> {
    pub server: &'a Subject,
    /// Set only in an open alert about the server's host or pool.
    pub outcome: Option<FailoverOutcome>,
    /// The age of the recovery point for a takeover, at the time when the outage began.
    pub point_age: Option<Duration>,
    /// Why the server does not fail over automatically, although its job asks for that.
    pub hold: Option<FailoverHold>,
}

/// The servers that an alert affects, in the order of their failover outcomes.
pub fn affected_servers<'a>(
    hosting: Hosting<'_>,
    alert: &'a Alert,
    is_open: bool,
) -> Vec<Affected<'a>> {
    let host =
        if is_open && AlertKind::of(alert).is_some_and(|kind| HOST_OUTAGE_KINDS.contains(&kind)) {
            alert.host
        } else {
            None
        };
    let row = |server: &'a Subject| {
        let existing_server = host.and(hosting.compute.inventory().server(server.id));
        let (outcome, point) = existing_server
            .zip(host)
            .map(|(server, host)| {
                failover_outcome(hosting.context(), hosting.compute.failover(), server, host)
            })
            .unzip();
        let outage_since = existing_server
            .and_then(|server| hosting.compute.networks().outage_of(server))
            .map_or(alert.since, |(_, outage_since)| outage_since);
        let outage_since = hosting
            .compute
            .failover()
            .unanswered_since(server.id)
            .map_or(outage_since, |silent| silent.max(outage_since));
        let hold = existing_server.and_then(|server| {
            hosting
                .compute
                .failover()
                .failover_decision(server, hosting.now)?
                .err()
        });
        Affected {
            server,
            outcome,
            point_age: point
                .flatten()
                .map(|point| outage_since.since(point.taken_at)),
            hold,
        }
    };
    let mut rows = Vec::from_iter(alert.servers.iter().map(row));
    rows.sort_by_key(|row| (row.outcome, &row.server.name));
    rows
}

/// A summary of the alert in about a dozen words, with the failover outcomes of these servers.
pub fn headline(alert: &Alert, rows: &[Affected<'_>]) -> String {
    let trouble = alert.text.split("; ").next().unwrap_or_default();
    let is_too_long = trouble.split(' ').count() > MAX_HEADLINE_WORDS;
    let trouble = if is_too_long && let Some(kind) = AlertKind::of(alert) {
        format!("{}: {}", alert.subject.name, kind.title())
    } else {
        trouble.to_owned()
    };
    let outcomes = Vec::from_iter(rows.iter().filter_map(|row| row.outcome));
    let groups = outcomes
        .chunk_by(|left, right| left.name() == right.name())
        .enumerate()
        .filter_map(|(index, group)| {
            let noun = match (index, group.len()) {
                (0, 1) => " server",
                (0, _) => " servers",
                _ => "",
            };
            Some(format!(
                "{}{noun} {}",
                group.len(),
                group.first()?.describe(group.len())
            ))
        });
    let groups = Vec::from_iter(groups).join(", ");
    if groups.is_empty() {
        trouble
    } else {
        format!("{trouble}. {groups}")
    }
}
