//! Inputs and effects of the core.

use bytes::Bytes;
use log_format::ids::{HostId, LogIndex, Term};
use log_format::wal::{ConfState, Durability, HardState, LogEntry, LogPosition};
use raft::eraftpb::Message;

use super::membership::Change;
use super::snapshot::SnapshotPoint;

/// The caller's id for a request. Every ticket gets exactly one first answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(u64);

impl Ticket {
    /// Wraps a number. The caller must not use one twice.
    pub const fn new(value: u64) -> Self {
        Self(value)
    }

    pub const fn get(self) -> u64 {
        self.0
    }
}

/// An entry to be appended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub ticket: Ticket,
    /// The entry's contents: opaque, not empty, and at most
    /// [`MAX_PROPOSAL_BYTES`](super::MAX_PROPOSAL_BYTES) long.
    pub data: Bytes,
}

#[derive(Debug, Clone)]
pub enum Input {
    /// One tick of the configured length has passed.
    Tick,
    /// A message from a peer whose identity the transport has verified.
    Peer {
        /// The host in the peer's certificate.
        from: HostId,
        message: Box<Message>,
    },
    /// Appends this entry if this host leads. Answered by [`Effect::Proposed`] or
    /// [`Effect::Refused`].
    Propose(Proposal),
    /// Asks for an index that covers everything acknowledged on any host before now. Answered by
    /// [`Effect::ReadReady`] or [`Effect::ReadDropped`] within one election timeout.
    Read { ticket: Ticket },
    /// The writer has made this request and all earlier ones durable.
    Persisted { number: u64 },
    /// Messages to this host were lost.
    Unreachable { host: HostId },
    /// Hands leadership to this voter, if this host leads.
    Transfer { to: HostId },
    /// Starts an election at once, without waiting for the timeout.
    Campaign,
    /// Changes the members by one step, if this host leads. Answered by [`Effect::Proposed`], and
    /// by [`Effect::MembersChanged`] at that position once it is committed; or by
    /// [`Effect::Refused`].
    ChangeMembers { ticket: Ticket, change: Change },
    /// This host has sealed another chapter (a finished range of the log), and the log will soon
    /// begin after `base`. Must be sent *before* anything is removed. Followers that need removed
    /// entries get the chapter's manifest.
    Retired {
        /// The position before the first remaining entry; the current one if nothing is removed.
        base: LogPosition,
        /// The snapshot for the log up to a position at or after `base`.
        snapshot: SnapshotPoint,
    },
    /// All chapters in the manifest of [`Effect::Fetch`] are here, verified and durable.
    Fetched {
        /// The index of the snapshot.
        index: LogIndex,
    },
    /// The chapters of [`Effect::Fetch`] could not be fetched now. The leader sends the newest
    /// manifest again after a while.
    FetchFailed {
        /// The index of the snapshot.
        index: LogIndex,
    },
}

/// An effect for the driver, which must handle effects in their order.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Send this message now. It may be lost.
    Send {
        to: HostId,
        /// The message; `from` is this host.
        message: Box<Message>,
    },
    /// Pass this request to the writer, in order. The writer answers with [`Input::Persisted`].
    Persist(PersistRequest),
    /// Every entry up to here is committed and can be read with
    /// [`Core::entries`](super::Core::entries).
    Committed { upto: LogIndex },
    /// The proposal is in this leader's log. It is committed once the commit index passes the
    /// position *and* the entry there still has this term. After [`Effect::LeaderLost`], the
    /// outcome is unknown until the commit index has passed the position.
    Proposed { ticket: Ticket, at: LogPosition },
    /// The proposal is in no log and never will be.
    Refused { ticket: Ticket, reason: Refusal },
    /// This host leads, and an entry of its own term is committed, so its log holds everything that
    /// was ever acknowledged. Comes after the [`Effect::Committed`] that covers that entry.
    LeaderReady { term: Term },
    /// This host no longer leads. Comes once for every leadership, also for one that never became
    /// ready.
    LeaderLost {
        /// The term in which this host was the leader.
        term: Term,
    },
    /// A projection that has applied `index` shows everything acknowledged before the read.
    ReadReady { ticket: Ticket, index: LogIndex },
    /// No leader confirmed the read in time. It can be repeated.
    ReadDropped { ticket: Ticket },
    /// This host needs entries that the leader's log no longer has. Fetch the chapters in the
    /// manifest from any peer, verify them and make them durable, then send [`Input::Fetched`] or
    /// [`Input::FetchFailed`]. A later manifest replaces this one.
    Fetch {
        /// The leader that sent the manifest. It has all the chapters that the manifest lists.
        from: HostId,
        /// The last entry that the manifest covers.
        at: LogPosition,
        /// The list of chapters, which is opaque to this crate.
        manifest: Bytes,
    },
    /// Raft accepted the fetched snapshot. The log continues after `at`, and earlier entries are
    /// read from the fetched chapters. The request that resets the log comes next. The commit index
    /// is now at `at`.
    SnapshotInstalled {
        /// The last entry that the snapshot covers.
        at: LogPosition,
        /// The members as of that entry.
        conf_state: ConfState,
    },
    /// A membership change is committed and in force. Comes after the [`Effect::Committed`] that
    /// covers it.
    MembersChanged {
        /// The entry with the membership change.
        index: LogIndex,
        /// The new members.
        conf_state: ConfState,
    },
    /// This host must stop, because continuing would break the guarantees of the log. The driver
    /// logs the reason and ends the process. The core ignores all further inputs.
    Halt(Halt),
}

/// Why a proposal is not in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// This host is not the leader.
    NotLeader {
        /// The leader, if known.
        hint: Option<HostId>,
    },
    /// Too much is uncommitted. Try again later.
    Busy,
    /// Leadership is being transferred. Try again with the next leader.
    Transferring {
        /// The next leader.
        to: HostId,
    },
    /// The entry is empty or too large.
    Size { bytes: usize },
    /// An earlier membership change is not in force yet. Only one is possible at a time.
    ChangePending,
    /// The change is not possible with the current members. For example, a leader cannot take away
    /// its own vote.
    ChangeInapplicable,
}

/// Why a host must stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Halt {
    /// The leader has an acknowledgement of this host for an entry that is missing here: the data
    /// directory was wiped or restored from an older copy. The host must be removed and join under
    /// a new id.
    #[error(
        "leader {leader} has an acknowledgement of entry {acknowledged} by this host, but its log ends at {last}: this data directory is an older copy, or a second machine ran with this host's identity. The leader has these entries; remove this host from the cluster and let it join again"
    )]
    ForgotEntries {
        leader: HostId,
        /// The last index that this host acknowledged.
        acknowledged: LogIndex,
        /// The last index in this host's log.
        last: LogIndex,
    },
}

/// A request to the writer thread. Nothing that depends on it may leave this host before it is
/// durable.
#[derive(Debug, Clone)]
pub struct PersistRequest {
    /// Strictly increasing, possibly with gaps.
    pub number: u64,
    /// If set, first restart the log, empty, after this position and with these members, because a
    /// snapshot replaced it. The `hard_state` becomes durable with it.
    pub reset: Option<(LogPosition, ConfState)>,
    /// Entries to append. An existing index is overwritten together with everything after it.
    pub entries: Vec<LogEntry>,
    /// The newest hard state (term, vote and commit index), if it changed.
    pub hard_state: Option<HardState>,
    /// The newest membership, if it changed.
    pub conf_state: Option<ConfState>,
    /// [`Durability::Later`] if there is nothing to write but a commit index, which the host learns
    /// again after a crash.
    pub durability: Durability,
    /// Messages to send once this request and all earlier ones are durable.
    pub then: Vec<(HostId, Box<Message>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Proposes entries.
    Leader,
    /// Has a vote and follows a leader, or waits for an election.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Asks whether it would win an election.
    PreCandidate,
    /// Receives entries and has no vote.
    Learner,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub role: Role,
    pub term: Term,
    /// The leader, if this host knows one.
    pub leader: Option<HostId>,
    /// The last committed index.
    pub commit: LogIndex,
    /// The last index in this host's log.
    pub last: LogIndex,
    /// Hosts with a vote.
    pub voters: Vec<HostId>,
    /// Hosts without a vote.
    pub learners: Vec<HostId>,
    /// The last index that each follower is known to have; empty unless this host leads.
    pub progress: Vec<(HostId, LogIndex)>,
    /// On a leader, the hosts that answered within the last election timeout. Sometimes a host is
    /// missing for one heartbeat.
    pub answering: Vec<HostId>,
}
