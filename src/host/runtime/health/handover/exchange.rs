//! Reads and writes the files for requests and responses. All functions block.
//!
//! Lock order: a disk may hang, so a thread that waits for it or for a store's lock must hold
//! neither the read models nor `copies`. The tasks that talk to other hosts need both.

use std::io;
use std::sync::{Arc, Mutex};

use calls::{MissingCalls, Part};
use data_encoding::BASE64;
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use projections::customers::RecordedSystem;

use super::copy_holders::is_copy_holder;
use super::files::{Copies, FileSelection};
use super::messages::{Copied, FilesResponse};
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::peer_request::FilesRequest;
use crate::runtime::resource_metrics::reports::MetricsReports;
use crate::runtime::resource_metrics::ring::History;
use crate::runtime::sensing::calls::RecordingSettings;
use crate::runtime::sensing::sensor::SensorState;

/// The most bytes of calls in one response.
const MAX_CALL_BYTES: usize = 2 << 20;
/// The most changed histories of metrics in one response.
const MAX_HISTORIES: usize = 4;
/// The most bytes of all [`FilesRequest`]s in one request.
const MAX_REQUEST_BYTES: usize = 600_000;

/// The stores of a host.
pub(crate) struct Stores {
    pub(super) host: Arc<HostHandle>,
    pub(super) sensors: Arc<SensorState>,
    pub(super) metrics: Arc<MetricsReports>,
    pub(super) copies: Mutex<Copies>,
}

const fn micros(at: Timestamp) -> u64 {
    at.nanos() / 1_000
}

impl Stores {
    fn recording_settings(&self, server: ServerId) -> Option<RecordingSettings> {
        RecordingSettings::of(&self.host.views(), RecordedSystem::Server(server))
    }

    fn is_away_or_removed(&self, host: HostId) -> bool {
        let compute = &self.host.views().compute;
        compute.inventory().is_away(host) || compute.inventory().is_removed(host)
    }

    /// Whether a server belongs to the requester, and this host need not keep its history.
    fn can_drop_history(&self, server: ServerId, requester: HostId) -> bool {
        let compute = &self.host.views().compute;
        let holds_copy = |server| is_copy_holder(compute, self.host.identity.host, server);
        compute
            .inventory()
            .server(server)
            .is_some_and(|server| server.place.host == requester && !holds_copy(server))
    }

    /// Builds the requests for as many of these selections as fit, in order.
    pub(super) fn build_requests(&self, file_selections: &[FileSelection]) -> Vec<FilesRequest> {
        let now = self.host.clocks.now().wall;
        let mut bytes = 0;
        let build_request = |file_selection: &FileSelection| FilesRequest {
            server: file_selection.server,
            calls: match self.recording_settings(file_selection.server) {
                Some(settings) if file_selection.calls => {
                    self.sensors.calls.store().as_ref().map(|store| {
                        store.held_summaries(&settings.folder, settings.retention, now)
                    })
                }
                _ => None,
            },
            metrics: file_selection
                .metrics
                .then(|| self.metrics.store().read(file_selection.server).gaps(now)),
        };
        let fits = |request: &FilesRequest| {
            bytes += serde_json::to_vec(request).map_or(0, |json| json.len());
            bytes <= MAX_REQUEST_BYTES
        };
        file_selections
            .iter()
            .map(build_request)
            .take_while(fits)
            .collect()
    }

    /// Responds to as many of these requests as fit, in order.
    pub(crate) fn respond(
        &self,
        requester: HostId,
        requests: &[FilesRequest],
    ) -> Vec<FilesResponse> {
        let mut bytes_left = MAX_CALL_BYTES;
        let mut histories = 0;
        let mut responses = Vec::new();
        for request in requests {
            if bytes_left == 0 || histories >= MAX_HISTORIES {
                break;
            }
            let mut response =
                self.respond_with_calls(request, &mut bytes_left)
                    .unwrap_or(FilesResponse {
                        server: request.server,
                        ..FilesResponse::default()
                    });
            if let Some(gaps) = &request.metrics {
                let now = self.host.clocks.now().wall;
                let mut store = self.metrics.store();
                let has_changed;
                (response.metrics, has_changed) =
                    store.read(request.server).points_for_gaps(gaps, now);
                response.has_changes = response.has_changes || has_changed;
                histories += usize::from(has_changed);
                if !has_changed && self.can_drop_history(request.server, requester) {
                    // If this fails, the history is removed together with its server.
                    let _ = store.remove(request.server);
                }
            }
            responses.push(response);
        }
        responses
    }

    /// Builds the response with a server's calls; `None` if this host does not know the server yet,
    /// or cannot read its calls.
    fn respond_with_calls(
        &self,
        FilesRequest { server, calls, .. }: &FilesRequest,
        bytes_left: &mut usize,
    ) -> Option<FilesResponse> {
        let local_host = self.host.identity.host;
        let RecordingSettings { folder, .. } = self.recording_settings(*server)?;
        let is_local_server = self
            .host
            .views()
            .compute
            .inventory()
            .server(*server)?
            .place
            .host
            == local_host;
        let remembered = lock(&self.copies).copied(*server);
        let store = self.sensors.calls.store();
        let store = store.as_ref()?;
        let recordings = self.sensors.calls.recordings();
        let recording = recordings.systems.get(&RecordedSystem::Server(*server));
        let has_stopped = !is_local_server && recording.is_none();
        let open_since = recording
            .and_then(|recording| recording.ledger.oldest_announced())
            .map_or(0, micros);
        drop(recordings);
        let parts = calls
            .as_ref()
            .map_or(Ok(Vec::new()), |requester_parts| {
                store.missing_parts(&folder, requester_parts, bytes_left)
            })
            .ok()?;
        let up_to_now = Copied {
            host: local_host,
            until: micros(self.host.clocks.system()),
            open_since,
        };
        Some(FilesResponse {
            server: *server,
            revision: store.revision(&folder),
            has_changes: !parts.is_empty(),
            is_whole: *bytes_left != 0,
            parts: parts
                .iter()
                .map(|part| Part {
                    place: part.place,
                    bytes: BASE64.encode(&part.bytes),
                })
                .collect(),
            has_stopped_recording: has_stopped,
            copied: if is_local_server {
                Some(up_to_now)
            } else {
                remembered
            },
            lacks: store.gaps(&folder).to_vec(),
            customer: folder.customer,
            metrics: History::default(),
        })
    }

    /// Stores another host's response.
    pub(super) fn store_response(&self, from: HostId, response: &FilesResponse) -> io::Result<()> {
        let local_host = self.host.identity.host;
        let now = self.host.clocks.now().wall;
        let Some(settings) = self.recording_settings(response.server) else {
            return Ok(());
        };
        if !response.metrics.is_empty() {
            self.metrics
                .store()
                .merge(response.server, &response.metrics, now)?;
        }
        let owner = self
            .host
            .views()
            .compute
            .inventory()
            .server(response.server)
            .map(|server| server.place.host);
        let lost = Vec::from_iter(response.lacks.iter().filter(|missing_calls| {
            missing_calls.host != local_host && self.is_away_or_removed(missing_calls.host)
        }));
        let mut store = self.sensors.calls.store();
        if !settings.keeps_calls() || settings.folder.customer != response.customer {
            return Ok(());
        }
        let Some(store) = store.as_mut() else {
            return Ok(());
        };
        let decoded = |part: &Part<String>| {
            Some(Part {
                place: part.place,
                bytes: BASE64.decode(part.bytes.as_bytes()).ok()?,
            })
        };
        store.append_parts(
            &settings.folder,
            &Vec::from_iter(response.parts.iter().map_while(decoded)),
        )?;
        store.change_gaps(&settings.folder, |gaps| {
            if owner == Some(from) {
                gaps.clone_from(&response.lacks);
            } else if owner == Some(local_host) && response.is_whole {
                gaps.retain(|missing_calls| {
                    missing_calls.host != from || !response.has_stopped_recording
                });
                for missing_calls in lost {
                    let is_known = gaps.iter().any(|gap| {
                        (gap.host, gap.until) == (missing_calls.host, missing_calls.until)
                    });
                    if !is_known {
                        gaps.push(MissingCalls {
                            open_since: 0,
                            ..*missing_calls
                        });
                    }
                }
                if let Some(copied) = response.copied
                    && let Some(missing_calls) = gaps
                        .iter_mut()
                        .rfind(|missing_calls| missing_calls.host == copied.host)
                    && (missing_calls.since + 1..missing_calls.until).contains(&copied.until)
                {
                    missing_calls.since = copied.until;
                    missing_calls.open_since = copied.open_since;
                }
            }
        })
    }

    /// Records that a server has arrived, and that only its former host has its last calls.
    pub(super) fn record_arrival(&self, server: ServerId, former: HostId) -> io::Result<()> {
        let copied = lock(&self.copies)
            .copied(server)
            .filter(|copied| copied.host == former);
        let (since, open_since) = copied
            .map(|copied| (copied.until, copied.open_since))
            .unwrap_or_default();
        let missing_calls = MissingCalls {
            host: former,
            since,
            until: micros(self.host.clocks.system()),
            open_since,
        };
        match (
            self.recording_settings(server)
                .filter(RecordingSettings::keeps_calls),
            self.sensors.calls.store().as_mut(),
        ) {
            (Some(settings), Some(store)) => {
                store.change_gaps(&settings.folder, |gaps| gaps.push(missing_calls))
            }
            _ => Ok(()),
        }
    }

    /// Marks the calls that one of this host's servers had open on a lost host as cut off.
    pub(super) fn mark_calls_cut_off(&self, server: ServerId) -> io::Result<()> {
        let settings = self.recording_settings(server);
        let mut store = self.sensors.calls.store();
        let Some((settings, store)) = settings.zip(store.as_mut()) else {
            return Ok(());
        };
        let lost = Vec::from_iter(
            store
                .gaps(&settings.folder)
                .iter()
                .map(|missing_calls| missing_calls.host)
                .filter(|host| self.is_away_or_removed(*host)),
        );
        lost.into_iter().try_for_each(|host| {
            store.cut(
                &settings.folder,
                host,
                settings.retention,
                self.host.clocks.system(),
            )
        })
    }
}
