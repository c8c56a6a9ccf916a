//! The demo's virtual server: `pbx1` runs the registrar on the first host, and is replicated to the
//! second over a link that is too slow. It is made with the commands that a user would type.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, ensure};
use engines::Client;
use projections::decide::SLOW_LINK_MBPS;
use serde_json::Value;
use traffic::namespaces::Place;

use super::hosts::Hosts;
use super::stage::Stage;
use crate::cli::print::text;

/// The server's address, on the wire of the hosts.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 20);
/// What the link to the second host carries.
const LINK_MBPS: u32 = 20;
/// The steps that make it, each with its host.
const STEPS: [(usize, &str); 6] = [
    (0, "storage init --loop 1G"),
    (1, "storage init --loop 1G"),
    (0, "network add LAN 10.77.0.0/24 --bridge br0"),
    (0, "vps create pbx1 --template registrar --memory 128M --grace 5 --address 10.77.0.20"),
    (0, "replication add offsite --to host2 --every 1m --no-measure"),
    (0, "replication run offsite --no-wait"),
];

/// The engine services of the hosts. Dropping this stops their servers.
pub(super) struct Servers<'a> {
    stage: &'a Stage,
    program: PathBuf,
}

impl<'a> Servers<'a> {
    /// Gives each host a bridge to the wire, before the hosts start.
    pub(super) fn prepare(stage: &'a Stage) -> anyhow::Result<Option<Self>> {
        let Stage::Wire { namespaces, .. } = stage else { return Ok(None) };
        Place::HOSTS.into_iter().try_for_each(|place| namespaces.add_bridge(place))?;
        Ok(Some(Self { stage, program: std::env::current_exe().context("find this program")? }))
    }

    /// Makes `pbx1`, and returns where its registrar listens.
    pub(super) fn make(&self, hosts: &Hosts<'_>) -> anyhow::Result<SocketAddr> {
        if let Stage::Wire { namespaces, .. } = self.stage {
            namespaces.shape(Place::Host2, LINK_MBPS)?;
        }
        for (host, step) in STEPS {
            let output = hosts
                .palisade(host, &step.split(' ').collect::<Vec<_>>())
                .output()
                .context("run a command")?;
            let said = String::from_utf8_lossy(&output.stderr);
            ensure!(
                output.status.success(),
                "`palisade {step}`: {}",
                said.trim().trim_start_matches("palisade: ")
            );
        }
        println!("virtual server     pbx1 on host1 at {ADDRESS}; phones register there");
        println!("                   it is copied to host2 every minute, over a link of {LINK_MBPS} Mbps");
        println!(
            "                   (`{}` takes it over)",
            hosts.command_line(&["vps", "takeover", "pbx1", "--to", "host2"])
        );
        Ok(SocketAddr::from((ADDRESS, 5060)))
    }
}

impl Drop for Servers<'_> {
    fn drop(&mut self) {
        for (number, host) in self.stage.hosts().iter().enumerate() {
            let client = Client::beside(&host.configuration.with_file_name("data"));
            if Path::exists(client.directory()) {
                let mut stop = self.stage.command(number, &self.program);
                stop.args(["engines", "--stop-servers", "--directory"]).arg(client.directory());
                if !stop.stdin(Stdio::null()).output().is_ok_and(|output| output.status.success()) {
                    eprintln!("palisade: the virtual servers of host{} may still run", number + 1);
                }
            }
        }
    }
}

/// The state of `pbx1` and of its last copy in one line.
pub(super) fn progress(hosts: &Hosts<'_>, phones: u32) -> Option<String> {
    let first = |words: &[&str]| -> Option<Value> {
        let output =
            hosts.palisade(hosts.answering(), &[words, &["--format", "jsonl"]].concat()).output().ok()?;
        serde_json::from_slice(output.stdout.split(|byte| *byte == b'\n').next()?).ok()
    };
    let (vps, job) = (first(&["vps", "list"])?, first(&["replication", "list"]).unwrap_or_default());
    let at = |value: &Value, pointer: &str| value.pointer(pointer).cloned().unwrap_or_default();
    let [name, state, host] = ["/name", "/state", "/host/name"].map(|pointer| at(&vps, pointer));
    let copy = match (at(&job, "/last_run/state").as_str(), at(&vps, "/recovery/host/name").as_str()) {
        (Some("running"), _) => "; it is being copied".to_owned(),
        (_, Some(host)) => format!("; {host} has a recovery point"),
        (_, None) => String::new(),
    };
    // Later runs are too small to show it, so the job's own mark counts, which only the link sets.
    let slow = match at(&job, "/slow_link") == true {
        true => format!("; replication transfer rate low: the link carries less than {SLOW_LINK_MBPS} Mbps"),
        false => String::new(),
    };
    Some(format!(
        "{} is {} on {}, {phones} phones are registered{copy}{slow}",
        text(&name),
        text(&state),
        text(&host)
    ))
}
