//! What a message guarantees about its sender. Raft is safe as long as these guarantees survive
//! every crash. The simulator checks them from outside.

use log_format::ids::{HostId, LogIndex, Term};
use raft::eraftpb::{Message, MessageType};

use super::entry;

/// A fact that a host must not forget once it has sent it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    /// The sender has voted for `candidate` in this term.
    Vote { term: Term, candidate: HostId },
    /// The sender has written the leader's entries durably.
    Entries {
        /// The leader's term.
        term: Term,
        /// The last of these entries.
        upto: LogIndex,
    },
}

impl Promise {
    /// The guarantee that a message gives. Most messages give none.
    pub fn of(message: &Message) -> Option<Self> {
        let term = Term::new(message.term);
        if message.reject {
            return None;
        }
        if message.msg_type == MessageType::MsgRequestVoteResponse {
            return entry::host(message.to).map(|candidate| Self::Vote { term, candidate });
        }
        let upto = LogIndex::new(message.index);
        (message.msg_type == MessageType::MsgAppendResponse).then_some(Self::Entries { term, upto })
    }
}
