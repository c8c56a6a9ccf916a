//! `palisade server`: creates, shows, changes, starts, stops, clones and deletes servers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use api_types::compute::{
    PatchServer, PostServer, PostServerClone, PutServerMac, PutServerRootPassword, Server,
    ServerCreated, ServerOptions, ServerProtection, ServerWithUsage, Task,
};
use clap::{ArgGroup, Args, Subcommand};
use log_format::event::{AllowedAddress, Cpus};
use serde::Serialize;

use super::service::{self, Checks};
use super::{
    archives, calls, copy, deleted, exec, image, listing, logs, metrics, power, test_call,
};
use crate::client::{ChangeRequest, parse_non_empty};
use crate::compute::{NameArguments, display, parse_size, parse_word, submit, submit_empty};
use crate::copies::safety;
use crate::copies::safety::Safety;
use crate::copies::snapshots;
use crate::customers::limits;
use crate::customers::limits::Limits;
use crate::failover::{move_warnings, switch};
use crate::networks::{addresses, forwards, ports};
use crate::print::escape_for_terminal;
use crate::protection::address::seconds;
use crate::requests::{Received, get, send};
use crate::tasks::Wait;
use crate::tasks::idle::{IdleArguments, WhenIdle};
use crate::tasks::multiple_servers::ServerListArguments;
use crate::{Failure, Format, output, secret};

const BACKUP_EXCLUSION_VALUES: [&str; 3] = ["never", "next", "always"];

#[derive(Subcommand)]
pub enum Command {
    /// Make a virtual server and start it
    Add(Box<Create>),
    /// List, search and sort the virtual servers
    List(listing::Arguments),
    /// Show a virtual server with its storage and its busiest processes
    Show {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        server: NameArguments,
    },
    /// Start virtual servers
    Start(ServerListArguments),
    /// Ask virtual servers to stop, and kill each after its grace period
    Stop {
        /// Seconds until the server is killed, up to 600 [default: the server's setting, initially
        /// 60]
        #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
        grace: Option<u32>,
        #[command(flatten)]
        idle: WhenIdle,
        #[command(flatten)]
        servers: ServerListArguments,
    },
    /// Restart virtual servers, each one when it has no calls
    Restart {
        #[command(flatten)]
        idle: IdleArguments,
        #[command(flatten)]
        servers: ServerListArguments,
    },
    /// Run a command in a container, or in a VM with a guest agent. Its input, output and exit code
    /// pass through
    ///
    /// In a VM the command cannot be interactive, and its input and output may each have up to 16
    /// MiB. Users of the host can see the arguments, so give passwords on standard input.
    Exec {
        #[command(flatten)]
        target: exec::Arguments,
        /// The program and its arguments
        #[arg(last = true, required = true, value_name = "COMMAND")]
        command: Vec<String>,
    },
    /// Run a command in many servers, in each one when it has no calls. A server in which it fails
    /// is rolled back, and the batch stops
    Update(crate::tasks::updates::Arguments),
    /// List the batches of updates, or follow one, cancel it, or show a server's output
    Updates(crate::tasks::updates::Show),
    /// Open a shell in a container
    Shell(exec::Arguments),
    /// Open the serial console of a VM, or a shell in a container. Ctrl-] leaves the console
    Console(NameArguments),
    /// Set a running server's root password from standard input. A VM needs a guest agent
    Password(NameArguments),
    /// Take the ISO out of a VM's drive
    Eject(NameArguments),
    /// Show what a server has printed, also before its last restarts
    Logs {
        #[command(flatten)]
        server: NameArguments,
        /// Keep printing the server's output
        #[arg(long, short)]
        follow: bool,
    },
    /// List a server's calls, with the causes of failures and bad audio
    Calls {
        #[command(flatten)]
        server: NameArguments,
        #[command(flatten)]
        options: calls::ListOptions,
    },
    /// Show the SIP messages of a call or an account
    Trace {
        #[command(flatten)]
        server: NameArguments,
        #[command(flatten)]
        options: calls::TraceOptions,
    },
    /// Show a server's call quality for each office and trunk
    Quality {
        #[command(flatten)]
        server: NameArguments,
        #[command(flatten)]
        options: calls::QualityOptions,
    },
    /// List the phones that are registered at a server, or have lapsed in the last 24 hours
    ///
    /// The number of phones is `unknown` if they use TLS and the server does not mirror SIP over
    /// HEP, or if the host has not yet watched long enough to see every phone register.
    Phones {
        #[command(flatten)]
        server: NameArguments,
        /// Only the accounts that cannot register, with the likely cause
        #[arg(long)]
        failing: bool,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Show CPU, memory, disk, traffic, phones and calls of a server over time
    ///
    /// The history follows a server that is moved or taken over. Backups do not contain it.
    History(metrics::History),
    /// Copy a file or a folder into a server, out of it, or out of a container's snapshot or backup
    ///
    /// Folders are merged, a replaced file keeps its owner and mode, and an interrupted transfer
    /// changes nothing. A VM needs `sh`, `tar` and room in /var/tmp.
    ///
    /// Restore Asterisk's voicemail into a folder that does not exist yet, since old messages would
    /// replace new ones with the same number.
    Cp(copy::Arguments),
    #[command(flatten)]
    Snapshots(snapshots::Command),
    /// Replicate servers to other hosts or sites now, with each of their replication jobs
    Copy(ServerListArguments),
    /// Back virtual servers up now, with each of their backup jobs
    Backup(ServerListArguments),
    /// Give a virtual server another name
    Rename {
        #[command(flatten)]
        server: NameArguments,
        /// The new name
        new: String,
    },
    /// Change a server's limits, replication, failover, backups, anti-spoofing filter or protection
    Set(Box<Set>),
    /// Add, change or remove an address of a virtual server
    #[command(subcommand)]
    Address(addresses::Command),
    /// Forward ports of an outside address to a virtual server
    #[command(subcommand)]
    Forward(forwards::Command),
    /// Show or change who may connect to each port of a server, and show who has connected
    Ports(ports::Arguments),
    /// Register at a telephone system, call its echo, and show set-up time, audio and MOS
    ///
    /// The call uses SIP over UDP and G.711 without encryption. It enters at the server's port on
    /// its host, so it tests no switch, router or carrier. The exit code is 1 if it fails.
    TestCall(test_call::Arguments),
    /// Change the MAC address of a virtual server's first interface
    Mac {
        #[command(flatten)]
        server: NameArguments,
        /// The new address, such as 02:00:5e:10:00:01
        mac: String,
        /// Change the MAC address at once and announce it on the network, instead of at the next
        /// start
        #[arg(long)]
        live: bool,
    },
    /// Clone a server on its host, and start the clone with new addresses
    Clone(CloneServer),
    /// Stop a server and delete it. Its backups stay, and its data is kept for seven days
    Remove {
        /// Do not ask for confirmation. The question is only asked on a terminal
        #[arg(long)]
        yes: bool,
        /// Erase its data at once, or that of a server that is deleted already
        #[arg(long)]
        purge: bool,
        #[command(flatten)]
        target: ServerWaitArguments,
    },
    /// Bring a deleted server back. `palisade server list --deleted` lists them
    Undelete {
        /// The server's new name [default: its former name]
        #[arg(long = "as", value_name = "NEW", value_parser = parse_non_empty)]
        new: Option<String>,
        #[command(flatten)]
        target: ServerWaitArguments,
    },
    #[command(flatten)]
    Archives(archives::Command),
    #[command(flatten)]
    Switch(switch::Command),
}

/// The arguments that name a virtual server and say whether the command waits for the result.
#[derive(Args)]
pub struct ServerWaitArguments {
    #[command(flatten)]
    pub(crate) server: NameArguments,
    #[command(flatten)]
    pub(crate) wait: Wait,
}

#[derive(Args)]
struct NicArguments {
    /// The server's network [default: the only network, or for a clone the original's network]
    #[arg(long, value_name = "NAME")]
    network: Option<String>,
    /// The server's IP address [default: the next free one]
    #[arg(long)]
    address: Option<String>,
    /// The server's MAC address [default: a new one]
    #[arg(long)]
    mac: Option<String>,
}

#[derive(Args)]
pub struct Create {
    #[command(flatten)]
    target: ServerWaitArguments,
    /// A template of `palisade template list` [default: busybox]
    #[arg(long, value_name = "NAME", conflicts_with = "image")]
    template: Option<String>,
    /// An image of `palisade image list`; or a path on the server's host, with :TAG if it holds
    /// several images; or docker://…. For qemu, the path of a disk: qcow2, raw, VMDK, VHDX or OVA
    #[arg(long, value_name = "NAME|PATH")]
    image: Option<String>,
    /// Install a VM on an empty disk of --disk: from an ISO of `palisade image list`, or a path on
    /// the server's host
    #[arg(long, value_name = "NAME|PATH", conflicts_with_all = ["template", "image"])]
    iso: Option<String>,
    /// Read the root password from standard input. An image needs this or --ssh-key
    #[arg(long)]
    root_password_stdin: bool,
    /// Let root sign in with the public keys in this file. It can be repeated
    #[arg(long, value_name = "FILE")]
    ssh_key: Vec<PathBuf>,
    /// Give this file to cloud-init in a VM
    #[arg(long, value_name = "FILE")]
    user_data: Option<PathBuf>,
    /// How a VM boots [default: bios]
    #[arg(long, value_parser = ["bios", "uefi"])]
    firmware: Option<String>,
    /// The CPU model that a VM sees. Live migration between unlike hosts needs a named one
    /// [default: host]
    #[arg(long, value_name = "MODEL", value_parser = CPU_MODELS)]
    cpu_model: Option<String>,
    /// Set a variable for the container's first process. It can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
    /// The container's time zone, such as Europe/Berlin [default: that of its host]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    #[command(flatten)]
    nic: NicArguments,
    /// The server's memory, such as 64M or 2G [default: 512M]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// The CPU limit in processors, such as 2 or 1.5 [default: no limit; for qemu 1]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    cpus: Option<Cpus>,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    checks: Checks,
    #[command(flatten)]
    safety: Safety,
    /// Seconds that the server gets to shut down before it is killed [default: 60]
    #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
    grace: Option<u32>,
    /// The server's priority in a failover, a drain and a boot of its host, 0 to 1000; a higher one
    /// comes first [default: 0]
    #[arg(long, value_name = "N", value_parser = parse_priority, allow_negative_numbers = true)]
    priority: Option<u32>,
    /// The host that runs the server, or `auto` for the one that spreads servers best [default: the
    /// host that receives this command while it has memory and room to spare, and else the host
    /// with the most]
    #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
    on: Option<String>,
    /// The storage pool for the server's volume [default: the host's first]
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// The customer that owns the server [default: system]
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// lxc for a container, qemu for a VM [default: lxc]
    #[arg(long, value_parser = ["lxc", "qemu"])]
    engine: Option<String>,
    /// Let qemu emulate the CPU where virtualization is not active. That is many times slower
    #[arg(long)]
    allow_emulation: bool,
    /// Do not start the server after creating it
    #[arg(long)]
    no_start: bool,
}

#[derive(Args)]
pub struct CloneServer {
    #[command(flatten)]
    target: ServerWaitArguments,
    /// The name of the clone
    #[arg(value_parser = parse_non_empty)]
    new: String,
    #[command(flatten)]
    nic: NicArguments,
    /// Include the clone in this replication job, to a host or to a site
    #[arg(long, value_name = "JOB")]
    replicate: Option<String>,
    /// When backup jobs skip the clone [default: never]
    #[arg(long, value_name = "WHEN", value_parser = BACKUP_EXCLUSION_VALUES)]
    exclude_from_backup: Option<String>,
    /// Do not start the clone after making it
    #[arg(long)]
    no_start: bool,
    /// Let the clone register at the original's carriers, which then send the calls to it
    #[arg(long)]
    with_trunks: bool,
}

#[derive(Args)]
#[command(group = ArgGroup::new("changes").required(true).multiple(true).args(CHANGES).args(limits::OPTIONS).args(service::OPTIONS).args(safety::OPTIONS))]
pub struct Set {
    #[command(flatten)]
    server: NameArguments,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    checks: Checks,
    #[command(flatten)]
    safety: Safety,
}

const CPU_MODELS: [&str; 4] = ["host", "x86-64-v2", "x86-64-v3", "qemu64"];

/// The ids of the options in [`Changes`].
const CHANGES: [&str; 16] = [
    "trunk_prefix",
    "home_country",
    "always_call",
    "cpu_model",
    "trunks",
    "firmware",
    "partition",
    "memory",
    "cpus",
    "grace",
    "priority",
    "time_zone",
    "exclude_from_backup",
    "rule",
    "bad_registrations_per_minute",
    "disallow_address",
];

#[derive(Args)]
#[group(skip)]
struct Changes {
    /// Whether the server may use its trunks. home stops only international and premium-rate calls.
    /// off stops all SIP with carriers, emergency calls too; a clone beside its original starts
    /// with off
    #[arg(long, value_name = "on|home|off", value_parser = ["on", "home", "off"], hide_possible_values = true)]
    trunks: Option<String>,
    /// The country in which its calls are domestic, such as DE; '' to use the customer's country,
    /// or else one learned from the calls, or else the cluster's
    #[arg(long, value_name = "COUNTRY")]
    home_country: Option<String>,
    /// Other countries that count as domestic, such as FR,AT; '' for none
    #[arg(long, value_name = "COUNTRIES")]
    always_call: Option<String>,
    /// The prefixes that the server puts before the numbers that it sends to its carriers, such as
    /// 002345; '' for none. Palisade also learns them from answered calls
    #[arg(long, value_name = "PREFIXES")]
    trunk_prefix: Option<String>,
    /// Give the server, with its snapshots and backups, to this customer
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// The server's memory, such as 2G
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// The CPU limit in processors, such as 2 or 1.5; 0 means no limit
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    cpus: Option<Cpus>,
    /// Seconds that the server gets to shut down before it is killed, up to 600
    #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
    grace: Option<u32>,
    /// The server's priority in a failover, a drain and a boot of its host, 0 to 1000; a higher one
    /// comes first
    #[arg(long, value_name = "N", value_parser = parse_priority, allow_negative_numbers = true)]
    priority: Option<u32>,
    /// How a VM boots from its next start on
    #[arg(long, value_parser = ["bios", "uefi"])]
    firmware: Option<String>,
    /// The CPU model that a VM sees from its next start
    #[arg(long, value_name = "MODEL", value_parser = CPU_MODELS)]
    cpu_model: Option<String>,
    /// A container's time zone, such as Europe/Berlin; '' leaves it to the guest
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// When backup jobs skip this server
    #[arg(long, value_name = "WHEN", value_parser = BACKUP_EXCLUSION_VALUES)]
    exclude_from_backup: Option<String>,
    /// The mode of a rule for attacks on this server: off, observe, enforce, or cluster for the
    /// cluster's setting
    #[arg(long, value_name = "RULE=MODE", value_parser = parse_rule_and_mode)]
    rule: Vec<(String, String)>,
    /// Block a source after N failed authentications a minute at this server; 0 uses the cluster's
    /// setting
    #[arg(long, value_name = "N")]
    bad_registrations_per_minute: Option<u32>,
    /// Remove an address of --allow-address. It can be repeated
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    disallow_address: Vec<AllowedAddress>,
}

fn parse_grace_seconds(text: &str) -> Result<u32, String> {
    // Set no upper limit here: the host refuses a time that is too long, and names the maximum.
    text.parse()
        .or_else(|_| seconds(text))
        .map(|seconds: u64| seconds.try_into().unwrap_or(u32::MAX))
}

fn parse_priority(text: &str) -> Result<u32, &'static str> {
    text.trim()
        .parse()
        .map_err(|_| "not a priority; use a number from 0 to 1000")
}

fn parse_rule_and_mode(text: &str) -> Result<(String, String), &'static str> {
    let (rule, mode) = text
        .split_once('=')
        .ok_or("write a rule and its mode, such as sweep=observe")?;
    Ok((rule.to_owned(), mode.to_owned()))
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(arguments) => create(arguments),
        Command::List(arguments) => listing::run(arguments),
        Command::Show {
            format,
            server: NameArguments { name, host },
        } => {
            let server: Received<ServerWithUsage> = get(host, &api_path!(SHOW_SERVER, name))?;
            match format {
                Format::Text => display::print_server_details(
                    &server,
                    ports::fetch_visits(host, &server.server).as_ref(),
                    test_call::rows(host, &server.server),
                ),
                Format::Json => output::print_indented(&server),
            }
            Ok(())
        }
        Command::Start(servers) => servers.for_each_server(power::start),
        Command::Stop {
            grace,
            idle,
            servers,
        } => servers.for_each_server(|target| power::stop(target, *grace, *idle)),
        Command::Rename {
            server: NameArguments { name, host },
            new,
        } => {
            let form = PatchServer {
                name: Some(new.clone()),
                ..PatchServer::default()
            };
            submit(host, &api_change!(CHANGE_SERVER, name), &form)?;
            println!("{name} is now called {new}");
            Ok(())
        }
        Command::Set(arguments) => change_settings(arguments),
        Command::Address(command) => addresses::run(command),
        Command::Forward(command) => forwards::run(command),
        Command::Ports(arguments) => ports::run(arguments),
        Command::TestCall(arguments) => test_call::run(arguments),
        Command::Mac {
            server: NameArguments { name, host },
            mac,
            live,
        } => {
            let form = PutServerMac {
                mac: mac.clone(),
                live: *live,
            };
            submit(host, &api_change!(SET_SERVER_MAC, name), &form)?;
            let server = if *live {
                display::wait_until_settled(host, name)?
            } else {
                get(host, &api_path!(SHOW_SERVER, name))?
            };
            output::push("servers", &server);
            println!(
                "{name} has the MAC address {}",
                display::format_mac(&server)
            );
            Ok(())
        }
        Command::Clone(arguments) => clone_server(arguments),
        Command::Restart { idle, servers } => {
            servers.for_each_server(|target| power::restart(target, *idle))
        }
        Command::Exec { target, command } => exec::run(target, command),
        Command::Update(arguments) => crate::tasks::updates::run(arguments),
        Command::Updates(arguments) => crate::tasks::updates::show(arguments),
        Command::Shell(target) => exec::run(target, &[]),
        Command::Console(server) => exec::run_session(server, Default::default()),
        Command::Password(server) => set_password(server),
        Command::Eject(server) => eject(server),
        Command::Copy(servers) => servers.for_each_server(|target| {
            let request = api_change!(REPLICATE_SERVER, target.server.name);
            safety::run_jobs_now(target, &request)
        }),
        Command::Backup(servers) => servers.for_each_server(|target| {
            let request = api_change!(BACK_UP_SERVER, target.server.name);
            safety::run_jobs_now(target, &request)
        }),
        Command::Logs { server, follow } => logs::run(server, *follow),
        Command::Phones {
            server,
            failing,
            format,
        } => service::list_phones(server, *failing, *format),
        Command::Calls { server, options } => calls::list(calls::scope_of_server(server), options),
        Command::Trace { server, options } => calls::trace(calls::scope_of_server(server), options),
        Command::Quality { server, options } => {
            calls::quality(calls::scope_of_server(server), options)
        }
        Command::History(arguments) => metrics::show_history(arguments),
        Command::Cp(arguments) => copy::run(arguments),
        Command::Snapshots(command) => snapshots::run(command),
        Command::Remove { yes, purge, target } => deleted::delete_server(target, *yes, *purge),
        Command::Undelete { new, target } => deleted::undelete_server(target, new.as_ref()),
        Command::Archives(command) => archives::run(command),
        Command::Switch(command) => switch::run(command),
    }
}

impl ServerWaitArguments {
    /// Starts a task for this server and returns it once it is done; `None` with `--no-wait`.
    pub(crate) fn run_task(
        &self,
        request: &ChangeRequest,
        form: &impl Serialize,
    ) -> Result<Option<Task>, Failure> {
        self.wait
            .wait_for_task(&self.server.host, &send(&self.server.host, request, form)?)
    }
}

impl Create {
    fn form(&self) -> Result<PostServer, Failure> {
        let keys: Vec<_> = self
            .ssh_key
            .iter()
            .map(|file| read_ssh_keys(file))
            .collect::<Result<_, _>>()?;
        let allowed = self
            .limits
            .updated_allowed_addresses(|| Ok(Vec::new()), &[])?;
        let options = ServerOptions {
            memory_bytes: self.memory,
            cpus: self.cpus.map(Cpus::to_decimal),
            grace_seconds: self.grace,
            priority: self.priority,
            firmware: parse_word(&self.firmware),
            cpu_model: self.cpu_model.clone(),
            time_zone: self.time_zone.clone(),
            ..self.limits.to_options(allowed)
        };
        let options = self.safety.add_to(self.checks.add_to(options));
        Ok(PostServer {
            name: self.target.server.name.clone(),
            template: self.template.clone(),
            image: self
                .image
                .as_deref()
                .map(image::name_or_source)
                .transpose()?,
            iso: self.iso.as_deref().map(image::name_or_source).transpose()?,
            ssh_keys: keys.concat(),
            env: self.env.clone(),
            user_data: self
                .user_data
                .as_deref()
                .map(read_user_data)
                .transpose()?
                .unwrap_or_default(),
            root_password: self
                .root_password_stdin
                .then(secret::read_password)
                .transpose()?,
            network: self.nic.network.clone(),
            address: self.nic.address.clone(),
            mac: self.nic.mac.clone(),
            host: self.on.clone(),
            pool: self.pool.clone(),
            customer: self.customer.clone(),
            engine: parse_word(&self.engine),
            allow_emulation: self.allow_emulation,
            start: Some(!self.no_start),
            ..PostServer::from(options)
        })
    }
}

fn create(arguments: &Create) -> Result<(), Failure> {
    let ServerWaitArguments {
        server: NameArguments { name, host },
        wait,
    } = &arguments.target;
    let form = arguments.form()?;
    move_warnings::confirm_new_server(host, &form)?;
    let created: ServerCreated = send(host, &api_change!(CREATE_SERVER), &form)?;
    let task = wait.wait_for_task(host, &created.started)?;
    let started = task.map_or(Ok(()), |task| display::wait_and_print_location(host, &task));
    // Print the accounts first: the server exists even if it does not start, and its passwords are
    // never shown again.
    print_accounts(&created);
    if arguments.iso.is_some() && started.is_ok() {
        println!(
            "its installer shows in the console's tab Screen; afterwards run `palisade server eject {name}`"
        );
    }
    started
}

fn set_password(NameArguments { name, host }: &NameArguments) -> Result<(), Failure> {
    let request = api_change!(SET_SERVER_ROOT_PASSWORD, name);
    submit(
        host,
        &request,
        &PutServerRootPassword {
            root_password: secret::read_password()?,
        },
    )?;
    output::set_result_member("name", name);
    println!("root of {name} has the new password");
    Ok(())
}

fn eject(NameArguments { name, host }: &NameArguments) -> Result<(), Failure> {
    let Some(iso) = get::<Server>(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )?
    .iso
    else {
        output::set_result_member("ejected", &None::<String>);
        println!("{name} has no ISO");
        return Ok(());
    };
    submit_empty(host, &api_change!(EJECT_SERVER_ISO, name))?;
    display::wait_until_settled(host, name)?;
    output::set_result_member("ejected", &iso);
    println!("ejected {} from {name}", escape_for_terminal(&iso));
    Ok(())
}

/// The text of a file for cloud-init. A script with the line ends of Windows would not run.
fn read_user_data(file: &Path) -> Result<String, Failure> {
    let read_error =
        |why: String| Failure::Usage(format!("read the user data '{}': {why}", file.display()));
    config::text_file::read_unpacked(file).map_err(|error| read_error(error.to_string()))
}

/// The lines of a file of public keys, without empty ones and comments.
pub(crate) fn read_ssh_keys(file: &Path) -> Result<Vec<String>, Failure> {
    let read_error =
        |why: String| Failure::Usage(format!("read the SSH key '{}': {why}", file.display()));
    let text = config::text_file::read(file).map_err(|error| read_error(error.to_string()))?;
    if text.contains("PRIVATE KEY") || text.starts_with("PuTTY-User-Key-File") {
        return Err(read_error(
            "it is a private key; give its public one, such as ~/.ssh/id_ed25519.pub".to_owned(),
        ));
    }
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let keys = Vec::from_iter(lines.map(str::to_owned));
    if keys.is_empty() {
        Err(read_error(
            "it holds no key; `ssh-keygen` makes one".to_owned(),
        ))
    } else {
        Ok(keys)
    }
}

pub(crate) fn print_accounts(
    ServerCreated {
        accounts,
        echo_number,
        ..
    }: &ServerCreated,
) {
    // The JSON result already has the passwords, and standard error often goes to a log.
    if output::is_json() {
        return;
    }
    let Some(echo) = echo_number else { return };
    println!("its SIP accounts, whose passwords are shown only now:");
    for account in accounts {
        println!(
            "  {}  {}",
            escape_for_terminal(&account.number),
            escape_for_terminal(&account.password)
        );
    }
    println!("call {} to hear your echo", escape_for_terminal(echo));
}

fn clone_server(
    CloneServer {
        target,
        new,
        nic,
        replicate,
        exclude_from_backup,
        no_start,
        with_trunks,
    }: &CloneServer,
) -> Result<(), Failure> {
    let NicArguments {
        network,
        address,
        mac,
    } = nic;
    let form = PostServerClone {
        name: new.clone(),
        network: network.clone(),
        address: address.clone(),
        mac: mac.clone(),
        replicate: replicate.clone(),
        exclude_from_backup: parse_word(exclude_from_backup),
        start: no_start.then_some(false),
        with_trunks: *with_trunks,
    };
    let task = target.run_task(&api_change!(CLONE_SERVER, target.server.name), &form)?;
    task.map_or(Ok(()), |task| {
        display::wait_and_print_location(&target.server.host, &task)
    })
}

impl Changes {
    /// The server's own rules with these changes, since a request replaces all of them.
    fn updated_protection(&self, server: Server) -> ServerProtection {
        let mut rules = BTreeMap::from_iter(server.rules);
        for (rule, mode) in &self.rule {
            match mode.as_str() {
                "cluster" => rules.remove(rule),
                mode => rules.insert(rule.clone(), mode.into()),
            };
        }
        let limit = self
            .bad_registrations_per_minute
            .or(server.bad_registrations_per_minute);
        ServerProtection {
            rules,
            bad_registrations_per_minute: limit.filter(|limit| *limit > 0),
        }
    }
}

/// Builds the request for `server set`. Rules and allowed addresses are sent as whole lists, so
/// their current values come from `present`.
fn settings_form(set: &Set, present: Server) -> Result<PatchServer, Failure> {
    let Set {
        changes,
        limits,
        checks,
        safety,
        ..
    } = set;
    let allowed = limits.updated_allowed_addresses(
        || Ok(present.allowed_addresses.clone()),
        &changes.disallow_address,
    )?;
    let changes_rules = !changes.rule.is_empty() || changes.bad_registrations_per_minute.is_some();
    let options = ServerOptions {
        memory_bytes: changes.memory,
        cpus: changes.cpus.map(Cpus::to_decimal),
        grace_seconds: changes.grace,
        priority: changes.priority,
        firmware: parse_word(&changes.firmware),
        cpu_model: changes.cpu_model.clone(),
        time_zone: changes.time_zone.clone(),
        ..limits.to_options(allowed)
    };
    let options = safety.add_to(checks.add_to(options));
    Ok(PatchServer {
        customer: changes.customer.clone(),
        trunks: parse_word(&changes.trunks),
        home_country: changes.home_country.clone(),
        always_call: changes.always_call.as_deref().map(super::calls::split_list),
        trunk_prefixes: changes
            .trunk_prefix
            .as_deref()
            .map(super::calls::split_list),
        exclude_from_backup: parse_word(&changes.exclude_from_backup),
        protection: changes_rules.then(|| changes.updated_protection(present)),
        ..PatchServer::from(options)
    })
}

fn change_settings(set: &Set) -> Result<(), Failure> {
    let Set {
        server: NameArguments { name, host },
        changes,
        limits,
        safety,
        ..
    } = set;
    let read_path = format!("{}?usage=false", api_path!(SHOW_SERVER, name));
    let _: serde::de::IgnoredAny = crate::requests::read_modify_write(
        host,
        &read_path,
        &api_change!(CHANGE_SERVER, name),
        |present| settings_form(set, present),
    )?;
    let affects_engine = [
        changes.memory.is_some(),
        changes.cpus.is_some(),
        changes.time_zone.is_some(),
        changes.trunks.is_some() || changes.home_country.is_some() || changes.always_call.is_some(),
        changes.trunk_prefix.is_some(),
    ]
    .contains(&true);
    let mut follow_up_notes = String::new();
    if affects_engine || *limits != Limits::default() || !changes.disallow_address.is_empty() {
        let (server, is_applied) = display::wait_until_changes_applied(host, name)?;
        if !is_applied && !server.settled {
            display::wait_until_settled(host, name)?;
        }
        let parts = [
            (changes.memory.is_some(), "the memory applies"),
            (changes.cpus.is_some(), "the processors apply"),
        ];
        let parts = parts
            .into_iter()
            .filter(|(is_changed, _)| *is_changed && !is_applied);
        follow_up_notes.extend(parts.map(|(_, clause)| format!("; {clause} at its next start")));
    }
    if safety.names_other_servers() {
        follow_up_notes += "; `palisade host balance` shows the moves that this needs";
    }
    println!("changed {name}{follow_up_notes}");
    if changes.trunks.as_deref() == Some("off") {
        eprintln!(
            "{name} now drops emergency calls too; --trunks home stops only foreign and premium numbers"
        );
    }
    if changes.customer.is_some() {
        crate::networks::forwards::print_lost(get::<Server>(host, &read_path)?.lost.as_ref());
    }
    Ok(())
}
