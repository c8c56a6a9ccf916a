//! The state that all requests share: ports to the rest of the host, sessions and limits.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, RwLock};

use ipnet::IpNet;
use log_format::ids::UserId;
use projections::customers::RecordedSystem;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use crate::audit_queue::AuditQueue;
use crate::auth::{AllowedHosts, Auth, Cookie, LocalToken, lock};
use crate::console::ConsoleFiles;
use crate::limits::Limits;
use crate::ports::{NoRandomness, Ports};
use crate::rate_limit::{LimitedAction, RateLimitKey, RateLimiter};
use crate::request::RequestIds;
use crate::searches::SearchCaches;
use crate::sign_ins::SignInQueue;
use crate::streams::Streams;
use crate::tls::Transport;
use crate::write::IdempotencyKeys;

/// The configuration of the HTTP server.
#[derive(Debug, Clone)]
pub struct Config {
    /// TLS, or plain HTTP on loopback.
    pub transport: Transport,
    /// This host's display name.
    pub host_name: String,
    pub version: String,
    /// Identifies this build: an open console that sees another build offers to reload.
    pub build: String,
    /// The token of this host's command line.
    pub local_token: LocalToken,
    /// A token that grants access to `/metrics` only.
    pub metrics_token: LocalToken,
    /// Names accepted in the `Host` header, besides IP addresses and those in the certificate.
    pub names: Vec<String>,
    /// Networks that may read the published blocklist without credentials.
    pub subscribers: BTreeSet<IpNet>,
    /// Bounds of connections, requests and streams.
    pub limits: Limits,
    pub console: ConsoleFiles,
}

pub(crate) struct App {
    pub(crate) ports: Ports,
    pub(crate) auth: Auth,
    pub(crate) streams: Streams,
    /// One file is imported at a time: each may need some 64 MiB.
    pub(crate) import_permit: Semaphore,
    pub(crate) searches: SearchCaches,
    pub(crate) row_orders: crate::pages::RowOrderCache,
    pub(crate) ids: RequestIds,
    pub(crate) keys: IdempotencyKeys,
    /// Whether a quorum has confirmed that this host is up to date, since its start or since it
    /// lost the leader.
    pub(crate) has_caught_up: AtomicBool,
    pub(crate) limits: Limits,
    pub(crate) console: ConsoleFiles,
    pub(crate) host_name: String,
    pub(crate) version: String,
    pub(crate) build: String,
    pub(crate) names: RwLock<AllowedHosts>,
    pub(crate) certificates: crate::tls::CertificatesByName,
    sign_ins: Mutex<SignInQueue>,
    audit_queue: Mutex<AuditQueue>,
    rate_limiter: Mutex<RateLimiter>,
    /// When the log last recorded that a caller read a system's calls. The flag in the key says
    /// whether the caller also read SIP messages.
    pub(crate) audited_call_reads: Mutex<BTreeMap<(String, RecordedSystem, bool), Instant>>,
    /// Counts the connections that were closed because no slot was free.
    pub(crate) refused_connections: AtomicU64,
    pub(crate) subscribers: BTreeSet<IpNet>,
    /// Turns true when the host stops.
    pub(crate) stop: watch::Receiver<bool>,
}

impl App {
    pub(crate) fn new(
        config: Config,
        cookie: Cookie,
        ports: Ports,
        stop: watch::Receiver<bool>,
    ) -> Result<Self, NoRandomness> {
        let Config {
            transport,
            host_name,
            version,
            build,
            local_token,
            metrics_token,
            names,
            subscribers,
            limits,
            console,
        } = config;
        let mut prefix = [0; 4];
        (ports.random)(&mut prefix)?;
        Ok(Self {
            auth: Auth::new([local_token, metrics_token], cookie, ports.random.clone())?,
            streams: Streams::new(&limits),
            import_permit: Semaphore::new(1),
            searches: SearchCaches::default(),
            row_orders: Default::default(),
            keys: IdempotencyKeys::new(&ports.random)?,
            has_caught_up: AtomicBool::new(false),
            ids: RequestIds::new(u32::from_be_bytes(prefix)),
            ports,
            limits,
            console,
            host_name,
            version,
            build,
            names: RwLock::new(AllowedHosts::new(names, &transport)),
            certificates: Default::default(),
            sign_ins: Mutex::default(),
            audit_queue: Mutex::default(),
            rate_limiter: Mutex::default(),
            audited_call_reads: Mutex::default(),
            refused_connections: AtomicU64::new(0),
            subscribers,
            stop,
        })
    }

    /// Sign-ins that wait for the log.
    pub(crate) fn sign_ins(&self) -> MutexGuard<'_, SignInQueue> {
        lock(&self.sign_ins)
    }

    /// Requests and uses of tokens that wait for the log.
    pub(crate) fn audit_queue(&self) -> MutexGuard<'_, AuditQueue> {
        lock(&self.audit_queue)
    }

    /// Charges an action to the rate limits of a user and the user's customers. Returns `false` if
    /// a limit is reached.
    pub(crate) fn try_charge_rate_limit(
        &self,
        action: LimitedAction,
        user: UserId,
        customers: &[String],
    ) -> bool {
        lock(&self.rate_limiter).try_acquire_for_user(action, Some(user), customers, self.clock())
    }

    /// Counts a connection that found no free slot, and logs a warning once a minute.
    pub(crate) fn count_refused_connection(&self, remote: SocketAddr) {
        let total = self
            .refused_connections
            .fetch_add(1, Ordering::Relaxed)
            .saturating_add(1);
        if lock(&self.rate_limiter).try_acquire(RateLimitKey::ConnectionWarnings, self.clock()) {
            tracing::warn!(%remote, total, "too many connections to the console; new ones are refused");
        }
    }

    /// The monotonic clock of sessions and back-off.
    pub(crate) fn clock(&self) -> Instant {
        Instant::now()
    }
}

/// Waits until the host stops; a dropped sender counts as that.
pub(crate) async fn wait_for_stop(stop: &mut watch::Receiver<bool>) {
    drop(stop.wait_for(|stop| *stop).await);
}
