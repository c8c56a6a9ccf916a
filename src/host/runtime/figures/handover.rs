//! The background task `histories`: hands the history of a server that has left to its new host,
//! and removes that of a server that is gone.
//!
//! The file itself is the reminder. So a host that was down during a takeover hands it over when it
//! is back, to wherever the server is by then.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use log_format::ids::{HostId, VpsId};
use projections::decide::HostState;

use super::reports::FigureReports;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// The pause between two looks at the files while no server comes or goes.
const LOOK_INTERVAL: Duration = Duration::from_secs(600);
/// The first pause after an offer that was not taken. It doubles up to [`LOOK_INTERVAL`].
const FIRST_RETRY: Duration = Duration::from_secs(2);

pub(crate) struct HandoverTask {
    shared: Arc<FigureReports>,
    started: Duration,
    /// The servers of this host and the active hosts, at the last look.
    seen: (BTreeSet<VpsId>, BTreeSet<HostId>),
    /// The servers with a file that the log has had since this host's start.
    known: BTreeSet<VpsId>,
    due: Duration,
    retry: Duration,
}

impl BackgroundTask for HandoverTask {
    const NAME: &'static str = "histories";
    // The file of a server that comes and goes between two runs waits for the next look.
    const PAUSE: Duration = Duration::from_millis(50);

    async fn run_once(&mut self) -> TaskOutcome {
        let (now, seen) = (self.shared.host.clocks.now().monotonic, servers_and_hosts(&self.shared.host));
        if seen != self.seen {
            self.known.extend(&seen.0);
            (self.seen, self.due, self.retry) = (seen, now, FIRST_RETRY);
        }
        if self.due <= now {
            let is_done = self.look(now).await;
            self.due = now + if is_done { LOOK_INTERVAL } else { self.retry };
            self.retry = (self.retry * 2).min(LOOK_INTERVAL);
        }
        TaskOutcome::ok(Next::OnLogOrAfter(self.due - now))
    }
}

impl HandoverTask {
    pub(crate) fn new(shared: Arc<FigureReports>) -> Self {
        let (started, (seen, known)) = (shared.host.clocks.now().monotonic, Default::default());
        Self { shared, started, seen, known, due: Duration::ZERO, retry: FIRST_RETRY }
    }

    /// Returns whether every offer was taken.
    async fn look(&mut self, now: Duration) -> bool {
        let (host, mut refusing) = (Arc::clone(&self.shared.host), BTreeSet::new());
        let files = self.shared.with_store(|store| store.servers()).await.unwrap_or_default();
        // A host that is still fetching the log does not know all servers yet.
        let cluster = host.cluster();
        let knows_all = self.started + LOOK_INTERVAL <= now
            && cluster.leader.is_some()
            && cluster.applied == cluster.commit;
        for id in files.iter().copied() {
            let is_needless = match host_of(&host, id) {
                None => knows_all || self.known.contains(&id),
                Some(to) if to == cluster.this || !self.seen.1.contains(&to) || refusing.contains(&to) => {
                    false
                }
                Some(to) => {
                    let is_taken = self.shared.offer(to, id).await;
                    refusing.extend((!is_taken).then_some(to));
                    is_taken
                }
            };
            if is_needless {
                self.remove(id).await;
            }
        }
        let files = BTreeSet::from_iter(files);
        self.known.retain(|id| files.contains(id) || self.seen.0.contains(id));
        refusing.is_empty()
    }

    /// Removes a server's file, unless the server has come back meanwhile.
    async fn remove(&self, id: VpsId) {
        let host = Arc::clone(&self.shared.host);
        let removing = self.shared.with_store(move |store| {
            if host_of(&host, id) == Some(host.identity.host) { Ok(()) } else { store.remove(id) }
        });
        if let Some(Err(error)) = removing.await {
            tracing::warn!(%error, vps = %id, "remove the history of a server");
        }
    }
}

fn host_of(host: &HostHandle, vps: VpsId) -> Option<HostId> {
    host.views().compute.vps(vps).map(|vps| vps.place.host)
}

fn servers_and_hosts(host: &HostHandle) -> (BTreeSet<VpsId>, BTreeSet<HostId>) {
    let views = host.views();
    let own = views.compute.servers().filter(|vps| vps.place.host == host.identity.host);
    let active = views.hosts.rows().filter(|row| row.state == HostState::Active);
    (own.map(|vps| vps.id).collect(), active.map(|row| row.host).collect())
}
