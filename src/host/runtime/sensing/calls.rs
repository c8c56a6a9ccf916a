//! The host's records of calls: the messages that sensors hand over, the ledger of each telephone
//! system, and the store.
//!
//! Lock order: the store first, then the recordings.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Mutex, MutexGuard};

use api_types::compute::{Blame, CallRecord, FailingAccount};
use calls::{
    Folder, Ledger, PendingRecords, Search, Store, Streak, TollActions, TollFraudDetector,
    TollPolicy, Trend,
};
use engine_protocol::audio::ServerAudio;
use log_format::event::CallRetention;
use log_format::time::Timestamp;
use projections::access::SYSTEM;
use projections::customers::RecordedSystem;
use projections::model::ReadModels;
use sensors::signalling::{Signal, Signals};

use crate::runtime::locks::lock;

/// The folder in the data directory.
const FOLDER: &str = "calls";
/// The most addresses with queued messages.
const MAX_ADDRESSES: usize = 16_384;
/// The most queued bytes for one address.
const MAX_BYTES_PER_ADDRESS: usize = 16 << 20;
/// The most queued bytes for all addresses together.
const MAX_BYTES: usize = 128 << 20;

/// Where and for how long the calls of a system are kept.
#[derive(Clone)]
pub(crate) struct RecordingSettings {
    pub(crate) folder: Folder,
    pub(crate) retention: CallRetention,
    /// The addresses of the system, if it is a server.
    pub(crate) addresses: Vec<IpAddr>,
}

impl RecordingSettings {
    /// Looks up a system's settings; `None` for a server that the log does not have.
    pub(crate) fn of(views: &ReadModels, system: RecordedSystem) -> Option<Self> {
        let RecordedSystem::Server(id) = system else {
            return Self::of_owner(views, system, SYSTEM);
        };
        let profile = &views.compute.inventory().server(id)?.profile;
        let addresses = profile
            .addresses()
            .map(|assigned| assigned.address)
            .collect();
        Some(Self {
            addresses,
            ..Self::of_owner(views, system, &profile.customer)?
        })
    }

    /// The settings for a customer's stored calls of a system, which may now belong to another
    /// customer. These settings have no addresses.
    pub(crate) fn of_owner(
        views: &ReadModels,
        system: RecordedSystem,
        customer: &str,
    ) -> Option<Self> {
        let folder = match system {
            RecordedSystem::Server(id) => Folder {
                customer: views
                    .compute
                    .customers()
                    .call_folder(id, customer)?
                    .to_owned(),
                system: id.to_string(),
            },
            RecordedSystem::Named(network) if customer == SYSTEM => Folder {
                customer: SYSTEM.to_owned(),
                system: network.to_string().replace('/', "_"),
            },
            RecordedSystem::Named(_) => return None,
        };
        Some(Self {
            folder,
            retention: views.compute.customers().call_retention(Some(customer)),
            addresses: Vec::new(),
        })
    }

    pub(crate) const fn keeps_calls(&self) -> bool {
        self.retention.summary_days != 0
    }
}

/// The messages of one address that wait for the next step.
#[derive(Default)]
pub(crate) struct QueuedSignals {
    signals: Vec<Signal>,
    bytes: usize,
    skipped: u64,
}

/// The in-memory state of recording one system's calls.
pub(crate) struct Recording {
    settings: RecordingSettings,
    pub(crate) ledger: Ledger,
    pub(crate) trend: Trend,
    /// The revision of the system's stored calls that the trend has counted.
    counted_revision: u64,
    toll_fraud: TollFraudDetector,
    skipped: u64,
}

#[derive(Default)]
pub(crate) struct Recordings {
    pub(crate) systems: BTreeMap<RecordedSystem, Recording>,
    pub(crate) uplink: Streak,
    now: Timestamp,
}

/// What has happened since the last step.
#[derive(Default)]
pub(crate) struct Step {
    pub(crate) now: Timestamp,
    /// The systems that this host follows.
    pub(crate) systems: BTreeMap<RecordedSystem, RecordingSettings>,
    /// The servers that have left this host without taking their calls along.
    pub(crate) cut: BTreeSet<RecordedSystem>,
    pub(crate) messages: Vec<(RecordedSystem, QueuedSignals)>,
    /// Phones whose registration this host may not have seen, such as at the server's former host.
    pub(crate) phones: Vec<(RecordedSystem, Vec<sensors::service::Phone>)>,
    pub(crate) audio: Vec<ServerAudio>,
}

#[derive(Default)]
pub(crate) struct CallRecords {
    /// The waiting messages by address, and their total size in bytes.
    waiting: Mutex<(BTreeMap<IpAddr, QueuedSignals>, usize)>,
    store: Mutex<Option<Store>>,
    recordings: Mutex<Recordings>,
}

impl CallRecords {
    pub(super) fn start(&self, data: &Path) {
        *self.store() = Some(Store::open(data.join(FOLDER)));
    }

    /// Records the open calls in their current state.
    pub(super) fn stop(&self) {
        let now = self.recordings().now;
        if let Err(error) = self.step(Step {
            now,
            ..Step::default()
        }) {
            tracing::warn!(%error, "cannot record the calls in progress");
        }
    }

    /// Queues messages. This never waits for a disk, since verdicts arrive on the same channel.
    pub(super) fn enqueue(&self, Signals { signals, skipped }: Signals) {
        let (waiting, bytes) = &mut *lock(&self.waiting);
        for signal in signals {
            let Some(queue) = queue_for(waiting, signal.hop.system.ip()) else {
                continue;
            };
            if queue.bytes < MAX_BYTES_PER_ADDRESS && *bytes < MAX_BYTES {
                let size = size_of::<Signal>() + signal.text.len();
                queue.bytes += size;
                *bytes += size;
                queue.signals.push(signal);
            } else {
                queue.skipped = queue.skipped.saturating_add(1);
            }
        }
        for (address, count) in skipped {
            if let Some(queue) = queue_for(waiting, address) {
                queue.skipped = queue.skipped.saturating_add(count);
            }
        }
    }

    pub(crate) fn take_waiting(&self) -> BTreeMap<IpAddr, QueuedSignals> {
        std::mem::take(&mut *lock(&self.waiting)).0
    }

    /// Locks the store. Its holder may wait for a disk, so do not call this on an async thread.
    pub(crate) fn store(&self) -> MutexGuard<'_, Option<Store>> {
        lock(&self.store)
    }

    pub(crate) fn recordings(&self) -> MutexGuard<'_, Recordings> {
        lock(&self.recordings)
    }

    pub(crate) fn failing(&self, system: RecordedSystem, now: Timestamp) -> Vec<FailingAccount> {
        self.recordings()
            .systems
            .get(&system)
            .map(|recording| recording.ledger.accounts.failing(now))
            .unwrap_or_default()
    }

    /// Looks for toll fraud in the open calls of these systems.
    pub(crate) fn detect_toll_fraud(
        &self,
        settings: Vec<(RecordedSystem, TollPolicy)>,
    ) -> Vec<(RecordedSystem, TollActions)> {
        let recordings = &mut *self.recordings();
        let judge = |(system, settings)| {
            let recording = recordings.systems.get_mut(&system)?;
            Some((
                system,
                recording
                    .toll_fraud
                    .step(&mut recording.ledger, &settings, recordings.now),
            ))
        };
        settings.into_iter().filter_map(judge).collect()
    }

    /// The stored and the open calls of a system at one time.
    pub(crate) fn search(
        &self,
        system: RecordedSystem,
        settings: &RecordingSettings,
        now: Timestamp,
    ) -> Option<(Search, Vec<CallRecord>)> {
        let store = self.store();
        let recordings = self.recordings();
        let recording = recordings.systems.get(&system).filter(|recording| {
            recording.settings.folder == settings.folder && settings.keeps_calls()
        });
        let open = recording
            .into_iter()
            .flat_map(|recording| recording.ledger.open_calls(now))
            .collect();
        Some((
            Search::new(store.as_ref()?, &settings.folder, settings.retention, now),
            open,
        ))
    }

    /// Processes a step, and writes the calls that are complete. Returns whether there were any.
    pub(crate) fn step(&self, step: Step) -> io::Result<bool> {
        let mut store = self.store();
        let now = step.now;
        let (batches, closed_folders) = self.recordings().apply_step(step);
        let (Some(store), mut outcome) = (store.as_mut(), Ok(false)) else {
            return Ok(false);
        };
        let outdated_trends = self.recordings().outdated_trends(store);
        for (folder, pending_records, mut skipped) in batches {
            let records = pending_records.of_calls.len()
                + pending_records.of_accounts.len()
                + pending_records.ended.len();
            let written = store
                .add(&folder, &pending_records, now)
                .inspect_err(|_| skipped = skipped.saturating_add(records as u64));
            let noted = if skipped == 0 {
                Ok(())
            } else {
                store.record_skipped(&folder, skipped, now)
            };
            outcome = written
                .and(noted)
                .and(outcome)
                .map(|has_written| has_written || records > 0);
        }
        for folder in closed_folders.iter() {
            store.close_segments(folder);
        }
        for (system, settings) in outdated_trends {
            let stored = Trend::read_stored(
                &Search::new(store, &settings.folder, settings.retention, now),
                now,
            );
            if let Some(recording) = self.recordings().systems.get_mut(&system) {
                recording.trend.catch_up(stored, now);
            }
        }
        for recording in self.recordings().systems.values_mut() {
            recording.counted_revision = store.revision(&recording.settings.folder);
        }
        outcome
    }
}

fn queue_for(
    waiting: &mut BTreeMap<IpAddr, QueuedSignals>,
    address: IpAddr,
) -> Option<&mut QueuedSignals> {
    if waiting.len() < MAX_ADDRESSES {
        Some(waiting.entry(address).or_default())
    } else {
        waiting.get_mut(&address)
    }
}

impl Recordings {
    /// The systems whose stored calls were changed by something other than their own recording,
    /// such as a handover from a former host.
    fn outdated_trends(&self, store: &Store) -> Vec<(RecordedSystem, RecordingSettings)> {
        let is_behind = |recording: &Recording| {
            recording.counted_revision != store.revision(&recording.settings.folder)
        };
        let behind = self
            .systems
            .iter()
            .filter(|(_, recording)| recording.settings.keeps_calls() && is_behind(recording));
        behind
            .map(|(system, recording)| (*system, recording.settings.clone()))
            .collect()
    }

    /// Returns what is to be written, and the folders of the systems that have left.
    fn apply_step(
        &mut self,
        Step {
            now,
            systems,
            cut,
            messages,
            phones,
            audio,
        }: Step,
    ) -> (Vec<(Folder, PendingRecords, u64)>, Vec<Folder>) {
        self.now = now;
        let has_left = |system: &RecordedSystem, recording: &mut Recording| {
            let unchanged_settings = systems
                .get(system)
                .filter(|settings| settings.folder == recording.settings.folder);
            unchanged_settings
                .map(|settings| recording.settings.clone_from(settings))
                .is_none()
        };
        let mut removed = Vec::new();
        for (system, mut recording) in self.systems.extract_if(.., has_left) {
            if cut.contains(&system) {
                recording.ledger.cut_off_all_calls()
            } else {
                recording.ledger.close_calls_begun_by(Timestamp::MAX)
            }
            removed.push(recording);
        }
        for (system, settings) in systems {
            self.systems.entry(system).or_insert_with(|| Recording {
                settings,
                ledger: Ledger::default(),
                trend: Trend::default(),
                counted_revision: 0,
                toll_fraud: TollFraudDetector::default(),
                skipped: 0,
            });
        }
        for (system, phones) in phones {
            let Some(recording) = self.systems.get_mut(&system) else {
                continue;
            };
            recording.ledger.accounts.adopt_phones(
                phones
                    .into_iter()
                    .map(|phone| (phone.address, phone.account.visible())),
            );
        }
        let mut signals = Vec::new();
        for (system, waiting) in messages {
            self.systems.entry(system).and_modify(|recording| {
                recording.skipped = recording.skipped.saturating_add(waiting.skipped)
            });
            signals.extend(waiting.signals.into_iter().map(|signal| (system, signal)));
        }
        signals.sort_by_key(|(_, signal)| signal.hop.at);
        for (system, signal) in signals {
            self.systems
                .entry(system)
                .and_modify(|recording| recording.ledger.take(signal));
        }
        calls::enforce_host_leg_limit(
            self.systems
                .values_mut()
                .map(|recording| &mut recording.ledger),
        );
        let audio = BTreeMap::from_iter(
            audio
                .into_iter()
                .map(|server_audio| (RecordedSystem::Server(server_audio.server), server_audio)),
        );
        calls::mark_bad_uplink(self.systems.iter_mut().filter_map(|(system, recording)| {
            recording
                .ledger
                .record_audio(audio.get(system)?, &recording.settings.addresses, now);
            Some(&mut recording.ledger)
        }));
        let recordings = self.systems.values_mut().chain(&mut removed);
        let batches = recordings
            .filter_map(|recording| recording.pending_records(&mut self.uplink, now))
            .collect();
        (
            batches,
            removed
                .into_iter()
                .map(|recording| recording.settings.folder)
                .collect(),
        )
    }
}

impl Recording {
    fn pending_records(
        &mut self,
        uplink: &mut Streak,
        now: Timestamp,
    ) -> Option<(Folder, PendingRecords, u64)> {
        let mut pending_records = self.ledger.pending_records(now);
        let skipped = std::mem::take(&mut self.skipped);
        if !self.settings.keeps_calls() {
            self.trend = Trend::default();
            return None;
        }
        if self.settings.retention.message_days == 0 {
            (pending_records.of_calls, pending_records.of_accounts) = Default::default();
        }
        for call in &pending_records.ended {
            self.trend.add(call, now);
            if call.mos.is_some() {
                uplink.add(call.blame == Some(Blame::Uplink), now);
            }
        }
        Some((self.settings.folder.clone(), pending_records, skipped))
    }
}
