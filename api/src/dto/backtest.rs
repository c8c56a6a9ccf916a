//! Converts backtests, which show what other settings would have done to past traffic.

use std::net::IpAddr;

use api_types::protection::{self, BacktestCounts, Backtested, BacktestedSource};
use log_format::time::Timestamp;
use projections::model::backtest::{Backtest, Change, Difference, Penalties, Penalty};

use super::block::address_text;

/// Whether a source has registered, if that is known, and the difference found for it.
type SourceDifference = (Option<bool>, Difference);

/// The maximum number of listed sources, with customers first. The counts include all sources.
const MAX_LISTED_SOURCES: usize = 200;

/// Compares two sets of penalties. `is_registered` tells whether a source registered recently.
pub(crate) fn compare_penalties(
    actual: &Penalties,
    simulated: &Backtest,
    since: Timestamp,
    until: Timestamp,
    is_registered: Option<&dyn Fn(IpAddr) -> bool>,
) -> Backtested {
    let differences = actual.compare(simulated.penalties()).into_iter();
    let sources = differences.map(|difference| {
        (
            is_registered.map(|check| check(difference.source.addr())),
            difference,
        )
    });
    let mut sources: Vec<(Option<bool>, Difference)> = sources.collect();
    // The sort is stable, so the order by change and source is kept.
    sources.sort_by_key(|(registered, _)| *registered != Some(true));
    let count_of = |change| {
        sources
            .iter()
            .filter(|(_, difference)| difference.change == change)
            .count()
    };
    Backtested {
        since: since.into(),
        until: until.into(),
        observations: simulated.observations(),
        erased: simulated.erased(),
        left_out: actual
            .left_out()
            .saturating_add(simulated.penalties().left_out()),
        blocked_now: actual.len(),
        blocked_then: simulated.penalties().len(),
        counts: BacktestCounts {
            blocked: count_of(Change::Blocked),
            harder: count_of(Change::Harder),
            milder: count_of(Change::Milder),
            spared: count_of(Change::Spared),
        },
        registered: is_registered.map(|_| {
            sources
                .iter()
                .filter(|(registered, _)| *registered == Some(true))
                .count()
        }),
        items: sources
            .iter()
            .take(MAX_LISTED_SOURCES)
            .map(backtested_source)
            .collect(),
    }
}

fn backtested_source(difference: &SourceDifference) -> BacktestedSource {
    let (registered, found) = difference;
    let Difference {
        source,
        change,
        actual: actual_penalty,
        simulated: simulated_penalty,
    } = found;
    let actual_penalty = actual_penalty.map(penalty);
    let simulated_penalty = simulated_penalty.map(penalty);
    BacktestedSource {
        source: address_text(*source),
        change: change.name().into(),
        registered: *registered,
        was: actual_penalty,
        would: simulated_penalty,
    }
}

fn penalty(
    Penalty {
        since,
        blocks,
        sanction,
        rule,
        evidence,
    }: Penalty,
) -> protection::Penalty {
    protection::Penalty {
        since: since.into(),
        blocks,
        sanction: sanction.name().into(),
        rule: rule.name().into(),
        evidence: evidence.name().into(),
    }
}
