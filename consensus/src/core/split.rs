//! Splits appends so that they fit into a frame and do not delay later heartbeats. Raft limits the
//! size of an append, but joins all appends of one iteration without a limit.

use log_format::ids::HostId;
use raft::eraftpb::{Message, MessageType};

/// The size at which an append is split. Sending this much takes about 8 ms at 1 Gbit/s.
pub(super) const MAX_APPEND_BYTES: usize = 1 << 20;

/// Splits large appends, and returns the messages with their receivers, in order. An append exceeds
/// [`MAX_APPEND_BYTES`] only if it has a single entry.
pub(super) fn split_all(messages: Vec<Message>) -> Vec<(HostId, Box<Message>)> {
    let mut parts = Vec::with_capacity(messages.len());
    for message in messages {
        split(message, &mut parts);
    }
    parts
}

fn split(mut message: Message, parts: &mut Vec<(HostId, Box<Message>)>) {
    let to = HostId::new(message.to);
    if message.msg_type == MessageType::MsgAppend {
        while let Some(at) = split_position(&message) {
            let mut head = message.take_entries().into_vec();
            let rest = head.split_off(at);
            let mut part = message.clone();
            if let Some(last) = head.last() {
                message.index = last.index;
                message.log_term = last.term;
            }
            part.entries = head.into();
            message.entries = rest.into();
            parts.push((to, Box::new(part)));
        }
    }
    parts.push((to, Box::new(message)));
}

/// Number of entries in the first part; `None` if all fit.
fn split_position(message: &Message) -> Option<usize> {
    let mut bytes = 0_usize;
    message
        .entries
        .iter()
        .position(|entry| {
            bytes = bytes.saturating_add(entry.data.len());
            bytes > MAX_APPEND_BYTES
        })
        .map(|at| at.max(1))
        .filter(|at| *at < message.entries.len())
}
