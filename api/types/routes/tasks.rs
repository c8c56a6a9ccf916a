//! The routes of tasks, and batches of them.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{JsonBody, NoBody, NoQuery, PageQuery, Route, UrlQuery};
use crate::List;
use crate::access::Written;
use crate::compute::{Batch, PostServerBatch, Task, UpdateOutput};

routes! {
    /// The tasks about virtual servers: those at work, then the newest.
    pub const LIST_TASKS: Route<UrlQuery<TaskListQuery>, NoBody, List<Task>> =
        Route::get("/vps-tasks")
        .paged()
        .may(Privilege::ServerRead)
        .by_customer()
        .operation_id("listVpsTasks")
        .reads_past();

    /// A task with its progress.
    pub const SHOW_TASK: Route<NoQuery, NoBody, Task> = Route::get("/vps-tasks/{task}")
        .may(Privilege::ServerRead)
        .waits()
        .operation_id("showVpsTask")
        .reads_past();

    /// Undoes a task that has not ended. Needs the privilege that starting it needs.
    pub const CANCEL_TASK: Route<NoQuery, NoBody, Written> =
        Route::post("/vps-tasks/{task}/cancel")
        .may(Privilege::ServerOperate)
        .operation_id("cancelVpsTask");

    /// The open batches and the last ended ones, the newest first.
    pub const LIST_BATCHES: Route<NoQuery, NoBody, List<Batch>> = Route::get("/vps-batches")
        .may(Privilege::ServerRead)
        .reads_present();

    /// Starts, stops, restarts, moves, copies, backs up or updates many servers, a few at a time.
    /// Needs the privilege that one server needs.
    pub const ORDER_BATCH: Route<NoQuery, JsonBody<PostServerBatch>, Batch> =
        Route::post("/vps-batches")
        .may(Privilege::ServerRead)
        .answers(202, "It has begun.");

    /// The progress of a batch, with one page of its servers.
    pub const SHOW_BATCH: Route<UrlQuery<PageQuery>, NoBody, Batch> =
        Route::get("/vps-batches/{id}")
        .paged()
        .may(Privilege::ServerRead)
        .reads_present();

    /// What the command of an update has printed in one server. It is kept as long as the update's
    /// snapshot.
    pub const SHOW_UPDATE_OUTPUT: Route<NoQuery, NoBody, UpdateOutput> =
        Route::get("/vps-batches/{id}/outputs/{vps}")
        .may(Privilege::ServerEnter)
        .reads_present();

    /// Leaves the servers alone that still wait. Those at work finish.
    pub const CANCEL_BATCH: Route<NoQuery, NoBody, Written> =
        Route::post("/vps-batches/{id}/cancel")
        .may(Privilege::ServerRead);
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TaskListQuery {
    /// Only those of this server.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// A part of the server's name or customer.
    #[serde(default)]
    pub q: String,
    /// Only those in this state.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["running", "completed", "failed", "cancelled"]))
    )]
    pub state: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
