//! The routes of hosts, membership and the licence.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{
    Audit, ErrorCase, JsonBody, NoBody, NoQuery, Parameter, Permission, Raw, Route, UrlQuery,
};
use crate::List;
use crate::access::Written;
use crate::cluster::{
    BackgroundTaskStatus, Cluster, FetchLicense, Host, JoinToken, LicenseApplied, Licensing,
    PostJoinToken, PostTransfer, Process, Projection, PutHostMode, PutLicense, Rebuilding, Rotated,
    Setup, Summary, Transferred,
};

routes! {
    /// The dashboard's figures.
    pub const SHOW_SUMMARY: Route<NoQuery, NoBody, Summary> = Route::get("/summary")
        .may(Privilege::SipRead)
        .operation_id("summary")
        .reads_past()
        .answers(200, "The summary.");

    /// The cluster's hosts as this one sees them.
    pub const LIST_HOSTS: Route<NoQuery, NoBody, List<Host>> = Route::get("/hosts")
        .may(Privilege::HostRead)
        .reads_past()
        .answers(200, "All hosts.");

    /// Excludes a host from protection (watch), or includes it again (block). An excluded host
    /// records attacks and drops nothing.
    pub const SET_HOST_MODE: Route<NoQuery, JsonBody<PutHostMode>, Written> =
        Route::put("/hosts/{host}/mode")
        .may(Privilege::HostEdit)
        .answers(200, "Set, or nothing differed.")
        .errors(&[ErrorCase::Never(507)]);

    /// The state of consensus, and the hosts.
    pub const SHOW_CLUSTER: Route<UrlQuery<ClusterQuery>, NoBody, Cluster> = Route::get("/cluster")
        .may(Privilege::HostRead)
        .reads_present()
        .answers(200, "The cluster.");

    /// The open join tokens.
    pub const LIST_JOIN_TOKENS: Route<NoQuery, NoBody, List<JoinToken>> =
        Route::get("/join-tokens")
        .may(Privilege::HostMembers)
        .reads_past()
        .answers(200, "The tokens, without their secrets.");

    /// Issues a join token: its secret lets one host join. The client makes and keeps the secret,
    /// and sends only its verifier.
    pub const ISSUE_JOIN_TOKEN: Route<NoQuery, JsonBody<PostJoinToken>, Written> =
        Route::post("/join-tokens")
        .may(Privilege::HostMembers)
        .answers(201, "Issued.");

    /// Revokes a join token.
    pub const REVOKE_JOIN_TOKEN: Route<NoQuery, NoBody, Written> =
        Route::delete("/join-tokens/{token}")
        .may(Privilege::HostMembers)
        .parameters(&[Parameter::Path("token", "32 hexadecimal digits.")])
        .answers(200, "Revoked.")
        .errors(&[ErrorCase::Never(507)]);

    /// Removes a host from the cluster, even one that is running. Its id is never used again, and
    /// the other hosts refuse its connections.
    pub const REMOVE_HOST: Route<NoQuery, NoBody, Written> = Route::delete("/hosts/{host}")
        .may(Privilege::HostMembers)
        .answers(200, "Removed.")
        .errors(&[
            ErrorCase::Described(
                409,
                "It cannot be removed now. host_lags: the other hosts still fetch old chapters \
                 of the log from it.",
            ),
            ErrorCase::Never(507),
        ]);

    /// Has the leader make a new certificate authority, signed by the current one. Hosts trust
    /// both, and renew their certificates with the new one.
    pub const ROTATE_AUTHORITY: Route<NoQuery, NoBody, Rotated> = Route::post("/authorities")
        .may(Privilege::HostMembers)
        .without_parameters(&["IdempotencyKey"])
        .answers(201, "The password.")
        .errors(&[
            ErrorCase::Described(409, "authority_not_rotated: the detail says why."),
            ErrorCase::Never(507),
        ]);

    /// Retires a certificate authority, once no host has a certificate of it.
    pub const RETIRE_AUTHORITY: Route<NoQuery, NoBody, Written> =
        Route::delete("/authorities/{authority}")
        .may(Privilege::HostMembers)
        .parameters(&[
            Parameter::Path("authority", "Hash of the authority's key, 64 hexadecimal digits."),
        ])
        .answers(200, "Retired.")
        .errors(&[
            ErrorCase::Described(
                409,
                "authority_in_use names the hosts that still have certificates of it; or \
                 last_authority.",
            ),
            ErrorCase::Never(507),
        ]);

    /// Transfers leadership to another host, and answers once that host leads. Any host can be
    /// asked.
    pub const TRANSFER_LEADERSHIP: Route<NoQuery, JsonBody<PostTransfer>, Transferred> =
        Route::post("/cluster/transfer")
        .may(Privilege::HostOperate)
        .audited(Audit::HostLog)
        .parameters(&[Parameter::Shared("IdempotencyKey")])
        .answers(200, "The new leader.")
        .errors(&[
            ErrorCase::Described(
                409,
                "The host cannot lead: unknown_host, host_removed, not_a_voter, host_silent, \
                 host_lags, not_taken_over, transfer_under_way.",
            ),
        ]);

    /// The licence with its expiry date and host limit. A cluster needs none.
    pub const SHOW_LICENSE: Route<NoQuery, NoBody, Licensing> = Route::get("/license")
        .may(Privilege::HostRead)
        .reads_past()
        .answers(200, "The licence, or null.");

    /// Applies a licence file. Repeating it changes nothing.
    pub const APPLY_LICENSE: Route<NoQuery, JsonBody<PutLicense>, LicenseApplied> =
        Route::put("/license")
        .may(Privilege::HostMembers)
        .answers(200, "It is in force.");

    /// Removes the licence, and with it the host limit and the expiry date.
    pub const REMOVE_LICENSE: Route<NoQuery, NoBody, Written> = Route::delete("/license")
        .may(Privilege::HostMembers)
        .answers(200, "The cluster has no licence.")
        .errors(&[ErrorCase::Never(507)]);

    /// Fetches a licence from the host's licence server and applies it: the one with this key, or
    /// the one in force.
    pub const FETCH_LICENSE: Route<NoQuery, JsonBody<FetchLicense>, LicenseApplied> =
        Route::post("/license/fetch")
        .may(Privilege::HostMembers)
        .answers(200, "It is in force.")
        .errors(&[
            ErrorCase::Described(
                502,
                "The licence server did not answer, or not with a licence: license_not_fetched.",
            ),
        ]);

    /// The progress of this host's projections and their rebuilds.
    pub const LIST_PROJECTIONS: Route<NoQuery, NoBody, List<Projection>> =
        Route::get("/projections")
        .may(Privilege::HostRead)
        .reads_present()
        .answers(200, "All projections.");

    /// Rebuilds this host's projections from chapters and log in the background. They replace the
    /// current ones once they have caught up.
    pub const REBUILD_PROJECTIONS: Route<NoQuery, NoBody, Rebuilding> =
        Route::post("/projections/rebuild")
        .may(Privilege::HostOperate)
        .audited(Audit::HostLog)
        .answers(202, "The rebuild is running.")
        .errors(&[ErrorCase::Never(400), ErrorCase::Never(409), ErrorCase::Never(422)]);

    /// The background tasks of this host and their last runs.
    pub const LIST_BACKGROUND_TASKS: Route<NoQuery, NoBody, List<BackgroundTaskStatus>> =
        Route::get("/tasks")
        .may(Privilege::HostRead)
        .operation_id("listTasks")
        .reads_present()
        .answers(200, "All tasks, by name.");

    /// The processes of this host, and what confines each.
    pub const LIST_PROCESSES: Route<NoQuery, NoBody, List<Process>> = Route::get("/processes")
        .may(Privilege::HostRead)
        .reads_present()
        .answers(200, "All processes but the engine service.");

    /// What this host's machine can protect, and the address from which the caller is connected.
    pub const SHOW_SETUP: Route<NoQuery, NoBody, Setup> = Route::get("/setup")
        .may(Privilege::SettingsEdit)
        .reads_present()
        .answers(200, "The facts.");

    /// This document.
    pub const SHOW_OPENAPI: Route<NoQuery, NoBody, Raw> = Route::get("/openapi.json")
        .needs(Permission::SignedIn)
        .operation_id("openapi")
        .answers(200, "OpenAPI 3.1.")
        .answer_media(&["application/json"])
        .raw_json_schema(r#"{"type": "object"}"#)
        .errors(&[ErrorCase::Never(400), ErrorCase::Never(503)]);
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ClusterQuery {
    /// Hashing pauses the whole host briefly, so use this to compare hosts, not for regular
    /// polling.
    #[cfg_attr(feature = "schemas", schemars(skip))]
    pub state_hash: Option<bool>,
}
