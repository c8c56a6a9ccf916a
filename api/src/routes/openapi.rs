//! The description of this API, as `make openapi` wrote it.

use warp::reply::Response;

use super::call::Call;
use super::respond;
use super::route::Route;
use crate::authorize::Permission;
use crate::error::ApiError;

const DOCUMENT: &str = include_str!("../../golden/openapi.json");

pub(super) const ROUTES: &[Route] =
    &[Route::get("/openapi.json", |call| Box::pin(show(call))).needs(Permission::SignedIn)];

async fn show(_: Call) -> Result<Response, ApiError> {
    Ok(respond::with_body("application/json", DOCUMENT))
}
