//! The host's end of a session, on any connection: to its engine service, or to another host.

use std::io;

use engine_protocol::session::{Frame, HEAD_BYTES, SessionRequest};
use log_format::event::{Problem, ProblemCode};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::UnixStream;

use crate::client::{Client, with_restart_advice};
use crate::wire::Request;

impl Client {
    /// Returns a connection on which the service has accepted this session.
    pub async fn open_session(&self, request: SessionRequest) -> Result<UnixStream, Problem> {
        let opened = self
            .open_stream(&Request::Session(request))
            .await
            .unwrap_or_else(|error| {
                let detail = format!("the engine service does not answer: {error}");
                Err(Problem::new(ProblemCode::EnginesUnreachable, detail))
            });
        opened.map_err(with_restart_advice)
    }
}

/// Reads the next frame. If the future is dropped within a frame, the connection is unusable.
pub async fn read_frame(input: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
    let mut head = [0; HEAD_BYTES];
    input.read_exact(&mut head).await?;
    let (kind, length) = Frame::read_head(head).ok_or(io::ErrorKind::InvalidData)?;
    let mut body = vec![0; length];
    input.read_exact(&mut body).await?;
    Ok(Frame::from_parts(kind, body).ok_or(io::ErrorKind::InvalidData)?)
}

/// Writes a frame and flushes it.
pub async fn write_frame(output: &mut (impl AsyncWrite + Unpin), frame: Frame) -> io::Result<()> {
    output.write_all(&frame.encode()).await?;
    output.flush().await
}
