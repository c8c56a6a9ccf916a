//! Filters the messages of peers. Raft panics on some messages that no correct host sends.

use log_format::ids::HostId;
use raft::eraftpb::{Message, MessageType};

use super::{Core, snapshot};

/// Why a message is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Inadmissible {
    #[error("it claims to be from host {claimed}")]
    ForgedSender { claimed: u64 },
    #[error("it is for host {to}")]
    Misdirected { to: u64 },
    #[error("hosts do not send this type")]
    Kind,
    #[error("its entries or terms are inconsistent")]
    Malformed,
    #[error("this host's log is not durable yet")]
    NotDurable,
    #[error("only a leader accepts this message")]
    NotLeader,
}

pub(super) fn check(core: &Core, from: HostId, message: &Message) -> Result<(), Inadmissible> {
    if message.from != from.get() || from == core.host {
        let claimed = message.from;
        return Err(Inadmissible::ForgedSender { claimed });
    }
    if message.to != core.host.get() {
        return Err(Inadmissible::Misdirected { to: message.to });
    }
    match message.msg_type {
        MessageType::MsgAppend => {
            require_well_formed(has_term(message) && has_consistent_entries(message))
        }
        // A follower's raft would forward the read request in the name of the original sender,
        // which the leader would reject as forged. The sender retries a dropped request.
        MessageType::MsgReadIndex => {
            require_well_formed(message.entries.len() == 1)?;
            core.leads().then_some(()).ok_or(Inadmissible::NotLeader)
        }
        // A vote may make this host leader, and raft panics on a leader whose log is not durable.
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            require_well_formed(has_term(message))?;
            core.progress
                .entries_durable()
                .then_some(())
                .ok_or(Inadmissible::NotDurable)
        }
        // A request to take over leadership also needs a durable log. Besides, raft would search
        // entries that are not durable for membership changes.
        MessageType::MsgTimeoutNow => {
            require_well_formed(has_term(message))?;
            core.progress
                .entries_durable()
                .then_some(())
                .ok_or(Inadmissible::NotDurable)
        }
        MessageType::MsgSnapshot => {
            require_well_formed(has_term(message) && snapshot::is_valid_snapshot(message))
        }
        MessageType::MsgAppendResponse
        | MessageType::MsgRequestVote
        | MessageType::MsgHeartbeat
        | MessageType::MsgHeartbeatResponse
        | MessageType::MsgReadIndexResp
        | MessageType::MsgRequestPreVote => require_well_formed(has_term(message)),
        // These messages are local to a host, or are proposals, which hosts forward on another
        // layer.
        MessageType::MsgHup
        | MessageType::MsgBeat
        | MessageType::MsgPropose
        | MessageType::MsgUnreachable
        | MessageType::MsgSnapStatus
        | MessageType::MsgCheckQuorum
        | MessageType::MsgTransferLeader => Err(Inadmissible::Kind),
    }
}

fn require_well_formed(holds: bool) -> Result<(), Inadmissible> {
    holds.then_some(()).ok_or(Inadmissible::Malformed)
}

/// Whether the message has a term. Raft would treat a message without one as a local message.
fn has_term(message: &Message) -> bool {
    message.term != 0
}

fn has_consistent_entries(message: &Message) -> bool {
    let indexes = message.entries.iter().map(|entry| entry.index);
    let expected = message.index.saturating_add(1)..;
    indexes
        .zip(expected)
        .all(|(index, expected)| index == expected)
        && message
            .entries
            .iter()
            .all(|entry| entry.term <= message.term)
        && message.entries.is_sorted_by_key(|entry| entry.term)
}
