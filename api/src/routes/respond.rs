//! Builders for the usual responses.

use std::convert::Infallible;
use std::marker::PhantomData;

use api_types::access::Written;
use bytes::Bytes;
use futures_util::stream;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use log_format::ids::LogIndex;
use serde::Serialize;
use warp::reply::{Reply as _, Response};

use crate::error::{ApiError, Code};

/// A response whose body is a `T` as JSON.
pub(super) struct Reply<T> {
    response: Response,
    answer: PhantomData<fn() -> T>,
}

impl<T> Reply<T> {
    /// A response in the other form that a route declares beside `T`, such as CSV.
    pub(super) fn in_other_form(response: Response) -> Self {
        Self {
            response,
            answer: PhantomData,
        }
    }

    /// This reply as the second kind of success of a route whose answer is `A`.
    pub(super) fn into_other_answer<A>(self) -> Reply<A> {
        Reply::in_other_form(self.response)
    }

    pub(super) fn headers_mut(&mut self) -> &mut HeaderMap {
        self.response.headers_mut()
    }

    pub(super) fn extensions_mut(&mut self) -> &mut http::Extensions {
        self.response.extensions_mut()
    }

    pub(super) fn into_raw(self) -> Response {
        self.response
    }
}

pub(super) fn json<T: Serialize>(status: StatusCode, value: &T) -> Result<Reply<T>, ApiError> {
    let text = serde_json::to_string(value).map_err(|error| {
        tracing::error!(
            error = &error as &dyn std::error::Error,
            "write an answer as json"
        );
        ApiError::new(Code::Internal, "the answer could not be written")
    })?;
    let mut response = with_body("application/json", text);
    *response.status_mut() = status;
    Ok(Reply {
        response,
        answer: PhantomData,
    })
}

/// The response to a write, with the index of the log entry that has its events.
pub(super) fn written(status: StatusCode, index: LogIndex) -> Result<Reply<Written>, ApiError> {
    json(
        status,
        &Written {
            log_index: index.get(),
        },
    )
}

/// A text of this media type.
pub(super) fn with_body(media_type: &'static str, text: impl Into<Bytes>) -> Response {
    let text: Bytes = text.into();
    with_type(media_type, Response::new(text.into()))
}

/// A file that is written in chunks, as fast as the client reads it.
pub(super) fn file(
    media_type: &'static str,
    chunks: impl Iterator<Item = String> + Send + Sync + 'static,
) -> Response {
    let chunks = stream::iter(chunks.map(Ok::<_, Infallible>));
    with_type(media_type, warp::reply::stream(chunks).into_response())
}

fn with_type(media_type: &'static str, mut response: Response) -> Response {
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}
