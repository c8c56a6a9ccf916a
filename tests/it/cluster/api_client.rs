//! A client of a host's API: one connection per request, no retries.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::Answer;
use config::LOCAL_TOKEN;
use serde_json::Value;

/// Longer than a host keeps a command waiting for a leader.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A client of one host.
#[derive(Debug, Clone)]
pub(crate) struct ApiClient {
    address: SocketAddr,
    token: PathBuf,
}

/// A request with an optional body.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    /// The `Idempotency-Key`; omitted if empty.
    pub(crate) key: &'a str,
    pub(crate) body: &'a Value,
}

impl ApiClient {
    /// A client of the host with this API address and data directory.
    pub(crate) fn new(address: SocketAddr, data: &Path) -> Self {
        Self {
            address,
            token: data.join(LOCAL_TOKEN),
        }
    }

    /// The URL that all paths start with.
    pub(crate) fn url(&self) -> String {
        format!("http://{}/api/v1", self.address)
    }

    /// The body of a successful read; `None` if the host refuses it or does not respond.
    pub(crate) fn get(&self, path: &str) -> Option<Value> {
        self.call("GET", path)
            .ok()
            .filter(|answer| answer.status == 200)
            .map(|answer| answer.body)
    }

    /// Sends a request without a body.
    pub(crate) fn call(&self, method: &str, path: &str) -> io::Result<Answer> {
        self.send(&Request {
            method,
            path,
            key: "",
            body: &Value::Null,
        })
    }

    /// Sends a request once. The token is read each time, because each start of a host creates a
    /// new one.
    pub(crate) fn send(&self, request: &Request<'_>) -> io::Result<Answer> {
        let token = std::fs::read_to_string(&self.token)?;
        let mut stream = TcpStream::connect_timeout(&self.address, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(self.request_text(request, token.trim()).as_bytes())?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response)?;
        parse(&response)
            .ok_or_else(|| io::Error::new(ErrorKind::UnexpectedEof, "incomplete response"))
    }

    fn request_text(&self, request: &Request<'_>, token: &str) -> String {
        let Request {
            method,
            path,
            key,
            body,
        } = request;
        let address = self.address;
        let key = if key.is_empty() {
            String::new()
        } else {
            format!("idempotency-key: {key}\r\n")
        };
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let length = body.len();
        format!(
            "{method} /api/v1{path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n{key}\
             connection: close\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
        )
    }
}

/// Parses a complete response; `None` if the body is shorter than announced, as when the host was
/// killed.
fn parse(bytes: &[u8]) -> Option<Answer> {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n")?;
    let head = std::str::from_utf8(&bytes[..end]).ok()?;
    let mut lines = head.split("\r\n");
    let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
    let fields = lines.filter_map(|line| line.split_once(": "));
    let mut lengths = fields.filter(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let length: usize = lengths.next()?.1.parse().ok()?;
    let body = bytes.get(end + 4..).filter(|body| body.len() == length)?;
    Some(Answer {
        status,
        body: serde_json::from_slice(body).unwrap_or(Value::Null),
        behind: None,
        tag: None,
    })
}
