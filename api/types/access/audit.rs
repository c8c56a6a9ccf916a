//! The audit log.

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::cluster::HostName;

words! {
    AuditResult {
        Success = "success",
        Denied = "denied",
        Error = "error",
    }
}

words! {
    AuditActorKind {
        User = "user",
        Token = "token",
        Local = "local",
        OneTimePassword = "one-time-password",
        Named = "named",
        System = "system",
        Unauthenticated = "unauthenticated",
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schemas",
    derive(schemars::JsonSchema),
    schemars(rename = "AuditRecordList")
)]
#[serde(default, bound(deserialize = "T: Deserialize<'de>"))]
pub struct AuditRecordList<T = AuditRecord> {
    pub items: Vec<T>,
    /// Send it as until for older records; null: there are none. A request's work is bounded, so a
    /// short or empty page may have one.
    pub next: Option<u64>,
    /// The last entry under a seal.
    pub sealed_upto: u64,
    pub as_of: u64,
    pub now: Time,
}

impl<T> Default for AuditRecordList<T> {
    fn default() -> Self {
        Self {
            items: Vec::new(),
            next: None,
            sealed_upto: 0,
            as_of: 0,
            now: Time::default(),
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AuditRecord {
    /// The log entry's number.
    pub seq: u64,
    pub at: Time,
    pub host: HostName,
    /// Such as address.unblock.
    pub action: String,
    pub sentence: String,
    pub actor: AuditActor,
    /// The caller's address.
    pub source: Option<String>,
    pub request_id: Option<String>,
    pub method: Option<String>,
    pub path: Option<String>,
    pub user_agent: Option<String>,
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    pub targets: Vec<AuditTarget>,
    pub changes: Vec<AuditChange>,
    pub result: AuditResult,
    pub http_status: Option<u16>,
    pub error_code: Option<String>,
    /// Whether a chapter's seal proves it already.
    pub sealed: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AuditActor {
    /// local: the command line of a host. one-time-password: a session opened with one. named: an
    /// older event that has only a name.
    pub kind: AuditActorKind,
    pub user_id: Option<String>,
    /// As of then.
    pub name: String,
    /// As of then.
    pub email: Option<String>,
    pub token_id: Option<String>,
    pub token_name: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AuditTarget {
    /// Such as address, user or settings.
    pub r#type: String,
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AuditChange {
    pub field: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AuditRetention {
    /// 90 at least; null: for ever. Older records are not listed or exported; their events stay in
    /// the log.
    pub days: Option<u32>,
}

/// What becomes of the routine and the automatic blocks that version 0.2.0 and earlier ones wrote.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OldEvents {
    /// Whether they expire with the attacks of their time. Otherwise they stay for ever.
    pub expire: bool,
}

/// An [`AuditRetention`] as a request: it has that schema, and is read strictly.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutAuditRetention {
    /// It may be null, but not missing.
    #[serde(deserialize_with = "Option::deserialize")]
    pub days: Option<u32>,
}

#[cfg(feature = "schemas")]
impl schemars::JsonSchema for PutAuditRetention {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "PutAuditRetention".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        generator.subschema_for::<AuditRetention>()
    }
}
