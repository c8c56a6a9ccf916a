//! The command line as a client of the host's API. It signs in with an API token, or with the token
//! that a host on this machine keeps in its data directory.
//!
//! [`Client`] sends requests and returns each [`Answer`] as it came; `requests` turns answers into
//! types and failures. The certificate of a local host is pinned, and that of a remote one is
//! checked against CAs.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads files and opens connections"
)]

mod endpoint;
#[macro_use]
mod routes;
mod sessions;
mod trust;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use api_types::routes::PREFIX;
use config::{Config, LOCAL_TOKEN};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::SendRequest;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};

pub use self::endpoint::Endpoint;
pub use self::routes::{ChangeRequest, Segment, Unencoded};
pub use self::sessions::Socket;

/// Maximum size of an answer: a full page of the longest list fits.
const MAX_ANSWER_BYTES: usize = 8 << 20;

/// The longest JSON body of most routes. A host refuses a longer one without reading it.
const USUAL_MAX_BODY_BYTES: u64 = 64 << 10;

/// Address and credentials of a host's API.
pub struct Client {
    endpoint: Endpoint,
    token: String,
}

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

#[derive(Debug, Clone)]
pub struct Answer {
    pub status: u16,
    /// The body; null if there is none.
    pub body: Value,
    /// How many log entries the host is behind, or `unknown`; `None` once it has caught up.
    pub behind: Option<String>,
    /// The version number from the `ETag`, with which a later change can require that nothing has
    /// changed.
    pub tag: Option<u64>,
}

/// Why a request to the API failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The token is missing or cannot be read.
    #[error("read {} (is the host running, and are you its user or root?)", path.display())]
    Token {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The console's certificate cannot be read.
    #[error("read certificate {}", path.display())]
    Certificate {
        path: PathBuf,
        #[source]
        source: rustls_pki_types::pem::Error,
    },
    /// Nothing listens at the address.
    #[error("connect to {address} (is `palisade serve` running?)")]
    Connect {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    /// The server is not the expected one.
    #[error("verify the host at {address} ({advice})")]
    Handshake {
        address: SocketAddr,
        advice: &'static str,
        #[source]
        source: std::io::Error,
    },
    #[error("set up TLS")]
    Tls(#[from] rustls::Error),
    #[error("send the request (does a console answer at this address, and with this protocol?)")]
    Http(#[from] hyper::Error),
    /// The host has closed the connection before a long body was sent.
    #[error(
        "the request has {0} bytes, and the host takes {USUAL_MAX_BODY_BYTES} at most; shorten it"
    )]
    TooLong(u64),
    #[error("build the request")]
    Request(#[from] hyper::http::Error),
    /// The answer is too long or incomplete.
    #[error("read the answer")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
}

impl Client {
    /// Creates a client for the local host that has this configuration.
    pub fn new(config: &Config) -> Result<Self, ClientError> {
        let path = config.data.join(LOCAL_TOKEN);
        let token =
            std::fs::read_to_string(&path).map_err(|source| ClientError::Token { path, source })?;
        Ok(Self::with_token(
            Endpoint::local(config)?,
            token.trim().to_owned(),
        ))
    }

    /// A client that acts with the rights of this token.
    pub fn with_token(endpoint: Endpoint, token: String) -> Self {
        Self { endpoint, token }
    }

    /// The console's address, for links.
    pub fn console_url(&self) -> &str {
        &self.endpoint.url
    }

    pub fn address(&self) -> SocketAddr {
        self.endpoint.address
    }

    /// Opens a connection for callers that write HTTP themselves, from a given local address if
    /// any.
    pub async fn open(&self, from: Option<IpAddr>) -> Result<Box<dyn Stream>, ClientError> {
        self.endpoint.open(from).await
    }

    /// The text of an HTTP request, for a connection from [`Self::open`].
    pub fn raw_request_text(&self, change: &ChangeRequest, body: &str) -> String {
        let ChangeRequest { method, path } = change;
        let address = &self.endpoint.authority;
        let token = &self.token;
        let length = body.len();
        format!(
            "{method} {PREFIX}{path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n\
             content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
        )
    }

    /// Reads what is at a path from `api_path!`.
    pub async fn get(&self, path: &str) -> Result<Answer, ClientError> {
        self.ask("GET", path, None).await
    }

    /// Sends a change, with `body` as JSON.
    pub async fn send(
        &self,
        change: &ChangeRequest,
        body: Option<&Value>,
    ) -> Result<Answer, ClientError> {
        self.ask(change.method, &change.path, body).await
    }

    /// Sends one request, with `body` as JSON.
    pub async fn ask(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Answer, ClientError> {
        let request = self.build_request(method, path, body)?;
        let length = hyper::body::Body::size_hint(request.body()).lower();
        match send_request(self.open(None).await?, request).await {
            Err(ClientError::Http(_)) if length > USUAL_MAX_BODY_BYTES => {
                Err(ClientError::TooLong(length))
            }
            answer => answer,
        }
    }

    /// Sends a change that the host refuses if the resource's version has changed since it was
    /// read.
    pub async fn send_if_unchanged(
        &self,
        change: &ChangeRequest,
        body: &Value,
        version: u64,
    ) -> Result<Answer, ClientError> {
        let mut request = self.build_request(change.method, &change.path, Some(body))?;
        let tag = hyper::http::HeaderValue::from_str(&format!("\"{version}\""))
            .map_err(hyper::http::Error::from)?;
        request.headers_mut().insert(hyper::header::IF_MATCH, tag);
        send_request(self.open(None).await?, request).await
    }

    /// Uploads a file.
    pub async fn send_file(
        &self,
        change: &ChangeRequest,
        content_type: &str,
        file: Vec<u8>,
    ) -> Result<Answer, ClientError> {
        let mut request = self.build_request(change.method, &change.path, None)?;
        let content_type =
            hyper::http::HeaderValue::from_str(content_type).map_err(hyper::http::Error::from)?;
        request
            .headers_mut()
            .insert(hyper::header::CONTENT_TYPE, content_type);
        *request.body_mut() = Full::new(Bytes::from(file));
        send_request(self.open(None).await?, request).await
    }

    /// Streams a successful answer of any length to `out`. An error is returned as an answer.
    pub async fn fetch_file(
        &self,
        path: &str,
        out: &mut (dyn std::io::Write + Send),
    ) -> Result<Answer, ClientError> {
        let request = self.build_request("GET", path, None)?;
        let stream = TokioIo::new(self.open(None).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let driver = tokio::spawn(connection);
        let mut response = sender.send_request(request).await?;
        let status = response.status();
        let mut problem = Vec::new();
        while let Some(frame) = response.frame().await {
            let Ok(part) = frame?.into_data() else {
                continue;
            };
            if status.is_success() {
                out.write_all(&part)
                    .map_err(|error| ClientError::Body(error.into()))?;
            } else if problem.len() < MAX_ANSWER_BYTES {
                problem.extend_from_slice(&part);
            }
        }
        driver.abort();
        let body = serde_json::from_slice(&problem).unwrap_or(Value::Null);
        Ok(Answer {
            status: status.as_u16(),
            body,
            behind: None,
            tag: None,
        })
    }

    fn build_request(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Request<Full<Bytes>>, ClientError> {
        let bytes = body.map(Value::to_string).unwrap_or_default();
        Ok(Request::builder()
            .method(method)
            .uri(format!("{PREFIX}{path}"))
            .header("host", &self.endpoint.authority)
            .header(
                "user-agent",
                concat!("palisade/", env!("CARGO_PKG_VERSION")),
            )
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from(bytes)))?)
    }
}

/// Reads the pages of a list over one connection, which saves a TLS handshake for each page.
pub struct Pages {
    client: Client,
    open: Option<SendRequest<Full<Bytes>>>,
}

impl Pages {
    pub const fn new(client: Client) -> Self {
        Self { client, open: None }
    }

    /// Fetches one page. All calls must be made in the same runtime, which owns the connection.
    pub async fn get(&mut self, path: &str) -> Result<Answer, ClientError> {
        // The host may have closed the idle connection while the user was reading the last page.
        if let Some(sender) = &mut self.open
            && sender.ready().await.is_ok()
            && let Ok(answer) =
                exchange(sender, self.client.build_request("GET", path, None)?).await
        {
            return Ok(answer);
        }
        let stream = TokioIo::new(self.client.open(None).await?);
        let (sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        tokio::spawn(connection);
        exchange(
            self.open.insert(sender),
            self.client.build_request("GET", path, None)?,
        )
        .await
    }
}

async fn send_request(
    stream: Box<dyn Stream>,
    request: Request<Full<Bytes>>,
) -> Result<Answer, ClientError> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let driver = tokio::spawn(connection);
    let answer = exchange(&mut sender, request).await;
    driver.abort();
    answer
}

async fn exchange(
    sender: &mut SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Result<Answer, ClientError> {
    read_answer(sender.send_request(request).await?).await
}

async fn read_answer(
    response: hyper::Response<hyper::body::Incoming>,
) -> Result<Answer, ClientError> {
    let status = response.status();
    let behind = response
        .headers()
        .get("x-behind")
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned);
    let tag = response
        .headers()
        .get(hyper::header::ETAG)
        .and_then(|value| value.to_str().ok());
    let tag = tag.and_then(|text| text.trim_matches('"').parse().ok());
    let body = Limited::new(response.into_body(), MAX_ANSWER_BYTES)
        .collect()
        .await
        .map_err(ClientError::Body)?;
    let body = serde_json::from_slice(&body.to_bytes()).unwrap_or(Value::Null);
    Ok(Answer {
        status: StatusCode::as_u16(&status),
        body,
        behind,
        tag,
    })
}

/// Percent-encodes a text for use as a path segment or a query value.
pub fn percent_encoded(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'@');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Parses an argument that becomes a path segment. It must not be empty, since the path would then
/// name another route.
pub fn parse_non_empty(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() {
        Err("it is empty")
    } else {
        Ok(text.trim().to_owned())
    }
}
