//! The answers that all routes share: an error, and a write that was done.

use serde::{Deserialize, Serialize};

use super::ProblemCode;

/// RFC 9457. Further members by code: field and rejection (invalid_field and refusals), parameter,
/// leader, removed (no_leader), address and server (would_lock_out), idempotency_key
/// (outcome_unknown), folded and upto (still_folding).
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Problem {
    /// urn:palisade:problem: and the code.
    pub r#type: String,
    pub title: String,
    pub status: u16,
    /// What went wrong, for programs; codes keep their meaning. unknown_host: with 421 the Host
    /// header is wrong, with 409 the cluster has no such host.
    pub code: ProblemCode,
    /// What is wrong and what to do.
    pub detail: String,
    /// `detail` without its advice for the command line; absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub brief: Option<String>,
    /// The advice for the command line that `brief` leaves out; absent if `detail` has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub remedy: Option<String>,
    /// The same for a place beside the field or parameter: without its name in front. Absent if
    /// `detail` does not begin with that name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub reason: Option<String>,
    /// Also in the header x-request-id and in the host's log.
    pub request_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub field: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub parameter: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "ProblemCode", extend("enum" = ProblemCode::of_rules())))]
    pub rejection: Option<ProblemCode>,
    /// Id of the host that may be leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<Option<String>>,
    /// no_leader: this host was removed from the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub removed: Option<bool>,
    /// Send it to repeat a write whose outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub idempotency_key: Option<String>,
    /// would_harm and would_lock_out: what the change would do, without the advice to confirm it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub harm: Option<String>,
    /// would_lock_out: the address that would be blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub address: Option<String>,
    /// The name of the virtual server at address; absent if the change would block the client.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub server: Option<String>,
    /// would_lock_out: other addresses with open sessions that would be blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "usize"))]
    pub sessions: Option<usize>,
    /// would_lock_out: phones and carriers that would be blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u32"))]
    pub registered_sources: Option<u32>,
    /// invalid_parameter: the first entry that at can name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub first: Option<u64>,
    /// invalid_parameter: the last entry that at can name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub last: Option<u64>,
    /// still_folding: the entries that are read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub folded: Option<u64>,
    /// still_folding: the entries to read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub upto: Option<u64>,
    /// token_limit_reached: the code again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub error: Option<String>,
    /// token_limit_reached: the tokens that a user may have.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "usize"))]
    pub limit: Option<usize>,
    /// token_limit_reached: the tokens that the user has.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "usize"))]
    pub active: Option<usize>,
    /// token_limit_reached: what to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub hint: Option<String>,
    /// already_created_secret_not_recoverable: the id of the token to revoke.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub token: Option<String>,
}

/// The answer to a write.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Written {
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}
