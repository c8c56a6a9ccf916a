//! `palisade serve`: runs this host until it gets a signal to stop.

mod output;

use std::io::IsTerminal;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, ValueEnum};
use cli::Failure;
use cli::host::DEFAULT_CONFIG_PATH;
use cli::print::try_line;
use palisade::runtime;
use tracing::Level;

use self::output::Output;
use super::doctor::NO_CONSOLE;

#[derive(Args)]
pub(super) struct Arguments {
    /// Configuration file of this host
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
    /// Log level: error, warn, info, debug or trace; also per module, as in info,consensus=debug
    #[arg(long, value_name = "FILTER", default_value = "info")]
    log: String,
    /// Log format
    #[arg(long, value_enum, default_value = "text")]
    log_format: LogFormat,
    /// Append the log to this file instead of standard error. SIGHUP opens it again
    #[arg(long, value_name = "FILE")]
    log_file: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum LogFormat {
    /// Readable text
    Text,
    /// One JSON object per line
    Jsonl,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let result = serve(arguments);
    if result.is_err() && output::is_journal() {
        // Print the journal's priority prefix for the failure, which is printed next.
        eprint!("{}", output::priority_prefix(Level::ERROR));
    }
    result
}

fn serve(arguments: &Arguments) -> Result<(), Failure> {
    let config = config::load(&arguments.config)?;
    let output = Output::open(arguments.log_file.as_deref())?;
    start_log(arguments, output.clone())?;
    let announce = |address: &str, server: &api::HttpServer| {
        if !console::is_built() {
            try_line(format_args!("API: {address}"));
            tracing::warn!("{NO_CONSOLE}");
            return Ok(());
        }
        try_line(format_args!("console: {address}"));
        // Print this only to a terminal: a service's output stays in the journal, where others can
        // read it.
        if std::io::stdout().is_terminal() {
            try_line(format_args!(
                "one-time password: {}",
                server.issue_one_time_password()?
            ));
        } else {
            try_line(format_args!(
                "to sign in, run `palisade user one-time-password --config {}`",
                arguments.config.display()
            ));
        }
        Ok(())
    };
    let files =
        |path: &str| console::file(path).map(|(bytes, sha256)| api::ConsoleFile { bytes, sha256 });
    let result = runtime::run(
        &config,
        arguments.log_file.as_deref(),
        files,
        announce,
        || output.reopen(),
    )
    .context("run the host");
    if let (Err(error), Output::File { .. }) = (&result, &output) {
        tracing::error!("{error:#}");
    }
    Ok(result?)
}

fn start_log(arguments: &Arguments, output: Output) -> Result<(), Failure> {
    let filter = tracing_subscriber::EnvFilter::try_new(&arguments.log).map_err(|error| {
        Failure::Usage(format!(
            "--log '{}': {error}; write a level such as info",
            arguments.log
        ))
    })?;
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(output.clone());
    // A failed write is reported on standard error, which panics if that is what failed.
    let log = log.log_internal_errors(matches!(output, Output::File { .. }));
    match arguments.log_format {
        // The journal has the time already.
        LogFormat::Text if matches!(output, Output::Journal) => {
            log.with_ansi(false).without_time().init()
        }
        LogFormat::Text => log.with_ansi(output.is_terminal()).init(),
        LogFormat::Jsonl => log.json().init(),
    }
    Ok(())
}
