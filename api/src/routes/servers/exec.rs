//! A command or a shell in a server, over a WebSocket.
//!
//! The client's first message is an [`Exec`] in JSON. Every later message, in both directions, is
//! a [`Frame`]: its kind in one byte, and then its body.

use std::future::pending;
use std::time::Duration;

use api_types::routes;
use engine_protocol::session::{Exec, Frame, SessionRequest};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use log_format::event::GuestAccess;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::protocol::Message;
use warp::reply::Response;

use super::server_access::{ServerAccess, api_error};
use super::setup::check_variables;
use super::websocket::{self, Socket};
use crate::error::{ApiError, Code};
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::EXEC_IN_SERVER, open_websocket)];

/// The most bytes of the client's first message, which holds the command.
const MAX_COMMAND_BYTES: usize = 128 << 10;

async fn open_websocket(mut call: Call) -> Result<Response, ApiError> {
    let server_access = ServerAccess::of_server(&mut call).await?;
    websocket::accept(call, "use `palisade server exec`", async move |socket| {
        serve(&server_access, socket).await
    })
}

async fn serve(server_access: &ServerAccess, socket: Socket) {
    let (mut to_client, mut from_client) = socket.split();
    let session = async {
        let GuestSession { input, output } = start_command(server_access, &mut from_client).await?;
        tokio::select! {
            error = forward_input(&mut from_client, input) => Err(error),
            result = forward_output(output, &mut to_client, server_access.app.limits.heartbeat) => result,
        }
    };
    // The session is dropped here, which ends the command if it still runs.
    let result = tokio::select! {
        biased;
        error = server_access.wait_until_access_ends() => Err(error),
        result = session => result,
    };
    // The error is sent in the same form as `Frame::Failed`, but with the API's error code.
    let text = result
        .err()
        .map(|error| format!("{} {}", error.code(), error.detail()));
    let failure = text.map(|text| Message::binary([&[Frame::FAILED], text.as_bytes()].concat()));
    websocket::close(
        to_client,
        from_client,
        failure.into_iter().chain([Message::Close(None)]).collect(),
    )
    .await;
}

async fn start_command(
    server_access: &ServerAccess,
    from_client: &mut SplitStream<Socket>,
) -> Result<GuestSession, ApiError> {
    let unreadable = |why: &str| {
        let example = r#"{"command": ["ls", "/"]}"#;
        ApiError::new(
            Code::InvalidJson,
            format!("the first message {why}; send a text such as {example}"),
        )
    };
    let Ok(Some(Ok(Message::Text(text)))) =
        timeout(server_access.app.limits.body_time, from_client.next()).await
    else {
        return Err(unreadable("is missing"));
    };
    if text.len() > MAX_COMMAND_BYTES {
        return Err(unreadable("is longer than 128 KiB"));
    }
    let exec: Exec = serde_json::from_str(&text)
        .map_err(|error| unreadable(&format!("cannot be read: {error}")))?;
    check_variables(&exec.env)?;
    let user = exec.user.clone().unwrap_or_else(|| "root".to_owned());
    let access = match exec.command.first() {
        Some(program) => GuestAccess::Command {
            program: program.clone(),
            user,
        },
        None => GuestAccess::Shell { user },
    };
    server_access
        .record_and_open(access, SessionRequest::Exec(server_access.server(), exec))
        .await
}

/// Forwards the client's frames until the client disconnects or sends an invalid message.
async fn forward_input(
    from_client: &mut SplitStream<Socket>,
    input: mpsc::Sender<Frame>,
) -> ApiError {
    while let Some(Ok(message)) = from_client.next().await {
        let frame = match message {
            Message::Binary(bytes) => Frame::from_message(&bytes),
            Message::Ping(_) | Message::Pong(_) => continue,
            Message::Text(_) | Message::Close(_) | Message::Frame(_) => None,
        };
        let Some(frame @ (Frame::Data(_) | Frame::End | Frame::Resize(_))) = frame else {
            break;
        };
        if input.send(frame).await.is_err() {
            // The command has ended, and its exit code is on the way.
            return pending().await;
        }
    }
    ApiError::new(
        Code::InvalidParameter,
        "send binary messages of the kinds 0, 2 and 3, of up to 256 KiB",
    )
}

/// Forwards the command's frames, up to its exit code. Pings keep proxies from closing an idle
/// shell, and reveal a client that is gone.
async fn forward_output(
    mut output: mpsc::Receiver<Frame>,
    to_client: &mut SplitSink<Socket, Message>,
    ping_interval: Duration,
) -> Result<(), ApiError> {
    loop {
        let message = match timeout(ping_interval, output.recv()).await {
            Ok(Some(Frame::Failed(problem))) => return Err(api_error(problem)),
            Ok(Some(frame)) => Message::binary(frame.into_message()),
            Ok(None) => return Ok(()),
            Err(_) => Message::Ping(bytes::Bytes::new()),
        };
        if to_client.send(message).await.is_err() {
            return Ok(());
        }
    }
}
