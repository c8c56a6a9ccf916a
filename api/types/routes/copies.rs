//! The routes of snapshots, schedules and backups.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{Audit, ErrorCase, JsonBody, NoBody, NoQuery, PageQuery, Parameter, Route, UrlQuery};
use crate::List;
use crate::access::Written;
use crate::compute::{
    Dataset, DatasetWritten, LinkMeasured, PatchDataset, PatchSchedule, Point, PostDataset,
    PostLinkMeasure, PostRestore, PostSchedule, PostServerRollback, PostServerSnapshot, Run,
    RunStarted, RunWithTasks, RunsStarted, Schedule, StartedTask,
};

routes! {
    /// Starts the task that takes a snapshot of a virtual server.
    pub const TAKE_SERVER_SNAPSHOT: Route<NoQuery, JsonBody<PostServerSnapshot>, StartedTask> =
        Route::post("/vps/{vps}/snapshots")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("takeVpsSnapshot")
        .answers(202, "It has begun.");

    /// Removes a snapshot.
    pub const REMOVE_SERVER_SNAPSHOT: Route<NoQuery, NoBody, Written> =
        Route::delete("/vps/{vps}/snapshots/{label}")
        .may(Privilege::ServerEdit)
        .operation_id("removeVpsSnapshot")
        .parameters(&[Parameter::Path("label", "The snapshot's label.")]);

    /// Starts the task that gives a virtual server the data of a snapshot, a recovery point or a
    /// backup. The replaced data is kept as a snapshot.
    pub const ROLL_SERVER_BACK: Route<NoQuery, JsonBody<PostServerRollback>, StartedTask> =
        Route::post("/vps/{vps}/rollback")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("rollVpsBack")
        .answers(202, "It has begun.");

    /// The replication jobs and backup jobs, with their next 24 hours; all of them unless a page is
    /// asked for.
    pub const LIST_SCHEDULES: Route<UrlQuery<ScheduleListQuery>, NoBody, List<Schedule>> =
        Route::get("/schedules")
        .paged()
        .may(Privilege::HostRead)
        .reads_past();

    /// Adds a replication job or a backup job.
    pub const ADD_SCHEDULE: Route<NoQuery, JsonBody<PostSchedule>, Written> =
        Route::post("/schedules")
        .may(Privilege::ReplicationEdit)
        .answers(201, "Done.");

    /// One job.
    pub const SHOW_SCHEDULE: Route<NoQuery, NoBody, Schedule> = Route::get("/schedules/{schedule}")
        .may(Privilege::HostRead)
        .reads_past();

    /// Changes or pauses a job from its next slot on.
    pub const CHANGE_SCHEDULE: Route<NoQuery, JsonBody<PatchSchedule>, Written> =
        Route::patch("/schedules/{schedule}")
        .may(Privilege::ReplicationEdit)
        .merges();

    /// Removes a job. Its recovery points go with it; backups stay.
    pub const REMOVE_SCHEDULE: Route<NoQuery, NoBody, Written> =
        Route::delete("/schedules/{schedule}")
        .may(Privilege::ReplicationEdit);

    /// The last 50 runs of a job, the newest first.
    pub const LIST_RUNS: Route<UrlQuery<PageQuery>, NoBody, List<Run>> =
        Route::get("/schedules/{schedule}/runs")
        .paged()
        .may(Privilege::HostRead)
        .reads_past();

    /// Runs a job now, unless it runs.
    pub const RUN_SCHEDULE: Route<NoQuery, NoBody, RunStarted> =
        Route::post("/schedules/{schedule}/runs")
        .may(Privilege::ReplicationEdit)
        .answers(202, "It has begun.");

    /// A run with the task of each server.
    pub const SHOW_RUN: Route<NoQuery, NoBody, RunWithTasks> =
        Route::get("/schedules/{schedule}/runs/{run}")
        .may(Privilege::HostRead)
        .reads_past()
        .parameters(&[Parameter::Path("run", "The run's id, or its first digits.")]);

    /// Copies a virtual server now, with each of its replication jobs.
    pub const REPLICATE_SERVER: Route<NoQuery, NoBody, RunsStarted> =
        Route::post("/vps/{vps}/replicate")
        .may(Privilege::ReplicationEdit)
        .operation_id("replicateVps")
        .answers(202, "It has begun.");

    /// Backs a virtual server up now, with each of its backup jobs.
    pub const BACK_UP_SERVER: Route<NoQuery, NoBody, RunsStarted> =
        Route::post("/vps/{vps}/backup")
        .may(Privilege::ReplicationEdit)
        .operation_id("backUpVps")
        .answers(202, "It has begun.");

    /// Measures the link to a host or a site, and foretells the first copy of these servers.
    pub const MEASURE_LINK: Route<NoQuery, JsonBody<PostLinkMeasure>, LinkMeasured> =
        Route::post("/links/measure")
        .may(Privilege::ReplicationEdit)
        .audited(Audit::HostLog)
        .parameters(&[Parameter::Shared("IdempotencyKey")])
        .errors(&[
            ErrorCase::Described(502, "site_unreachable: the site does not answer."),
            ErrorCase::Shared(507, "DiskLow"),
        ]);

    /// The places for backups.
    pub const LIST_DATASETS: Route<NoQuery, NoBody, List<Dataset>> = Route::get("/datasets")
        .may(Privilege::HostRead)
        .reads_past();

    /// Adds a dataset, in a pool or in a restic repository.
    pub const ADD_DATASET: Route<NoQuery, JsonBody<PostDataset>, DatasetWritten> =
        Route::post("/datasets")
        .may(Privilege::ReplicationEdit)
        .answers(201, "Done.");

    /// Removes a dataset that no job uses.
    pub const REMOVE_DATASET: Route<UrlQuery<RemoveDatasetQuery>, NoBody, Written> =
        Route::delete("/datasets/{dataset}")
        .may(Privilege::ReplicationEdit)
        .parameters(&[Parameter::Path("dataset", "The dataset's name.")]);

    /// The backups of the caller's partitions, the newest first.
    pub const LIST_BACKUPS: Route<UrlQuery<BackupListQuery>, NoBody, List<Point>> =
        Route::get("/backups")
        .paged()
        .may(Privilege::ServerRead)
        .by_customer()
        .reads_past();

    /// Starts the task that makes a new server from a backup or a recovery point.
    pub const RESTORE_POINT: Route<NoQuery, JsonBody<PostRestore>, StartedTask> =
        Route::post("/points/{point}/restore")
        .may(Privilege::ServerEdit)
        .waits()
        .answers(202, "It has begun.");

    /// Starts the task that tries a backup or a recovery point in isolation.
    pub const CHECK_POINT: Route<NoQuery, NoBody, StartedTask> =
        Route::post("/points/{point}/check")
        .may(Privilege::ServerEdit)
        .waits()
        .answers(202, "It has begun.");

    /// Removes a backup or a recovery point.
    pub const REMOVE_POINT: Route<NoQuery, NoBody, Written> = Route::delete("/points/{point}")
        .may(Privilege::ReplicationEdit);

    /// Changes which backups a dataset keeps and tests. A restic repository can also get other keys
    /// or another host, and is opened again.
    pub const CHANGE_DATASET: Route<NoQuery, JsonBody<PatchDataset>, DatasetWritten> =
        Route::patch("/datasets/{dataset}")
        .may(Privilege::ReplicationEdit)
        .names_harm()
        .merges()
        .parameters(&[Parameter::Path("dataset", "The dataset's name.")]);

    /// Reads all data in a dataset's repository, and repairs what it can. The dataset then has the
    /// result.
    pub const CHECK_DATASET: Route<NoQuery, NoBody, StartedTask> =
        Route::post("/datasets/{dataset}/check")
        .may(Privilege::ReplicationEdit)
        .parameters(&[Parameter::Path("dataset", "The dataset's name.")])
        .answers(202, "The task has started.");
}

/// For compatibility, this route ignores unknown parameters.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ScheduleListQuery {
    /// A part of the job's name, or of the name or customer of one of its servers.
    pub q: String,
    /// Only those of this kind.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["replication", "backup"])))]
    pub kind: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveDatasetQuery {
    /// Remove its backups too.
    #[serde(default)]
    pub with_backups: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BackupListQuery {
    /// Only those in this dataset.
    pub dataset: Option<String>,
    /// Only those of the server with this name or id; without such a server, those of deleted ones.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
