//! Records as syslog messages (RFC 5424), framed for TLS (RFC 5425, section 4.3).

use log_format::ids::LogIndex;
use projections::audit::{Outcome, Record};

use super::Format;

/// The facility "log audit".
const FACILITY: u8 = 13;
/// Bytes of a record's text. Receivers should take messages of 8,192, and rsyslog takes 8,096.
const MAX_TEXT: usize = 7_600;
/// Characters of the field HOSTNAME.
const MAX_HOSTNAME: usize = 255;
/// Characters of a sentence that every part of a long record repeats.
const MAX_SENTENCE: usize = 200;

/// The frames of a record. A long one is split into several with the same `seq`, which share its
/// targets and changes among them.
pub fn frames(record: &Record, sealed: LogIndex, format: Format, sender: &str) -> String {
    let text = format.line(record, sealed);
    if MAX_TEXT < text.len() && 1 < record.targets.len() + record.changes.len() {
        let mut first =
            Record { sentence: record.sentence.chars().take(MAX_SENTENCE).collect(), ..record.clone() };
        let targets = first.targets.split_off(first.targets.len().div_ceil(2));
        let changes = first.changes.split_off(first.changes.len() / 2);
        let second = Record { targets, changes, ..first.clone() };
        return [first, second].map(|half| frames(&half, sealed, format, sender)).concat();
    }
    let severity = match record.result {
        Outcome::Success => 5,
        Outcome::Denied | Outcome::Error => 4,
    };
    let sender: String = sender.chars().filter(char::is_ascii_graphic).take(MAX_HOSTNAME).collect();
    let sender = if sender.is_empty() { "-" } else { &sender };
    let (priority, Record { at, action, .. }) = (FACILITY * 8 + severity, record);
    let message = format!("<{priority}>1 {at} {sender} palisade - {action} - {text}");
    format!("{} {message}", message.len())
}
