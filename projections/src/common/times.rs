//! Reads times in every form that Palisade prints: in the API, in explanations and in mails.
//!
//! | written | covers |
//! |---|---|
//! | `2026-01-02T03:04:05Z`, also with an offset | that instant |
//! | `2026-01-02T03:04:05.678901Z` | that microsecond |
//! | `2026-01-02 03:04:05 UTC`, `Fri, 2 Jan 2026 04:04:05 CET` | that second |
//! | `2026-01-02 03:04` | that minute |
//! | `2026-01-02`, `Friday, 2 January 2026` | that day |
//!
//! A time without a zone is in UTC.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, Offset, TimeDelta, TimeZone};
use chrono_tz::TZ_VARIANTS;
use log_format::time::Timestamp;
use thiserror::Error;

/// The length of a day in UTC.
pub const DAY: Duration = Duration::from_secs(86_400);
const DATE_FORMATS: [&str; 3] = ["%Y-%m-%d", "%A, %d %B %Y", "%d %B %Y"];
/// The maximum number of bytes that are examined: twice the longest form.
const MAX_TIME_LENGTH: usize = 100;

/// The inclusive range of instants that a written time covers. Printed times are truncated, so an
/// event "at 03:04:05" happened up to a second later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub first: Timestamp,
    pub last: Timestamp,
}

impl Span {
    /// The span of this length. A length of zero gives the single instant.
    pub fn of(first: Timestamp, length: Duration) -> Self {
        Self {
            first,
            last: first.after(length.saturating_sub(Duration::from_nanos(1))),
        }
    }
}

/// Why a text is not a valid time.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotATime {
    /// The text has none of the known forms.
    #[error("not a time such as 2026-01-02, \"2026-01-02 03:04:05 UTC\" or 2026-01-02T03:04:05Z")]
    Form,
    /// The zone's name has no offset at that time, or several, as IST does.
    #[error(
        "'{0}' does not name one time zone on that day; write UTC, or an offset such as +02:00"
    )]
    Zone(String),
}

/// Parses a time in any of the supported forms.
pub fn parse(text: &str) -> Result<Span, NotATime> {
    let text = Some(text.trim())
        .filter(|text| text.len() <= MAX_TIME_LENGTH)
        .ok_or(NotATime::Form)?;
    let dated = DATE_FORMATS
        .iter()
        .find_map(|form| NaiveDate::parse_and_remainder(text, form).ok());
    let (date, rest) = dated.ok_or(NotATime::Form)?;
    let rest = rest.trim_start_matches(['T', 't', ' ']);
    let clock_length = rest
        .find(|c: char| !c.is_ascii_digit() && c != ':' && c != '.')
        .unwrap_or(rest.len());
    let (clock, zone) = rest.split_at(clock_length);
    let (time, length) = parse_time_of_day(clock).ok_or(NotATime::Form)?;
    let local = date.and_time(time);
    let utc = local.checked_sub_signed(TimeDelta::seconds(
        zone_offset_seconds(zone.trim(), local)?.into(),
    ));
    let nanos = utc.and_then(|utc| u64::try_from(utc.and_utc().timestamp_nanos_opt()?).ok());
    // Programs write whole seconds in RFC 3339, and mean the instant.
    let is_exact = length == Duration::from_secs(1) && Timestamp::parse(text).is_some();
    let length = if is_exact { Duration::ZERO } else { length };
    Ok(Span::of(
        Timestamp::from_nanos(nanos.ok_or(NotATime::Form)?),
        length,
    ))
}

/// Parses a time of day. Also returns its precision, the duration of one unit of its last digit.
fn parse_time_of_day(clock: &str) -> Option<(NaiveTime, Duration)> {
    if clock.is_empty() {
        return Some((NaiveTime::MIN, DAY));
    }
    if let Ok(time) = NaiveTime::parse_from_str(clock, "%H:%M") {
        return Some((time, Duration::from_secs(60)));
    }
    let decimals = u32::try_from(
        clock
            .split_once('.')
            .map_or(0, |(_, decimals)| decimals.len()),
    )
    .ok()?;
    let length = Duration::from_nanos(10_u64.pow(9_u32.saturating_sub(decimals)));
    Some((
        NaiveTime::parse_from_str(clock, "%H:%M:%S%.f").ok()?,
        length,
    ))
}

/// Seconds by which a zone is ahead of UTC at a local time.
fn zone_offset_seconds(zone: &str, local: NaiveDateTime) -> Result<i32, NotATime> {
    let name = zone.to_ascii_uppercase();
    match name.as_bytes() {
        b"" | b"Z" | b"UTC" | b"GMT" => Ok(0),
        [b'+', digits @ ..] => parse_offset(digits),
        [b'-', digits @ ..] => parse_offset(digits).map(|seconds| -seconds),
        letters if letters.iter().all(u8::is_ascii_alphabetic) => {
            // When clocks go back an hour occurs twice, under two names.
            let readings = TZ_VARIANTS
                .iter()
                .map(|zone| zone.offset_from_local_datetime(&local));
            let offsets = readings
                .flat_map(|reading| [reading.earliest(), reading.latest()])
                .flatten();
            let named = offsets.filter(|offset| offset.to_string().eq_ignore_ascii_case(&name));
            let seconds: BTreeSet<i32> =
                named.map(|offset| offset.fix().local_minus_utc()).collect();
            match seconds.first() {
                Some(offset) if seconds.len() == 1 => Ok(*offset),
                Some(_) | None => Err(NotATime::Zone(zone.to_owned())),
            }
        }
        _ => Err(NotATime::Form),
    }
}

/// Parses an offset of the form `02`, `0200` or `02:00`.
fn parse_offset(digits: &[u8]) -> Result<i32, NotATime> {
    // 48 is the ASCII code of `0`.
    let two_digits = |tens: u8, ones: u8, max: i32| {
        let number = (i32::from(tens) - 48) * 10 + i32::from(ones) - 48;
        (tens.is_ascii_digit() && ones.is_ascii_digit() && number <= max)
            .then_some(number)
            .ok_or(NotATime::Form)
    };
    match *digits {
        [a, b] => Ok(two_digits(a, b, 23)? * 3_600),
        [a, b, c, d] | [a, b, b':', c, d] => {
            Ok(two_digits(a, b, 23)? * 3_600 + two_digits(c, d, 59)? * 60)
        }
        _ => Err(NotATime::Form),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::calendar::Calendar;
    use crate::common::moment::moment;

    #[test]
    fn every_printed_time_covers_its_instant() {
        // The second one is in the hour that occurs twice in Europe.
        for at in ["2026-01-02T03:04:05.678901234Z", "2026-10-25T01:30:00.5Z"] {
            let at = Timestamp::parse(at).unwrap();
            let mut printed = vec![at.to_string(), moment(at)];
            for zone in [
                "UTC",
                "Europe/Sarajevo",
                "Asia/Kathmandu",
                "America/Sao_Paulo",
                "Asia/Tokyo",
            ] {
                printed.push(Calendar::named(zone).unwrap().describe(at));
            }
            for text in printed {
                let Span { first, last } =
                    parse(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
                assert!(
                    first <= at && at <= last && last.since(first).as_secs() == 0,
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn a_time_covers_its_last_digit() {
        for (text, first, seconds) in [
            ("2026-03-29", "2026-03-29T00:00:00Z", 86_400),
            ("Sunday, 29 March 2026", "2026-03-29T00:00:00Z", 86_400),
            (" 2026-03-29 14:30 ", "2026-03-29T14:30:00Z", 60),
            ("2026-03-29T14:30:07", "2026-03-29T14:30:07Z", 1),
            ("2026-03-29 14:30:07 +0200", "2026-03-29T12:30:07Z", 1),
            ("2026-03-29T14:30:07-03:30", "2026-03-29T18:00:07Z", 0),
        ] {
            let expected = Span::of(
                Timestamp::parse(first).unwrap(),
                Duration::from_secs(seconds),
            );
            assert_eq!(parse(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn what_could_mean_two_times_is_refused() {
        for text in [
            "",
            "01/02/2026",
            "01-02-26",
            "26-01-02",
            "2026-02-30",
            "2026-01-02 25:00",
            "2026-01-02 3",
            "9999-01-01",
        ] {
            assert_eq!(parse(text), Err(NotATime::Form), "{text}");
        }
        for zone in ["IST", "pm"] {
            assert_eq!(
                parse(&format!("2026-07-02 03:04 {zone}")),
                Err(NotATime::Zone(zone.to_owned()))
            );
        }
    }
}
