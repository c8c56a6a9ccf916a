//! Partial updates, which set some members of an object and keep the current values of the others.
//!
//! The command names the log entry at which those values were read. The leader refuses it if
//! another request has changed the object since, and the handler then runs again on the newer
//! state. So concurrent changes of different members both take effect.

use http::header::IF_MATCH;
use warp::reply::Response;

use super::call::Call;
use super::route::Binding;
use crate::error::{ApiError, Code};

/// Runs the handler of a route that merges.
pub(super) async fn run_with_retries(
    route: &Binding,
    mut call: Call,
) -> Result<Response, ApiError> {
    // A caller who sends `If-Match` wants a concurrent change reported, not merged.
    if call
        .request
        .headers
        .get(IF_MATCH)
        .is_some_and(|tag| tag != "*")
    {
        return (route.handler)(call).await;
    }
    let body = call.request.whole_body().await?;
    let mut round = 1;
    loop {
        // A missing quorum is ignored here: the write that follows reports it.
        call.app.ports.reads.confirm().await;
        let attempt = call.clone_for_present_state(body.clone());
        match (route.handler)(attempt).await {
            Err(error) if is_edit_conflict(&error) && round < api_types::MAX_CHANGE_ROUNDS => {
                round += 1
            }
            answer => return answer,
        }
    }
}

fn is_edit_conflict(error: &ApiError) -> bool {
    [Code::ChangedMeanwhile.text(), "user_changed"].contains(&error.code())
}
