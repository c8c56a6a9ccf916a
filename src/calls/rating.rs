//! Rates the effect of loss, jitter and delay on a listener, by the E-model (ITU-T G.107). This is
//! the only definition of bad audio.

use std::time::Duration;

use crate::rounded;

/// Audio is judged by its worst stretch of this length.
pub(crate) const STRETCH: Duration = Duration::from_secs(10);
/// Audio is bad if its MOS is this many hundredths below that of its codec: below 4 for G.711.
const BAD_MOS_DROP_HUNDREDTHS: f64 = 41.0;
/// A stretch with fewer packets than this weighs less, as does a shorter stretch.
const PACKETS_PER_STRETCH: f64 = 250.0;
/// The maximum depth of a phone's jitter buffer. Transit times are assumed to be exponentially
/// distributed.
const BUFFER_MS: f64 = 80.0;
/// The rating of a line without any impairment.
const BEST_RATING: f64 = 93.2;
/// `Ie` and `Bpl` of ITU-T G.113, appendix I. It has no `Bpl` for GSM, which gets that of G.729.
const GRADES: [(&str, CodecGrade); 3] = [
    ("G729", CodecGrade(11.0, 19.0)),
    ("G723", CodecGrade(15.0, 16.1)),
    ("GSM", CodecGrade(20.0, 19.0)),
];

/// The packet counts over a period, of one stream or of several.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tally {
    pub(crate) packets: u64,
    pub(crate) expected: u64,
    pub(crate) duplicates: u64,
    pub(crate) bursts: u64,
    pub(crate) late: u64,
    /// The sum of the changes in transit time, in microseconds.
    pub(crate) variation: u64,
}

impl Tally {
    pub(crate) const fn plus(self, other: Self) -> Self {
        Self {
            packets: self.packets + other.packets,
            expected: self.expected + other.expected,
            duplicates: self.duplicates + other.duplicates,
            bursts: self.bursts + other.bursts,
            late: self.late + other.late,
            variation: self.variation + other.variation,
        }
    }

    pub(crate) const fn lost(self) -> u64 {
        (self.expected + self.duplicates).saturating_sub(self.packets)
    }

    /// The degradation of these counts, taken as a whole stretch.
    pub(crate) fn degradation(self) -> Degradation {
        let percent =
            |packets: u64| (100.0 * packets as f64 / self.expected.max(1) as f64).min(100.0);
        Degradation {
            lost_percent: percent(self.lost()),
            late_percent: percent(self.late),
            jitter_ms: self.variation as f64 / self.packets.max(1) as f64 / 1_000.0,
            mean_burst_length: self.lost() as f64 / self.bursts.max(1) as f64,
            weight: 1.0,
        }
    }

    /// The degradation of these counts when they cover only `time` of a stretch.
    pub(crate) fn degradation_in(self, time: Duration) -> Degradation {
        let weight = time
            .div_duration_f64(STRETCH)
            .min(self.expected as f64 / PACKETS_PER_STRETCH);
        Degradation {
            weight: weight.min(1.0),
            ..self.degradation()
        }
    }
}

/// The loss and jitter that audio has suffered on its way.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Degradation {
    pub(crate) lost_percent: f64,
    pub(crate) late_percent: f64,
    pub(crate) jitter_ms: f64,
    /// The mean length of a run of lost packets.
    pub(crate) mean_burst_length: f64,
    /// The share of a stretch that is affected. The rest counts as clean.
    pub(crate) weight: f64,
}

impl Degradation {
    /// The percentage of packets that were lost or too late.
    pub(crate) fn missed_percent(self) -> f64 {
        (self.lost_percent + self.late_percent).min(100.0)
    }

    /// The percentage of a stretch's packets that a listener misses.
    pub(crate) fn effective_loss_percent(self) -> f64 {
        let by_jitter = 100.0 * (-BUFFER_MS / self.jitter_ms.max(0.1)).exp();
        (self.lost_percent + self.late_percent.max(by_jitter)).min(100.0) * self.weight
    }
}

/// A codec's E-model parameters: its impairment without loss (`Ie`), and its robustness against
/// loss (`Bpl`).
#[derive(Debug, Clone, Copy)]
pub(crate) struct CodecGrade(f64, f64);

impl Default for CodecGrade {
    /// G.711 with concealment.
    fn default() -> Self {
        Self(0.0, 25.1)
    }
}

impl CodecGrade {
    pub(crate) fn of(codec: &str) -> Self {
        GRADES
            .iter()
            .find(|(name, _)| codec.starts_with(name))
            .map(|found| found.1)
            .unwrap_or_default()
    }

    /// How much a degradation lowers the rating.
    pub(crate) fn impairment(self, degradation: Degradation) -> f64 {
        let Self(codec_impairment, robustness) = self;
        let percent = degradation.effective_loss_percent();
        let burst_ratio = (degradation.mean_burst_length * (1.0 - percent / 100.0)).clamp(1.0, 8.0);
        (95.0 - codec_impairment) * percent / (percent / burst_ratio + robustness)
    }

    pub(crate) fn mos(self, degradation: Degradation, round_trip_ms: f64) -> f64 {
        let rating =
            (BEST_RATING - self.0 - self.impairment(degradation) - delay_impairment(round_trip_ms))
                .max(0.0);
        rounded(
            (1.0 + 0.035 * rating + 0.000_007 * rating * (rating - 60.0) * (100.0 - rating))
                .max(1.0),
            2,
        )
    }

    pub(crate) fn is_bad(self, degradation: Degradation, round_trip_ms: f64) -> bool {
        (100.0 * (self.mos(Degradation::default(), 0.0) - self.mos(degradation, round_trip_ms)))
            .round()
            > BAD_MOS_DROP_HUNDREDTHS
    }
}

/// The delay impairment `Id`, by the piecewise linear approximation of Cole and Rosenbluth.
pub(crate) fn delay_impairment(round_trip_ms: f64) -> f64 {
    let delay_ms = round_trip_ms / 2.0;
    0.024 * delay_ms + 0.11 * (delay_ms - 177.3).max(0.0)
}
