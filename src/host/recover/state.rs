//! Restores the backed-up state of a lost cluster into a new cluster of one host.
//!
//! Keys and files are stored first, and the lists and the audit log before the users. That order
//! lets an interrupted recovery be run again.

use std::sync::Arc;
use std::time::Duration;

use actuators::system;
use config::Config;
use log_format::disk::StdDisk;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{Event, Feature, Kind, StateRestored};
use log_format::ids::{ClusterId, HostId, Level, Salt, Term};
use log_format::time::Timestamp;
use log_format::wal::{ConfState, LogPosition, Wal, WalIdentity};
use projections::model::backup::NotRestorable;
use projections::model::{Model, backup as state};

use super::alone::chown_to_host_user;
use super::replayed::{self, ReplayedLog};
use super::state_file::State;
use super::{RecoverError, Refusal};
use crate::runtime::secrets;
use crate::runtime::storage::data_dir::DataDirectory;
use crate::shared_files::SharedFiles;

/// The size in bytes at which a batch of entries is written. Users, settings and jobs usually fit
/// into one batch.
const BYTES_AT_ONCE: usize = 4 << 20;

/// The result of a recovery from a state.
#[derive(Debug)]
pub struct Restored {
    /// The lost cluster that the state came from.
    pub previous: ClusterId,
    /// When the state was backed up.
    pub saved_at: Timestamp,
    /// The number of users.
    pub users: usize,
    /// The names of the jobs that are switched off.
    pub jobs_off: Vec<String>,
    /// The jobs that were left out, each with its site.
    pub left_out: Vec<(String, String)>,
}

/// Appends a backed-up state to the log of a stopped host. The host must be the only one of its
/// cluster, and must have nothing that could collide with the state.
pub fn from_state(config: &Config, bytes: &[u8]) -> Result<Restored, RecoverError> {
    let refused = |reason: String| RecoverError::from(Refusal::Unfit(reason));
    let mut state = State::decode(bytes)
        .map_err(|reason| refused(format!("cannot use the state: {reason:#}")))?;
    if !config.data.join("wal").exists() {
        return Err(refused(
            "this host has never run: start it once, and stop it again".to_owned(),
        ));
    }
    let incarnation = DataDirectory::open(&config.data)
        .incarnation()
        .map_err(anyhow::Error::from)?;
    let host = config.host;
    let cluster = config.cluster.id;
    let identity = WalIdentity {
        cluster,
        host,
        incarnation,
    };
    let (mut wal, recovered) = Wal::open(
        Arc::new(StdDisk),
        &config.data,
        replayed::wal_setup(identity),
    )?;
    let ReplayedLog {
        mut model, members, ..
    } = ReplayedLog::fold(&config.data, &wal.reader())?;
    check_cluster_is_unused(&model, members == ConfState::new([host], [])).map_err(refused)?;
    let left_out = adapt_to_host(&mut state.events, config, &model).map_err(refused)?;
    store_beside_log(config, &state)?;

    let previous = state.cluster;
    let saved_at = state.saved_at;
    let (denylist_events, others): (Vec<_>, Vec<_>) = state
        .events
        .into_iter()
        .partition(|recorded| matches!(recorded.event, Event::Denylist(_)));
    let (audit_records, others): (Vec<_>, Vec<_>) = others
        .into_iter()
        .partition(|recorded| recorded.event.kind() == Kind::RecordCarried);
    let term = recovered
        .hard_state
        .term
        .max(recovered.last.term)
        .max(Term::new(1));
    for events in [audit_records, denylist_events] {
        let entries = state::split_into_entries(events, model.next_accepted_at(system::now()));
        append(&mut wal, &mut model, host, term, entries)?;
    }
    let mut entries = state::split_into_entries(others, model.next_accepted_at(system::now()));
    let event = StateRestored {
        previous,
        saved_at,
        by: replayed::operator(),
    }
    .into();
    let last = entries
        .last()
        .map_or(model.last_accepted_at(), |(at, _)| *at);
    let at = last.after(Duration::from_nanos(1));
    entries.push((
        at,
        vec![Recorded {
            observed_at: system::now(),
            salt: Salt::default(),
            event,
        }],
    ));
    append(&mut wal, &mut model, host, term, entries)?;

    let disabled_plans = model
        .compute()
        .copies()
        .plans()
        .filter(|plan| !plan.schedule.is_enabled);
    let jobs_off = disabled_plans
        .map(|plan| plan.schedule.name.clone())
        .collect();
    Ok(Restored {
        previous,
        saved_at,
        users: model.accounts().users().count(),
        jobs_off,
        left_out,
    })
}

/// Writes entries, each with its time, and folds them.
fn append(
    wal: &mut Wal<StdDisk>,
    model: &mut Model,
    host: HostId,
    term: Term,
    entries: Vec<(Timestamp, Vec<Recorded>)>,
) -> anyhow::Result<()> {
    let mut index = wal.reader().last().index;
    let mut batch = Vec::new();
    let mut bytes = 0;
    let mut entries = entries.into_iter().peekable();
    while let Some((accepted_at, events)) = entries.next() {
        index = index.next();
        let events = with_salts(&events, model.level())?;
        let envelope = Envelope {
            accepted_at,
            ..replayed::envelope(host, accepted_at, events)?
        };
        model.evolve(index, &envelope);
        let entry = replayed::entry_of(LogPosition { term, index }, &envelope)?;
        bytes += entry.data.len();
        batch.push(entry);
        if bytes >= BYTES_AT_ONCE || entries.peek().is_none() {
            replayed::append_committed(wal, host, term, &batch, None)?;
            batch.clear();
            bytes = 0;
        }
    }
    Ok(())
}

/// Adds salts to the events as a cluster at this level would, so that the same events expire as in
/// a running cluster.
fn with_salts(events: &[Recorded], level: Level) -> anyhow::Result<Vec<Recorded>> {
    let mut stored = Vec::new();
    for Recorded {
        observed_at, event, ..
    } in events
    {
        let salt = Salt::new(system::random()?);
        stored.extend(Recorded::from_events(
            vec![event.clone()],
            level,
            *observed_at,
            &mut || salt,
        ));
    }
    Ok(stored)
}

fn check_cluster_is_unused(model: &Model, is_alone: bool) -> Result<(), String> {
    let compute = model.compute();
    let obstacles = [
        (!is_alone, "other hosts"),
        (model.accounts().users().next().is_some(), "users"),
        (
            compute.inventory().servers().next().is_some(),
            "virtual servers",
        ),
        (compute.networks().all().next().is_some(), "networks"),
        (compute.copies().datasets().next().is_some(), "datasets"),
    ];
    if let Some((_, what)) = obstacles.into_iter().find(|(obstacles, _)| *obstacles) {
        return Err(format!(
            "this cluster has {what} already; a state goes into a new cluster of one host"
        ));
    }
    if !Feature::WholeState.is_enabled_at(model.level()) {
        return Err(
            "this host has not run with this version yet: start it once, and stop it again"
                .to_owned(),
        );
    }
    Ok(())
}

/// Adapts the events to this host. Returns the jobs that are left out, each with its site.
fn adapt_to_host(
    events: &mut Vec<Recorded>,
    config: &Config,
    model: &Model,
) -> Result<Vec<(String, String)>, String> {
    let pools = model
        .compute()
        .inventory()
        .host(config.host)
        .map_or(&[][..], |host| &host.capabilities.pools);
    let mut left_out = Vec::new();
    let mut dataset_without_pool = None;
    events.retain_mut(|recorded| {
        match state::adapt_to_new_host(&mut recorded.event, config.host, pools) {
            Ok(()) => true,
            Err(unfit) => {
                match unfit {
                    NotRestorable::NoPool(dataset) => dataset_without_pool = Some(dataset),
                    NotRestorable::ToSite(job, site) => left_out.push((job, site)),
                }
                false
            }
        }
    });
    dataset_without_pool.map_or(Ok(left_out), |dataset| {
        Err(format!(
            "the dataset {dataset} needs a pool: start the host, run `palisade storage init`, and stop it again"
        ))
    })
}

/// Writes the state's keys and files, and gives them the same owner as the data directory.
fn store_beside_log(config: &Config, state: &State) -> anyhow::Result<()> {
    secrets::store_keys(config, &state.keys)?;
    let files = SharedFiles::open(&config.data);
    for bytes in &state.files {
        let path = files.path(files.put(bytes)?.digest);
        path.parent()
            .into_iter()
            .chain([path.as_path()])
            .try_for_each(chown_to_host_user)?;
    }
    Ok(())
}
