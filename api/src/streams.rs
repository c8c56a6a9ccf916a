//! The event streams that are open at this host: bounded in all, and for each owner.

use std::sync::Arc;

use log_format::ids::CredentialId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::connections::{Place, Places};
use crate::limits::Limits;

/// Keeps a stream counted, for the host and for its user or credential.
pub(crate) type StreamPlace = (OwnedSemaphorePermit, Place<CredentialId>);

/// The open streams.
#[derive(Debug)]
pub(crate) struct Streams {
    free: Arc<Semaphore>,
    by_owner: Places<CredentialId>,
}

impl Streams {
    /// None is open.
    pub(crate) fn new(limits: &Limits) -> Self {
        Self { free: Arc::new(Semaphore::new(limits.streams)), by_owner: Places::default() }
    }

    /// Takes a place; `None` if the host is full, or the owner has `most` streams.
    pub(crate) fn open(&self, owner: CredentialId, most: usize) -> Option<StreamPlace> {
        Some((Arc::clone(&self.free).try_acquire_owned().ok()?, self.by_owner.take(owner, most)?))
    }
}
