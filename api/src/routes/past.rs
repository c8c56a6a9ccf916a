//! Positions in the log as queries name them, and the errors of reading the past.

use log_format::ids::LogIndex;
use log_format::time::Timestamp;

use crate::error::{ApiError, Code};
use crate::ports::{IndexOrTime, PastError};

/// Parses a parameter that names a position in the log.
pub(super) fn parse_at(parameter: &'static str, text: &str) -> Result<IndexOrTime, ApiError> {
    let index = text
        .parse()
        .ok()
        .map(|index| IndexOrTime::Index(LogIndex::new(index)));
    index
        .or_else(|| parse_instant(text).map(IndexOrTime::Time))
        .ok_or_else(|| {
            let advice = format!(
                "'{text}' is neither the number of an entry nor a time such as 2026-01-02T03:04:05Z"
            );
            ApiError::invalid_parameter(parameter, advice)
        })
}

/// The instant at which a time begins; for a day, its midnight in UTC.
pub(super) fn parse_instant(text: &str) -> Option<Timestamp> {
    projections::common::times::parse(text)
        .ok()
        .map(|span| span.first)
}

/// Converts the error for the client.
pub(super) fn past_error(error: PastError) -> ApiError {
    match error {
        PastError::Ahead { last, now } => {
            let reason = format!(
                "this host has applied entry {last}, and it is {now}; ask for that or earlier"
            );
            ApiError::invalid_parameter("at", reason)
                .with(|problem| problem.last = Some(last.get()))
        }
        PastError::Before { index, at } => {
            let reason = format!(
                "the log's first command is entry {index}, accepted at {at}; ask for that or later"
            );
            ApiError::invalid_parameter("at", reason)
                .with(|problem| problem.first = Some(index.get()))
        }
        PastError::Expired { nearest } => {
            let reason = format!(
                "events of that time have expired, so its state is not known exactly; the nearest that is known \
                 is entry {nearest}"
            );
            ApiError::invalid_parameter("at", reason)
                .with(|problem| problem.first = Some(nearest.get()))
        }
        PastError::Folding { folded, upto, left } => {
            let detail =
                format!("{folded} of {upto} entries are read; ask again after Retry-After");
            ApiError::new(Code::StillFolding, detail)
                .with(|problem| problem.folded = Some(folded.get()))
                .with(|problem| problem.upto = Some(upto.get()))
                .retry_after(left)
        }
        PastError::Busy => {
            let advice = "this host is reading the past for other requests; try again";
            ApiError::new(Code::Busy, advice).retry_soon()
        }
        PastError::Unreadable(why) => {
            let detail =
                format!("this host cannot read the past of its log ({why}); ask another host");
            ApiError::new(Code::Internal, detail)
        }
    }
}
