//! Asks for a new host's name, address and cluster, and writes its folder, either as the first host
//! of a cluster or by joining one.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use actuators::{firewall, system};
use anyhow::Context;
use config::Config;
use config::provision::{self, CONFIGURATION, FirewallSwitch, NewCluster, NewHost};
use consensus::rt::join::JoinToken;
use consensus::rt::tls::authority_hash;
use ipnet::IpNet;
use log_format::ids::ClusterId;

use super::answers::{self, Cluster, Invitation};
use super::arguments::{Arguments, SetupOptions};
use super::machine;
use super::prompter::{MAX_TRIES, Prompter, ask, invalid_option, too_many_wrong_answers};
use crate::cluster::enrol;
use crate::{Failure, secret};

/// The bridge of Debian's LXC, whose address is the same on every machine.
const LXC_BRIDGE: &str = "lxcbr0";

pub(super) struct Identity {
    cluster: Cluster,
    invitation: Option<Invitation>,
    host: NewHost,
    is_witness: bool,
    own_networks: Vec<IpNet>,
    outside_allow: Vec<IpNet>,
}

impl Identity {
    /// Asks the questions about the new host. `choose_bridge` returns the servers' bridge, which
    /// then becomes the device to watch.
    pub(super) fn ask(
        Arguments {
            given: options,
            console_port,
            ..
        }: &Arguments,
        prompter: Prompter,
        choose_bridge: impl FnOnce() -> Result<Option<String>, Failure>,
    ) -> Result<Self, Failure> {
        let invitation = read_invitation(options)?;
        let cluster = match prompter {
            _ if invitation.is_some() => Cluster::Join,
            _ if options.new => Cluster::New,
            Prompter::Terminal if options.witness => Cluster::Join,
            _ if options.witness => {
                return Err(Failure::Usage(
                    "a witness joins a cluster; add --join".to_owned(),
                ));
            }
            Prompter::Silent => {
                return Err(Failure::Usage(
                    "add --new on the first host, or --join on another".to_owned(),
                ));
            }
            Prompter::Terminal | Prompter::Piped => ask(
                "Start a new cluster, or join one? (new, join)",
                "new",
                answers::parse_cluster_choice,
            )?,
        };
        let mut machine_devices = firewall::devices().context("list the network devices")?;
        machine_devices.sort_by_key(|device| device.name == LXC_BRIDGE);
        let machine = system::machine_name().to_ascii_lowercase();
        let default_answer = machine
            .split('.')
            .next()
            .filter(|name| config::is_name(name))
            .unwrap_or_default();
        let name = prompter.answer(
            ("--name", &options.name),
            "Name of this host",
            default_answer,
            answers::parse_host_name,
        )?;
        let first_address = machine_devices
            .iter()
            .find_map(|device| device.addresses.first());
        let default_answer = first_address.map(ToString::to_string).unwrap_or_default();
        let question = "Address on which other hosts and browsers reach this host";
        let read =
            |answer: &str| answers::parse_own_address(answer, &machine_devices, *console_port);
        let address = prompter.answer(
            ("--address", &options.address),
            question,
            &default_answer,
            read,
        )?;
        // A witness has no servers and protects nothing.
        let (bridge, prompter) = if options.witness {
            (None, Prompter::Silent)
        } else {
            (choose_bridge()?, prompter)
        };
        let address_device = machine_devices
            .iter()
            .find(|device| !options.witness && device.addresses.contains(&address.ip()));
        let default_answer = bridge
            .clone()
            .or(address_device.map(|device| device.name.clone()))
            .unwrap_or("none".to_owned());
        let devices_prompter = if bridge.is_some() {
            Prompter::Silent
        } else {
            prompter
        };
        machine_devices.extend(bridge.map(|name| firewall::Device {
            name,
            addresses: Vec::new(),
            seen_on: Vec::new(),
        }));
        let question = "Devices on which SIP arrives (on a hypervisor: the bridge of the guests)";
        let read = |answer: &str| answers::parse_devices(answer, &machine_devices);
        let devices = devices_prompter.answer(
            ("--devices", &options.devices),
            question,
            &default_answer,
            read,
        )?;
        let question =
            "Your own networks, which this host never blocks (offices, carriers, monitoring)";
        let own_networks = prompter.answer(
            ("--own-networks", &options.own_networks),
            question,
            "none",
            answers::parse_networks,
        )?;
        // Other hosts get this answer through the join command that the first host prints.
        let asks_for_backup_server = prompter == Prompter::Terminal
            && cluster == Cluster::New
            && machine::has_program("restic");
        let backups_prompter = if asks_for_backup_server {
            prompter
        } else {
            Prompter::Silent
        };
        let option = ("--outside-allow", &options.outside_allow);
        let question = "Backup server's IP address, if it is a private one";
        let outside_allow =
            backups_prompter.answer(option, question, "none", answers::parse_networks)?;
        let host = NewHost {
            name,
            address,
            console: SocketAddr::new(address.ip(), *console_port),
            plain_console: false,
            devices,
            playback: None,
            firewall: if options.witness {
                FirewallSwitch::Off
            } else {
                FirewallSwitch::On
            },
        };
        Ok(Self {
            cluster,
            invitation,
            host,
            is_witness: options.witness,
            own_networks,
            outside_allow,
        })
    }

    pub(super) fn write(self, folder: &Path) -> Result<(), Failure> {
        match (self.cluster, &self.invitation) {
            (Cluster::New, _) => create_cluster(self.host, folder)?,
            (Cluster::Join, Some(invitation)) => {
                join_with_invitation(&self.host, self.is_witness, invitation, folder)?
            }
            (Cluster::Join, None) => join(self.host, self.is_witness, folder)?,
        }
        Ok(add_networks(
            &self.own_networks,
            &self.outside_allow,
            &folder.join(CONFIGURATION),
        )?)
    }
}

/// Refuses options that describe another host than the one that is set up.
pub(super) fn check_options_match_host(
    options: &SetupOptions,
    config: &Config,
) -> Result<(), Failure> {
    let refuse = |difference: String| {
        let advice = "to begin again, remove it from its cluster and purge the package";
        Err(Failure::Refused(format!(
            "this machine is the host {} already, {difference}; {advice}",
            config.name
        )))
    };
    if let Some(name) = options.name.as_ref().filter(|name| **name != config.name) {
        return refuse(format!("not '{name}'"));
    }
    let listen = config.cluster.listen;
    if let Some(address) = options
        .address
        .as_ref()
        .filter(|address| answers::parse_address(address) != Ok(listen))
    {
        return refuse(format!("at {listen} and not at '{address}'"));
    }
    if let Some(line) = &options.join {
        let invitation =
            answers::parse_invitation(line).map_err(|reason| invalid_option("--join", &reason))?;
        let pem = config::text_file::read_pem(&config.cluster.ca)
            .context("read the cluster's authority")?;
        if !authority_hash(pem.as_bytes()).is_ok_and(|authority| invitation.is_from(authority)) {
            return refuse(
                "and the tokens of --join are not from its cluster's authority".to_owned(),
            );
        }
    }
    for (option, value, key, configured) in [
        (
            "--own-networks",
            &options.own_networks,
            "firewall.never_block",
            Vec::from_iter(&config.firewall.never_block),
        ),
        (
            "--outside-allow",
            &options.outside_allow,
            "outside.allow",
            Vec::from_iter(&config.outside.allow),
        ),
    ] {
        let networks =
            Prompter::Silent.answer((option, value), "", "none", answers::parse_networks)?;
        if !networks.iter().all(|network| configured.contains(&network)) {
            eprintln!(
                "warning: {option} is for a new host; change {key} in this one's configuration"
            );
        }
    }
    Ok(())
}

fn read_invitation(options: &SetupOptions) -> Result<Option<Invitation>, Failure> {
    let in_file = options
        .join_file
        .as_deref()
        .map(|file| secret::read("value of --join", Some(file)));
    let line = in_file.transpose()?.or_else(|| options.join.clone());
    line.map(|line| {
        answers::parse_invitation(&line).map_err(|reason| invalid_option("--join", &reason))
    })
    .transpose()
}

/// Joins with the first token that no other host has used.
fn join_with_invitation(
    host: &NewHost,
    is_witness: bool,
    Invitation { via, tokens }: &Invitation,
    folder: &Path,
) -> Result<(), Failure> {
    let mut last_refusal = String::new();
    for token in tokens {
        match enrol(host, is_witness, &[], *via, token, folder) {
            Err(Failure::Refused(reason)) if reason.starts_with("token: ") => last_refusal = reason,
            result => return result.map(drop),
        }
    }
    Err(Failure::Refused(format!(
        "{last_refusal}: `palisade cluster token add --hosts 1` on {} prints a new line",
        via.ip()
    )))
}

/// Writes the only host of a new cluster into `folder`.
fn create_cluster(host: NewHost, folder: &Path) -> Result<(), Failure> {
    let cluster_folder = folder.with_extension("cluster");
    let name = host.name.clone();
    let cluster = NewCluster {
        id: ClusterId::new(system::random()?),
        hosts: vec![host],
    };
    provision::provision(&cluster, &cluster_folder)?;
    let moved = fs::rename(cluster_folder.join(name), folder)
        .and_then(|()| fs::remove_dir_all(&cluster_folder));
    Ok(moved.with_context(|| format!("write {}", folder.display()))?)
}

/// Joins a cluster, and writes the host's files into `folder`. The user can correct a refused name,
/// token or address.
fn join(mut host: NewHost, is_witness: bool, folder: &Path) -> Result<(), Failure> {
    let mut default_address = String::new();
    for _ in 0..MAX_TRIES {
        let via = ask(
            "Address of any host of the cluster",
            &default_address,
            answers::parse_address,
        )?;
        match enrol(&host, is_witness, &[], via, &ask_for_token()?, folder) {
            Ok(_) => return Ok(()),
            // The cluster has admitted the host, so another try would leave a dead member.
            Err(failure) if folder.exists() => return Err(failure),
            Err(failure) => failure.print(),
        }
        default_address = via.to_string();
        host.name = ask("Name of this host", &host.name, answers::parse_host_name)?;
    }
    Err(too_many_wrong_answers())
}

fn ask_for_token() -> Result<JoinToken, Failure> {
    eprintln!("`palisade cluster token add` on that host prints a token.");
    for _ in 0..MAX_TRIES {
        match JoinToken::parse(&secret::read("join token", None)?) {
            Ok(token) => return Ok(token),
            Err(error) => eprintln!("{error}"),
        }
    }
    Err(too_many_wrong_answers())
}

fn add_networks(never_block: &[IpNet], outside: &[IpNet], file: &Path) -> anyhow::Result<()> {
    let [never_block, outside] = [never_block, outside]
        .map(|networks| Vec::from_iter(networks.iter().map(ToString::to_string)));
    let mut text = machine::read(file)?.replace(
        "[firewall]\n",
        &format!("[firewall]\nnever_block = {never_block:?}\n"),
    );
    if !outside.is_empty() {
        text += &format!("\n[outside]\nallow = {outside:?}\n");
    }
    machine::write(file, &text)
}
