//! Entries of the Raft log and their positions, shared by the write-ahead log, the spool and the
//! chapters.

use std::fmt;

use crate::bytes::Fields;
use crate::ids::{HostId, LogIndex, Term};

/// A position in the Raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct LogPosition {
    pub term: Term,
    pub index: LogIndex,
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (term {})", self.index, self.term)
    }
}

/// The type of an entry's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EntryKind {
    /// An envelope; empty when a leader only marks the start of its term.
    Normal,
    /// A single change of members.
    ConfChange,
    /// A change of members in Raft's `ConfChangeV2` format.
    ConfChangeV2,
}

/// An entry of the Raft log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    pub index: LogIndex,
    pub term: Term,
    pub kind: EntryKind,
    pub data: Vec<u8>,
}

/// The members of the cluster, as Raft counts them. Both lists are sorted, without duplicates.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConfState {
    /// Hosts with a vote.
    pub voters: Vec<HostId>,
    /// Hosts that receive entries and have no vote.
    pub learners: Vec<HostId>,
}

impl ConfState {
    /// Maximum members, voters and learners together: the list must fit into a file's header block.
    pub const MAX_MEMBERS: usize = 256;

    /// Sorts the members and removes duplicates.
    pub fn new(
        voters: impl IntoIterator<Item = HostId>,
        learners: impl IntoIterator<Item = HostId>,
    ) -> Self {
        let sorted = |mut hosts: Vec<HostId>| {
            hosts.sort_unstable();
            hosts.dedup();
            hosts
        };
        Self {
            voters: sorted(voters.into_iter().collect()),
            learners: sorted(learners.into_iter().collect()),
        }
    }

    /// Whether both lists are sorted, without duplicates and not too long, as on disk.
    pub fn is_canonical(&self) -> bool {
        let ascending = |hosts: &[HostId]| hosts.is_sorted_by(|one, next| one < next);
        ascending(&self.voters)
            && ascending(&self.learners)
            && self.voters.len() + self.learners.len() <= Self::MAX_MEMBERS
    }

    /// Appends both lists: their lengths, then the members.
    pub(crate) fn append_to(&self, bytes: &mut Vec<u8>) {
        let Self { voters, learners } = self;
        for list in [voters, learners] {
            bytes.extend(u16::try_from(list.len()).unwrap_or(u16::MAX).to_le_bytes());
        }
        for host in voters.iter().chain(learners) {
            bytes.extend(host.get().to_le_bytes());
        }
    }

    /// Parses the output of [`ConfState::append_to`]. The lists must fill the slice.
    pub(crate) fn read(bytes: &[u8]) -> Option<Self> {
        let mut fields = Fields::new(bytes);
        let voters = fields.u16()?;
        let learners = fields.u16()?;
        let mut hosts = |count: u16| (0..count).map(|_| fields.u64().map(HostId::new)).collect();
        let voters: Option<Vec<HostId>> = hosts(voters);
        let learners: Option<Vec<HostId>> = hosts(learners);
        let conf_state = Self {
            voters: voters?,
            learners: learners?,
        };
        (fields.remaining() == 0 && conf_state.is_canonical()).then_some(conf_state)
    }
}
