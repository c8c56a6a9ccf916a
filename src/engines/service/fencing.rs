//! Keeps the [fence agent](crate::fence_agent) running, and hands it the host's orders.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io, thread};

use engine_protocol::fencing::{Findings, Orders, WatchMode};
use log_format::event::{BridgeFilter, Problem};

use super::Service;
use super::leases::boot_id;
use crate::fence_agent::{self, Instruction, ProgramFile};
use crate::problem::{IoContext, failed};
use crate::process::{since_boot, wait_for};
use crate::program;
use crate::records::{self, held};

/// The file in the service's folder with the boot's id and the last orders.
const FILE: &str = "fence-orders.json";
/// How often the service checks the agent while the host sends no orders.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After this long without orders, the service repeats the last ones.
const REPEAT_AFTER: Duration = Duration::from_secs(3);
/// How long a new agent may take to answer.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// The agent is replaced after this many consecutive timeouts.
const MAX_TIMEOUTS: u8 = 3;

pub(super) struct FenceAgent {
    /// This program. It is read at the start, since an upgrade unlinks the running file.
    program: (PathBuf, ProgramFile),
    /// The last orders, and when they came.
    orders: Mutex<Option<(Orders, Duration)>>,
    /// How many orders in a row have timed out. The lock is held during each exchange with the
    /// agent.
    timeouts: Mutex<u8>,
}

impl FenceAgent {
    pub(super) fn open(directory: &Path) -> Result<Self, Problem> {
        let saved = records::read::<(String, Orders)>(&directory.join(FILE))
            .ok()
            .flatten();
        let saved = saved.filter(|(boot, _)| boot_id().as_ref() == Ok(boot));
        Ok(Self {
            program: (
                std::env::current_exe().failed_to("find this program")?,
                ProgramFile::own()?,
            ),
            orders: Mutex::new(saved.map(|(_, orders)| (orders, Duration::ZERO))),
            timeouts: Mutex::default(),
        })
    }

    /// Starts a new agent, which terminates the previous one.
    fn start(&self, directory: &Path) -> Result<(), Problem> {
        let mut command = Command::new(&self.program.0);
        command
            .args(["engines", "--fence-agent", "--directory"])
            .arg(directory)
            .current_dir("/");
        command
            .env_clear()
            .env("PATH", program::search_path())
            .process_group(0);
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .failed_to("start the fence agent")?;
        thread::Builder::new()
            .spawn(move || child.wait())
            .map(drop)
            .failed_to("start a thread")
    }
}

impl Service {
    /// Handles the request `Watch`: passes the orders to the agent, and returns its findings.
    pub(super) fn pass_fence_orders(&self, orders: Orders) -> Result<Findings, Problem> {
        *held(&self.fence_agent.orders) = Some((orders.clone(), since_boot()));
        let mut findings = self.send_orders_or_restart_agent(orders)?;
        for filter in findings
            .paths
            .iter_mut()
            .filter_map(|(_, path)| path.filter.as_mut())
        {
            *filter = guess_bridge_filter();
        }
        Ok(findings)
    }

    fn send_orders_or_restart_agent(&self, orders: Orders) -> Result<Findings, Problem> {
        let directory = &self.server_dirs.directory;
        let agent = &self.fence_agent;
        let instruction = Instruction {
            orders,
            classifier: self.deadlines.classifier_ids(),
        };
        let mut timeouts = held(&agent.timeouts);
        let mut answer = fence_agent::send_instruction(directory, &instruction);
        let is_slow = answer
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
        *timeouts = if is_slow {
            timeouts.saturating_add(1)
        } else {
            0
        };
        // After an upgrade, a service that was not restarted can only start the new program.
        let is_current = fs::metadata(&agent.program.0)
            .is_ok_and(|file| ProgramFile::of(&file) == agent.program.1);
        let is_outdated = answer
            .as_ref()
            .is_ok_and(|answer| is_current && answer.program != agent.program.1);
        if is_outdated || (answer.is_err() && !is_slow) || *timeouts >= MAX_TIMEOUTS {
            *timeouts = 0;
            agent.start(directory)?;
            wait_for(START_TIMEOUT, || {
                answer = fence_agent::send_instruction(directory, &instruction);
                answer
                    .as_ref()
                    .is_ok_and(|answer| !is_outdated || answer.program == agent.program.1)
            });
        }
        answer
            .map(|answer| answer.findings)
            .map_err(|error| failed(format!("the fence agent does not answer: {error}")))
    }

    /// Keeps the agent running. Servers need it most while their host is down, so the service
    /// restarts it by itself.
    pub(super) fn supervise_fence_agent(self: &Arc<Self>) {
        loop {
            thread::sleep(POLL_INTERVAL);
            let Some((mut orders, received_at)) = held(&self.fence_agent.orders).clone() else {
                continue;
            };
            // Only a host that follows the log knows whether a takeover is still in progress.
            orders
                .watched
                .retain(|watched| watched.mode == WatchMode::Replace);
            if received_at + REPEAT_AFTER <= since_boot()
                && self.deadlines.has_fenced_ports()
                && let Err(problem) = self.send_orders_or_restart_agent(orders.clone())
            {
                tracing::warn!("{problem}");
            }
            let text = boot_id()
                .and_then(|boot| serde_json::to_vec(&(boot, orders)).failed_to("note the orders"));
            // After a failure, the next pass saves the orders.
            let _ = text.and_then(|text| {
                records::write_if_changed(&self.server_dirs.directory.join(FILE), &text)
            });
        }
    }
}

/// Guesses which program owns the firewall rules that drop bridged traffic.
fn guess_bridge_filter() -> BridgeFilter {
    let has_ufw = fs::read_to_string("/etc/ufw/ufw.conf")
        .is_ok_and(|text| text.lines().any(|line| line == "ENABLED=yes"));
    match has_ufw {
        true => BridgeFilter::Ufw,
        false if Path::new("/run/docker.sock").exists() => BridgeFilter::Docker,
        false => BridgeFilter::Other,
    }
}
