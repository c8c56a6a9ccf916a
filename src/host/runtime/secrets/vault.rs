//! Seals and opens secrets for the API, and shares their keys with the hosts that may vote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actuators::system::random;
use anyhow::{Context, bail, ensure};
use api::ports::{SecretError, Secrets};
use bytes::Bytes;
use config::Config;
use consensus::rt::bulk::BulkClient;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use log_format::event::{HostRole, Sealed, Text, UrlSealed};
use log_format::ids::{HostId, SecretId};
use projections::cluster::HostState;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::cipher::Key;
use super::store::{KeyStore, Stage};
use crate::runtime::handle::HostHandle;
use crate::runtime::peer_request::PeerRequest;

/// How long a caller waits for other hosts, including the wait for a permit.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of callers that talk to other hosts at once. A host serves few bulk
/// connections.
const MAX_PERMITS: usize = 2;
/// How many times a new key is sent to a host, which may be busy.
const ATTEMPTS: usize = 4;
const RETRY_AFTER: Duration = Duration::from_millis(200);

const NOT_A_KEY_HOLDER: &str =
    "only hosts that may vote keep passwords, and this one may not; use another host";

/// This host's keys, and its access to those of the other hosts.
#[derive(Clone)]
pub(crate) struct Vault {
    pub(super) host: Arc<HostHandle>,
    store: Arc<Mutex<KeyStore>>,
    permits: Arc<Semaphore>,
}

impl Secrets for Vault {
    fn seal(&self, secret: Vec<u8>, purpose: String) -> BoxFuture<'_, Result<Sealed, SecretError>> {
        self.run_as_key_holder(async move {
            let id = SecretId::new(random()?);
            let key = Key(random()?);
            let bytes = key.encrypt(secret, purpose.as_bytes())?;
            self.with_key_store(move |store| store.put(id, key, Stage::Pending))
                .await?;
            self.share_with_majority(id, key).await?;
            Ok(Sealed { key: id, bytes })
        })
        .boxed()
    }

    fn open(&self, sealed: Sealed, purpose: String) -> BoxFuture<'_, Result<Vec<u8>, SecretError>> {
        self.run_as_key_holder(async move {
            let Sealed { key: id, bytes } = sealed;
            let mut key = self.with_key_store(move |store| Ok(store.get(id))).await?;
            if key.is_none() {
                let _permit = self.permits.acquire().await?;
                key = self.fetch(&BTreeSet::from([id])).await.remove(&id);
            }
            let key = key.context(
                "no host that answers has the secret's key; see `palisade doctor` on this host",
            )?;
            key.decrypt(&bytes, purpose.as_bytes())
                .context("the secret does not match its key")
        })
        .boxed()
    }
}

impl Vault {
    pub(crate) fn new(config: &Config, host: Arc<HostHandle>) -> Self {
        let store = Arc::new(Mutex::new(KeyStore::new(config)));
        Self {
            host,
            store,
            permits: Arc::new(Semaphore::new(MAX_PERMITS)),
        }
    }

    /// Returns a key for another host, or nothing if this host lacks it. It may block.
    pub(crate) fn key_for_peer(&self, from: HostId, id: SecretId) -> Result<Bytes, String> {
        self.check_both_hold_keys(from)?;
        let key = self.store().get(id);
        Ok(key.map(|key| key.0.to_vec()).unwrap_or_default().into())
    }

    /// Stores a new key from another host. It may block.
    pub(crate) fn keep_key_of_peer(
        &self,
        from: HostId,
        id: SecretId,
        key: [u8; 32],
    ) -> Result<(), String> {
        self.check_both_hold_keys(from)?;
        let stored = self.store().put(id, Key(key), Stage::Pending);
        stored.map_err(|error| {
            // The answer must not reveal paths of this host.
            tracing::warn!(
                error = format!("{error:#}"),
                "cannot store the key of a secret"
            );
            "it cannot store the key; its log says why".to_owned()
        })
    }

    fn check_both_hold_keys(&self, peer: HostId) -> Result<(), String> {
        let both = BTreeSet::from([peer, self.host.identity.host]);
        if !self.key_holders().is_superset(&both) {
            return Err("only hosts that may vote exchange the keys of secrets".to_owned());
        }
        Ok(())
    }

    /// Collects the given keys from this host and the others, for a backup of the cluster's state.
    pub(crate) async fn collect_keys(
        &self,
        mut wanted: BTreeSet<SecretId>,
    ) -> anyhow::Result<Vec<(SecretId, [u8; 32])>> {
        let ids = wanted.clone();
        let read = move |store: &mut KeyStore| {
            Ok(ids
                .into_iter()
                .filter_map(|id| Some((id, store.get(id)?)))
                .collect())
        };
        let mut keys: BTreeMap<_, _> = self.with_key_store(read).await?;
        wanted.retain(|id| !keys.contains_key(id));
        keys.extend(
            timeout(TIMEOUT, self.fetch(&wanted))
                .await
                .unwrap_or_default(),
        );
        Ok(keys.into_iter().map(|(id, key)| (id, key.0)).collect())
    }

    /// Decrypts the whole URL of a feed, or of the webhook, from its stored form.
    pub(crate) async fn decrypt_url(
        &self,
        feed: Option<&Text>,
        stored_url: &Text,
        sealed: Option<Sealed>,
    ) -> Result<String, String> {
        let Some(sealed) = sealed else {
            return Ok(stored_url.visible());
        };
        let purpose = UrlSealed::purpose(feed);
        match self.open(sealed, purpose.clone()).await {
            Ok(url) => Ok(String::from_utf8_lossy(&url).into_owned()),
            Err(error) => Err(format!("the {purpose} cannot be read: {error}")),
        }
    }

    /// Whether this host may have keys.
    pub(super) fn is_key_holder(&self) -> bool {
        self.key_holders().contains(&self.host.identity.host)
    }

    /// Runs file operations on the key store in a blocking thread.
    pub(super) async fn with_key_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut KeyStore) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let vault = self.clone();
        tokio::task::spawn_blocking(move || work(&mut vault.store())).await?
    }

    /// Fetches the wanted keys from other hosts. All hosts are asked at once, since one may be
    /// silent.
    pub(super) async fn fetch(&self, wanted: &BTreeSet<SecretId>) -> BTreeMap<SecretId, Key> {
        let mut answers = FuturesUnordered::new();
        for host in self.other_key_holders() {
            answers.push(self.fetch_from(host, wanted));
        }
        let mut found = BTreeMap::new();
        while found.len() < wanted.len() {
            match answers.next().await {
                Some(Ok(keys)) => found.extend(keys),
                Some(Err(error)) => tracing::debug!(%error, "cannot fetch the keys of secrets"),
                None => break,
            }
        }
        found
    }

    async fn fetch_from(
        &self,
        host: HostId,
        wanted: &BTreeSet<SecretId>,
    ) -> anyhow::Result<BTreeMap<SecretId, Key>> {
        let mut client = self.connect(host).await?;
        let mut found = BTreeMap::new();
        for id in wanted {
            let answer = PeerRequest::SendSecretKey(*id).send(&mut client).await?;
            if let Ok(key) = answer.as_ref().try_into() {
                found.insert(*id, Key(key));
            }
        }
        Ok(found)
    }

    /// Runs a caller's request with a timeout, if this host is ready and may hold keys.
    async fn run_as_key_holder<T>(
        &self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> Result<T, SecretError> {
        let guarded_work = async {
            ensure!(
                self.host.overview().is_some(),
                "this host has just started; try again"
            );
            ensure!(self.is_key_holder(), NOT_A_KEY_HOLDER);
            timeout(TIMEOUT, work)
                .await
                .ok()
                .context("the other hosts did not answer in time; try again")?
        };
        guarded_work
            .await
            .map_err(|error| SecretError(format!("{error:#}")))
    }

    /// Sends a new key to all key holders, and returns when a majority of the voters has it. The
    /// key then survives any failure that its event survives.
    async fn share_with_majority(&self, id: SecretId, key: Key) -> anyhow::Result<()> {
        let _permit = self.permits.acquire().await?;
        let mut answers = FuturesUnordered::new();
        for host in self.other_key_holders() {
            answers.push(tokio::spawn(timeout(
                TIMEOUT,
                self.clone().send_key_with_retries(host, id, key),
            )));
        }
        let voters = self.voters();
        let mut hosts_with_key = BTreeSet::from([self.host.identity.host]);
        let mut reasons = String::new();
        while 2 * voters.intersection(&hosts_with_key).count() <= voters.len() {
            match answers.next().await.transpose()? {
                Some(Ok(Ok(host))) => _ = hosts_with_key.insert(host),
                Some(Ok(Err(error))) => reasons.push_str(&format!("; {error:#}")),
                Some(Err(_timeout)) => {}
                None => bail!(
                    "a majority of the hosts must be up, and upgraded, to store a secret{reasons}"
                ),
            }
        }
        Ok(())
    }

    async fn send_key_with_retries(
        self,
        host: HostId,
        id: SecretId,
        key: Key,
    ) -> anyhow::Result<HostId> {
        let attempt = || async {
            let mut client = self.connect(host).await?;
            let request = PeerRequest::KeepSecretKey { id, key: key.0 };
            request.send(&mut client).await?;
            anyhow::Ok(host)
        };
        for _ in 1..ATTEMPTS {
            if attempt().await.is_ok() {
                return Ok(host);
            }
            sleep(RETRY_AFTER).await;
        }
        attempt().await
    }

    async fn connect(&self, host: HostId) -> anyhow::Result<BulkClient> {
        let address = self
            .host
            .address_of(host)
            .with_context(|| format!("host {host} has no known address"))?;
        self.host.connect(host, address).await
    }

    /// The hosts that may have keys. The founding voters count even before they are in the log.
    fn key_holders(&self) -> BTreeSet<HostId> {
        let mut key_holders = self.voters();
        for row in self.host.views().hosts.rows() {
            if row.state == HostState::Removed {
                key_holders.remove(&row.host);
            } else if row.role != HostRole::SensorOnly {
                key_holders.insert(row.host);
            }
        }
        key_holders
    }

    fn other_key_holders(&self) -> BTreeSet<HostId> {
        &self.key_holders() - &BTreeSet::from([self.host.identity.host])
    }

    fn voters(&self) -> BTreeSet<HostId> {
        self.host
            .overview()
            .iter()
            .flat_map(|overview| &overview.voters)
            .copied()
            .collect()
    }

    fn store(&self) -> MutexGuard<'_, KeyStore> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
