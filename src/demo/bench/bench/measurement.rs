//! Printed figures: rates, medians and percentiles.

use std::time::Duration;

use cli::output;
use serde::Serialize;

/// Durations of single operations, in order of completion.
#[derive(Debug, Default)]
pub(super) struct Times(Vec<Duration>);

impl Times {
    pub(super) fn push(&mut self, time: Duration) {
        self.0.push(time);
    }

    /// Appends the durations in `other`.
    pub(super) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// The percentile for a share in thousandths; zero without operations. It is exact, since every
    /// time is kept.
    pub(super) fn percentile_per_mille(&mut self, permille: usize) -> Duration {
        self.0.sort_unstable();
        let rank = (self.0.len() * permille).div_ceil(1_000).saturating_sub(1);
        self.0.get(rank).copied().unwrap_or_default()
    }
}

/// The CPU time of this thread, which other work on the machine does not affect.
pub(super) fn processor_time() -> anyhow::Result<Duration> {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Ok(Duration::try_from(time)?)
}

/// The median of an odd number of figures.
pub(super) fn median(figures: &[f64]) -> f64 {
    let mut sorted = figures.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or_default()
}

/// Microseconds, rounded to tenths.
pub(super) fn micros(time: Duration) -> f64 {
    rounded(time.as_secs_f64() * 1e6, 1)
}

/// Rounds to this many decimals. More would claim a precision that no benchmark has.
pub(super) fn rounded(number: f64, digits: i32) -> f64 {
    let scale = 10_f64.powi(digits);
    (number * scale).round() / scale
}

#[derive(Serialize)]
struct Measurement<'a, T> {
    bench: &'a str,
    #[serde(rename = "figure")]
    measurement: &'a str,
    #[serde(flatten)]
    measured: T,
}

/// Prints one figure of the log.
pub(super) fn print(measurement: &str, measured: impl Serialize) {
    print_figure("log", measurement, measured);
}

/// Prints one figure of a benchmark.
pub(super) fn print_figure(bench: &str, measurement: &str, measured: impl Serialize) {
    output::print_item(&Measurement {
        bench,
        measurement,
        measured,
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_times_that_were_measured() {
        let mut times = Times::default();
        assert_eq!(times.percentile_per_mille(990), Duration::ZERO);
        for micros in (1..=200).rev() {
            times.push(Duration::from_micros(micros));
        }
        assert_eq!(times.percentile_per_mille(500), Duration::from_micros(100));
        assert_eq!(times.percentile_per_mille(990), Duration::from_micros(198));
        assert_eq!(
            times.percentile_per_mille(1_000),
            Duration::from_micros(200)
        );
    }

    #[test]
    fn one_disturbed_round_of_three_does_not_move_the_median() {
        assert_eq!(median(&[10.0, 1_000.0, 11.0]), 11.0);
    }
}
