//! Background task that fetches the keys that this host lacks, and deletes those of erased secrets.
//!
//! ```text
//!  sealed ──> pending ──the log uses it──> committed ──the log no longer does──> deleted
//!                └───────────────────unused for ten minutes────────────────────────^
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::ensure;
use log_format::ids::SecretId;
use projections::protection::keys_of_urls;

use super::store::{KeyStore, Stage};
use super::vault::Vault;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often the files are checked while the keys in use stay the same.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How soon a failed check is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// How long a new key is kept until an event uses it. That is far longer than a command waits for a
/// leader.
const MAX_PENDING_TIME: Duration = Duration::from_secs(600);

pub(crate) struct SecretKeyTask {
    vault: Vault,
    /// The keys in use at the last check.
    used: BTreeSet<SecretId>,
    /// The keys of sent mails at the last check. They are in use too briefly to appear in `used`.
    spent: BTreeSet<SecretId>,
    waiting: PendingSince,
    /// When the next check is due, by the monotonic clock.
    next_check_at: Duration,
    problem: Option<String>,
}

impl BackgroundTask for SecretKeyTask {
    const NAME: &'static str = "secret_keys";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let used = self.keys_in_use();
        let spent = self.vault.host.views().mail.outbox.spent_keys().collect();
        if used != self.used || spent != self.spent || self.next_check_at <= self.now() {
            self.used = used;
            self.spent = spent;
            let checked = self
                .reconcile_key_files()
                .await
                .map_err(|error| format!("{error:#}"));
            self.next_check_at = self.now() + checked.clone().unwrap_or(RETRY_INTERVAL);
            let previous_problem = std::mem::replace(&mut self.problem, checked.err());
            if previous_problem != self.problem
                && let Some(problem) = &self.problem
            {
                tracing::warn!("{problem}");
            }
        }
        let next = Next::OnLogOrAfter(self.next_check_at.saturating_sub(self.now()));
        self.problem
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |problem| {
                BackgroundTaskOutcome::failed(next, problem)
            })
    }
}

impl SecretKeyTask {
    pub(crate) fn new(vault: Vault) -> Self {
        Self {
            vault,
            used: BTreeSet::new(),
            spent: BTreeSet::new(),
            waiting: PendingSince::default(),
            next_check_at: Duration::ZERO,
            problem: None,
        }
    }

    /// Brings the key files in line with the keys in use. Returns the time until the next check.
    async fn reconcile_key_files(&mut self) -> anyhow::Result<Duration> {
        if !self.vault.is_key_holder() {
            return Ok(RETRY_INTERVAL);
        }
        let used = self.used.clone();
        let KeyDiff {
            missing,
            retired,
            pending,
        } = self
            .vault
            .with_key_store(move |store| KeyDiff::commit_and_compare(store, &used))
            .await?;
        let retired = &retired | &(&pending & &self.spent);
        let unused = &retired | &self.waiting.overdue(&pending, self.now());
        if missing.is_empty() && unused.is_empty() {
            return Ok(CHECK_INTERVAL);
        }
        // A failure here must not hold up erasure.
        let missing = self.fetch_missing(missing).await;
        // Catch up with the log first: to a host that is behind, a new key looks unused and an
        // erased one looks missing.
        if self.vault.host.catch_up_with_leader().await.is_none() {
            return missing.map(|_| RETRY_INTERVAL);
        }
        let used = self.keys_in_use();
        for id in &unused - &used {
            self.vault
                .with_key_store(move |store| store.delete(id))
                .await?;
            tracing::info!(%id, "deleted the key of a secret");
        }
        let lost = missing?.intersection(&used).count();
        ensure!(
            lost == 0,
            "no host that answers has the keys of {lost} of the users' passwords and second factors; start the other \
             hosts, restore secrets.key and the folder secrets, or use `palisade user reset-second-factor` and \
             `palisade user link`"
        );
        Ok(CHECK_INTERVAL)
    }

    /// Fetches keys, and returns those that are still missing.
    async fn fetch_missing(
        &self,
        mut missing: BTreeSet<SecretId>,
    ) -> anyhow::Result<BTreeSet<SecretId>> {
        for (id, key) in self.vault.fetch(&missing).await {
            self.vault
                .with_key_store(move |store| store.put(id, key, Stage::Committed))
                .await?;
            missing.remove(&id);
        }
        Ok(missing)
    }

    fn keys_in_use(&self) -> BTreeSet<SecretId> {
        let views = self.vault.host.views();
        let mut keys = keys_of_urls(views.settings.current(), &views.feeds);
        keys.extend(views.accounts.secret_keys());
        keys.extend(views.mail.secret_keys());
        keys.extend(views.compute.secret_keys());
        keys
    }

    fn now(&self) -> Duration {
        self.vault.host.clocks.now().monotonic
    }
}

/// How the files differ from the keys in use.
struct KeyDiff {
    /// The keys that are in use, but not readable on this host.
    missing: BTreeSet<SecretId>,
    /// The keys that were in use earlier, but are not now.
    retired: BTreeSet<SecretId>,
    /// The keys that this host has never seen in use.
    pending: BTreeSet<SecretId>,
}

impl KeyDiff {
    /// Commits the pending keys that have come into use, and compares the files with the keys in
    /// use.
    fn commit_and_compare(store: &mut KeyStore, used: &BTreeSet<SecretId>) -> anyhow::Result<Self> {
        let pending = store.list(Stage::Pending)?;
        pending
            .intersection(used)
            .try_for_each(|id| store.commit(*id))?;
        Ok(Self {
            missing: used
                .iter()
                .copied()
                .filter(|id| store.get(*id).is_none())
                .collect(),
            retired: &store.list(Stage::Committed)? - used,
            pending: &pending - used,
        })
    }
}

/// Since when this process knows each pending key. A file's modification time is not used, since it
/// would depend on a clock that may be wrong.
#[derive(Default)]
struct PendingSince(BTreeMap<SecretId, Duration>);

impl PendingSince {
    /// Returns the pending keys that have waited so long that their event will not come any more.
    fn overdue(&mut self, pending: &BTreeSet<SecretId>, now: Duration) -> BTreeSet<SecretId> {
        self.0.retain(|id, _| pending.contains(id));
        pending
            .iter()
            .copied()
            .filter(|id| *self.0.entry(*id).or_insert(now) + MAX_PENDING_TIME <= now)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pending_key_waits_its_own_time() {
        let [early, late] = [1, 2].map(|byte| SecretId::new([byte; 16]));
        let mut waiting = PendingSince::default();
        let start = 5 * MAX_PENDING_TIME;
        assert_eq!(waiting.overdue(&[early].into(), start), [].into());
        assert_eq!(
            waiting.overdue(&[early, late].into(), start + MAX_PENDING_TIME / 2),
            [].into()
        );
        assert_eq!(
            waiting.overdue(&[early, late].into(), start + MAX_PENDING_TIME),
            [early].into()
        );
        assert_eq!(
            waiting.overdue(&[].into(), start + 2 * MAX_PENDING_TIME),
            [].into()
        );
        assert!(waiting.0.is_empty());
    }
}
