//! The dashboard's numbers.

use api_types::cluster::Summary;
use api_types::routes;

use super::call::Call;
use super::read_context::ReadContext;
use super::respond::Reply;
use super::route::{Binding, bind};
use crate::dto::summary::summary;
use crate::error::ApiError;

pub(super) const ROUTES: &[Binding] = &[bind!(routes::SHOW_SUMMARY, show)];

async fn show(mut call: Call) -> Result<Reply<Summary>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let cluster = context.cluster();
    let now = context.now();
    context.json(&context.view(|views| summary(views, &cluster, now)))
}
