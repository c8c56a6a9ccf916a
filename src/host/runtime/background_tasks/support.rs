//! Background task that records in the audit log when remote support was opened, used and closed.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use projections::access::Caller;
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::support::{self, Note};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct SupportNotes {
    pub(crate) host: Arc<HostHandle>,
}

impl BackgroundTask for SupportNotes {
    const NAME: &'static str = "support";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::After(POLL_INTERVAL);
        match self.submit().await {
            Ok(()) => BackgroundTaskOutcome::ok(next),
            Err(error) => BackgroundTaskOutcome::failed(
                next,
                format!("remote support is not in the audit log yet: {error:#}"),
            ),
        }
    }
}

impl SupportNotes {
    /// Submits the pending notes. A damaged note stays and is reported, but delays no other.
    async fn submit(&self) -> anyhow::Result<()> {
        let mut damaged = Ok(());
        for file in support::waiting_note_files(&self.host.data)? {
            match Note::read(&file) {
                Ok(note) => {
                    self.host
                        .submit(note.id, Caller::SYSTEM, CommandBody::account(note.event()))
                        .await?;
                    std::fs::remove_file(&file)
                        .with_context(|| format!("remove {}", file.display()))?;
                }
                Err(error) => damaged = Err(error),
            }
        }
        damaged
    }
}
