//! The kernel's notices about changes to nftables: how the host learns at once that another program
//! has flushed its table.

use std::io;

use netlink_sys::Socket;
use plumbing::netlink::{Body, Message, Messages};

use super::layout::TableName;
use super::netlink::{DATAGRAM_BYTES, PROTOCOL, errno};
use super::parse::attributes_of;
use super::wire::{Verb, attribute};

/// `NFNLGRP_NFTABLES`
const GROUP: u32 = 7;

/// A socket in the multicast group of nftables. Joining needs `CAP_NET_ADMIN`.
#[derive(Debug)]
pub struct Notices {
    socket: Socket,
    table: TableName,
}

impl Notices {
    /// Subscribes in the calling thread's network namespace.
    pub fn open(table: TableName) -> io::Result<Self> {
        let mut socket = Socket::new(PROTOCOL)?;
        socket.bind_auto()?;
        socket.add_membership(GROUP)?;
        Ok(Self { socket, table })
    }

    /// Waits until the table may have changed in more than its elements, by any program, this one
    /// included. Lost notices count as a change.
    pub fn wait_for_change(&self) -> io::Result<()> {
        let mut datagram = Vec::with_capacity(DATAGRAM_BYTES);
        loop {
            datagram.clear();
            match self.socket.recv(&mut datagram, 0) {
                Ok(_)
                    if Messages(&datagram)
                        .flatten()
                        .any(|message| self.concerns_table(&message)) =>
                {
                    return Ok(());
                }
                Ok(_) => {}
                Err(error) if error.raw_os_error() == Some(errno::NO_BUFFERS) => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Runs `work` with notices switched off, and misses those of other programs meanwhile. While
    /// the group has a member, the kernel writes a message for each element, which slows the
    /// loading of feeds.
    pub fn while_muted<T>(&self, work: impl FnOnce() -> T) -> T {
        // If either fails, the regular convergence still repairs the table.
        let _ = self.socket.drop_membership(GROUP);
        let result = work();
        let _ = self.socket.add_membership(GROUP);
        result
    }

    fn concerns_table(&self, message: &Message<'_>) -> bool {
        let is_element = [Verb::NewElement, Verb::DeleteElement]
            .map(Verb::number)
            .contains(&message.kind);
        let Body::Payload(payload) = message.body else {
            return false;
        };
        !is_element && attributes_of(payload).text(attribute::TABLE) == Some(self.table.get())
    }
}
