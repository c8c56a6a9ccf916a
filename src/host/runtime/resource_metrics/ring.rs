//! The history of one server as bytes: a ring of a day's minutes, then one of 90 days' hours.
//!
//! A step has a fixed slot of 64 bytes, so a sample changes two slots and the size never grows. A
//! slot holds seven values (`u64`, all ones if unknown), the number of its step since 1970 and a
//! CRC-32, all little-endian. A slot that is damaged, never written or outdated is a gap.

use std::collections::BTreeSet;
use std::ops::Range;

use api::ports::HistoryStep;
use api_types::compute::ServerFigures;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::runtime::peer_request::Gaps;

const SLOT_BYTES: usize = 64;
const MINUTES: u32 = 24 * 60;
const HOURS: u32 = 90 * 24;
const MINUTES_PER_HOUR: u32 = 60;
/// The size of both rings together.
pub(super) const RING_BYTES: usize = (MINUTES + HOURS) as usize * SLOT_BYTES;
const UNKNOWN: u64 = u64::MAX;

/// What was measured in one step. Hosts of other versions read it as JSON.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Values {
    /// CPU use, in ten-thousandths of one processor.
    pub(super) cpu: Option<u64>,
    pub(super) memory_bytes: Option<u64>,
    pub(super) disk_bytes: Option<u64>,
    /// Received traffic, in bits per second.
    pub(super) received: Option<u64>,
    pub(super) sent: Option<u64>,
    pub(super) phones: Option<u64>,
    pub(super) calls: Option<u64>,
}

/// The values of the minute or hour with this number since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Point {
    pub(super) number: u32,
    pub(super) values: Values,
}

/// The part of a history that one host sends to another.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    minutes: Vec<Point>,
    hours: Vec<Point>,
}

impl History {
    pub(crate) const fn is_empty(&self) -> bool {
        self.minutes.is_empty() && self.hours.is_empty()
    }
}

impl Values {
    const fn to_array(self) -> [Option<u64>; 7] {
        [
            self.cpu,
            self.memory_bytes,
            self.disk_bytes,
            self.received,
            self.sent,
            self.phones,
            self.calls,
        ]
    }

    fn from_fn(value: impl FnMut(usize) -> Option<u64>) -> Self {
        let [cpu, memory_bytes, disk_bytes, received, sent, phones, calls] =
            std::array::from_fn(value);
        Self {
            cpu,
            memory_bytes,
            disk_bytes,
            received,
            sent,
            phones,
            calls,
        }
    }

    fn get(self, index: usize) -> Option<u64> {
        self.to_array().get(index).copied().flatten()
    }

    /// Fills the unknown values from `other`.
    fn or(self, other: Self) -> Self {
        Self::from_fn(|index| self.get(index).or(other.get(index)))
    }

    /// Averages the known values of some minutes. For the number of calls, the peak is kept
    /// instead.
    fn of_hour(minutes: &[Self]) -> Self {
        let means = Self::from_fn(|index| {
            let known = || {
                minutes
                    .iter()
                    .filter_map(move |minute| minute.get(index))
                    .map(u128::from)
            };
            let count = known().count() as u128;
            (known().sum::<u128>() + count / 2)
                .checked_div(count)?
                .try_into()
                .ok()
        });
        Self {
            calls: minutes.iter().filter_map(|minute| minute.calls).max(),
            ..means
        }
    }
}

impl Point {
    pub(super) fn to_figures(self, step: HistoryStep) -> ServerFigures {
        let Values {
            cpu,
            memory_bytes,
            disk_bytes,
            received,
            sent,
            phones,
            calls,
        } = self.values;
        ServerFigures {
            at: Timestamp::from_seconds(u64::from(self.number) * u64::from(step.seconds())).into(),
            cpu_percent: cpu.map(|cpu| cpu as f64 / 100.0),
            memory_bytes,
            disk_bytes,
            received_bits_per_second: received,
            sent_bits_per_second: sent,
            phones,
            calls,
        }
    }

    fn encode(self) -> Vec<u8> {
        let mut slot = self
            .values
            .to_array()
            .map(|value| value.unwrap_or(UNKNOWN).to_le_bytes())
            .concat();
        slot.extend(self.number.to_le_bytes());
        slot.extend(checksum(&slot));
        slot
    }

    /// Decodes a slot; `None` if it is damaged, or belongs to another step than `number`.
    fn decode(slot: &[u8], number: u32) -> Option<Self> {
        let (checked, sum) = slot.split_last_chunk()?;
        let (values, stored_number) = checked.split_last_chunk()?;
        let value =
            |index: usize| Some(u64::from_le_bytes(*values.get(index * 8..)?.first_chunk()?));
        (u32::from_le_bytes(*stored_number) == number && *sum == checksum(checked)).then(|| Self {
            number,
            values: Values::from_fn(|index| value(index).filter(|value| *value != UNKNOWN)),
        })
    }
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum().to_le_bytes()
}

/// The number of the minute or hour that contains a time.
pub(super) fn step_number_at(time: Timestamp, step: HistoryStep) -> u32 {
    (time.nanos() / 1_000_000_000 / u64::from(step.seconds()))
        .try_into()
        .unwrap_or(u32::MAX)
}

/// The numbers of the steps that a ring holds at this time.
fn window(now: Timestamp, step: HistoryStep) -> Range<u32> {
    let end = step_number_at(now, step).saturating_add(1);
    end.saturating_sub(if step == HistoryStep::Minute {
        MINUTES
    } else {
        HOURS
    })..end
}

fn slot_range(step: HistoryStep, number: u32) -> Range<usize> {
    let index = if step == HistoryStep::Minute {
        number % MINUTES
    } else {
        MINUTES + number % HOURS
    };
    index as usize * SLOT_BYTES..(index as usize + 1) * SLOT_BYTES
}

fn minutes_of(hour: u32) -> Range<u32> {
    hour.saturating_mul(MINUTES_PER_HOUR)..hour.saturating_add(1).saturating_mul(MINUTES_PER_HOUR)
}

/// The bytes that [`Ring::record`] reads for this minute: the slots of all minutes of its hour.
pub(super) fn bytes_read_for(minute: u32) -> Range<usize> {
    let start = slot_range(HistoryStep::Minute, minute - minute % MINUTES_PER_HOUR).start;
    start..start + MINUTES_PER_HOUR as usize * SLOT_BYTES
}

/// The bytes that [`Ring::record`] writes: the slots of the minute and of its hour.
pub(super) fn bytes_written_for(minute: u32) -> [Range<usize>; 2] {
    [
        slot_range(HistoryStep::Minute, minute),
        slot_range(HistoryStep::Hour, minute / MINUTES_PER_HOUR),
    ]
}

/// The bytes of both rings.
pub(crate) struct Ring(pub(super) Vec<u8>);

impl Ring {
    pub(super) fn empty() -> Self {
        Self(vec![0; RING_BYTES])
    }

    fn get(&self, step: HistoryStep, number: u32) -> Option<Point> {
        Point::decode(self.0.get(slot_range(step, number))?, number)
    }

    fn put(&mut self, step: HistoryStep, point: Point) {
        if let Some(slot) = self.0.get_mut(slot_range(step, point.number)) {
            slot.copy_from_slice(&point.encode());
        }
    }

    /// Adds a sample to its minute and to its hour. Within the minute it replaces the values of an
    /// earlier sample.
    pub(super) fn record(&mut self, Point { number, values }: Point) {
        let earlier = self
            .get(HistoryStep::Minute, number)
            .map(|point| point.values);
        self.put(
            HistoryStep::Minute,
            Point {
                number,
                values: values.or(earlier.unwrap_or_default()),
            },
        );
        self.recompute_hour(number / MINUTES_PER_HOUR);
    }

    fn recompute_hour(&mut self, hour: u32) {
        let minutes = minutes_of(hour).filter_map(|minute| self.get(HistoryStep::Minute, minute));
        let values = Values::of_hour(&Vec::from_iter(minutes.map(|point| point.values)));
        self.put(
            HistoryStep::Hour,
            Point {
                number: hour,
                values,
            },
        );
    }

    /// The points of the last day or of the last 90 days, the oldest first.
    pub(super) fn points(&self, step: HistoryStep, now: Timestamp) -> Vec<Point> {
        window(now, step)
            .filter_map(|number| self.get(step, number))
            .collect()
    }

    pub(crate) fn gaps(&self, now: Timestamp) -> Gaps {
        Gaps([HistoryStep::Minute, HistoryStep::Hour].map(|step| {
            let is_missing =
                Vec::from_iter(window(now, step).map(|number| self.get(step, number).is_none()));
            let word = |bits: &[bool]| {
                bits.iter()
                    .rfold(0, |word, bit| word << 1 | u32::from(*bit))
            };
            (
                window(now, step).start,
                is_missing.chunks(u32::BITS as usize).map(word).collect(),
            )
        }))
    }

    /// The points for another ring's gaps, and whether there are any. The last minutes are always
    /// included, since both hosts measure a part of the minute of a move.
    pub(crate) fn points_for_gaps(
        &self,
        Gaps([minute_gaps, hour_gaps]): &Gaps,
        now: Timestamp,
    ) -> (History, bool) {
        let fills_gap = |(first, words): &(u32, Vec<u32>), point: &Point| {
            let bit = |index: u32| {
                Some(words.get((index / u32::BITS) as usize)? >> (index % u32::BITS) & 1)
            };
            point.number.checked_sub(*first).and_then(bit) == Some(1)
        };
        let mut minutes = self.points(HistoryStep::Minute, now);
        let mut hours = self.points(HistoryStep::Hour, now);
        let last = minutes.last().map_or(0, |point| point.number);
        hours.retain(|point| fills_gap(hour_gaps, point));
        let has_changed =
            !hours.is_empty() || minutes.iter().any(|point| fills_gap(minute_gaps, point));
        minutes.retain(|point| fills_gap(minute_gaps, point) || last <= point.number + 1);
        (History { minutes, hours }, has_changed)
    }

    /// Fills the gaps from another host's history. Merging it a second time changes nothing.
    pub(super) fn merge(&mut self, other: &History, now: Timestamp) {
        for (step, points) in [
            (HistoryStep::Minute, &other.minutes),
            (HistoryStep::Hour, &other.hours),
        ] {
            for point in points
                .iter()
                .filter(|point| window(now, step).contains(&point.number))
            {
                let stored = self
                    .get(step, point.number)
                    .map(|stored| stored.values)
                    .unwrap_or_default();
                self.put(
                    step,
                    Point {
                        values: stored.or(point.values),
                        ..*point
                    },
                );
            }
        }
        // The hour of the move has minutes of both hosts. The oldest hour has lost some of its
        // minutes.
        let day = window(now, HistoryStep::Minute);
        let minutes = other
            .minutes
            .iter()
            .filter(|point| day.contains(&point.number));
        let hours = BTreeSet::from_iter(minutes.map(|point| point.number / MINUTES_PER_HOUR));
        for hour in hours
            .into_iter()
            .filter(|hour| day.contains(&minutes_of(*hour).start))
        {
            self.recompute_hour(hour);
        }
    }
}

#[cfg(test)]
mod tests {
    use HistoryStep::{Hour, Minute};

    use super::*;

    /// The first minute of an hour.
    const START: u32 = 29_000_040;

    fn at(minute: u32) -> Timestamp {
        Timestamp::from_seconds(u64::from(minute) * 60 + 30)
    }

    fn sample(number: u32, value: u64) -> Point {
        Point {
            number,
            values: Values {
                cpu: Some(value),
                calls: Some(value),
                ..Values::default()
            },
        }
    }

    fn ring_of(samples: impl IntoIterator<Item = Point>) -> Ring {
        let mut ring = Ring::empty();
        for sample in samples {
            ring.record(sample);
        }
        ring
    }

    #[test]
    fn a_ring_keeps_a_day_by_the_minute_and_90_days_by_the_hour() {
        let end = START + 100 * MINUTES;
        let hourly = (START..end - 2 * MINUTES).step_by(60);
        let ring = ring_of(
            hourly
                .chain(end - 2 * MINUTES..end)
                .map(|minute| sample(minute, 1)),
        );
        let numbers =
            |step, now| Vec::from_iter(ring.points(step, at(now)).iter().map(|point| point.number));
        assert_eq!(numbers(Minute, end - 1), Vec::from_iter(end - MINUTES..end));
        assert_eq!(
            numbers(Hour, end - 1),
            Vec::from_iter(end / 60 - HOURS..end / 60)
        );
        assert_eq!(
            (numbers(Minute, end + MINUTES), ring.0.len()),
            (Vec::new(), RING_BYTES)
        );
        assert_eq!(
            numbers(Minute, end - 11).last(),
            Some(&(end - 11)),
            "a clock that was set back"
        );
    }

    #[test]
    fn an_hour_has_the_mean_of_what_is_known_and_the_most_calls() {
        let unknown = Point {
            number: START + 2,
            values: Values {
                phones: Some(0),
                ..Values::default()
            },
        };
        let ring = ring_of([
            sample(START, 10),
            sample(START + 59, 31),
            unknown,
            sample(START + 60, 500),
        ]);
        let values = Values {
            cpu: Some(21),
            calls: Some(31),
            phones: Some(0),
            ..Values::default()
        };
        assert_eq!(
            ring.points(Hour, at(START + 60)),
            [
                Point {
                    number: START / 60,
                    values
                },
                sample(START / 60 + 1, 500)
            ]
        );
    }

    #[test]
    fn a_later_sample_of_a_minute_replaces_only_what_it_knows() {
        let later = Point {
            number: START,
            values: Values {
                cpu: Some(2),
                ..Values::default()
            },
        };
        let values = ring_of([sample(START, 1), later]).points(Minute, at(START))[0].values;
        assert_eq!((values.cpu, values.calls), (Some(2), Some(1)));
    }

    fn all_of(ring: &Ring, now: Timestamp) -> History {
        ring.points_for_gaps(&Ring::empty().gaps(now), now).0
    }

    #[test]
    fn any_damaged_byte_costs_only_its_slot() {
        let mut ring = ring_of([sample(START, 1), sample(START + 1, 2)]);
        for index in slot_range(Minute, START) {
            ring.0[index] ^= 1;
            assert_eq!(ring.points(Minute, at(START + 1)), [sample(START + 1, 2)]);
            ring.0[index] ^= 1;
        }
        assert_eq!(all_of(&Ring::empty(), Timestamp::ZERO), History::default());
        assert_eq!(
            all_of(&Ring(vec![0xff; 100]), Timestamp::MAX),
            History::default()
        );
    }

    #[test]
    fn a_merged_history_is_that_of_a_server_that_never_moved() {
        let samples =
            |minutes: Range<u32>| minutes.map(|minute| sample(minute, u64::from(minute % 97)));
        let moved = START + MINUTES + 100;
        let end = START + MINUTES + 130;
        let old = ring_of(samples(START..moved));
        let mut new = ring_of(samples(moved..end));
        let whole = all_of(&ring_of(samples(START..end)), at(end));
        for is_first in [true, false] {
            let (history, has_changed) = old.points_for_gaps(&new.gaps(at(end)), at(end));
            new.merge(&history, at(end));
            assert_eq!((has_changed, &all_of(&new, at(end))), (is_first, &whole));
        }
    }

    #[test]
    fn steps_of_another_time_replace_nothing_in_a_merge() {
        let mut ring = ring_of([sample(START, 1)]);
        let minutes = [START - MINUTES, START + MINUTES, u32::MAX]
            .map(|number| sample(number, 9))
            .into();
        ring.merge(
            &History {
                minutes,
                hours: vec![sample(u32::MAX, 9)],
            },
            at(START),
        );
        assert_eq!(ring.0, ring_of([sample(START, 1)]).0);
    }
}
