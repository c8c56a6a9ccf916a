//! Many phones at once, each with its own port, as behind one NAT address.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::super::clock;
use super::super::prng::Prng;
use super::super::registrar::password_of;
use super::super::stop::Stop;
use super::line::{Calls, Line, Outgoing};
use super::{Phone, PhoneOptions, PhoneStats};

/// The maximum number of phones in an office. Each has a thread that mostly sleeps.
pub const MAX_PHONES: u32 = 500;
/// The stack size of a phone's thread, which holds one datagram.
const STACK_BYTES: usize = 256 << 10;
/// The size of a phone's receive buffer.
const DATAGRAM_BYTES: usize = 4 << 10;
/// The maximum number of audio packets that a phone reads in one iteration: those of a second.
const MAX_AUDIO_PACKETS_AT_ONCE: usize = 50;
/// The longest sleep before a phone checks its stop flag. At half a second, even a hundred phones
/// cause little work.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The settings of an office.
#[derive(Debug, Clone)]
pub struct OfficeOptions {
    /// The address that all phones share.
    pub address: IpAddr,
    /// The first phone's port; the others follow. With 0, the kernel chooses free ports.
    pub first_port: u16,
    /// The number of phones, at most [`MAX_PHONES`].
    pub phones: u32,
    /// The first account's number; the passwords are those of [`password_of`].
    pub first_account: u32,
    /// The SIP domain.
    pub domain: String,
    pub registrar: SocketAddr,
    /// Time from one registration to the next.
    pub interval: Duration,
    /// The interval of CRLF keepalives; `None` sends none.
    pub keep_alive: Option<Duration>,
    /// Time over which the first registrations are spread.
    pub spread: Duration,
}

/// What an office did. One JSON line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OfficeStats {
    /// Phones in the office.
    pub phones: u32,
    /// Phones whose last registration succeeded.
    pub registered: u32,
    /// Calls that have reached a phone.
    pub rings: u64,
    /// Packets of audio that have reached a phone.
    pub heard: u64,
    /// The sum of the phones' other statistics.
    #[serde(flatten)]
    pub sum: PhoneStats,
}

/// Why an office's phones could not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum OfficeError {
    /// Too many phones.
    #[error("run {0} phones: an office has {MAX_PHONES} at most")]
    Phones(u32),
    /// A port cannot be used.
    #[error("give a phone the port {0}")]
    Bind(SocketAddr, #[source] io::Error),
    /// The random number generator cannot be seeded.
    #[error("draw the office's seed")]
    Seed(#[source] io::Error),
    /// A thread cannot be started.
    #[error("start a phone")]
    Start(#[source] io::Error),
    /// A socket broke.
    #[error("use the phone at {0}")]
    Socket(SocketAddr, #[source] io::Error),
}

/// Runs the phones until stopped. `report` receives the statistics on request and at the end.
///
/// # Errors
/// When a phone cannot be started or its socket breaks; the others are stopped then.
pub fn run(
    options: &OfficeOptions,
    stop: &Stop,
    report: impl FnMut(OfficeStats),
) -> Result<OfficeStats, OfficeError> {
    Office::open(options, None)?.run(stop, report)
}

/// Phones with their sockets.
#[derive(Debug)]
pub struct Office {
    registrar: SocketAddr,
    phone_sockets: Vec<PhoneSocket>,
}

impl Office {
    /// Binds the ports. Without `calls` the phones only register.
    ///
    /// # Errors
    /// When there are too many phones, or a port cannot be used.
    pub fn open(options: &OfficeOptions, calls: Option<Calls>) -> Result<Self, OfficeError> {
        Ok(Self {
            registrar: options.registrar,
            phone_sockets: phone_sockets(options, calls)?,
        })
    }

    /// Runs the phones until stopped, like [`run`].
    ///
    /// # Errors
    /// When a phone cannot be started or its socket breaks.
    pub fn run(
        &self,
        stop: &Stop,
        mut report: impl FnMut(OfficeStats),
    ) -> Result<OfficeStats, OfficeError> {
        let result = thread::scope(|scope| {
            let started: Result<Vec<_>, _> = self
                .phone_sockets
                .iter()
                .map(|phone_socket| {
                    let run_phone = || {
                        phone_socket
                            .run_phone(self.registrar, stop)
                            .inspect_err(|_| stop.end())
                    };
                    thread::Builder::new()
                        .stack_size(STACK_BYTES)
                        .spawn_scoped(scope, run_phone)
                })
                .collect();
            let threads = started
                .inspect_err(|_| stop.end())
                .map_err(OfficeError::Start)?;
            while !stop.wait(clock::STOP_CHECK_INTERVAL) {
                if stop.take_report_request() {
                    report(self.stats());
                }
            }
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or(Ok(())))
        });
        let stats = self.stats();
        report(stats);
        result.map(|()| stats)
    }

    /// What the phones have done so far.
    pub fn stats(&self) -> OfficeStats {
        let mut stats = OfficeStats {
            phones: self.phone_sockets.len() as u32,
            ..OfficeStats::default()
        };
        for phone_socket in &self.phone_sockets {
            phone_socket.with_phone(|phone| {
                stats.registered += u32::from(phone.is_registered());
                stats.sum.add(phone.stats());
            });
            if let Some(handset) = phone_socket.handset() {
                stats.rings += handset.line.rings;
                stats.heard += handset.heard;
            }
        }
        stats
    }
}

/// A phone and its socket.
#[derive(Debug)]
struct PhoneSocket {
    local: SocketAddr,
    socket: UdpSocket,
    phone: Mutex<Phone>,
    handset: Option<Mutex<Handset>>,
}

/// A phone's line and its socket for audio.
#[derive(Debug)]
struct Handset {
    line: Line,
    audio: UdpSocket,
    heard: u64,
}

fn phone_sockets(
    options: &OfficeOptions,
    calls: Option<Calls>,
) -> Result<Vec<PhoneSocket>, OfficeError> {
    if options.phones > MAX_PHONES {
        return Err(OfficeError::Phones(options.phones));
    }
    let mut prng = clock::prng().map_err(OfficeError::Seed)?;
    let now = clock::now();
    let open_phone = |index: u32| {
        let port = if options.first_port == 0 {
            0
        } else {
            options.first_port.saturating_add(index as u16)
        };
        let address = SocketAddr::new(options.address, port);
        let bind = |error| OfficeError::Bind(address, error);
        let socket = UdpSocket::bind(address).map_err(bind)?;
        let local = socket.local_addr().map_err(bind)?;
        let account = options.first_account.saturating_add(index).to_string();
        let settings = PhoneOptions {
            password: password_of(&account),
            account,
            domain: options.domain.clone(),
            contact: local,
            interval: options.interval,
            keep_alive: options.keep_alive,
        };
        let first = now.after(
            options
                .spread
                .mul_f64(f64::from(index) / f64::from(options.phones)),
        );
        let calls_of_phone = calls.map(|calls| Calls {
            loss_percent: calls.loss_percent * (index % 2),
            ..calls
        });
        let mut handset = calls_of_phone
            .map(|calls| Handset::open(&settings, calls, prng.fork()))
            .transpose()
            .map_err(bind)?;
        if index == 0
            && let Some(handset) = handset.as_mut()
        {
            let number = |index| options.first_account.saturating_add(index);
            handset
                .line
                .start_calling(number(1)..number(options.phones), now.after(options.spread));
        }
        let phone = Mutex::new(Phone::new(settings, prng.fork(), first));
        Ok(PhoneSocket {
            local,
            socket,
            phone,
            handset: handset.map(Mutex::new),
        })
    };
    (0..options.phones).map(open_phone).collect()
}

impl Handset {
    fn open(phone: &PhoneOptions, calls: Calls, prng: Prng) -> io::Result<Self> {
        let audio = UdpSocket::bind((phone.contact.ip(), 0))?;
        audio.set_nonblocking(true)?;
        Ok(Self {
            line: Line::new(phone.clone(), calls, audio.local_addr()?, prng),
            audio,
            heard: 0,
        })
    }

    /// Sends a packet. One that the kernel refuses is lost, as on the wire.
    fn send(&self, outgoing: Outgoing, sip: &UdpSocket, registrar: SocketAddr) {
        let _ = match outgoing {
            Outgoing::Sip(datagram) => sip.send_to(&datagram, registrar),
            Outgoing::Audio(port, packet) => self.audio.send_to(&packet, (registrar.ip(), port)),
        };
    }
}

impl PhoneSocket {
    fn run_phone(&self, registrar: SocketAddr, stop: &Stop) -> Result<(), OfficeError> {
        let socket_error = |error| OfficeError::Socket(self.local, error);
        self.socket
            .set_read_timeout(Some(STOP_CHECK_INTERVAL))
            .map_err(socket_error)?;
        let mut buffer = vec![0; DATAGRAM_BYTES];
        while !stop.is_requested() {
            let now = clock::now();
            let (out, wake) = self.with_phone(|phone| (phone.poll(now), phone.next_wake()));
            for datagram in out.iter() {
                self.send(datagram, registrar);
            }
            let wake = self
                .exchange_audio(registrar, now)
                .map_or(wake, |packet| packet.min(wake));
            if !clock::wait_readable(&self.socket, sleep_time(now, wake)).map_err(socket_error)? {
                continue;
            }
            let received = match self.socket.recv_from(&mut buffer) {
                Ok((length, from)) if from == registrar => buffer.get(..length).unwrap_or_default(),
                Ok(_stranger) => continue,
                Err(error) if clock::is_transient(&error) => continue,
                Err(error) => return Err(socket_error(error)),
            };
            if let Some(mut handset) = self.handset()
                && let Some(out) = handset.line.receive(received, clock::now())
            {
                for outgoing in out {
                    handset.send(outgoing, &self.socket, registrar);
                }
            } else if let Some(answer) =
                self.with_phone(|phone| phone.receive(received, clock::now()))
            {
                self.send(&answer, registrar);
            }
        }
        Ok(())
    }

    /// Sends the line's due packets, and reads the received audio. Returns when the next audio
    /// packet is due.
    fn exchange_audio(&self, registrar: SocketAddr, now: Timestamp) -> Option<Timestamp> {
        let mut handset = self.handset()?;
        if let Some(outgoing) = handset.line.poll(now) {
            handset.send(outgoing, &self.socket, registrar);
        }
        for _ in 0..MAX_AUDIO_PACKETS_AT_ONCE {
            if handset.audio.recv(&mut [0]).is_err() {
                break;
            }
            handset.heard += 1;
        }
        handset.line.next_packet()
    }

    fn handset(&self) -> Option<MutexGuard<'_, Handset>> {
        self.handset
            .as_ref()
            .map(|handset| handset.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn send(&self, datagram: &[u8], registrar: SocketAddr) {
        // A datagram that the kernel refuses is lost, as one on the wire may be: the phone repeats
        // it.
        let _ = self.socket.send_to(datagram, registrar);
    }

    fn with_phone<T>(&self, act: impl FnOnce(&mut Phone) -> T) -> T {
        act(&mut self.phone.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// How long a phone may sleep.
fn sleep_time(now: Timestamp, wake: Timestamp) -> Duration {
    wake.since(now).min(STOP_CHECK_INTERVAL)
}
