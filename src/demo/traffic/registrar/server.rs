//! The loop around the registrar: sockets, clock, tap.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::clock;
use super::super::probe::report::Arrived;
use super::super::probe::sink::Arrivals;
use super::super::stop::Stop;
use super::super::tap::{Ends, Tap};
use super::core::{Arrival, Registrar};
use super::switchboard::Switchboard;
use super::{Incident, RegistrarOptions, RegistrarStats};

/// The maximum number of addresses that one registrar listens on: IPv4 and IPv6 of a few
/// interfaces.
const MAX_SOCKETS: usize = 8;
/// The size of the receive buffer, far more than any SIP message of the demo needs.
const DATAGRAM_BYTES: usize = 16 << 10;
/// How often the bindings are checked for due work.
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_millis(50);

/// What a running registrar reports, as one JSON line each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Report {
    Incident(Incident),
    /// The statistics so far: on request, and at the end.
    #[serde(rename = "figures")]
    Stats(RegistrarStats),
    /// The probes so far, one line for each run: on request, and at the end.
    Arrived(Arrived),
}

/// Why a registrar could not serve.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// No address, or too many.
    #[error("listen on {0} addresses: a registrar takes 1 to {MAX_SOCKETS}")]
    Addresses(usize),
    /// The unspecified address cannot be written into a record or a Via header.
    #[error("listen on {0}: name one address")]
    Unspecified(SocketAddr),
    /// An address cannot be used.
    #[error("listen on {0}")]
    Listen(SocketAddr, #[source] io::Error),
    /// The random number generator cannot be seeded.
    #[error("draw the registrar's seed")]
    Seed(#[source] io::Error),
    /// A socket broke.
    #[error("receive on {0}")]
    Receive(SocketAddr, #[source] io::Error),
}

/// A registrar that listens.
#[derive(Debug)]
pub struct RegistrarServer {
    ports: Vec<Port>,
    registrar: Mutex<Registrar>,
    tap: Option<Tap>,
}

#[derive(Debug)]
struct Port {
    local: SocketAddr,
    socket: UdpSocket,
    probes: Mutex<Arrivals>,
    calls: Mutex<Switchboard>,
}

impl RegistrarServer {
    /// Binds the addresses; port 0 takes a free one. With a tap every datagram is recorded.
    ///
    /// # Errors
    /// When an address cannot be used.
    pub fn bind(
        listen: &[SocketAddr],
        options: RegistrarOptions,
        tap: Option<Tap>,
    ) -> Result<Self, ServerError> {
        if listen.is_empty() || listen.len() > MAX_SOCKETS {
            return Err(ServerError::Addresses(listen.len()));
        }
        if let Some(address) = listen.iter().find(|address| address.ip().is_unspecified()) {
            return Err(ServerError::Unspecified(*address));
        }
        let ports = listen
            .iter()
            .map(|address| Port::bind(*address))
            .collect::<Result<_, _>>()?;
        Self::new(ports, options, tap)
    }

    /// Binds a port on every address, of IPv6 too if the kernel has it. Such a registrar does not
    /// know its own address, so it records nothing and sends no requests.
    ///
    /// # Errors
    /// When the port cannot be used.
    pub fn bind_everywhere(port: u16, options: RegistrarOptions) -> Result<Self, ServerError> {
        let mut ports = vec![Port::bind((Ipv4Addr::UNSPECIFIED, port).into())?];
        ports.extend(Port::bind((Ipv6Addr::UNSPECIFIED, port).into()));
        Self::new(
            ports,
            RegistrarOptions {
                qualify: None,
                ..options
            },
            None,
        )
    }

    fn new(
        ports: Vec<Port>,
        options: RegistrarOptions,
        tap: Option<Tap>,
    ) -> Result<Self, ServerError> {
        let registrar = Registrar::new(options, clock::prng().map_err(ServerError::Seed)?);
        Ok(Self {
            ports,
            registrar: Mutex::new(registrar),
            tap,
        })
    }

    /// The addresses on which the registrar listens, in the order in which they were given.
    pub fn addresses(&self) -> impl Iterator<Item = SocketAddr> + '_ {
        self.ports.iter().map(|port| port.local)
    }

    /// Serves until stopped; `on_report` receives every incident, and the statistics at the end.
    ///
    /// # Errors
    /// When a socket breaks; the others are stopped then.
    pub fn run(&self, stop: &Stop, on_report: impl Fn(Report) + Sync) -> Result<(), ServerError> {
        let served = thread::scope(|scope| {
            let receivers: Vec<_> = self
                .ports
                .iter()
                .map(|port| {
                    scope.spawn(|| {
                        self.serve(port, stop, &on_report)
                            .inspect_err(|_| stop.end())
                    })
                })
                .collect();
            while !stop.wait(HOUSEKEEPING_INTERVAL) {
                self.send_due();
                if stop.take_report_request() {
                    self.report(&on_report);
                }
            }
            receivers
                .into_iter()
                .try_for_each(|receiver| receiver.join().unwrap_or(Ok(())))
        });
        self.report(&on_report);
        if let Some(tap) = &self.tap {
            tap.finish();
        }
        served
    }

    /// How many phones are registered.
    pub fn bound(&self) -> usize {
        lock_ignoring_poison(&self.registrar).bound_contact_count(clock::now())
    }

    /// Statistics since the start.
    pub fn stats(&self) -> RegistrarStats {
        lock_ignoring_poison(&self.registrar).stats()
    }

    fn serve(
        &self,
        port: &Port,
        stop: &Stop,
        on_report: &(impl Fn(Report) + Sync),
    ) -> Result<(), ServerError> {
        let mut buffer = vec![0; DATAGRAM_BYTES];
        while !stop.is_requested() {
            let (length, source) = match port.socket.recv_from(&mut buffer) {
                Ok(received) => received,
                Err(error) if clock::is_transient(&error) => continue,
                Err(error) => return Err(ServerError::Receive(port.local, error)),
            };
            let datagram = buffer.get(..length).unwrap_or_default();
            let arrival = Arrival {
                source,
                local: port.local,
                at: clock::now(),
            };
            self.record(arrival.at, (source, port.local), datagram);
            if !lock_ignoring_poison(&port.probes).observe(datagram)
                && !self.forward_in_call(port, arrival, datagram)
            {
                self.answer(port, arrival, datagram, on_report);
            }
        }
        lock_ignoring_poison(&port.probes)
            .drain_socket(&port.socket)
            .map_err(|error| ServerError::Receive(port.local, error))
    }

    /// Forwards a message of a call to the call's other phone. Returns false if it belongs to no
    /// call.
    fn forward_in_call(&self, port: &Port, arrival: Arrival, datagram: &[u8]) -> bool {
        let Some((message, phone)) =
            lock_ignoring_poison(&port.calls).route_message(arrival, datagram)
        else {
            return false;
        };
        self.record(clock::now(), (port.local, phone), &message);
        let _ = port.socket.send_to(&message, phone); // Its sender repeats what is lost.
        true
    }

    fn answer(
        &self,
        port: &Port,
        arrival: Arrival,
        datagram: &[u8],
        on_report: &(impl Fn(Report) + Sync),
    ) {
        let handled = lock_ignoring_poison(&self.registrar).handle(arrival, datagram);
        let connect =
            |callee| lock_ignoring_poison(&port.calls).connect(datagram, arrival.source, callee);
        if handled.callee.and_then(connect).is_some()
            && self.forward_in_call(port, arrival, datagram)
        {
            return;
        }
        let mut sent_at = arrival.at;
        if let Some(answer) = &handled.answer {
            sent_at = clock::now();
            self.record(sent_at, (port.local, arrival.source), answer);
            // An answer that the kernel refuses is lost, as one on the wire may be.
            let _ = port.socket.send_to(answer, arrival.source);
        }
        if let Some(incident) = handled.incident {
            on_report(Report::Incident(incident.with_time(sent_at)));
        }
    }

    fn send_due(&self) {
        let now = clock::now();
        for request in lock_ignoring_poison(&self.registrar).due_requests(now) {
            let Some(port) = self.ports.iter().find(|port| port.local == request.local) else {
                continue;
            };
            self.record(now, (port.local, request.target), &request.datagram);
            // A request that the kernel refuses is lost too, and the phone is asked again later.
            let _ = port.socket.send_to(&request.datagram, request.target);
        }
    }

    fn record(&self, at: log_format::time::Timestamp, ends: Ends, datagram: &[u8]) {
        if let Some(tap) = &self.tap {
            // Recording cannot fail: a datagram that came over this socket fits into a packet.
            let _ = tap.record(at, ends, datagram);
        }
    }

    fn report(&self, on_report: &impl Fn(Report)) {
        on_report(Report::Stats(self.stats()));
        for port in &self.ports {
            for arrived in lock_ignoring_poison(&port.probes).report(port.local) {
                on_report(Report::Arrived(arrived));
            }
        }
    }
}

impl Port {
    fn bind(address: SocketAddr) -> Result<Self, ServerError> {
        let socket =
            clock::bind_udp(address).map_err(|error| ServerError::Listen(address, error))?;
        let local = socket
            .local_addr()
            .map_err(|error| ServerError::Listen(address, error))?;
        Ok(Self {
            local,
            socket,
            probes: Mutex::default(),
            calls: Mutex::default(),
        })
    }
}

fn lock_ignoring_poison<T>(lock: &Mutex<T>) -> MutexGuard<'_, T> {
    // A thread that panicked is reported when it is joined, and the state is consistent after every
    // step.
    lock.lock().unwrap_or_else(PoisonError::into_inner)
}
