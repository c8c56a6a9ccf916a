//! Sends OPTIONS requests to many servers concurrently, from one thread.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::time::{Duration, Instant};

use engine_protocol::HealthCheckResult;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};
use rustix::thread::{ThreadNameSpaceType, move_into_thread_name_spaces};

use super::route::SipRoute;
use super::{RESPONSE_START, options_request, software_of};

/// When a request is retransmitted over UDP, counted from the first one. This follows SIP's timer
/// T1.
const RETRANSMISSIONS: [Duration; 2] = [Duration::from_millis(500), Duration::from_millis(1_500)];
/// A server that has neither answered nor refused UDP in this time is asked over TCP too.
const TCP_AFTER: Duration = Duration::from_millis(1_500);
/// How long a server has for its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// A server that has not answered on the route [`Target::outside`] in this time is also checked on
/// the route [`Target::nearby`].
const NEARBY_AFTER: Duration = Duration::from_millis(200);
/// How long the answer from outside may take after an answer or a refusal from nearby.
const OUTSIDE_GRACE: Duration = Duration::from_millis(700);
/// A request that cannot be sent this soon after the start of the round is not sent at all.
const START_TIMEOUT: Duration = Duration::from_millis(600);
/// How many requests are begun before the answers are read, which frees their sockets.
const BURST: usize = 32;
/// The maximum number of servers that are waited for at once. Each has up to four sockets.
const MAX_OPEN: usize = 256;
/// How often the timers are checked.
const TICK: Duration = Duration::from_millis(100);
/// How many bytes of a response are read at once.
const RESPONSE_BYTES: usize = 4_096;

/// The routes to a server's SIP port.
pub(crate) struct Target {
    /// The route that a phone would take; `None` if the host cannot use it.
    pub(crate) outside: Option<Leg>,
    /// A route that needs no default route, and that a guest's firewall mostly leaves open. It
    /// distinguishes a PBX that drops unknown sources from one that is dead.
    pub(crate) nearby: Option<Leg>,
}

/// A route, with the ports at its two ends.
pub(crate) struct Leg {
    pub(crate) route: SipRoute,
    /// The source port; 0 lets the kernel choose.
    pub(crate) from_port: u16,
    pub(crate) to_port: u16,
}

/// A check's result, with the name of the software that replied.
#[derive(Clone)]
pub(crate) struct Answer {
    pub(crate) reply: HealthCheckResult,
    pub(crate) software: Option<String>,
}

impl From<HealthCheckResult> for Answer {
    fn from(reply: HealthCheckResult) -> Self {
        Self {
            reply,
            software: None,
        }
    }
}

/// The requests to one server.
struct ServerCheck<'a> {
    target: &'a Target,
    /// The result so far, which becomes final if nothing else arrives.
    answer: &'a mut Answer,
    began: Instant,
    id: String,
    outside: Option<Exchange<'a>>,
    nearby: Nearby<'a>,
}

/// The state of the request from nearby.
///
/// ```text
/// Untried ──outside has ended or is late──> Open ──result──> Settled
///    └──cannot be sent──> Closed <──outside has answered── any state
/// ```
enum Nearby<'a> {
    Untried,
    Open(Exchange<'a>),
    /// The server has answered or refused at this time.
    Settled(Instant),
    Closed,
}

/// One request on one leg.
struct Exchange<'a> {
    leg: &'a Leg,
    began: Instant,
    /// The unique text in the request's branch, tag and Call-ID.
    id: String,
    udp: Option<OwnedFd>,
    retransmissions: usize,
    tcp: Tcp,
    software: Option<String>,
}

/// The state of an exchange's attempt over TCP.
///
/// ```text
/// Untried ──UDP has failed or is late──> Connecting ──request sent──> Reading
///    └───────────────────────────────────────┴──> Closed <──────────────┘
/// ```
enum Tcp {
    Untried,
    Connecting(OwnedFd),
    /// The request is sent. The buffer holds the part of the response that has arrived.
    Reading(OwnedFd, Vec<u8>),
    Closed,
}

/// Asks all targets, and returns their replies in the same order. The calling thread is left in
/// another network namespace, so it must have no other work.
pub(crate) fn check_all(targets: &[Target], round_id: u64) -> Vec<Answer> {
    let start = Instant::now();
    let mut replies = vec![HealthCheckResult::Unknown.into(); targets.len()];
    let mut waiting = targets.iter().zip(&mut replies).enumerate();
    let mut open_checks = Vec::new();
    loop {
        let batch_size = if start.elapsed() < START_TIMEOUT {
            BURST.min(MAX_OPEN - open_checks.len())
        } else {
            0
        };
        for (number, (target, reply)) in waiting.by_ref().take(batch_size) {
            open_checks.push(ServerCheck::begin(
                target,
                reply,
                format!("{round_id:x}-{number}"),
            ));
        }
        let has_more = batch_size > 0 && waiting.len() > 0;
        if open_checks.is_empty() && !has_more {
            break;
        }
        let mut sockets: Vec<_> = open_checks.iter().flat_map(ServerCheck::poll_fds).collect();
        let is_due = has_more
            || open_checks
                .iter()
                .any(|check| check.poll_fds().next().is_none());
        let timeout =
            Timespec::try_from(if is_due { Duration::ZERO } else { TICK }).unwrap_or_default();
        // An interrupted poll only leads to another pass of the loop.
        let _ = poll(&mut sockets, Some(&timeout));
        let mut events =
            Vec::from_iter(sockets.iter().map(|socket| !socket.revents().is_empty())).into_iter();
        open_checks.retain_mut(|check| {
            let ready_count = events
                .by_ref()
                .take(check.poll_fds().count())
                .filter(|is_ready| *is_ready)
                .count();
            check.advance(ready_count > 0);
            check.poll_fds().next().is_some()
        });
    }
    replies
}

impl<'a> ServerCheck<'a> {
    fn begin(target: &'a Target, answer: &'a mut Answer, id: String) -> Self {
        answer.reply = HealthCheckResult::Silent;
        let mut check = Self {
            target,
            answer,
            began: Instant::now(),
            id,
            outside: None,
            nearby: Nearby::Untried,
        };
        check.outside = check.begin_exchange(target.outside.as_ref(), "a");
        check
    }

    /// Sends a request on a leg. If the host fails to send it, silence says nothing about the
    /// server.
    fn begin_exchange(&mut self, leg: Option<&'a Leg>, suffix: &str) -> Option<Exchange<'a>> {
        Exchange::begin(leg?, format!("{}{suffix}", self.id)).unwrap_or_else(|_| {
            self.record_answer(HealthCheckResult::Unknown.into());
            None
        })
    }

    /// Keeps an answer that shows life. Any other answer replaces only silence.
    fn record_answer(&mut self, answer: Answer) {
        if answer.reply.is_alive() || self.answer.reply == HealthCheckResult::Silent {
            *self.answer = answer;
        }
    }

    /// The sockets that are waited for. The check is over once there are none.
    fn poll_fds(&self) -> impl Iterator<Item = PollFd<'_>> {
        let nearby = if let Nearby::Open(exchange) = &self.nearby {
            Some(exchange)
        } else {
            None
        };
        self.outside
            .iter()
            .chain(nearby)
            .flat_map(Exchange::poll_fds)
    }

    fn advance(&mut self, is_ready: bool) {
        if let Some(answer) = self
            .outside
            .as_mut()
            .and_then(|exchange| exchange.outcome(is_ready))
        {
            self.outside = None;
            if answer.reply == HealthCheckResult::Answered {
                self.nearby = Nearby::Closed;
            }
            self.record_answer(answer);
        }
        if matches!(self.nearby, Nearby::Untried)
            && (self.outside.is_none() || self.began.elapsed() >= NEARBY_AFTER)
        {
            self.nearby = self
                .begin_exchange(self.target.nearby.as_ref(), "b")
                .map_or(Nearby::Closed, Nearby::Open);
        }
        match &mut self.nearby {
            Nearby::Open(exchange) => match exchange.outcome(is_ready) {
                Some(Answer {
                    reply: HealthCheckResult::Answered,
                    software,
                }) => {
                    self.record_answer(Answer {
                        reply: HealthCheckResult::Nearby,
                        software,
                    });
                    self.nearby = Nearby::Settled(Instant::now());
                    // The PBX may have begun to listen only after the first request.
                    if self.outside.is_none() {
                        self.outside = self.begin_exchange(self.target.outside.as_ref(), "c");
                    }
                    self.hurry_outside();
                }
                Some(answer) => {
                    self.record_answer(answer);
                    self.nearby = Nearby::Settled(Instant::now());
                    self.hurry_outside();
                }
                None => {}
            },
            Nearby::Settled(at) => {
                if at.elapsed() >= OUTSIDE_GRACE || self.began.elapsed() >= ANSWER_TIMEOUT {
                    self.outside = None;
                }
            }
            Nearby::Untried | Nearby::Closed => {}
        }
    }

    /// Tries both UDP and TCP on the outside route at once, since little time is left.
    fn hurry_outside(&mut self) {
        if let Some(exchange) = &mut self.outside {
            exchange.send_over_udp();
            // After a failure, TCP is tried again later.
            let _ = exchange.try_tcp();
        }
    }
}

impl Leg {
    fn destination(&self) -> SocketAddr {
        SocketAddr::new(self.route.to, self.to_port)
    }

    /// A connected socket; `None` if the server lacks its address, or refuses.
    fn connect(&self, kind: SocketType) -> io::Result<Option<OwnedFd>> {
        move_into_thread_name_spaces(self.route.network.as_fd(), ThreadNameSpaceType::NETWORK)?;
        let family = if self.route.to.is_ipv4() {
            AddressFamily::INET
        } else {
            AddressFamily::INET6
        };
        let socket = net::socket_with(
            family,
            kind,
            SocketFlags::CLOEXEC | SocketFlags::NONBLOCK,
            None,
        )?;
        let from = SocketAddr::new(self.route.from, self.from_port);
        match net::bind(&socket, &from).and_then(|()| net::connect(&socket, &self.destination())) {
            Ok(()) | Err(Errno::INPROGRESS) => Ok(Some(socket)),
            Err(Errno::ADDRNOTAVAIL | Errno::CONNREFUSED) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

impl<'a> Exchange<'a> {
    /// Sends the first request; `None` if the server has refused it already.
    fn begin(leg: &'a Leg, id: String) -> io::Result<Option<Self>> {
        let Some(udp) = leg.connect(SocketType::DGRAM)? else {
            return Ok(None);
        };
        let began = Instant::now();
        let mut exchange = Self {
            leg,
            began,
            id,
            udp: Some(udp),
            retransmissions: 0,
            tcp: Tcp::Untried,
            software: None,
        };
        exchange.send_over_udp();
        if exchange.udp.is_none() {
            exchange.try_tcp()?;
        }
        let is_open = exchange.poll_fds().next().is_some();
        Ok(is_open.then_some(exchange))
    }

    fn send_over_udp(&mut self) {
        self.udp = self.udp.take().and_then(|socket| self.send(socket, "UDP"));
    }

    fn try_tcp(&mut self) -> io::Result<()> {
        if matches!(self.tcp, Tcp::Untried) {
            self.tcp = self
                .leg
                .connect(SocketType::STREAM)?
                .map_or(Tcp::Closed, Tcp::Connecting);
        }
        Ok(())
    }

    /// The answer, once it is settled.
    fn outcome(&mut self, is_ready: bool) -> Option<Answer> {
        let reply = self
            .advance(is_ready)
            .unwrap_or(Some(HealthCheckResult::Unknown))?;
        Some(Answer {
            reply,
            software: self.software.take(),
        })
    }

    /// Sends the request, and returns the socket if that succeeded.
    fn send(&self, socket: OwnedFd, transport: &str) -> Option<OwnedFd> {
        let from = net::getsockname(&socket).ok()?.try_into().ok()?;
        let request = options_request(from, self.leg.destination(), transport, &self.id);
        net::send(&socket, request.as_bytes(), SendFlags::NOSIGNAL)
            .ok()
            .map(|_| socket)
    }

    fn poll_fds(&self) -> impl Iterator<Item = PollFd<'_>> {
        let tcp = match &self.tcp {
            Tcp::Connecting(socket) => Some(PollFd::new(socket, PollFlags::OUT)),
            Tcp::Reading(socket, _) => Some(PollFd::new(socket, PollFlags::IN)),
            Tcp::Untried | Tcp::Closed => None,
        };
        self.udp
            .iter()
            .map(|socket| PollFd::new(socket, PollFlags::IN))
            .chain(tcp)
    }

    /// Reads what has arrived, and sends any request that is due. Returns the result once it is
    /// final.
    fn advance(&mut self, is_ready: bool) -> io::Result<Option<HealthCheckResult>> {
        if is_ready && (self.read_udp_answer() || self.read_tcp_answer()) {
            return Ok(Some(HealthCheckResult::Answered));
        }
        let waited = self.began.elapsed();
        if RETRANSMISSIONS
            .get(self.retransmissions)
            .is_some_and(|due| *due <= waited)
        {
            self.retransmissions += 1;
            self.send_over_udp();
        }
        if self.udp.is_none() || waited >= TCP_AFTER {
            self.try_tcp()?;
        }
        Ok((self.poll_fds().count() == 0 || waited >= ANSWER_TIMEOUT)
            .then_some(HealthCheckResult::Silent))
    }

    fn read_udp_answer(&mut self) -> bool {
        let Some(socket) = &self.udp else {
            return false;
        };
        let mut response = [0; RESPONSE_BYTES];
        match net::recv(socket, &mut response, RecvFlags::empty()) {
            Ok((length, _)) if response.starts_with(RESPONSE_START) => {
                self.software = software_of(response.get(..length).unwrap_or(&response));
                return true;
            }
            Err(Errno::AGAIN) => {}
            // The port is closed, or has another service.
            Ok(_) | Err(_) => self.udp = None,
        }
        false
    }

    fn read_tcp_answer(&mut self) -> bool {
        self.tcp = match std::mem::replace(&mut self.tcp, Tcp::Closed) {
            Tcp::Connecting(socket) if net::getpeername(&socket).is_ok() => self
                .send(socket, "TCP")
                .map_or(Tcp::Closed, |socket| Tcp::Reading(socket, Vec::new())),
            Tcp::Connecting(socket) if net::sockopt::socket_error(&socket) != Ok(Ok(())) => {
                Tcp::Closed
            }
            Tcp::Reading(socket, mut response) => {
                // Read the whole response, since closing a socket with unread data resets it.
                let mut chunk = [0; RESPONSE_BYTES];
                let received =
                    net::recv(&socket, &mut chunk, RecvFlags::empty()).map(|(length, _)| length);
                response.extend(chunk.iter().take(received.unwrap_or(0)));
                if response.starts_with(RESPONSE_START) {
                    self.software = software_of(&response);
                    return true;
                }
                let is_open = matches!(received, Ok(1..) | Err(Errno::AGAIN));
                if is_open && RESPONSE_START.starts_with(&response) {
                    Tcp::Reading(socket, response)
                } else {
                    Tcp::Closed
                }
            }
            other @ (Tcp::Untried | Tcp::Connecting(_) | Tcp::Closed) => other,
        };
        false
    }
}
