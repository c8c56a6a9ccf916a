//! Records in the Common Event Format, version 0.

use std::net::IpAddr;

use log_format::ids::LogIndex;
use projections::audit::{Outcome, Record};

use super::json::{changes_text, target_names};

/// The maximum length of the field `msg`, in characters.
const MAX_MESSAGE: usize = 1_023;
/// The maximum length of the fields `cs1` to `cs6`, in characters.
const MAX_STRING: usize = 4_000;

/// Formats a record. The header contains no outside text, so it needs no escaping.
pub(super) fn format_event(record: &Record, sealed: LogIndex) -> String {
    let Record {
        seq,
        at,
        action,
        actor,
        request,
        result,
        ..
    } = record;
    let severity = match result {
        Outcome::Success => 3,
        Outcome::Error => 5,
        Outcome::Denied => 6,
    };
    let version = env!("CARGO_PKG_VERSION");
    let millis = at.nanos() / 1_000_000;
    let mut line = format!(
        "CEF:0|Palisade|Palisade|{version}|{action}|{action}|{severity}|externalId={seq} rt={millis}"
    );
    let (source_key, source_label) = match record.source.as_deref().map(str::parse) {
        Some(Ok(IpAddr::V4(_))) => ("src", None),
        Some(Ok(IpAddr::V6(_))) => ("c6a2", Some("source")),
        Some(Err(_)) | None => ("shost", None),
    };
    for (key, label, value) in [
        // Each row is a CEF key, the label that a custom key needs, and the value.
        ("act", None, Some(*action)),
        ("outcome", None, Some(result.name())),
        ("reason", None, record.error_code.as_deref()),
        ("dvchost", None, Some(&record.host_name)),
        (
            "suser",
            None,
            Some(actor.email.as_ref().unwrap_or(&actor.name)),
        ),
        ("suid", None, actor.user_id.as_deref()),
        (source_key, source_label, record.source.as_deref()),
        (
            "requestMethod",
            None,
            request.as_ref().map(|request| request.method.as_str()),
        ),
        (
            "request",
            None,
            request.as_ref().map(|request| request.path.as_str()),
        ),
        (
            "requestClientApplication",
            None,
            request.as_ref().map(|request| request.user_agent.as_str()),
        ),
        (
            "cn1",
            Some("sealed"),
            Some(if *seq <= sealed { "1" } else { "0" }),
        ),
        (
            "cn2",
            Some("httpStatus"),
            record
                .http_status
                .map(|status| status.to_string())
                .as_deref(),
        ),
        ("cs1", Some("actorKind"), Some(actor.kind.name())),
        ("cs2", Some("actorName"), Some(&actor.name)),
        ("cs3", Some("tokenName"), actor.token_name.as_deref()),
        ("cs4", Some("partitions"), Some(&record.customers.join(" "))),
        ("cs5", Some("targets"), Some(&target_names(record))),
        ("cs6", Some("changes"), Some(&changes_text(record))),
        (
            "msg",
            None,
            Some(
                &record
                    .sentence
                    .chars()
                    .take(MAX_MESSAGE)
                    .collect::<String>(),
            ),
        ),
    ] {
        let Some(value) = value.filter(|value| !value.is_empty()) else {
            continue;
        };
        line.extend(label.map(|label| format!(" {key}Label={label}")));
        line.extend([
            " ",
            key,
            "=",
            &escaped(&String::from_iter(value.chars().take(MAX_STRING))),
        ]);
    }
    line
}

fn escaped(value: &str) -> String {
    value
        .replace('\\', "\\\\")
        .replace('=', "\\=")
        .replace('\n', "\\n")
        .replace('\r', "\\r")
}
