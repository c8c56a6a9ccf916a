//! The queues of messages to one peer.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft::eraftpb::Message;
use tokio::sync::Notify;

use super::datagrams::DatagramKeys;
use super::{Delivery, PeerMessage};

/// Limit for raft messages to one peer: the whole window that raft allows, 256 appends of 256 KiB.
const MAX_RAFT_BYTES: usize = 64 << 20;
/// Limit for the number of raft messages, since small ones hardly count against the byte limit.
const MAX_RAFT_MESSAGES: usize = 4_096;
/// Limit for pings, commands and their outcomes to one peer. The sender of a lost message retries.
const MAX_OTHER_BYTES: usize = 8 << 20;
/// Limit for the number of other messages, since small ones hardly count against the byte limit.
const MAX_OTHER_MESSAGES: usize = 1_024;
/// The bytes of memory that a message uses in addition to its contents.
const OVERHEAD: usize = 96;

/// The process at the other end of a connection.
#[derive(Clone, Copy)]
pub(super) struct Remote {
    pub(super) run: u64,
    pub(super) address: IpAddr,
    /// Whether the connection was made to a further address.
    pub(super) is_detour: bool,
}

pub(super) struct Link {
    pub(super) remote: Remote,
    /// The number of frames received.
    pub(super) heard: AtomicU64,
    datagram_keys: Option<DatagramKeys>,
    queues: Mutex<Queues>,
    changed: Notify,
}

struct Queues {
    raft: Queue,
    other: Queue,
    closed: bool,
}

struct Queue {
    messages: VecDeque<PeerMessage>,
    bytes: usize,
    max_bytes: usize,
    max_messages: usize,
}

impl Link {
    pub(super) fn new(datagram_keys: Option<DatagramKeys>, remote: Remote) -> Self {
        Self {
            remote,
            heard: AtomicU64::new(0),
            datagram_keys,
            queues: Mutex::new(Queues {
                raft: Queue::new(MAX_RAFT_BYTES, MAX_RAFT_MESSAGES),
                other: Queue::new(MAX_OTHER_BYTES, MAX_OTHER_MESSAGES),
                closed: false,
            }),
            changed: Notify::new(),
        }
    }

    /// The keys for datagrams to and from this peer while it is connected.
    pub(super) fn datagram_keys(&self) -> Option<&DatagramKeys> {
        self.datagram_keys.as_ref()
    }

    pub(super) fn push(&self, message: PeerMessage) -> Delivery {
        let mut queues = self.lock();
        if queues.closed {
            return Delivery::Lost;
        }
        let delivery = match &message {
            PeerMessage::Raft(_) => queues.raft.push_dropping_oldest(message),
            PeerMessage::Ping { .. }
            | PeerMessage::Pong { .. }
            | PeerMessage::Forward { .. }
            | PeerMessage::Forwarded { .. } => queues.other.push_or_refuse(message),
        };
        drop(queues);
        self.changed.notify_one();
        delivery
    }

    /// Waits for messages and returns about `max_bytes` of them; `None` once the link is closed.
    pub(super) async fn next_batch(&self, max_bytes: usize) -> Option<Vec<PeerMessage>> {
        loop {
            {
                let mut queues = self.lock();
                if queues.closed {
                    return None;
                }
                let mut taken = Vec::new();
                // Commands and pings are few and do not wait behind a long transfer.
                let bytes_left = queues.other.take_into(&mut taken, max_bytes);
                queues.raft.take_into(&mut taken, bytes_left);
                if !taken.is_empty() {
                    return Some(taken);
                }
            }
            self.changed.notified().await;
        }
    }

    /// Ends the connection of this link.
    pub(super) fn close(&self) {
        self.lock().closed = true;
        self.changed.notify_one();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.lock().closed
    }

    fn lock(&self) -> MutexGuard<'_, Queues> {
        // The queues are consistent between any two statements, so a panic elsewhere does not
        // affect them.
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    fn new(max_bytes: usize, max_messages: usize) -> Self {
        Self {
            messages: VecDeque::new(),
            bytes: 0,
            max_bytes,
            max_messages,
        }
    }

    fn push_dropping_oldest(&mut self, message: PeerMessage) -> Delivery {
        let size = memory_size(&message);
        let mut delivery = Delivery::Queued;
        while !self.has_room(size) && self.pop().is_some() {
            delivery = Delivery::DroppedOldest;
        }
        self.push(message, size);
        delivery
    }

    fn push_or_refuse(&mut self, message: PeerMessage) -> Delivery {
        let size = memory_size(&message);
        if !self.has_room(size) {
            return Delivery::Lost;
        }
        self.push(message, size);
        Delivery::Queued
    }

    /// Moves messages into `taken` until they use up `max_bytes`, which the last one may exceed.
    /// Returns how much of `max_bytes` is left.
    fn take_into(&mut self, taken: &mut Vec<PeerMessage>, max_bytes: usize) -> usize {
        let mut bytes_left = max_bytes;
        while bytes_left > 0
            && let Some(message) = self.pop()
        {
            bytes_left = bytes_left.saturating_sub(memory_size(&message));
            taken.push(message);
        }
        bytes_left
    }

    fn has_room(&self, size: usize) -> bool {
        self.messages.len() < self.max_messages && self.bytes.saturating_add(size) <= self.max_bytes
    }

    fn push(&mut self, message: PeerMessage, size: usize) {
        self.bytes += size;
        self.messages.push_back(message);
    }

    fn pop(&mut self) -> Option<PeerMessage> {
        let message = self.messages.pop_front()?;
        self.bytes -= memory_size(&message);
        Some(message)
    }
}

fn memory_size(message: &PeerMessage) -> usize {
    OVERHEAD
        + match message {
            PeerMessage::Raft(message) => raft_size(message),
            PeerMessage::Ping { status, .. } => status.len(),
            PeerMessage::Pong { .. } => 0,
            PeerMessage::Forward { payload, .. } => payload.len(),
            PeerMessage::Forwarded { outcome, .. } => outcome.len(),
        }
}

fn raft_size(message: &Message) -> usize {
    let entries = message
        .entries
        .iter()
        .map(|entry| entry.data.len() + OVERHEAD);
    entries.sum::<usize>() + message.context.len()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_full_raft_queue_drops_its_oldest_message() {
        let link = link();
        for index in 0..MAX_RAFT_MESSAGES as u64 {
            assert_eq!(link.push(append(index, 1)), Delivery::Queued);
        }
        assert_eq!(
            link.push(append(MAX_RAFT_MESSAGES as u64, 1)),
            Delivery::DroppedOldest
        );
        assert_eq!(indexes(&link.lock().raft)[0], 1);
    }

    #[test]
    fn the_limit_of_bytes_holds_too() {
        let link = link();
        let half = MAX_RAFT_BYTES / 2 - 1_000;
        assert_eq!(link.push(append(1, half)), Delivery::Queued);
        assert_eq!(link.push(append(2, half)), Delivery::Queued);
        assert_eq!(link.push(append(3, half)), Delivery::DroppedOldest);
        assert_eq!(indexes(&link.lock().raft), [2, 3]);
    }

    #[test]
    fn a_full_command_queue_refuses_and_leaves_raft_alone() {
        let link = link();
        let forward = |ticket| PeerMessage::Forward {
            ticket,
            payload: Bytes::from(vec![0; 1 << 20]),
        };
        let queued = (0..100).take_while(|ticket| link.push(forward(*ticket)) == Delivery::Queued);
        assert_eq!(queued.count(), 7);
        assert_eq!(link.push(append(1, 10)), Delivery::Queued);
    }

    #[test]
    fn a_closed_link_takes_nothing() {
        let link = link();
        link.close();
        assert_eq!(link.push(append(1, 1)), Delivery::Lost);
    }

    fn link() -> Link {
        Link::new(
            None,
            Remote {
                run: 1,
                address: [127, 0, 0, 1].into(),
                is_detour: false,
            },
        )
    }

    fn append(index: u64, bytes: usize) -> PeerMessage {
        let entry = raft::eraftpb::Entry {
            data: Bytes::from(vec![0; bytes]),
            ..raft::eraftpb::Entry::default()
        };
        PeerMessage::Raft(Box::new(Message {
            index,
            entries: vec![entry].into(),
            ..Message::default()
        }))
    }

    fn indexes(queue: &Queue) -> Vec<u64> {
        let index = |message: &PeerMessage| {
            let PeerMessage::Raft(message) = message else {
                panic!("not raft's: {message:?}")
            };
            message.index
        };
        queue.messages.iter().map(index).collect()
    }
}
