//! Sends the audit log to a syslog server over TLS: in order, and each record at least once.
//!
//! Syslog has no acknowledgements. So each batch has a connection of its own, and counts as
//! delivered once the server has answered its end by closing too (RFC 5425, section 4.4). Only then
//! is the position saved. The log is the queue: an outage of any length loses nothing.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use api::audit::syslog::frames;
use api::ports::AuditLog;
use config::{SyslogConfig, text_file};
use log_format::ids::LogIndex;
use projections::audit::{Filter, Found, Query, kept_since};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{self, AsyncWriteExt, ErrorKind};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;

use crate::runtime::audit_log::AuditReader;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::storage::data_dir::DataDirectory;

/// The file that stores the index of the first undelivered entry.
const POSITION_FILE: &str = "syslog-position";
/// The timeout for delivering one batch, which may have several megabytes.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait, on top of the handshake's duration, for a server to refuse this client. Such a
/// server closes the connection after the handshake. Without the wait, its close would be mistaken
/// for the acknowledgement of the batch.
const REFUSAL_WAIT: Duration = Duration::from_millis(100);
/// The pause after a failure doubles from one second up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

pub(crate) struct Syslog {
    host: Arc<HostHandle>,
    audit: AuditReader,
    config: SyslogConfig,
    /// This host's name in the syslog messages.
    host_name: String,
    /// The first entry that was not delivered; `None` until its file is read.
    next: Option<LogIndex>,
    /// The pause before the next retry; zero unless the last run failed.
    pause: Duration,
}

impl BackgroundTask for Syslog {
    const NAME: &'static str = "syslog";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        match self.send_batch().await {
            Ok(next) => {
                self.pause = Duration::ZERO;
                BackgroundTaskOutcome::ok(next)
            }
            Err(error) => {
                let problem = format!("{error:#}");
                if self.pause.is_zero() {
                    tracing::warn!(error = problem, "audit records wait for the syslog server");
                }
                self.pause = (self.pause * 2).clamp(Self::PAUSE, LONGEST_PAUSE);
                BackgroundTaskOutcome::failed(Next::After(self.pause), problem)
            }
        }
    }
}

impl Syslog {
    pub(crate) fn new(host: Arc<HostHandle>, config: SyslogConfig, sender: String) -> Self {
        let audit = AuditReader::new(Arc::clone(&host));
        Self {
            host,
            audit,
            config,
            host_name: sender,
            next: None,
            pause: Duration::ZERO,
        }
    }

    async fn send_batch(&mut self) -> anyhow::Result<Next> {
        let data = DataDirectory::open(&self.host.data);
        let from = match self.next {
            Some(next) => next,
            // If the file is damaged, start from the first entry: repeating records is better than
            // skipping any.
            None => LogIndex::new(data.read_text(POSITION_FILE)?.trim().parse().unwrap_or(1)),
        };
        let since = kept_since(
            self.host.views().accounts.audit_days(),
            self.host.clocks.now().wall,
        );
        let filter = Filter {
            since,
            is_without_automatic: !self.config.has_automatic,
            ..Filter::default()
        };
        let Found {
            records,
            next,
            sealed_upto,
            as_of,
        } = self
            .audit
            .records(Query::oldest_first_from(from, filter))
            .await?;
        let next_undelivered = next.unwrap_or(as_of.next()).max(from);
        let SyslogConfig {
            server,
            port,
            format,
            ..
        } = &self.config;
        let batch: String = records
            .iter()
            .map(|record| frames(record, sealed_upto, *format, &self.host_name))
            .collect();
        if !batch.is_empty() {
            let delivered = timeout(DELIVERY_TIMEOUT, deliver(&self.config, &batch)).await;
            let delivered = delivered.context("the server does not answer").flatten();
            delivered.with_context(|| format!("send to {} port {port}", server.to_str()))?;
        }
        self.next = Some(next_undelivered);
        if !batch.is_empty() {
            spawn_blocking(move || data.replace(POSITION_FILE, &format!("{next_undelivered}\n")))
                .await??;
        }
        Ok(if next.is_some() {
            Next::After(Duration::ZERO)
        } else {
            Next::OnLog
        })
    }
}

async fn deliver(config: &SyslogConfig, batch: &str) -> anyhow::Result<()> {
    let connector = TlsConnector::from(Arc::new(tls_config(config)?));
    let resolved = actuators::resolver::resolve(&config.server.to_str()).await?;
    let addresses: Vec<_> = resolved
        .into_iter()
        .map(|address| SocketAddr::new(address, config.port))
        .collect();
    let tcp = TcpStream::connect(addresses.as_slice()).await?;
    tcp.set_nodelay(true)?;
    let began = Instant::now();
    let mut stream = connector
        .connect(config.server.clone(), tcp)
        .await
        .context("set up TLS 1.3")?;
    let duration = began.elapsed() + REFUSAL_WAIT;
    let mut ignored = io::sink();
    stream.write_all(batch.as_bytes()).await?;
    stream.flush().await?;
    if let Ok(copy_result) = timeout(duration, io::copy(&mut stream, &mut ignored)).await {
        let cause = copy_result
            .err()
            .filter(|error| error.kind() != ErrorKind::UnexpectedEof);
        let cause = cause.map(|error| format!(" ({error})")).unwrap_or_default();
        bail!("the server closed the connection{cause}; does it ask for syslog.certificate?");
    }
    stream.shutdown().await?;
    // A server that closes with unread data resets the connection.
    match io::copy(&mut stream, &mut ignored).await {
        // Many servers close the socket without TLS's `close_notify`.
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Builds the TLS configuration. The files are read for each connection, so that renewed
/// certificates need no restart.
fn tls_config(config: &SyslogConfig) -> anyhow::Result<ClientConfig> {
    let pem =
        |path: &Path| text_file::read_pem(path).with_context(|| format!("read {}", path.display()));
    let read = |path: &Path| {
        let chain: Result<Vec<_>, _> =
            CertificateDer::pem_slice_iter(pem(path)?.as_bytes()).collect();
        chain.with_context(|| format!("read {}", path.display()))
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(read(&config.ca)?);
    if roots.is_empty() {
        bail!("{} has no certificate in PEM", config.ca.display());
    }
    let builder =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let Some((certificate, key)) = &config.identity else {
        return Ok(builder.with_no_client_auth());
    };
    let key = PrivateKeyDer::from_pem_slice(pem(key)?.as_bytes())
        .with_context(|| format!("{} has no private key in PEM", key.display()))?;
    builder
        .with_client_auth_cert(read(certificate)?, key)
        .context("use syslog.certificate with syslog.key")
}
