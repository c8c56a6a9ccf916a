//! Background task that fetches the CA's key once this host has a vote, since it may become leader
//! and then signs certificates. A witness never fetches the key.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use config::provision;
use log_format::ids::HostId;
use node::{ClusterOverview, Trust};

use super::authority::{KeyFile, newest_ca_hash};
use crate::runtime::handle::HostHandle;
use crate::runtime::peer_request::PeerRequest;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often to check the key: hosts cannot join while the leader lacks it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct CaKeyTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) ca_key: KeyFile,
}

impl BackgroundTask for CaKeyTask {
    const NAME: &'static str = "ca_key";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::After(POLL_INTERVAL);
        let trust = self.host.state.trust.borrow().clone();
        if self.ca_key.is_current(&trust)
            || self.host.views().hosts.is_witness(self.host.identity.host)
        {
            return BackgroundTaskOutcome::ok(next);
        }
        let overview = self.host.overview().clone();
        let mut problem = None;
        for host in overview.as_ref().map(hosts_to_ask).unwrap_or_default() {
            match self.fetch(host, &trust).await {
                Ok(()) => return BackgroundTaskOutcome::ok(next),
                Err(error) => {
                    tracing::debug!(%host, %error, "cannot fetch the authority's key yet");
                    problem = Some(format!("host {host}: {error:#}"));
                }
            }
        }
        problem.map_or(BackgroundTaskOutcome::ok(next), |problem| {
            BackgroundTaskOutcome::failed(next, problem)
        })
    }
}

impl CaKeyTask {
    async fn fetch(&self, host: HostId, trust: &Trust) -> anyhow::Result<()> {
        let address = self
            .host
            .address_of(host)
            .context("the host's address is not known")?;
        let mut client = self.host.connect(host, address).await?;
        let key = PeerRequest::CaKey.send(&mut client).await?;
        let key = std::str::from_utf8(&key)?;
        if let Some(newest) = newest_ca_hash(trust) {
            anyhow::ensure!(
                provision::key_hash(key)? == newest,
                "the host has the key of another authority"
            );
        }
        self.ca_key.install(key)?;
        tracing::info!(path = %self.ca_key.0.display(), "fetched the authority's key");
        Ok(())
    }
}

/// The hosts to ask: the leader first, then all others. A former voter may have the key while this
/// host leads alone.
fn hosts_to_ask(overview: &ClusterOverview) -> Vec<HostId> {
    if !overview.voters.contains(&overview.host) {
        return Vec::new();
    }
    let mut hosts: Vec<HostId> = overview.hosts.iter().map(|host| host.host).collect();
    hosts.retain(|host| *host != overview.host);
    hosts.sort_by_key(|host| Some(*host) != overview.leader);
    hosts
}
