//! Parses times in arguments: any form that Palisade prints, and words such as `yesterday`.

use std::time::Duration;

use actuators::system::now;
use clap::Args;
use log_format::time::Timestamp;
use projections::common::times::{DAY, NotATime, Span};
use projections::common::{moment, times};

use super::Failure;
use super::protection::address::seconds;

const FORMS: &str = "yesterday, 2h (ago), 2026-01-02 or \"2026-01-02 03:04:05 UTC\"";

/// The time that a command is about.
#[derive(Args)]
pub struct Period {
    /// Start of the period: today, yesterday, 2h or 7d ago, 2026-01-02, or a time as Palisade
    /// prints it. A day or a time without a zone is in UTC; write "2026-01-02 +01:00" for a local
    /// day
    #[arg(long, value_name = "TIME", value_parser = parse_first_instant)]
    pub since: Option<Timestamp>,
    /// End of the period, in the same forms. A date includes that whole day, but `today` means the
    /// start of today
    #[arg(long, value_name = "TIME", value_parser = parse_last_instant)]
    pub until: Option<Timestamp>,
}

impl Period {
    /// Refuses a period that ends before it begins.
    pub fn check(&self) -> Result<(), Failure> {
        match self.since.zip(self.until) {
            Some((since, until)) if until < since => Err(Failure::Usage(format!(
                "--until ({}) is before --since ({}); swap them",
                moment(until),
                moment(since)
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Describes the period in words, so that the reader sees how the arguments were understood.
    pub fn describe(&self) -> Option<String> {
        match [self.since, self.until].map(|time| time.map(moment)) {
            [Some(since), Some(until)] => Some(format!("from {since} to {until}")),
            [Some(since), None] => Some(format!("since {since}")),
            [None, Some(until)] => Some(format!("up to {until}")),
            [None, None] => None,
        }
    }
}

/// Parses a time, and returns its first instant, such as the start of a day.
pub fn parse_first_instant(text: &str) -> Result<Timestamp, String> {
    Ok(parse_span(text, now())?.first)
}

/// Parses a time, and returns its last instant, such as the end of a day.
pub fn parse_last_instant(text: &str) -> Result<Timestamp, String> {
    end_at(text, now())
}

fn end_at(text: &str, now: Timestamp) -> Result<Timestamp, String> {
    let Span { first, last } = parse_span(text, now)?;
    // "Until today" leaves today out. A day or a second that is not over ends now.
    Ok(match text.trim().eq_ignore_ascii_case("today") {
        true => first.before(Duration::from_nanos(1)),
        false => last.min(now).max(first),
    })
}

fn parse_span(text: &str, now: Timestamp) -> Result<Span, String> {
    let days = now.since(Timestamp::ZERO).as_secs() / DAY.as_secs();
    let midnight = Timestamp::from_seconds(days * DAY.as_secs());
    let text = text.trim();
    match text.to_ascii_lowercase().as_str() {
        "now" => return Ok(Span::of(now, Duration::ZERO)),
        "today" => return Ok(Span::of(midnight, DAY)),
        "yesterday" => return Ok(Span::of(midnight.before(DAY), DAY)),
        _ => {}
    }
    match (
        times::parse(text),
        seconds(text.strip_suffix("ago").unwrap_or(text)),
    ) {
        (Ok(span), _) => Ok(span),
        (Err(_), Ok(ago)) => Ok(Span::of(
            now.before(Duration::from_secs(ago)),
            Duration::ZERO,
        )),
        (Err(NotATime::Form), Err(_)) => Err(format!("not a time such as {FORMS}")),
        (Err(zone @ NotATime::Zone(_)), Err(_)) => Err(zone.to_string()),
    }
}

/// Formats a time for the API with all its digits; the usual format stops at microseconds.
pub fn format_with_nanoseconds(time: Timestamp) -> String {
    time.to_string()
        .replace('Z', &format!("{:03}Z", time.nanos() % 1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_lengths_count_back_from_now() {
        let now = Timestamp::parse("2026-03-01T10:20:30Z").unwrap();
        for (text, first, last) in [
            ("Yesterday", "02-28T00:00:00", "02-28T23:59:59.999999999"),
            ("today", "03-01T00:00:00", "02-28T23:59:59.999999999"),
            ("2026-02-27", "02-27T00:00:00", "02-27T23:59:59.999999999"),
            ("2026-03-01", "03-01T00:00:00", "03-01T10:20:30"),
            (
                "2026-03-01 10:20:29 UTC",
                "03-01T10:20:29",
                "03-01T10:20:29.999999999",
            ),
            ("now", "03-01T10:20:30", "03-01T10:20:30"),
            ("2h", "03-01T08:20:30", "03-01T08:20:30"),
            ("2 days ago", "02-27T10:20:30", "02-27T10:20:30"),
        ] {
            let expected =
                [first, last].map(|time| Timestamp::parse(&format!("2026-{time}Z")).unwrap());
            assert_eq!(
                [
                    parse_span(text, now).unwrap().first,
                    end_at(text, now).unwrap()
                ],
                expected,
                "{text}"
            );
            assert_eq!(
                Timestamp::parse(&format_with_nanoseconds(expected[1])),
                Some(expected[1])
            );
        }
        for input in ["", "3", "ago", "01/02/2026", "tomorrow"] {
            assert!(
                parse_span(input, now)
                    .unwrap_err()
                    .contains("such as yesterday"),
                "{input}"
            );
        }
    }
}
