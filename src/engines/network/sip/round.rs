//! Sends OPTIONS requests to many servers side by side, from one thread.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::time::{Duration, Instant};

use engine_protocol::Reply;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};
use rustix::thread::{ThreadNameSpaceType, move_into_thread_name_spaces};

use super::{RESPONSE_START, options_request, software_of};

/// How long after the first request it is sent again over UDP, as SIP's timer T1 has it.
const RETRANSMISSIONS: [Duration; 2] = [Duration::from_millis(500), Duration::from_millis(1_500)];
/// A server that has neither answered nor refused UDP in this time is asked over TCP too.
const TCP_AFTER: Duration = Duration::from_millis(1_500);
/// How long a server has for its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// A request that is not sent this soon after the round's begin is not sent at all.
const START_TIMEOUT: Duration = Duration::from_millis(700);
/// How many requests are begun before the answers are read, which frees their sockets.
const BURST: usize = 32;
/// The most servers that are waited for at once. Each has up to two sockets.
const MAX_OPEN: usize = 256;
/// How often the timers are checked.
const TICK: Duration = Duration::from_millis(100);
/// The most bytes of a response that are read at once.
const RESPONSE_BYTES: usize = 4_096;

/// A server's SIP port, and the place from which it is asked.
pub(crate) struct Target {
    /// The network namespace in which the sockets are made, or a process in it.
    pub(crate) network: Arc<OwnedFd>,
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
}

/// A reply, with the software that it has named.
#[derive(Clone)]
pub(crate) struct Answer {
    pub(crate) reply: Reply,
    pub(crate) software: Option<String>,
}

impl From<Reply> for Answer {
    fn from(reply: Reply) -> Self {
        Self { reply, software: None }
    }
}

struct Exchange<'a> {
    target: &'a Target,
    answer: &'a mut Answer,
    began: Instant,
    /// The request's own text for branch, tag and Call-ID.
    id: String,
    udp: Option<OwnedFd>,
    retransmissions: usize,
    tcp: Tcp,
}

enum Tcp {
    Untried,
    Connecting(OwnedFd),
    /// The request is sent, and this much of the response has come.
    Reading(OwnedFd, Vec<u8>),
    Closed,
}

/// Asks all targets, and returns their replies in the same order. The calling thread is left in
/// another network namespace, so it must have no other work.
pub(crate) fn ask_all(targets: &[Target], round_id: u64) -> Vec<Answer> {
    let (start, mut replies) = (Instant::now(), vec![Reply::Unknown.into(); targets.len()]);
    let (mut waiting, mut open) = (targets.iter().zip(&mut replies).enumerate(), Vec::new());
    loop {
        let room = if start.elapsed() < START_TIMEOUT { BURST.min(MAX_OPEN - open.len()) } else { 0 };
        for (number, (target, reply)) in waiting.by_ref().take(room) {
            open.extend(Exchange::begin(target, reply, format!("{round_id:x}-{number}")));
        }
        let has_more = room > 0 && waiting.len() > 0;
        if open.is_empty() && !has_more {
            break;
        }
        let mut sockets: Vec<_> = open.iter().flat_map(Exchange::awaited).collect();
        let patience = Timespec::try_from(if has_more { Duration::ZERO } else { TICK }).unwrap_or_default();
        let _interrupted = poll(&mut sockets, Some(&patience));
        let mut events =
            Vec::from_iter(sockets.iter().map(|socket| !socket.revents().is_empty())).into_iter();
        open.retain_mut(|exchange| {
            let ready = events.by_ref().take(exchange.awaited().count()).filter(|is_ready| *is_ready).count();
            let outcome = exchange.advance(ready > 0).unwrap_or(Some(Reply::Unknown));
            outcome.map(|reply| exchange.answer.reply = reply).is_none()
        });
    }
    replies
}

impl Target {
    /// A connected socket; `None` if the server lacks its address, or refuses.
    fn connect(&self, kind: SocketType) -> io::Result<Option<OwnedFd>> {
        move_into_thread_name_spaces(self.network.as_fd(), ThreadNameSpaceType::NETWORK)?;
        let family = if self.to.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
        let socket = net::socket_with(family, kind, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, None)?;
        match net::bind(&socket, &self.from).and_then(|()| net::connect(&socket, &self.to)) {
            Ok(()) | Err(Errno::INPROGRESS) => Ok(Some(socket)),
            Err(Errno::ADDRNOTAVAIL | Errno::CONNREFUSED) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

impl<'a> Exchange<'a> {
    /// Sends the first request; `None` if the reply is settled already.
    fn begin(target: &'a Target, answer: &'a mut Answer, id: String) -> Option<Self> {
        let Some(udp) = target.connect(SocketType::DGRAM).ok()? else {
            answer.reply = Reply::Silent;
            return None;
        };
        let began = Instant::now();
        let mut exchange =
            Self { target, answer, began, id, udp: None, retransmissions: 0, tcp: Tcp::Untried };
        exchange.udp = exchange.send(udp, "UDP");
        Some(exchange)
    }

    /// Sends the request, and gives the socket back if that has worked.
    fn send(&self, socket: OwnedFd, transport: &str) -> Option<OwnedFd> {
        let from = net::getsockname(&socket).ok()?.try_into().ok()?;
        let request = options_request((from, self.target.to), transport, &self.id);
        net::send(&socket, request.as_bytes(), SendFlags::NOSIGNAL).ok().map(|_| socket)
    }

    fn awaited(&self) -> impl Iterator<Item = PollFd<'_>> {
        let tcp = match &self.tcp {
            Tcp::Connecting(socket) => Some(PollFd::new(socket, PollFlags::OUT)),
            Tcp::Reading(socket, _) => Some(PollFd::new(socket, PollFlags::IN)),
            Tcp::Untried | Tcp::Closed => None,
        };
        self.udp.iter().map(|socket| PollFd::new(socket, PollFlags::IN)).chain(tcp)
    }

    /// Reads what has come and sends what is due. Returns the reply once it is settled.
    fn advance(&mut self, is_ready: bool) -> io::Result<Option<Reply>> {
        if is_ready && (self.is_answered_over_udp() || self.is_answered_over_tcp()) {
            return Ok(Some(Reply::Answered));
        }
        let waited = self.began.elapsed();
        if RETRANSMISSIONS.get(self.retransmissions).is_some_and(|due| *due <= waited) {
            self.retransmissions += 1;
            self.udp = self.udp.take().and_then(|socket| self.send(socket, "UDP"));
        }
        if matches!(self.tcp, Tcp::Untried) && (self.udp.is_none() || TCP_AFTER <= waited) {
            self.tcp = self.target.connect(SocketType::STREAM)?.map_or(Tcp::Closed, Tcp::Connecting);
        }
        Ok((self.awaited().count() == 0 || ANSWER_TIMEOUT <= waited).then_some(Reply::Silent))
    }

    fn is_answered_over_udp(&mut self) -> bool {
        let (Some(socket), mut response) = (&self.udp, [0; RESPONSE_BYTES]) else { return false };
        match net::recv(socket, &mut response, RecvFlags::empty()) {
            Ok((length, _)) if response.starts_with(RESPONSE_START) => {
                self.answer.software = software_of(response.get(..length).unwrap_or(&response));
                return true;
            }
            Err(Errno::AGAIN) => {}
            // The port is closed, or has another service.
            Ok(_) | Err(_) => self.udp = None,
        }
        false
    }

    fn is_answered_over_tcp(&mut self) -> bool {
        self.tcp = match std::mem::replace(&mut self.tcp, Tcp::Closed) {
            Tcp::Connecting(socket) if net::getpeername(&socket).is_ok() => {
                self.send(socket, "TCP").map_or(Tcp::Closed, |socket| Tcp::Reading(socket, Vec::new()))
            }
            Tcp::Connecting(socket) if net::sockopt::socket_error(&socket) != Ok(Ok(())) => Tcp::Closed,
            Tcp::Reading(socket, mut start) => {
                // Read the whole response, since closing a socket with unread data resets it.
                let mut piece = [0; RESPONSE_BYTES];
                let received = net::recv(&socket, &mut piece, RecvFlags::empty()).map(|(length, _)| length);
                start.extend(piece.iter().take(received.unwrap_or(0)));
                if start.starts_with(RESPONSE_START) {
                    self.answer.software = software_of(&start);
                    return true;
                }
                let is_open = matches!(received, Ok(1..) | Err(Errno::AGAIN));
                if is_open && RESPONSE_START.starts_with(&start) {
                    Tcp::Reading(socket, start)
                } else {
                    Tcp::Closed
                }
            }
            other @ (Tcp::Untried | Tcp::Connecting(_) | Tcp::Closed) => other,
        };
        false
    }
}
