//! Converts a server's counters into per-minute values.

use std::time::Duration;

use engine_protocol::Counters;

use super::ring::{Point, Values};

/// The shortest span over which a rate is computed. Over a shorter one, the delay of a reading
/// would distort the rate.
const SHORTEST_SPAN: Duration = Duration::from_secs(2);
/// The longest span over which a rate is computed. A longer one says too little about one minute.
const LONGEST_SPAN: Duration = Duration::from_secs(180);

/// The counters of a server at one time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    pub(super) minute: u32,
    pub(super) monotonic: Duration,
    pub(super) counters: Counters,
}

/// The first reading of the present minute, in one run of a server.
#[derive(Default)]
pub(super) struct Rates(Option<Reading>);

impl Rates {
    /// Adds a reading, and returns the values since the minute's first reading. The first reading
    /// of a new minute completes the previous minute.
    pub(super) fn advance(&mut self, reading: Reading) -> Point {
        let span = |first: &Reading| reading.monotonic.saturating_sub(first.monotonic);
        let first = self
            .0
            .filter(|first| span(first) <= LONGEST_SPAN && !has_restarted(first, &reading));
        let number = match first {
            Some(first) if first.minute < reading.minute => reading.minute - 1,
            _ => reading.minute,
        };
        self.0 = first
            .filter(|first| first.minute == reading.minute)
            .or(Some(reading));
        let first = first.filter(|first| span(first) >= SHORTEST_SPAN);
        // How much a counter grows in `micros` microseconds.
        let growth = |counter: fn(&Counters) -> Option<u64>, micros: u128| {
            let first = first.as_ref()?;
            let grown = counter(&reading.counters)?.checked_sub(counter(&first.counters)?)?;
            (u128::from(grown) * micros / span(first).as_micros())
                .try_into()
                .ok()
        };
        // CPU time per 10,000 µs is in ten-thousandths of a processor. Bytes per 8 s are bits per
        // second.
        let values = Values {
            cpu: growth(|counters| counters.cpu_micros, 10_000),
            memory_bytes: reading.counters.memory_bytes,
            disk_bytes: reading.counters.disk_bytes,
            received: growth(|counters| counters.received_bytes, 8_000_000),
            sent: growth(|counters| counters.sent_bytes, 8_000_000),
            ..Values::default()
        };
        Point { number, values }
    }
}

/// Whether the server has restarted between two readings. Its CPU time only grows within a run, and
/// is `None` between runs.
fn has_restarted(first: &Reading, later: &Reading) -> bool {
    match (first.counters.cpu_micros, later.counters.cpu_micros) {
        (Some(first), Some(later)) => later < first,
        (first, later) => first.is_some() != later.is_some(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds readings of (second, counter), and returns the minute, processor use and received bits
    /// after each.
    fn rates(readings: &[(u64, u64)]) -> Vec<(u32, Option<u64>, Option<u64>)> {
        let mut rates = Rates::default();
        let points = readings.iter().map(|(second, count)| {
            let counters = Counters {
                cpu_micros: Some(count * 1_000),
                received_bytes: Some(*count),
                ..Counters::default()
            };
            rates.advance(Reading {
                minute: *second as u32 / 60,
                monotonic: Duration::from_secs(*second),
                counters,
            })
        });
        points
            .map(|Point { number, values }| (number, values.cpu, values.received))
            .collect()
    }

    #[test]
    fn rates_count_from_the_first_reading_of_their_minute() {
        assert_eq!(
            rates(&[(60, 0), (61, 900), (70, 5_000), (120, 6_000), (180, 6_000)]),
            [
                (1, None, None),
                (1, None, None),
                (1, Some(5_000), Some(4_000)),
                (1, Some(1_000), Some(800)),
                (2, Some(0), Some(0))
            ]
        );
    }

    #[test]
    fn a_rate_across_a_restart_or_a_long_gap_is_unknown() {
        assert_eq!(
            rates(&[(0, 9_000), (60, 600), (120, 1_200), (600, 1_800)]),
            [
                (0, None, None),
                (1, None, None),
                (1, Some(100), Some(80)),
                (10, None, None)
            ]
        );
    }
}
