//! The request and response bodies about hosts, the log, mail and the licence.

use api_types::List;
use api_types::cluster::*;
use projections::mail_text::EXAMPLES;
use schemars::{Schema, SchemaGenerator, json_schema};

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<Summary>,
    SchemaGenerator::subschema_for::<List<ClusterAlert>>,
    SchemaGenerator::subschema_for::<List<Host>>,
    SchemaGenerator::subschema_for::<Cluster>,
    SchemaGenerator::subschema_for::<Behind>,
    SchemaGenerator::subschema_for::<OpenedHere>,
    SchemaGenerator::subschema_for::<List<JoinToken>>,
    SchemaGenerator::subschema_for::<Transferred>,
    SchemaGenerator::subschema_for::<Rotated>,
    SchemaGenerator::subschema_for::<List<Projection>>,
    SchemaGenerator::subschema_for::<Rebuilding>,
    SchemaGenerator::subschema_for::<List<BackgroundTaskStatus>>,
    SchemaGenerator::subschema_for::<List<Process>>,
    SchemaGenerator::subschema_for::<Setup>,
    SchemaGenerator::subschema_for::<Licensing>,
    SchemaGenerator::subschema_for::<LicenseApplied>,
    SchemaGenerator::subschema_for::<EntryList>,
    SchemaGenerator::subschema_for::<MailSettings>,
    SchemaGenerator::subschema_for::<Trial>,
    SchemaGenerator::subschema_for::<Letter>,
    SchemaGenerator::subschema_for::<Notifications>,
    SchemaGenerator::subschema_for::<MailChoiceShown>,
    SchemaGenerator::subschema_for::<Outbox>,
];

/// `MailChoice` is a request too, and has its schema from `MailChoiceShown`.
pub(super) const REQUESTS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<PutSilence>,
    SchemaGenerator::subschema_for::<PutHostMode>,
    SchemaGenerator::subschema_for::<PostJoinToken>,
    SchemaGenerator::subschema_for::<PostTransfer>,
    SchemaGenerator::subschema_for::<PutLicense>,
    SchemaGenerator::subschema_for::<FetchLicense>,
    SchemaGenerator::subschema_for::<PutMailServer>,
    SchemaGenerator::subschema_for::<PostMailTest>,
    SchemaGenerator::subschema_for::<PostLoginMail>,
    SchemaGenerator::subschema_for::<PutNotifications>,
    mail_example,
    event_kind,
];

/// A path parameter: the names of the examples belong to the code that writes mails.
fn mail_example(generator: &mut SchemaGenerator) -> Schema {
    let schema = json_schema!({ "type": "string", "enum": EXAMPLES });
    generator
        .definitions_mut()
        .insert("MailExample".to_owned(), schema.clone().into());
    schema
}

/// Part of a parameter. An event's kind stays text, so that a generated client reads newer kinds.
fn event_kind(generator: &mut SchemaGenerator) -> Schema {
    let kinds = Vec::from(log_format::event::Kind::ALL.map(log_format::event::Kind::name));
    let schema = json_schema!({ "type": "string", "enum": kinds });
    generator
        .definitions_mut()
        .insert("EventKind".to_owned(), schema.clone().into());
    schema
}
