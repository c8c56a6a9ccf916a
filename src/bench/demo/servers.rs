//! The demo's virtual server: `pbx1` runs the demo's registrar or a real telephone system on the
//! first host, and is replicated to the second over a link that is too slow. It is made with the
//! commands that a user would type.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use api_types::compute::{RunState, Schedule, Vps};
use engines::Client;
use engines::stores::CallContext;
use projections::decide::SLOW_LINK_MBPS;
use serde::de::DeserializeOwned;
use traffic::namespaces::Place;
use traffic::registrar::password_of;
use traffic::stop::Stop;

use super::hosts::Hosts;
use super::stage::Stage;
use super::traffic::{FIRST_ACCOUNT, PHONES};

/// The server's address, on the wire of the hosts.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 20);
/// What the link to the second host carries.
const LINK_MBPS: u32 = 20;
/// The template whose registrar is part of this program, and has the demo's accounts already.
pub(super) const STAND_IN: &str = "registrar";
/// How often a download looks whether the demo is to end.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The engine services of the hosts. Dropping this stops their servers.
pub(super) struct Servers<'a> {
    stage: &'a Stage,
    program: PathBuf,
    template: &'a str,
}

impl<'a> Servers<'a> {
    /// Gives each host a bridge to the wire, before the hosts start.
    pub(super) fn prepare(stage: &'a Stage, template: &'a str) -> anyhow::Result<Option<Self>> {
        let Stage::Wire { namespaces, .. } = stage else {
            ensure!(template == STAND_IN, "--template {template} needs root; run the demo with sudo");
            return Ok(None);
        };
        Place::HOSTS.into_iter().try_for_each(|place| namespaces.add_bridge(place))?;
        Ok(Some(Self { stage, program: std::env::current_exe().context("find this program")?, template }))
    }

    /// Builds a real telephone system's template for the first host. The demo's hosts reach no
    /// mirror of Debian from their network namespaces, so they cannot build it themselves.
    pub(super) fn fetch_template(&self, cache: &Path, stop: &Stop) -> anyhow::Result<()> {
        let Some(host) = self.stage.hosts().first().filter(|_| self.template != STAND_IN) else {
            return Ok(());
        };
        println!(
            "building the template {} from Debian's packages; the first time takes some minutes",
            self.template
        );
        let (client, context) =
            (Client::beside(&host.configuration.with_file_name("data")), CallContext::default());
        std::thread::scope(|scope| {
            let fetching =
                scope.spawn(|| engines::fetch_template(self.template, cache, client.directory(), &context));
            while !fetching.is_finished() && !stop.wait(STOP_CHECK_INTERVAL) {}
            context.cancel();
            let fetched = fetching.join().map_err(|_| anyhow!("the build of the template has failed"))?;
            fetched.map_err(|problem| anyhow!("{problem}"))
        })
    }

    /// Makes `pbx1`, and returns where its registrar listens.
    pub(super) fn make(&self, hosts: &Hosts<'_>) -> anyhow::Result<SocketAddr> {
        if let Stage::Wire { namespaces, .. } = self.stage {
            namespaces.shape(Place::Host2, LINK_MBPS)?;
        }
        let (template, is_real) = (self.template, self.template != STAND_IN);
        let (pool, memory) = if is_real { ("4G", "512M") } else { ("1G", "128M") };
        run(hosts, 0, &format!("storage init --loop {pool}"), &[])?;
        run(hosts, 1, &format!("storage init --loop {pool}"), &[])?;
        run(hosts, 0, "network add LAN 10.77.0.0/24 --bridge br0", &[])?;
        let create =
            format!("vps create pbx1 --template {template} --memory {memory} --grace 5 --address {ADDRESS}");
        run(hosts, 0, &create, &[])?;
        if is_real {
            run(hosts, 0, "vps exec pbx1", &["--", "sh", "-ec", &accounts_script(template)])?;
        }
        run(hosts, 0, "replication add offsite --to host2 --every 1m --no-measure", &[])?;
        run(hosts, 0, "replication run offsite --no-wait", &[])?;
        println!("virtual server     pbx1 on host1 at {ADDRESS}; phones register there");
        println!("                   it is copied to host2 every minute, over a link of {LINK_MBPS} Mbps");
        println!(
            "                   (`{}` takes it over)",
            hosts.command_line(&["vps", "takeover", "pbx1", "--to", "host2"])
        );
        println!("                   (`{}` leads into it)", hosts.command_line(&["vps", "shell", "pbx1"]));
        Ok(SocketAddr::from((ADDRESS, 5060)))
    }
}

/// Runs a command on a host. The words of `line` stand between spaces; `last` follows all options.
fn run(hosts: &Hosts<'_>, host: usize, line: &str, last: &[&str]) -> anyhow::Result<()> {
    let mut command = hosts.palisade(host, &line.split(' ').collect::<Vec<_>>());
    let output = command.args(last).output().context("run a command")?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`palisade {line}`: {}", said.trim().trim_start_matches("palisade: "));
    Ok(())
}

/// The script that gives a real telephone system the accounts of the demo's phones, once it is up.
fn accounts_script(service: &str) -> String {
    let numbers = (FIRST_ACCOUNT..FIRST_ACCOUNT + PHONES).map(|number| number.to_string());
    let lines: String = numbers.map(|number| format!("{number} {}\n", password_of(&number))).collect();
    format!(
        "printf '{lines}' >/etc/{service}/accounts
        for second in $(seq 120); do systemctl -q is-active {service} 2>/dev/null && break; sleep 1; done
        systemctl reload {service}"
    )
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
    let vps: Vps = first_item(hosts, &["vps", "list"])?;
    let job: Schedule = first_item(hosts, &["replication", "list"]).unwrap_or_default();
    let copy = match (job.last_run.map(|run| run.state), vps.recovery.and_then(|recovery| recovery.host)) {
        (Some(RunState::Running), _) => "; it is being copied".to_owned(),
        (_, Some(host)) => format!("; {} has a recovery point", host.name),
        (_, None) => String::new(),
    };
    // Later runs are too small to show it, so the job's own mark counts, which only the link sets.
    let slow = match job.slow_link {
        true => format!("; replication transfer rate low: the link carries less than {SLOW_LINK_MBPS} Mbps"),
        false => String::new(),
    };
    Some(format!(
        "{} is {} on {}, {phones} phones are registered{copy}{slow}",
        vps.name, vps.state, vps.host.name
    ))
}

/// The first item that a command lists.
fn first_item<T: DeserializeOwned>(hosts: &Hosts<'_>, words: &[&str]) -> Option<T> {
    let output =
        hosts.palisade(hosts.answering(), &[words, &["--format", "jsonl"]].concat()).output().ok()?;
    serde_json::from_slice(output.stdout.split(|byte| *byte == b'\n').next()?).ok()
}
