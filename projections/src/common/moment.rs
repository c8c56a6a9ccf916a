//! Formats a time for use in a sentence.

use log_format::time::Timestamp;

/// A time to the second, which is precise enough for an explanation.
pub fn moment(at: Timestamp) -> String {
    let text = at.to_string();
    let (date, time) = text.split_once('T').unwrap_or((&text, ""));
    let time = time.split(['.', 'Z']).next().unwrap_or_default();
    format!("{date} {time} UTC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_shown_to_the_second() {
        let at = Timestamp::parse("2026-01-02T03:04:05.678901Z").unwrap();
        assert_eq!(moment(at), "2026-01-02 03:04:05 UTC");
    }
}
