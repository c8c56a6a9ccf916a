//! The connection to `scripts/guard.sh`, which stops an old machine's services for the switch. It
//! starts them again by itself when this connection ends before the machine has left the network.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it keeps a connection alive"
)]

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::IpAddr;
use std::process::{Child, ChildStdin, ChildStdout};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use api_types::compute::Server;
use log_format::event::Mac;
use ring::digest::{SHA256, digest};

use super::facts::Facts;
use super::old_machine::OldMachine;
use super::{placement, script};

/// The guard's status and the condition variable that announces its changes.
type SharedStatus = (Mutex<GuardStatus>, Condvar);

/// A machine that has left the network rejoins it if it has not seen its server within this time.
pub(super) const SERVER_START_TIMEOUT: Duration = Duration::from_secs(45);
/// Replaces [`SERVER_START_TIMEOUT`] for a machine whose ARP requests get no answer. Every trial of
/// a server has ended by then.
pub(super) const TIMEOUT_WITHOUT_ARP: Duration = Duration::from_secs(300);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// How long the guard may be silent. The guard itself gives up after about as long without a
/// heartbeat.
const MAX_SILENCE: Duration = Duration::from_secs(20);
/// A guard that was told to leave the network has done so once it is silent for this long.
const SILENCE_AFTER_LEAVING: Duration = Duration::from_millis(600);
/// How long the guard may take to carry out a command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_STATE_BYTES: u64 = 64;

/// A running guard. Dropping this ends the connection.
pub(super) struct Guard {
    ssh: Child,
    commands: Sender<&'static str>,
    status: Arc<(Mutex<GuardStatus>, Condvar)>,
    /// Whether the machine has an address of the server, and so must leave the network.
    pub(super) shares_address: bool,
}

/// The state that the guard has last reported.
struct GuardStatus {
    state: String,
    at: Instant,
}

/// The secrets that a server shares with the guard on its old machine. A later command can derive
/// them again.
pub(super) struct Secrets {
    /// An address of the reserved range 240.0.0.0/8, which no machine has.
    signal_address: IpAddr,
    spare_mac: Mac,
}

impl Secrets {
    pub(super) fn of(server: &Server) -> Self {
        let hash = digest(&SHA256, server.id.as_bytes());
        let [a, b, c, d, e] = hash.as_ref().first_chunk().copied().unwrap_or_default();
        Self {
            signal_address: IpAddr::from([240, a, b, c | 1]),
            spare_mac: Mac([2, a, b, c, d, e]),
        }
    }

    /// The script with which a server at this address tells the guard to switch off.
    pub(super) fn switch_off_script(&self, address: IpAddr) -> String {
        let variables = [
            ("address", address.to_string()),
            ("bell", self.signal_address.to_string()),
        ];
        script::with_variables(&variables, &[script::NEIGHBOURS, script::BELL])
    }
}

/// The first IPv4 address of a server that its old machine has too.
pub(super) fn shared_address(facts: &Facts, server: &Server) -> Option<IpAddr> {
    placement::addresses_of(server)
        .into_iter()
        .find(|address| address.is_ipv4() && facts.nic_with(*address).is_some())
}

fn guard_script(facts: &Facts, server: &Server, waves: &[Vec<String>]) -> String {
    let address = shared_address(facts, server);
    let nic = address
        .and_then(|address| facts.nic_with(address))
        .unwrap_or_default();
    let mut other_nics = Vec::from_iter(
        placement::addresses_of(server)
            .into_iter()
            .filter_map(|server_address| facts.nic_with(server_address)),
    );
    other_nics.retain(|other| *other != nic);
    other_nics.dedup();
    let gateway = facts
        .default_route
        .as_ref()
        .filter(|(name, _)| name == nic)
        .and_then(|(_, gateway)| *gateway);
    let text = |address: Option<IpAddr>| {
        address
            .map(|address| address.to_string())
            .unwrap_or_default()
    };
    let secrets = Secrets::of(server);
    let variables = [
        (
            "waves",
            Vec::from_iter(waves.iter().map(|wave| wave.join(" "))).join("\n"),
        ),
        ("card", nic.to_owned()),
        ("address", text(address)),
        ("other_cards", other_nics.join(" ")),
        ("gateway", text(gateway)),
        ("spare_mac", secrets.spare_mac.to_string()),
        ("bell", secrets.signal_address.to_string()),
        ("start_seconds", SERVER_START_TIMEOUT.as_secs().to_string()),
        ("blind_seconds", TIMEOUT_WITHOUT_ARP.as_secs().to_string()),
    ];
    script::with_variables(&variables, &[script::NEIGHBOURS, script::GUARD])
}

impl Guard {
    /// Starts the guard, which stops the systemd units in `waves`, one group after another.
    pub(super) fn start(
        old: &OldMachine,
        facts: &Facts,
        server: &Server,
        waves: &[Vec<String>],
    ) -> io::Result<Self> {
        let variables = [("guard", guard_script(facts, server, waves))];
        let mut ssh = old.spawn(&script::with_variables(&variables, &[script::RELAY]))?;
        let (input, output) = ssh
            .stdin
            .take()
            .zip(ssh.stdout.take())
            .ok_or(io::ErrorKind::NotConnected)?;
        let initial_status = GuardStatus {
            state: "stopping".to_owned(),
            at: Instant::now(),
        };
        let status = Arc::new((Mutex::new(initial_status), Condvar::new()));
        let (commands, queue) = mpsc::channel();
        let shared = Arc::clone(&status);
        thread::spawn(move || {
            drop(relay(input, output, &queue, &shared));
            publish_state(&shared, "lost");
        });
        Ok(Self {
            ssh,
            commands,
            status,
            shares_address: shared_address(facts, server).is_some(),
        })
    }

    /// Waits until the guard has left a state, or is silent, and returns the last state that it
    /// reported.
    fn await_state_change(
        &self,
        state: &str,
        max_silence: Duration,
        should_give_up: &dyn Fn() -> bool,
    ) -> String {
        let (status, changed) = &*self.status;
        let mut status = status.lock().unwrap_or_else(PoisonError::into_inner);
        while status.state == state && status.at.elapsed() < max_silence && !should_give_up() {
            status = changed
                .wait_timeout(status, HEARTBEAT_INTERVAL)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
        status.state.clone()
    }

    /// Sends the guard a command, and returns the state that follows `state`.
    fn send_command(&self, order: &'static str, state: &str, max_silence: Duration) -> String {
        let began = Instant::now();
        _ = self.commands.send(order);
        self.await_state_change(state, max_silence, &|| began.elapsed() > COMMAND_TIMEOUT)
    }

    pub(super) fn await_stop(&self, should_give_up: &dyn Fn() -> bool) -> Result<(), String> {
        match self
            .await_state_change("stopping", MAX_SILENCE, should_give_up)
            .as_str()
        {
            "stopped" => Ok(()),
            "stuck" => Err("one of its services has not stopped".to_owned()),
            _ => Err("the connection to it was lost while its services stopped".to_owned()),
        }
    }

    /// Tells the machine to leave the network. From then on, losing this connection does not bring
    /// it back. Returns whether it can still be reached, for example through a second interface.
    pub(super) fn hand_over(&self) -> Result<bool, String> {
        let mut state = self.send_command("leave", "stopped", MAX_SILENCE);
        if state == "leaving" {
            let max_silence = if self.shares_address {
                SILENCE_AFTER_LEAVING
            } else {
                MAX_SILENCE
            };
            state = self.send_command("understood", "leaving", max_silence);
        }
        match state.as_str() {
            "away" => Ok(true),
            "leaving" if self.shares_address => Ok(false),
            _ => Err("it has not confirmed that it stays away".to_owned()),
        }
    }

    /// Powers the machine off instead of a hand-over.
    pub(super) fn switch_off(&self) -> Result<(), String> {
        let is_off = self.send_command("off", "stopped", MAX_SILENCE) == "off";
        is_off
            .then_some(())
            .ok_or_else(|| "it has not confirmed that it switches off".to_owned())
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.ssh.kill());
        drop(self.ssh.wait());
    }
}

/// Sends each command, and heartbeats in between, until the connection or the guard's owner is
/// gone.
fn relay(
    mut input: ChildStdin,
    output: ChildStdout,
    commands: &Receiver<&'static str>,
    status: &SharedStatus,
) -> io::Result<()> {
    let mut output = BufReader::new(output);
    loop {
        let order = match commands.recv_timeout(HEARTBEAT_INTERVAL) {
            Ok(order) => order,
            Err(RecvTimeoutError::Timeout) => "beat",
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        };
        input.write_all(format!("{order}\n").as_bytes())?;
        let mut state = String::new();
        if output
            .by_ref()
            .take(MAX_STATE_BYTES)
            .read_line(&mut state)?
            == 0
        {
            return Ok(());
        }
        publish_state(status, state.trim());
    }
}

fn publish_state(shared: &SharedStatus, state: &str) {
    let (status, changed) = shared;
    *status.lock().unwrap_or_else(PoisonError::into_inner) = GuardStatus {
        state: state.to_owned(),
        at: Instant::now(),
    };
    changed.notify_all();
}
