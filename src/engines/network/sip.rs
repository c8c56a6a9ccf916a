//! Checks whether a server answers SIP, by sending it an OPTIONS request.

pub(crate) mod private_link;
pub(crate) mod round;

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use engine_protocol::NicConfig;
use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::problem::IoContext;

const SIP_PORT: u16 = 5060;
const RESPONSE_START: &[u8; 8] = b"SIP/2.0 ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reply {
    /// The server sent a SIP response, with any status code.
    Answered,
    /// Nothing listens on the SIP port, or the server is unreachable.
    Closed,
}

pub(crate) struct SipProbe(UdpSocket);

impl SipProbe {
    /// A probe for the card's address, or for the loopback address if there is no card.
    pub(crate) fn new(card: Option<&NicConfig>) -> Result<Self, Problem> {
        let address = card.map_or(Ipv4Addr::LOCALHOST.into(), |card| card.address.addr());
        let any = if address.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
        let socket = UdpSocket::bind((any, 0)).doing("open a socket for SIP")?;
        socket.connect((address, SIP_PORT)).doing("reach the server")?;
        socket.set_nonblocking(true).doing("open a socket for SIP")?;
        Ok(Self(socket))
    }

    /// Sends an OPTIONS request, and waits for a reply to it or to an earlier one.
    pub(crate) fn ask(&self, patience: Duration) -> Option<Reply> {
        let (from, to) = (self.0.local_addr().ok()?, self.0.peer_addr().ok()?);
        let request = options_request((from, to), "UDP", &format!("try{}", from.port()));
        let mut answer = [0; 8];
        let received = self.0.send(request.as_bytes()).and_then(|_| {
            poll(
                &mut [PollFd::new(&self.0, PollFlags::IN)],
                Some(&Timespec::try_from(patience).unwrap_or_default()),
            )?;
            self.0.recv(&mut answer)
        });
        match received {
            Ok(_) => (&answer == RESPONSE_START).then_some(Reply::Answered),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => None,
            Err(_) => Some(Reply::Closed),
        }
    }
}

/// An OPTIONS request for the server itself, without a user. `id` names its transaction.
fn options_request((from, to): (SocketAddr, SocketAddr), transport: &str, id: &str) -> String {
    format!(
        "OPTIONS sip:{to} SIP/2.0\r\nVia: SIP/2.0/{transport} {from};branch=z9hG4bK{id}{transport};rport\r\n\
         Max-Forwards: 70\r\nFrom: <sip:palisade@{from}>;tag={id}\r\nTo: <sip:{to}>\r\n\
         Call-ID: {id}-{transport}\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    )
}
