//! Records as rows of a comma-separated file.

use log_format::ids::LogIndex;
use projections::audit::Record;

use super::json::{changes_text, target_names};
use crate::csv::push_text;

pub(super) const HEADING: &str = "seq,at,sealed,result,http_status,error_code,host,action,actor_kind,user_id,name,\
    email,token_id,token_name,source,request_id,method,path,user_agent,partitions,targets,changes,sentence\n";

pub(super) fn row(record: &Record, sealed: LogIndex) -> String {
    let Record {
        seq,
        at,
        actor,
        request,
        result,
        ..
    } = record;
    let status = record
        .http_status
        .map(|status| status.to_string())
        .unwrap_or_default();
    let mut row = format!("{seq},{at},{},{},{status}", *seq <= sealed, result.name());
    for text in [
        record.error_code.as_deref(),
        Some(&record.host_name),
        Some(record.action),
        Some(actor.kind.name()),
        actor.user_id.as_deref(),
        Some(&actor.name),
        actor.email.as_deref(),
        actor.token_id.as_deref(),
        actor.token_name.as_deref(),
        record.source.as_deref(),
        request.as_ref().map(|request| request.id.as_str()),
        request.as_ref().map(|request| request.method.as_str()),
        request.as_ref().map(|request| request.path.as_str()),
        request.as_ref().map(|request| request.user_agent.as_str()),
        Some(&record.customers.join(" ")),
        Some(&target_names(record)),
        Some(&changes_text(record)),
        Some(&record.sentence),
    ] {
        row.push(',');
        push_text(text.unwrap_or_default(), &mut row);
    }
    row
}
