//! Carries sessions to the engine service of any host: commands, files and images.
//!
//! ```text
//! API ─ channels ─ this host ─────────────────────────────────── its engine service
//!                      └─ raw stream ─ another host ─ unchanged ─ its engine service
//! ```
//! A raw stream begins with [`SESSION_STREAM_BYTE`] and a frame with the request. The other host
//! answers with `End` if its service has accepted the request, and otherwise with `Failed`.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use api::ports::GuestSession;
use consensus::rt::bulk::RawStream;
use engine_protocol::session::{Frame, SessionRequest};
use engines::session::{read_frame, write_frame};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::HostId;
use projections::access::SYSTEM;
use projections::common::Rejection;
use socket2::{SockRef, Socket, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::customer_sessions::SessionPermit;
use super::host::{EngineHost, SESSION_STREAM_BYTE};

/// The most frames that wait in each direction. A full queue makes their sender wait.
const QUEUED_FRAMES: usize = 2;
/// How long a service may take to accept a session. It may first have to mount a snapshot.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the other host has to read the last frame and close the connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The idle time before the first TCP keep-alive probe, and the interval between further ones.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// How often a host checks whether the other one has reset the connection.
const RESET_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl EngineHost {
    /// Opens a session for the cluster's own work.
    pub(crate) async fn open_session_at(
        &self,
        host: HostId,
        request: SessionRequest,
    ) -> Result<GuestSession, Problem> {
        self.open_session_for(host, request, true).await
    }

    pub(super) async fn open_session_for(
        &self,
        host: HostId,
        request: SessionRequest,
        is_provider: bool,
    ) -> Result<GuestSession, Problem> {
        let unreachable_problem = |why: &str| {
            Problem::new(
                ProblemCode::TargetUnreachable,
                format!("host {} {why}", self.host_name(host)),
            )
        };
        let opening = async {
            let interrupted = unreachable_problem(
                "has lost the session; its engine service or the connection has ended",
            );
            if host == self.local_host_id() {
                let permit = if is_provider {
                    None
                } else {
                    self.acquire_customer_permit(&request)?
                };
                return Ok(connect_channels(
                    self.client.open_session(request).await?,
                    interrupted,
                    permit,
                ));
            }
            let mut stream = self.open_stream_to(host).await?;
            match ask_for_session(&mut stream, &request).await {
                Ok(Frame::End) => Ok(connect_channels(stream, interrupted, None)),
                Ok(Frame::Failed(problem)) => Err(problem),
                Ok(_) | Err(_) => Err(interrupted),
            }
        };
        timeout(OPEN_TIMEOUT, opening)
            .await
            .unwrap_or_else(|_| Err(unreachable_problem("does not answer in time")))
    }

    /// Connects another host to this host's engine service, until one of them ends the session.
    pub(super) async fn serve_session(
        &self,
        from: HostId,
        mut stream: BufReader<RawStream>,
    ) -> io::Result<()> {
        let socket = Socket::from(stream.get_ref().as_fd().try_clone_to_owned()?);
        enable_keep_alive(&socket)?;
        let reading = async {
            stream.read_u8().await?;
            read_frame(&mut stream).await
        };
        let Frame::Data(json) = timeout(OPEN_TIMEOUT, reading).await?? else {
            return Ok(());
        };
        match self
            .open_for_peer(from, serde_json::from_slice(&json)?)
            .await
        {
            Ok((service, _permit)) => {
                write_frame(&mut stream, Frame::End).await?;
                relay(stream, service, &socket).await
            }
            Err(problem) => write_frame(&mut stream, Frame::Failed(problem)).await,
        }
    }

    async fn open_for_peer(
        &self,
        from: HostId,
        request: SessionRequest,
    ) -> Result<(UnixStream, Option<SessionPermit>), Problem> {
        if self.is_sensor_only(from) {
            return Err(Problem::new(
                ProblemCode::Invalid,
                Rejection::SensorOnly { host: from },
            ));
        }
        if request.server().is_none()
            && !matches!(
                request,
                SessionRequest::ExportImage(..)
                    | SessionRequest::Repository(..)
                    | SessionRequest::Certificate(_)
            )
        {
            return Err(Problem::new(
                ProblemCode::Invalid,
                "only the engine service's own host may ask for that",
            ));
        }
        if let SessionRequest::Migration(session) = &request {
            self.admit_migration(from, session).await?;
            return Ok((self.client.open_session(request).await?, None));
        }
        // The request does not name its caller, so the session counts against the limit of the
        // server's customer.
        let permit = self.acquire_customer_permit(&request)?;
        Ok((self.client.open_session(request).await?, permit))
    }

    /// Acquires a permit for a session, if it enters a customer's server or one of its backups.
    fn acquire_customer_permit(
        &self,
        request: &SessionRequest,
    ) -> Result<Option<SessionPermit>, Problem> {
        let Some(server_id) = request.server() else {
            return Ok(None);
        };
        let customer = {
            let views = self.host.views();
            let backup_profile = || {
                views
                    .compute
                    .inventory()
                    .points_of(server_id)
                    .first()
                    .map(|point| &point.profile)
            };
            let profile = views
                .compute
                .inventory()
                .server(server_id)
                .map(|server| &server.profile)
                .or_else(backup_profile);
            profile
                .map(|profile| profile.customer.clone())
                .filter(|customer| customer != SYSTEM)
        };
        customer
            .map(|customer| self.customer_sessions.admit(server_id, customer))
            .transpose()
    }
}

async fn ask_for_session(stream: &mut RawStream, request: &SessionRequest) -> io::Result<Frame> {
    enable_keep_alive(&SockRef::from(&*stream))?;
    // With no linger time, closing resets the connection, which the other host notices even while
    // it reads nothing.
    SockRef::from(&*stream).set_linger(Some(Duration::ZERO))?;
    stream.write_u8(SESSION_STREAM_BYTE).await?;
    write_frame(stream, Frame::Data(serde_json::to_vec(request)?)).await?;
    read_frame(stream).await
}

/// Turns TCP keep-alive on, so that an idle session ends within a minute once the other host is
/// gone.
fn enable_keep_alive(socket: &Socket) -> io::Result<()> {
    socket.set_tcp_keepalive(
        &TcpKeepalive::new()
            .with_time(KEEPALIVE_INTERVAL)
            .with_interval(KEEPALIVE_INTERVAL),
    )
}

/// Starts the task that moves frames between a connection and the channels of a session.
/// `interrupted` becomes the last frame if the connection ends without one.
fn connect_channels(
    connection: impl AsyncRead + AsyncWrite + Send + 'static,
    interrupted: Problem,
    permit: Option<SessionPermit>,
) -> GuestSession {
    let (input, mut inputs) = mpsc::channel(QUEUED_FRAMES);
    let (outputs, output) = mpsc::channel(QUEUED_FRAMES);
    let (mut reader, mut writer) = tokio::io::split(connection);
    tokio::spawn(async move {
        let _permit = permit;
        let sending = async move {
            while let Some(frame) = inputs.recv().await
                && write_frame(&mut writer, frame).await.is_ok()
            {}
            drop(inputs);
            // A service that has stopped reading still sends its last frame, so wait for that.
            pending().await
        };
        let receiving = async {
            loop {
                let frame = read_frame(&mut reader)
                    .await
                    .unwrap_or_else(|_| Frame::Failed(interrupted.clone()));
                let is_last = matches!(frame, Frame::Exit(_) | Frame::Failed(_));
                if outputs.send(frame).await.is_err() || is_last {
                    return;
                }
            }
        };
        tokio::select! {
            () = sending => {}
            () = receiving => {}
            () = outputs.closed() => {}
        }
    });
    GuestSession { input, output }
}

/// Copies bytes between another host and the service. `socket` is the connection to that host.
async fn relay(
    peer: BufReader<RawStream>,
    mut service: UnixStream,
    socket: &Socket,
) -> io::Result<()> {
    let (mut from_peer, mut to_peer) = tokio::io::split(peer);
    let (mut from_service, mut to_service) = service.split();
    let input = async {
        if tokio::io::copy(&mut from_peer, &mut to_service)
            .await
            .is_err()
        {
            // The service has stopped reading. Discard the input, since the service's last frame
            // must still reach the other host.
            tokio::io::copy(&mut from_peer, &mut tokio::io::sink()).await?;
        }
        Ok(())
    };
    let output = async {
        drop(tokio::io::copy(&mut from_service, &mut to_peer).await);
        to_peer.shutdown().await?;
        sleep(CLOSE_TIMEOUT).await;
        Ok(())
    };
    let reset = async {
        while socket.peer_addr().is_ok() {
            sleep(RESET_CHECK_INTERVAL).await;
        }
        Ok(())
    };
    tokio::select! {
        result = input => result,
        result = output => result,
        result = reset => result,
    }
}
