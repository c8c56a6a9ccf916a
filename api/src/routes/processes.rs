//! The processes of this host.

use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::dto::page::List;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/processes", |call| Box::pin(list(call))).may(Privilege::HostRead)];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let instead = "this endpoint shows the processes that run now";
    let context = ReadContext::of_present(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    context.json(&List::whole(reads.processes(), reads.cluster().applied, context.now()))
}
