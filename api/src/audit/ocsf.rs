//! Records as events of the Open Cybersecurity Schema Framework, version 1.6.

use std::net::IpAddr;

use log_format::ids::LogIndex;
use projections::audit::{Outcome, Record};
use serde_json::{Value, json};

use super::json::{changes, targets};

const ACCOUNT_CHANGE: u32 = 3001;
const AUTHENTICATION: u32 = 3002;
const API_ACTIVITY: u32 = 6003;
/// OCSF's id for an activity that has no number of its own, in every class.
const OTHER: u32 = 99;

pub(super) fn event(record: &Record, sealed: LogIndex) -> Value {
    let Record {
        actor,
        request,
        result,
        ..
    } = record;
    let (class, activity) = class_and_activity(record);
    // A pseudonym is no e-mail address.
    let email = actor.email.as_ref().filter(|email| email.contains('@'));
    let name = actor.email.as_ref().unwrap_or(&actor.name);
    let author =
        json!({ "uid": actor.user_id, "name": name, "full_name": actor.name, "email_addr": email });
    let user = match class {
        ACCOUNT_CHANGE => json!({ "name": record.targets.first().map(|target| &target.name) }),
        AUTHENTICATION => author.clone(),
        _ => Value::Null,
    };
    let host = json!({ "uid": record.host.to_string(), "name": record.host_name });
    let source = match &record.source {
        Some(source) if source.parse::<IpAddr>().is_ok() => json!({ "ip": source }),
        Some(pseudonym) => json!({ "name": pseudonym }),
        None => host.clone(),
    };
    let product = json!({ "name": "Palisade", "vendor_name": "Palisade", "version": env!("CARGO_PKG_VERSION") });
    let http = request.as_ref().map(|request| {
        let url = json!({ "path": request.path });
        json!({ "uid": request.id, "http_method": request.method, "url": url, "user_agent": request.user_agent })
    });
    let unmapped = json!({
        "actor_kind": actor.kind.name(),
        "token_id": actor.token_id,
        "token_name": actor.token_name,
        "partitions": record.customers,
        "targets": (class != API_ACTIVITY).then(|| targets(record)),
        "changes": changes(record),
        "sealed": record.seq <= sealed,
    });
    without_nulls(json!({
        "category_uid": class / 1_000,
        "class_uid": class,
        "activity_id": activity,
        "activity_name": (activity == OTHER).then_some(record.action),
        "type_uid": class * 100 + activity,
        "time": record.at.nanos() / 1_000_000,
        "severity_id": if *result == Outcome::Success { 1 } else { 2 },
        "status_id": if *result == Outcome::Success { 1 } else { 2 },
        "status_code": record.http_status.map(|status| status.to_string()),
        "status_detail": record.error_code,
        "message": record.sentence,
        "metadata": { "version": "1.6.0", "uid": record.seq.to_string(), "event_code": record.action, "product": product },
        "actor": { "user": author },
        "user": user,
        "api": (class == API_ACTIVITY).then(|| json!({ "operation": record.action })),
        "resources": (class == API_ACTIVITY).then(|| targets(record)),
        "src_endpoint": source,
        "dst_endpoint": (class != ACCOUNT_CHANGE).then_some(host),
        "http_request": http,
        "unmapped": unmapped,
    }))
}

/// The suffixes of the actions that create something. Any other `POST`, such as a stop, is a
/// change.
const CREATING_SUFFIXES: [&str; 10] = [
    "add",
    "create",
    "define",
    "subscribe",
    "import",
    "snapshot",
    "forward",
    "order",
    "undelete",
    "issue-one-time",
];

/// The record's OCSF class and activity id. For API activity, 1 to 4 mean create, read, update and
/// delete.
fn class_and_activity(record: &Record) -> (u32, u32) {
    match (
        record.action,
        record
            .request
            .as_ref()
            .map(|request| request.method.as_str()),
    ) {
        ("session.sign-in", _) => (AUTHENTICATION, 1),
        ("session.sign-out", _) => (AUTHENTICATION, 2),
        ("user.add", _) => (ACCOUNT_CHANGE, 1),
        ("user.activate", _) => (ACCOUNT_CHANGE, 2),
        ("password.set", _) => (ACCOUNT_CHANGE, 3),
        ("password.issue-link", _) => (ACCOUNT_CHANGE, 4),
        ("user.suspend", _) => (ACCOUNT_CHANGE, 5),
        ("user.remove", _) => (ACCOUNT_CHANGE, 6),
        ("second-factor.add", _) => (ACCOUNT_CHANGE, 10),
        ("second-factor.remove", _) => (ACCOUNT_CHANGE, 11),
        ("user.change", _) => (ACCOUNT_CHANGE, OTHER),
        ("address.unblock" | "address.delist", _) | (_, Some("DELETE")) => (API_ACTIVITY, 4),
        ("address.block" | "address.deny" | "address.allow", _) => (API_ACTIVITY, 1),
        (action, Some("POST")) if CREATING_SUFFIXES.iter().any(|verb| action.ends_with(verb)) => {
            (API_ACTIVITY, 1)
        }
        ("calls.read", _) | (_, Some("GET")) => (API_ACTIVITY, 2),
        (action, Some("POST")) if action.starts_with("request.") => (API_ACTIVITY, OTHER),
        (_, Some("POST" | "PUT" | "PATCH")) => (API_ACTIVITY, 3),
        _ => (API_ACTIVITY, OTHER),
    }
}

/// The schema knows no null: an attribute without a value is left out.
fn without_nulls(value: Value) -> Value {
    let Value::Object(object) = value else {
        return value;
    };
    let non_null = object.into_iter().filter(|(_, value)| !value.is_null());
    non_null
        .map(|(name, value)| (name, without_nulls(value)))
        .collect()
}
