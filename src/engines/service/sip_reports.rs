//! Relays the SIP messages that containers report over HEP to the host, whose sensors cannot read
//! TLS on the wire. A guest may send anything, so the host checks each report.

use std::collections::BTreeMap;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::session::{Frame, SipReport};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use super::Service;
use super::runs::LiveRun;
use super::session::Session;
use super::test_boot::is_test_boot;
use crate::lxc::report_socket::{ReportSocket, wants_reports};
use crate::problem::IoContext;

/// How often the service looks for containers that have started or rebooted.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);
/// How often the host is reminded that the service listens for a container's reports.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// How often each container gets a new budget.
const BUDGET_INTERVAL: Duration = Duration::from_millis(100);
/// The bytes that are relayed for one container in a [`BUDGET_INTERVAL`]. Further datagrams wait in
/// the container's own socket, which drops them when it is full.
const BUDGET_BYTES: usize = 100 << 10;
/// The minimum that one report costs of the budget, in bytes. That limits a container to 2,000
/// reports a second.
const MIN_REPORT_COST: usize = 512;
/// The bytes that a skipped datagram takes from the budget.
const SKIPPED_DATAGRAM_COST: usize = 64;
/// The maximum number of reports that wait for the host. Further ones are dropped.
const MAX_WAITING: usize = 1_024;
/// The maximum size of a UDP datagram.
const MAX_DATAGRAM: usize = 65_535;
/// The HEP chunk that says "sent over UDP", and the offset at which Asterisk and Kamailio put it.
const HEP_UDP_CHUNK: (usize, [u8; 7]) = (13, [0, 0, 0, 2, 0, 7, 17]);

/// Receives the reports of one run of a container.
struct Listener {
    report_socket: ReportSocket,
    /// The bytes that are left of the container's budget.
    budget: usize,
    next_reminder: Instant,
}

/// The listeners of one session.
struct Relay {
    listeners: BTreeMap<ServerId, Listener>,
    to_host: SyncSender<Frame>,
    buffer: Vec<u8>,
    /// The runs that send no reports, each with the time at which it is checked again.
    silent_runs: BTreeMap<ServerId, (u32, Instant)>,
}

impl Service {
    /// Relays reports until the host closes the session.
    pub(super) fn relay_sip_reports(&self, session: &Session) -> Result<(), Problem> {
        session.accept()?;
        let (to_host, receiver) = sync_channel(MAX_WAITING);
        thread::scope(|scope| {
            // Sending has its own thread, so that a host that does not read keeps no socket open.
            let send = move || receiver.iter().try_for_each(|frame| session.send(frame));
            thread::Builder::new()
                .spawn_scoped(scope, send)
                .failed_to("start a thread")?;
            let buffer = vec![0; MAX_DATAGRAM];
            Relay {
                listeners: BTreeMap::new(),
                to_host,
                buffer,
                silent_runs: BTreeMap::new(),
            }
            .run(self, session)
        })
    }
}

impl Relay {
    fn run(mut self, service: &Service, session: &Session) -> Result<(), Problem> {
        let mut next_scan = Instant::now();
        let mut next_budget = Instant::now();
        loop {
            let now = Instant::now();
            if next_scan <= now {
                if session.is_disconnected() {
                    return Ok(());
                }
                self.scan(service, now);
                next_scan = now + SCAN_INTERVAL;
            }
            if next_budget <= now {
                for listener in self.listeners.values_mut() {
                    listener.budget = BUDGET_BYTES;
                }
                next_budget = now + BUDGET_INTERVAL;
            }
            let is_limited = self.listeners.values().any(|listener| listener.budget == 0);
            let until = if is_limited {
                next_budget.min(next_scan)
            } else {
                next_scan
            };
            self.relay_once(until.saturating_duration_since(Instant::now()))?;
        }
    }

    /// Listens in the containers that have no listener yet, and sends the reminders that are due.
    fn scan(&mut self, service: &Service, now: Instant) {
        let runs = service.runs.live_runs();
        self.silent_runs.retain(|server, (id, until)| {
            now < *until && runs.get(server).is_some_and(|run| run.id == *id)
        });
        for server_dir in service.server_dirs.all() {
            if self.listeners.contains_key(&server_dir.server)
                || self.silent_runs.contains_key(&server_dir.server)
            {
                continue;
            }
            let sends_no_reports =
                |run: &&LiveRun| run.engine != EngineKind::Lxc || !wants_reports(&server_dir);
            if let Some(run) = runs.get(&server_dir.server).filter(sends_no_reports) {
                self.silent_runs
                    .insert(server_dir.server, (run.id, now + REMINDER_INTERVAL));
            } else if !is_test_boot(&server_dir)
                && let Some(report_socket) = ReportSocket::open(&server_dir)
            {
                self.listeners.insert(
                    server_dir.server,
                    Listener {
                        report_socket,
                        budget: BUDGET_BYTES,
                        next_reminder: now,
                    },
                );
            }
        }
        for (&server, listener) in self
            .listeners
            .iter_mut()
            .filter(|(_, listener)| listener.next_reminder <= now)
        {
            if self
                .to_host
                .try_send(
                    SipReport {
                        server,
                        datagram: &[],
                    }
                    .into_frame(),
                )
                .is_ok()
            {
                listener.next_reminder = now + REMINDER_INTERVAL;
            }
        }
    }

    /// Waits for datagrams, relays one of each container, and drops the listeners of ended ones.
    fn relay_once(&mut self, timeout: Duration) -> Result<(), Problem> {
        let mut watched = Vec::with_capacity(2 * self.listeners.len());
        for Listener {
            report_socket,
            budget,
            ..
        } in self.listeners.values()
        {
            let flags = if *budget == 0 {
                PollFlags::empty()
            } else {
                PollFlags::IN
            };
            watched.extend([
                PollFd::new(&report_socket.init, PollFlags::IN),
                PollFd::new(&report_socket.socket, flags),
            ]);
        }
        match poll(
            &mut watched,
            Some(&Timespec::try_from(timeout).unwrap_or_default()),
        ) {
            Ok(0) | Err(Errno::INTR) => return Ok(()),
            other => other.failed_to("wait for reports")?,
        };
        let ready: Vec<bool> = watched
            .iter()
            .map(|file| !file.revents().is_empty())
            .collect();
        let mut ready = ready.as_chunks().0.iter();
        self.listeners.retain(|&server, listener| {
            let [has_ended, has_datagram] = ready.next().copied().unwrap_or_default();
            if has_datagram && let Some(datagram) = listener.receive(&mut self.buffer) {
                // If the host is overloaded, the report is dropped.
                let _ = self
                    .to_host
                    .try_send(SipReport { server, datagram }.into_frame());
            }
            !has_ended
        });
        Ok(())
    }
}

impl Listener {
    /// Reads one datagram and charges it to the budget; `None` if there is nothing to relay.
    fn receive<'a>(&mut self, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
        let length = self.report_socket.socket.recv(buffer).unwrap_or(0);
        let (offset, chunk) = HEP_UDP_CHUNK;
        // Skip reports of SIP over UDP: the sensors see it on the wire, and a flood of it must not
        // use up the budget for TLS.
        let is_udp = |datagram: &[u8]| {
            datagram
                .get(offset..)
                .is_some_and(|rest| rest.starts_with(&chunk))
        };
        let datagram = buffer
            .get(..length)
            .filter(|datagram| !datagram.is_empty() && !is_udp(datagram));
        let cost = datagram.map_or(SKIPPED_DATAGRAM_COST, |datagram| {
            datagram.len().max(MIN_REPORT_COST)
        });
        self.budget = self.budget.saturating_sub(cost);
        datagram
    }
}
