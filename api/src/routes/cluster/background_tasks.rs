//! The background tasks of this host.

use api_types::Time;
use api_types::cluster::{BackgroundTaskActivity, BackgroundTaskStatus, RunsOn};
use api_types::routes;

use crate::dto::page::List;
use crate::error::ApiError;
use crate::ports::{self, BackgroundTaskView};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::LIST_BACKGROUND_TASKS, list)];

async fn list(mut call: Call) -> Result<Reply<List<BackgroundTaskStatus>>, ApiError> {
    let instead =
        "this endpoint shows the present; the host's log has the problems of earlier runs";
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    let items: Vec<BackgroundTaskStatus> = reads
        .background_tasks()
        .into_iter()
        .map(background_task)
        .collect();
    context.json(&List::whole(items, reads.cluster().applied, context.now()))
}

fn background_task(
    BackgroundTaskView {
        name,
        runs_on,
        activity,
        runs,
        last_run,
        problem,
        progress,
    }: BackgroundTaskView,
) -> BackgroundTaskStatus {
    BackgroundTaskStatus {
        name: name.to_owned(),
        runs_on: match runs_on {
            ports::RunsOn::EveryHost => RunsOn::EveryHost,
            ports::RunsOn::LeaderOnly => RunsOn::Leader,
        },
        activity: match activity {
            ports::BackgroundTaskActivity::Runs => BackgroundTaskActivity::Running,
            ports::BackgroundTaskActivity::Waits => BackgroundTaskActivity::Waiting,
            ports::BackgroundTaskActivity::StandsBy => BackgroundTaskActivity::Standby,
        },
        runs,
        last_run: last_run.map(Time::from),
        problem,
        progress,
    }
}
