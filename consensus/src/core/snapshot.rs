//! Snapshots. Only a manifest is sent, which lists sealed chapters. The follower fetches these over
//! another connection before raft receives the snapshot. So sending is instant, and raft never
//! waits for data.
//!
//! ```text
//!  leader                                   follower
//!  needs an entry before its log's base
//!    ── MsgSnapshot{at, members, manifest} ──> parked ── Effect::Fetch ──> fetched, synced
//!                                              └──── Input::Fetched ──> stepped ── request.reset
//!    <────────────── MsgAppendResponse ── once the reset is durable
//!  no response for SNAPSHOT_TICKS: counts as failed, sent again
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;
use log_format::ids::{HostId, LogIndex, Term};
use log_format::wal::{ConfState, LogPosition};
use raft::eraftpb::{Message, MessageType, Snapshot};

use super::entry;

/// Ticks without an acknowledgement after which a snapshot is sent again: 10 s. The message is
/// small, and a follower that is still fetching the same snapshot ignores it.
pub const SNAPSHOT_TICKS: usize = 100;
/// The maximum size of a manifest. With one seal for every 16,384 entries, this covers billions of
/// entries and still fits in one frame.
pub const MAX_MANIFEST_BYTES: usize = 4 << 20;

/// A snapshot of the log up to a position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotPoint {
    /// The last entry that the snapshot covers.
    pub at: LogPosition,
    /// The members as of that entry.
    pub conf_state: ConfState,
    /// The list of chapters that a follower must fetch, which is opaque to this crate.
    pub manifest: Bytes,
}

impl SnapshotPoint {
    pub(super) fn to_raft(&self) -> Snapshot {
        let Self {
            at,
            conf_state,
            manifest,
        } = self;
        let mut snapshot = Snapshot {
            data: manifest.clone(),
            ..Snapshot::default()
        };
        let metadata = snapshot.mut_metadata();
        metadata.index = at.index.get();
        metadata.term = at.term.get();
        metadata.set_conf_state(entry::conf_state_to_raft(conf_state));
        snapshot
    }

    pub(super) fn from_raft(snapshot: &Snapshot) -> Self {
        let metadata = snapshot.get_metadata();
        Self {
            at: LogPosition {
                term: Term::new(metadata.term),
                index: LogIndex::new(metadata.index),
            },
            conf_state: entry::conf_state_from_raft(metadata.get_conf_state()),
            manifest: snapshot.data.clone(),
        }
    }
}

/// Whether a correct leader could have sent this snapshot. A valid snapshot never has a joint
/// configuration, because members change one at a time.
pub(super) fn is_valid_snapshot(message: &Message) -> bool {
    let snapshot = message.get_snapshot();
    let metadata = snapshot.get_metadata();
    let members = snapshot.get_metadata().get_conf_state();
    metadata.index != 0
        && metadata.term != 0
        && metadata.term <= message.term
        && !members.voters.is_empty()
        && members.voters_outgoing.is_empty()
        && members.learners_next.is_empty()
        && snapshot.data.len() <= MAX_MANIFEST_BYTES
}

/// The snapshot whose chapters are being fetched. A newer one replaces it.
#[derive(Default)]
pub(super) struct Parked(Option<(SnapshotPoint, Message)>);

/// Result of parking a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Parking {
    /// The snapshot is new, and waits until its chapters are fetched.
    New(SnapshotPoint),
    /// The same snapshot or a newer one is waiting already.
    Known,
}

impl Parked {
    pub(super) fn park(&mut self, message: Message) -> Parking {
        let point = SnapshotPoint::from_raft(message.get_snapshot());
        let parking = match &self.0 {
            Some((waiting, parked_message))
                if message.term < parked_message.term || point.at.index < waiting.at.index =>
            {
                return Parking::Known;
            }
            Some((waiting, _)) if waiting.at == point.at => Parking::Known,
            Some(_) | None => Parking::New(point.clone()),
        };
        self.0 = Some((point, message));
        parking
    }

    /// Removes and returns the parked message if its snapshot ends at `index`.
    pub(super) fn take(&mut self, index: LogIndex) -> Option<Message> {
        self.0
            .take_if(|(point, _)| point.at.index == index)
            .map(|(_, message)| message)
    }
}

/// Snapshots that this leader has sent and that were not acknowledged, with the remaining ticks. At
/// most one for each member.
#[derive(Default)]
pub(super) struct Outstanding(BTreeMap<HostId, usize>);

impl Outstanding {
    /// Starts the timeout for each snapshot among these outgoing messages.
    pub(super) fn start_timeouts(&mut self, messages: &[Message]) {
        let snapshots = messages
            .iter()
            .filter(|message| message.msg_type == MessageType::MsgSnapshot);
        self.0
            .extend(snapshots.map(|message| (HostId::new(message.to), SNAPSHOT_TICKS)));
    }

    /// Counts one tick. Returns the hosts whose snapshots have expired.
    pub(super) fn tick(&mut self) -> Vec<HostId> {
        for ticks_left in self.0.values_mut() {
            *ticks_left = ticks_left.saturating_sub(1);
        }
        self.0
            .extract_if(.., |_, ticks_left| *ticks_left == 0)
            .map(|(host, _)| host)
            .collect()
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
