//! An HTTP server on a simulated host (`World`), and a client that talks to it over TCP.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use http::{HeaderMap, Method, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper_util::rt::TokioIo;
use ipnet::IpNet;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::world::{METRICS_TOKEN, World, random};
use crate::ports::{Ports, Reads, Submit};
use crate::{Config, HttpServer, Limits, LocalToken, Transport};

/// A running HTTP server on a simulated host.
pub(super) struct Host {
    pub(super) world: Arc<World>,
    pub(super) http_server: HttpServer,
    pub(super) local_token: String,
    pub(super) stop: watch::Sender<bool>,
}

impl Host {
    pub(super) fn start() -> Self {
        Self::start_with(Transport::PlainOnLoopback, Limits::default(), vec![])
    }

    /// A host whose published feed is open to this machine.
    pub(super) fn start_public() -> Self {
        let transport = Transport::PlainOnLoopback;
        let limits = Limits::default();
        Self::start_for("127.0.0.0/8".parse().ok(), transport, limits, vec![])
    }

    pub(super) fn start_with(transport: Transport, limits: Limits, names: Vec<String>) -> Self {
        Self::start_for(None, transport, limits, names)
    }

    fn start_for(
        subscriber: Option<IpNet>,
        transport: Transport,
        limits: Limits,
        names: Vec<String>,
    ) -> Self {
        let world = World::new();
        let random = random();
        let (token, local_token) = LocalToken::generate(&random).unwrap();
        let config = Config {
            transport,
            host_name: "pbx-a".to_owned(),
            version: "0.1.0".to_owned(),
            build: "b1".to_owned(),
            local_token: token,
            metrics_token: LocalToken::from_text(METRICS_TOKEN).unwrap(),
            names,
            subscribers: subscriber.into_iter().collect(),
            limits,
            console: |_| None,
        };
        let ports = Ports {
            submit: Arc::clone(&world) as Arc<dyn Submit>,
            reads: Arc::clone(&world) as Arc<dyn Reads>,
            audit: world.clone(),
            secrets: Arc::new(super::people::FakeSecrets::default()),
            delivery: Arc::new(super::mail::FakeDelivery),
            engines: Arc::new(super::compute::FixedMetrics),
            resource_metrics: Arc::new(super::resource_metrics::FakeMetrics(Arc::clone(&world))),
            health: Arc::new(super::alerts::FakeHealth(Arc::clone(&world))),
            random,
        };
        let (stop, stopped) = watch::channel(false);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let http_server = HttpServer::start(listener, config, ports, stopped).unwrap();
        Self {
            world,
            http_server,
            local_token,
            stop,
        }
    }

    pub(super) fn client(&self) -> Client {
        Client {
            address: self.http_server.address(),
            source: Ipv4Addr::LOCALHOST,
            headers: vec![],
        }
    }

    /// A client with this host's local token.
    pub(super) fn local_client(&self) -> Client {
        self.client()
            .with_header("authorization", &format!("Bearer {}", self.local_token))
    }

    /// A client that has signed in, with cookie and token.
    pub(super) async fn signed_in(&self) -> Client {
        let password = self.http_server.issue_one_time_password().unwrap();
        let answer = self
            .client()
            .post(
                "/api/v1/session",
                &serde_json::json!({ "password": password }),
            )
            .await;
        assert_eq!(answer.status, StatusCode::OK, "{}", answer.body);
        let cookie = answer
            .header("set-cookie")
            .split(';')
            .next()
            .unwrap()
            .to_owned();
        let token = answer.json()["csrf_token"].as_str().unwrap().to_owned();
        self.client()
            .with_header("cookie", &cookie)
            .with_header("x-csrf-token", &token)
    }
}

/// Sends requests, each over a connection of its own.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) address: SocketAddr,
    source: Ipv4Addr,
    headers: Vec<(String, String)>,
}

/// An answer that was read to its end.
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: String,
}

impl Answer {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }

    /// A header's text; empty if it is absent.
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }

    /// The problem's code; checks the shape that every problem has.
    pub(super) fn code(&self) -> String {
        let problem = self.json();
        assert_eq!(self.header("content-type"), "application/problem+json");
        assert_eq!(problem["status"], self.status.as_u16());
        assert_eq!(problem["request_id"], self.header("x-request-id"));
        let code = problem["code"].as_str().unwrap().to_owned();
        assert_eq!(problem["type"], format!("urn:palisade:problem:{code}"));
        assert!(!problem["title"].as_str().unwrap().is_empty());
        assert!(!problem["detail"].as_str().unwrap().is_empty());
        code
    }
}

impl Client {
    pub(super) fn with_header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// The same client on another machine, numbered from 2.
    pub(super) fn on_machine(self, machine: u8) -> Self {
        Self {
            source: Ipv4Addr::new(127, 0, 0, machine),
            ..self
        }
    }

    pub(super) async fn connect(&self) -> TcpStream {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        // A bound socket keeps its port from all others for a minute, and these tests make more
        // requests in that time than there are ports.
        if self.source != Ipv4Addr::LOCALHOST {
            socket.bind((self.source, 0).into()).unwrap();
        }
        socket.connect(self.address).await.unwrap()
    }

    pub(super) fn without_header(mut self, name: &str) -> Self {
        self.headers.retain(|(header_name, _)| header_name != name);
        self
    }

    pub(super) async fn get(&self, path: &str) -> Answer {
        self.send(Method::GET, path, "").await
    }

    pub(super) async fn delete(&self, path: &str) -> Answer {
        self.send(Method::DELETE, path, "").await
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Answer {
        self.clone()
            .with_header("content-type", "application/json")
            .send(Method::POST, path, &body.to_string())
            .await
    }

    pub(super) async fn put(&self, path: &str, body: &Value) -> Answer {
        self.clone()
            .with_header("content-type", "application/json")
            .send(Method::PUT, path, &body.to_string())
            .await
    }

    pub(super) async fn patch(&self, path: &str, body: &Value) -> Answer {
        self.clone()
            .with_header("content-type", "application/json")
            .send(Method::PATCH, path, &body.to_string())
            .await
    }

    pub(super) async fn send(&self, method: Method, path: &str, body: impl AsRef<[u8]>) -> Answer {
        let response = self.open(method, path, body).await;
        let status = response.status();
        let headers = response.headers().clone();
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        Answer {
            status,
            headers,
            body: String::from_utf8(bytes.to_vec()).unwrap(),
        }
    }

    /// Sends a request and leaves the answer's body to the caller.
    #[expect(
        clippy::disallowed_methods,
        reason = "a connection needs a task that drives it"
    )]
    pub(super) async fn open(
        &self,
        method: Method,
        path: &str,
        body: impl AsRef<[u8]>,
    ) -> http::Response<Incoming> {
        let stream = self.connect().await;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
            .await
            .unwrap();
        tokio::spawn(connection.with_upgrades());
        let mut request = Request::builder().method(method).uri(path);
        if !self.headers.iter().any(|(name, _)| name == "host") {
            request = request.header("host", self.address.to_string());
        }
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let body = Full::new(Bytes::copy_from_slice(body.as_ref()));
        sender
            .send_request(request.body(body).unwrap())
            .await
            .unwrap()
    }
}
