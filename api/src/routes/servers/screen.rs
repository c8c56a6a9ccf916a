//! The screen of a virtual machine. Its WebSocket carries the VNC protocol in binary messages, as
//! noVNC expects. An error is sent as the WebSocket's close reason.

use api_types::routes;
use engine_protocol::session::{Frame, SessionRequest};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use log_format::event::GuestAccess;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Message};
use warp::reply::Response;

use super::server_access::{ServerAccess, api_error};
use super::websocket::{self, Socket};
use crate::error::ApiError;
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::OPEN_SERVER_SCREEN, open_screen)];

/// The longest reason for closing a WebSocket, by RFC 6455.
const MAX_REASON_BYTES: usize = 123;

async fn open_screen(mut call: Call) -> Result<Response, ApiError> {
    let server_access = ServerAccess::of_server(&mut call).await?;
    websocket::accept(
        call,
        "use the server's tab Screen in the console",
        async move |socket: Socket| {
            let (mut to_client, mut from_client) = socket.split();
            let result = tokio::select! {
                biased;
                error = server_access.wait_until_access_ends() => Err(error),
                result = relay(&server_access, &mut to_client, &mut from_client) => result,
            };
            let frame = result.err().map(|error| {
                let reason = error.detail().chars().scan(0, |bytes, next| {
                    *bytes += next.len_utf8();
                    (*bytes <= MAX_REASON_BYTES).then_some(next)
                });
                CloseFrame {
                    code: CloseCode::Policy,
                    reason: reason.collect::<String>().into(),
                }
            });
            websocket::close(to_client, from_client, vec![Message::Close(frame)]).await;
        },
    )
}

async fn relay(
    server_access: &ServerAccess,
    to_client: &mut SplitSink<Socket, Message>,
    from_client: &mut SplitStream<Socket>,
) -> Result<(), ApiError> {
    let GuestSession { input, mut output } = server_access
        .record_and_open(
            GuestAccess::Screen,
            SessionRequest::Screen(server_access.server()),
        )
        .await?;
    let forward_input = async {
        while let Some(Ok(message)) = from_client.next().await {
            if let Message::Binary(bytes) = message {
                // If the session has ended, its output says why.
                let _ = input.send(Frame::Data(bytes.into())).await;
            }
        }
    };
    let forward_output = async {
        loop {
            let message = match timeout(server_access.app.limits.heartbeat, output.recv()).await {
                Ok(Some(Frame::Data(bytes))) => Message::binary(bytes),
                Ok(Some(Frame::Failed(problem))) => return Err(api_error(problem)),
                Ok(_) => return Ok(()),
                Err(_) => Message::Ping(bytes::Bytes::new()),
            };
            if to_client.send(message).await.is_err() {
                return Ok(());
            }
        }
    };
    tokio::select! {
        () = forward_input => Ok(()),
        result = forward_output => result,
    }
}
