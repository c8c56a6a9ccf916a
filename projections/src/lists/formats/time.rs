//! The end of an entry, as spreadsheets and firewalls write it.

use std::time::Duration;

use chrono::{NaiveDate, NaiveTime};
use log_format::time::Timestamp;

use super::verdict::is_among;
use super::words::quoted;

/// The maximum number of bytes of a time.
const MAX_TIME_BYTES: usize = 64;
const NEVER: &str = "never none null permanent forever indefinite unlimited - 0 -1 0s nie dauerhaft unbefristet immer";
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar mär", "apr", "may mai", "jun", "jul", "aug", "sep", "oct okt", "nov",
    "dec dez",
];
const UNITS: [(&str, f64); 7] = [
    ("w week weeks wochen", 604_800.0),
    ("d day days tag tage", 86_400.0),
    ("h hour hours stunden", 3_600.0),
    ("m min minute minutes minuten", 60.0),
    ("s sec second seconds sekunden", 1.0),
    ("ms", 1e-3),
    ("us µs ns", 0.0),
];

/// When an entry ends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum End {
    /// The file does not say.
    #[default]
    Unsaid,
    Never,
    At(Timestamp),
    /// At this time, which had no zone and is read as UTC.
    Local(Timestamp),
    /// After this duration, counted from now.
    After(Duration),
    /// The text is not a valid time, for this reason.
    Unreadable(String),
}

/// Which number of `03/04/2027` is the day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    DayFirst,
    MonthFirst,
}

impl End {
    /// Parses a point in time, or a duration with units.
    pub(super) fn parse(text: &str, order: Option<Order>) -> Self {
        let text = text.trim();
        if text.is_empty() || is_among(text, NEVER) || text.starts_with("9999-") {
            return Self::Never;
        }
        let read = |order| {
            Some(text)
                .filter(|text| text.len() <= MAX_TIME_BYTES)
                .and_then(|text| parse_moment(text, order))
        };
        let unreadable = |problem: &str| Self::Unreadable(format!("'{}' {problem}", quoted(text)));
        match (read(Order::DayFirst), read(Order::MonthFirst), order) {
            (Some(one), Some(other), None) if one != other => {
                unreadable("may have the day or the month first; write dates as 2027-03-04")
            }
            (Some(_), Some(end), Some(Order::MonthFirst))
            | (Some(end), ..)
            | (None, Some(end), _) => end,
            (None, None, _) => parse_duration(text).map_or_else(
                || unreadable("is not an end; write it as 2027-03-04, 2027-03-04T05:06:07Z or 7d"),
                Self::After,
            ),
        }
    }

    /// Parses as [`Self::parse`] does, but reads a bare number as seconds, as after `timeout`.
    pub(super) fn parse_timeout(text: &str, order: Option<Order>) -> Self {
        let seconds = text.trim().parse().ok().filter(|seconds| *seconds > 0);
        seconds.map_or_else(
            || Self::parse(text, order),
            |seconds| Self::After(Duration::from_secs(seconds)),
        )
    }
}

/// Whether a cell is a date or a duration.
pub(super) fn is_time(text: &str) -> bool {
    !matches!(
        End::parse(text, Some(Order::DayFirst)),
        End::Never | End::Unreadable(_)
    )
}

/// The order of day and month, if an unambiguous date such as `12/31/2026` shows it.
pub(super) fn order_of<'a>(cells: impl Iterator<Item = &'a str>) -> Option<Order> {
    let mut proven = cells
        .filter(|cell| cell.len() <= MAX_TIME_BYTES)
        .filter_map(|cell| {
            match (
                parse_moment(cell, Order::DayFirst),
                parse_moment(cell, Order::MonthFirst),
            ) {
                (Some(_), None) => Some(Order::DayFirst),
                (None, Some(_)) => Some(Order::MonthFirst),
                (Some(_), Some(_)) | (None, None) => None,
            }
        });
    proven
        .next()
        .filter(|first| proven.all(|other| other == *first))
}

fn parse_moment(text: &str, order: Order) -> Option<End> {
    if let Some(at) = Timestamp::parse(text).or_else(|| parse_epoch_time(text)) {
        return Some(End::At(at));
    }
    let hour = text
        .split_once(':')
        .map(|(front, _)| front.trim_end_matches(|c: char| c.is_ascii_digit()));
    let (day, clock) = text.split_at_checked(hour.map_or(text.len(), str::len))?;
    let day = parse_date(day.strip_suffix('T').unwrap_or(day), order)?;
    let (time, east) = if clock.is_empty() {
        parse_clock_time("23:59:59")
    } else {
        parse_clock_time(clock)
    }?;
    let seconds = day.and_time(time).and_utc().timestamp() - east.unwrap_or_default();
    let at = Timestamp::from_seconds(u64::try_from(seconds).ok()?);
    Some(if east.is_some() {
        End::At(at)
    } else {
        End::Local(at)
    })
}

/// Seconds or milliseconds since 1970, also as PowerShell's `/Date(…)/`.
fn parse_epoch_time(text: &str) -> Option<Timestamp> {
    let digits = text.trim_start_matches("/Date(").trim_end_matches(")/");
    match (digits.len(), digits.parse::<u64>().ok()?) {
        (10, seconds) => Some(Timestamp::from_seconds(seconds)),
        (13, milliseconds) => Some(Timestamp::from_seconds(milliseconds / 1_000)),
        _ => None,
    }
}

fn parse_date(text: &str, order: Order) -> Option<NaiveDate> {
    let parts = text
        .split(|character: char| !character.is_alphanumeric())
        .filter(|part| !part.is_empty());
    let parts: Vec<&str> = parts.collect();
    let (one, two, three) = match parts.as_slice() {
        [one, two, three] => (*one, *two, *three),
        [weekday, one, two, three] if weekday.chars().all(char::is_alphabetic) => {
            (*one, *two, *three)
        }
        _ => return None,
    };
    let month_by_name = |part: &str| {
        let start: String = part.to_lowercase().chars().take(3).collect();
        (1..)
            .zip(MONTHS)
            .find(|(_, names)| is_among(&start, names))
            .map(|(month, _)| month)
    };
    let (year, month, day) = if one.len() == 4 && month_by_name(one).is_none() {
        (one, two, three)
    } else if month_by_name(one).is_some() {
        (three, one, two)
    } else if month_by_name(two).is_some() || text.contains('.') || order == Order::DayFirst {
        (three, two, one)
    } else {
        (three, one, two)
    };
    let year = match (year.len(), year.parse::<i32>().ok()?) {
        (2, year) => 2000 + year,
        (4, year) => year,
        _ => return None,
    };
    NaiveDate::from_ymd_opt(
        year,
        month_by_name(month).or_else(|| month.parse().ok())?,
        day.parse().ok()?,
    )
}

/// A time of day, and its zone's seconds east of UTC if it has one.
fn parse_clock_time(text: &str) -> Option<(NaiveTime, Option<i64>)> {
    let rest = text.trim_start_matches(|character: char| {
        character.is_ascii_digit() || ":.".contains(character)
    });
    let mut numbers = text
        .strip_suffix(rest)?
        .split([':', '.'])
        .map(|number| number.parse::<u32>().ok());
    let hour = numbers.next()??;
    let minute = numbers.next()??;
    let second = numbers.next().unwrap_or(Some(0))?;
    let rest = rest.trim().to_ascii_uppercase();
    let (hour, zone) = match (rest.strip_prefix("AM"), rest.strip_prefix("PM")) {
        (Some(zone), _) => (hour % 12, zone),
        (_, Some(zone)) => (hour % 12 + 12, zone),
        (None, None) => (hour, rest.as_str()),
    };
    let east = match zone.split_whitespace().next() {
        None => None,
        Some("Z" | "UTC" | "GMT") => Some(0),
        Some(offset) => {
            let digits = offset.strip_prefix(['+', '-'])?.replace(':', "");
            let number =
                i64::from(digits.parse::<u16>().ok()?) * if digits.len() <= 2 { 100 } else { 1 };
            Some(
                (number / 100 * 3_600 + number % 100 * 60)
                    * if offset.starts_with('-') { -1 } else { 1 },
            )
        }
    };
    Some((NaiveTime::from_hms_opt(hour, minute, second)?, east))
}

/// Parses `7 days`, `3h59m50.9s` or `1w2d03:04:05`. CrowdSec writes an expired duration as a
/// negative one.
fn parse_duration(text: &str) -> Option<Duration> {
    let is_number = |character: char| character.is_ascii_digit() || ":.".contains(character);
    if text.len() > MAX_TIME_BYTES {
        return None;
    }
    let mut rest = text.trim_start_matches('-');
    let mut seconds = 0.0;
    while !rest.is_empty() {
        let (number, remainder) =
            rest.split_at_checked(rest.find(|next| !is_number(next)).unwrap_or(rest.len()))?;
        let (unit, remainder) =
            remainder.split_at_checked(remainder.find(is_number).unwrap_or(remainder.len()))?;
        seconds += if unit.is_empty() && number.split(':').count() == 3 {
            number.split(':').try_fold(0.0, |sum, part| {
                Some(sum * 60.0 + part.parse::<f64>().ok()?)
            })?
        } else {
            number.parse::<f64>().ok()?
                * UNITS
                    .iter()
                    .find(|(names, _)| is_among(unit.trim(), names))?
                    .1
        };
        rest = remainder;
    }
    Duration::try_from_secs_f64(if text.starts_with('-') {
        0.0
    } else {
        seconds.ceil()
    })
    .ok()
}
