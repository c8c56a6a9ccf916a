//! The table of all commands, and the commands that need the code of a host: they run it, or read
//! its files. The others are in the packages `cli` and `bench`.

#![expect(
    clippy::print_stderr,
    reason = "printing is what a command line is for"
)]

mod audit;
mod backtest;
mod capture;
mod completion;
mod diff;
mod doctor;
mod engines;
mod explain;
mod help;
mod log;
mod manual;
#[cfg(test)]
mod manual_examples;
mod options;
mod panic_open;
mod policy;
mod recover;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod released;
mod replay;
mod serve;
mod support;
mod vocabulary;
#[cfg(test)]
mod walk;

use std::ffi::OsString;
use std::process::ExitCode;

use ::bench::{bench, demo};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cli::access::{explain as access, role, token, user};
use cli::cluster::{check, history, license, projections, status};
use cli::mail::notifications;
use cli::protection::{address, attacks, feeds, geo, lists, partners, selftest, settings, top};
use cli::{Failure, alerts, cluster, customers as customer, mail, output, setup};
use log_format::event::AddressList;
use palisade::runtime;

const VERSION: &str = concat!(
    env!("CARGO_PKG_VERSION"),
    " (commit ",
    env!("PALISADE_COMMIT"),
    ")"
);

/// Protect VoIP hosting clusters from SIP attacks, and run their virtual servers
#[derive(Parser)]
#[command(name = "palisade", version = VERSION, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run three hosts on this machine, with attack traffic and the console
    Demo(demo::Arguments),
    /// Set up this machine as a host, of a new cluster or of an existing one
    ///
    /// Setup adds only what is missing, so a second run finishes an interrupted one. Only the run
    /// that creates a token or a password prints it. With --from, or with piped answers, setup only
    /// writes the host's files; start the host with `systemctl enable --now palisade`.
    Setup(setup::Arguments),
    /// Check a configuration against this machine, without starting the host
    Check(check::Arguments),
    /// Run this host
    Serve(serve::Arguments),
    /// Run the engine service, which has root and runs this host's virtual servers
    Engines(engines::Arguments),
    /// Run the SIP registrar of the template `registrar`
    #[command(hide = true)]
    Registrar,
    /// Show the hosts, what is dropped, and what needs attention
    Status(status::Arguments),
    /// Show whether the servers would survive a host failure, and what is missing
    ///
    /// The answer assumes that one host fails at a time. The exit code is 1 if there is a gap. To
    /// exempt a test server, run `palisade server set NAME --copy-every off --exclude-from-backup
    /// always`.
    Readiness(cli::failover::readiness::Arguments),
    /// List and trace calls, and choose how long they are kept
    Calls(cli::servers::calls::Arguments),
    /// List attacks, the newest first
    Attacks(attacks::Arguments),
    /// Show who attacks most, who is attacked most, and from where
    Top(top::Arguments),
    /// Show what happened to an address, a server, a customer or a host, and why
    History(history::Arguments),
    /// List when servers were down, for how long, and why
    Outages(cli::failover::outages::Arguments),
    /// Find attacks in capture files
    Capture(capture::Arguments),
    /// Read a host's log
    #[command(subcommand)]
    Log(log::Command),
    /// Rebuild the cluster's state from a host's log, as of any time
    Replay(replay::Arguments),
    /// Show what changed between two times
    Diff(diff::Arguments),
    /// Show who would have been blocked with other settings
    ///
    /// A backtest replays the sensors' findings and not the packets, so it covers only the limits
    /// for passwords, user agents and blocks. Try other limits with `palisade capture --policy`.
    Backtest(backtest::Arguments),
    /// Show who did what, export the audit log, or verify an export
    #[command(subcommand)]
    Audit(audit::Command),
    /// Show the hosts' load, capacity and failover outlook, or drain one
    #[command(subcommand)]
    Host(cluster::hosts::Command),
    /// Create a cluster, let hosts join it, or show whether they agree
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Show the state that a host keeps in memory, or rebuild it from the log
    #[command(subcommand)]
    Projections(projections::Command),
    /// List the open alerts, or silence one
    Alerts(alerts::Arguments),
    /// Block addresses on every host
    Block(address::Block),
    /// List the blocked addresses
    Blocks(address::List),
    /// Unblock addresses on every host
    Unblock(address::Unblock),
    /// Add networks to the allowlist, or manage the list
    #[command(mut_arg("confirm", |confirm| confirm.hide(true)), mut_subcommand("import", import_to_allow))]
    Allow(lists::Arguments),
    /// Add networks to the denylist, or manage the list
    Deny(lists::Arguments),
    /// Subscribe to public blocklists (feeds), or manage them
    #[command(subcommand)]
    Feeds(feeds::Command),
    /// List the known sources (phones, trunks and business partners), or remove one
    #[command(subcommand)]
    Partners(partners::Command),
    /// Explain why an address is blocked, or why not
    Explain(explain::Arguments),
    /// Add, run, clone, move and export virtual servers
    #[command(subcommand)]
    Server(cli::servers::server::Command),
    /// Prepare a host for virtual servers, and list, grow, adopt and remove pools
    #[command(subcommand)]
    Storage(cli::servers::storage::Command),
    /// Show the hosts' memory for servers, and set how far it may be overcommitted
    #[command(subcommand)]
    Capacity(cli::customers::quotas::Capacity),
    /// Manage the networks of virtual servers
    #[command(subcommand)]
    Network(cli::networks::network::Command),
    /// Get certificates for the console and for telephone systems
    #[command(subcommand)]
    Certificate(cli::networks::certificate::Command),
    /// Manage the images from which containers are made
    #[command(subcommand)]
    Image(cli::servers::image::Command),
    /// List the templates of virtual servers
    #[command(subcommand)]
    Template(cli::servers::storage::Templates),
    /// Keep recovery points of virtual servers on other hosts, or at a site
    #[command(subcommand)]
    Replication(cli::copies::replication::Command),
    /// Pair with another cluster that keeps replicas and can take over alone
    #[command(subcommand)]
    Site(cli::sites::Command),
    /// Back virtual servers up, and restore them
    #[command(subcommand)]
    Backup(cli::copies::backup::Command),
    /// List the tasks that create, replicate and move virtual servers, or cancel one
    Tasks(cli::tasks::Arguments),
    /// Show or change the cluster's settings
    #[command(subcommand)]
    Settings(settings::Command),
    /// Set up and test the mail server, and show what waits in the outbox
    #[command(subcommand)]
    Mail(mail::Command),
    /// Choose which mails are sent, and where
    #[command(subcommand)]
    Notifications(notifications::Command),
    /// Show or update the country database
    #[command(subcommand)]
    Geo(geo::Command),
    /// Refresh the licence from the licence server, or replace it
    ///
    /// The first licence fixes the issuer's signing key, so compare the authority in `palisade
    /// license show` with the issuer's. To change the issuer, remove the licence first. Nothing
    /// refreshes a licence automatically, so run this from cron. From 14 days after its expiry, no
    /// host, server or job can be added.
    UpdateLicense(license::Update),
    /// Show, issue or remove a licence; a cluster needs none
    #[command(subcommand)]
    License(license::Command),
    /// Recover a host whose log is damaged or whose cluster is lost
    Recover(recover::Arguments),
    /// Manage users and their sessions, or print a one-time password
    #[command(subcommand)]
    User(user::Command),
    /// Manage customers: their health, contacts and quotas, or suspend one
    #[command(subcommand)]
    Customer(customer::Command),
    /// Show what the servers of customers have used in a month, for billing
    ///
    /// Hours are counted while a server runs, but its disk and backups also count while it is
    /// stopped. Each backup and each labelled snapshot counts at its full size. Divide GiB hours by
    /// the hours of the month to get the average in GiB. A month is closed at most two hours after
    /// its end, and never changes afterwards.
    Usage(cli::customers::usage::Arguments),
    /// Manage roles: what users may do
    #[command(subcommand)]
    Role(role::Command),
    /// Manage API tokens for scripts and other machines
    #[command(subcommand)]
    Token(token::Command),
    /// Explain a user's rights
    #[command(subcommand)]
    Access(access::Command),
    /// Measure the performance of this machine
    #[command(subcommand)]
    Bench(bench::Command),
    /// Test whether a host's firewall protects its telephone systems
    ///
    /// A second host sends OPTIONS to each telephone system while the tested host briefly blocks
    /// that source port. The exit code is 0 if all systems passed, 1 if one did not, and 3 if no
    /// other host can send the requests.
    Selftest(selftest::Arguments),
    /// Stop dropping packets on this host, at once and without the cluster
    PanicOpen(panic_open::Arguments),
    /// Check this machine: privileges, kernel, capture, clock, disk, secret files
    Doctor(doctor::Arguments),
    /// Open this machine to remote support for a limited time, or close it
    #[command(subcommand)]
    Support(support::Command),
    /// Print a script that completes commands and names in a shell
    Completions(completion::Script),
    /// Propose the next word of a command line, for that script
    #[command(hide = true)]
    Complete(completion::CompleteArguments),
    /// Write the manual pages of these commands
    Manual(manual::Manual),
}

/// Adapts the `import` command for `allow`. It shares its options with `deny`, but allowing cannot
/// lock the caller out.
fn import_to_allow(import: clap::Command) -> clap::Command {
    import.mut_arg("confirm", |confirm| {
        confirm.help("Also import the lines that need a confirmation")
    })
}

/// Runs the command line of this process.
pub(crate) fn run() -> ExitCode {
    palisade::panics::abort_on_panic();
    let result = run_if_worker().unwrap_or_else(|| dispatch(parse()?));
    output::end(result.is_ok());
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.print();
            ExitCode::from(failure.exit_code())
        }
    }
}

/// Runs a host's worker, if this process is one. A worker is not a user's command, and skips
/// building the clap tree to save memory.
fn run_if_worker() -> Option<Result<(), Failure>> {
    let mut arguments = std::env::args_os()
        .skip(1)
        .map(|argument| argument.to_string_lossy().into_owned());
    arguments
        .next()
        .filter(|command| command == runtime::WORKER)?;
    Some(runtime::worker_main(&arguments.collect::<Vec<_>>()).map_err(Failure::Failed))
}

/// All commands, with their examples and the options that all of them take.
fn program() -> clap::Command {
    program_with(|_| true)
}

/// Builds the clap tree like [`program`], but adds examples and options only to the wanted
/// commands. Adding them to all would take much of a command's run time.
fn program_with(is_wanted: impl Fn(&clap::Command) -> bool) -> clap::Command {
    fn decorate_recursively(command: clap::Command, parent_path: &str) -> clap::Command {
        let path = format!("{parent_path} {}", command.get_name());
        let command = help::adapt_name_help(command, path.trim());
        let command = help::add_examples(options::add_missing(command, path.trim()), path.trim());
        vocabulary::add_aliases(command, path.trim())
            .mut_subcommands(|subcommand| decorate_recursively(subcommand, &path))
    }
    let program = Arguments::command().mut_subcommands(|command| {
        if is_wanted(&command) {
            decorate_recursively(command, "")
        } else {
            command
        }
    });
    help::add_groups(options::add_to_program(program))
}

/// Builds only as much of the clap tree as this command line needs.
fn program_for(words: &[OsString]) -> clap::Command {
    program_with(|noun| {
        words
            .iter()
            .any(|word| vocabulary::is_noun_or_alias(&word.to_string_lossy(), noun.get_name()))
    })
}

/// Reads the command and its output format. Ends the process for a help text or a wrong usage.
fn parse() -> Result<Command, Failure> {
    let mut arguments = std::env::args_os();
    let name = arguments.next();
    let arguments = Vec::from_iter(arguments);
    let program = program_for(&arguments);
    let line = options::Line::read(&program, &arguments);
    if let Some(advice) = line.wrong_verb_advice() {
        return Err(Failure::Usage(advice));
    }
    let ordered = line.into_reordered_words();
    let matches = program.get_matches_from(name.into_iter().chain(ordered));
    output::begin(options::chosen_format(&matches));
    if options::is_confirmed(&matches) {
        cli::requests::set_confirmed();
    }
    Ok(Arguments::from_arg_matches(&matches)
        .unwrap_or_else(|error| error.exit())
        .command)
}

fn dispatch(command: Command) -> Result<(), Failure> {
    match command {
        Command::Demo(arguments) => demo::run(&arguments),
        Command::Setup(arguments) => setup::run(&arguments),
        Command::Check(arguments) => check::run(&arguments),
        Command::Serve(arguments) => serve::run(&arguments),
        Command::Engines(arguments) => engines::run(&arguments),
        Command::Registrar => engines::run_registrar(),
        Command::Status(arguments) => status::run(&arguments),
        Command::Readiness(arguments) => cli::failover::readiness::run(&arguments),
        Command::Calls(arguments) => cli::servers::calls::run(&arguments),
        Command::Attacks(arguments) => attacks::run(&arguments),
        Command::Top(arguments) => top::run(&arguments),
        Command::History(arguments) => history::run(&arguments),
        Command::Outages(arguments) => cli::failover::outages::run(&arguments),
        Command::Capture(arguments) => capture::run(&arguments),
        Command::Log(command) => log::run(&command),
        Command::Replay(arguments) => replay::run(&arguments),
        Command::Diff(arguments) => diff::run(&arguments),
        Command::Backtest(arguments) => backtest::run(&arguments),
        Command::Projections(command) => projections::run(&command),
        Command::Audit(command) => audit::run(&command),
        Command::Host(command) => cluster::hosts::run(&command),
        Command::Cluster(command) => cluster::run(command),
        Command::Block(arguments) => address::block(&arguments),
        Command::Blocks(arguments) => address::list(&arguments),
        Command::Unblock(arguments) => address::unblock(&arguments),
        Command::Allow(arguments) => lists::run(AddressList::Allow, &arguments),
        Command::Deny(arguments) => lists::run(AddressList::Deny, &arguments),
        Command::Feeds(command) => feeds::run(&command),
        Command::Alerts(arguments) => alerts::run(&arguments),
        Command::Partners(command) => partners::run(&command),
        Command::Explain(arguments) => explain::run(&arguments),
        Command::Server(command) => cli::servers::server::run(&command),
        Command::Storage(command) => cli::servers::storage::run(&command),
        Command::Capacity(command) => cli::customers::quotas::run_capacity(&command),
        Command::Network(command) => cli::networks::network::run(&command),
        Command::Certificate(command) => cli::networks::certificate::run(&command),
        Command::Image(command) => cli::servers::image::run(&command),
        Command::Template(command) => cli::servers::storage::run_templates(&command),
        Command::Replication(command) => cli::copies::replication::run(&command),
        Command::Site(command) => cli::sites::run(&command),
        Command::Backup(command) => cli::copies::backup::run(&command),
        Command::Tasks(arguments) => cli::tasks::run(&arguments),
        Command::Settings(command) => settings::run(&command),
        Command::Mail(command) => mail::run(&command),
        Command::Notifications(command) => notifications::run(&command),
        Command::Geo(command) => geo::run(&command),
        Command::UpdateLicense(arguments) => license::update(&arguments),
        Command::License(command) => license::run(&command),
        Command::Recover(arguments) => recover::run(&arguments),
        Command::User(command) => user::run(&command),
        Command::Customer(command) => customer::run(&command),
        Command::Usage(arguments) => cli::customers::usage::run(&arguments),
        Command::Role(command) => role::run(&command),
        Command::Token(command) => token::run(&command),
        Command::Access(command) => access::run(&command),
        Command::Bench(command) => bench::run(&command),
        Command::Selftest(arguments) => selftest::run(&arguments),
        Command::PanicOpen(arguments) => panic_open::run(&arguments),
        Command::Doctor(arguments) => doctor::run(&arguments),
        Command::Support(command) => support::run(&command),
        Command::Completions(arguments) => completion::print_script(&arguments),
        Command::Complete(arguments) => completion::print_completions(&arguments, &program()),
        Command::Manual(arguments) => manual::write_manual(&arguments, program()),
    }
}
