//! Background task that synchronises the files that the log refers to ([`crate::shared_files`]). It
//! fetches missing files from other hosts, and deletes those that are no longer referred to.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use consensus::rt::bulk::MAX_PART;
use log_format::event::{FileDigest, SharedFile};
use log_format::ids::HostId;

use crate::runtime::handle::HostHandle;
use crate::runtime::peer_request::PeerRequest;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::shared_files::{MAX_FILE_BYTES, SharedFileError, SharedFiles};

/// How often missing files are asked for, and unused ones removed.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct FileSyncTask {
    host: Arc<HostHandle>,
    shared_files: Arc<SharedFiles>,
    /// The files named in the log at the last run.
    referenced_files: BTreeMap<FileDigest, u64>,
    /// When to fetch missing files again, by the monotonic clock.
    next_fetch_at: Duration,
}

impl BackgroundTask for FileSyncTask {
    const NAME: &'static str = "file_sync";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let referenced = self.host.views().named_files();
        let now = self.host.clocks.now().monotonic;
        if referenced == self.referenced_files && now < self.next_fetch_at {
            return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(self.next_fetch_at - now));
        }
        let mut problem = None;
        for (digest, size) in &referenced {
            let file = SharedFile {
                digest: *digest,
                size: *size,
            };
            if !self.shared_files.has(&file)
                && let Err(error) = self.fetch(file).await
            {
                let error = format!("{error:#}");
                tracing::warn!(%digest, error,
                    "cannot fetch a file that the log names; trying again. Start the host that received it, \
                     or supply the file again");
                problem = Some(format!("file {digest}: {error}"));
            }
        }
        self.remove_unreferenced(&referenced).await;
        self.referenced_files = referenced;
        self.next_fetch_at = self.host.clocks.now().monotonic + RETRY_INTERVAL;
        let next = Next::OnLogOrAfter(RETRY_INTERVAL);
        problem.map_or(BackgroundTaskOutcome::ok(next), |problem| {
            BackgroundTaskOutcome::failed(next, problem)
        })
    }
}

impl FileSyncTask {
    pub(crate) fn new(host: Arc<HostHandle>, shared_files: Arc<SharedFiles>) -> Self {
        Self {
            host,
            shared_files,
            referenced_files: BTreeMap::new(),
            next_fetch_at: Duration::ZERO,
        }
    }

    async fn remove_unreferenced(&self, referenced: &BTreeMap<FileDigest, u64>) {
        let files = Arc::clone(&self.shared_files);
        let referenced = referenced.keys().copied().collect::<BTreeSet<_>>();
        if let Ok(1..) =
            tokio::task::spawn_blocking(move || files.remove_unreferenced(&referenced)).await
        {
            tracing::info!("removed unused files");
        }
    }

    /// Fetches a file from the first host that has it.
    async fn fetch(&self, file: SharedFile) -> anyhow::Result<()> {
        let peers = self.host.peers();
        let mut last_error = anyhow::anyhow!("there is no other host");
        for (host, address) in peers {
            match self.fetch_from(host, address, file).await {
                Ok(bytes) => {
                    let files = Arc::clone(&self.shared_files);
                    tokio::task::spawn_blocking(move || files.put(&bytes)).await??;
                    tracing::info!(digest = %file.digest, size = file.size, from = %host, "fetched a file that the log names");
                    self.host.wake_background_tasks();
                    return Ok(());
                }
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    async fn fetch_from(
        &self,
        host: HostId,
        address: SocketAddr,
        file: SharedFile,
    ) -> anyhow::Result<Vec<u8>> {
        let size = usize::try_from(file.size)
            .ok()
            .filter(|size| *size <= MAX_FILE_BYTES);
        let size = size.context("it is larger than a file may be")?;
        let mut client = self.host.connect(host, address).await?;
        let mut bytes = Vec::new();
        while bytes.len() < size {
            let request = PeerRequest::FilePart {
                digest: file.digest,
                offset: bytes.len() as u64,
            };
            let part = request.send(&mut client).await?;
            ensure!(
                !part.is_empty() && part.len() <= size - bytes.len(),
                "host {host} has another file"
            );
            bytes.extend_from_slice(&part);
        }
        ensure!(
            SharedFile::of(&bytes) == file,
            "what host {host} gave is damaged"
        );
        Ok(bytes)
    }
}

/// Reads a part of a file for another host.
pub(super) fn read_part(
    files: &SharedFiles,
    digest: FileDigest,
    offset: u64,
) -> Result<Bytes, String> {
    let part = files.read_part(digest, offset, MAX_PART);
    part.map(Bytes::from).map_err(|error| {
        if matches!(error, SharedFileError::Missing(_)) {
            return "it is not here".to_owned();
        }
        // The answer must not reveal paths of this host.
        tracing::warn!(%error, "cannot send a file to another host");
        "it cannot be read".to_owned()
    })
}
