//! Receives SIP messages that telephone systems report over HEP version 3.
//!
//! With a configured key only reports with that key are accepted; without one the socket is bound
//! to a loopback address. Refused reports are logged once a minute.

use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use sensors::hep::{self, ParseError, Report};
use socket2::{Domain, SockRef, Socket, Type};

/// How long [`Listener::next`] waits, so that its caller can do other work.
const READ_TIMEOUT: Duration = Duration::from_millis(50);
/// The size of the socket's receive buffer, which queues some thousand reports while the detection
/// engine is busy.
const RECEIVE_BUFFER_BYTES: usize = 4 << 20;
/// Longest UDP datagram.
const MAX_DATAGRAM: usize = 65_535;
/// How often refused reports are logged.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The socket that receives reports.
pub(crate) struct Listener {
    socket: UdpSocket,
    key: Option<Vec<u8>>,
    datagram: Box<[u8]>,
}

/// A received datagram, which is not yet parsed or authenticated.
pub(crate) struct Datagram<'a> {
    bytes: &'a [u8],
    sender: SocketAddr,
    key: Option<&'a [u8]>,
}

/// Why a report is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    /// The datagram cannot be parsed.
    #[error("read report of {sender}")]
    Unreadable {
        /// The source address, which may be spoofed.
        sender: SocketAddr,
        source: ParseError,
    },
    /// The report carries another key than `sensor.hep_key`, or none.
    #[error("report of {sender} does not carry sensor.hep_key")]
    Key {
        /// The source address, which may be spoofed.
        sender: SocketAddr,
    },
}

/// Binds an address that the machine does not have yet. Reports are optional, so the host starts
/// without them, and receives them as soon as the address appears.
fn bind_absent_address(address: SocketAddr) -> std::io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    rustix::net::sockopt::set_ip_freebind(&socket, true)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

/// Binds the socket for reports.
pub(crate) fn bind(address: SocketAddr) -> std::io::Result<UdpSocket> {
    let socket = match UdpSocket::bind(address) {
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => bind_absent_address(address)?,
        bound => bound?,
    };
    socket.set_read_timeout(Some(READ_TIMEOUT))?;
    // The error is ignored, since the system may allow only a smaller buffer.
    let _ = SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BUFFER_BYTES);
    Ok(socket)
}

impl Listener {
    /// Listens on a socket of [`bind`] for reports with this key.
    pub(crate) fn new(socket: UdpSocket, key: Option<Vec<u8>>) -> Self {
        Self {
            socket,
            key,
            datagram: vec![0; MAX_DATAGRAM].into(),
        }
    }

    /// The next datagram; `None` if none arrived within [`READ_TIMEOUT`].
    pub(crate) fn next(&mut self) -> std::io::Result<Option<Datagram<'_>>> {
        let is_timeout = |error: &std::io::Error| {
            matches!(
                error.kind(),
                ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted
            )
        };
        let (length, sender) = match self.socket.recv_from(&mut self.datagram) {
            Ok(received) => received,
            Err(error) if is_timeout(&error) => return Ok(None),
            Err(error) => return Err(error),
        };
        let bytes = self.datagram.get(..length).unwrap_or_default();
        Ok(Some(Datagram {
            bytes,
            sender,
            key: self.key.as_deref(),
        }))
    }
}

impl<'a> Datagram<'a> {
    /// Reads the report and checks its key.
    pub(crate) fn parse_and_authenticate(self) -> Result<Report<'a>, Refused> {
        let Self { bytes, sender, key } = self;
        let report = hep::parse(bytes).map_err(|source| Refused::Unreadable { sender, source })?;
        match key {
            Some(key) if !constant_time_eq(key, report.key) => Err(Refused::Key { sender }),
            Some(_) | None => Ok(report),
        }
    }
}

/// Compares in constant time, so that the time does not reveal how much of a key is right.
fn constant_time_eq(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len()
        && one
            .iter()
            .zip(other)
            .fold(0, |differs, (a, b)| differs | (a ^ b))
            == 0
}

/// Limits how often a problem is logged.
#[derive(Default)]
pub(crate) struct LogThrottle {
    occurrences: u64,
    next: Duration,
}

impl LogThrottle {
    /// Counts an occurrence of the problem. If a log line is due, returns the number of occurrences
    /// since the last line.
    pub(crate) fn count_occurrence(&mut self, now: Duration) -> Option<u64> {
        self.occurrences += 1;
        if now < self.next {
            return None;
        }
        self.next = now + WARNING_INTERVAL;
        Some(std::mem::take(&mut self.occurrences))
    }
}

#[cfg(test)]
mod tests;
