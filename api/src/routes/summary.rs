//! The dashboard's numbers.

use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::dto::summary::summary;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/summary", |call| Box::pin(show(call))).may(Privilege::SipRead)];

async fn show(mut call: Call) -> Result<Response, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let cluster = context.cluster();
    let now = context.now();
    context.json(&context.view(|views| summary(views, &cluster, now)))
}
