//! Decides which host is asked for the files of which server, and when.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::{HostId, ServerId};
use projections::inventory::Server;
use projections::model::Compute;

use super::copy_holders::{is_copy_holder, poll_interval};
use super::messages::{Copied, FilesResponse};

/// The time between two copies of a server's history of metrics. Each copy writes to the disk.
const METRICS_INTERVAL: Duration = Duration::from_secs(600);
/// The time between two requests about a server that is switched off.
const STOPPED_INTERVAL: Duration = Duration::from_secs(60);
/// The first and the longest pause between requests by a server's host, while another host has not
/// handed everything over.
const RETRY_PAUSE_BOUNDS: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(60)];
/// The most servers of one request whose files are compared.
const MAX_COMPARED: usize = 64;

/// Which files of a server are to be compared with those of another host.
#[derive(Clone, Copy)]
pub(super) struct FileSelection {
    pub(super) host: HostId,
    pub(super) server: ServerId,
    pub(super) calls: bool,
    pub(super) metrics: bool,
}

/// The progress of copying one server's files from one other host.
#[derive(Default)]
struct SyncState {
    /// When the other host was last asked, by the monotonic clock.
    /// `tries` counts the requests so far, which lengthen the pause until the handover is finished.
    asked_at: Option<Duration>,
    tries: u32,
    metrics_at: Option<Duration>,
    /// The revision of the other host's calls that this host has copied completely; `None` while
    /// the calls keep changing.
    revision: Option<u64>,
    /// Whether the other host has more data right now.
    has_more: bool,
    /// Whether the other host will never have more data.
    is_settled: bool,
}

#[derive(Default)]
pub(super) struct Copies {
    /// The host of each server at the last poll, and what was fetched since the server arrived
    /// there.
    servers: BTreeMap<ServerId, (HostId, BTreeMap<HostId, SyncState>)>,
    copied: BTreeMap<ServerId, Copied>,
}

impl Copies {
    pub(super) fn copied(&self, server: ServerId) -> Option<Copied> {
        self.copied.get(&server).copied()
    }

    /// Returns the servers that have arrived at this host, each with its former host.
    pub(super) fn detect_arrivals(
        &mut self,
        compute: &Compute,
        local_host: HostId,
    ) -> Vec<(ServerId, HostId)> {
        self.servers
            .retain(|id, _| compute.inventory().server(*id).is_some());
        self.copied
            .retain(|id, _| compute.inventory().server(*id).is_some());
        let mut arrived = Vec::new();
        for server in compute.inventory().servers() {
            let entry = self
                .servers
                .entry(server.id)
                .or_insert_with(|| (server.place.host, BTreeMap::new()));
            if entry.0 != server.place.host {
                let (former, _) = std::mem::replace(entry, (server.place.host, BTreeMap::new()));
                if server.place.host == local_host {
                    arrived.push((server.id, former));
                }
            }
        }
        arrived
    }

    /// Returns the requests that are due for each of these hosts, the longest waiting first.
    pub(super) fn due_requests(
        &self,
        compute: &Compute,
        local_host: HostId,
        others: &[HostId],
        now: Duration,
    ) -> BTreeMap<HostId, Vec<FileSelection>> {
        let mut due = Vec::new();
        let initial_state = SyncState::default();
        for server in compute.inventory().servers() {
            let is_local_server = server.place.host == local_host;
            let should_ask = |host: &&HostId| {
                if is_local_server {
                    server.former_place.is_some()
                } else {
                    **host == server.place.host && is_copy_holder(compute, local_host, server)
                }
            };
            for host in others.iter().filter(should_ask) {
                let sync_state = self
                    .servers
                    .get(&server.id)
                    .and_then(|(_, sync_states)| sync_states.get(host))
                    .unwrap_or(&initial_state);
                let has_elapsed =
                    |last: Option<Duration>, pause| last.is_none_or(|at| at + pause <= now);
                let file_selection = FileSelection {
                    host: *host,
                    server: server.id,
                    calls: is_local_server || sync_state.revision.is_none(),
                    metrics: is_local_server
                        || has_elapsed(sync_state.metrics_at, METRICS_INTERVAL),
                };
                let is_due = sync_state.has_more
                    || has_elapsed(
                        sync_state.asked_at,
                        pause_between_requests(compute, local_host, server, sync_state.tries),
                    );
                if is_due && !sync_state.is_settled {
                    due.push((sync_state.asked_at, file_selection));
                }
            }
        }
        due.sort_by_key(|(asked_at, ..)| *asked_at);
        let mut by_host = BTreeMap::<_, (Vec<_>, usize)>::new();
        for (_, file_selection) in due {
            let (file_selections, compared) = by_host.entry(file_selection.host).or_default();
            *compared += usize::from(file_selection.calls || file_selection.metrics);
            if *compared <= MAX_COMPARED {
                file_selections.push(file_selection);
            }
        }
        by_host
            .into_iter()
            .map(|(host, (file_selections, _))| (host, file_selections))
            .collect()
    }

    /// Records the response to a request that was sent at this time. `None` means that there was no
    /// response, or that it could not be stored. Returns whether that host has more data right now.
    pub(super) fn record_response(
        &mut self,
        local_host: HostId,
        file_selection: FileSelection,
        response: Option<&FilesResponse>,
        now: Duration,
    ) -> bool {
        let Some((owner, sync_states)) = self.servers.get_mut(&file_selection.server) else {
            return false;
        };
        let from = file_selection.host;
        let sync_state = sync_states.entry(file_selection.host).or_default();
        sync_state.asked_at = Some(now);
        sync_state.tries = sync_state.tries.saturating_add(1);
        sync_state.has_more = false;
        let Some(response) = response else {
            return false;
        };
        let is_current = if file_selection.calls {
            response.is_whole
        } else {
            sync_state.revision == Some(response.revision)
        };
        // Calls that have just changed are likely to have changed again by the next request.
        sync_state.revision = (is_current && !response.has_changes).then_some(response.revision);
        sync_state.metrics_at = if file_selection.metrics {
            Some(now)
        } else {
            sync_state.metrics_at
        };
        if *owner == local_host {
            sync_state.is_settled =
                is_current && response.has_stopped_recording && !response.has_changes;
            sync_state.has_more = response.has_changes && response.has_stopped_recording;
        } else {
            sync_state.has_more = !is_current && (response.has_changes || !file_selection.calls);
            self.copied.extend(
                response
                    .copied
                    .filter(|copied| is_current && copied.host == from)
                    .map(|copied| (file_selection.server, copied)),
            );
        }
        sync_state.has_more
    }
}

/// The time from one request about a server to the next.
fn pause_between_requests(
    compute: &Compute,
    local_host: HostId,
    server: &Server,
    tries: u32,
) -> Duration {
    match poll_interval(compute, local_host, server) {
        Some(interval) if server.is_on => interval,
        Some(_) => STOPPED_INTERVAL,
        None => {
            (RETRY_PAUSE_BOUNDS[0] * 2_u32.pow(tries.clamp(1, 10) - 1)).min(RETRY_PAUSE_BOUNDS[1])
        }
    }
}
