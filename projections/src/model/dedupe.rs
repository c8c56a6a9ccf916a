//! Remembers applied commands, so that a repeated command takes effect once.
//!
//! Observations are numbered by their host, so one number for each host and incarnation covers all
//! of them. Other commands are remembered by id for a day of log time, except for those of the
//! leader.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{Event, HostEvent, SpoolDropped};
use log_format::ids::{CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::HOUSEKEEPING;

/// How long a command's id is remembered. A request that is repeated after more than a day counts
/// as a new one.
pub const REMEMBERED_FOR: Duration = Duration::from_secs(86_400);
/// The maximum number of remembered ids. Administrators send some thousands a day; a client in a
/// loop must not fill the memory.
pub const MAX_REMEMBERED: usize = 65_536;
/// The maximum number of host incarnations, far more than a cluster ever has. The least recently
/// active one is dropped.
pub const MAX_ORIGINS: usize = 4_096;

/// The last applied observation of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Acknowledged {
    sequence: OriginSequence,
    index: LogIndex,
    /// How often the sequence numbers had a gap.
    gaps: u64,
}

/// A hash map is safe here: ids are looked up, and never iterated in the map's order. Its hashes
/// need no key, because ids are random or hashes themselves.
#[derive(Clone, Default, Deserialize)]
#[serde(transparent)]
struct ById(HashMap<CommandId, LogIndex, BuildHasherDefault<DefaultHasher>>);

/// Serialises in the order of the ids, so that all hosts save the same bytes.
impl Serialize for ById {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0
            .iter()
            .collect::<BTreeMap<_, _>>()
            .serialize(serializer)
    }
}

impl fmt::Debug for ById {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().collect::<BTreeMap<_, _>>().fmt(f)
    }
}

/// The applied commands.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Dedupe {
    by_id: ById,
    /// The ids in log order.
    order: VecDeque<(Timestamp, CommandId)>,
    origins: BTreeMap<(HostId, Incarnation), Acknowledged>,
}

impl Dedupe {
    /// An index at or after the command's effect; `None` if it was not applied.
    pub(crate) fn applied_at(&self, id: CommandId, origin: &Origin) -> Option<LogIndex> {
        #[cfg(bug = "skip_dedupe")]
        if log_format::planted::is_on("skip_dedupe") {
            return None;
        }
        if origin.sequence == OriginSequence::default() {
            return self.by_id.0.get(&id).copied();
        }
        let acknowledged = self.origins.get(&(origin.host, origin.incarnation))?;
        (origin.sequence <= acknowledged.sequence).then_some(acknowledged.index)
    }

    /// The last applied observation of a host incarnation. Its spool may delete records up to
    /// there.
    pub(crate) fn acknowledged(&self, host: HostId, incarnation: Incarnation) -> OriginSequence {
        self.origins
            .get(&(host, incarnation))
            .map_or(OriginSequence::default(), |origin| origin.sequence)
    }

    /// How often a host incarnation's observations skipped numbers. A restarted host may skip some;
    /// any other gap means lost observations.
    pub(crate) fn gaps(&self, host: HostId, incarnation: Incarnation) -> u64 {
        self.origins
            .get(&(host, incarnation))
            .map_or(0, |origin| origin.gaps)
    }

    pub(crate) fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        let Envelope {
            command,
            origin,
            accepted_at,
            events,
        } = envelope;
        if *command == HOUSEKEEPING {
            // Clients never repeat such a command, and an attack may cause any number of them.
        } else if origin.sequence == OriginSequence::default() {
            self.remember(index, *command, *accepted_at);
        } else {
            self.acknowledge(index, origin);
        }
        for Recorded { event, .. } in events {
            if let Event::Host(HostEvent::SpoolDropped(SpoolDropped { to, .. })) = event {
                self.skip_dropped(index, origin, *to);
            }
        }
        self.forget_expired(*accepted_at);
    }

    /// Skips the observations up to `to`, which the host has reported as dropped.
    fn skip_dropped(&mut self, index: LogIndex, origin: &Origin, to: OriginSequence) {
        let acknowledged = self.origin_entry(index, origin);
        acknowledged.sequence = acknowledged.sequence.max(to);
        acknowledged.index = index;
    }

    fn remember(&mut self, index: LogIndex, id: CommandId, at: Timestamp) {
        if self.by_id.0.insert(id, index).is_none() {
            self.order.push_back((at, id));
        }
    }

    fn acknowledge(&mut self, index: LogIndex, origin: &Origin) {
        let acknowledged = self.origin_entry(index, origin);
        if acknowledged.sequence.get().saturating_add(1) < origin.sequence.get() {
            acknowledged.gaps = acknowledged.gaps.saturating_add(1);
        }
        acknowledged.sequence = acknowledged.sequence.max(origin.sequence);
        acknowledged.index = index;
    }

    /// The state of an origin. A new one replaces the least recently active one if there are too
    /// many.
    fn origin_entry(&mut self, index: LogIndex, origin: &Origin) -> &mut Acknowledged {
        let key = (origin.host, origin.incarnation);
        if !self.origins.contains_key(&key) && self.origins.len() >= MAX_ORIGINS {
            let oldest = self
                .origins
                .iter()
                .min_by_key(|(_, acknowledged)| acknowledged.index)
                .map(|(key, _)| *key);
            if let Some(key) = oldest {
                self.origins.remove(&key);
            }
        }
        let initial = Acknowledged {
            sequence: OriginSequence::default(),
            index,
            gaps: 0,
        };
        self.origins.entry(key).or_insert(initial)
    }

    fn forget_expired(&mut self, now: Timestamp) {
        while let Some((at, id)) = self.order.front().copied() {
            if now < at.after(REMEMBERED_FOR) && self.order.len() <= MAX_REMEMBERED {
                break;
            }
            self.order.pop_front();
            self.by_id.0.remove(&id);
        }
    }
}
