//! The schema `AuditRecord` of the API.

use api_types::access::{
    AuditActor, AuditActorKind, AuditChange, AuditRecord, AuditResult, AuditTarget,
};
use api_types::cluster::HostName;
use log_format::ids::LogIndex;
use projections::audit::{Change, Outcome, Record, Target, Who, WhoKind};
use serde_json::{Value, json};

/// A record of a log that is sealed up to `sealed`.
pub(crate) fn to_api_record(record: &Record, sealed: LogIndex) -> AuditRecord {
    let request = record.request.as_ref();
    AuditRecord {
        seq: record.seq.get(),
        at: record.at.into(),
        host: HostName {
            id: record.host.to_string(),
            name: record.host_name.clone(),
        },
        action: record.action.to_owned(),
        sentence: record.sentence.clone(),
        actor: actor(record.actor.clone()),
        source: record.source.clone(),
        request_id: request.map(|request| request.id.clone()),
        method: request.map(|request| request.method.clone()),
        path: request.map(|request| request.path.clone()),
        user_agent: request.map(|request| request.user_agent.clone()),
        customers: record.customers.clone(),
        targets: targets(record),
        changes: changes(record),
        result: match record.result {
            Outcome::Success => AuditResult::Success,
            Outcome::Denied => AuditResult::Denied,
            Outcome::Error => AuditResult::Error,
        },
        http_status: record.http_status,
        error_code: record.error_code.clone(),
        sealed: record.seq <= sealed,
    }
}

/// The API's object for a record of a log that is sealed up to `sealed`.
pub fn json(record: &Record, sealed: LogIndex) -> Value {
    json!(to_api_record(record, sealed))
}

fn actor(
    Who {
        kind,
        user_id,
        name,
        email,
        token_id,
        token_name,
    }: Who,
) -> AuditActor {
    let kind = match kind {
        WhoKind::User => AuditActorKind::User,
        WhoKind::Token => AuditActorKind::Token,
        WhoKind::Local => AuditActorKind::Local,
        WhoKind::OneTimePassword => AuditActorKind::OneTimePassword,
        WhoKind::Named => AuditActorKind::Named,
        WhoKind::System => AuditActorKind::System,
        WhoKind::Unauthenticated => AuditActorKind::Unauthenticated,
    };
    AuditActor {
        kind,
        user_id,
        name,
        email,
        token_id,
        token_name,
    }
}

pub(super) fn targets(record: &Record) -> Vec<AuditTarget> {
    let target = |Target { kind, name }: &Target| AuditTarget {
        r#type: (*kind).to_owned(),
        name: name.clone(),
    };
    record.targets.iter().map(target).collect()
}

pub(super) fn changes(record: &Record) -> Vec<AuditChange> {
    let change = |Change {
                      target_name: of,
                      field,
                      before,
                      after,
                  }| {
        let field = if let Some(of) = of {
            format!("{field} of {of}")
        } else {
            field
        };
        AuditChange {
            field,
            before,
            after,
        }
    };
    record.changes.iter().cloned().map(change).collect()
}

/// The changes as JSON, for formats without lists.
pub(super) fn changes_text(record: &Record) -> String {
    json!(changes(record)).to_string()
}

/// The targets' names, for formats without lists.
pub(super) fn target_names(record: &Record) -> String {
    record
        .targets
        .iter()
        .map(|target| target.name.as_str())
        .collect::<Vec<_>>()
        .join(" ")
}
