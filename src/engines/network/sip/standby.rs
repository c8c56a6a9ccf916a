//! The OPTIONS requests with which a standby checks the servers of other hosts. Nothing here
//! blocks.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use engine_protocol::fencing::SipTarget;
use ipnet::IpNet;
use log_format::ids::ServerId;
use rustix::net::{self, SendFlags};

use super::{RESPONSE_START, options_request};

/// A request that is not repeated within this time is given up.
const TIMEOUT: Duration = Duration::from_secs(4);

struct PendingRequest {
    socket: UdpSocket,
    request: String,
    sent_at: Duration,
}

/// The pending requests: at most one for each server that the fence agent must check.
#[derive(Default)]
pub(crate) struct PendingRequests(BTreeMap<ServerId, PendingRequest>);

impl PendingRequests {
    /// Sends or repeats the request to a server in this subnet.
    pub(crate) fn send_options(
        &mut self,
        target: &SipTarget,
        subnet: IpNet,
        now: Duration,
    ) -> io::Result<()> {
        let mut flags = SendFlags::empty();
        let pending = match self.0.entry(target.server) {
            Entry::Vacant(entry) => entry.insert(PendingRequest::open(target.address, now)?),
            Entry::Occupied(entry) => {
                // Without this flag the kernel would confirm the server's MAC address by ARP,
                // outside the host's rate limit for ARP.
                flags.set(
                    SendFlags::CONFIRM,
                    subnet.contains(&entry.get().socket.local_addr()?.ip()),
                );
                entry.into_mut()
            }
        };
        pending.sent_at = now;
        net::send(&pending.socket, pending.request.as_bytes(), flags)?;
        Ok(())
    }

    /// The servers that have answered since the last call, with any status.
    pub(crate) fn take_answered(&mut self, now: Duration) -> Vec<ServerId> {
        let answered = self.0.extract_if(.., |_, question| question.is_answered());
        let answered = answered.map(|(server, _)| server).collect();
        self.0
            .retain(|_, question| now < question.sent_at + TIMEOUT);
        answered
    }
}

impl PendingRequest {
    fn open(to: SocketAddr, now: Duration) -> io::Result<Self> {
        let any_address: IpAddr = if to.is_ipv4() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            Ipv6Addr::UNSPECIFIED.into()
        };
        let socket = UdpSocket::bind((any_address, 0))?;
        socket.set_nonblocking(true)?;
        socket.connect(to)?;
        let id = format!("standby{:x}", now.as_nanos());
        let request = options_request(socket.local_addr()?, to, "UDP", &id);
        Ok(Self {
            socket,
            request,
            sent_at: now,
        })
    }

    fn is_answered(&self) -> bool {
        let mut start = [0; RESPONSE_START.len()];
        self.socket.recv(&mut start).is_ok() && start == *RESPONSE_START
    }
}
