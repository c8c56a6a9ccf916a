//! The routes of moves, takeovers, readiness and outages.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{JsonBody, NoBody, NoQuery, PageQuery, Parameter, Route, UrlQuery};
use crate::List;
use crate::compute::{
    Balance, DefaultsEffect, HostServers, HostTasksStarted, Outage, Point, PostBalance,
    PostHostDrain, PostHostTakeover, PostServerMove, PostServerTakeover, PostServerTarget,
    PostWhenIdle, PutDefaults, Readiness, StartedTask,
};

routes! {
    /// The snapshots of a virtual server on all hosts, the newest first.
    pub const LIST_SERVER_POINTS: Route<UrlQuery<PageQuery>, NoBody, List<Point>> =
        Route::get("/vps/{vps}/points")
        .paged()
        .may(Privilege::ServerRead)
        .operation_id("listVpsPoints")
        .reads_past();

    /// Starts the task that moves a virtual server with all its data.
    pub const MOVE_SERVER: Route<NoQuery, JsonBody<PostServerMove>, StartedTask> =
        Route::post("/vps/{vps}/move")
        .may(Privilege::ServerTakeover)
        .waits()
        .operation_id("moveVps")
        .answers(202, "It has begun.");

    /// Starts the task that moves a virtual server to its former host.
    pub const FAIL_BACK_SERVER: Route<NoQuery, JsonBody<PostWhenIdle>, StartedTask> =
        Route::post("/vps/{vps}/failback")
        .may(Privilege::ServerTakeover)
        .waits()
        .operation_id("failBackVps")
        .optional_body()
        .answers(202, "It has begun.");

    /// Starts the task that continues a virtual server from a recovery point.
    pub const TAKE_OVER_SERVER: Route<NoQuery, JsonBody<PostServerTakeover>, StartedTask> =
        Route::post("/vps/{vps}/takeover")
        .may(Privilege::ServerTakeover)
        .waits()
        .operation_id("takeOverVps")
        .answers(202, "It has begun.");

    /// Starts the task that tries the newest recovery point on a host in isolation.
    pub const DRILL_SERVER: Route<NoQuery, JsonBody<PostServerTarget>, StartedTask> =
        Route::post("/vps/{vps}/drill")
        .may(Privilege::ServerTakeover)
        .waits()
        .operation_id("drillVps")
        .answers(202, "It has begun.");

    /// A host's leases, the number of its servers, and the progress of its drain.
    pub const GET_HOST_SERVERS: Route<NoQuery, NoBody, HostServers> =
        Route::get("/hosts/{host}/servers")
        .may(Privilege::HostRead)
        .reads_present();

    /// Moves all servers off a host, each at a moment without a call or at the deadline, and keeps
    /// new ones away. Another request sets a new deadline and repeats failed moves.
    pub const DRAIN_HOST: Route<NoQuery, JsonBody<PostHostDrain>, HostServers> =
        Route::post("/hosts/{host}/drain")
        .may(Privilege::ServerTakeover)
        .optional_body()
        .answers(202, "It has begun.");

    /// Ends the drain of a host, and moves its servers back in the same way.
    pub const UNDRAIN_HOST: Route<NoQuery, JsonBody<PostHostDrain>, HostServers> =
        Route::post("/hosts/{host}/undrain")
        .may(Privilege::ServerTakeover)
        .optional_body()
        .answers(202, "It has begun.");

    /// Starts a takeover for each server of a host that is switched on, the highest priority first.
    pub const TAKE_OVER_HOST: Route<NoQuery, JsonBody<PostHostTakeover>, HostTasksStarted> =
        Route::post("/hosts/{host}/takeover")
        .may(Privilege::ServerTakeover)
        .optional_body()
        .answers(202, "It has begun.");

    /// Starts a move back for each server that a recent takeover or drain has moved away from this
    /// host. With `confirm`, it does so for each server whose former host this is.
    pub const FAIL_BACK_HOST: Route<NoQuery, JsonBody<PostWhenIdle>, HostTasksStarted> =
        Route::post("/hosts/{host}/failback")
        .may(Privilege::ServerTakeover)
        .names_harm()
        .optional_body()
        .answers(202, "It has begun.");

    /// What the death of each host would mean, whether backups are fresh and outside the cluster,
    /// and whether alerts reach a person.
    pub const GET_READINESS: Route<NoQuery, NoBody, Readiness> = Route::get("/readiness")
        .may(Privilege::HostRead)
        .reads_present();

    /// The defaults for copies, failover and backups. With parameters: the defaults after that
    /// change, and what it would change.
    pub const GET_DEFAULTS: Route<UrlQuery<PutDefaults>, NoBody, DefaultsEffect> =
        Route::get("/readiness/defaults")
        .may(Privilege::HostRead)
        .reads_present()
        .parameters(&[
            Parameter::Query("copy_every", "A time such as 5m, or off.", r#"{"type": "string"}"#),
            Parameter::Query("failover", "automatic or manual.", r#"{"type": "string"}"#),
            Parameter::Query("backup", "The name of a dataset, or off.", r#"{"type": "string"}"#),
            Parameter::Query(
                "prove_every",
                "A time such as 30d, or off.",
                r#"{"type": "string"}"#,
            ),
        ]);

    /// Changes the defaults for copies, failover and backups.
    pub const SET_DEFAULTS: Route<NoQuery, JsonBody<PutDefaults>, DefaultsEffect> =
        Route::put("/readiness/defaults")
        .may(Privilege::ReplicationEdit)
        .answers(200, "The answer.");

    /// The moves that would put servers where their settings ask, and even out the hosts' memory.
    pub const GET_BALANCE: Route<NoQuery, NoBody, Balance> = Route::get("/balance")
        .may(Privilege::HostRead)
        .reads_present();

    /// Makes these moves, each at a moment without a call or at the deadline.
    pub const APPLY_BALANCE: Route<NoQuery, JsonBody<PostBalance>, HostTasksStarted> =
        Route::post("/balance")
        .may(Privilege::ServerTakeover)
        .optional_body()
        .answers(202, "It has begun.");

    /// The outages of the caller's servers, the newest first.
    pub const LIST_OUTAGES: Route<UrlQuery<OutageListQuery>, NoBody, List<Outage>> =
        Route::get("/outages")
        .paged()
        .may(Privilege::ServerRead)
        .by_customer()
        .reads_past();
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct OutageListQuery {
    /// Only those of this server, which may have been removed.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// Only those that lasted at this time or later (RFC 3339 in UTC).
    pub since: Option<String>,
    /// Only those that began by this time.
    pub until: Option<String>,
    /// Only the planned ones, or only the others.
    pub planned: Option<bool>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
