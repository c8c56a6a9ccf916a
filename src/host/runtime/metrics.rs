//! Counters for monitoring, which sensors and firewall update from the host's start on. No decision
//! depends on them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use api::ports::{DriftCounters, DropCounters, DropDelays, RuleCounters, TableCounters};
use log_format::event::Rule;
use node::Now;
use projections::cluster::host_status::DropDelay;
use sensors::Fill;

use crate::runtime::locks::lock;

/// Upper bounds of the delay histogram, in microseconds. The goals are 2 ms for the median and 10
/// ms for the 99th percentile.
const BOUNDS_US: [u64; 13] = [
    100, 250, 500, 1_000, 2_000, 3_500, 5_000, 10_000, 25_000, 50_000, 100_000, 500_000, 2_500_000,
];

#[derive(Default)]
pub(crate) struct MonitoringCounters {
    /// How often each rule triggered, and when last.
    rules: Mutex<BTreeMap<Rule, (u64, Duration)>>,
    /// The fill levels of each sensor's tables.
    tables: Mutex<BTreeMap<String, Tables>>,
    evicted: AtomicU64,
    panics: AtomicU64,
    firewall: Mutex<FirewallCounters>,
    delays: Mutex<Delays>,
}

/// The tables of one sensor, by name.
type Tables = Vec<(String, Fill)>;

/// What the firewall's thread counts.
#[derive(Debug, Clone, Default)]
pub(crate) struct FirewallCounters {
    pub(crate) sets: Vec<TableCounters>,
    pub(crate) drops: Vec<DropCounters>,
    pub(crate) drift: DriftCounters,
}

impl MonitoringCounters {
    /// Counts a triggered rule.
    pub(crate) fn count_verdict(&self, rule: Rule, now: Now) {
        let mut rules = lock(&self.rules);
        let (count, last) = rules.entry(rule).or_default();
        *count = count.saturating_add(1);
        *last = now.monotonic;
    }

    /// Replaces the fill levels of a sensor's tables.
    pub(crate) fn set_tables(&self, sensor: &str, tables: Tables) {
        lock(&self.tables).insert(sensor.to_owned(), tables);
    }

    /// Counts entries that a sensor has evicted, and packets that made it panic.
    pub(crate) fn add_losses(&self, evicted: u64, panics: u64) {
        self.evicted.fetch_add(evicted, Ordering::Relaxed);
        self.panics.fetch_add(panics, Ordering::Relaxed);
    }

    /// Adds the time from the packet that triggered a rule until the kernel dropped its source.
    pub(crate) fn record_drop_delay(&self, delay: Duration) {
        lock(&self.delays).record(delay);
    }

    /// Locks the firewall's counters for an update.
    pub(crate) fn firewall(&self) -> MutexGuard<'_, FirewallCounters> {
        lock(&self.firewall)
    }

    /// How soon this host drops attackers that its own sensors find.
    pub(crate) fn drop_delay(&self) -> Option<DropDelay> {
        let delays = lock(&self.delays);
        Some(DropDelay {
            p50: delays.percentile(50)?,
            p99: delays.percentile(99)?,
        })
    }

    /// All values for monitoring.
    pub(crate) fn read(&self, now: Now) -> api::ports::MonitoringCounters {
        let (rules, tables) = {
            // Both locks are held together, in this order.
            let rules = lock(&self.rules);
            let tables = lock(&self.tables);
            (rules.clone(), tables.clone())
        };
        let FirewallCounters { sets, drops, drift } = self.firewall().clone();
        api::ports::MonitoringCounters {
            started: now.wall.before(now.monotonic),
            rules: Rule::ALL
                .into_iter()
                .map(|rule| rule_counters(rule, rules.get(&rule), now))
                .collect(),
            evicted: self.evicted.load(Ordering::Relaxed),
            panics: self.panics.load(Ordering::Relaxed),
            tables: sum_by_name(tables.into_values()),
            sets,
            drops,
            drift,
            drop_delays: lock(&self.delays).read(),
        }
    }
}

fn rule_counters(rule: Rule, counted: Option<&(u64, Duration)>, now: Now) -> RuleCounters {
    let (verdicts, idle) = match counted {
        Some((verdicts, last)) => (*verdicts, Some(now.monotonic.saturating_sub(*last))),
        None => (0, None),
    };
    RuleCounters {
        name: rule.name(),
        verdicts,
        idle,
    }
}

/// Sums the tables of all sensors by name.
fn sum_by_name(sensors: impl Iterator<Item = Tables>) -> Vec<TableCounters> {
    let mut sums: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    for (
        name,
        Fill {
            held: used,
            capacity,
        },
    ) in sensors.flatten()
    {
        let (total_used, total_capacity) = sums.entry(name).or_default();
        *total_used = total_used.saturating_add(used);
        *total_capacity = total_capacity.saturating_add(capacity);
    }
    let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
    let sums = sums.into_iter();
    sums.map(|(name, (used, capacity))| TableCounters {
        name,
        entries: count(used),
        capacity: count(capacity),
    })
    .collect()
}

/// A histogram of the delays from a triggering packet to the drop of its source.
#[derive(Debug, Default)]
struct Delays {
    /// One count for each bound in `BOUNDS_US`, and one for longer delays.
    counts: [u64; BOUNDS_US.len() + 1],
    sum: Duration,
}

impl Delays {
    fn record(&mut self, delay: Duration) {
        let index = BOUNDS_US
            .iter()
            .position(|bound| delay <= Duration::from_micros(*bound));
        if let Some(count) = self.counts.get_mut(index.unwrap_or(BOUNDS_US.len())) {
            *count = count.saturating_add(1);
        }
        self.sum = self.sum.saturating_add(delay);
    }

    /// The upper bound of the bucket that contains a percentile. Longer delays count as the last
    /// bound.
    fn percentile(&self, percent: u64) -> Option<Duration> {
        let total: u64 = self.counts.iter().sum();
        let rank = total.saturating_mul(percent).div_ceil(100);
        let mut cumulative = 0_u64;
        let is_reached = |count: &u64| {
            cumulative = cumulative.saturating_add(*count);
            rank <= cumulative
        };
        if total == 0 {
            return None;
        }
        let index = self.counts.iter().position(is_reached)?;
        BOUNDS_US
            .get(index)
            .or(BOUNDS_US.last())
            .copied()
            .map(Duration::from_micros)
    }

    fn read(&self) -> DropDelays {
        let bounds = BOUNDS_US.into_iter().map(Duration::from_micros);
        DropDelays {
            buckets: bounds.zip(self.counts).collect(),
            overflow_count: self.counts.last().copied().unwrap_or_default(),
            sum: self.sum,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_bounds_of_the_histogram() {
        let mut delays = Delays::default();
        assert_eq!(delays.percentile(50), None);
        for micros in [90, 100, 101, 900, 9_000_000] {
            delays.record(Duration::from_micros(micros));
        }
        for (percent, expected) in [(1, 100), (40, 100), (50, 250), (80, 1_000), (99, 2_500_000)] {
            assert_eq!(
                delays.percentile(percent),
                Some(Duration::from_micros(expected)),
                "{percent}"
            );
        }
        let read = delays.read();
        assert_eq!(
            (read.buckets[0].1, read.buckets[1].1, read.overflow_count),
            (2, 1, 1)
        );
    }

    #[test]
    fn tables_of_several_sensors_count_as_one() {
        let tables = |held| vec![("sources".to_owned(), Fill { held, capacity: 10 })];
        let sum = sum_by_name([tables(1), tables(2)].into_iter());
        assert_eq!(
            sum,
            [TableCounters {
                name: "sources".to_owned(),
                entries: 3,
                capacity: 20
            }]
        );
    }
}
