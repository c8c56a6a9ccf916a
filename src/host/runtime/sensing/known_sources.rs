//! Keeps this host's sensors informed of the phones and trunks that work. The log and the tracker
//! of phones provide the knowledge from before a restart and from other hosts. Sensors also get
//! each other's findings at once.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::KnownSource;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::protection::KnownSources;
use sensors::Engine;
use sensors::service::{Activity, Registered, Tracker};
use serde::{Deserialize, Serialize};

/// The most known sources that are queued for one sensor. The sensor gets further ones through the
/// log.
const MAX_WAITING: usize = 4_096;
/// The most phones that are queued for one sensor. The sensor learns of further ones when they
/// register again.
const MAX_WAITING_PHONES: usize = 32_768;

/// The changes that a sensor has not received yet.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct SensorUpdate {
    /// Known sources that an administrator has removed. They are applied before the other fields.
    pub(super) removed: Vec<IpAddr>,
    /// New known sources, each with its expiry.
    #[serde(rename = "standings")]
    pub(super) known_sources: Vec<(KnownSource, Timestamp)>,
    pub(super) phones: Vec<Registered>,
}

impl SensorUpdate {
    pub(super) const fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.known_sources.is_empty() && self.phones.is_empty()
    }

    pub(super) fn apply(&self, engine: &mut Engine, now: Timestamp) {
        for source in self.removed.iter() {
            engine.withdraw_known_sources(*source);
        }
        for (known_sources, until) in self.known_sources.iter() {
            engine.restore_known_sources(known_sources, now, *until);
        }
        engine.restore_phones(&self.phones, now);
    }
}

/// How far a sensor has read the log's known sources and the tracker's phones.
#[derive(Default)]
pub(super) struct Reader {
    revision: Option<LogIndex>,
    /// The expiry of the newest known source, and the time of the newest removal.
    newest: (Timestamp, Timestamp),
    imports: Option<u64>,
}

impl Reader {
    /// Returns the changes of the log's known sources since the last call.
    pub(super) fn read_changes(&mut self, log: &KnownSources, now: Timestamp) -> SensorUpdate {
        if self.revision.replace(log.revision()) == Some(log.revision()) {
            return SensorUpdate::default();
        }
        let (last_end, last_removal) = self.newest;
        let mut sensor_update = SensorUpdate::default();
        for removal in log
            .removals(now)
            .filter(|removal| last_removal < removal.at)
        {
            self.newest.1 = self.newest.1.max(removal.at);
            sensor_update.removed.push(removal.source);
        }
        for pair in log.pairs(now) {
            // Two entries may have the same time.
            let Some(until) = pair.phones_until.filter(|until| last_end <= *until) else {
                continue;
            };
            let source = pair.source;
            let system = pair.system;
            let shared_port = pair.shared_port;
            self.newest.0 = self.newest.0.max(until);
            let known_source = KnownSource {
                source,
                system,
                accounts: pair.accounts,
                shared_port,
                is_trunk: pair.is_trunk,
            };
            sensor_update.known_sources.push((known_source, until));
        }
        sensor_update
    }

    /// Returns the phones whose registration the sensor cannot have seen.
    pub(super) fn read_phones(&mut self, tracker: &Tracker, now: Timestamp) -> Vec<Registered> {
        tracker.registered_after_import(&mut self.imports, now)
    }
}

/// For each sensor's number, the findings of this host's other sensors that it has yet to receive.
/// This exchange also works without quorum.
#[derive(Default)]
pub(super) struct Exchange(BTreeMap<usize, SensorUpdate>);

impl Exchange {
    fn others(&mut self, sensor: usize) -> impl Iterator<Item = &mut SensorUpdate> {
        self.0
            .iter_mut()
            .filter(move |(other, _)| **other != sensor)
            .map(|(_, waiting)| waiting)
    }

    pub(super) fn publish(&mut self, sensor: usize, known_sources: &[KnownSource], now: Timestamp) {
        for SensorUpdate {
            known_sources: waiting,
            ..
        } in self.others(sensor)
        {
            let free_slots = MAX_WAITING.saturating_sub(waiting.len());
            waiting.extend(
                known_sources
                    .iter()
                    .take(free_slots)
                    .map(|known_sources| (*known_sources, now.after(KnownSource::VALID_FOR))),
            );
        }
    }

    pub(super) fn publish_phones(&mut self, sensor: usize, activities: &[Activity]) {
        for SensorUpdate { phones, .. } in self.others(sensor) {
            let free_slots = MAX_WAITING_PHONES.saturating_sub(phones.len());
            phones.extend(
                activities
                    .iter()
                    .flat_map(Activity::registered_phones)
                    .take(free_slots),
            );
        }
    }

    /// Adds to the update what the other sensors have seen since this sensor's last call.
    pub(super) fn take_pending_into(&mut self, sensor: usize, sensor_update: &mut SensorUpdate) {
        let SensorUpdate {
            known_sources,
            phones,
            ..
        } = std::mem::take(self.0.entry(sensor).or_default());
        sensor_update.known_sources.extend(known_sources);
        sensor_update.phones.extend(phones);
    }
}
