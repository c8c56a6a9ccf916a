//! The demo's traffic programs over real sockets on loopback. `wire.rs` tests them in network
//! namespaces.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs, threads and read their files"
)]

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use traffic::attackers::enumerate::{self, EnumerateOptions, Persistence};
use traffic::attackers::guess::{self, GuessOptions, Tool, Wordlist};
use traffic::attackers::scan::{self, ScanOptions};
use traffic::attackers::{AttackOptions, AttackStats, Ended};
use traffic::phones::Calls;
use traffic::phones::office::{self, OfficeOptions, OfficeStats};
use traffic::probe::prober::{self, ProberOptions};
use traffic::probe::report::{Arrived, first_drop_after};
use traffic::probe::{ProbeNumber, RunId};
use traffic::registrar::server::{RegistrarServer, Report};
use traffic::registrar::{
    Incident, RegistrarOptions, RegistrarStats, UnknownUser, WrongPassword, numbered_accounts,
    password_of,
};
use traffic::relay;
use traffic::stop::Stop;
use traffic::tap::{AddressMap, Tap};

use crate::support::{Scratch, output_of, wait_until};

/// The registrar's address in the recording.
const RECORDED_REGISTRAR: &str = "198.51.100.10:5060";

#[test]
fn a_hundred_phones_register_renew_and_respond() {
    let registrar = Registrar::start(with_accounts(100), None);
    let office = Office::open(office_at(registrar.address, 100));
    wait_until(
        "every phone has renewed twice and answered an OPTIONS",
        || {
            let stats = office.stats();
            stats.registered == 100
                && stats.sum.successes >= 300
                && stats.sum.options >= 100
                && stats.sum.keep_alives >= 100
        },
    );
    assert_eq!(registrar.server.bound(), 100);
    let stats = office.close();
    assert_eq!(
        (stats.registered, stats.sum.refusals, stats.sum.silences),
        (100, 0, 0)
    );
    // Each phone was challenged once and then reused the nonce.
    assert_eq!((stats.sum.challenges, stats.sum.stale), (100, 0));
    assert_eq!(registrar.end().0.rejected, 0);
}

#[test]
fn phones_ring_and_hear_each_other_and_ended_calls_make_room_for_more() {
    let registrar = Registrar::start(with_accounts(3), None);
    let calls = Calls {
        talk: Duration::from_millis(60),
        pause: Duration::ZERO,
        loss_percent: 0,
    };
    let office = Office::calling(office_at(registrar.address, 3), Some(calls));
    wait_until(
        "more calls than the registrar carries at once have rung, and audio has passed",
        || {
            let stats = office.stats();
            stats.rings > 16 && stats.heard > 0
        },
    );
    assert_eq!(office.close().sum.refusals, 0);
    assert_eq!(registrar.end().0.rejected, 0);
}

#[test]
fn phones_with_expired_nonces_register_again() {
    let options = RegistrarOptions {
        nonce_lifetime: Duration::from_millis(1),
        ..with_accounts(5)
    };
    let registrar = Registrar::start(options, None);
    let office = Office::open(office_at(registrar.address, 5));
    wait_until("nonces have expired", || office.stats().sum.stale >= 20);
    assert_eq!(office.close().sum.refusals, 0);
    let (stats, incidents) = registrar.end();
    assert!(stats.stale >= 20);
    assert!(
        incidents
            .iter()
            .all(|incident| matches!(incident, Incident::Registered { .. }))
    );
}

#[test]
fn wrong_passwords_are_rejected_and_the_right_one_is_found() {
    for (tool, wrong_password, status) in [
        (Tool::Svcrack, WrongPassword::Challenge, 401),
        (Tool::SvcrackOneNonce, WrongPassword::Challenge, 401),
        (Tool::Fpbx, WrongPassword::Forbid, 403),
    ] {
        let registrar = Registrar::start(
            RegistrarOptions {
                wrong_password,
                ..with_accounts(1)
            },
            None,
        );
        let mut passwords: Vec<String> = (0..20).map(|number| format!("secret{number}")).collect();
        passwords.push(password_of("1001"));
        let stats = guess_at(registrar.address, tool, passwords);
        assert_eq!(stats.ended, Ended::Found, "{tool:?}");
        assert_eq!(stats.found, [format!("1001:{}", password_of("1001"))]);
        assert_eq!((stats.rejected, stats.unanswered), (20, 0), "{tool:?}");
        let counts: Vec<(u64, u16)> = registrar
            .end()
            .1
            .iter()
            .filter_map(|incident| match incident {
                Incident::Rejected { count, status, .. } => Some((*count, *status)),
                Incident::Registered { .. } => None,
            })
            .collect();
        assert_eq!(
            counts,
            (1..=20).map(|count| (count, status)).collect::<Vec<_>>(),
            "{tool:?}"
        );
    }
}

#[test]
fn a_guesser_without_a_pace_waits_only_for_responses() {
    let registrar = Registrar::start(with_accounts(1), None);
    let mut passwords: Vec<String> = (0..500).map(|number| format!("secret{number}")).collect();
    passwords.push(password_of("1001"));
    let attack = AttackOptions {
        pace: Duration::ZERO,
        ..attack_options()
    };
    let options = GuessOptions {
        attack,
        ..guess_options(registrar.address, Tool::Svcrack, passwords)
    };
    let stats = guess::run(&options, &Stop::new()).unwrap();
    assert_eq!(
        (stats.ended, stats.rejected, stats.unanswered),
        (Ended::Found, 500, 0)
    );
}

#[test]
fn an_attacker_gives_up_without_responses() {
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let attack = AttackOptions {
        give_up_after: Duration::from_millis(200),
        ..attack_options()
    };
    let options = GuessOptions {
        attack,
        target: silent.local_addr().unwrap(),
        account: "1001".to_owned(),
        wordlist: Wordlist::Numbers {
            first: 0,
            digits: 4,
        },
        tool: Tool::Svcrack,
    };
    let stats = guess::run(&options, &Stop::new()).unwrap();
    assert_eq!((stats.ended, stats.answered), (Ended::Silence, 0));
    assert!(
        stats.sent > 1 && stats.unanswered == stats.sent,
        "{stats:?}"
    );
}

#[test]
fn enumeration_succeeds_only_if_unknown_users_get_another_response() {
    let enumerate = |unknown_user| {
        let registrar = Registrar::start(
            RegistrarOptions {
                unknown_user,
                ..with_accounts(3)
            },
            None,
        );
        let options = EnumerateOptions {
            attack: AttackOptions {
                requests: 30,
                ..attack_options()
            },
            target: registrar.address,
            first: 990,
            persistence: Persistence::Stop,
        };
        enumerate::run(&options, &Stop::new()).unwrap()
    };
    let telling = enumerate(UnknownUser::NotFound);
    assert_eq!(
        (telling.ended, telling.sent, telling.answered),
        (Ended::Done, 30, 30)
    );
    assert_eq!(telling.found, ["1001", "1002", "1003"]);
    let silent = enumerate(UnknownUser::AsWrongPassword);
    assert_eq!((silent.ended, silent.sent), (Ended::Hopeless, 1));
}

#[test]
fn a_scan_finds_the_registrar_over_ipv4_and_ipv6() {
    for address in ["127.0.0.1:0", "[::1]:0"] {
        let registrar = Registrar::start_at(address.parse().unwrap(), with_accounts(1), None);
        let source = SocketAddr::new(registrar.address.ip(), 0);
        let options = ScanOptions {
            attack: AttackOptions {
                source,
                ..attack_options()
            },
            targets: vec![registrar.address],
            rounds: 3,
        };
        let stats = scan::run(&options, &Stop::new()).unwrap();
        assert_eq!((stats.sent, stats.answered), (3, 3));
        assert_eq!(stats.found, [registrar.address.to_string()]);
    }
}

#[test]
fn the_tap_records_both_directions_under_documentation_addresses() {
    let scratch = Scratch::new("tap");
    let files = [scratch.path().join("one.pcap"), scratch.path().join("fifo")];
    output_of(Command::new("/usr/bin/mkfifo").arg(&files[1]));
    let fifo = files[1].clone();
    let reader = thread::spawn(move || fs::read(fifo).unwrap());

    let address = free_address();
    let map = AddressMap::default()
        .endpoint(address, RECORDED_REGISTRAR.parse().unwrap())
        .address(address.ip(), "203.0.113.66".parse().unwrap());
    let tap = Tap::open(map, &files).unwrap();
    let registrar = Registrar::start_at(address, with_accounts(1), Some(tap.clone()));
    let stats = guess_at(
        registrar.address,
        Tool::Svcrack,
        vec!["a".to_owned(), "b".to_owned()],
    );
    registrar.end();

    let bytes = fs::read(&files[0]).unwrap();
    assert_eq!(
        bytes,
        reader.join().unwrap(),
        "the file and the FIFO have equal content"
    );
    assert_eq!(tap.dropped(), 0);
    let packets = pcap_packets(&bytes);
    assert_eq!(packets.len() as u64, stats.sent + stats.answered);
    let attacker = Ipv4Addr::new(203, 0, 113, 66).octets();
    for (index, packet) in packets.iter().enumerate() {
        let source = &packet[12..16];
        let port = u16::from_be_bytes([packet[20], packet[21]]);
        let from_attacker = index % 2 == 0;
        assert_eq!(source == attacker, from_attacker, "packet {index}");
        assert_eq!(port == 5060, !from_attacker, "packet {index}");
        let message = sip::parse(&packet[28..]).unwrap();
        assert_eq!(message.method().is_some(), from_attacker, "packet {index}");
    }
}

#[test]
fn probes_arrive_at_the_registrar_and_are_reported_on_request() {
    let registrar = Registrar::start(with_accounts(1), None);
    let options = ProberOptions {
        run: RunId(7),
        source: "127.0.0.1:0".parse().unwrap(),
        targets: vec![registrar.address],
        pace: prober::PACE,
        numbers: 500,
    };
    let sent = prober::run(&options, &Stop::new()).unwrap();
    assert_eq!(sent[0].at.len(), 500);
    let whole = vec![(ProbeNumber(0), ProbeNumber(499))];
    wait_until("all numbers are reported", || {
        registrar.stop.ask_for_report();
        registrar
            .arrived()
            .is_some_and(|arrived| arrived.stretches == whole)
    });
    let arrived = registrar.arrived().unwrap();
    assert_eq!(first_drop_after(&sent[0], &arrived, sent[0].at[0]), None);
    // Probes are not SIP: the registrar neither counts nor answers them.
    assert_eq!(registrar.end().0.received, 0);
}

#[test]
fn the_relay_forwards_both_directions_until_stopped() {
    let scratch = Scratch::new("relay");
    let path = scratch.path().join("console");
    let console = TcpListener::bind("127.0.0.1:0").unwrap();
    let outside = TcpListener::bind("127.0.0.1:0").unwrap();
    let target = console.local_addr().unwrap();
    let entrance = outside.local_addr().unwrap();
    let stop = Stop::new();
    let inner = thread::spawn({
        let path = path.clone();
        let stop = stop.clone();
        move || relay::run_inner(&path, target, &stop).unwrap()
    });
    // The path exists a moment before the socket listens, which the kernel shows by this flag.
    wait_until("the inner side listens", || {
        let sockets = fs::read("/proc/net/unix").unwrap();
        String::from_utf8_lossy(&sockets)
            .lines()
            .any(|line| line.ends_with(path.to_str().unwrap()) && line.contains(" 00010000 "))
    });
    let outer = thread::spawn({
        let path = path.clone();
        let stop = stop.clone();
        move || relay::run_outer(&outside, &path, &stop).unwrap()
    });

    let body = vec![b'x'; 1 << 20];
    let serve = thread::spawn({
        let body = body.clone();
        move || {
            let (mut stream, _) = console.accept().unwrap();
            let mut request = String::new();
            stream.read_to_string(&mut request).unwrap();
            stream.write_all(&body).unwrap();
            request
        }
    });
    let mut browser = TcpStream::connect(entrance).unwrap();
    browser.write_all(b"GET /").unwrap();
    browser.shutdown(std::net::Shutdown::Write).unwrap();
    let mut answer = Vec::new();
    browser.read_to_end(&mut answer).unwrap();
    assert_eq!(
        (serve.join().unwrap().as_str(), answer == body),
        ("GET /", true)
    );

    let mut idle = TcpStream::connect(entrance).unwrap();
    stop.end();
    inner.join().unwrap();
    outer.join().unwrap();
    assert_eq!(
        idle.read(&mut [0]).unwrap_or(0),
        0,
        "an open connection is closed"
    );
    assert!(!path.exists());
}

/// A registrar on loopback, running in its own thread.
pub(crate) struct Registrar {
    pub(crate) address: SocketAddr,
    pub(crate) stop: Stop,
    server: Arc<RegistrarServer>,
    reports: Arc<Mutex<Vec<Report>>>,
    thread: Option<JoinHandle<()>>,
}

impl Registrar {
    fn start(options: RegistrarOptions, tap: Option<Tap>) -> Self {
        Self::start_at("127.0.0.1:0".parse().unwrap(), options, tap)
    }

    /// Binds in the calling thread, so that the registrar is in that thread's namespace.
    pub(crate) fn start_at(
        listen: SocketAddr,
        options: RegistrarOptions,
        tap: Option<Tap>,
    ) -> Self {
        let server = Arc::new(RegistrarServer::bind(&[listen], options, tap).unwrap());
        let stop = Stop::new();
        let reports = Arc::new(Mutex::new(Vec::new()));
        let thread = thread::spawn({
            let server = Arc::clone(&server);
            let stop = stop.clone();
            let reports = Arc::clone(&reports);
            move || {
                server
                    .run(&stop, |line| reports.lock().unwrap().push(line))
                    .unwrap()
            }
        });
        let address = server.addresses().next().unwrap();
        Self {
            address,
            stop,
            server,
            reports,
            thread: Some(thread),
        }
    }

    pub(crate) fn arrived(&self) -> Option<Arrived> {
        let reports = self.reports.lock().unwrap();
        reports.iter().rev().find_map(|line| match line {
            Report::Arrived(arrived) => Some(arrived.clone()),
            Report::Incident(_) | Report::Stats(_) => None,
        })
    }

    pub(crate) fn stats(&self) -> RegistrarStats {
        self.server.stats()
    }

    /// Stops the registrar and waits for its last reports.
    pub(crate) fn close(&mut self) {
        self.stop.end();
        if let Some(thread) = self.thread.take() {
            thread.join().unwrap();
        }
    }

    pub(crate) fn end(mut self) -> (RegistrarStats, Vec<Incident>) {
        self.close();
        let reports = self.reports.lock().unwrap();
        let incidents = reports.iter().filter_map(|line| match line {
            Report::Incident(incident) => Some(incident.clone()),
            Report::Stats(_) | Report::Arrived(_) => None,
        });
        (self.server.stats(), incidents.collect())
    }
}

impl Drop for Registrar {
    fn drop(&mut self) {
        self.stop.end();
    }
}

/// An office of phones, running in its own thread.
pub(crate) struct Office {
    stop: Stop,
    latest: Arc<Mutex<OfficeStats>>,
    thread: JoinHandle<OfficeStats>,
}

impl Office {
    pub(crate) fn open(options: OfficeOptions) -> Self {
        Self::calling(options, None)
    }

    fn calling(options: OfficeOptions, calls: Option<Calls>) -> Self {
        let office = office::Office::open(&options, calls).unwrap();
        let stop = Stop::new();
        let latest = Arc::new(Mutex::new(OfficeStats::default()));
        let thread = thread::spawn({
            let stop = stop.clone();
            let latest = Arc::clone(&latest);
            move || {
                office
                    .run(&stop, |stats| *latest.lock().unwrap() = stats)
                    .unwrap()
            }
        });
        Self {
            stop,
            latest,
            thread,
        }
    }

    pub(crate) fn stats(&self) -> OfficeStats {
        self.stop.ask_for_report();
        *self.latest.lock().unwrap()
    }

    pub(crate) fn close(self) -> OfficeStats {
        self.stop.end();
        self.thread.join().unwrap()
    }
}

pub(crate) fn with_accounts(count: u32) -> RegistrarOptions {
    RegistrarOptions {
        accounts: numbered_accounts(1001, count),
        qualify: Some(Duration::from_millis(100)),
        ..RegistrarOptions::default()
    }
}

pub(crate) fn office_at(registrar: SocketAddr, phones: u32) -> OfficeOptions {
    OfficeOptions {
        address: registrar.ip(),
        first_port: 0,
        phones,
        first_account: 1001,
        domain: "pbx.example.net".to_owned(),
        registrar,
        interval: Duration::from_millis(200),
        keep_alive: Some(Duration::from_millis(150)),
        spread: Duration::from_millis(100),
    }
}

pub(crate) fn attack_options() -> AttackOptions {
    AttackOptions {
        source: "127.0.0.1:0".parse().unwrap(),
        pace: Duration::from_millis(2),
        requests: 10_000,
        give_up_after: Duration::from_secs(10),
    }
}

pub(crate) fn guess_options(
    target: SocketAddr,
    tool: Tool,
    passwords: Vec<String>,
) -> GuessOptions {
    GuessOptions {
        attack: attack_options(),
        target,
        account: "1001".to_owned(),
        wordlist: Wordlist::List(passwords),
        tool,
    }
}

fn guess_at(target: SocketAddr, tool: Tool, passwords: Vec<String>) -> AttackStats {
    guess::run(&guess_options(target, tool, passwords), &Stop::new()).unwrap()
}

pub(crate) fn free_address() -> SocketAddr {
    std::net::UdpSocket::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
}

/// The packets of a capture in this machine's byte order. Checks the capture's header.
fn pcap_packets(bytes: &[u8]) -> Vec<&[u8]> {
    let word = |at: usize| u32::from_ne_bytes(bytes[at..at + 4].try_into().unwrap());
    assert_eq!((word(0), word(20)), (0xa1b2_c3d4, 101));
    let mut packets = Vec::new();
    let mut at = 24;
    while at < bytes.len() {
        let length = word(at + 8) as usize;
        packets.push(&bytes[at + 16..at + 16 + length]);
        at += 16 + length;
    }
    packets
}
