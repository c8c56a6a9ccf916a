//! Compares a system's calls to foreign and premium numbers with its baseline, and learns that
//! baseline.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{CallBaseline, Toll, TollLoad, UsualToll};
use log_format::time::Timestamp;

pub(super) const MINUTE: Duration = Duration::from_secs(60);
pub(super) const HOUR: Duration = Duration::from_secs(3_600);
pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// The limits for costly destinations that are new to a system, in the order of [`TollLoad`]. A
/// quarter of the system's peak is added.
const LIMITS: Load = [10, 90, 5, 60, 400];
/// The limit for all destinations together, as a multiple of [`LIMITS`] and of the peak.
const TOTAL_LIMIT_FACTOR: u32 = 3;
/// While the peak is not known, it is taken to be this many times the limits.
const UNKNOWN_PEAK_FACTOR: u32 = 10;
const LEARNING_PERIOD: Duration = Duration::from_secs(8 * 86_400);
/// A destination is usual once two calls to it were this far apart.
const USUAL_MIN_GAP: Duration = Duration::from_secs(16 * 3_600);
/// The interval at which the baseline is renewed. Each time, the peak may fall by a quarter.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(30 * 86_400);
const FORGOTTEN_AFTER: Duration = Duration::from_secs(400 * 86_400);
/// This many calls of one caller to new costly destinations within a minute are a burst too.
/// Closing destinations takes a second or two, in which a dialler would get far beyond the hourly
/// limit.
const CALLS_A_MINUTE: u32 = 5;

type Load = [u32; 5];

/// A call that has cost money, or is about to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Charge {
    pub(super) toll: Toll,
    /// Identifies the caller.
    pub(super) caller: u32,
    pub(super) began: Timestamp,
    pub(super) answered: Option<Timestamp>,
    pub(super) ended: Option<Timestamp>,
}

impl Charge {
    /// The call's seconds of talk in the last `span`.
    pub(super) fn talk_seconds(&self, span: Duration, now: Timestamp) -> u64 {
        self.answered.map_or(0, |at| {
            self.ended
                .unwrap_or(now)
                .since(at.max(now.before(span)))
                .as_secs()
        })
    }
}

/// Which calls exceed their limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Excess {
    ToNewDestinations,
    InAll,
}

#[derive(Default)]
pub(super) struct BaselineLearner {
    pub(super) known: CallBaseline,
    /// The first and the last call to each destination, and the peak, since `known` was made.
    called: BTreeMap<Toll, (Timestamp, Timestamp)>,
    peak: Load,
    /// When `called` and the peak were last compared with `known`.
    compared_at: Timestamp,
}

impl BaselineLearner {
    /// Whether a destination is costly, and not a usual one.
    pub(super) fn is_new_destination(&self, toll: Toll) -> bool {
        !numbering::is_cheap(toll)
            && self
                .known
                .usual
                .binary_search_by_key(&toll, |usual| usual.toll)
                .is_err()
    }

    /// The usual destinations, and those that were first called before this time.
    pub(super) fn called_before(&self, time: Timestamp) -> impl Iterator<Item = Toll> {
        let recently_called = self
            .called
            .iter()
            .filter(move |(_, (first, _))| *first < time)
            .map(|(toll, _)| *toll);
        let all = self
            .known
            .usual
            .iter()
            .map(|usual| usual.toll)
            .chain(recently_called);
        all.filter(|toll| !numbering::is_cheap(*toll))
    }

    /// The shortest span in which these calls to new destinations are too many.
    pub(super) fn excess_of_new(&self, calls: &[Charge], now: Timestamp) -> Option<Duration> {
        const SPANS: [Duration; 5] = [HOUR, HOUR, MINUTE, DAY, DAY];
        let mut of_callers = BTreeMap::<u32, u32>::new();
        for call in calls.iter().filter(|call| now.since(call.began) < MINUTE) {
            *of_callers.entry(call.caller).or_default() += 1;
        }
        let is_rapid = of_callers
            .values()
            .any(|count| CALLS_A_MINUTE + self.known.peak.at_once / 4 <= *count);
        let limits = LIMITS
            .into_iter()
            .zip(load_from_log(self.known.peak))
            .map(|(base, peak)| base + peak / 4);
        let loads = load_of_calls(calls.iter(), now)
            .into_iter()
            .zip(limits)
            .zip(SPANS);
        let exceeded = loads
            .filter(|((load, limit), _)| limit <= load)
            .map(|(_, span)| span);
        exceeded.chain(is_rapid.then_some(MINUTE)).min()
    }

    /// Compares the calls of the last day with the limits, and records them for the baseline if
    /// they are within.
    pub(super) fn check_and_record(&mut self, calls: &[Charge], now: Timestamp) -> Option<Excess> {
        let total_load = load_of_calls(calls.iter(), now);
        let is_learning =
            self.known.since == Timestamp::ZERO || now.since(self.known.since) < LEARNING_PERIOD;
        let limit_of_all = |(base, peak): (u32, u32)| {
            TOTAL_LIMIT_FACTOR.saturating_mul(base.saturating_add(if is_learning {
                UNKNOWN_PEAK_FACTOR * base
            } else {
                peak
            }))
        };
        let limits = LIMITS
            .into_iter()
            .zip(load_from_log(self.known.peak))
            .map(limit_of_all);
        let exceeds_total_limit = total_load
            .into_iter()
            .zip(limits)
            .any(|(load, limit)| limit <= load);
        let new = Vec::from_iter(
            calls
                .iter()
                .copied()
                .filter(|call| self.is_new_destination(call.toll)),
        );
        let excess = self
            .excess_of_new(&new, now)
            .map(|_| Excess::ToNewDestinations);
        let excess = excess.or(exceeds_total_limit.then_some(Excess::InAll));
        if excess.is_none() {
            for (peak, amount) in self.peak.iter_mut().zip(total_load) {
                *peak = amount.max(*peak);
            }
            for call in calls.iter().filter(|call| call.answered.is_some()) {
                let times = self
                    .called
                    .entry(call.toll)
                    .or_insert((call.began, call.began));
                times.1 = times.1.max(call.began);
            }
        }
        excess
    }

    /// Forgets what was learned from calls that may be fraudulent.
    pub(super) fn forget_suspect_calls(&mut self, now: Timestamp) {
        self.called.retain(|_, (first, _)| now.since(*first) >= DAY);
        // Otherwise one earlier call and a fraudulent one would make a destination usual.
        for (first, last) in self.called.values_mut() {
            *last = *first;
        }
        self.peak = Load::default();
    }

    /// Once a day, updates the baseline from the noted calls. It is changed only if it really
    /// differs, since each change is an entry of the log.
    pub(super) fn learn(&mut self, now: Timestamp) {
        if self.known.since == Timestamp::ZERO && !self.called.is_empty() {
            self.known.since = now;
            self.known.at = now;
        }
        if self.compared_at == Timestamp::ZERO {
            self.compared_at = now;
        }
        if now.since(self.compared_at) < DAY || self.known.since == Timestamp::ZERO {
            return;
        }
        self.compared_at = now;
        let old_peak = load_from_log(self.known.peak);
        let is_renewal_due = now.since(self.known.at) >= RENEWAL_INTERVAL;
        let is_usual = |toll: &Toll, (first, last): &(Timestamp, Timestamp)| {
            !self.is_new_destination(*toll) || last.since(*first) >= USUAL_MIN_GAP
        };
        let confirmed = self
            .called
            .iter()
            .filter(|(toll, times)| is_usual(toll, times))
            .map(|(toll, (_, last))| (*toll, *last));
        let mut usual = BTreeMap::from_iter(
            self.known
                .usual
                .iter()
                .map(|toll| (toll.toll, toll.at))
                .chain(confirmed),
        );
        usual.retain(|_, at| now.since(*at) < FORGOTTEN_AFTER);
        let has_grown = self
            .peak
            .into_iter()
            .zip(old_peak)
            .zip(LIMITS)
            .any(|((amount, old_peak), base)| old_peak + old_peak / 4 + base / 2 < amount);
        let should_fade = is_renewal_due && (old_peak != [0; 5] || !self.called.is_empty());
        if has_grown || should_fade || usual.keys().any(|toll| self.is_new_destination(*toll)) {
            let mut peak = old_peak.map(|amount| {
                if is_renewal_due {
                    amount - amount.div_ceil(4)
                } else {
                    amount
                }
            });
            for (peak, amount) in peak.iter_mut().zip(std::mem::take(&mut self.peak)) {
                *peak = amount.max(*peak);
            }
            let [calls, minutes, at_once, calls_a_day, minutes_a_day] = peak;
            let mut usual =
                Vec::from_iter(usual.into_iter().map(|(toll, at)| UsualToll { toll, at }));
            usual.sort_by_key(|toll| std::cmp::Reverse(toll.at));
            usual.truncate(CallBaseline::MAX_USUAL);
            usual.sort_by_key(|toll| toll.toll);
            let peak = TollLoad {
                calls,
                minutes,
                at_once,
                calls_a_day,
                minutes_a_day,
            };
            self.known = CallBaseline {
                home: None,
                at: now,
                usual,
                peak,
                ..self.known
            };
        }
        self.called
            .retain(|_, (_, last)| now.since(*last) < RENEWAL_INTERVAL);
    }
}

const fn load_from_log(
    TollLoad {
        calls,
        minutes,
        at_once,
        calls_a_day,
        minutes_a_day,
    }: TollLoad,
) -> Load {
    [calls, minutes, at_once, calls_a_day, minutes_a_day]
}

fn load_of_calls<'a>(calls: impl Iterator<Item = &'a Charge>, now: Timestamp) -> Load {
    let mut sums = [0_u64; 5];
    for call in calls {
        let began_within = |span| u64::from(now.since(call.began) < span);
        let is_up = u64::from(call.answered.is_some() && call.ended.is_none());
        let of_call = [
            began_within(HOUR),
            call.talk_seconds(HOUR, now),
            is_up,
            began_within(DAY),
            call.talk_seconds(DAY, now),
        ];
        for (sum, amount) in sums.iter_mut().zip(of_call) {
            *sum += amount;
        }
    }
    let [calls, seconds, at_once, calls_a_day, seconds_a_day] = sums;
    [
        calls,
        seconds / 60,
        at_once,
        calls_a_day,
        seconds_a_day / 60,
    ]
    .map(|amount| u32::try_from(amount).unwrap_or(u32::MAX))
}
