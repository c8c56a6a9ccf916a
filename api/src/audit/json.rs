//! The schema `AuditRecord` of the API.

use log_format::ids::LogIndex;
use projections::audit::{Change, Record, Who};
use serde_json::{Value, json};

/// A record of a log that is sealed up to `sealed`.
pub fn json(record: &Record, sealed: LogIndex) -> Value {
    let Who { kind, user_id, name, email, token_id, token_name } = &record.actor;
    let request = record.request.as_ref();
    json!({
        "seq": record.seq.get(),
        "at": record.at.to_string(),
        "host": { "id": record.host.to_string(), "name": record.host_name },
        "action": record.action,
        "sentence": record.sentence,
        "actor": {
            "kind": kind.name(),
            "user_id": user_id,
            "name": name,
            "email": email,
            "token_id": token_id,
            "token_name": token_name,
        },
        "source": record.source,
        "request_id": request.map(|request| &request.id),
        "method": request.map(|request| &request.method),
        "path": request.map(|request| &request.path),
        "user_agent": request.map(|request| &request.user_agent),
        "partitions": record.partitions,
        "targets": targets(record),
        "changes": changes(record),
        "result": record.result.name(),
        "http_status": record.http_status,
        "error_code": record.error_code,
        "sealed": record.seq <= sealed,
    })
}

pub(super) fn targets(record: &Record) -> Value {
    record.targets.iter().map(|target| json!({ "type": target.kind, "name": target.name })).collect()
}

pub(super) fn changes(record: &Record) -> Value {
    let change = |Change { of, field, before, after }: &Change| {
        let field = of.as_ref().map_or_else(|| field.clone(), |of| format!("{field} of {of}"));
        json!({ "field": field, "before": before, "after": after })
    };
    record.changes.iter().map(change).collect()
}

/// The targets' names, for formats without lists.
pub(super) fn target_names(record: &Record) -> String {
    record.targets.iter().map(|target| target.name.as_str()).collect::<Vec<_>>().join(" ")
}
