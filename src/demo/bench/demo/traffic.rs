//! The demo's traffic: a registrar beside each host, offices of honest phones, and attackers of
//! three kinds.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use traffic::attackers::enumerate::{self, EnumerateOptions, Persistence};
use traffic::attackers::guess::{self, GuessOptions, Tool, Wordlist};
use traffic::attackers::scan::{self, ScanOptions};
use traffic::attackers::{AttackError, AttackOptions, AttackStats};
use traffic::namespaces::DemoNamespace;
use traffic::phones::Calls;
use traffic::phones::office::{Office, OfficeOptions, OfficeStats};
use traffic::registrar::server::RegistrarServer;
use traffic::registrar::{RegistrarOptions, UnknownUser, WrongPassword, numbered_accounts};
use traffic::stop::Stop;

use super::customers::{BANK, DemoCustomer};
use super::topology::{Topology, print_failure};

/// Hosts with a registrar.
const HOSTS: u8 = 3;
/// The first honest account.
pub(super) const FIRST_ACCOUNT: u32 = 100;
/// How long a call lasts, and the pause before the next.
const CALL_DURATION: Duration = Duration::from_secs(10);
const PAUSE_BETWEEN_CALLS: Duration = Duration::from_secs(1);
/// Last bytes of the attackers' addresses: a guesser that looks like svcrack, one with an ordinary
/// user agent, an enumerator, a scanner.
const ATTACKERS: [u8; 4] = [66, 67, 68, 69];
/// Pause between the starts of the attackers, so that a viewer can follow.
const ATTACKER_START_GAP: Duration = Duration::from_secs(4);
/// A blocked attacker returns after this time.
const RETURN_AFTER: Duration = Duration::from_secs(15);

/// The running traffic.
pub(super) struct Traffic {
    threads: Vec<JoinHandle<()>>,
    /// The offices, by customer name. Each is opened by its own thread, which runs in the office's
    /// namespace.
    offices: BTreeMap<&'static str, Arc<OnceLock<Office>>>,
}

impl Traffic {
    /// Starts everything. Without customers, one office registers beside the first host.
    pub(super) fn start(
        topology: &Topology,
        customers: &[DemoCustomer],
        stop: &Stop,
    ) -> anyhow::Result<Self> {
        let mut threads = Vec::new();
        for (host, namespace) in (1..=HOSTS).zip(DemoNamespace::HOSTS) {
            threads.push(start_registrar(topology, host, namespace, stop)?);
        }
        let mut offices = BTreeMap::new();
        for customer in customers {
            let calls = Calls {
                talk: CALL_DURATION,
                pause: PAUSE_BETWEEN_CALLS,
                loss_percent: customer.loss_percent,
            };
            let office = Arc::clone(offices.entry(customer.name).or_default());
            threads.push(start_office(topology, customer, Some(calls), office, stop)?);
        }
        if customers.is_empty() {
            threads.push(start_office(topology, &BANK, None, Arc::default(), stop)?);
        }
        topology.add_sources(DemoNamespace::Attacker, &ATTACKERS)?;
        let server = customers.first().map(DemoCustomer::sip_address);
        for (order, number) in (1..).zip(ATTACKERS) {
            threads.push(start_attacker(topology, server, order, number, stop)?);
        }
        Ok(Self { threads, offices })
    }

    /// What a customer's phones have done so far.
    pub(super) fn stats(&self, customer: &DemoCustomer) -> OfficeStats {
        self.offices
            .get(customer.name)
            .and_then(|office| office.get())
            .map(Office::stats)
            .unwrap_or_default()
    }

    /// Waits for all threads to end after the stop signal.
    pub(super) fn join_threads(self) {
        for thread in self.threads {
            let _ = thread.join(); // A panic has been reported by the panic hook.
        }
    }
}

fn start_registrar(
    topology: &Topology,
    host: u8,
    namespace: DemoNamespace,
    stop: &Stop,
) -> anyhow::Result<JoinHandle<()>> {
    let listen = topology.registrar_address(host);
    let tap = topology.open_tap(host)?;
    let stop = stop.clone();
    let options = RegistrarOptions {
        accounts: numbered_accounts(FIRST_ACCOUNT, BANK.phones),
        wrong_password: WrongPassword::Challenge,
        unknown_user: UnknownUser::AsWrongPassword,
        ..RegistrarOptions::default()
    };
    topology.spawn(namespace, move || {
        match RegistrarServer::bind(&[listen], options, tap) {
            Ok(server) => print_failure(server.run(&stop, |_| {})),
            Err(error) => print_failure::<(), _>(Err(error)),
        }
    })
}

fn start_office(
    topology: &Topology,
    customer: &DemoCustomer,
    calls: Option<Calls>,
    office: Arc<OnceLock<Office>>,
    stop: &Stop,
) -> anyhow::Result<JoinHandle<()>> {
    topology.add_sources(DemoNamespace::Office, &[customer.office])?;
    let server = calls.map(|_| customer.sip_address());
    let options = OfficeOptions {
        address: topology.source_address(customer.office),
        first_port: 0,
        phones: customer.phones,
        first_account: FIRST_ACCOUNT,
        domain: "pbx.example.net".to_owned(),
        registrar: server.unwrap_or(topology.registrar_address(1)),
        // After a takeover a phone comes back with its next registration.
        interval: Duration::from_secs(if server.is_some() { 5 } else { 30 }),
        keep_alive: Some(Duration::from_secs(10)),
        spread: Duration::from_secs(2),
    };
    let stop = stop.clone();
    topology.spawn(DemoNamespace::Office, move || {
        print_failure(
            Office::open(&options, calls)
                .and_then(|opened| office.get_or_init(|| opened).run(&stop, drop)),
        );
    })
}

fn start_attacker(
    topology: &Topology,
    server: Option<SocketAddr>,
    order: u32,
    last_byte: u8,
    stop: &Stop,
) -> anyhow::Result<JoinHandle<()>> {
    let targets: Vec<SocketAddr> = server
        .into_iter()
        .chain((1..=HOSTS).map(|host| topology.registrar_address(host)))
        .collect();
    let source = topology.source_address(last_byte);
    let stop = stop.clone();
    topology.spawn(DemoNamespace::Attacker, move || {
        let mut pause = ATTACKER_START_GAP * order;
        while !stop.wait(pause) {
            for target in &targets {
                print_failure(run_attack(last_byte, source, *target, &targets, &stop));
            }
            pause = RETURN_AFTER;
        }
    })
}

fn run_attack(
    last_byte: u8,
    source: IpAddr,
    target: SocketAddr,
    targets: &[SocketAddr],
    stop: &Stop,
) -> Result<AttackStats, AttackError> {
    let attack = AttackOptions {
        source: SocketAddr::new(source, 0),
        pace: Duration::from_millis(10),
        requests: 200,
        give_up_after: Duration::from_secs(2),
    };
    let wordlist = Wordlist::Numbers {
        first: 1_000,
        digits: 4,
    };
    match last_byte {
        66 | 67 => {
            let tool = if last_byte == 66 {
                Tool::Svcrack
            } else {
                Tool::Fpbx
            };
            guess::run(
                &GuessOptions {
                    attack,
                    target,
                    account: "100".to_owned(),
                    wordlist,
                    tool,
                },
                stop,
            )
        }
        68 => {
            let persistence = Persistence::Force;
            enumerate::run(
                &EnumerateOptions {
                    attack,
                    target,
                    first: 100,
                    persistence,
                },
                stop,
            )
        }
        _ => scan::run(
            &ScanOptions {
                attack,
                targets: targets.to_vec(),
                rounds: 3,
            },
            stop,
        ),
    }
}
