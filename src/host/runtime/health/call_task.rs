//! The background task `calls`. It feeds SIP messages and audio counters into the ledgers, checks
//! them for toll fraud, and keeps the store within its limits of retention and size.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use calls::Folder;
use config::Config;
use engine_protocol::audio::ServerAudio;
use engine_protocol::{EngineRequest, EngineResponse};
use engines::Client;
use log_format::event::CallRetention;
use log_format::ids::ServerId;
use projections::customers::RecordedSystem;
use projections::model::ReadModels;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::monitor::has_arrived_by_live_move;
use super::toll_fraud::{self, TollWork};
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::calls::{RecordingSettings, Step};
use crate::runtime::sensing::sensor::SensorState;

const STEP_INTERVAL: Duration = Duration::from_secs(1);
const ENGINE_TIMEOUT: Duration = Duration::from_secs(3);
/// For every this many audio streams, the next reading of the counters is delayed by one second, up
/// to `LONGEST_PAUSE`.
const STREAMS_PER_SECOND_OF_DELAY: u32 = 1_000;
const LONGEST_PAUSE: Duration = Duration::from_secs(4);
/// How often old records are removed, and each system's call ledger is given the phones that the
/// host knows.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(60);
/// How long a host must have had a leader before it treats an unknown server as deleted.
const CATCH_UP_TIME: Duration = Duration::from_secs(5);
/// The store may use at most the available space divided by this number, since the log needs the
/// disk too. The available space is the disk's free space plus the store's own size.
const DISK_SHARE_DIVISOR: u64 = 4;

pub(crate) struct CallTask {
    host: Arc<HostHandle>,
    sensors: Arc<SensorState>,
    engines: Client,
    next_reading: Duration,
    /// Whether the engine service may count audio.
    is_counting: bool,
    next_maintenance: Duration,
    has_leader_since: Option<Duration>,
    /// The revision of the servers' state for which the store was last tidied.
    pruned_revision: Option<u64>,
    /// The addresses whose call ledgers have been given their phones since the last maintenance.
    addresses_given_phones: BTreeSet<IpAddr>,
    audio_problem: Option<String>,
    store_problem: Option<String>,
    toll_fraud: TollWork,
}

impl BackgroundTask for CallTask {
    const NAME: &'static str = "calls";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.host.clocks.now().monotonic;
        if self.next_maintenance <= now {
            self.next_maintenance = now + MAINTENANCE_INTERVAL;
            self.pruned_revision = None;
            self.addresses_given_phones = BTreeSet::new();
        }
        // Collect the messages before reading the audio counters, so that a call that has ended has
        // all its packets counted.
        let mut step = self.collect_messages();
        if self.next_reading <= now {
            step.audio = self.read_audio_counters(&step).await;
            self.sensors
                .call_gaps
                .record_audio(audio_with_addresses(&step));
            let streams = u32::try_from(
                step.audio
                    .iter()
                    .map(|audio| audio.streams.len())
                    .sum::<usize>(),
            )
            .unwrap_or(u32::MAX);
            self.next_reading =
                now + (STEP_INTERVAL * streams / STREAMS_PER_SECOND_OF_DELAY).min(LONGEST_PAUSE);
        }
        // Use the system's clock, since packets are stamped with it, even just after it was set.
        step.now = self.host.clocks.system();
        // A host that is still fetching the log does not know all servers and settings yet.
        let cluster = self.host.cluster();
        self.has_leader_since = cluster.leader.map(|_| self.has_leader_since.unwrap_or(now));
        let is_caught_up = self
            .has_leader_since
            .is_some_and(|since| since + CATCH_UP_TIME <= now)
            && cluster.applied == cluster.commit;
        let revision = Some(self.host.views().compute.inventory().revision());
        let must_expire =
            is_caught_up && std::mem::replace(&mut self.pruned_revision, revision) != revision;
        let host = Arc::clone(&self.host);
        let sensors = Arc::clone(&self.sensors);
        let settings =
            {
                let views = host.views();
                let now = host.clocks.now().wall;
                Vec::from_iter(step.systems.keys().filter_map(|system| {
                    Some((*system, toll_fraud::policy(&views, *system, now)?))
                }))
            };
        let writing = spawn_blocking(move || {
            let written = sensors.calls.step(step);
            let actions = sensors.calls.detect_toll_fraud(settings);
            if must_expire || !matches!(written, Ok(false)) {
                (
                    prune_store(&host, &sensors, must_expire).and(written),
                    actions,
                )
            } else {
                (written, actions)
            }
        });
        let (written, actions) = writing.await.unwrap_or((Ok(false), Vec::new()));
        self.toll_fraud
            .carry_out(&self.host, &self.engines, actions);
        match written {
            Ok(false) => {}
            Ok(true) => self.store_problem = None,
            Err(error) => {
                self.store_problem =
                    Some(format!("write into the data directory's `calls`: {error}"))
            }
        }
        let next = Next::After(STEP_INTERVAL);
        let problem = self
            .toll_fraud
            .problem()
            .or(self.store_problem.clone())
            .or(self.audio_problem.clone());
        problem.map_or(BackgroundTaskOutcome::ok(next), |problem| {
            BackgroundTaskOutcome::failed(next, problem)
        })
    }
}

impl CallTask {
    pub(crate) fn new(config: &Config, host: Arc<HostHandle>, sensors: Arc<SensorState>) -> Self {
        let (
            next_reading,
            next_maintenance,
            pruned_revision,
            informed,
            audio_problem,
            store_problem,
        ) = Default::default();
        let engines = Client::at(config.engines.clone());
        Self {
            host,
            sensors,
            engines,
            next_reading,
            is_counting: true,
            has_leader_since: None,
            next_maintenance,
            pruned_revision,
            addresses_given_phones: informed,
            audio_problem,
            store_problem,
            toll_fraud: TollWork::default(),
        }
    }

    /// Assigns the waiting messages to their systems. Messages of another host's server are left to
    /// that host.
    fn collect_messages(&mut self) -> Step {
        let waiting = self.sensors.calls.take_waiting();
        let mut step = Step::default();
        let recorded_systems =
            BTreeSet::from_iter(self.sensors.calls.recordings().systems.keys().copied());
        let views = self.host.views();
        let now = self.host.clocks.now().wall;
        let local_servers = views
            .compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == self.host.identity.host);
        let named_systems = views
            .endpoints
            .iter()
            .map(|(network, _)| RecordedSystem::Named(network));
        let monitored_systems = local_servers
            .map(|server| RecordedSystem::Server(server.id))
            .chain(named_systems.filter(|named_systems| recorded_systems.contains(named_systems)));
        step.systems = monitored_systems
            .filter_map(|system| Some((system, RecordingSettings::of(&views, system)?)))
            .collect();
        let has_lost_its_calls = |system: &RecordedSystem| {
            !step.systems.contains_key(system)
                && matches!(system, RecordedSystem::Server(id) if !has_arrived_by_live_move(&views.compute, *id, now))
        };
        step.cut = recorded_systems
            .iter()
            .copied()
            .filter(has_lost_its_calls)
            .collect();
        let servers = step.systems.iter().flat_map(|(system, settings)| {
            settings.addresses.iter().map(|address| (*address, *system))
        });
        let servers = BTreeMap::from_iter(servers);
        for (address, messages) in waiting {
            let Some(system) = servers
                .get(&address)
                .copied()
                .or_else(|| named_system(&views, address))
            else {
                continue;
            };
            step.systems
                .extend(RecordingSettings::of(&views, system).map(|settings| (system, settings)));
            step.phones.extend(
                self.addresses_given_phones
                    .insert(address)
                    .then(|| (system, self.sensors.phones(&[address], now))),
            );
            step.messages.push((system, messages));
        }
        step
    }

    /// Reads the audio counters. Returns nothing if the engine service does not answer, or is too
    /// old to know the request.
    async fn read_audio_counters(&mut self, step: &Step) -> Vec<ServerAudio> {
        let servers =
            Vec::from_iter(
                step.systems
                    .iter()
                    .filter_map(|(system, settings)| match system {
                        RecordedSystem::Server(id) => settings.keeps_calls().then_some(*id),
                        RecordedSystem::Named(_) => None,
                    }),
            );
        if !std::mem::replace(&mut self.is_counting, !servers.is_empty()) && servers.is_empty() {
            return Vec::new();
        }
        let answer = timeout(
            ENGINE_TIMEOUT,
            self.engines.execute(EngineRequest::Audio(servers)),
        )
        .await;
        let Ok(Ok(EngineResponse::Audio(audio))) = answer else {
            return Vec::new();
        };
        self.audio_problem = audio
            .as_ref()
            .err()
            .map(|problem| format!("the quality of calls is unknown: {problem}"));
        audio.unwrap_or_default()
    }
}

/// The audio of each server, with that server's addresses.
fn audio_with_addresses(step: &Step) -> impl Iterator<Item = (&ServerAudio, &[IpAddr])> {
    step.audio.iter().filter_map(|audio| {
        let settings = step.systems.get(&RecordedSystem::Server(audio.server))?;
        Some((audio, settings.addresses.as_slice()))
    })
}

fn named_system(views: &ReadModels, address: IpAddr) -> Option<RecordedSystem> {
    let containing = views
        .endpoints
        .iter()
        .map(|(network, _)| network)
        .filter(|network| network.contains(&address));
    let narrowest = containing.max_by_key(ipnet::IpNet::prefix_len)?;
    views
        .compute
        .inventory()
        .servers_with_address()
        .all(|(server_address, _)| server_address != address)
        .then_some(RecordedSystem::Named(narrowest))
}

/// How long a folder's calls are kept. Nothing is kept of a system that is gone for good.
fn retention_of(views: &ReadModels, folder: &Folder) -> CallRetention {
    if let Some(id) = ServerId::parse(&folder.system) {
        return views
            .compute
            .customers()
            .retention_in_folder(id, &folder.customer)
            .unwrap_or_default();
    }
    let network = folder.system.replace('_', "/").parse().ok();
    let named =
        network.filter(|network| views.endpoints.iter().any(|(named, _)| named == *network));
    let settings =
        named.and_then(|network| RecordingSettings::of(views, RecordedSystem::Named(network)));
    settings
        .filter(|settings| settings.folder == *folder)
        .map(|settings| settings.retention)
        .unwrap_or_default()
}

fn prune_store(host: &HostHandle, sensors: &SensorState, must_expire: bool) -> io::Result<()> {
    let mut store = sensors.calls.store();
    let now = host.clocks.now().wall;
    let Some(store) = store.as_mut() else {
        return Ok(());
    };
    let (size_limit, folders) = {
        let views = host.views();
        let mut due = Vec::new();
        if must_expire {
            due.extend(
                store
                    .folders()
                    .map(|folder| (folder.clone(), retention_of(&views, folder))),
            );
        }
        (views.compute.customers().call_store_bytes(), due)
    };
    // Unlike `next`, `reduce` goes through all folders, so one error does not stop the others.
    let first_error = folders
        .iter()
        .filter_map(|(folder, retention)| store.expire(folder, *retention, now).err())
        .reduce(|first, _| first);
    let free = rustix::fs::statvfs(&host.data)
        .map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
    store.max_bytes = size_limit.min(store.bytes().saturating_add(free) / DISK_SHARE_DIVISOR);
    store
        .shrink_to_limit(now)
        .and(first_error.map_or(Ok(()), Err))
}
