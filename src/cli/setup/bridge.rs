//! Puts the host's interface into a bridge for its servers, with the host's own network tool.
//!
//! Each supported network tool has a submodule that plans a `Change`. `trial` applies it with a
//! timer that undoes it, so that a mistake cannot lock the administrator out.

mod ifupdown;
mod links;
mod networkd;
mod trial;

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use config::{Config, SensorConfig};

use self::links::{Link, Network};
pub(super) use self::trial::undo_unconfirmed;
use super::answers::{self, Subnet};
use super::arguments::SetupOptions;
use super::prompter::{Prompter, is_confirmed};
use super::{Outcome, machine};
use crate::Failure;

const BRIDGE: &str = "br0";
const MANUAL_BRIDGE_ADVICE: &str = "make the bridge yourself, as /usr/share/doc/palisade/docs/networks.md says under \"One switch\"";
/// How long the bridge may take to work: a switch with spanning tree blocks a port for 30 s.
const SETTLE_TIME: Duration = Duration::from_secs(45);
const CONFIRM_TIME: Duration = Duration::from_secs(60);

/// The default answer, which Enter chooses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proposal {
    Uplink,
    /// Propose no bridge, since the host may already be carrying calls.
    None,
}

pub(super) struct Bridge {
    name: String,
    pub subnets: Vec<Subnet>,
    /// How to create the bridge; `None` if it exists already.
    plan: Option<Plan>,
}

struct Plan {
    port: Link,
    before: Network,
    change: Change,
    /// The addresses that answer ping now, and must do so afterwards.
    ping_targets: Vec<String>,
}

/// How a network tool makes the bridge. The commands are for `sh`.
struct Change {
    tool: &'static str,
    files: Vec<(PathBuf, String)>,
    /// The commands to run before the files are written, and those to run afterwards.
    apply: [String; 2],
    /// The commands to run before the old files are restored, and those to run afterwards.
    undo: [String; 2],
}

pub(super) fn choose(
    options: &SetupOptions,
    prompter: Prompter,
    proposal: Proposal,
) -> Result<Option<Bridge>, Failure> {
    if options.bridge_on.is_none() && !(machine::can_run_servers() && machine::has_program("ip")) {
        return Ok(None);
    }
    let read = |answer: &str| {
        Bridge::find_or_plan(answer, options, prompter).map_err(|error| format!("{error:#}"))
    };
    let mut default_answer = "none".to_owned();
    if options.bridge_on.is_none() {
        let network = Network::read()?;
        if let Some(bridge) = [network.link(BRIDGE), network.uplink()]
            .into_iter()
            .flatten()
            .find(|link| link.is_bridge())
        {
            return Ok(Some(Bridge::find_or_plan(
                &bridge.ifname,
                options,
                prompter,
            )?));
        }
        if let (Some(uplink), Prompter::Terminal, Proposal::Uplink) =
            (network.uplink(), prompter, proposal)
        {
            match read(&uplink.ifname) {
                Ok(_) => default_answer.clone_from(&uplink.ifname),
                Err(reason) => eprintln!("{}", crate::print::escape_for_terminal(&reason)),
            }
        }
    }
    let question =
        format!("Interface that servers share with this host, through the bridge {BRIDGE}");
    prompter.answer(
        ("--bridge-on", &options.bridge_on),
        &question,
        &default_answer,
        answers::optional(read),
    )
}

impl Bridge {
    fn find_or_plan(
        device: &str,
        options: &SetupOptions,
        prompter: Prompter,
    ) -> anyhow::Result<Self> {
        machine::require_program("ip", "iproute2")?;
        let network = Network::read()?;
        let link = if device == "auto" {
            network.uplink()
        } else {
            network.link(device)
        };
        let link = link
            .filter(|link| config::is_device(&link.ifname))
            .with_context(|| {
                format!(
                    "'{device}' names no interface of this machine; choose from {}, none",
                    network.ethernet_names()
                )
            })?;
        let master = link.master.as_deref().and_then(|name| network.link(name));
        if let Some(bridge) = [Some(link), master]
            .into_iter()
            .flatten()
            .find(|link| link.is_bridge())
        {
            return Ok(Self {
                name: bridge.ifname.clone(),
                subnets: network.subnets(bridge),
                plan: None,
            });
        }
        let change = plan_change(link, &network)
            .map_err(|error| anyhow!("{error:#}; {MANUAL_BRIDGE_ADVICE}"))?;
        let ping_targets = ping_targets(link, &network, options.reach)?;
        ensure!(
            !ping_targets.is_empty() || prompter == Prompter::Terminal,
            "no gateway answers ping on '{device}', so nothing would show that the bridge works; add --reach ADDRESS"
        );
        let subnets = network.subnets(link);
        let port = link.clone();
        Ok(Self {
            name: BRIDGE.to_owned(),
            subnets,
            plan: Some(Plan {
                port,
                before: network,
                change,
                ping_targets,
            }),
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn make(&self, prompter: Prompter, outcome: &mut Outcome) -> Result<(), Failure> {
        let Some(plan) = &self.plan else {
            return Ok(());
        };
        let port = &plan.port.ifname;
        let seconds = trial::SECONDS;
        eprintln!(
            "Making {BRIDGE}. If that cuts you off, {port} is back as it was within {seconds} seconds."
        );
        trial::prepare(&plan.change, &plan.before.commands_to_restore(&plan.port))?;
        let trial_result = trial::apply()
            .and_then(|()| machine::retry(SETTLE_TIME, || plan.check()))
            .and_then(|()| {
                let is_kept = prompter != Prompter::Terminal
                    || is_confirmed("Keep the bridge?", CONFIRM_TIME);
                ensure!(is_kept, "you did not confirm it");
                trial::keep()
            });
        if let Err(error) = trial_result {
            trial::undo().with_context(|| format!("take the bridge back ({error:#})"))?;
            return Err(error.context("the bridge is taken back").into());
        }
        outcome.record_change(format!(
            "made the bridge {BRIDGE} on {port}, with {}",
            plan.change.tool
        ));
        Ok(())
    }

    pub(super) fn warn_if_unwatched(&self, config: &Config) {
        let is_watched = matches!(&config.sensor, SensorConfig::Devices(devices) if devices.contains(&self.name));
        if self.plan.is_some() && !is_watched {
            eprintln!(
                "warning: name {BRIDGE} in sensor.devices and firewall.devices, and restart the host"
            );
        }
    }
}

impl Plan {
    fn check(&self) -> anyhow::Result<()> {
        self.before.check_moved(&self.port, &Network::read()?)?;
        match self
            .ping_targets
            .iter()
            .find(|target| !answers_ping(target, BRIDGE))
        {
            Some(silent_target) => bail!("{silent_target} no longer answered ping"),
            None => Ok(()),
        }
    }
}

/// The kernel's lists of legacy iptables tables, which nftables does not show, each with the
/// program that shows them.
const LEGACY_FIREWALLS: [(&str, &str); 2] = [
    ("/proc/net/ip_tables_names", "iptables-legacy-save"),
    ("/proc/net/ip6_tables_names", "ip6tables-legacy-save"),
];

fn plan_change(port: &Link, network: &Network) -> anyhow::Result<Change> {
    let name = &port.ifname;
    ensure!(
        network.link(BRIDGE).is_none(),
        "{BRIDGE} exists already, without '{name}'"
    );
    ensure!(
        network.is_plain_ethernet(port),
        "'{name}' is not plain Ethernet, or has a bond or VLANs"
    );
    // Refuse rules that name the interface: they would block new connections, while ping and this
    // session would keep working.
    if let Some(table) = links::foreign_table_mentioning(
        &machine::run("nft", &["--terse", "list", "ruleset"])?,
        name,
    ) {
        bail!("the firewall's {table} names '{name}', and would not apply to {BRIDGE}");
    }
    for (tables, program) in LEGACY_FIREWALLS {
        let is_used = machine::read(Path::new(tables)).is_ok_and(|names| !names.trim().is_empty());
        if is_used && links::legacy_rule_mentions(&machine::run(program, &[])?, name) {
            bail!("a rule that `{program}` lists names '{name}', and would not apply to {BRIDGE}");
        }
    }
    match (ifupdown::change(port)?, networkd::change(port)?) {
        (Some(change), None) | (None, Some(change)) => Ok(change),
        (Some(_), Some(_)) => bail!("both ifupdown and systemd-networkd configure '{name}'"),
        (None, None) => bail!("neither ifupdown nor systemd-networkd configures '{name}'"),
    }
}

fn ping_targets(
    port: &Link,
    network: &Network,
    reach_address: Option<IpAddr>,
) -> anyhow::Result<Vec<String>> {
    machine::require_program("ping", "iputils-ping")?;
    if let Some(reach_address) = reach_address.map(|address| address.to_string()) {
        ensure!(
            !network.has_address(&reach_address),
            "--reach '{reach_address}' is this machine; name another"
        );
        ensure!(
            answers_ping(&reach_address, &port.ifname),
            "--reach '{reach_address}' answers no ping on {}",
            port.ifname
        );
        return Ok(vec![reach_address]);
    }
    let session = std::env::var("SSH_CONNECTION").unwrap_or_default();
    let client = session
        .split(' ')
        .next()
        .and_then(|address| address.parse().ok());
    let candidates = network
        .gateways(port)
        .chain(client)
        .map(|address| address.to_string());
    Ok(candidates
        .filter(|address| !network.has_address(address) && answers_ping(address, &port.ifname))
        .collect())
}

fn answers_ping(address: &str, device: &str) -> bool {
    machine::succeeds("ping", &["-n", "-c", "1", "-w", "2", "-I", device, address])
}

/// Refuses a file that another program would write again at the next boot.
fn check_not_generated(path: &Path, text: &str) -> anyhow::Result<()> {
    let file = path.display().to_string();
    let generator = ["netplan", "cloud-init"]
        .into_iter()
        .find(|tool| file.contains(tool) || text.contains(tool));
    match generator.or(path.starts_with("/run").then_some("another program")) {
        Some(tool) => bail!("{tool} writes {file}"),
        None => Ok(()),
    }
}
