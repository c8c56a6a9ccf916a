//! The demo's three host processes.

use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use api_types::cluster::{Cluster, Presence};
use api_types::protection::Block;
use cli::print::or_dash;
use serde::de::DeserializeOwned;
use traffic::stop::Stop;

use super::topology::Topology;

/// How long the hosts may take to agree on a leader: several elections.
const LEADER_WITHIN: Duration = Duration::from_secs(30);
/// How often the cluster's status is read.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// How long a host may take to stop.
const STOP_WITHIN: Duration = Duration::from_secs(15);
/// Lines of a host's log shown when it fails.
const LAST_LINES: usize = 20;
/// The maximum number of blocks in a progress line, which shows the newest first.
const MAX_SHOWN: usize = 8;

struct Host {
    configuration: PathBuf,
    log: PathBuf,
    process: Child,
    /// Whether the host ended while the demo went on.
    has_ended: bool,
}

/// The three processes; killed when dropped, if they have not ended.
pub(super) struct Hosts<'a> {
    topology: &'a Topology,
    program: PathBuf,
    hosts: Vec<Host>,
}

impl<'a> Hosts<'a> {
    pub(super) fn start(topology: &'a Topology, folder: &Path) -> anyhow::Result<Self> {
        let program = std::env::current_exe().context("find this program")?;
        let mut hosts = Self {
            topology,
            program,
            hosts: Vec::new(),
        };
        for (number, provisioned) in topology.hosts().iter().enumerate() {
            let log = folder.join(format!("host{}.log", number + 1));
            let process = hosts.spawn_host(number, &provisioned.configuration, &log)?;
            let configuration = provisioned.configuration.clone();
            hosts.hosts.push(Host {
                configuration,
                log,
                process,
                has_ended: false,
            });
        }
        Ok(hosts)
    }

    fn spawn_host(&self, number: usize, configuration: &Path, log: &Path) -> anyhow::Result<Child> {
        let output = File::options().create(true).append(true).open(log);
        self.topology
            .command(number, &self.program)
            .args(["serve", "--config"])
            .arg(configuration)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(output.with_context(|| format!("write {}", log.display()))?)
            .spawn()
            .context("start a host")
    }

    /// Kills a host. Its cable is pulled first, so that the others notice as little as after a
    /// power cut.
    pub(super) fn switch_off(&mut self, number: usize) -> anyhow::Result<()> {
        let (wire, namespace) = self.topology.wire_of(number)?;
        wire.unplug(namespace)?;
        let host = self.hosts.get_mut(number).context("find the host")?;
        host.has_ended = true;
        host.process
            .kill()
            .and_then(|()| host.process.wait())
            .map(drop)
            .context("kill a host")
    }

    /// Starts a host that was switched off.
    pub(super) fn switch_on(&mut self, number: usize) -> anyhow::Result<()> {
        let (wire, namespace) = self.topology.wire_of(number)?;
        wire.plug(namespace)?;
        let host = self.hosts.get(number).context("find the host")?;
        let process = self.spawn_host(number, &host.configuration, &host.log)?;
        let host = self.hosts.get_mut(number).context("find the host")?;
        host.process = process;
        host.has_ended = false;
        Ok(())
    }

    /// Waits until the hosts have a leader and all of them answer. `false`: the demo was stopped
    /// first.
    pub(super) fn wait_for_leader(&mut self, stop: &Stop) -> anyhow::Result<bool> {
        let started = Instant::now();
        while !self.has_leader_and_all_hosts() {
            self.check_alive()?;
            if stop.wait(POLL_EVERY) {
                return Ok(false);
            }
            if started.elapsed() > LEADER_WITHIN {
                bail!(
                    "the hosts elected no leader within {} s\n{}",
                    LEADER_WITHIN.as_secs(),
                    self.log_tails()
                );
            }
        }
        Ok(true)
    }

    fn has_leader_and_all_hosts(&self) -> bool {
        let Some(cluster) = self.cluster_status(0) else {
            return false;
        };
        cluster.leader.is_some()
            && cluster
                .hosts
                .iter()
                .filter(|host| host.status == Presence::Active)
                .count()
                == self.hosts.len()
    }

    /// A new password for the first host's console.
    pub(super) fn one_time_password(&self) -> anyhow::Result<String> {
        let output = self
            .palisade_command(0, &["user", "one-time-password"])
            .output()
            .context("get a password")?;
        anyhow::ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// The command that prints another password.
    pub(super) fn password_command(&self) -> String {
        self.command_line(&["user", "one-time-password"])
    }

    /// A command line for the first host, for the user to type.
    pub(super) fn command_line(&self, arguments: &[&str]) -> String {
        let command = self.palisade_command(0, arguments);
        let arguments = std::iter::once(command.get_program()).chain(command.get_args());
        arguments
            .map(|word| word.to_string_lossy().into_owned())
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// The first host that runs.
    fn first_running_host(&self) -> usize {
        self.hosts
            .iter()
            .position(|host| !host.has_ended)
            .unwrap_or_default()
    }

    /// The state of the demo in one line.
    pub(super) fn progress_line(&self) -> String {
        let host_index = self.first_running_host();
        let Some(cluster) = self.cluster_status(host_index) else {
            return format!("host{} does not answer", host_index + 1);
        };
        let blocks: Vec<Block> = self.list(&["blocks", "--limit", &(MAX_SHOWN + 1).to_string()]);
        let list: Vec<String> = blocks
            .iter()
            .take(MAX_SHOWN)
            .map(|block| {
                let enforced = block.enforced_on.as_ref().map_or(0, Vec::len);
                format!(
                    "{} ({}, {}, dropped on {enforced} of {})",
                    block.address,
                    or_dash(block.attack.as_ref()),
                    block.sanction,
                    cluster.hosts.len(),
                )
            })
            .collect();
        if list.is_empty() {
            "no address is blocked".to_owned()
        } else {
            format!(
                "blocked: {}{}",
                list.join(", "),
                if blocks.len() > MAX_SHOWN {
                    ", and more"
                } else {
                    ""
                }
            )
        }
    }

    fn cluster_status(&self, host: usize) -> Option<Cluster> {
        let output = self
            .palisade_command(host, &["cluster", "status", "--format", "jsonl"])
            .output()
            .ok()?;
        serde_json::from_slice(&output.stdout).ok()
    }

    /// Runs a listing command on the first running host. The list is empty if there is no answer.
    pub(super) fn list<T: DeserializeOwned>(&self, arguments: &[&str]) -> Vec<T> {
        let output = self
            .palisade_command(self.first_running_host(), arguments)
            .args(["--format", "jsonl"])
            .output();
        let lines = output.map(|output| output.stdout).unwrap_or_default();
        lines
            .split(|byte| *byte == b'\n')
            .filter_map(|line| serde_json::from_slice(line).ok())
            .collect()
    }

    pub(super) fn palisade_command(&self, host: usize, arguments: &[&str]) -> Command {
        let mut command = self.topology.command(host, &self.program);
        command.args(arguments);
        if let Some(host) = self.hosts.get(host) {
            command.arg("--config").arg(&host.configuration);
        }
        command.stdin(Stdio::null());
        command
    }

    /// Reports each host that has ended, once. The others go on, as in a real cluster. Fails when
    /// none is left.
    pub(super) fn report_ended(&mut self) -> anyhow::Result<()> {
        for (number, host) in (1..)
            .zip(&mut self.hosts)
            .filter(|(_, host)| !host.has_ended)
        {
            if let Ok(Some(status)) = host.process.try_wait() {
                host.has_ended = true;
                let console = if number == 1 {
                    ", and the console with it"
                } else {
                    ""
                };
                println!(
                    "host{number} ended ({status}){console}; its log is {}",
                    host.log.display()
                );
            }
        }
        anyhow::ensure!(
            self.hosts.iter().any(|host| !host.has_ended),
            "all hosts ended\n{}",
            self.log_tails()
        );
        Ok(())
    }

    /// Fails if a host has ended.
    fn check_alive(&mut self) -> anyhow::Result<()> {
        for number in 0..self.hosts.len() {
            let ended = self
                .hosts
                .get_mut(number)
                .and_then(|host| host.process.try_wait().ok().flatten());
            if let Some(status) = ended {
                bail!("host{} ended: {status}\n{}", number + 1, self.log_tails());
            }
        }
        Ok(())
    }

    /// The last lines of each host's log.
    fn log_tails(&self) -> String {
        let mut text = String::new();
        for host in &self.hosts {
            let log = std::fs::read_to_string(&host.log).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines
                .get(lines.len().saturating_sub(LAST_LINES)..)
                .unwrap_or_default();
            text.push_str(&format!(
                "--- {}\n{}\n",
                host.log.display(),
                last.join("\n")
            ));
        }
        text
    }

    /// Prints the blocked addresses and drop counters in each host's kernel.
    pub(super) fn show_kernel(&self, topology: &Topology) {
        let Topology::Wire { .. } = topology else {
            return;
        };
        for number in 0..self.hosts.len() {
            // The other hosts learn this host's counters only with the next ping.
            let cluster = self.cluster_status(number).unwrap_or_default();
            println!("\nhost{}: nft list ruleset", number + 1);
            let output = topology
                .command(number, Path::new("/usr/sbin/nft"))
                .args(["list", "ruleset"])
                .output();
            match output {
                Ok(output) => {
                    let rules = String::from_utf8_lossy(&output.stdout);
                    for line in kernel_lines(&rules).iter() {
                        println!("  {line}");
                    }
                    println!(
                        "  {}",
                        or_dash(cluster.hosts.get(number).map(|host| &host.firewall.reason))
                    );
                }
                Err(error) => println!("  {error}"),
            }
        }
    }

    /// Stops the hosts with the signal that an operator would use.
    pub(super) fn stop(mut self) -> anyhow::Result<()> {
        // The PID of a process that has ended may have been reused by now.
        for host in self.hosts.iter().filter(|host| !host.has_ended) {
            let pid = i32::try_from(host.process.id())
                .ok()
                .and_then(rustix::process::Pid::from_raw);
            if let Some(pid) = pid {
                let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM); // It may be gone.
            }
        }
        let started = Instant::now();
        let mut failed = Vec::new();
        for (number, host) in self
            .hosts
            .iter_mut()
            .enumerate()
            .filter(|(_, host)| !host.has_ended)
        {
            loop {
                match host.process.try_wait().context("wait for a host")? {
                    Some(status) if status.success() || was_killed_by_sigterm(status) => break,
                    Some(status) => {
                        failed.push(format!("host{}: {status}", number + 1));
                        break;
                    }
                    None if started.elapsed() > STOP_WITHIN => {
                        bail!("host{} does not stop", number + 1)
                    }
                    None => std::thread::park_timeout(Duration::from_millis(20)),
                }
            }
        }
        anyhow::ensure!(
            failed.is_empty(),
            "hosts failed while stopping: {}\n{}",
            failed.join(", "),
            self.log_tails()
        );
        Ok(())
    }
}

impl Drop for Hosts<'_> {
    fn drop(&mut self) {
        for host in &mut self.hosts {
            let _ = host.process.kill(); // It may have ended.
            let _ = host.process.wait();
        }
    }
}

/// Whether the demo's signal ended the host. A host that gets the signal before it has installed
/// its handler is killed by it.
fn was_killed_by_sigterm(status: ExitStatus) -> bool {
    status.signal() == Some(rustix::process::Signal::TERM.as_raw())
}

/// The addresses in each set of a rule set, and the counters that are not zero.
fn kernel_lines(rules: &str) -> Vec<String> {
    let mut name = "";
    let mut lines = Vec::new();
    for line in rules.lines().map(str::trim) {
        let mut words = line.split_whitespace();
        match (words.next(), words.next()) {
            (Some("set" | "counter"), Some(new_name)) => name = new_name,
            (Some("packets"), Some("0")) => {}
            (Some("packets"), Some(_)) => lines.push(format!("{name}: dropped {line}")),
            // These sets hold addresses that are exempt from country blocks.
            (Some(_), _) if name.starts_with("home") => {}
            (Some(_), _) if line.contains("expires") => {
                lines.push(format!(
                    "{name}: {}",
                    line.trim_start_matches("elements = ")
                ));
            }
            (Some(_), _) | (None, _) => {}
        }
    }
    lines
}
