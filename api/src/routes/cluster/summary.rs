//! The dashboard's numbers.

use api_types::cluster::Summary;
use api_types::routes;

use crate::dto::summary::summary;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::SHOW_SUMMARY, show)];

async fn show(mut call: Call) -> Result<Reply<Summary>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let cluster = context.cluster();
    let now = context.now();
    context.json(&context.view(|views| summary(views, &cluster, now)))
}
