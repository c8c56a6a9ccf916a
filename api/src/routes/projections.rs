//! The projections of this host.

use http::StatusCode;
use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::respond;
use super::route::{Audit, Route};
use crate::dto::page::List;
use crate::dto::projection::{Projection, Rebuilding};
use crate::error::{ApiError, Code};

pub(super) const ROUTES: &[Route] = &[
    Route::get("/projections", |call| Box::pin(list(call))).may(Privilege::HostRead),
    Route::post("/projections/rebuild", |call| Box::pin(rebuild(call)))
        .may(Privilege::HostOperate)
        .audited(Audit::HostLog),
];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let instead = "this endpoint shows the present; `palisade replay --until` prints the hashes of the past";
    let context = ReadContext::of_present(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    let views = reads.projections().await.ok_or_else(|| {
        ApiError::new(Code::Busy, "this host did not hash its state in time; try again").retry_soon()
    })?;
    let items: Vec<Projection> = views.into_iter().map(Projection::from).collect();
    context.json(&List::whole(items, reads.cluster().applied, context.now()))
}

async fn rebuild(call: Call) -> Result<Response, ApiError> {
    let number = call.app.ports.submit.rebuild();
    respond::json(StatusCode::ACCEPTED, &Rebuilding { number })
}
