//! The handshake of the WebSockets that lead into a server.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell starts one task for each WebSocket"
)]

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_protocol::session::MAX_BODY;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, UPGRADE};
use http::{HeaderValue, StatusCode};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Message, Role, WebSocketConfig};
use warp::reply::Response;

use crate::error::ApiError;
use crate::routes::call::Call;

/// The text that RFC 6455, section 4.2.2, appends to the client's key.
const WEBSOCKET_KEY_SUFFIX: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// How long a client has to receive the last message and close the WebSocket.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// Answers the request for a WebSocket, and then calls `serve` with it.
pub(super) fn accept<F: Future<Output = ()> + Send>(
    mut call: Call,
    advice: &str,
    serve: impl FnOnce(Socket) -> F + Send + 'static,
) -> Result<Response, ApiError> {
    let request = &mut call.request;
    let is_websocket = request
        .header("upgrade")
        .is_some_and(|name| name.eq_ignore_ascii_case("websocket"))
        && request.header("sec-websocket-version") == Some("13");
    let accept = if is_websocket {
        request
            .header("sec-websocket-key")
            .and_then(websocket_accept_header)
    } else {
        None
    };
    let (Some(accept), Some(upgrade)) = (accept, request.upgrade.take()) else {
        return Err(ApiError::invalid_parameter(
            "Upgrade",
            format!("open this path as a WebSocket, or {advice}"),
        ));
    };
    tokio::spawn(async move {
        let Ok(connection) = upgrade.await else {
            return;
        };
        let limits = WebSocketConfig::default()
            .max_message_size(Some(1 + MAX_BODY))
            .max_frame_size(Some(1 + MAX_BODY));
        serve(Socket::from_raw_socket(TokioIo::new(connection), Role::Server, Some(limits)).await)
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
        .encode(digest(
            &SHA1_FOR_LEGACY_USE_ONLY,
            [key, WEBSOCKET_KEY_SUFFIX].concat().as_bytes(),
        ))
        .parse()
        .ok()
}

/// Sends the last messages, and waits until the client has closed the WebSocket.
pub(in crate::routes) async fn close(
    mut to_client: SplitSink<Socket, Message>,
    mut from_client: SplitStream<Socket>,
    last: Vec<Message>,
) {
    let closing = async {
        for message in last {
            to_client.send(message).await?;
        }
        // Closing with unread input would reset the connection, and could discard the last message.
        while from_client.next().await.transpose()?.is_some() {}
        Ok::<_, tokio_tungstenite::tungstenite::Error>(())
    };
    drop(timeout(CLOSE_TIMEOUT, closing).await);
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
