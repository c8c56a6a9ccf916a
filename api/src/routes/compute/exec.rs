//! A command or a shell in a virtual server, over a WebSocket.
//!
//! The client's first message is an [`Exec`] in JSON. Every later message, in both directions, is
//! a [`Frame`]: its kind in one byte, and then its body.

#![expect(clippy::disallowed_methods, reason = "this shell starts one task for each WebSocket")]

use std::future::pending;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_protocol::session::{Exec, Frame, MAX_BODY, SessionRequest};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, UPGRADE};
use http::{HeaderValue, StatusCode};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use log_format::event::{GuestAccess, Privilege};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Message, Role, WebSocketConfig};
use warp::reply::Response;

use super::entering::{ServerAccess, api_error};
use super::setup::check_variables;
use crate::error::{ApiError, Code};
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::routes::route::Route;

pub(in crate::routes) const ROUTES: &[Route] =
    &[Route::get("/vps/{vps}/exec", |call| Box::pin(open_websocket(call))).may(Privilege::VpsEnter)];

/// The text that RFC 6455, section 4.2.2, appends to the client's key.
const WEBSOCKET_KEY_SUFFIX: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// The most bytes of the client's first message, which holds the command.
const MAX_COMMAND_BYTES: usize = 128 << 10;
/// How long a client has to take the last message and close the WebSocket.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

type Socket = WebSocketStream<TokioIo<Upgraded>>;

async fn open_websocket(mut call: Call) -> Result<Response, ApiError> {
    let visit = ServerAccess::of_server(&mut call).await?;
    let request = &mut call.request;
    let is_websocket = request.header("upgrade").is_some_and(|name| name.eq_ignore_ascii_case("websocket"))
        && request.header("sec-websocket-version") == Some("13");
    let accept =
        request.header("sec-websocket-key").filter(|_| is_websocket).and_then(websocket_accept_header);
    let (Some(accept), Some(upgrade)) = (accept, request.upgrade.take()) else {
        return Err(ApiError::invalid_parameter(
            "Upgrade",
            "open this path as a WebSocket, or use `palisade vps exec`",
        ));
    };
    tokio::spawn(async move {
        let Ok(connection) = upgrade.await else { return };
        let limits = WebSocketConfig::default()
            .max_message_size(Some(1 + MAX_BODY))
            .max_frame_size(Some(1 + MAX_BODY));
        serve(&visit, Socket::from_raw_socket(TokioIo::new(connection), Role::Server, Some(limits)).await)
            .await;
    });
    let mut response = Response::default();
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    response.headers_mut().extend([
        (CONNECTION, HeaderValue::from_static("upgrade")),
        (UPGRADE, HeaderValue::from_static("websocket")),
        (SEC_WEBSOCKET_ACCEPT, accept),
    ]);
    Ok(response)
}

fn websocket_accept_header(key: &str) -> Option<HeaderValue> {
    STANDARD
        .encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, [key, WEBSOCKET_KEY_SUFFIX].concat().as_bytes()))
        .parse()
        .ok()
}

async fn serve(visit: &ServerAccess, socket: Socket) {
    let (mut to_client, mut from_client) = socket.split();
    let session = async {
        let GuestSession { input, output } = start_command(visit, &mut from_client).await?;
        tokio::select! {
            error = forward_input(&mut from_client, input) => Err(error),
            result = forward_output(output, &mut to_client, visit.app.limits.heartbeat) => result,
        }
    };
    // The session is dropped here, which ends the command if it still runs.
    let result = tokio::select! {
        biased;
        error = visit.ended() => Err(error),
        result = session => result,
    };
    let closing = async {
        if let Err(error) = result {
            // The error is sent in the same form as `Frame::Failed`, but with the API's error code.
            let text = format!("{} {}", error.code(), error.detail());
            to_client.send(Message::binary([&[Frame::FAILED], text.as_bytes()].concat())).await?;
        }
        to_client.send(Message::Close(None)).await?;
        // Closing with unread input would reset the connection, and could discard the last message.
        while from_client.next().await.transpose()?.is_some() {}
        Ok::<_, tokio_tungstenite::tungstenite::Error>(())
    };
    drop(timeout(CLOSE_TIMEOUT, closing).await);
}

async fn start_command(
    visit: &ServerAccess,
    from_client: &mut SplitStream<Socket>,
) -> Result<GuestSession, ApiError> {
    let unreadable = |why: &str| {
        let example = r#"{"command": ["ls", "/"]}"#;
        ApiError::new(Code::InvalidJson, format!("the first message {why}; send a text such as {example}"))
    };
    let Ok(Some(Ok(Message::Text(text)))) = timeout(visit.app.limits.body_time, from_client.next()).await
    else {
        return Err(unreadable("is missing"));
    };
    if MAX_COMMAND_BYTES < text.len() {
        return Err(unreadable("is longer than 128 KiB"));
    }
    let exec: Exec =
        serde_json::from_str(&text).map_err(|error| unreadable(&format!("cannot be read: {error}")))?;
    check_variables(&exec.env)?;
    let user = exec.user.clone().unwrap_or_else(|| "root".to_owned());
    let access = match exec.command.first() {
        Some(program) => GuestAccess::Command { program: program.clone(), user },
        None => GuestAccess::Shell { user },
    };
    visit.enter(access, SessionRequest::Exec(visit.vps(), exec)).await
}

/// Forwards the client's frames until the client disconnects or sends an invalid message.
async fn forward_input(from_client: &mut SplitStream<Socket>, input: mpsc::Sender<Frame>) -> ApiError {
    while let Some(Ok(message)) = from_client.next().await {
        let frame = match message {
            Message::Binary(bytes) => Frame::from_message(&bytes),
            Message::Ping(_) | Message::Pong(_) => continue,
            Message::Text(_) | Message::Close(_) | Message::Frame(_) => None,
        };
        let Some(frame @ (Frame::Data(_) | Frame::End | Frame::Resize(_))) = frame else { break };
        if input.send(frame).await.is_err() {
            // The command has ended, and its exit code is on the way.
            return pending().await;
        }
    }
    ApiError::new(Code::InvalidParameter, "send binary messages of the kinds 0, 2 and 3, of up to 256 KiB")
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

#[cfg(test)]
mod tests {
    #[test]
    fn the_handshake_answers_the_example_of_its_standard() {
        assert_eq!(
            super::websocket_accept_header("dGhlIHNhbXBsZSBub25jZQ==").unwrap(),
            "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
        );
    }
}
