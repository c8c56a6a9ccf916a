//! Undoes a snapshot's effects on a guest, and retries until that succeeds: it thaws a machine, or
//! runs a container's snapshot hook with `after`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::SnapshotTrouble;
use log_format::ids::ServerId;

use super::locks::LockKind;
use super::{Service, hooks, spawn_background};
use crate::qemu::agent;
use crate::records::held;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A freeze shorter than this is part of an ordinary snapshot.
const USUAL_FREEZE: Duration = Duration::from_secs(10);
/// The maximum pause between two attempts. The pause is a tenth of the time since the first
/// failure.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// The running servers in which something is still to be undone.
#[derive(Default)]
pub(super) struct PendingUndos(Mutex<BTreeMap<ServerId, Entry>>);

struct Entry {
    trouble: SnapshotTrouble,
    since: Instant,
    /// `None` while an attempt is under way.
    next_attempt: Option<Instant>,
}

impl PendingUndos {
    pub(super) fn trouble_of(&self, server: ServerId) -> Option<SnapshotTrouble> {
        let is_shown = |entry: &&Entry| {
            entry.trouble != SnapshotTrouble::StillFrozen || entry.since.elapsed() >= USUAL_FREEZE
        };
        held(&self.0)
            .get(&server)
            .filter(is_shown)
            .map(|entry| entry.trouble)
    }
}

impl Service {
    pub(super) fn retry_undos(self: &Arc<Self>) {
        loop {
            let trouble = |server| {
                let server_dir = self.server_dirs.of(server);
                let hook =
                    hooks::has_hook_failed(&server_dir).then_some(SnapshotTrouble::HookFails);
                Some((server, hook.or_else(|| agent::freeze_trouble(&server_dir))?))
            };
            let troubles =
                BTreeMap::from_iter(self.runs.live_runs().into_keys().filter_map(trouble));
            let now = Instant::now();
            let mut pending = held(&self.pending_undos.0);
            pending.retain(|server, entry| troubles.get(server) == Some(&entry.trouble));
            for (server, trouble) in troubles {
                let entry = pending.entry(server).or_insert(Entry {
                    trouble,
                    since: now,
                    next_attempt: Some(now),
                });
                let is_due = trouble != SnapshotTrouble::NotFrozen
                    && entry.next_attempt.is_some_and(|at| at <= now);
                // A guest can make an attempt slow, so each has a thread.
                if is_due && spawn_background(self, move |service| service.undo(server)).is_ok() {
                    entry.next_attempt = None;
                }
            }
            drop(pending);
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn undo(&self, server: ServerId) {
        let server_dir = self.server_dirs.of(server);
        // A snapshot in progress holds this lock.
        if let Some(_lock) = self.locks.try_take(server, LockKind::Volume)
            && let Err(problem) =
                agent::thaw_at(&server_dir).and(self.run_pending_after_hook(&server_dir))
        {
            tracing::warn!("vps" = %server, "cannot undo what a snapshot has done: {problem}");
        }
        if let Some(entry) = held(&self.pending_undos.0).get_mut(&server) {
            entry.next_attempt =
                Some(Instant::now() + MAX_RETRY_DELAY.min(entry.since.elapsed() / 10));
        }
    }
}
