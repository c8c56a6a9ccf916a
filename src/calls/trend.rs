//! The recent calls of one telephone system: statistics for its page, and persistent audio faults.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use api_types::compute::{Blame, CallRecord, PeerSide, QualityPoint, QualitySeries};
use log_format::outcomes::{AudioOutcomes, Outcome};
use log_format::time::Timestamp;

use crate::{Search, index, micros};

/// This many bad calls among the last six begin a fault, and as many good ones in a row end it.
const STREAK_CALLS: u32 = 3;
const LAST_SIX_CALLS_MASK: u8 = 0b11_1111;
/// A peer without a call for this long is forgotten.
const PEER_FORGOTTEN_AFTER: Duration = Duration::from_secs(3 * 24 * 3_600);
/// The maximum number of offices and trunks.
const MAX_PEERS: usize = 1_024;
/// The last hour is kept in parts of five minutes.
const HOUR: Duration = Duration::from_secs(3_600);
const PART_LENGTH: Duration = Duration::from_secs(300);

/// Tracks whether one side repeatedly causes bad audio.
#[derive(Debug, Clone, Default)]
pub struct Streak {
    /// A bit for each of the last calls that was bad.
    bad_call_bits: u8,
    good_in_a_row: u32,
    last_bad: Timestamp,
    /// `Fails` keeps its first count, so that an alert's text stays the same.
    pub outcome: Outcome<u32>,
}

impl Streak {
    /// Counts a call whose audio was measured.
    pub fn add(&mut self, is_bad: bool, now: Timestamp) {
        self.bad_call_bits = (self.bad_call_bits << 1 | u8::from(is_bad)) & LAST_SIX_CALLS_MASK;
        (self.good_in_a_row, self.last_bad) = if is_bad {
            (0, now)
        } else {
            (self.good_in_a_row.saturating_add(1), self.last_bad)
        };
        if self.good_in_a_row >= STREAK_CALLS {
            self.bad_call_bits = 0;
            self.outcome = Outcome::Works;
        } else if self.bad_call_bits.count_ones() >= STREAK_CALLS {
            self.outcome = Outcome::Fails(STREAK_CALLS);
        }
    }

    /// Forgets the bad calls that a person has dismissed at this time.
    pub fn dismiss(&mut self, at: Timestamp) {
        if self.bad_call_bits != 0 && self.last_bad <= at {
            *self = Self::default();
        }
    }
}

#[derive(Default)]
struct Recent {
    parts: VecDeque<(Timestamp, QualityPoint)>,
    streak: Streak,
}

/// The recent calls of one telephone system, and of its offices and trunks.
#[derive(Default)]
pub struct Trend(BTreeMap<(Option<PeerSide>, String), Recent>);

impl Trend {
    /// Counts a call that has ended.
    pub fn add(&mut self, call: &CallRecord, now: Timestamp) {
        for (side, address, point) in index::quality_shares(call) {
            let is_to_blame = if side.is_some() {
                point.bad > 0
            } else {
                call.blame == Some(Blame::Server)
            };
            let key = (side, address.to_owned());
            if self.0.len() >= MAX_PEERS && !self.0.contains_key(&key) {
                continue;
            }
            let recent = self.0.entry(key).or_default();
            if point.mos.is_some() {
                recent.streak.add(is_to_blame, now);
            }
            recent.parts.retain(|(at, _)| now.since(*at) < HOUR);
            match recent
                .parts
                .back_mut()
                .filter(|(at, _)| now.since(*at) < PART_LENGTH)
            {
                Some((_, sum)) => sum.add(&point),
                None => recent.parts.push_back((now, point)),
            }
        }
    }

    /// Reads the last hour of a system's stored calls, for [`Trend::catch_up`].
    pub fn read_stored(search: &Search, now: Timestamp) -> Vec<QualitySeries> {
        search.quality(micros(now.before(HOUR)), PART_LENGTH.as_secs() * 1_000_000)
    }

    /// Takes over the stored statistics that have more calls than were counted here: those of a
    /// former host, or from before a restart.
    pub fn catch_up(&mut self, stored: Vec<QualitySeries>, now: Timestamp) {
        for series in stored {
            let calls = series.total().calls;
            let key = (series.side, series.address);
            if self.0.len() >= MAX_PEERS && !self.0.contains_key(&key) {
                continue;
            }
            let parts = &mut self.0.entry(key).or_default().parts;
            let counted = parts
                .iter()
                .filter(|(at, _)| now.since(*at) < HOUR)
                .map(|(_, part)| part.calls);
            if counted.sum::<u32>() < calls {
                let timed = |point: QualityPoint| Some((Timestamp::parse(&point.at.0)?, point));
                *parts = series.points.into_iter().filter_map(timed).collect();
            }
        }
    }

    /// The last hour of the system, and of its worst peers, with one point each.
    pub fn last_hour(&mut self, now: Timestamp) -> Vec<QualitySeries> {
        self.0.retain(|_, recent| {
            recent
                .parts
                .back()
                .is_some_and(|(at, _)| now.since(*at) < PEER_FORGOTTEN_AFTER)
        });
        let mut series = Vec::from_iter(self.0.iter().filter_map(|((side, address), recent)| {
            let mut sum = QualityPoint::default();
            for (_, part) in recent.parts.iter().filter(|(at, _)| now.since(*at) < HOUR) {
                sum.add(part);
            }
            sum.mos = sum.mos.map(|mos| crate::rounded(mos, 2));
            (sum.calls > 0).then(|| QualitySeries {
                side: side.clone(),
                address: address.clone(),
                points: vec![sum],
            })
        }));
        QualitySeries::keep_worst(&mut series);
        series
    }

    /// The streaks of all offices, of all trunks, or for `None` that of the server.
    pub fn streaks(&mut self, side: Option<PeerSide>) -> impl Iterator<Item = &mut Streak> {
        self.0
            .iter_mut()
            .filter(move |(key, _)| key.0 == side)
            .map(|(_, recent)| &mut recent.streak)
    }

    /// The audio outcomes. One failing peer outweighs those that work.
    pub fn outcomes(&mut self) -> AudioOutcomes {
        let mut outcome_of = |side| {
            let outcomes = self.streaks(side).map(|streak| streak.outcome.clone());
            outcomes
                .max_by_key(|outcome| (outcome.failure().is_some(), *outcome == Outcome::Works))
                .unwrap_or_default()
        };
        AudioOutcomes {
            offices: outcome_of(Some(PeerSide::Phone)),
            carriers: outcome_of(Some(PeerSide::Carrier)),
            server: outcome_of(None),
        }
    }
}
