//! The accept loop. warp's own server has no time limit for headers, accepts 500 KB of them and
//! speaks HTTP/2 without TLS. This one speaks HTTP/1.1 only, and bounds everything that a client
//! can hold open ([`Limits`]).

#![expect(
    clippy::disallowed_methods,
    reason = "this shell starts a task for each connection"
)]

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::Service;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::task::JoinHandle;
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor};
use warp::reply::Response;

use crate::app::{App, Config, wait_for_stop};
use crate::auth::{AllowedHosts, Cookie};
use crate::connections::{OwnerSlots, SourcePrefix};
use crate::limits::Limits;
use crate::ports::{NoRandomness, Ports};
use crate::request::Connection;
use crate::routes;
use crate::sign_in_reporter::SignInReporter;
use crate::spare_slot::SpareSlots;
use crate::stall::{StallExemption, StallGuard};
use crate::tls::{self, Transport, TransportError};

/// How long the loop waits after a failed `accept`, for example without free file descriptors, so
/// that it does not spin.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

#[derive(Debug, Error)]
pub enum StartError {
    #[error("take over listening socket")]
    Listener(#[source] io::Error),
    #[error("prepare transport")]
    Transport(#[source] TransportError),
    #[error("start without randomness")]
    Random(#[source] NoRandomness),
}

/// A running HTTP server.
pub struct HttpServer {
    address: SocketAddr,
    app: Arc<App>,
    acceptor: Arc<watch::Sender<Option<TlsAcceptor>>>,
    accept_task: JoinHandle<()>,
}

/// Replaces the server's certificate, from the next connection on.
#[derive(Clone)]
pub struct CertificateSetter {
    by_name: tls::CertificatesByName,
    acceptor: Arc<watch::Sender<Option<TlsAcceptor>>>,
}

impl CertificateSetter {
    /// Presents this certificate to clients that ask for `name` (SNI). `pem` holds the key and the
    /// chain.
    pub fn set_for_name(&self, name: &str, pem: &[u8]) -> Result<(), TransportError> {
        let config = Arc::new(tls::server_config(pem, pem)?);
        self.by_name
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(name.to_owned(), config);
        Ok(())
    }

    /// Undoes [`Self::set_for_name`].
    pub fn remove(&self, name: &str) {
        self.by_name
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(name);
    }

    /// Uses this certificate from now on. A server of plain HTTP ignores it.
    pub fn set(&self, certificates_pem: &[u8], key_pem: &[u8]) -> Result<(), TransportError> {
        let next = tls::acceptor_of(certificates_pem, key_pem)?;
        self.acceptor
            .send_if_modified(|acceptor| acceptor.as_mut().map(|old| *old = next).is_some());
        Ok(())
    }
}

/// The addresses from which users are signed in to this host.
#[derive(Clone)]
pub struct SessionSources {
    app: Arc<App>,
}

impl SessionSources {
    /// The addresses from which live sessions were used last.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        self.app.auth.session_addresses(self.app.clock())
    }
}

impl HttpServer {
    /// Starts to serve on a bound socket; needs a Tokio runtime. When `stop` turns true, the server
    /// accepts no more connections, and open requests get [`Limits::drain_time`] to finish.
    pub fn start(
        listener: TcpListener,
        config: Config,
        ports: Ports,
        stop: watch::Receiver<bool>,
    ) -> Result<Self, StartError> {
        listener
            .set_nonblocking(true)
            .map_err(StartError::Listener)?;
        let listener = tokio::net::TcpListener::from_std(listener).map_err(StartError::Listener)?;
        let address = listener.local_addr().map_err(StartError::Listener)?;
        let acceptor = tls::acceptor(&config.transport, address).map_err(StartError::Transport)?;
        let cookie = match config.transport {
            Transport::Tls { .. } => Cookie::Secure,
            Transport::PlainOnLoopback => Cookie::Loopback,
        };
        let app =
            Arc::new(App::new(config, cookie, ports, stop.clone()).map_err(StartError::Random)?);
        let acceptor = Arc::new(watch::Sender::new(acceptor));
        let accept_loop = AcceptLoop {
            by_name: Arc::clone(&app.certificates),
            acceptor: acceptor.subscribe(),
            limits: app.limits,
            stop,
        };
        let service = TowerToHyperService::new(warp::service(routes::filter(Arc::clone(&app))));
        let accept_task = tokio::spawn(accept_loop.serve(listener, service, Arc::clone(&app)));
        Ok(Self {
            address,
            app,
            acceptor,
            accept_task,
        })
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The handle for renewing the server's certificate.
    pub fn certificate_setter(&self) -> CertificateSetter {
        CertificateSetter {
            by_name: Arc::clone(&self.app.certificates),
            acceptor: Arc::clone(&self.acceptor),
        }
    }

    /// Replaces the accepted `Host` names with `names` and those in the transport's certificate.
    pub fn set_names(&self, names: Vec<String>, transport: &Transport) {
        *self
            .app
            .names
            .write()
            .unwrap_or_else(PoisonError::into_inner) = AllowedHosts::new(names, transport);
    }

    /// The handle for exempting users who are signed in from blocks.
    pub fn session_sources(&self) -> SessionSources {
        SessionSources {
            app: Arc::clone(&self.app),
        }
    }

    /// The handle for recording sign-ins in the cluster's log.
    pub fn sign_in_reporter(&self) -> SignInReporter {
        SignInReporter {
            app: Arc::clone(&self.app),
        }
    }

    /// Makes a one-time password for the administrator, valid for 15 minutes. Print it only at this
    /// host's own terminal. Hashing it takes some 30 ms.
    pub fn issue_one_time_password(&self) -> Result<String, NoRandomness> {
        self.app.auth.issue_password()
    }

    pub async fn join(self) {
        if let Err(error) = self.accept_task.await {
            tracing::error!(
                error = &error as &dyn std::error::Error,
                "the accept loop panicked"
            );
        }
    }
}

impl std::fmt::Debug for HttpServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

tokio::task_local! {
    /// Set in the tasks that serve a connection.
    static CONNECTION: ();
}

/// Whether the calling task serves one connection. A panic there ends only that connection.
pub fn is_serving_a_connection() -> bool {
    CONNECTION.try_with(|()| ()).is_ok()
}

/// What each connection needs from the accept loop.
#[derive(Clone)]
struct AcceptLoop {
    by_name: tls::CertificatesByName,
    acceptor: watch::Receiver<Option<TlsAcceptor>>,
    limits: Limits,
    stop: watch::Receiver<bool>,
}

impl AcceptLoop {
    async fn serve<S>(mut self, listener: tokio::net::TcpListener, service: S, app: Arc<App>)
    where
        S: Service<Request<Incoming>, Response = Response> + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
        S::Error: std::error::Error + Send + Sync,
    {
        // Local clients have separate slots, so that remote ones cannot block the command line.
        let [local_permits, remote_permits] =
            [(); 2].map(|()| Arc::new(Semaphore::new(self.limits.connections)));
        let slots = OwnerSlots::default();
        let mut spare_slots = SpareSlots::default();
        loop {
            let accepted = tokio::select! {
                accepted = accept(&listener) => accepted,
                () = wait_for_stop(&mut self.stop) => break,
            };
            let Some((socket, remote)) = accepted else {
                continue;
            };
            let is_local = app.ports.reads.is_own_address(remote.ip().to_canonical());
            let permit = Arc::clone(if is_local {
                &local_permits
            } else {
                &remote_permits
            })
            .try_acquire_owned();
            let slot = slots.try_acquire(
                (is_local, SourcePrefix::of(remote.ip())),
                self.limits.connections_per_address,
            );
            let regular_slot = permit.ok().zip(slot);
            let spare_slot = if regular_slot.is_none() && is_local {
                spare_slots.acquire_or_evict(self.limits.spare_connections)
            } else {
                None
            };
            if regular_slot.is_none() && spare_slot.is_none() {
                app.count_refused_connection(remote);
                continue;
            }
            let accept_loop = self.clone();
            let service = service.clone();
            let app = Arc::clone(&app);
            tokio::spawn(CONNECTION.scope((), async move {
                let _slot_guard = regular_slot;
                let connection = Connection {
                    remote,
                    is_local,
                    disconnect: Arc::new(Notify::new()),
                    spare_slot: spare_slot.clone(),
                    stall_exemption: StallExemption::default(),
                };
                let serving = accept_loop.accept_tls(socket, connection, service);
                let Some(spare_slot) = spare_slot else {
                    return serving.await;
                };
                tokio::select! {
                    () = serving => {}
                    () = spare_slot.evicted() => {}
                }
                if !spare_slot.is_kept() {
                    app.count_refused_connection(remote);
                }
            }));
        }
        drop(listener);
        let permit_count = u32::try_from(self.limits.connections).unwrap_or(u32::MAX);
        let drained = async {
            (
                local_permits.acquire_many(permit_count).await,
                remote_permits.acquire_many(permit_count).await,
            )
        };
        if tokio::time::timeout(self.limits.drain_time, drained)
            .await
            .is_err()
        {
            tracing::info!("closing connections that did not end in time");
        }
    }

    async fn accept_tls<S>(self, socket: TcpStream, connection: Connection, service: S)
    where
        S: Service<Request<Incoming>, Response = Response> + Send + Sync + 'static,
        S::Future: Send + 'static,
        S::Error: std::error::Error + Send + Sync,
    {
        let remote = connection.remote;
        // Disable Nagle's algorithm: responses are small, and events must not wait for a full
        // segment.
        if let Err(error) = socket.set_nodelay(true) {
            tracing::debug!(%remote, error = &error as &dyn std::error::Error, "set nodelay");
        }
        let guarded = StallGuard::new(socket, self.limits.stalled_write_time)
            .with_exemption(connection.stall_exemption.clone());
        let acceptor = self.acceptor.borrow().clone();
        match acceptor {
            None => self.serve_http(guarded, connection, service).await,
            Some(acceptor) => {
                let handshake = async {
                    let started_handshake =
                        LazyConfigAcceptor::new(Default::default(), guarded).await?;
                    let sni_config = started_handshake
                        .client_hello()
                        .server_name()
                        .and_then(|name| self.by_name.read().ok()?.get(name).cloned());
                    started_handshake
                        .into_stream(sni_config.unwrap_or_else(|| Arc::clone(acceptor.config())))
                        .await
                };
                match tokio::time::timeout(self.limits.handshake_time, handshake).await {
                    Ok(Ok(stream)) => self.serve_http(stream, connection, service).await,
                    Ok(Err(_)) | Err(_) => tracing::debug!(%remote, "tls handshake failed"),
                }
            }
        }
    }

    async fn serve_http<I, S>(mut self, stream: I, connection_info: Connection, service: S)
    where
        I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        S: Service<Request<Incoming>, Response = Response> + Send + Sync + 'static,
        S::Future: Send + 'static,
        S::Error: std::error::Error + Send + Sync,
    {
        let remote = connection_info.remote;
        let disconnect = Arc::clone(&connection_info.disconnect);
        let service_with_info =
            hyper::service::service_fn(move |mut request: Request<Incoming>| {
                request.extensions_mut().insert(connection_info.clone());
                service.call(request)
            });
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .header_read_timeout(self.limits.header_time)
            .max_buf_size(self.limits.header_bytes)
            .max_headers(self.limits.headers);
        let connection = builder
            .serve_connection(TokioIo::new(stream), service_with_info)
            .with_upgrades();
        tokio::pin!(connection);
        let result = tokio::select! {
            result = connection.as_mut() => result,
            () = disconnect.notified() => return tracing::debug!(%remote, "connection closed: its client reads too slowly"),
            () = wait_for_stop(&mut self.stop) => {
                connection.as_mut().graceful_shutdown();
                match tokio::time::timeout(self.limits.drain_time, connection.as_mut()).await {
                    Ok(result) => result,
                    Err(_) => return,
                }
            }
        };
        if let Err(error) = result {
            tracing::debug!(%remote, error = &error as &dyn std::error::Error, "connection ended");
        }
    }
}

async fn accept(listener: &tokio::net::TcpListener) -> Option<(TcpStream, SocketAddr)> {
    match listener.accept().await {
        Ok(accepted) => Some(accepted),
        Err(error) => {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "accept a connection"
            );
            tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            None
        }
    }
}
