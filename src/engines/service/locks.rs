//! Each server has two locks, so that a long copy delays no start and no stop.

use std::collections::BTreeSet;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

use log_format::event::Problem;
use log_format::ids::ServerId;

use crate::context::CallContext;
use crate::records::held;

/// How often a waiting request checks whether it was cancelled.
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The two locks of a server. A request that needs both takes `Volume` first, to avoid a deadlock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LockKind {
    /// Held while the server's volume is created, copied or removed.
    Volume,
    /// Held while the server is started, reconfigured or stopped.
    Power,
}

/// The locks that are held. Only running requests hold any, which bounds the set.
#[derive(Default)]
pub(super) struct ServerLocks {
    taken: Mutex<BTreeSet<(ServerId, LockKind)>>,
    freed: Condvar,
}

pub(super) struct ServerLock<'a> {
    locks: &'a ServerLocks,
    key: (ServerId, LockKind),
}

impl ServerLocks {
    /// Takes a lock if it is free.
    pub(super) fn try_take(&self, server: ServerId, kind: LockKind) -> Option<ServerLock<'_>> {
        held(&self.taken)
            .insert((server, kind))
            .then(|| ServerLock {
                locks: self,
                key: (server, kind),
            })
    }

    pub(super) fn take(
        &self,
        server: ServerId,
        kind: LockKind,
        context: &CallContext,
    ) -> Result<ServerLock<'_>, Problem> {
        let mut taken = held(&self.taken);
        loop {
            context.check_cancelled()?;
            if taken.insert((server, kind)) {
                return Ok(ServerLock {
                    locks: self,
                    key: (server, kind),
                });
            }
            taken = self
                .freed
                .wait_timeout(taken, CANCEL_CHECK_INTERVAL)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
    }
}

impl Drop for ServerLock<'_> {
    fn drop(&mut self) {
        held(&self.locks.taken).remove(&self.key);
        self.locks.freed.notify_all();
    }
}
