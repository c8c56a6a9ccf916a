//! Records as syslog messages (RFC 5424), framed for TLS (RFC 5425, section 4.3).

use log_format::ids::LogIndex;
use projections::audit::{Outcome, Record};

use super::Format;

/// The facility "log audit".
const FACILITY: u8 = 13;
/// The maximum size of a record's text in bytes. Receivers should accept messages of 8,192 bytes,
/// and rsyslog accepts 8,096.
const MAX_TEXT: usize = 7_600;
/// The maximum size of a record's text for CEF, whose fields for targets and changes hold 4,000
/// characters.
const MAX_CEF_TEXT: usize = 4_000;
/// The maximum length of the field HOSTNAME.
const MAX_HOSTNAME: usize = 255;
/// The maximum length of the sentence that every part of a long record repeats.
const MAX_SENTENCE: usize = 200;

/// The frames of a record. A long one is split into several with the same `seq`, which share its
/// targets and changes among them.
pub fn frames(record: &Record, sealed: LogIndex, format: Format, sender: &str) -> String {
    let text = with_bom_or_as_ascii(super::format_record(format, record, sealed), format);
    let max_len = if format == Format::Cef {
        MAX_CEF_TEXT
    } else {
        MAX_TEXT
    };
    if max_len < text.len() && record.targets.len() + record.changes.len() > 1 {
        let mut first = Record {
            sentence: record.sentence.chars().take(MAX_SENTENCE).collect(),
            ..record.clone()
        };
        let targets = first.targets.split_off(first.targets.len().div_ceil(2));
        let changes = first.changes.split_off(first.changes.len() / 2);
        let second = Record {
            targets,
            changes,
            ..first.clone()
        };
        return [first, second]
            .map(|half| frames(&half, sealed, format, sender))
            .concat();
    }
    // Severity 5 is "notice", and 4 is "warning".
    let severity = match record.result {
        Outcome::Success => 5,
        Outcome::Denied | Outcome::Error => 4,
    };
    let sender: String = sender
        .chars()
        .filter(char::is_ascii_graphic)
        .take(MAX_HOSTNAME)
        .collect();
    let sender = if sender.is_empty() { "-" } else { &sender };
    let priority = FACILITY * 8 + severity;
    let Record { at, action, .. } = record;
    let message = format!("<{priority}>1 {at} {sender} palisade - {action} - {text}");
    format!("{} {message}", message.len())
}

/// Adds the byte-order mark that UTF-8 text needs (RFC 5424, 6.4). JSON must not have one, so it is
/// escaped to ASCII instead.
fn with_bom_or_as_ascii(text: String, format: Format) -> String {
    if text.is_ascii() {
        return text;
    }
    if format == Format::Cef {
        return format!("\u{feff}{text}");
    }
    let escaped = |unit| {
        char::from_u32(u32::from(unit))
            .filter(char::is_ascii)
            .map_or_else(|| format!("\\u{unit:04x}"), String::from)
    };
    text.encode_utf16().map(escaped).collect()
}
