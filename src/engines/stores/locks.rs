//! Locks by name.

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use log_format::event::Problem;

use super::CallContext;

/// How soon a waiting call notices that it was cancelled.
const GLANCE: Duration = Duration::from_millis(50);

/// Gives each key to one call at a time. It has one entry for each call that has a turn.
pub(super) struct Locks<K> {
    taken: Mutex<BTreeMap<K, CallContext>>,
    released: Condvar,
}

/// Ends when it is dropped.
pub(crate) struct Turn<'a, K: Ord> {
    turns: &'a Locks<K>,
    key: K,
}

impl<K: Ord + Copy> Locks<K> {
    pub(super) const fn new() -> Self {
        Self { taken: Mutex::new(BTreeMap::new()), released: Condvar::new() }
    }

    /// Waits for the call that has the turn.
    pub(super) fn wait(&self, key: K, work: &CallContext) -> Result<Turn<'_, K>, Problem> {
        self.take(key, work, |_| {})
    }

    /// Cancels the call that has the turn, and waits for it.
    pub(super) fn seize(&self, key: K, work: &CallContext) -> Result<Turn<'_, K>, Problem> {
        self.take(key, work, CallContext::cancel)
    }

    /// The turn, if no call has it.
    pub(super) fn if_free(&self, key: K) -> Option<Turn<'_, K>> {
        let mut taken = self.lock();
        (!taken.contains_key(&key)).then(|| {
            taken.insert(key, CallContext::default());
            Turn { turns: self, key }
        })
    }

    fn take(&self, key: K, work: &CallContext, ask: impl Fn(&CallContext)) -> Result<Turn<'_, K>, Problem> {
        let mut taken = self.lock();
        while let Some(holder) = taken.get(&key) {
            work.check()?;
            ask(holder);
            taken = self.released.wait_timeout(taken, GLANCE).unwrap_or_else(PoisonError::into_inner).0;
        }
        taken.insert(key, work.clone());
        Ok(Turn { turns: self, key })
    }
}

impl<K> Locks<K> {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<K, CallContext>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord> Drop for Turn<'_, K> {
    fn drop(&mut self) {
        self.turns.lock().remove(&self.key);
        self.turns.released.notify_all();
    }
}
