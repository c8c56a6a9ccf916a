//! Starts the server of API and console, with the tokens that this machine's command line and
//! monitoring use.

#![expect(clippy::disallowed_methods, reason = "this shell draws tokens")]
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;

use actuators::system::machine_name;
use anyhow::Context;
use api::ports::{NoRandomness, Ports, Random};
use api::{HttpServer, Limits, LocalToken, Transport};
use config::{Config, LOCAL_TOKEN, console_certificate, text_file};
use tokio::sync::watch;

use super::api_backend::ApiBackend;
use super::audit_log::AuditReader;
use super::storage::data_dir::{DataDirectory, METRICS_TOKEN};

/// Starts the server; it ends when `stop` turns true. Must be called within a Tokio runtime.
pub(crate) fn start(
    config: &Config,
    listener: TcpListener,
    console: api::ConsoleFiles,
    backend: Arc<ApiBackend>,
    stop: watch::Receiver<bool>,
) -> anyhow::Result<HttpServer> {
    let data = DataDirectory::open(&config.data);
    let random: Random = Arc::new(|bytes| getrandom::fill(bytes).map_err(|_| NoRandomness));
    let (local_token, text) = LocalToken::generate(&random)?;
    data.replace(LOCAL_TOKEN, &text)
        .context("leave the local token for the command line")?;
    let metrics_token = metrics_token(&data, &random).context("keep the token of /metrics")?;
    let version = env!("CARGO_PKG_VERSION").to_owned();
    let server = api::Config {
        transport: transport(config)?,
        host_name: config.name.clone(),
        build: version.clone(),
        version,
        local_token,
        metrics_token,
        names: names(config),
        subscribers: config.console.subscribers.clone(),
        limits: Limits::default(),
        console,
    };
    let secrets = Arc::new(backend.vault.clone());
    let audit = Arc::new(AuditReader::new(Arc::clone(&backend.host)));
    let ports = Ports {
        submit: backend.clone(),
        delivery: backend.notifier.clone(),
        engines: backend.engines.clone(),
        health: backend.health.clone(),
        resource_metrics: backend.metrics.clone(),
        secrets,
        audit,
        reads: backend,
        random,
    };
    Ok(HttpServer::start(listener, server, ports, stop)?)
}

/// The names under which the server answers, beside those in its certificate.
pub(crate) fn names(config: &Config) -> Vec<String> {
    config
        .console
        .names
        .iter()
        .cloned()
        .chain([config.name.clone(), machine_name()])
        .collect()
}

/// Reads the console's certificate and key.
pub(crate) fn transport(config: &Config) -> anyhow::Result<Transport> {
    let read = |path: &Path| {
        text_file::read_pem(path)
            .map(String::into_bytes)
            .with_context(|| format!("read {}", path.display()))
    };
    let Some((certificate, key)) = console_certificate::certificate_and_key(config) else {
        return Ok(Transport::PlainOnLoopback);
    };
    if console_certificate::is_outdated(config) {
        tracing::warn!(
            "console.certificate is for a key that the host has renewed, so the console shows the \
             host's certificate; give console.key a key of its own"
        );
    }
    Ok(Transport::Tls {
        certificates_pem: read(certificate)?,
        key_pem: read(key)?,
    })
}

/// Loads the token for `/metrics`, or generates it at the first start. A damaged token is replaced,
/// since a problem with monitoring must not keep a host from starting its protection.
fn metrics_token(data: &DataDirectory, random: &Random) -> anyhow::Result<LocalToken> {
    let stored = data.read_text(METRICS_TOKEN).ok();
    if let Some(token) = stored
        .as_deref()
        .and_then(|text| LocalToken::from_text(&text_file::decode(text.as_bytes()).text).ok())
    {
        return Ok(token);
    }
    if stored.as_deref() != Some("") {
        tracing::warn!(
            "{METRICS_TOKEN} was damaged and is replaced; give the new one to your monitoring"
        );
    }
    let (token, text) = LocalToken::generate(random)?;
    data.replace(METRICS_TOKEN, &text)?;
    Ok(token)
}
