//! `palisade serve`: runs this host until it gets a signal to stop.

use std::io::IsTerminal;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;

use super::host::USUAL_CONFIG;
use super::print::try_line;
use super::{Failure, Format};
use crate::{config, runtime};

#[derive(Args)]
pub(super) struct Arguments {
    /// Configuration file of this host
    #[arg(long, value_name = "FILE", default_value = USUAL_CONFIG)]
    config: PathBuf,
    /// Log level: error, warn, info, debug or trace; also per module, as in info,consensus=debug
    #[arg(long, value_name = "FILTER", default_value = "info")]
    log: String,
    /// Log format
    #[arg(long, value_enum, default_value = "text")]
    log_format: Format,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let config = config::load(&arguments.config)?;
    start_log(arguments)?;
    let announce = |address: &str, server: &api::Server| {
        try_line(format_args!("console: {address}"));
        // A service's output stays in the journal, where others read it.
        if std::io::stdout().is_terminal() {
            try_line(format_args!("one-time password: {}", server.issue_one_time_password()?));
        } else {
            try_line(format_args!(
                "to sign in, run `palisade user one-time-password --config {}`",
                arguments.config.display()
            ));
        }
        Ok(())
    };
    runtime::run(config, announce).context("run the host")?;
    Ok(())
}

fn start_log(arguments: &Arguments) -> Result<(), Failure> {
    let filter = tracing_subscriber::EnvFilter::try_new(&arguments.log).map_err(|error| {
        Failure::Usage(format!("--log '{}': {error}; write a level such as info", arguments.log))
    })?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    match arguments.log_format {
        Format::Text => log.with_ansi(std::io::stderr().is_terminal()).init(),
        Format::Jsonl => log.json().init(),
    }
    Ok(())
}
