//! One persistent netlink socket. The kernel answers a request while it is sent, so nothing here
//! waits.

use std::io;

use netlink_sys::{Socket, SocketAddr};
use plumbing::netlink::{Attributes, Body, Malformed, Message, Messages};

use super::flows::TrackedFlow;
use super::parse::attributes_of;
use super::sets::SetId;
use super::wire::{Answer, ElementKey, ElementStep, Encoder, Step, TableRef, Verb, attribute};

/// `NETLINK_NETFILTER`
pub(super) const PROTOCOL: isize = 12;
/// Receive buffer to request; the kernel grants less where `net.core.rmem_max` is lower.
const RECEIVE_BUFFER: i32 = 4 * 1024 * 1024;
/// Bytes of one datagram: the kernel fills at most 32 KiB at a time.
pub(super) const DATAGRAM_BYTES: usize = 64 * 1024;
/// The maximum number of times that a listing is repeated because it changed halfway.
const MAX_LISTINGS: u32 = 16;
/// The maximum number of replies to one request: the elements of a full set, one in each datagram.
const MAX_DATAGRAMS: u32 = 1_048_576;

/// Linux error numbers that mean something here (the same on every architecture that Rust's tier 1
/// and 2 have for servers).
pub(super) mod errno {
    /// `ENOENT`
    pub(crate) const NOT_FOUND: i32 = 2;
    /// `EEXIST`
    pub(crate) const EXISTS: i32 = 17;
    /// `ENFILE`: the set is full.
    pub(crate) const FULL: i32 = 23;
    /// `EMSGSIZE`: more bytes than the socket sends at once.
    pub(crate) const TOO_LONG: i32 = 90;
    /// `ENOBUFS`: answers were lost.
    pub(crate) const NO_BUFFERS: i32 = 105;
}

/// What failed between this process and the kernel.
#[derive(Debug, thiserror::Error)]
pub enum NetlinkError {
    /// The socket cannot be opened.
    #[error("open netlink socket")]
    Open(#[source] io::Error),
    #[error("send to netlink socket")]
    Send(#[source] io::Error),
    #[error("receive from netlink socket")]
    Receive(#[source] io::Error),
    /// The kernel refused the request.
    #[error("kernel refused")]
    Refused(#[source] io::Error),
    /// The kernel's reply cannot be parsed.
    #[error("read netlink answer")]
    Malformed(#[from] Malformed),
    /// The kernel did not answer.
    #[error("no answer from the kernel")]
    Silent,
    /// Other programs change the rules faster than they can be read.
    #[error("rules change faster than they can be listed")]
    Restless,
}

impl NetlinkError {
    /// Whether the kernel reported that the object does not exist.
    pub(super) fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused(error) if error.kind() == io::ErrorKind::NotFound)
    }

    /// Whether the kernel refused for lack of permission.
    pub(super) fn is_forbidden(&self) -> bool {
        matches!(self, Self::Refused(error) if error.kind() == io::ErrorKind::PermissionDenied)
    }
}

/// How a transaction ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reply {
    /// All steps took effect.
    Committed,
    /// No step took effect. Lists the steps that the kernel refused, each with its errno.
    Refused(Vec<(usize, i32)>),
    /// No step took effect, because the steps or the reasons for refusing them did not fit into the
    /// socket's buffers.
    Overflow,
}

/// How a request ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    Whole,
    /// The listing was interrupted by a concurrent change.
    Interrupted,
}

/// The socket with its buffers.
#[derive(Debug)]
pub(super) struct Netlink {
    socket: Socket,
    sequence: u32,
    commits: u32,
    request: Encoder,
    receive_buffer: Vec<u8>,
}

impl Netlink {
    /// Opens the socket in the calling thread's network namespace, where it stays.
    pub(super) fn open() -> Result<Self, NetlinkError> {
        let mut socket = Socket::new(PROTOCOL).map_err(NetlinkError::Open)?;
        socket.bind_auto().map_err(NetlinkError::Open)?;
        socket
            .connect(&SocketAddr::new(0, 0))
            .map_err(NetlinkError::Open)?;
        socket.set_non_blocking(true).map_err(NetlinkError::Open)?;
        socket.set_cap_ack(true).map_err(NetlinkError::Open)?;
        socket
            .set_rx_buf_sz(RECEIVE_BUFFER)
            .map_err(NetlinkError::Open)?;
        Ok(Self {
            socket,
            sequence: 0,
            commits: 0,
            request: Encoder::default(),
            receive_buffer: Vec::with_capacity(DATAGRAM_BYTES),
        })
    }

    /// Changes sets in one atomic transaction.
    pub(super) fn transact(
        &mut self,
        table_ref: TableRef<'_>,
        steps: &[ElementStep],
    ) -> Result<Reply, NetlinkError> {
        let Some(last) = steps.len().checked_sub(1) else {
            return Ok(Reply::Committed);
        };
        let first_sequence = self.begin_batch();
        for (index, step) in steps.iter().enumerate() {
            let answer = if index == last {
                Answer::Acknowledge
            } else {
                Answer::None
            };
            let sequence = self.next_sequence();
            self.request
                .change_element(table_ref, *step, sequence, answer);
        }
        match self.end_batch() {
            Err(NetlinkError::Send(error)) if error.raw_os_error() == Some(errno::TOO_LONG) => {
                Ok(Reply::Overflow)
            }
            sent => sent.and_then(|()| self.read_transaction_reply(first_sequence, steps.len())),
        }
    }

    /// Changes many single addresses of each set in one atomic transaction. The addresses of each
    /// step must fit into one message, whose attributes hold 64 KiB.
    pub(super) fn transact_many(
        &mut self,
        table_ref: TableRef<'_>,
        steps: &[(SetId, Step, Vec<u128>)],
    ) -> Result<Reply, NetlinkError> {
        if steps.is_empty() {
            return Ok(Reply::Committed);
        }
        let first_sequence = self.begin_batch();
        for (set, step, addresses) in steps {
            let sequence = self.next_sequence();
            self.request
                .change_addresses(table_ref, *set, *step, addresses, sequence);
        }
        self.end_batch()?;
        self.read_transaction_reply(first_sequence, steps.len())
    }

    pub(super) fn delete_table(&mut self, table_ref: TableRef<'_>) -> Result<(), NetlinkError> {
        let first_sequence = self.begin_batch();
        let sequence = self.next_sequence();
        self.request.delete_table(table_ref, sequence);
        self.end_batch()?;
        match self.read_transaction_reply(first_sequence, 1)? {
            Reply::Committed => Ok(()),
            Reply::Refused(reasons) => Err(reasons
                .first()
                .map_or(NetlinkError::Silent, |(_, number)| refused(*number))),
            Reply::Overflow => Err(NetlinkError::Silent),
        }
    }

    /// A counter of other programs' changes to the namespace's rules. Only differences matter: the
    /// same value twice means that there was no change in between.
    pub(super) fn foreign_change_count(&mut self) -> Result<u32, NetlinkError> {
        let mut generation = None;
        self.send_request(
            |request, sequence| request.get_generation(sequence),
            &mut |attributes| generation = attributes.be_u32(attribute::GENERATION),
        )?;
        let generation = generation.ok_or(NetlinkError::Silent)?;
        Ok(generation.wrapping_sub(self.commits))
    }

    /// Counts a change as this process's own, because a program that it ran has made it.
    pub(super) const fn count_change_as_own(&mut self) {
        self.commits = self.commits.wrapping_add(1);
    }

    /// Reads one table's attributes.
    pub(super) fn read_table<T>(
        &mut self,
        table_ref: TableRef<'_>,
        mut read: impl FnMut(Attributes<'_>) -> T,
    ) -> Result<Option<T>, NetlinkError> {
        let mut found = None;
        let result = self.send_request(
            |request, sequence| request.get_table(table_ref, sequence),
            &mut |attributes| found = Some(read(attributes)),
        );
        match result {
            Ok(_) => Ok(found),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether a set of single addresses has this one.
    pub(super) fn has_element(
        &mut self,
        table_ref: TableRef<'_>,
        element: ElementKey,
    ) -> Result<bool, NetlinkError> {
        match self.send_request(
            |request, sequence| request.get_element(table_ref, element, sequence),
            &mut |_| {},
        ) {
            Ok(_) => Ok(true),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Lists a table's objects of one kind, such as chains. A missing table gives an empty list.
    pub(super) fn list<T>(
        &mut self,
        verb: Verb,
        table_ref: TableRef<'_>,
        mut read: impl FnMut(Attributes<'_>) -> Option<T>,
    ) -> Result<Vec<T>, NetlinkError> {
        self.list_consistently(
            |request, sequence| request.dump(verb, table_ref, sequence),
            |attributes, found| found.extend(read(attributes)),
        )
    }

    /// Lists the elements of a set. A missing set gives an empty list.
    pub(super) fn list_elements<T, I: Iterator<Item = T>>(
        &mut self,
        table_ref: TableRef<'_>,
        set: &str,
        mut read: impl FnMut(Attributes<'_>) -> I,
    ) -> Result<Vec<T>, NetlinkError>
where {
        self.list_consistently(
            |request, sequence| request.dump_elements(table_ref, set, sequence),
            |attributes, found| found.extend(read(attributes)),
        )
    }

    /// Lists the wanted conntrack entries. The list is empty if the kernel does not track
    /// connections.
    pub(super) fn list_flows(
        &mut self,
        mut read: impl FnMut(Attributes<'_>) -> Option<TrackedFlow>,
    ) -> Result<Vec<TrackedFlow>, NetlinkError> {
        self.list_consistently(Encoder::dump_flows, |attributes, found| {
            found.extend(read(attributes))
        })
    }

    /// Deletes a conntrack entry.
    pub(super) fn delete_flow(&mut self, flow: &TrackedFlow) -> Result<(), NetlinkError> {
        self.send_request(
            |request, sequence| request.delete_flow(flow, sequence),
            &mut |_| {},
        )
        .map(drop)
    }

    /// Repeats a listing until nothing has changed while the kernel listed.
    fn list_consistently<T>(
        &mut self,
        write: impl Fn(&mut Encoder, u32),
        mut collect: impl FnMut(Attributes<'_>, &mut Vec<T>),
    ) -> Result<Vec<T>, NetlinkError> {
        for _ in 0..MAX_LISTINGS {
            let mut found = Vec::new();
            match self.send_request(&write, &mut |attributes| collect(attributes, &mut found)) {
                Ok(Ending::Whole) => return Ok(found),
                Ok(Ending::Interrupted) => {}
                Err(error) if error.is_not_found() => return Ok(Vec::new()),
                Err(error) => return Err(error),
            }
        }
        Err(NetlinkError::Restless)
    }

    /// Sends a request and reads its answers to the end.
    fn send_request(
        &mut self,
        write: impl FnOnce(&mut Encoder, u32),
        on_payload: &mut dyn FnMut(Attributes<'_>),
    ) -> Result<Ending, NetlinkError> {
        let sequence = self.next_sequence();
        self.request.clear();
        write(&mut self.request, sequence);
        self.send()?;
        let mut ending = Ending::Whole;
        for _ in 0..MAX_DATAGRAMS {
            if !self.receive()? {
                return Err(NetlinkError::Silent);
            }
            for message in Messages(&self.receive_buffer) {
                let Message {
                    sequence: reply_sequence,
                    body,
                    interrupted,
                    ..
                } = message?;
                if reply_sequence != sequence {
                    continue;
                }
                if interrupted {
                    ending = Ending::Interrupted;
                }
                match body {
                    Body::Acknowledged | Body::Done => return Ok(ending),
                    Body::Refused(number) => return Err(refused(number)),
                    Body::Payload(payload) => on_payload(attributes_of(payload)),
                }
            }
        }
        Err(NetlinkError::Silent)
    }

    /// Starts a transaction; returns the sequence number of its first message.
    fn begin_batch(&mut self) -> u32 {
        self.request.clear();
        let sequence = self.next_sequence();
        self.request.begin_batch(sequence);
        sequence
    }

    fn end_batch(&mut self) -> Result<(), NetlinkError> {
        let sequence = self.next_sequence();
        self.request.end_batch(sequence);
        self.send()
    }

    /// Reads the kernel's answer to a transaction whose messages follow the sequence number
    /// `first`.
    fn read_transaction_reply(
        &mut self,
        first: u32,
        step_count: usize,
    ) -> Result<Reply, NetlinkError> {
        let mut acknowledged = false;
        let mut reasons = Vec::new();
        loop {
            match self.receive() {
                Ok(true) => {}
                Ok(false) => break,
                Err(NetlinkError::Receive(error))
                    if error.raw_os_error() == Some(errno::NO_BUFFERS) =>
                {
                    self.drain_socket()?;
                    return Ok(Reply::Overflow);
                }
                Err(error) => return Err(error),
            }
            for message in Messages(&self.receive_buffer) {
                let Message { sequence, body, .. } = message?;
                let offset = usize::try_from(sequence.wrapping_sub(first)).unwrap_or(usize::MAX);
                match (body, offset.checked_sub(1)) {
                    (Body::Refused(number), None) => return Err(refused(number)),
                    (Body::Refused(number), Some(step)) if step < step_count => {
                        reasons.push((step, number))
                    }
                    (Body::Acknowledged, Some(step)) if step < step_count => acknowledged = true,
                    (Body::Acknowledged | Body::Done | Body::Refused(_) | Body::Payload(_), _) => {}
                }
            }
        }
        match (reasons.is_empty(), acknowledged) {
            (false, _) => Ok(Reply::Refused(reasons)),
            (true, true) => {
                self.commits = self.commits.wrapping_add(1);
                Ok(Reply::Committed)
            }
            (true, false) => Err(NetlinkError::Silent),
        }
    }

    /// Empties the socket.
    fn drain_socket(&mut self) -> Result<(), NetlinkError> {
        while self.receive()? {}
        Ok(())
    }

    fn send(&mut self) -> Result<(), NetlinkError> {
        let bytes = self.request.bytes();
        loop {
            match self.socket.send(bytes, 0) {
                Ok(_) => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(NetlinkError::Send(error)),
            }
        }
    }

    /// Receives one datagram. Returns false if none is waiting.
    fn receive(&mut self) -> Result<bool, NetlinkError> {
        loop {
            self.receive_buffer.clear();
            match self.socket.recv(&mut self.receive_buffer, 0) {
                Ok(_) => return Ok(true),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(NetlinkError::Receive(error)),
            }
        }
    }

    /// The next sequence number. It may wrap around, since replies are only matched with the latest
    /// request.
    fn next_sequence(&mut self) -> u32 {
        self.sequence = self.sequence.wrapping_add(1);
        self.sequence
    }
}

fn refused(errno_value: i32) -> NetlinkError {
    NetlinkError::Refused(io::Error::from_raw_os_error(errno_value))
}
