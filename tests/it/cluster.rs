//! Real `palisade serve` processes on loopback: a cluster whose hosts a test can kill, stop and
//! start.
//!
//! The hosts only watch and capture nothing: these tests are about replication and storage. The
//! program is the one that `cargo build` left beside this test (see [`binary`]).

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

mod api_client;
mod authority;
mod disk_size;
mod guards;
mod lost_data;
pub(crate) mod mail;
pub(crate) mod membership;
mod operation;
pub(crate) mod people;
mod remote;
mod resolver;
mod secrets;
mod service;
mod sessions;
mod setup;
mod support_notes;
mod tokens;
mod twins;
mod users;

use std::fs::{self, OpenOptions};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{self as unix, UnixDatagram};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::Mutex;

use config::Config;
use config::provision::{self, FirewallSwitch, NewCluster, NewHost};
use log_format::ids::ClusterId;
use serde_json::Value;

pub(crate) use self::api_client::{ApiClient, Request};
use crate::support::{Scratch, print_last_lines, wait_until};
use crate::wire_cluster::binary;

/// The host processes and their data. Dropping this kills the processes and deletes the data.
pub(crate) struct Cluster {
    hosts: Vec<Host>,
    _folder: Scratch,
}

struct Host {
    configuration: PathBuf,
    config: Config,
    log: PathBuf,
    process: Option<Child>,
}

/// The last entry that a host has applied, and the hash of its state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) applied: u64,
    pub(crate) hash: String,
}

impl Cluster {
    /// Creates and starts hosts, and waits until they are connected and have a leader.
    pub(crate) fn start(hosts: usize) -> Self {
        let mut cluster = Self::make(hosts);
        for host in 0..cluster.len() {
            cluster.restart(host);
        }
        cluster.wait_until_all_active();
        cluster
    }

    /// Creates hosts without starting them.
    pub(crate) fn make(hosts: usize) -> Self {
        let folder = Scratch::new("cluster");
        let new = NewCluster {
            id: ClusterId::new([5; 16]),
            hosts: (1..=hosts).map(new_host).collect(),
        };
        let provisioned = provision::provision(&new, &folder.path().join("hosts")).unwrap();
        let hosts = provisioned.into_iter().map(|provisioned| Host {
            config: config::load(&provisioned.configuration).unwrap(),
            log: folder.path().join(format!("host{}.log", provisioned.host)),
            configuration: provisioned.configuration,
            process: None,
        });
        Self {
            hosts: hosts.collect(),
            _folder: folder,
        }
    }

    /// Creates one host whose log contains attacks of the last three months, without starting it.
    pub(crate) fn seeded(attacks: u64) -> Self {
        let folder = Scratch::new("seeded");
        let mut seed = Command::new(binary());
        seed.args([
            "bench",
            "query",
            "--seed-only",
            "--rows",
            &attacks.to_string(),
            "--data",
        ]);
        let output = seed.arg(folder.path().join("hosts")).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let configuration = PathBuf::from(printed.trim().rsplit(' ').next().unwrap());
        let config = config::load(&configuration).unwrap();
        let log = folder.path().join("host1.log");
        let mut cluster = Self {
            hosts: vec![Host {
                configuration,
                config,
                log,
                process: None,
            }],
            _folder: folder,
        };
        // The seeded configuration uses the default ports, which a real host may occupy.
        let peers = "127.0.0.1:7090";
        let console = "127.0.0.1:7091";
        cluster.configure(0, |text| {
            text.replace(peers, &free_address().to_string())
                .replace(console, &free_address().to_string())
        });
        cluster
    }

    /// The number of hosts. Tests number them from 0.
    pub(crate) fn len(&self) -> usize {
        self.hosts.len()
    }

    /// Waits until all hosts name the same leader and see each other as active.
    pub(crate) fn wait_until_all_active(&self) {
        wait_until(
            "every host knows the leader and all hosts are active",
            || {
                let leaders: Vec<_> = (0..self.len())
                    .map(|host| self.leader_if_all_active(host))
                    .collect();
                leaders
                    .iter()
                    .all(|leader| leader.is_some() && *leader == leaders[0])
            },
        );
    }

    /// Waits until a new host has replaced its first key and certificate, as it does soon after its
    /// start. Until then, a test that changes or copies those files races with the host.
    pub(crate) fn wait_for_own_key(&self, host: usize) {
        wait_until("the host has renewed its certificate", || {
            self.log(host).contains("certificate renewed")
        });
    }

    fn leader_if_all_active(&self, host: usize) -> Option<String> {
        let status = self.status(host)?;
        let hosts = status["hosts"].as_array()?;
        let active = hosts
            .iter()
            .filter(|host| host["status"] == "active")
            .count();
        (active == self.len()).then(|| status["leader"].as_str().map(str::to_owned))?
    }

    /// The leader according to this host.
    pub(crate) fn leader(&self, host: usize) -> Option<usize> {
        let leader: usize = self.status(host)?["leader"].as_str()?.parse().ok()?;
        leader.checked_sub(1)
    }

    /// Waits for a leader that a majority confirms, and until this host has applied what is
    /// committed. In contrast, [`Self::leader`] returns none during an election, and may name a
    /// dead leader.
    pub(crate) fn wait_for_leader(&self, host: usize) -> usize {
        let mut leader = None;
        wait_until("a majority confirms a leader", || {
            let read = self
                .api(host)
                .call("GET", "/blocks?per=1&consistency=linearizable");
            leader = read
                .ok()
                .filter(|read| read.status == 200)
                .and_then(|_| self.leader(host));
            leader.is_some()
        });
        leader.unwrap()
    }

    /// The cluster's status according to this host; `None` if it does not respond.
    pub(crate) fn status(&self, host: usize) -> Option<Value> {
        self.api(host).get("/cluster?state_hash=true")
    }

    /// The last applied entry and the state hash of a host.
    pub(crate) fn state(&self, host: usize) -> Option<State> {
        let status = self.status(host)?;
        let hash = status["state_hash"]["hash"].as_str()?.to_owned();
        Some(State {
            applied: status["state_hash"]["index"].as_u64()?,
            hash,
        })
    }

    /// Waits until all hosts have applied the same entries, and returns their common state.
    pub(crate) fn wait_for_one_state(&self) -> State {
        self.wait_for_one_state_of(&Vec::from_iter(0..self.len()))
    }

    /// Like [`Self::wait_for_one_state`], for some of the hosts.
    pub(crate) fn wait_for_one_state_of(&self, hosts: &[usize]) -> State {
        let mut states = Vec::new();
        wait_until("the hosts have applied the same entry", || {
            states = hosts.iter().map(|host| self.state(*host)).collect();
            states
                .iter()
                .all(|state| state.is_some() && applied(state) == applied(&states[0]))
        });
        let states: Vec<State> = states.into_iter().flatten().collect();
        assert!(
            states.iter().all(|state| *state == states[0]),
            "equal logs, different states: {states:?}"
        );
        states[0].clone()
    }

    /// A client of a host's API.
    pub(crate) fn api(&self, host: usize) -> ApiClient {
        let Config { console, data, .. } = &self.hosts[host].config;
        ApiClient::new(console.listen, data)
    }

    /// The peak memory of a host's process, in bytes.
    pub(crate) fn peak_memory(&self, host: usize) -> u64 {
        let process = self.hosts[host].process.as_ref().unwrap().id();
        let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
        let peak = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))
            .unwrap();
        peak.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1_024
    }

    /// Processor time of a host's thread, and its age, both in kernel ticks.
    pub(crate) fn thread_cpu_and_age_ticks(&self, host: usize, thread: &str) -> (u64, u64) {
        let process = self.hosts[host].process.as_ref().unwrap().id();
        let tasks = fs::read_dir(format!("/proc/{process}/task")).unwrap();
        let stats = tasks
            .map(|task| fs::read_to_string(task.unwrap().path().join("stat")).unwrap_or_default());
        let stat = stats
            .into_iter()
            .find(|stat| stat.contains(&format!("({thread})")))
            .unwrap();
        // Fields after the name, from the state on: user and system time, and the start in ticks
        // since boot (proc(5)).
        let fields: Vec<&str> = stat
            .rsplit(')')
            .next()
            .unwrap()
            .split_whitespace()
            .collect();
        let field = |number: usize| fields[number].parse::<u64>().unwrap();
        let uptime = fs::read_to_string("/proc/uptime").unwrap();
        let uptime: f64 = uptime.split(' ').next().unwrap().parse().unwrap();
        (field(11) + field(12), (uptime * 100.0) as u64 - field(19))
    }

    /// A host's data directory.
    pub(crate) fn data(&self, host: usize) -> &Path {
        &self.hosts[host].config.data
    }

    /// The host's log output since the cluster was created.
    pub(crate) fn log(&self, host: usize) -> String {
        fs::read_to_string(&self.hosts[host].log).unwrap_or_default()
    }

    /// Changes the configuration file of a stopped host.
    pub(crate) fn configure(&mut self, host: usize, change: impl FnOnce(String) -> String) {
        let Host {
            configuration,
            config,
            ..
        } = &mut self.hosts[host];
        let text = fs::read_to_string(&*configuration).unwrap();
        fs::write(&*configuration, change(text)).unwrap();
        *config = config::load(configuration).unwrap();
    }

    /// Starts a stopped host without waiting for it.
    pub(crate) fn restart(&mut self, host: usize) {
        let serve = self.serve(host);
        self.restart_as(host, serve);
    }

    /// Starts a stopped host by a command that ends up as the host's own process.
    pub(crate) fn restart_as(&mut self, host: usize, mut serve: Command) {
        let Host { log, process, .. } = &mut self.hosts[host];
        assert!(process.is_none(), "host {host} runs already");
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(log)
            .unwrap();
        *process = Some(serve.stdout(Stdio::null()).stderr(log).spawn().unwrap());
    }

    /// The command that runs a host.
    pub(crate) fn serve(&self, host: usize) -> Command {
        let mut serve = Command::new(binary());
        serve
            .args(["serve", "--config"])
            .arg(&self.hosts[host].configuration)
            .stdin(Stdio::null());
        serve
    }

    /// The exit status of a host's process; `None` while it runs.
    pub(crate) fn exit_status(&mut self, host: usize) -> Option<ExitStatus> {
        let process = self.hosts[host].process.as_mut()?;
        let status = process.try_wait().unwrap();
        if status.is_some() {
            self.hosts[host].process = None;
        }
        status
    }

    /// Kills a host with SIGKILL, as a power cut would.
    pub(crate) fn kill9(&mut self, host: usize) {
        let mut process = self.hosts[host].process.take().unwrap();
        assert_eq!(
            process.try_wait().unwrap(),
            None,
            "host {host} has exited by itself"
        );
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Sends SIGTERM to a host and waits until it exits.
    pub(crate) fn sigterm(&mut self, host: usize) -> ExitStatus {
        let mut process = self.hosts[host].process.take().unwrap();
        let kill_status = Command::new("/usr/bin/kill")
            .arg(process.id().to_string())
            .status()
            .unwrap();
        assert!(kill_status.success());
        let mut status = None;
        wait_until("the host exits after SIGTERM", || {
            status = process.try_wait().unwrap();
            status.is_some()
        });
        status.unwrap()
    }

    /// Runs `palisade log` on this host's data directory.
    pub(crate) fn log_command(&self, host: usize, arguments: &[&str]) -> Output {
        Command::new(binary())
            .arg("log")
            .args(arguments)
            .arg("--data")
            .arg(self.data(host))
            .output()
            .unwrap()
    }

    /// A command's standard output and standard error, whether it succeeds or not.
    pub(crate) fn output_text(&self, host: usize, arguments: &[&str]) -> String {
        let Output { stdout, stderr, .. } = self.palisade(host, arguments);
        String::from_utf8([stdout, stderr].concat()).unwrap()
    }

    /// The events in a host's log, as text.
    pub(crate) fn dump(&self, host: usize) -> String {
        String::from_utf8(self.log_command(host, &["dump"]).stdout).unwrap()
    }

    /// Runs a `palisade` command with this host's configuration.
    pub(crate) fn palisade(&self, host: usize, arguments: &[&str]) -> Output {
        let configuration = &self.hosts[host].configuration;
        Command::new(binary())
            .args(arguments)
            .arg("--config")
            .arg(configuration)
            .output()
            .unwrap()
    }

    /// What one host reports about another; `null` if it does not know the other.
    pub(crate) fn status_of(&self, observer: usize, host: usize) -> Value {
        let hosts = self
            .status(observer)
            .map_or(Value::Null, |status| status["hosts"].clone());
        let id = (host + 1).to_string();
        let rows = hosts.as_array();
        rows.and_then(|rows| rows.iter().find(|row| row["id"] == *id))
            .cloned()
            .unwrap_or_default()
    }

    /// Blocks 203.0.113.`number` for an hour through a host; returns the response's status.
    pub(crate) fn block(&self, host: usize, number: u8) -> u16 {
        let body = block_body(number);
        let request = Request {
            method: "POST",
            path: "/blocks",
            key: "",
            body: &body,
        };
        self.api(host).send(&request).unwrap().status
    }

    /// How many chapters a host has sealed.
    pub(crate) fn sealed_chapters(&self, host: usize) -> usize {
        self.log(host).matches("chapter sealed").count()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for host in &mut self.hosts {
            if let Some(process) = &mut host.process {
                let _ = process.kill();
                let _ = process.wait();
            }
        }
        if std::thread::panicking() {
            for host in &self.hosts {
                print_last_lines(&host.log);
            }
        }
    }
}

fn applied(state: &Option<State>) -> Option<u64> {
    state.as_ref().map(|state| state.applied)
}

/// The body of a request that blocks 203.0.113.`number` for an hour.
pub(crate) fn block_body(number: u8) -> Value {
    serde_json::json!({ "address": Ipv4Addr::new(203, 0, 113, number), "seconds": 3_600 })
}

fn new_host(number: usize) -> NewHost {
    NewHost {
        name: format!("host{number}"),
        address: free_address(),
        console: free_address(),
        plain_console: true,
        devices: Vec::new(),
        playback: None,
        firewall: FirewallSwitch::Off,
    }
}

/// A free loopback address that no other test gets, in this process or in another one.
pub(crate) fn free_address() -> SocketAddr {
    static UNUSED: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut unused = UNUSED.lock().unwrap();
    loop {
        let mut addresses = unused
            .by_ref()
            .map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        match addresses.find(|address| TcpListener::bind(address).is_ok()) {
            Some(address) => return address,
            None => *unused = reserve_ports(),
        }
    }
}

/// Reserves ports until this process ends, since a killed host must find its ports free again. The
/// lock is an abstract socket: like a port, it belongs to the network namespace and to no user.
fn reserve_ports() -> Range<u16> {
    /// Below the kernel's range for outgoing connections and for port 0, which begins at 32768.
    const PORTS: Range<u16> = 20_000..30_000;
    const AT_ONCE: u16 = 50;
    let reserve = |first: &u16| {
        let name =
            unix::SocketAddr::from_abstract_name(format!("palisade-test-ports-{first}")).unwrap();
        UnixDatagram::bind_addr(&name).map(std::mem::forget).is_ok()
    };
    let first = PORTS
        .step_by(AT_ONCE.into())
        .find(reserve)
        .expect("other tests have left some ports");
    first..first + AT_ONCE
}
