//! Failed authentications of the last minute by source, summed over all hosts: nine a minute on
//! each of four hosts make thirty-six.
//!
//! Only [`AuthFailuresCounted`](log_format::event::AuthFailuresCounted) adds to the sums. A sensor
//! that triggers the rule by itself reports the same failures there too, so its
//! [`AttackObserved`](log_format::event::AttackObserved) must not add them again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Evidence;
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::seen::Seen;

/// How long a failed authentication counts.
pub const AUTH_FAILURE_WINDOW: Duration = Duration::from_secs(60);
/// The maximum number of sources. Proven sources cannot be forged, so they are real machines. The
/// unproven source that has been quiet longest is evicted first. A proven source is evicted only
/// for another proven one.
pub const MAX_FAILING_SOURCES: usize = 65_536;

const WINDOW_SECONDS: u64 = AUTH_FAILURE_WINDOW.as_secs();
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// A source's failed authentications within a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tally {
    pub(crate) proven: u32,
    pub(crate) unproven: u32,
    /// The hosts that saw proven failed authentications.
    witness: Seen<HostId>,
}

impl Tally {
    pub(crate) const NOTHING: Self = Self {
        proven: 0,
        unproven: 0,
        witness: Seen::Nobody,
    };

    /// Failed authentications reported by `host`.
    pub(crate) fn reported(proven: u32, unproven: u32, host: HostId) -> Self {
        let witness = if proven == 0 {
            Seen::Nobody
        } else {
            Seen::One(host)
        };
        Self {
            proven,
            unproven,
            witness,
        }
    }

    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            proven: self.proven.saturating_add(other.proven),
            unproven: self.unproven.saturating_add(other.unproven),
            witness: self.witness.merged_with(other.witness),
        }
    }

    /// The evidence with which these failures trigger a rule of `limit`, if they do. Proven
    /// evidence needs at least half of them to be proven, so that a spoofer cannot have an address
    /// blocked after a lucky echo. An unproven failure counts half.
    pub(crate) fn triggering_evidence(self, limit: u32) -> Option<Evidence> {
        let weight = u64::from(self.proven) * 2 + u64::from(self.unproven);
        if limit <= self.proven && self.unproven <= self.proven {
            return Some(match self.witness {
                Seen::Nobody | Seen::One(_) => Evidence::Proven,
                Seen::Several => Evidence::Corroborated,
            });
        }
        (u64::from(limit) * 2 <= weight).then_some(Evidence::Unproven)
    }

    pub(crate) fn total(self) -> u32 {
        self.proven.saturating_add(self.unproven)
    }
}

/// Failed authentications of one second of log time.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Bucket {
    second: u64,
    tally: Tally,
}

/// A source's failed authentications; at most one bucket for each second of the window.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Window {
    buckets: VecDeque<Bucket>,
}

impl Window {
    fn tally(&self, second: u64) -> Tally {
        let live = self
            .buckets
            .iter()
            .filter(|bucket| is_in_window(bucket.second, second));
        live.fold(Tally::NOTHING, |sum, bucket| sum.and(bucket.tally))
    }

    fn add(&mut self, second: u64, tally: Tally) {
        self.buckets
            .retain(|bucket| is_in_window(bucket.second, second));
        match self.buckets.back_mut() {
            Some(bucket) if bucket.second == second => bucket.tally = bucket.tally.and(tally),
            Some(_) | None => self.buckets.push_back(Bucket { second, tally }),
        }
    }

    fn last_second(&self) -> u64 {
        self.buckets.back().map_or(0, |bucket| bucket.second)
    }

    fn is_proven(&self) -> bool {
        self.buckets.iter().any(|bucket| bucket.tally.proven > 0)
    }
}

/// All sources with failed authentications that still count.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename = "Strikes")]
pub(crate) struct AuthFailures {
    sources: BTreeMap<IpAddr, Window>,
    /// The sources, ordered by the second of their last failed authentication. Both sets are
    /// derived from `sources`.
    weak_ages: BTreeSet<(u64, IpAddr)>,
    proven_ages: BTreeSet<(u64, IpAddr)>,
    /// The number of sources whose failed authentications were dropped or not recorded while they
    /// still counted.
    evicted: u64,
}

impl AuthFailures {
    /// A source's failed authentications within the window that ends at `now`.
    pub(crate) fn tally(&self, source: IpAddr, now: Timestamp) -> Tally {
        self.sources
            .get(&source)
            .map_or(Tally::NOTHING, |window| window.tally(second_of(now)))
    }

    pub(crate) fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Adds the failed authentications of one report, one item for each source.
    pub(crate) fn add(&mut self, sums: Vec<(IpAddr, Tally)>, at: Timestamp) {
        let second = second_of(at);
        if !sums.is_empty() {
            self.forget_before(second);
        }
        for (source, tally) in sums {
            self.add_one(source, tally, second);
        }
    }

    fn add_one(&mut self, source: IpAddr, tally: Tally, second: u64) {
        let Some(window) = self.sources.get_mut(&source) else {
            let mut window = Window::default();
            window.add(second, tally);
            return self.insert(source, window);
        };
        let before = (window.is_proven(), window.last_second());
        window.add(second, tally);
        let after = (window.is_proven(), window.last_second());
        // Within a busy second neither changes for most sources.
        if before != after {
            self.ages_by_proof_mut(before.0).remove(&(before.1, source));
            self.ages_by_proof_mut(after.0).insert((after.1, source));
        }
    }

    /// Adds a new source, if the limit allows it.
    fn insert(&mut self, source: IpAddr, window: Window) {
        if self.sources.len() >= MAX_FAILING_SOURCES {
            self.evicted = self.evicted.saturating_add(1);
            if self.weak_ages.is_empty() && !window.is_proven() {
                return;
            }
            self.evict();
        }
        self.ages_mut(&window)
            .insert((window.last_second(), source));
        self.sources.insert(source, window);
    }

    /// Drops expired failed authentications and the number of evicted sources, so that the state
    /// does not depend on anything older than two windows.
    pub(crate) fn forget_old(&mut self, now: Timestamp) {
        let second = second_of(now);
        let mut kept = Self::default();
        for (source, mut window) in std::mem::take(&mut self.sources) {
            window
                .buckets
                .retain(|bucket| is_in_window(bucket.second, second));
            if !window.buckets.is_empty() {
                kept.ages_mut(&window)
                    .insert((window.last_second(), source));
                kept.sources.insert(source, window);
            }
        }
        *self = kept;
    }

    /// Drops a source's failed authentications.
    pub(crate) fn forget(&mut self, source: IpAddr) {
        self.remove_source(source);
    }

    fn remove_source(&mut self, source: IpAddr) -> Option<Window> {
        let window = self.sources.remove(&source)?;
        self.ages_mut(&window)
            .remove(&(window.last_second(), source));
        Some(window)
    }

    fn forget_before(&mut self, second: u64) {
        let expired_source = |ages: &BTreeSet<(u64, IpAddr)>| {
            ages.first()
                .filter(|(last, _)| !is_in_window(*last, second))
                .map(|(_, source)| *source)
        };
        while let Some(source) =
            expired_source(&self.weak_ages).or_else(|| expired_source(&self.proven_ages))
        {
            self.remove_source(source);
        }
    }

    fn evict(&mut self) {
        let quietest = self
            .weak_ages
            .first()
            .or(self.proven_ages.first())
            .map(|(_, source)| *source);
        if let Some(source) = quietest {
            self.forget(source);
        }
    }

    fn ages_mut(&mut self, window: &Window) -> &mut BTreeSet<(u64, IpAddr)> {
        self.ages_by_proof_mut(window.is_proven())
    }

    fn ages_by_proof_mut(&mut self, is_proven: bool) -> &mut BTreeSet<(u64, IpAddr)> {
        if is_proven {
            &mut self.proven_ages
        } else {
            &mut self.weak_ages
        }
    }
}

const fn second_of(at: Timestamp) -> u64 {
    at.nanos() / NANOS_PER_SECOND
}

/// Whether a failed authentication of `second` counts at `now`. The window is at most a minute, and
/// up to a second shorter.
const fn is_in_window(second: u64, now: u64) -> bool {
    now < second.saturating_add(WINDOW_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(number: u32) -> IpAddr {
        IpAddr::from(number.to_be_bytes())
    }

    fn proven(count: u32) -> Tally {
        Tally::reported(count, 0, HostId::new(1))
    }

    fn unproven(count: u32) -> Tally {
        Tally::reported(0, count, HostId::new(1))
    }

    #[test]
    fn auth_failures_count_for_a_minute_at_most() {
        let mut auth_failures = AuthFailures::default();
        for second in 0..120_u64 {
            auth_failures.add(
                vec![(source(1), proven(1))],
                Timestamp::from_seconds(1_000 + second),
            );
        }
        let at = |second: u64| {
            auth_failures
                .tally(source(1), Timestamp::from_seconds(second))
                .proven
        };
        assert_eq!((at(1_119), at(1_149), at(1_178), at(1_179)), (60, 30, 1, 0));
    }

    #[test]
    fn sources_are_bounded_and_proven_ones_stay() {
        let mut auth_failures = AuthFailures::default();
        let now = Timestamp::from_seconds(1_000);
        let limit = u32::try_from(MAX_FAILING_SOURCES).unwrap();
        auth_failures.add(vec![(source(0), proven(5))], now);
        for number in 1..limit {
            auth_failures.add(vec![(source(number), unproven(5))], now);
        }
        auth_failures.add(vec![(source(limit), unproven(5))], now);
        auth_failures.add(vec![(source(limit + 1), proven(5))], now);
        assert_eq!(auth_failures.sources.len(), MAX_FAILING_SOURCES);
        assert_eq!(auth_failures.evicted(), 2);
        assert_eq!(auth_failures.tally(source(0), now).proven, 5);
        assert_eq!(auth_failures.tally(source(limit + 1), now).proven, 5);
        let later = Timestamp::from_seconds(1_060);
        auth_failures.add(vec![(source(7), proven(1))], later);
        assert_eq!(
            auth_failures.sources.len(),
            1,
            "what no longer counts is forgotten"
        );
    }

    #[test]
    fn a_weak_source_never_takes_a_proven_ones_place() {
        let mut auth_failures = AuthFailures::default();
        let now = Timestamp::from_seconds(1_000);
        let limit = u32::try_from(MAX_FAILING_SOURCES).unwrap();
        for number in 0..limit {
            auth_failures.add(vec![(source(number), proven(1))], now);
        }
        auth_failures.add(vec![(source(limit), unproven(1))], now);
        assert_eq!(auth_failures.tally(source(limit), now), Tally::NOTHING);
        assert_eq!(auth_failures.evicted(), 1);
    }
}
