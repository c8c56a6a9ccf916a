//! `fail2ban-client status JAIL` and `get JAIL banip --with-time`. `banned` is read as JSON.

use super::End;
use super::range::address;
use super::sink::{Facts, Sink};
use super::verdict::Verdict;
use super::words::{content_lines, split_words};

const LIST: &str = "Banned IP list:";

pub(super) fn is_line(line: &str) -> bool {
    line.contains(LIST) || parse_ban_with_time(line).is_some()
}

pub(super) fn is_log_line(line: &str) -> bool {
    line.split_whitespace()
        .any(|word| word.starts_with("fail2ban.actions") || word.starts_with("fail2ban.filter"))
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    let mut set = None;
    for line in content_lines(text) {
        let facts = Facts {
            verdict: Some(Verdict::Deny),
            set,
            ..Facts::default()
        };
        if let Some((_, jail)) = line
            .split_once("for the jail:")
            .or_else(|| line.split_once("- Jail:"))
        {
            set = Some(jail.trim());
        } else if let Some((word, end)) = parse_ban_with_time(line) {
            sink.add_word(
                line,
                word,
                Facts {
                    end: End::parse(end, None),
                    ..facts
                },
            );
        } else if let Some((_, list)) = line.split_once(LIST) {
            for word in list.split_whitespace() {
                sink.add_word(word, word, facts.clone());
            }
        } else if line.starts_with(|first: char| first.is_ascii_hexdigit()) {
            // A terminal has wrapped the list.
            for word in split_words(line, "") {
                sink.add_word(word, word, facts.clone());
            }
        }
    }
}

/// The address and the end in `192.0.2.7  2027-03-04 05:06:07 + 600 = 2027-03-04 05:16:07`.
pub(super) fn parse_ban_with_time(line: &str) -> Option<(&str, &str)> {
    let (front, end) = line
        .split_once(" = ")
        .filter(|(front, _)| front.contains(" + ") && !front.contains('#'))?;
    let word = front.split_whitespace().next()?;
    address(word.split('/').next()?).map(|_| (word, end))
}
