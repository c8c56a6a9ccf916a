//! The wire format of a source's requests and a site's answers.
//!
//! A message is JSON in the `Data` frames of a session, followed by `End`. A `Failed` frame
//! replaces an answer, and an empty `Data` frame means that the answer is still to come. Servers
//! are named by their ids at the source.

use std::time::Duration;

use consensus::rt::bulk::RawStream;
use engine_protocol::session::{Frame, MAX_BODY};
use engines::session::{read_frame, write_frame};
use log_format::event::{Problem, ProblemCode};
pub(in crate::runtime::compute) use projections::sites::request::SiteRequest;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

/// The most bytes of a message between paired clusters. Half a million blocks fit.
pub(super) const MAX_MESSAGE_BYTES: usize = 16 << 20;
/// How long the other side may be silent within a request.
pub(super) const SILENCE_TIMEOUT: Duration = Duration::from_secs(20);
/// The most frames of one message. A site sends an empty one each second while a server stops.
const MAX_FRAMES: usize = 2_048;

pub(super) fn unreachable_problem(why: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::TargetUnreachable, why)
}

pub(super) async fn send_frame(stream: &mut RawStream, frame: Frame) -> Result<(), Problem> {
    let written = timeout(SILENCE_TIMEOUT, write_frame(stream, frame)).await;
    written
        .map_err(|_| unreachable_problem("it does not read"))?
        .map_err(unreachable_problem)
}

pub(super) async fn send(stream: &mut RawStream, message: &impl Serialize) -> Result<(), Problem> {
    for part in serde_json::to_vec(message)
        .map_err(unreachable_problem)?
        .chunks(MAX_BODY)
    {
        send_frame(stream, Frame::Data(part.to_vec())).await?;
    }
    send_frame(stream, Frame::End).await
}

/// Reads a message. The inner error is the other side's refusal.
pub(super) async fn read<T: DeserializeOwned>(
    stream: &mut RawStream,
    max_bytes: usize,
) -> Result<Result<T, Problem>, Problem> {
    let mut json = Vec::new();
    for _ in 0..MAX_FRAMES {
        let frame = timeout(SILENCE_TIMEOUT, read_frame(stream))
            .await
            .map_err(|_| unreachable_problem("it has fallen silent"))?;
        match frame.map_err(unreachable_problem)? {
            Frame::Data(part) if json.len() + part.len() <= max_bytes => json.extend(part),
            Frame::End => {
                let unknown = |_| {
                    Problem::new(
                        ProblemCode::Invalid,
                        "this version cannot read the other cluster's message",
                    )
                };
                return serde_json::from_slice(&json).map(Ok).map_err(unknown);
            }
            Frame::Failed(problem) => return Ok(Err(problem)),
            Frame::Data(_) | Frame::Errors(_) | Frame::Resize(_) | Frame::Exit(_) => break,
        }
    }
    Err(Problem::new(
        ProblemCode::Invalid,
        "the other cluster's message is too long",
    ))
}
