//! The description of this API, as `make openapi` wrote it.

use api_types::routes;
use warp::reply::Response;

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::route::{Binding, bind};

const DOCUMENT: &str = include_str!("../../../golden/openapi.json");

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::SHOW_OPENAPI, show)];

async fn show(_: Call) -> Result<Response, ApiError> {
    Ok(respond::with_body("application/json", DOCUMENT))
}
