//! Locks by key, whose holders can be cancelled.

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use log_format::event::Problem;

use crate::context::CallContext;

/// How soon a waiting call notices that it was cancelled.
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Lets one call at a time hold each key. The map has one entry for each lock that is held.
pub(super) struct Locks<K> {
    taken: Mutex<BTreeMap<K, CallContext>>,
    released: Condvar,
}

/// A lock that is held. Dropping it releases the lock.
pub(crate) struct Guard<'a, K: Ord> {
    locks: &'a Locks<K>,
    key: K,
}

impl<K: Ord + Copy> Locks<K> {
    pub(super) const fn new() -> Self {
        Self {
            taken: Mutex::new(BTreeMap::new()),
            released: Condvar::new(),
        }
    }

    /// Takes the lock, after waiting for its holder.
    pub(super) fn acquire(&self, key: K, context: &CallContext) -> Result<Guard<'_, K>, Problem> {
        self.acquire_with(key, context, |_| {})
    }

    /// Takes the lock, after cancelling its holder and waiting for it.
    pub(super) fn cancel_holder_and_acquire(
        &self,
        key: K,
        context: &CallContext,
    ) -> Result<Guard<'_, K>, Problem> {
        self.acquire_with(key, context, CallContext::cancel)
    }

    /// Takes the lock if it is free.
    pub(super) fn try_acquire(&self, key: K) -> Option<Guard<'_, K>> {
        let mut taken = self.lock();
        (!taken.contains_key(&key)).then(|| {
            taken.insert(key, CallContext::default());
            Guard { locks: self, key }
        })
    }

    fn acquire_with(
        &self,
        key: K,
        context: &CallContext,
        notify_holder: impl Fn(&CallContext),
    ) -> Result<Guard<'_, K>, Problem> {
        let mut taken = self.lock();
        while let Some(holder) = taken.get(&key) {
            context.check_cancelled()?;
            notify_holder(holder);
            taken = self
                .released
                .wait_timeout(taken, CANCEL_CHECK_INTERVAL)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
        taken.insert(key, context.clone());
        Ok(Guard { locks: self, key })
    }
}

impl<K> Locks<K> {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<K, CallContext>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord> Drop for Guard<'_, K> {
    fn drop(&mut self) {
        self.locks.lock().remove(&self.key);
        self.locks.released.notify_all();
    }
}
