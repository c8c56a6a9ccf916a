//! `?wait=SECONDS`: holds an answer back until its work is done, so that a script need not poll.

use std::time::Duration;

use projections::model::ReadModels;

use crate::app::App;
use crate::error::ApiError;

/// The longest wait: enough to build a template.
const MAX_WAIT_SECONDS: u64 = 900;

pub(super) fn parse(text: &str) -> Result<Duration, ApiError> {
    let seconds = text
        .parse()
        .ok()
        .filter(|seconds| *seconds <= MAX_WAIT_SECONDS);
    let advice = || {
        format!(
            "{} is not a number of seconds up to {MAX_WAIT_SECONDS}",
            projections::common::quoted(text)
        )
    };
    seconds
        .map(Duration::from_secs)
        .ok_or_else(|| ApiError::invalid_parameter("wait", advice()))
}

/// Waits until `is_done` returns true, for at most `max_wait`.
pub(super) async fn until(app: &App, max_wait: Duration, is_done: impl Fn(&ReadModels) -> bool) {
    let mut applied = app.ports.reads.subscribe();
    let waiting =
        async { while !is_done(&app.ports.reads.views()) && applied.changed().await.is_ok() {} };
    if !max_wait.is_zero() {
        // A timeout is no error: the response shows the state that was reached.
        let _ = tokio::time::timeout(max_wait, waiting).await;
    }
}
