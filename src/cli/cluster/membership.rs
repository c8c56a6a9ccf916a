//! `palisade cluster token`, `join` and `transfer`, and `host exclude`, `include` and `remove`: the
//! cluster's hosts and its leader.

use std::io::{self, IsTerminal};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use api_types::cluster::{self, Cluster, HostRole, PostJoinToken, PostTransfer, PutHostMode};
use api_types::compute::HostServers;
use api_types::protection::EnforcementMode;
use clap::{Args, Subcommand, ValueEnum};
use config::installation::{DEFAULT_STATE_DIR, Installation};
use config::provision::{self, Credentials, FirewallSwitch, Joined, NewHost, Provisioned};
use consensus::rt::join::{self, Certified, HostKey, JoinToken};
use consensus::rt::tls::authority_hash;
use data_encoding::HEXLOWER;
use log_format::event::LEVEL;
use log_format::ids::JoinTokenId;
use node::wire::{JoinAnswer, JoinDetails};
use serde::Serialize;
use serde::de::IgnoredAny;

use crate::client::Unencoded;
use crate::host::DEFAULT_CONFIG_PATH;
use crate::print::{self, escape_for_terminal, format_time_or_never};
use crate::setup::Invitation;
use crate::table::Table;
use crate::{Failure, Format, Host, block_on, output, requests, secret, setup};

/// How many hosts a join may be redirected to: leadership can move meanwhile.
const MAX_REDIRECTS: usize = 4;
/// The maximum number of hosts in one invitation, since a cluster has at most 31 hosts.
pub(crate) const MAX_INVITED: i64 = 30;
/// The maximum lifetime of a join token.
const MAX_MINUTES: u64 = 15;

#[derive(Subcommand)]
pub enum Token {
    /// Print a new token for one host. Keep it secret: any machine that has it can join
    Add(Issue),
    /// List the unused tokens
    List(List),
    /// Revoke a token
    Remove(Revoke),
}

#[derive(Args)]
pub struct Issue {
    /// Minutes until the token expires, up to 15
    #[arg(long, value_name = "MINUTES", default_value_t = MAX_MINUTES, value_parser = clap::value_parser!(u64).range(1..=MAX_MINUTES))]
    minutes: u64,
    /// Role of the new host
    #[arg(long, value_enum, default_value = "voter-capable")]
    role: Role,
    /// Instead, print a `palisade setup` command to paste on this many new hosts
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=MAX_INVITED))]
    hosts: Option<u8>,
    #[command(flatten)]
    host: Host,
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    /// May change the cluster, and gets a vote if that makes the number of votes odd
    VoterCapable,
    /// Detects and blocks; never votes, and may not change the cluster
    SensorOnly,
}

#[derive(Args)]
pub struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Revoke {
    /// Id of the token, as `list` shows it
    id: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Join {
    /// File with the token from `palisade cluster token add`. Without it, the token is read from
    /// the terminal or standard input
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// The token itself. Avoid this: other users of the machine can see it
    #[arg(long, conflicts_with = "token_file")]
    token: Option<String>,
    /// Address of any host of the cluster, such as 10.0.0.1:7100
    #[arg(long, value_name = "ADDRESS:PORT")]
    via: SocketAddr,
    /// Name for this host: lower-case letters, digits and hyphens
    #[arg(long)]
    name: String,
    /// Address on which the other hosts will reach this host, such as 10.0.0.4:7100
    #[arg(long, value_name = "ADDRESS:PORT")]
    address: SocketAddr,
    /// Another address of this host. The cluster never blocks it, if this host can reach the leader
    /// from it. Repeat for more
    #[arg(long = "own-address", value_name = "ADDRESS")]
    own_addresses: Vec<IpAddr>,
    /// New folder for configuration, certificate and data. Without it they go to /etc/palisade and
    /// /var/lib/palisade, for the service
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Configuration file to write without --data
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
    /// Port of this host's console
    #[arg(long, value_name = "PORT", default_value_t = 8443)]
    console_port: u16,
    /// Network device on which to capture and drop packets, such as eth0. Repeat for more
    #[arg(long = "device", value_name = "NAME")]
    devices: Vec<String>,
    /// Drop nothing on this host: never change its firewall
    #[arg(long)]
    watch_only: bool,
    /// Join as a witness, which votes and runs nothing
    #[arg(long, conflicts_with = "devices")]
    witness: bool,
}

#[derive(Args)]
pub struct Transfer {
    /// Id or name of the new leader, as `palisade cluster status` shows them
    #[arg(long, value_name = "HOST")]
    to: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct SetMode {
    /// Id or name of the host, as `palisade cluster status` shows them
    #[arg(value_name = "HOST")]
    id: String,
    /// Reason, written to the log
    #[arg(long, default_value = "", hide_default_value = true)]
    note: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Remove {
    /// Id or name of the host, as `palisade cluster status` shows them
    #[arg(value_name = "HOST")]
    id: String,
    /// Do not ask first. Without a terminal, as in a script, nothing is asked
    #[arg(long, visible_alias = "yes")]
    confirm: bool,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run_token_command(command: &Token) -> Result<(), Failure> {
    match command {
        Token::Add(arguments) => issue_token(arguments),
        Token::List(arguments) => list_tokens(arguments),
        Token::Remove(Revoke { id, host }) => {
            requests::send_empty::<IgnoredAny>(
                host,
                &api_change!(REVOKE_JOIN_TOKEN, Unencoded(id)),
            )?;
            println!("token {id} is revoked");
            Ok(())
        }
    }
}

/// What `issue` adds to its result.
#[derive(Serialize)]
struct Issued {
    token: String,
    id: String,
    role: HostRole,
}

fn issue_token(arguments: &Issue) -> Result<(), Failure> {
    match arguments.hosts {
        Some(hosts) => output::set_result_member(
            "join",
            &output::without_recording_result(|| print_setup_command(arguments, hosts))?
                .to_string(),
        ),
        None => print::secret(format_args!("{}", new_token(arguments)?)),
    }
    Ok(())
}

/// Prints the `palisade setup` command with which this many hosts can join.
pub(crate) fn invite(host: &Host, hosts: u8) -> Result<Invitation, Failure> {
    print_setup_command(
        &Issue {
            minutes: MAX_MINUTES,
            role: Role::VoterCapable,
            hosts: None,
            host: host.clone(),
        },
        hosts,
    )
}

fn print_setup_command(arguments: &Issue, hosts: u8) -> Result<Invitation, Failure> {
    let Issue { minutes, host, .. } = arguments;
    let this_host = requests::get::<Cluster>(host, &api_path!(SHOW_CLUSTER))?
        .hosts
        .into_iter()
        .find(|row| row.this);
    let via = this_host
        .and_then(|row| row.address?.parse().ok())
        .context("the host does not name its address")?;
    let options = if host.is_remote() {
        String::new()
    } else {
        shared_options(&host.load_config()?)
    };
    let invitation = Invitation {
        via,
        tokens: (0..hosts)
            .map(|_| new_token(arguments))
            .collect::<Result<_, _>>()?,
    };
    if !output::is_json() {
        let hosts = print::counted(hosts.into(), "new host", "new hosts");
        let time = print::counted(*minutes, "minute", "minutes");
        eprintln!("Paste this line on {hosts} within {time}, and keep it secret:");
    }
    print::secret(format_args!(
        "palisade setup{options} --join '{invitation}'"
    ));
    Ok(invitation)
}

/// The options that give a new host the networks of this one.
fn shared_options(config: &config::Config) -> String {
    let never_block =
        Vec::from_iter(config.firewall.never_block.iter().map(ToString::to_string)).join(",");
    let outside = Vec::from_iter(config.outside.allow.iter().map(ToString::to_string)).join(",");
    let option = format!(
        " --own-networks {}",
        if never_block.is_empty() {
            "none"
        } else {
            &never_block
        }
    );
    if outside.is_empty() {
        option
    } else {
        format!("{option} --outside-allow {outside}")
    }
}

/// Creates a join token. Its secret is generated here and printed once; the cluster gets only a key
/// that verifies it.
fn new_token(
    Issue {
        minutes,
        role,
        host,
        hosts: _,
    }: &Issue,
) -> Result<JoinToken, Failure> {
    let authority = oldest_authority(host)?;
    let mut id = [0; 16];
    let mut secret = [0; 32];
    for bytes in [id.as_mut_slice(), secret.as_mut_slice()] {
        getrandom::fill(bytes).map_err(|error| anyhow!("make a random token: {error}"))?;
    }
    let token = JoinToken::new(authority, id, secret);
    let verifier = token
        .verifier()
        .ok_or_else(|| anyhow!("make a key from the token"))?;
    let role = match role {
        Role::VoterCapable => HostRole::VoterCapable,
        Role::SensorOnly => HostRole::SensorOnly,
    };
    let verifier = HEXLOWER.encode(&verifier);
    let id = JoinTokenId::new(id).to_string();
    let body = PostJoinToken {
        id,
        verifier,
        role,
        seconds: minutes.saturating_mul(60),
    };
    requests::send::<IgnoredAny>(host, &api_change!(ISSUE_JOIN_TOKEN), &body)?;
    output::merge_into_result(&Issued {
        token: token.to_string(),
        id: body.id,
        role: body.role,
    });
    Ok(token)
}

/// The key hash of the oldest CA, by which a new host recognises the cluster.
fn oldest_authority(host: &Host) -> Result<[u8; 32], Failure> {
    if host.is_remote() {
        let cluster: Cluster = requests::get(host, &api_path!(SHOW_CLUSTER))?;
        let digits = cluster.authorities.first().map_or("", String::as_str);
        let hash = HEXLOWER
            .decode(digits.as_bytes())
            .ok()
            .and_then(|bytes| bytes.try_into().ok());
        return Ok(hash.context("the host names no authority yet; try again in a moment")?);
    }
    let ca = host.load_config()?.cluster.ca;
    let pem = config::text_file::read_pem(&ca).with_context(|| format!("read {}", ca.display()))?;
    Ok(authority_hash(pem.as_bytes()).with_context(|| format!("use {}", ca.display()))?)
}

fn list_tokens(arguments: &List) -> Result<(), Failure> {
    let tokens: api_types::List<_> = requests::get(&arguments.host, &api_path!(LIST_JOIN_TOKENS))?;
    let row = |token: &cluster::JoinToken| {
        [
            token.id.clone(),
            token.role.to_string(),
            format_time_or_never(Some(&token.expires)),
        ]
    };
    let empty = "no join tokens; `palisade cluster token add` makes one";
    Table {
        headings: ["ID", "ROLE", "EXPIRES"],
        row,
        empty,
    }
    .print(&tokens.items, arguments.format);
    Ok(())
}

pub(super) fn transfer(arguments: &Transfer) -> Result<(), Failure> {
    let to = host_id(&arguments.host, &arguments.to)?;
    requests::send::<IgnoredAny>(
        &arguments.host,
        &api_change!(TRANSFER_LEADERSHIP),
        &PostTransfer { to: to.clone() },
    )?;
    println!("host {to} is the leader");
    Ok(())
}

pub(super) fn remove(arguments: &Remove) -> Result<(), Failure> {
    let id = host_id(&arguments.host, &arguments.id)?;
    // This request fails for a caller who may remove hosts but not list their servers.
    let losses = requests::get::<HostServers>(
        &arguments.host,
        &api_path!(GET_HOST_SERVERS, Unencoded(&id)),
    )
    .map(|servers| servers.ties);
    let losses = String::from_iter(
        losses
            .iter()
            .flatten()
            .map(|tie| format!("  {}\n", escape_for_terminal(&tie.detail))),
    );
    if !arguments.confirm && io::stdin().is_terminal() {
        confirm_removal(&arguments.host, &id, &losses)?;
    }
    requests::send_empty::<IgnoredAny>(&arguments.host, &api_change!(REMOVE_HOST, Unencoded(&id)))?;
    println!("host {id} is removed; its id is never used again");
    if !losses.is_empty() {
        println!("with it the cluster has lost:\n{}", losses.trim_end());
    }
    println!(
        "Before you stop another host, wait until `palisade cluster status` shows an odd number of hosts with a vote \
         (leader and followers)."
    );
    Ok(())
}

fn confirm_removal(host: &Host, id: &str, losses: &str) -> Result<(), Failure> {
    let cluster: Cluster = requests::get(host, &api_path!(SHOW_CLUSTER))?;
    let row = cluster.hosts.iter().find(|row| row.id == id);
    let cells = row.map(|row| [row.name.as_str(), row.role.as_str(), row.status.as_str()]);
    let [name, role, status] = cells.unwrap_or(["unknown"; 3]).map(escape_for_terminal);
    let lost = if losses.is_empty() {
        String::new()
    } else {
        format!("With it the cluster loses:\n{losses}")
    };
    eprint!(
        "Host {id} is {name} ({role}, {status}). Removing it cannot be undone: the machine would have to join as a new host.\n\
         {lost}Remove it? [y/N] "
    );
    let mut answer = String::new();
    io::stdin()
        .read_line(&mut answer)
        .context("read the answer")?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(anyhow!("host {id} is not removed").into()),
    }
}

pub(super) fn exclude(arguments: &SetMode) -> Result<(), Failure> {
    let id = set_mode(arguments, EnforcementMode::Watch)?;
    println!("host {id} drops nothing any more; `palisade host include {id}` ends that");
    Ok(())
}

pub(super) fn include(arguments: &SetMode) -> Result<(), Failure> {
    let id = set_mode(arguments, EnforcementMode::Block)?;
    // `palisade panic-open` at the host, or the cluster's setting, may still stop all drops.
    println!("host {id} is not excluded; `palisade cluster status` shows what its firewall does");
    Ok(())
}

/// Sets a host's enforcement mode, and returns the host's id.
fn set_mode(
    SetMode { id, note, host }: &SetMode,
    mode: EnforcementMode,
) -> Result<String, Failure> {
    let id = host_id(host, id)?;
    requests::send::<IgnoredAny>(
        host,
        &api_change!(SET_HOST_MODE, Unencoded(&id)),
        &PutHostMode {
            mode,
            note: note.clone(),
        },
    )?;
    Ok(id)
}

/// The id of the host with this id or name.
fn host_id(host: &Host, id_or_name: &str) -> Result<String, Failure> {
    if id_or_name.parse::<u64>().is_ok() {
        return Ok(id_or_name.to_owned());
    }
    let cluster: Cluster = requests::get(host, &api_path!(SHOW_CLUSTER))?;
    cluster
        .hosts
        .into_iter()
        .find(|row| row.name == id_or_name)
        .map(|row| row.id)
        .ok_or_else(|| {
            Failure::Usage(format!(
                "'{id_or_name}' is not the id or name of a host; `palisade cluster status` lists them"
            ))
        })
}

pub(super) fn join(arguments: &Join) -> Result<(), Failure> {
    let host = NewHost {
        name: arguments.name.clone(),
        address: arguments.address,
        console: SocketAddr::new(arguments.address.ip(), arguments.console_port),
        plain_console: false,
        devices: arguments.devices.clone(),
        playback: None,
        firewall: if arguments.watch_only || arguments.witness {
            FirewallSwitch::Off
        } else {
            FirewallSwitch::On
        },
    };
    // Validate before joining, because the token can be used only once.
    provision::check_hosts(std::slice::from_ref(&host))?;
    let join_into = |folder: &Path| {
        provision::check_unused(folder)?;
        enrol(
            &host,
            arguments.witness,
            &arguments.own_addresses,
            arguments.via,
            &read_token(arguments)?,
            folder,
        )
    };
    let Some(folder) = &arguments.data else {
        let installation = Installation::new(&arguments.config, Path::new(DEFAULT_STATE_DIR))?;
        let staging = installation.prepare()?;
        join_into(&staging)?;
        return setup::install(&installation, &staging);
    };
    let Provisioned {
        host: id,
        configuration,
    } = join_into(folder)?;
    output::set_result_member("host", &id.to_string());
    output::set_result_member("configuration", &configuration.to_string_lossy());
    println!("host {id}: {}", configuration.display());
    println!("Run `palisade serve --config {}`.", configuration.display());
    Ok(())
}

/// Joins the cluster of the host `via`, and writes the new host's folder.
pub fn enrol(
    host: &NewHost,
    is_witness: bool,
    own_addresses: &[IpAddr],
    via: SocketAddr,
    token: &JoinToken,
    folder: &Path,
) -> Result<Provisioned, Failure> {
    let name = host.name.clone();
    let own_addresses = own_addresses.to_vec();
    let details = JoinDetails {
        name,
        address: host.address,
        own_addresses,
        level: LEVEL,
        is_witness,
    };
    let key = HostKey::generate().map_err(anyhow::Error::from)?;
    let (credentials, answer) = block_on(request_certificate(&details, via, token, &key))?;
    let JoinAnswer {
        cluster,
        host: id,
        members,
        first_members,
        unproven,
    } = answer;
    let joined = Joined {
        cluster,
        host: id,
        members,
        first_members: Some(first_members),
    };
    let configuration = provision::provision_joined(&joined, host, &credentials, folder).context(
        "set up this host; its token is used, so remove the host's id and issue a new token",
    )?;
    for address in unproven {
        eprintln!(
            "warning: this host could not show that {address} is its address, so its certificate lacks it and it can be blocked; \
             `palisade allow {address}` on a voter-capable host prevents that"
        );
    }
    Ok(Provisioned {
        host: id,
        configuration,
    })
}

fn read_token(arguments: &Join) -> Result<JoinToken, Failure> {
    let text = match arguments.token.as_deref() {
        None | Some("-") => secret::read("join token", arguments.token_file.as_deref())?,
        Some(text) => {
            eprintln!(
                "warning: other users can see --token; leave it out to be asked for the token, or use --token-file"
            );
            text.to_owned()
        }
    };
    JoinToken::parse(&text).map_err(|error| Failure::Usage(error.to_string()))
}

/// Connects from each of this host's addresses, since the leader accepts only addresses that it has
/// seen. These requests carry no join details, so they add no host. The answer to the real request
/// names the addresses that failed.
async fn prove_addresses(details: &JoinDetails, token: &JoinToken, via: SocketAddr, key: &HostKey) {
    for source in details
        .own_addresses
        .iter()
        .copied()
        .chain([details.address.ip()])
    {
        drop(join::join_from(Some(source), token, via, key, Vec::new().into()).await);
    }
}

async fn request_certificate(
    details: &JoinDetails,
    mut via: SocketAddr,
    token: &JoinToken,
    key: &HostKey,
) -> Result<(Credentials, JoinAnswer), Failure> {
    for _ in 0..MAX_REDIRECTS {
        prove_addresses(details, token, via, key).await;
        let answer = join::join(token, via, key, details.encode().into()).await;
        match answer.map_err(anyhow::Error::from)? {
            Certified::Elsewhere { address } => via = address,
            Certified::Refused { reason } => return Err(Failure::Refused(reason)),
            Certified::Issued {
                certificate_pem,
                ca_pem,
                details,
            } => {
                let answer = JoinAnswer::decode(&details);
                let answer =
                    answer.ok_or_else(|| anyhow!("read the leader's answer: it is damaged"))?;
                return Ok((
                    Credentials {
                        certificate_pem,
                        key_pem: key.pem(),
                        ca_pem,
                    },
                    answer,
                ));
            }
        }
    }
    Err(Failure::NoLeader)
}
