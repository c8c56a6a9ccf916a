//! The state of the committed log, which the node shares with the readers of its host.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use projections::model::ReadModels;

/// Only the node writes to the state. So its own reads never wait, and may be nested; only a write
/// waits for the readers.
#[derive(Default)]
pub(super) struct CommittedState(Arc<RwLock<ReadModels>>);

impl CommittedState {
    pub(super) fn read(&self) -> RwLockReadGuard<'_, ReadModels> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// It takes `&mut self`, so that the node cannot wait for a read of its own.
    pub(super) fn write(&mut self) -> RwLockWriteGuard<'_, ReadModels> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// A handle for readers on other threads.
    pub(super) fn share(&self) -> Arc<RwLock<ReadModels>> {
        Arc::clone(&self.0)
    }
}
