//! The times at which a schedule runs, called slots. They follow local time: a slot in the hour
//! that daylight saving skips runs at the end of that hour, and one in the repeated hour runs once.

use std::time::Duration;

use log_format::event::Schedule;
use log_format::time::Timestamp;

use crate::common::{Calendar, Day};

/// The shortest cycle, in minutes, for which a schedule has a start time.
pub const MIN_CYCLE_WITH_START_TIME: u16 = 120;

const MINUTES_A_DAY: u16 = 1_440;

/// Computes the run times (slots) of a schedule.
#[derive(Debug, Clone, Copy)]
pub struct Slots {
    pub(crate) calendar: Calendar,
    pub(crate) cycle: u16,
    pub(super) start_minute: u16,
}

impl Slots {
    /// The run times of a schedule. If this version does not know its time zone, UTC is used.
    pub fn of(schedule: &Schedule) -> Self {
        let calendar = Calendar::named(&schedule.time_zone).unwrap_or(Calendar::UTC);
        Self {
            calendar,
            cycle: schedule.cycle_minutes.max(1),
            start_minute: schedule.start_minute,
        }
    }

    /// An endless iterator over the slots strictly after `time`, in order.
    pub fn after(self, time: Timestamp) -> impl Iterator<Item = Timestamp> {
        // The leader asks for the next slot often, so a binary search skips the day's earlier ones.
        let remaining_minutes_of = move |day| {
            let slots: Vec<u16> = (self.start_minute % self.cycle..MINUTES_A_DAY)
                .step_by(self.cycle.into())
                .collect();
            let passed_count =
                slots.partition_point(|minute| self.calendar.time_at_minute(day, *minute) <= time);
            slots.into_iter().skip(passed_count)
        };
        let days = (self.calendar.day_of(time).0..u32::from(u16::MAX) * 2).map(Day);
        let slots = days.flat_map(move |day| {
            remaining_minutes_of(day).map(move |minute| self.calendar.time_at_minute(day, minute))
        });
        // When daylight saving skips an hour, its slots all fall on one moment. Keep one of them.
        let mut previous = time;
        slots.filter(move |slot| {
            previous < *slot && {
                previous = *slot;
                true
            }
        })
    }

    /// The next slot at the schedule's start time, such as the next 02:30.
    pub(super) fn next_start_time_after(self, time: Timestamp) -> Option<Timestamp> {
        Self {
            cycle: MINUTES_A_DAY,
            ..self
        }
        .after(time)
        .next()
    }

    /// The time between two slots.
    pub fn cycle(self) -> Duration {
        Duration::from_secs(u64::from(self.cycle) * 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_follow_the_wall_clock_through_daylight_saving() {
        let sarajevo = "Europe/Sarajevo";
        let new_york = "America/New_York";
        for (zone, cycle, start, after, expected) in [
            (
                sarajevo,
                1_440,
                150,
                "2026-03-28T12:00",
                "03-29T01:00 03-30T00:30",
            ),
            (
                sarajevo,
                1_440,
                150,
                "2026-10-24T12:00",
                "10-25T00:30 10-26T01:30",
            ),
            (
                sarajevo,
                120,
                30,
                "2026-03-28T23:00",
                "03-28T23:30 03-29T01:00 03-29T02:30 03-29T04:30",
            ),
            (
                sarajevo,
                240,
                1_395,
                "2026-10-24T22:00",
                "10-25T02:15 10-25T06:15 10-25T10:15 10-25T14:15",
            ),
            (
                sarajevo,
                240,
                1_395,
                "2026-10-25T18:15",
                "10-25T22:15 10-26T02:15",
            ),
            (
                sarajevo,
                60,
                0,
                "2026-03-28T23:30",
                "03-29T00:00 03-29T01:00 03-29T02:00",
            ),
            (
                new_york,
                1_440,
                150,
                "2026-03-07T12:00",
                "03-08T07:00 03-09T06:30",
            ),
            (
                new_york,
                1_440,
                90,
                "2026-10-31T12:00",
                "11-01T05:30 11-02T06:30",
            ),
            (new_york, 1_440, 90, "2026-11-01T06:10", "11-02T06:30"),
        ] {
            let slots = Slots {
                calendar: Calendar::named(zone).unwrap(),
                cycle,
                start_minute: start,
            };
            let time = |text: &str| Timestamp::parse(&format!("{text}:00Z")).unwrap();
            let expected: Vec<_> = expected
                .split(' ')
                .map(|slot| time(&format!("2026-{slot}")))
                .collect();
            let found: Vec<_> = slots.after(time(after)).take(expected.len()).collect();
            assert_eq!(found, expected, "{zone} after {after}");
        }
    }
}
