//! The routes of the audit log and the log of events.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{Audit, ErrorCase, JsonBody, NoBody, NoQuery, Parameter, Raw, Route, UrlQuery};
use crate::access::{AuditRecordList, AuditRetention, OldEvents, PutAuditRetention, Written};
use crate::cluster::EntryList;

routes! {
    /// The audit records of the caller's partitions, the newest first.
    pub const LIST_AUDIT: Route<UrlQuery<AuditListQuery>, NoBody, AuditRecordList> =
        Route::get("/audit")
        .may(Privilege::AuditRead)
        .reads_present()
        .parameters(&[
            Parameter::Shared("AuditUser"),
            Parameter::Shared("AuditSearch"),
            Parameter::Shared("AuditSince"),
            Parameter::Shared("AuditUntil"),
            Parameter::Shared("AuditResult"),
            Parameter::Shared("AuditAutomatic"),
            Parameter::Shared("AuditCustomer"),
            Parameter::Shared("EntryOf"),
        ]);

    /// Streams audit records, the oldest first.
    pub const EXPORT_AUDIT: Route<UrlQuery<AuditExportQuery>, NoBody, Raw> =
        Route::get("/audit/export")
        .may(Privilege::AuditExport)
        .audited(Audit::HostLog)
        .reads_present()
        .parameters(&[
            Parameter::Shared("AuditUser"),
            Parameter::Shared("AuditSearch"),
            Parameter::Shared("AuditSince"),
            Parameter::Shared("AuditUntil"),
            Parameter::Shared("AuditResult"),
            Parameter::Shared("AuditAutomatic"),
            Parameter::Shared("AuditCustomer"),
            Parameter::Shared("EntryOf"),
            Parameter::Header(
                "Last-Event-ID",
                "The last seq that the client has; replaces from.",
                r#"{"type": "integer", "format": "int64", "minimum": 0}"#,
            ),
        ])
        .answers(
            200,
            "One record per line; in jsonl an AuditRecord. An incomplete export ends with a \
             broken connection.",
        )
        .answer_media(&["application/x-ndjson", "text/csv", "text/plain"])
        .errors(&[ErrorCase::Shared(429, "TooManyStreams")]);

    /// How long audit records are kept.
    pub const SHOW_AUDIT_RETENTION: Route<NoQuery, NoBody, AuditRetention> =
        Route::get("/audit/retention")
        .may(Privilege::AuditRead)
        .reads_present();

    /// Sets how long audit records are kept.
    pub const SET_AUDIT_RETENTION: Route<NoQuery, JsonBody<PutAuditRetention>, Written> =
        Route::put("/audit/retention")
        .may(Privilege::AuditEdit);

    /// Whether the routine and the automatic blocks of earlier versions expire.
    pub const SHOW_OLD_EVENTS: Route<NoQuery, NoBody, OldEvents> = Route::get("/audit/old-events")
        .may(Privilege::AuditRead)
        .reads_present();

    /// Lets the routine and the automatic blocks of earlier versions expire, for good.
    pub const EXPIRE_OLD_EVENTS: Route<NoQuery, NoBody, Written> =
        Route::delete("/audit/old-events")
        .may(Privilege::AuditEdit);

    /// Entries of the log, newest first by default, each event as a sentence and field by field. An
    /// entry has the events of one command.
    pub const LIST_ENTRIES: Route<UrlQuery<LogQuery>, NoBody, EntryList> = Route::get("/log")
        .may_in_own(Privilege::LogRead)
        .reads_past()
        .parameters(&[
            Parameter::Shared("EntryKind"),
            Parameter::Shared("EntrySource"),
            Parameter::Shared("EntryHost"),
            Parameter::Shared("EntryCommand"),
            Parameter::Shared("EntryOf"),
            Parameter::Shared("EntryRoutine"),
        ])
        .answers(200, "The entries, and where the next page begins.");

    /// The live stream. id is a log index, on the last message of each entry; hello and hosts have
    /// none.
    pub const FOLLOW_EVENTS: Route<UrlQuery<EventsQuery>, NoBody, Raw> = Route::get("/events")
        .may_in_own(Privilege::SipRead)
        .operation_id("events")
        .parameters(&[
            Parameter::Shared("EntryKind"),
            Parameter::Shared("EntrySource"),
            Parameter::Shared("EntryHost"),
            Parameter::Shared("EntryCommand"),
            Parameter::Shared("EntryOf"),
            Parameter::Shared("EntryRoutine"),
            Parameter::Header(
                "Last-Event-ID",
                "The last id that the client received: it gets every later message once. An id \
                 is a log index, with the number of an event behind a point if more of the entry \
                 follows.",
                r#"{"type": "string"}"#,
            ),
        ])
        .answers(
            200,
            "hello {build,as_of,now}; entry (Entry); attack (Attack); block (Block); release \
             {address,cause,by,log_index}; denied (Block); allowed \
             {network,until,by,note,log_index}; delisted {list,network,cause,by,log_index}; \
             settings {by,log_index}; hosts (HostList, at most every 2 s); resync {as_of}: reload \
             the lists. A comment every 15 s.",
        )
        .answer_media(&["text/event-stream"])
        .errors(&[ErrorCase::Shared(429, "TooManyStreams"), ErrorCase::Never(503)]);
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AuditListQuery {
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AuditExportQuery {
    /// jsonl by default. proof: whole chapters with their seals, for palisade audit verify; it
    /// needs all partitions and takes only from, since and until.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["jsonl", "csv", "cef", "ocsf", "proof"]))
    )]
    pub format: Option<String>,
    /// The first seq.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"format": "int64", "minimum": 0})))]
    pub from: Option<u64>,
    /// true keeps the stream open for new records.
    #[serde(default)]
    pub follow: bool,
    /// true replaces people, addresses and free text by pseudonyms that hold within this export.
    #[serde(default)]
    pub pseudonymise: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LogQuery {
    /// The first entry: its number, or a time (RFC 3339 in UTC).
    pub since: Option<String>,
    /// The last entry: its number, or a time (RFC 3339 in UTC).
    pub until: Option<String>,
    /// By default -index, the newest first.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["-index", "index"])))]
    pub sort: Option<String>,
    /// Entries at most; 50 by default.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("limits" = {"format": "int64", "minimum": 1, "maximum": 200}))
    )]
    pub per: Option<usize>,
    /// Leave out the events of an entry that do not match kind, source, of and routine.
    #[serde(default)]
    pub only_matching: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct EventsQuery {
    /// Some of attack, block, release, denied, allowed, delisted, settings, hosts, entry, separated
    /// by commas; all by default. The other parameters choose among the messages of entry. With
    /// entry alone, Last-Event-ID may be of any age, or 0.
    pub topics: Option<String>,
}
