//! Backs up the cluster's own state to the repositories that keep it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use engine_protocol::RepositorySession;
use engine_protocol::session::{Frame, MAX_BODY, SessionRequest};
use log_format::disk::StdDisk;
use log_format::event::{Problem, ProblemCode};
use log_format::time::Timestamp;
use projections::model::RemoteReport;
use projections::model::backup::Collector;
use tokio::time::timeout;

use super::host::EngineHost;
use crate::audit::StoredLog;
use crate::recover::state_file::State;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::secrets::vault::Vault;
use crate::shared_files::SharedFiles;

const POLL_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(60);
/// How long a repository may take to store a state.
const STORE_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Background task that backs up the cluster's state. It runs on the host of each dataset that
/// stores the state.
pub(crate) struct StateBackupTask {
    pub(crate) engines: Arc<EngineHost>,
    pub(crate) vault: Vault,
    pub(crate) files: Arc<SharedFiles>,
}

impl StateBackupTask {
    /// This host's datasets that are due, and that no task uses.
    fn due_datasets(&self) -> Vec<String> {
        let host = &self.engines.host;
        let compute = &host.views().compute;
        let now = host.clocks.now().wall;
        let is_ready = |name: &str| {
            compute
                .copies()
                .dataset(name)
                .is_some_and(|dataset| dataset.place.host == host.identity.host)
                && !compute.copies().is_repository_busy(name)
        };
        let due = compute
            .copies()
            .repositories()
            .filter(|(name, repository)| repository.state_overdue(now).is_some() && is_ready(name));
        due.map(|(name, _)| name.clone()).collect()
    }

    async fn encode_current_state(&self) -> anyhow::Result<Vec<u8>> {
        let host = Arc::clone(&self.engines.host);
        let files = Arc::clone(&self.files);
        // Confirm with the leader first: a host that is cut off would store an old state as the
        // newest backup.
        host.catch_up_with_leader()
            .await
            .context("the cluster has no leader now")?;
        let key_ids = {
            let views = host.views();
            let repositories = views
                .compute
                .copies()
                .repositories()
                .map(|(_, repository)| repository.repository.secrets.key);
            let other_keys = repositories.chain(
                views
                    .compute
                    .networks()
                    .acme()
                    .map(|account| account.key.key),
            );
            let url_keys =
                projections::protection::keys_of_urls(views.settings.current(), &views.feeds);
            &(&views.accounts.secret_keys() | &views.mail.secret_keys())
                | &other_keys.chain(url_keys).collect()
        };
        let keys = self.vault.collect_keys(key_ids).await?;
        tokio::task::spawn_blocking(move || {
            State {
                keys,
                ..read_state(&host, &files)?
            }
            .encode()
        })
        .await?
    }

    async fn store(&self, dataset: &str, bytes: &[u8]) -> Result<(), Problem> {
        let access = self.engines.repository_access_for(dataset).await?;
        let keeps_all = self
            .engines
            .host
            .views()
            .compute
            .copies()
            .repository(dataset)
            .is_some_and(|repository| repository.keeps_all());
        let store = if keeps_all {
            RepositorySession::AppendState
        } else {
            RepositorySession::StoreState
        };
        let request = SessionRequest::Repository(access, store);
        let mut session = self
            .engines
            .open_session_at(self.engines.local_host_id(), request)
            .await?;
        for frame in bytes
            .chunks(MAX_BODY)
            .map(|part| Frame::Data(part.to_vec()))
            .chain([Frame::End])
        {
            if session.input.send(frame).await.is_err() {
                break;
            }
        }
        while let Some(frame) = session.output.recv().await {
            match frame {
                Frame::Exit(0) => return Ok(()),
                Frame::Failed(problem) => return Err(problem),
                Frame::Data(_)
                | Frame::Errors(_)
                | Frame::End
                | Frame::Resize(_)
                | Frame::Exit(_) => {}
            }
        }
        Err(Problem::new(
            ProblemCode::EnginesUnreachable,
            "the engine service has ended the session",
        ))
    }

    fn tidied_at(&self, dataset: &str) -> Option<Timestamp> {
        self.engines
            .host
            .views()
            .compute
            .copies()
            .repository(dataset)?
            .tidied_at
    }

    async fn back_up(&self, datasets: &[String]) -> anyhow::Result<()> {
        let tidy_times = Vec::from_iter(datasets.iter().map(|dataset| self.tidied_at(dataset)));
        let bytes = self.encode_current_state().await?;
        let mut result = Ok(());
        for (dataset, tidied_at) in datasets.iter().zip(tidy_times) {
            let timeout_problem = || Problem::new(ProblemCode::CopyTimeout, "no answer in an hour");
            let mut stored = timeout(STORE_TIMEOUT, self.store(dataset, &bytes))
                .await
                .unwrap_or_else(|_| Err(timeout_problem()));
            // After a run that has ended meanwhile, the state stays due.
            if stored.is_ok() && self.tidied_at(dataset) == tidied_at {
                stored = self
                    .engines
                    .report_remote(RemoteReport::StateBackedUp(dataset.clone()))
                    .await;
            }
            result = result.and(stored.map_err(|why| anyhow!("dataset {dataset}: {why}")));
        }
        result
    }
}

/// Reads the state, without its keys, from the log as far as it is applied.
fn read_state(host: &HostHandle, files: &SharedFiles) -> anyhow::Result<State> {
    let saved_at = host.clocks.now().wall;
    let views = host.views();
    let applied = views.applied();
    let geo_database = views
        .settings
        .current()
        .geo_database
        .as_ref()
        .map(|chosen| chosen.file.digest);
    let mut collector = Collector::new(&views, saved_at);
    drop(views);
    let history = host.history();
    let log = StoredLog::applied(
        &StdDisk,
        &host.data,
        &history,
        host.identity.cluster,
        applied,
    )?;
    let mut collect_result = Ok(());
    log.for_each_entry_of_kinds(Collector::needs, |_, envelope| {
        if collect_result.is_ok() {
            collect_result = collector.add_entry(envelope);
        }
    })?;
    collect_result.context("encode an audit record")?;
    let events = collector.finish();
    let files = geo_database
        .into_iter()
        .map(|digest| files.get(digest))
        .collect::<Result<_, _>>()?;
    Ok(State {
        cluster: host.identity.cluster,
        saved_at,
        events,
        keys: Vec::new(),
        files,
    })
}

impl BackgroundTask for StateBackupTask {
    const NAME: &'static str = "state_backup";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let due = self.due_datasets();
        let result = if due.is_empty() {
            Ok(())
        } else {
            self.back_up(&due).await
        };
        match result {
            Ok(()) => BackgroundTaskOutcome::ok(Next::OnLogOrAfter(POLL_INTERVAL)),
            Err(error) => {
                BackgroundTaskOutcome::failed(Next::After(RETRY_DELAY), format!("{error:#}"))
            }
        }
    }
}
