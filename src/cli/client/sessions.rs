//! The requests that stay open: a WebSocket for a command, and an upload of any length.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use http_body_util::StreamBody;
use hyper::StatusCode;
use hyper::body::{Bytes, Frame};
use hyper::client::conn::http1::handshake;
use hyper::header::{
    CONNECTION, CONTENT_TYPE, EXPECT, HeaderValue, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION,
    UPGRADE,
};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::sync::{Notify, mpsc};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::{Answer, ChangeRequest, Client, ClientError, read_answer};

/// How long an upload waits for `100 Continue`, which a proxy may not pass on.
const CONTINUE_TIMEOUT: Duration = Duration::from_secs(10);
/// The key of the handshake: any 16 bytes in base64. A random one only guards against a cache that
/// repeats an old answer, and the API forbids caching.
const WEBSOCKET_KEY: &str = "cGFsaXNhZGUgY29tbWFuZA==";

pub type Socket = WebSocketStream<TokioIo<Upgraded>>;

impl Client {
    /// Opens a WebSocket. The inner `Err` is the answer with which the host has refused it.
    pub async fn open_websocket(&self, path: &str) -> Result<Result<Socket, Answer>, ClientError> {
        let mut request = self.build_request("GET", path, None)?;
        let headers = [
            (CONNECTION, "upgrade"),
            (UPGRADE, "websocket"),
            (SEC_WEBSOCKET_VERSION, "13"),
            (SEC_WEBSOCKET_KEY, WEBSOCKET_KEY),
        ];
        request
            .headers_mut()
            .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        let (mut sender, connection) = handshake(TokioIo::new(self.open(None).await?)).await?;
        tokio::spawn(connection.with_upgrades());
        let response = sender.send_request(request).await?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return read_answer(response).await.map(Err);
        }
        let upgraded = TokioIo::new(hyper::upgrade::on(response).await?);
        Ok(Ok(
            Socket::from_raw_socket(upgraded, Role::Client, None).await
        ))
    }

    /// Uploads the chunks from a channel. An error in the channel aborts the upload, so that the
    /// host keeps nothing. No chunk is sent before the host has accepted the request, so a refusal
    /// is never lost.
    pub async fn upload(
        &self,
        change: &ChangeRequest,
        mut parts: mpsc::Receiver<io::Result<Vec<u8>>>,
    ) -> Result<Answer, ClientError> {
        let continue_received = Arc::new(Notify::new());
        let notify = Arc::clone(&continue_received);
        let frames = stream::once(async move {
            drop(tokio::time::timeout(CONTINUE_TIMEOUT, continue_received.notified()).await);
            stream::poll_fn(move |context| parts.poll_recv(context))
        });
        let frames = frames
            .flatten()
            .map(|part| part.map(|bytes| Frame::data(Bytes::from(bytes))))
            .boxed();
        let mut request = self
            .build_request(change.method, &change.path, None)?
            .map(|_| StreamBody::new(frames));
        request.headers_mut().insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/octet-stream"),
        );
        request
            .headers_mut()
            .insert(EXPECT, HeaderValue::from_static("100-continue"));
        hyper::ext::on_informational(&mut request, move |_| notify.notify_one());
        let (mut sender, connection) = handshake(TokioIo::new(self.open(None).await?)).await?;
        tokio::spawn(connection);
        read_answer(sender.send_request(request).await?).await
    }
}
