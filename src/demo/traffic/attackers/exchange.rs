//! The socket of an attacker: sends at a pace, listens in between, counts what is answered.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the clock that paces the attack"
)]

use std::collections::{BTreeSet, VecDeque};
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip::Message;

use super::super::clock;
use super::super::prng::Prng;
use super::super::stop::Stop;
use super::{AttackError, AttackOptions, AttackStats, Ended, MAX_FINDINGS};

/// The maximum number of requests that wait for an answer: some seconds of the fastest tool. Older
/// ones count as unanswered.
const OPEN_REQUESTS: usize = 8_192;
/// The maximum length of an answer.
const DATAGRAM_BYTES: usize = 4 << 10;
/// How long the last answers are waited for after a stop, or after giving up.
const LINGER: Duration = Duration::from_millis(300);

/// An attack under way.
pub(super) struct Exchange {
    socket: UdpSocket,
    /// Where the attack comes from, with the port that was given.
    pub(super) source: SocketAddr,
    pub(super) prng: Prng,
    options: AttackOptions,
    stop: Stop,
    started: Instant,
    next_send: Instant,
    last_heard: Instant,
    open_branches: BTreeSet<String>,
    order: VecDeque<String>,
    sent: u64,
    answered: u64,
    rejected: u64,
    found: Vec<String>,
}

/// A request to send and how its answer will be recognised.
pub(super) struct Attempt {
    pub(super) datagram: Vec<u8>,
    pub(super) branch: String,
}

impl Exchange {
    pub(super) fn start(options: &AttackOptions, stop: &Stop) -> Result<Self, AttackError> {
        let bind = |error| AttackError::Bind(options.source, error);
        let socket = clock::bind_udp(options.source).map_err(bind)?;
        let now = Instant::now();
        Ok(Self {
            source: socket.local_addr().map_err(bind)?,
            socket,
            prng: clock::prng().map_err(AttackError::Seed)?,
            options: options.clone(),
            stop: stop.clone(),
            started: now,
            next_send: now,
            last_heard: now,
            open_branches: BTreeSet::new(),
            order: VecDeque::new(),
            sent: 0,
            answered: 0,
            rejected: 0,
            found: Vec::new(),
        })
    }

    /// Why the attack is over, if it is.
    pub(super) fn end_reason(&self) -> Option<Ended> {
        if self.stop.is_requested() {
            Some(Ended::Stopped)
        } else if self.options.requests <= self.sent {
            Some(Ended::Done)
        } else if self.has_given_up() {
            Some(Ended::Silence)
        } else {
            None
        }
    }

    fn has_given_up(&self) -> bool {
        self.options.give_up_after < self.last_heard.elapsed()
    }

    /// Sends one request, and schedules the next one a pace later.
    pub(super) fn send(&mut self, attempt: Attempt, target: SocketAddr) {
        self.sent += 1;
        self.next_send = (self.next_send + self.options.pace).max(Instant::now());
        self.open_branches.insert(attempt.branch.clone());
        self.order.push_back(attempt.branch);
        if self.order.len() > OPEN_REQUESTS
            && let Some(oldest) = self.order.pop_front()
        {
            self.open_branches.remove(&oldest);
        }
        // A request that the local kernel refuses correctly counts as unanswered.
        let _ = self.socket.send_to(&attempt.datagram, target);
    }

    /// Listens until the next request is due, and processes at least the responses that have
    /// already arrived.
    pub(super) fn listen(
        &mut self,
        mut receive: impl FnMut(&mut Self, &Message<'_>, SocketAddr),
    ) -> Result<(), AttackError> {
        loop {
            self.receive_one(self.next_send, &mut receive)?;
            if self.stop.is_requested() || self.next_send <= Instant::now() {
                return Ok(());
            }
        }
    }

    /// Waits for one answer although the next request is due.
    pub(super) fn wait_for_answer(
        &mut self,
        at_most: Duration,
        mut receive: impl FnMut(&mut Self, &Message<'_>, SocketAddr),
    ) -> Result<(), AttackError> {
        self.receive_one(Instant::now() + at_most, &mut receive)
    }

    pub(super) fn count_rejection(&mut self) {
        self.rejected += 1;
    }

    pub(super) fn record_finding(&mut self, finding: String) {
        if self.found.len() < MAX_FINDINGS && !self.found.contains(&finding) {
            self.found.push(finding);
        }
    }

    /// Listens for the last answers and returns the statistics.
    pub(super) fn finish(
        mut self,
        ended: Ended,
        mut receive: impl FnMut(&mut Self, &Message<'_>, SocketAddr),
    ) -> Result<AttackStats, AttackError> {
        let linger_until = Instant::now() + LINGER;
        while !self.open_branches.is_empty()
            && (Instant::now() < linger_until || !(self.stop.is_requested() || self.has_given_up()))
        {
            self.wait_for_answer(clock::STOP_CHECK_INTERVAL, &mut receive)?;
        }
        Ok(AttackStats {
            sent: self.sent,
            answered: self.answered,
            unanswered: self.sent - self.answered,
            rejected: self.rejected,
            found: self.found,
            ended,
            milliseconds: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
        })
    }

    /// Receives one answer, if one comes in time.
    fn receive_one(
        &mut self,
        until: Instant,
        receive: &mut impl FnMut(&mut Self, &Message<'_>, SocketAddr),
    ) -> Result<(), AttackError> {
        let mut buffer = [0; DATAGRAM_BYTES];
        let wait = until
            .saturating_duration_since(Instant::now())
            .min(clock::STOP_CHECK_INTERVAL);
        if !clock::wait_readable(&self.socket, wait).map_err(AttackError::Receive)? {
            return Ok(());
        }
        let (length, from) = match self.socket.recv_from(&mut buffer) {
            Ok(received) => received,
            Err(error) if clock::is_transient(&error) => return Ok(()),
            Err(error) => return Err(AttackError::Receive(error)),
        };
        if let Ok(message) = sip::parse(buffer.get(..length).unwrap_or_default()) {
            self.count_answer(&message);
            receive(self, &message, from);
        }
        Ok(())
    }

    fn count_answer(&mut self, message: &Message<'_>) {
        self.last_heard = Instant::now();
        let branch = message
            .via()
            .and_then(|via| via.branch)
            .map(String::from_utf8_lossy);
        if branch.is_some_and(|branch| self.open_branches.remove(&*branch)) {
            self.answered += 1;
        }
    }
}
