//! The demo's traffic: a registrar beside each host, an office of honest phones, and attackers of
//! three kinds.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use traffic::attackers::enumerate::{self, EnumerateOptions, Persistence};
use traffic::attackers::guess::{self, GuessOptions, Manner, Words};
use traffic::attackers::scan::{self, ScanOptions};
use traffic::attackers::{AttackError, AttackFigures, AttackOptions};
use traffic::namespaces::Place;
use traffic::phones::office::{self, OfficeFigures, OfficeOptions};
use traffic::registrar::server::Server;
use traffic::registrar::{RegistrarOptions, UnknownUser, WrongPassword, numbered_accounts};
use traffic::stop::Stop;

use super::stage::{Stage, report};

/// Hosts with a registrar.
const HOSTS: u8 = 3;
/// Honest phones behind one address.
pub(super) const PHONES: u32 = 20;
/// The first honest account.
pub(super) const FIRST_ACCOUNT: u32 = 100;
/// The last byte of the honest office's address.
const OFFICE: u8 = 50;
/// Last bytes of the attackers' addresses: a guesser that looks like svcrack, one with an ordinary
/// user agent, an enumerator, a scanner.
const ATTACKERS: [u8; 4] = [66, 67, 68, 69];
/// Pause between the starts of the attackers, so that a viewer can follow.
const BETWEEN: Duration = Duration::from_secs(4);
/// A blocked attacker returns after this time.
const RETURN_AFTER: Duration = Duration::from_secs(15);

/// The running traffic.
pub(super) struct Traffic {
    threads: Vec<JoinHandle<()>>,
    /// The phones whose last registration succeeded, as of the office's last report.
    registered: Arc<AtomicU32>,
    /// The office has its own, since any reader takes a request for a report.
    office: Stop,
}

impl Traffic {
    /// Starts everything. Phones and attackers call the virtual server, if there is one.
    pub(super) fn start(stage: &Stage, server: Option<SocketAddr>, stop: &Stop) -> anyhow::Result<Self> {
        let mut threads = Vec::new();
        for (host, place) in (1..=HOSTS).zip(Place::HOSTS) {
            threads.push(start_registrar(stage, host, place, stop)?);
        }
        let (registered, office) = (Arc::default(), Stop::new());
        threads.push(start_office(stage, server, Arc::clone(&registered), &office)?);
        let others: Vec<u8> = ATTACKERS.iter().copied().filter(|number| *number != 66).collect();
        stage.add_attackers(&others)?;
        for (order, number) in (1..).zip(ATTACKERS) {
            threads.push(start_attacker(stage, server, (order, number), stop)?);
        }
        Ok(Self { threads, registered, office })
    }

    /// How many phones are registered; asks the office for a newer figure.
    pub(super) fn registered(&self) -> u32 {
        self.office.ask_for_report();
        self.registered.load(Ordering::Relaxed)
    }

    /// Waits for all threads to end after the stop signal.
    pub(super) fn end(self) {
        self.office.end();
        for thread in self.threads {
            let _ = thread.join(); // A panic has been reported by the panic hook.
        }
    }
}

fn start_registrar(stage: &Stage, host: u8, place: Place, stop: &Stop) -> anyhow::Result<JoinHandle<()>> {
    let (listen, tap, stop) = (stage.registrar(host), stage.tap(host)?, stop.clone());
    let options = RegistrarOptions {
        accounts: numbered_accounts(FIRST_ACCOUNT, PHONES),
        wrong_password: WrongPassword::Challenge,
        unknown_user: UnknownUser::AsWrongPassword,
        ..RegistrarOptions::default()
    };
    stage.spawn(place, move || match Server::bind(&[listen], options, tap) {
        Ok(server) => report(server.run(&stop, |_| {})),
        Err(error) => report::<(), _>(Err(error)),
    })
}

fn start_office(
    stage: &Stage,
    server: Option<SocketAddr>,
    registered: Arc<AtomicU32>,
    stop: &Stop,
) -> anyhow::Result<JoinHandle<()>> {
    let options = OfficeOptions {
        address: stage.source(OFFICE),
        first_port: 0,
        phones: PHONES,
        first_account: FIRST_ACCOUNT,
        domain: "pbx.example.net".to_owned(),
        registrar: server.unwrap_or(stage.registrar(1)),
        // After a takeover a phone comes back with its next registration.
        interval: Duration::from_secs(if server.is_some() { 5 } else { 30 }),
        keep_alive: Some(Duration::from_secs(10)),
        spread: Duration::from_secs(2),
    };
    let stop = stop.clone();
    let note = move |figures: OfficeFigures| registered.store(figures.registered, Ordering::Relaxed);
    stage.spawn(Place::Office, move || report(office::run(&options, &stop, note)))
}

fn start_attacker(
    stage: &Stage,
    server: Option<SocketAddr>,
    (order, number): (u32, u8),
    stop: &Stop,
) -> anyhow::Result<JoinHandle<()>> {
    let targets: Vec<SocketAddr> =
        server.into_iter().chain((1..=HOSTS).map(|host| stage.registrar(host))).collect();
    let source = stage.source(number);
    let stop = stop.clone();
    stage.spawn(Place::Attacker, move || {
        let mut pause = BETWEEN * order;
        while !stop.wait(pause) {
            for target in &targets {
                report(attack(number, source, (*target, &targets), &stop));
            }
            pause = RETURN_AFTER;
        }
    })
}

fn attack(
    number: u8,
    source: IpAddr,
    (target, targets): (SocketAddr, &[SocketAddr]),
    stop: &Stop,
) -> Result<AttackFigures, AttackError> {
    let attack = AttackOptions {
        source: SocketAddr::new(source, 0),
        pace: Duration::from_millis(10),
        requests: 200,
        give_up: Duration::from_secs(2),
    };
    let words = Words::Numbers { first: 1_000, digits: 4 };
    match number {
        66 | 67 => {
            let manner = if number == 66 { Manner::Svcrack } else { Manner::Fpbx };
            guess::run(&GuessOptions { attack, target, account: "100".to_owned(), words, manner }, stop)
        }
        68 => {
            let persistence = Persistence::Force;
            enumerate::run(&EnumerateOptions { attack, target, first: 100, persistence }, stop)
        }
        _ => scan::run(&ScanOptions { attack, targets: targets.to_vec(), rounds: 3 }, stop),
    }
}
