//! Routes for the tasks that create, copy and move servers. The separate route `/tasks`
//! lists the background tasks of the host process.

pub(super) mod batches;
pub(super) mod idle;

use api_types::List;
use api_types::access::Written;
use api_types::compute::TaskState;
use api_types::routes::{self, TaskListQuery, UrlQuery};
use http::StatusCode;
use log_format::ids::TaskId;
use projections::access::SYSTEM;
use projections::common::Refused;
use projections::inventory::Task;
use projections::model::{ComputeCommand, ReadModels};

use super::compute::{fetch_task_progress, find_by_prefix, find_server, paginate};
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, NameSearch};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::visibility::Viewer;
use idle::fetch_health_for_waiting_tasks;

pub(super) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_TASKS, list_tasks),
    bind!(routes::SHOW_TASK, show_task),
    // The cancel command also checks for the privilege that was needed to start the task.
    bind!(routes::CANCEL_TASK, cancel_task),
];

fn task_from_path(call: &Call, views: &ReadModels) -> Result<TaskId, ApiError> {
    let rights = call.rights()?;
    let visible = views
        .compute
        .inventory()
        .tasks()
        .filter(|task| Viewer { rights, views }.sees_task(task));
    find_by_prefix("task", visible.map(|task| task.id), call.path_value("task"))
}

async fn list_tasks(
    mut call: Call,
    query: UrlQuery<TaskListQuery>,
) -> Result<Reply<List<api_types::compute::Task>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let TaskListQuery {
        server,
        q,
        state,
        page,
        per,
    } = call.query(query)?;
    let search = NameSearch::new(&q);
    let state = page::parse_word("state", state.as_deref(), TaskState::WORDS)?;
    let page = page::parse(page, per)?;
    let rights = call.rights()?.clone();
    let app = call.app.clone();
    let server = server
        .map(|typed| context.view(|views| find_server(views, &rights, &typed)))
        .transpose()?;
    let is_of_requested_server = |task: &Task| {
        server.is_none() || [task.server(), task.server_read_from()].contains(&server)
    };
    let is_followed = |task: &Task| {
        is_of_requested_server(task)
            && rights.has_access_to(
                task.subject
                    .as_ref()
                    .map_or(SYSTEM, |subject| &subject.customer),
            )
    };
    let health = context
        .fetch_unless_past(fetch_health_for_waiting_tasks(&app, is_followed))
        .await;
    let progress = context
        .fetch_unless_past(fetch_task_progress(&app, is_followed))
        .await;
    let now = context.now();
    context.json(&context.view(|views| {
        let compute_view = ComputeView {
            progress: &progress,
            health: &health,
            ..ComputeView::new(views, now)
        };
        let viewer = Viewer {
            rights: &rights,
            views,
        };
        let matches_search = |task: &Task| match &task.subject {
            Some(subject) => {
                search.matches(&subject.name)
                    || compute_view.customer_matches(&search, &subject.customer)
            }
            None => search.matches(task.image_name().unwrap_or(&task.at.pool)),
        };
        let has_state = |task: &Task| {
            state.is_none_or(|state| {
                task.end.as_ref().map_or("running", |(_, end)| end.name()) == state
            })
        };
        let tasks = views.compute.inventory().tasks().filter(|task| {
            is_of_requested_server(task)
                && viewer.sees_task(task)
                && has_state(task)
                && matches_search(task)
        });
        paginate(
            &call.pages,
            compute_view,
            Vec::from_iter(tasks),
            page,
            |task| task.id,
        )
        .map(|task| compute_view.task(task))
    }))
}

async fn show_task(mut call: Call) -> Result<Reply<api_types::compute::Task>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let id = context.view(|views| task_from_path(&call, views))?;
    let app = call.app.clone();
    context
        .fetch_unless_past(crate::routes::waiting::until(&app, call.wait(), |views| {
            super::compute::is_task_done(views, id)
        }))
        .await;
    let health = context
        .fetch_unless_past(fetch_health_for_waiting_tasks(&app, |task| task.id == id))
        .await;
    let progress = context
        .fetch_unless_past(fetch_task_progress(&app, |task| task.id == id))
        .await;
    let now = context.now();
    let task = context.view(|views| {
        let compute_view = ComputeView {
            progress: &progress,
            health: &health,
            ..ComputeView::new(views, now)
        };
        views
            .compute
            .inventory()
            .task(id)
            .map(|task| compute_view.task(task))
    });
    context.json(&task.ok_or_else(|| Refused::NotFound("task", id.to_string()))?)
}

async fn cancel_task(mut call: Call) -> Result<Reply<Written>, ApiError> {
    call.catch_up_with_log().await;
    let id = task_from_path(&call, &call.app.ports.reads.views())?;
    call.submit_compute(StatusCode::OK, ComputeCommand::Cancel(id))
        .await
}
