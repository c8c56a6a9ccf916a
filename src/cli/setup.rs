//! `palisade setup`: makes a machine a host, with its bridge, its files, its services and its pool.
//!
//! Each step first looks at what is there. So a second run changes nothing, and finishes a run that
//! was interrupted. The disk is erased only after the cluster has admitted the host.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads answers, writes files and runs the system's tools"
)]

mod answers;
mod arguments;
mod bridge;
mod disks;
mod first_host;
mod home;
mod identity;
mod machine;
mod pool;
mod prompter;

use std::fs;
use std::path::Path;

use anyhow::Context;
use api_types::cluster::Cluster;
use config::Config;
use config::installation::{DEFAULT_STATE_DIR, InstallError, Installation};
use log_format::ids::HostId;
use serde_json::{Map, Value};

pub(crate) use self::answers::Invitation;
pub use self::arguments::Arguments;
use self::identity::Identity;
use self::prompter::Prompter;
use super::cluster::check;
use super::finding::{Health, print_findings};
use super::host::DEFAULT_CONFIG_PATH;
use super::{Failure, Format, Host, cluster, output, print, requests};

/// The marker of an unfinished setup. It exists from when a new host's first file is written until
/// setup has printed its last line.
const UNFINISHED_MARKER: &str = "/etc/palisade/setup-unfinished";
const UNIT: &str = "palisade.service";
/// The default number of invited hosts. With the first host, they make the three that a failover
/// needs.
const DEFAULT_INVITED_HOSTS: u8 = 2;

/// What a run has done, for its last lines and its JSON.
#[derive(Default)]
struct Outcome {
    changes: Vec<String>,
    members: Map<String, Value>,
}

impl Outcome {
    fn record_change(&mut self, description: impl Into<String>) {
        let description = description.into();
        println!("{}", print::escape_for_terminal(&description));
        self.changes.push(description);
    }

    fn set(&mut self, member: &str, value: impl ToString) {
        self.members
            .insert(member.to_owned(), value.to_string().into());
    }

    /// Shows a secret once: as text below its heading, or in the JSON.
    fn show_secret(&mut self, member: &str, heading: &str, secret: &str) {
        self.set(member, secret);
        print::secret(format_args!("\n{heading}\n  {secret}\n"));
    }
}

impl From<InstallError> for Failure {
    fn from(error: InstallError) -> Self {
        match error {
            InstallError::Used(_)
            | InstallError::Installed(_)
            | InstallError::Unfinished(_)
            | InstallError::Running(_) => Self::Refused(error.to_string()),
            InstallError::Configuration(error) => error.into(),
            InstallError::Failed(error) => Self::Failed(error),
        }
    }
}

pub fn run(arguments: &Arguments) -> Result<(), Failure> {
    let installation = Installation::new(&arguments.config, &arguments.state)?;
    if let Some(folder) = &arguments.from {
        return install(&installation, folder);
    }
    let options = &arguments.given;
    if options.witness
        && (options.needs_service() || arguments::unless_none(&options.devices).is_some())
    {
        let advice = "a witness runs nothing; leave out --devices, and the options for servers and for the first host";
        return Err(Failure::Usage(advice.to_owned()));
    }
    let prompter = Prompter::for_options(options);
    if prompter == Prompter::Piped {
        let staging = installation.prepare()?;
        let identity = Identity::ask(arguments, prompter, || Ok(None))?;
        identity.write(&staging)?;
        return install(&installation, &staging);
    }
    let mut outcome = Outcome::default();
    let result = output::without_recording_result(|| {
        match reason_service_is_unavailable(arguments) {
            None if options.witness => set_up_witness(arguments, &installation, &mut outcome),
            None => set_up_whole_host(arguments, &installation, &mut outcome),
            Some(reason) if arguments.given.needs_service() => Err(Failure::Refused(format!(
                "{reason}, so setup only writes the host's files; leave out the options for servers and for the first host"
            ))),
            Some(_) => set_up_files_only(arguments, &installation, &mut outcome),
        }
    });
    if result.is_ok() && outcome.changes.is_empty() {
        println!("Nothing was changed.");
    }
    output::merge_into_result(&outcome.members);
    output::set_result_member("changed", &!outcome.changes.is_empty());
    output::set_result_member("changes", &outcome.changes);
    result
}

fn reason_service_is_unavailable(arguments: &Arguments) -> Option<&'static str> {
    if arguments.config != Path::new(DEFAULT_CONFIG_PATH)
        || arguments.state != Path::new(DEFAULT_STATE_DIR)
    {
        Some("the service does not use this --config or --state")
    } else if !rustix::process::geteuid().is_root() {
        Some("you are not root")
    } else if !Path::new("/run/systemd/system").exists()
        || !machine::succeeds("systemctl", &["cat", UNIT])
    {
        Some("this machine lacks systemd or the package's service")
    } else {
        None
    }
}

fn set_up_files_only(
    arguments: &Arguments,
    installation: &Installation,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    if !resume_and_check_installed(arguments, installation, outcome)? {
        let staging = installation.prepare()?;
        Identity::ask(arguments, Prompter::for_options(&arguments.given), || {
            Ok(None)
        })?
        .write(&staging)?;
        install_staged_files(installation, &staging, outcome)?;
    }
    let config = load_and_record_config(installation, outcome)?;
    print_findings(&check::findings(&config), Format::Text)?;
    print_how_to_start(installation.configuration());
    Ok(())
}

fn set_up_witness(
    arguments: &Arguments,
    installation: &Installation,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    let _setup_lock = machine::lock()?;
    let is_new = !resume_and_check_installed(arguments, installation, outcome)?;
    if is_new {
        let staging = installation.prepare()?;
        Identity::ask(arguments, Prompter::for_options(&arguments.given), || {
            Ok(None)
        })?
        .write(&staging)?;
        install_staged_files(installation, &staging, outcome)?;
    }
    let config = load_and_record_config(installation, outcome)?;
    let host = Host::local(installation.configuration());
    start_service_and_wait(&config, &host, outcome)?;
    if !is_new && !is_witness(&host)? {
        let advice = "to make it one, remove it from its cluster and purge the package";
        return Err(Failure::Refused(format!(
            "the host {} is no witness; {advice}",
            config.name
        )));
    }
    println!(
        "{} is the witness: it votes, and runs nothing.",
        config.name
    );
    outcome.set("console", host.client()?.console_url());
    Ok(())
}

fn is_witness(host: &Host) -> Result<bool, Failure> {
    Ok(requests::get::<Cluster>(host, &api_path!(SHOW_CLUSTER))?
        .hosts
        .iter()
        .any(|row| row.this && row.witness))
}

fn set_up_whole_host(
    arguments: &Arguments,
    installation: &Installation,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    let options = &arguments.given;
    let prompter = Prompter::for_options(&arguments.given);
    let _setup_lock = machine::lock()?;
    bridge::undo_unconfirmed(outcome)?;
    let mut bridge = None;
    let new_host = if resume_and_check_installed(arguments, installation, outcome)? {
        bridge = bridge::choose(options, prompter, bridge::Proposal::None)?;
        None
    } else {
        let staging = installation.prepare()?;
        let identity = Identity::ask(arguments, prompter, || {
            bridge = bridge::choose(options, prompter, bridge::Proposal::Uplink)?;
            Ok(bridge.as_ref().map(|bridge| bridge.name().to_owned()))
        })?;
        Some((identity, staging))
    };
    // For a new host, ask for the disks before anything changes. An existing host may have a pool,
    // which only the running host knows.
    let disks = new_host
        .as_ref()
        .map(|_| pool::choose(options, prompter))
        .transpose()?;
    first_host::check_options(options, bridge.as_ref())?;
    bridge
        .iter()
        .try_for_each(|bridge| bridge.make(prompter, outcome))?;
    if let Some((identity, staging)) = new_host {
        machine::write(
            Path::new(UNFINISHED_MARKER),
            "`palisade setup` finishes this host.\n",
        )?;
        identity.write(&staging)?;
        install_staged_files(installation, &staging, outcome)?;
    }
    let config = load_and_record_config(installation, outcome)?;
    if let Some(bridge) = &bridge {
        bridge.warn_if_unwatched(&config);
    }
    let host = Host::local(installation.configuration());
    start_service_and_wait(&config, &host, outcome)?;
    if !is_witness(&host)? {
        pool::make(disks, options, &host, outcome)?;
    } else if arguments::unless_none(&options.erase_disks).is_some() {
        return Err(Failure::Refused(
            "this host is a witness, which has no pool".to_owned(),
        ));
    }
    let is_first = config.host == HostId::new(1);
    let prompter = if is_first { prompter } else { Prompter::Silent };
    if is_first && Path::new(UNFINISHED_MARKER).exists() {
        first_host::adopt_host_time_zone(&host, outcome)?;
    }
    home::set_home_country(
        options,
        prompter,
        is_first && Path::new(UNFINISHED_MARKER).exists(),
        &host,
        outcome,
    )?;
    first_host::Steps {
        given: options,
        prompter,
        host: &host,
        outcome,
    }
    .run(bridge.as_ref())?;
    let console = host.client()?.console_url().to_owned();
    println!("The console of {}: {console}", config.name);
    outcome.set("console", console);
    if Path::new(UNFINISHED_MARKER).exists() {
        if is_first {
            first_host::print_first_sign_in(&host, outcome)?;
        }
        let invited = options
            .invite
            .unwrap_or(if is_first { DEFAULT_INVITED_HOSTS } else { 0 });
        if invited > 0 {
            outcome.set("join", cluster::invite(&host, invited)?);
        }
        fs::remove_file(UNFINISHED_MARKER)
            .with_context(|| format!("remove {UNFINISHED_MARKER}"))?;
        outcome.changes.push("finished the host".to_owned());
    }
    Ok(())
}

/// Finishes installing the files of an interrupted run, and returns whether the host has its files.
fn resume_and_check_installed(
    arguments: &Arguments,
    installation: &Installation,
    outcome: &mut Outcome,
) -> Result<bool, Failure> {
    if let Some(staging) = installation.recover_interrupted_staging()? {
        install_staged_files(installation, &staging, outcome)?;
    }
    let exists = installation.configuration().exists();
    if exists {
        identity::check_options_match_host(
            &arguments.given,
            &config::load(installation.configuration())?,
        )?;
    }
    Ok(exists)
}

fn install_staged_files(
    installation: &Installation,
    staging: &Path,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    installation.adopt(staging)?;
    outcome.record_change(format!("wrote {}", installation.configuration().display()));
    Ok(())
}

fn load_and_record_config(
    installation: &Installation,
    outcome: &mut Outcome,
) -> Result<Config, Failure> {
    let config = config::load(installation.configuration())?;
    outcome.set("host", config.host);
    outcome.set("configuration", installation.configuration().display());
    Ok(config)
}

fn start_service_and_wait(
    config: &Config,
    host: &Host,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    if !["is-enabled", "is-active"]
        .iter()
        .all(|query| machine::succeeds("systemctl", &[query, UNIT]))
    {
        let mut findings = check::findings(config);
        if !findings.iter().any(|finding| finding.health == Health::Bad) {
            findings.retain(|finding| finding.health == Health::Limited);
        }
        print_findings(&findings, Format::Text)?;
        machine::run("systemctl", &["enable", "--now", UNIT])?;
        outcome.record_change(format!("started {} as host {}", config.name, config.host));
    }
    let has_caught_up = || {
        let answer = requests::block_on(host.client()?.get(&api_path!(SHOW_CLUSTER)))?;
        let is_current = answer.behind.is_none()
            && requests::parse_response::<Cluster>(answer)?
                .leader
                .is_some();
        is_current.then_some(()).ok_or(Failure::NoLeader)
    };
    machine::retry(machine::READY_TIMEOUT, has_caught_up).inspect_err(|_| {
        let port = config.cluster.listen.port();
        eprintln!(
            "The other hosts must reach this one on port {port}. Then run `palisade setup` again."
        );
    })
}

/// Installs a host's files from `folder`, checks them, and says how to start the host.
pub(crate) fn install(installation: &Installation, folder: &Path) -> Result<(), Failure> {
    let file = installation.configuration();
    if let Some(data) = installation.adopt(folder)? {
        let data = data.display();
        println!(
            "The data stays in {data}: add ReadWritePaths={data} with `systemctl edit palisade`."
        );
    }
    let config = config::load(file)?;
    output::set_result_member("host", &config.host.to_string());
    output::set_result_member("configuration", &file.to_string_lossy());
    println!("host {}: {}", config.host, file.display());
    print_findings(&check::findings(&config), Format::Text)?;
    print_how_to_start(file);
    Ok(())
}

fn print_how_to_start(file: &Path) {
    if file == Path::new(DEFAULT_CONFIG_PATH) {
        println!("Start it with `systemctl enable --now palisade`.");
    } else {
        println!(
            "Start it with `palisade serve --config {}`.",
            file.display()
        );
    }
}
