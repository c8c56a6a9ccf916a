//! The background tasks of this host.

use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::dto::page::List;
use crate::dto::task::Task;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/tasks", |call| Box::pin(list(call))).may(Privilege::HostRead)];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let instead = "this endpoint shows the present; the host's log has the problems of earlier runs";
    let context = ReadContext::of_present(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    let items: Vec<Task> = reads.tasks().into_iter().map(Task::from).collect();
    context.json(&List::whole(items, reads.cluster().applied, context.now()))
}
