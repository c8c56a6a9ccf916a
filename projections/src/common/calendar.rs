//! Dates and times in a configured time zone. A day has 23 or 25 hours when clocks change.

use std::fmt;
use std::time::Duration;

use chrono::{
    DateTime, Datelike, NaiveDate, NaiveTime, SecondsFormat, TimeDelta, TimeZone, Timelike,
};
use chrono_tz::{TZ_VARIANTS, Tz};
use log_format::event::Notifications;
use log_format::time::Timestamp;

const SECONDS_A_DAY: u64 = 86_400;
/// A quarter of an hour. Every zone's offset is a multiple of it.
const QUARTER_HOUR: Duration = Duration::from_secs(900);

/// A date, as days since 1970-01-01.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day(pub u32);

impl Day {
    /// Parses a date such as `2026-03-29`.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() != "YYYY-MM-DD".len() {
            return None;
        }
        let date = NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?;
        u16::try_from(date.to_epoch_days())
            .ok()
            .map(|days| Self(days.into()))
    }

    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The date this many days earlier.
    #[must_use]
    pub const fn before(self, days: u32) -> Self {
        Self(self.0.saturating_sub(days))
    }

    /// The date in words, such as `Sunday, 29 March 2026`.
    pub fn describe(self) -> String {
        self.date().format("%A, %-d %B %Y").to_string()
    }

    /// The number of the date's week, counted since 1970. Weeks begin on Monday.
    pub const fn week(self) -> u32 {
        self.0.saturating_add(3) / 7
    }

    /// The number of the date's month, counted since year 0.
    pub fn month(self) -> u32 {
        self.date().year().unsigned_abs() * 12 + self.date().month0()
    }

    fn date(self) -> NaiveDate {
        i32::try_from(self.0)
            .ok()
            .and_then(NaiveDate::from_epoch_days)
            .unwrap_or_default()
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.date().fmt(f)
    }
}

/// A time zone.
#[derive(Debug, Clone, Copy)]
pub struct Calendar(Tz);

impl Calendar {
    pub const UTC: Self = Self(Tz::UTC);

    /// Finds a time zone by its IANA name, ignoring case.
    pub fn named(name: &str) -> Option<Self> {
        let in_other_case = || {
            TZ_VARIANTS
                .into_iter()
                .find(|zone| zone.name().eq_ignore_ascii_case(name))
        };
        name.parse().ok().or_else(in_other_case).map(Self)
    }

    /// The time zone of the notification settings; UTC if this version does not know that zone.
    pub fn of(notifications: &Notifications) -> Self {
        Self::named(&notifications.time_zone).unwrap_or(Self::UTC)
    }

    /// The time zone's IANA name.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// The date at a moment.
    pub fn day_of(self, at: Timestamp) -> Day {
        Day(u32::try_from(self.local(at).date_naive().to_epoch_days()).unwrap_or_default())
    }

    /// The first moment of a day. It is found by searching, since some zones skip or repeat
    /// midnight.
    pub fn start_of(self, day: Day) -> Timestamp {
        // 96 quarters of an hour make a day.
        let day_before = Timestamp::from_seconds(u64::from(day.before(1).0) * SECONDS_A_DAY);
        let mut moments = (0..2 * 96).map(|quarters| day_before.after(QUARTER_HOUR * quarters));
        moments
            .find(|at| day <= self.day_of(*at))
            .unwrap_or(day_before)
    }

    /// The first moment at which local time shows this minute of the day. If a clock change skips
    /// the minute, it is the end of that gap. No zone has skipped more than a day.
    pub fn time_at_minute(self, day: Day, minute: u16) -> Timestamp {
        let midnight = day.date().and_time(NaiveTime::MIN);
        let mut local_times =
            (0..=1_440).map(|later| midnight + TimeDelta::minutes(i64::from(minute) + later));
        let first = local_times.find_map(|local| self.0.from_local_datetime(&local).earliest());
        Timestamp::from_seconds(
            first
                .and_then(|at| u64::try_from(at.timestamp()).ok())
                .unwrap_or(0),
        )
    }

    /// The local minute of the day at a moment.
    pub fn minute_at(self, at: Timestamp) -> u16 {
        u16::try_from(self.local(at).num_seconds_from_midnight() / 60).unwrap_or_default()
    }

    /// The last day whose summary is due, if summaries go out at this minute of the next day.
    pub fn last_due_summary_day(self, minute: u16, now: Timestamp) -> Day {
        let is_time = u32::from(minute) * 60 <= self.local(now).num_seconds_from_midnight();
        self.day_of(now).before(if is_time { 1 } else { 2 })
    }

    /// The local time in words, such as `Tue, 19 Sep 2023 11:09:24 CEST`.
    pub fn describe(self, at: Timestamp) -> String {
        self.local(at)
            .format("%a, %-d %b %Y %H:%M:%S %Z")
            .to_string()
    }

    /// RFC 3339 with the zone's offset, so that it shows the local date.
    pub fn rfc3339(self, at: Timestamp) -> String {
        self.local(at).to_rfc3339_opts(SecondsFormat::Secs, true)
    }

    fn local(self, at: Timestamp) -> DateTime<Tz> {
        DateTime::from_timestamp_nanos(i64::try_from(at.nanos()).unwrap_or(i64::MAX))
            .with_timezone(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_on_which_clocks_change_have_their_real_length() {
        for (zone, day, start, minutes) in [
            (
                "europe/sarajevo",
                "2026-03-29",
                "2026-03-29T00:00:00+01:00",
                23 * 60,
            ),
            (
                "Europe/Sarajevo",
                "2026-10-25",
                "2026-10-25T00:00:00+02:00",
                25 * 60,
            ),
            (
                "America/Santiago",
                "2026-09-06",
                "2026-09-06T01:00:00-03:00",
                23 * 60,
            ),
            (
                "Australia/Lord_Howe",
                "2026-10-04",
                "2026-10-04T00:00:00+10:30",
                23 * 60 + 30,
            ),
            (
                "Pacific/Kiritimati",
                "2026-01-01",
                "2026-01-01T00:00:00+14:00",
                24 * 60,
            ),
        ] {
            let calendar = Calendar::named(zone).unwrap();
            let day = Day::parse(day).unwrap();
            assert_eq!(calendar.rfc3339(calendar.start_of(day)), start);
            let length = calendar.start_of(day.next()).since(calendar.start_of(day));
            assert_eq!(length.as_secs(), minutes * 60, "{zone}");
        }
    }

    #[test]
    fn only_whole_dates_are_read() {
        assert_eq!(
            Day::parse("2026-03-29").unwrap().describe(),
            "Sunday, 29 March 2026"
        );
        for invalid_date in [
            "2026-02-30",
            "2026-3-9",
            "1969-12-31",
            "9999-01-01",
            "yesterday",
            "",
        ] {
            assert_eq!(Day::parse(invalid_date), None, "{invalid_date}");
        }
    }
}
