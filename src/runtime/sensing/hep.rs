//! Receives SIP messages that telephone systems report over HEP version 3.
//!
//! With a configured key only reports with that key are accepted; without one the socket is bound
//! to a loopback address. Refused reports are logged once a minute.

use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use sensors::hep::{self, ParseError, Report};
use socket2::{Domain, SockRef, Socket, Type};

use crate::config::{HepConfig, SharedKey};

/// How long [`Listener::next`] waits, so that its caller can do other work.
const WAIT: Duration = Duration::from_millis(50);
/// The socket's buffer while the engine is busy: some thousand reports.
const BUFFER: usize = 4 << 20;
/// Longest UDP datagram.
const MAX_DATAGRAM: usize = 65_535;
/// How often refused reports are logged.
const COMPLAIN_EVERY: Duration = Duration::from_secs(60);

/// The socket that receives reports.
pub(crate) struct Listener {
    socket: UdpSocket,
    key: Option<SharedKey>,
    datagram: Box<[u8]>,
}

/// Why a report is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    /// It cannot be read.
    #[error("read report of {sender}")]
    Unreadable {
        /// Its source address, which may be spoofed.
        sender: SocketAddr,
        /// Why.
        source: ParseError,
    },
    /// It carries another key than `sensor.hep_key`, or none.
    #[error("report of {sender} does not carry sensor.hep_key")]
    Key {
        /// Who sent it, by his own account.
        sender: SocketAddr,
    },
}

/// Binds an address that the machine lacks. Reports are optional, so the host starts without them;
/// they arrive as soon as the address does.
fn bind_ahead(address: SocketAddr) -> std::io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    rustix::net::sockopt::set_ip_freebind(&socket, true)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

impl Listener {
    pub(crate) fn bind(config: &HepConfig) -> std::io::Result<Self> {
        let socket = match UdpSocket::bind(config.listen) {
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => bind_ahead(config.listen)?,
            bound => bound?,
        };
        socket.set_read_timeout(Some(WAIT))?;
        // The system may allow less.
        let _ = SockRef::from(&socket).set_recv_buffer_size(BUFFER);
        Ok(Self { socket, key: config.key.clone(), datagram: vec![0; MAX_DATAGRAM].into() })
    }

    /// The next report; `None` if none arrived within [`WAIT`].
    pub(crate) fn next(&mut self) -> std::io::Result<Option<Result<Report<'_>, Refused>>> {
        let is_quiet = |error: &std::io::Error| {
            matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
        };
        let (length, sender) = match self.socket.recv_from(&mut self.datagram) {
            Ok(received) => received,
            Err(error) if is_quiet(&error) => return Ok(None),
            Err(error) => return Err(error),
        };
        let datagram = self.datagram.get(..length).unwrap_or_default();
        Ok(Some(admit(datagram, sender, self.key.as_ref())))
    }
}

fn admit<'a>(datagram: &'a [u8], sender: SocketAddr, key: Option<&SharedKey>) -> Result<Report<'a>, Refused> {
    let report = hep::parse(datagram).map_err(|source| Refused::Unreadable { sender, source })?;
    match key {
        Some(key) if !is_equal(key.as_bytes(), report.key) => Err(Refused::Key { sender }),
        Some(_) | None => Ok(report),
    }
}

/// Compares in constant time, so that the time does not reveal how much of a key is right.
fn is_equal(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |differs, (a, b)| differs | (a ^ b)) == 0
}

/// Limits how often refused reports are logged.
#[derive(Default)]
pub(crate) struct Complaints {
    refused: u64,
    next: Duration,
}

impl Complaints {
    /// Counts a refused report. Returns the number since the last log line if one is due.
    pub(crate) fn note(&mut self, now: Duration) -> Option<u64> {
        self.refused += 1;
        if now < self.next {
            return None;
        }
        self.next = now + COMPLAIN_EVERY;
        Some(std::mem::take(&mut self.refused))
    }
}

#[cfg(test)]
mod tests;
