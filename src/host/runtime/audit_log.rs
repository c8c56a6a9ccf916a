//! Reads this host's audit log for the API and for syslog, on background threads.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use anyhow::Context;
use api::ports::{AuditLog, ChunkStream, PastError};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::disk::StdDisk;
use log_format::history::History;
use projections::audit::{Found, Index, Query};
use tokio::sync::{Mutex, Semaphore, mpsc};
use tokio::task::spawn_blocking;

use super::handle::HostHandle;
use crate::audit::{self, Bookmark, LogSummary, StoredLog};

/// The maximum number of proofs that are written at once. Each reads the whole log on one core.
const MAX_PROOFS: usize = 2;
/// The size of the chunks in which a proof is streamed to the client.
const CHUNK_BYTES: usize = 64 << 10;

/// Reads the audit log. Clones share the index that searches build.
#[derive(Clone)]
pub(crate) struct AuditReader {
    host: Arc<HostHandle>,
    history: Arc<History<StdDisk>>,
    /// Searches run one at a time, so together they use one core.
    searches: Arc<Mutex<Searches>>,
    proofs: Arc<Semaphore>,
}

/// The state that is cached between searches.
#[derive(Default)]
struct Searches {
    index: Index,
    bookmark: Option<Bookmark<StdDisk>>,
}

impl AuditReader {
    pub(crate) fn new(host: Arc<HostHandle>) -> Self {
        let history = Arc::new(host.history());
        let proofs = Arc::new(Semaphore::new(MAX_PROOFS));
        Self {
            host,
            history,
            searches: Arc::default(),
            proofs,
        }
    }

    fn applied_log(&self) -> anyhow::Result<StoredLog<'_, StdDisk>> {
        let applied = *self.host.state.applied.borrow();
        StoredLog::applied(
            &StdDisk,
            &self.host.data,
            &self.history,
            self.host.identity.cluster,
            applied,
        )
    }
}

impl AuditLog for AuditReader {
    fn records(&self, query: Query) -> BoxFuture<'_, Result<Found, PastError>> {
        async move {
            let reader = self.clone();
            let mut searches = Arc::clone(&self.searches).lock_owned().await;
            let found = spawn_blocking(move || {
                let log = reader.applied_log()?;
                let hosts = reader.host.views().hosts.clone();
                log.bookmark.set(searches.bookmark.take());
                let found = searches.index.find(&log, &query, &hosts);
                searches.bookmark = log.bookmark.take();
                found
            });
            found
                .await
                .context("the thread that reads the log panicked")
                .flatten()
                .map_err(unreadable)
        }
        .boxed()
    }

    fn proof(&self, query: Query) -> Result<ChunkStream, PastError> {
        let permit = Arc::clone(&self.proofs)
            .try_acquire_owned()
            .map_err(|_| PastError::Busy)?;
        let reader = self.clone();
        let (sender, chunks) = mpsc::channel(1);
        spawn_blocking(move || {
            let mut out = BufWriter::with_capacity(CHUNK_BYTES, Sink(&sender));
            let written = reader.applied_log().and_then(|log| {
                audit::export_with_proof(&log, &LogSummary::of(&log)?, &query, &mut out)
            });
            drop((out, permit));
            if let Err(error) = written
                && !sender.is_closed()
            {
                let _ = sender.blocking_send(Err(unreadable(error))); // The client may have left.
            }
        });
        Ok(chunks)
    }
}

/// A writer that blocks until the client has read the data.
struct Sink<'a>(&'a mpsc::Sender<Result<Vec<u8>, PastError>>);

impl Write for Sink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .blocking_send(Ok(bytes.to_vec()))
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn unreadable(error: anyhow::Error) -> PastError {
    tracing::error!(error = format!("{error:#}"), "cannot read the audit log");
    PastError::Unreadable(format!("{error:#}"))
}
