//! Decides what limited a transfer: the link, the source, the target or the rate limit.

use log_format::event::{Limiter, Rate};

/// Below this size, TCP's slow start and the round trips hide the speed of the link.
const CONCLUSIVE_BYTES: u64 = 8 << 20;
/// After this time a transfer's bottleneck is determined, however little data it has sent.
const CONCLUSIVE_MILLIS: u64 = 5_000;
/// A small transfer shorter than this gets no bottleneck, not even its rate limit.
const MIN_TRANSFER_MILLIS: u64 = 1_000;

/// How long a link must have been busy for a link test with little data to count as valid.
const CONCLUSIVE_BUSY_MILLIS: u64 = 2_000;

/// Corrects the bottleneck of a link test. The test has a time limit, so too little data means a
/// slow link.
pub(super) fn classify_link_test(rate: Rate) -> Rate {
    let busy = if rate.busy_millis == 0 {
        rate.millis
    } else {
        rate.busy_millis
    };
    let is_slow = rate.limiter == Limiter::TooLittleData && busy >= CONCLUSIVE_BUSY_MILLIS;
    if is_slow {
        Rate {
            limiter: Limiter::Link,
            ..rate
        }
    } else {
        rate
    }
}

/// The counters of a transfer since its first byte.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Reading {
    /// The bytes that the target has acknowledged.
    pub(super) bytes: u64,
    pub(super) millis: u64,
    /// The time with data in flight and no limit by window or buffer; `None` if the kernel does not
    /// report it.
    pub(super) busy_millis: Option<u64>,
    /// The time spent waiting for the source's store.
    pub(super) starved_millis: u64,
    /// The time spent waiting for the rate limit.
    pub(super) paced_millis: u64,
}

impl Reading {
    /// The rate from an earlier reading to this one. Whether there is enough data to judge depends
    /// on the whole transfer, since a very slow link never carries enough within a few seconds.
    pub(super) fn rate_since(self, earlier: Self) -> Rate {
        let millis = self.millis.saturating_sub(earlier.millis);
        let busy = self.busy_millis.map(|busy| {
            busy.saturating_sub(earlier.busy_millis.unwrap_or(0))
                .min(millis)
        });
        let starved = self.starved_millis.saturating_sub(earlier.starved_millis);
        let paced = self.paced_millis.saturating_sub(earlier.paced_millis);
        let is_small = self.bytes < CONCLUSIVE_BYTES;
        let limiter = match busy {
            _ if is_small && self.millis < MIN_TRANSFER_MILLIS => Limiter::TooLittleData,
            _ if millis < 2 * paced => Limiter::Limit,
            _ if is_small && self.millis < CONCLUSIVE_MILLIS => Limiter::TooLittleData,
            // Check for a slow source before a slow link: over a long distance, even little data
            // keeps the connection busy.
            _ if millis < 2 * starved => Limiter::Source,
            // The data was ready but left slowly. Without the kernel's counters, a slow target
            // looks the same as a slow link.
            None => Limiter::Link,
            Some(busy) if 7 * millis < 10 * busy => Limiter::Link,
            Some(busy) if starved < millis.saturating_sub(busy + starved + paced) => {
                Limiter::Target
            }
            Some(_) => Limiter::Source,
        };
        Rate {
            bytes: self.bytes.saturating_sub(earlier.bytes),
            millis,
            busy_millis: busy.unwrap_or(0),
            limiter,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn reading(bytes: u64, [millis, busy, starved_millis, paced_millis]: [u64; 4]) -> Reading {
        Reading {
            bytes,
            millis,
            busy_millis: Some(busy),
            starved_millis,
            paced_millis,
        }
    }

    #[test]
    fn measured_transfers_are_blamed_on_their_cause() {
        for (case, bytes, times, limiter) in [
            (
                "160 KB dripped by a slow source",
                160 << 10,
                [2_080, 4, 2_000, 0],
                Limiter::TooLittleData,
            ),
            (
                "160 KB at once over 20 Mbps",
                160 << 10,
                [56, 52, 0, 0],
                Limiter::TooLittleData,
            ),
            (
                "160 KB at once under a limit",
                160 << 10,
                [90, 4, 0, 80],
                Limiter::TooLittleData,
            ),
            (
                "4 MB under a limit",
                4 * MIB,
                [3_400, 40, 0, 3_300],
                Limiter::Limit,
            ),
            (
                "4 MB over 2 Mbps",
                4 * MIB,
                [16_800, 16_700, 10, 0],
                Limiter::Link,
            ),
            (
                "4 MB from a slow source",
                4 * MIB,
                [16_800, 90, 16_600, 0],
                Limiter::Source,
            ),
            (
                "4 MB to a slow target",
                4 * MIB,
                [16_800, 90, 10, 0],
                Limiter::Target,
            ),
            (
                "16 MB over 20 Mbps",
                16 * MIB,
                [7_045, 6_700, 10, 0],
                Limiter::Link,
            ),
            (
                "16 MB over 100 Mbps",
                16 * MIB,
                [1_511, 1_462, 10, 0],
                Limiter::Link,
            ),
            (
                "a slow source nearby",
                16 * MIB,
                [9_000, 300, 8_800, 0],
                Limiter::Source,
            ),
            (
                "a slow source far away",
                16 * MIB,
                [9_000, 8_900, 8_800, 0],
                Limiter::Source,
            ),
            (
                "a slow target",
                16 * MIB,
                [9_000, 400, 20, 0],
                Limiter::Target,
            ),
            (
                "a limit of 10 Mbps",
                16 * MIB,
                [13_400, 13_000, 20, 13_200],
                Limiter::Limit,
            ),
            (
                "a limit above the link",
                16 * MIB,
                [7_045, 6_700, 10, 600],
                Limiter::Link,
            ),
        ] {
            assert_eq!(
                reading(bytes, times).rate_since(Reading::default()).limiter,
                limiter,
                "{case}"
            );
        }
    }

    #[test]
    fn a_good_link_far_away_is_never_blamed_for_a_low_rate() {
        // Apparent Mbps of these sizes over 1 Gbps with 20, 100 and 200 ms, and 100 Mbps with 200
        // ms.
        let sizes = [160 << 10, MIB, 4 * MIB, 8 * MIB, 16 * MIB];
        let links = [
            [13, 52, 164, 282, 441],
            [3, 10, 34, 61, 110],
            [1, 5, 17, 31, 56],
            [1, 5, 16, 28, 44],
        ];
        for (bytes, mbps) in links
            .into_iter()
            .flat_map(|link| sizes.into_iter().zip(link))
        {
            let millis = bytes * 8 / mbps / 1_000;
            let rate = reading(bytes, [millis, millis, 0, 0]).rate_since(Reading::default());
            assert!(
                mbps >= 25 || rate.limiter == Limiter::TooLittleData,
                "{bytes} at {mbps}"
            );
        }
    }

    #[test]
    fn a_window_is_judged_by_its_own_times_and_by_all_bytes() {
        let earlier = reading(20 * MIB, [60_000, 1_000, 58_000, 0]);
        let rate = reading(21 * MIB, [75_000, 15_900, 58_000, 0]).rate_since(earlier);
        assert_eq!(
            rate,
            Rate {
                bytes: MIB,
                millis: 15_000,
                busy_millis: 14_900,
                limiter: Limiter::Link
            }
        );
    }

    #[test]
    fn noise_that_keeps_a_link_busy_is_enough_to_judge_it() {
        for (busy, limiter) in [
            (3_900, Limiter::Link),
            (0, Limiter::Link),
            (40, Limiter::TooLittleData),
        ] {
            let rate = reading(MIB, [4_000, busy, 0, 0]).rate_since(Reading::default());
            assert_eq!(classify_link_test(rate).limiter, limiter);
        }
    }

    #[test]
    fn without_the_kernels_counters_bytes_and_time_decide() {
        for (bytes, millis, starved, limiter) in [
            (41 * MIB, 24_000, 30, Limiter::Link),
            (2 * MIB, 24_000, 30, Limiter::Link),
            (41 * MIB, 24_000, 23_000, Limiter::Source),
            (1_020, 12, 0, Limiter::TooLittleData),
        ] {
            let without_counters = Reading {
                busy_millis: None,
                ..reading(bytes, [millis, 0, starved, 0])
            };
            assert_eq!(
                without_counters.rate_since(Reading::default()).limiter,
                limiter,
                "{bytes} in {millis}"
            );
        }
    }
}
