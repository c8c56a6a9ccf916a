//! `palisade engines`: the engine service, and the program of its template `registrar`.

use std::path::PathBuf;

use anyhow::Context;
use cli::Failure;
use engines::{Lifetime, User};
use log_format::event::{Problem, ProblemCode};
use traffic::registrar::server::RegistrarServer;
use traffic::registrar::{RegistrarOptions, numbered_accounts};
use traffic::stop::Stop;

/// The first account number of the template `registrar`, as in the catalogue. The demo's phones use
/// the same accounts.
const FIRST_ACCOUNT: u32 = 100;
const ACCOUNTS: u32 = 20;
const SIP_PORT: u16 = 5060;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The service's folder: `vps.engines` of the host's configuration
    #[arg(long, value_name = "DIR")]
    directory: PathBuf,
    /// The user that runs the host; only this user and root may send requests
    #[arg(long, value_name = "NAME|UID", required_unless_present_any = ["stop_servers", "deadline_of", "fence_agent"])]
    user: Option<String>,
    /// Exit after 15 s without a request, if no server with a lease runs
    #[arg(long)]
    until_idle: bool,
    /// End the service and stop all its servers gracefully, as before a shutdown
    #[arg(long, conflicts_with_all = ["user", "until_idle"])]
    stop_servers: bool,
    /// Give a new port of this server the deadline of its lease; the script `port-up` does that
    #[arg(long, hide = true, requires = "port", conflicts_with_all = ["user", "until_idle", "stop_servers"])]
    deadline_of: Option<String>,
    /// The port for `--deadline-of`
    #[arg(long, hide = true, requires = "deadline_of")]
    port: Option<String>,
    /// Run the fence agent; the service does that
    #[arg(long, hide = true, conflicts_with_all = ["user", "until_idle", "stop_servers", "deadline_of"])]
    fence_agent: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.with_ansi(false).log_internal_errors(false).init();
    let lifetime = if arguments.until_idle {
        Lifetime::UntilIdle
    } else {
        Lifetime::Endless
    };
    let result = match (
        &arguments.user,
        arguments.deadline_of.as_ref().zip(arguments.port.as_ref()),
    ) {
        (_, Some((server, port))) => engines::set_port_deadline(&arguments.directory, server, port),
        (Some(user), None) => {
            User::find(user).and_then(|user| engines::serve(&arguments.directory, user, lifetime))
        }
        (None, None) if arguments.fence_agent => engines::run_fence_agent(&arguments.directory),
        (None, None) => engines::stop_servers(&arguments.directory),
    };
    result.map_err(|problem: Problem| {
        if problem.code == ProblemCode::Invalid {
            Failure::Usage(problem.detail)
        } else {
            Failure::Failed(problem.into())
        }
    })
}

pub(super) fn run_registrar() -> Result<(), Failure> {
    let stop = Stop::new();
    stop.watch_signals().context("watch for signals")?;
    let options = RegistrarOptions {
        accounts: numbered_accounts(FIRST_ACCOUNT, ACCOUNTS),
        ..RegistrarOptions::default()
    };
    let server =
        RegistrarServer::bind_everywhere(SIP_PORT, options).context("start the registrar")?;
    Ok(server.run(&stop, |_| {}).context("run the registrar")?)
}
