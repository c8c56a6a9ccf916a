//! The description of this API, as `make openapi` wrote it.

use api_types::routes;
use warp::reply::Response;

use super::call::Call;
use super::respond;
use super::route::{Binding, bind};
use crate::error::ApiError;

const DOCUMENT: &str = include_str!("../../golden/openapi.json");

pub(super) const ROUTES: &[Binding] = &[bind!(routes::SHOW_OPENAPI, show)];

async fn show(_: Call) -> Result<Response, ApiError> {
    Ok(respond::with_body("application/json", DOCUMENT))
}
