//! Replays a stopped host's log, and builds the entries that a recovery appends.

use std::sync::Arc;

use actuators::system;
use anyhow::{Context, anyhow};
use consensus::core::members_after;
use log_format::disk::StdDisk;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{Actor, Event, Text};
use log_format::history::History;
use log_format::ids::{
    CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt, Term,
};
use log_format::time::Timestamp;
use log_format::wal::{
    self, Batch, ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, LogPosition,
    Stamps, Wal, WalIdentity, WalOptions, WalReader, WalSetup,
};
use log_format::{chapter, verify};
use node::state;
use projections::model::{Model, ReadModels};

/// The author that the log records for a recovery. Anyone who can write to the host's files can run
/// one.
const OPERATOR: &[u8] = b"operator of the host";

/// The state that results from replaying a whole log.
pub(super) struct ReplayedLog {
    pub(super) model: Model,
    /// The members after the last entry.
    pub(super) members: ConfState,
    /// The last entry of the older state from which the replay had to begin, if the newest saved
    /// states were lost.
    pub(super) attacks_lost_upto: Option<LogIndex>,
}

impl ReplayedLog {
    /// Replays the log from its newest saved state on, including uncommitted entries.
    pub(super) fn fold(data: &std::path::Path, log: &WalReader<StdDisk>) -> anyhow::Result<Self> {
        let history = History::new(Arc::new(StdDisk), data, log.clone());
        let seals = history.seals()?;
        let (sealed, mut members) = match seals.last() {
            Some(seal) => (seal.last.index, seal.members.clone()),
            None => {
                let founders = wal::oldest_base_and_members(&StdDisk, data)?;
                (
                    LogIndex::default(),
                    founders.map(|(_, founders)| founders).unwrap_or_default(),
                )
            }
        };
        let last = log.last().index;
        let advice =
            "read the log; if another host has the damaged part, start this host to repair it";
        let mut folded =
            state::load_newer_than(&history, &ReadModels::default(), last, &[]).unwrap_or_default();
        let mut result = state::fold(&history, &mut folded, last, &mut |_| {});
        let mut attacks_lost_upto = None;
        if result.as_ref().err().and_then(state::expired_at).is_some()
            && let Some((header, replayed)) = state::newest_past_state(&history, last)
        {
            folded = replayed;
            attacks_lost_upto = Some(header.last);
            result = state::fold(&history, &mut folded, last, &mut |_| {});
        }
        result.context(advice)?;
        for entry in history.iter(sealed.next(), last.next()) {
            members = members_after(members, &entry.context(advice)?);
        }
        Ok(Self {
            model: folded.model,
            members,
            attacks_lost_upto,
        })
    }
}

/// When the last command in the log was accepted.
pub(super) fn last_accepted(
    data: &std::path::Path,
    log: &WalReader<StdDisk>,
) -> anyhow::Result<Timestamp> {
    let mut last = chapter::read_seals(&StdDisk, data)?
        .last()
        .map_or(Timestamp::ZERO, |seal| seal.last_accepted);
    for entry in log.iter(log.first_index(), log.last().index.next()) {
        if let Some(envelope) = verify::decode(&entry?)? {
            last = last.max(envelope.accepted_at);
        }
    }
    Ok(last)
}

/// Builds a log entry with these events. Its time is later than that of all accepted commands.
pub(super) fn new_entry(
    position: LogPosition,
    host: HostId,
    after: Timestamp,
    events: Vec<Event>,
) -> anyhow::Result<LogEntry> {
    let observed_at = system::now();
    let recorded = |event| Recorded {
        observed_at,
        salt: Salt::default(),
        event,
    };
    entry_of(
        position,
        &envelope(host, after, events.into_iter().map(recorded).collect())?,
    )
}

/// Builds the envelope of a command of this host, accepted now and later than `after`.
pub(super) fn envelope(
    host: HostId,
    after: Timestamp,
    events: Vec<Recorded>,
) -> anyhow::Result<Envelope> {
    Ok(Envelope {
        command: CommandId::new(system::random()?),
        origin: Origin {
            host,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        },
        accepted_at: system::now().max(Timestamp::from_nanos(after.nanos().saturating_add(1))),
        events,
    })
}

pub(super) fn entry_of(position: LogPosition, envelope: &Envelope) -> anyhow::Result<LogEntry> {
    Ok(LogEntry {
        index: position.index,
        term: position.term,
        kind: EntryKind::Normal,
        data: envelope.encode()?,
    })
}

/// Appends entries as committed, because this host is alone. `conf_state` sets new members.
pub(super) fn append_committed(
    wal: &mut Wal<StdDisk>,
    host: HostId,
    term: Term,
    entries: &[LogEntry],
    conf_state: Option<&ConfState>,
) -> anyhow::Result<LogIndex> {
    let last = entries
        .last()
        .ok_or_else(|| anyhow!("nothing to write"))?
        .index;
    let hard_state = HardState {
        term,
        vote: Some(host),
        commit: last,
    };
    wal.append(&Batch {
        hard_state,
        entries,
        conf_state,
        durability: Durability::Sync,
    })?;
    Ok(last)
}

pub(super) fn operator() -> Actor {
    Actor::Administrator(Text::new(OPERATOR))
}

pub(super) fn wal_setup(identity: WalIdentity) -> WalSetup {
    WalSetup {
        identity,
        options: WalOptions::default(),
        stamps: stamps(),
    }
}

pub(super) fn stamps() -> Stamps {
    Box::new(|| FileStamp {
        nonce: system::random().map(u64::from_le_bytes).unwrap_or_default(),
        created_at: system::now(),
    })
}
