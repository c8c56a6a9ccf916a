//! `palisade panic-open`: stops all drops on this host, even if neither host nor cluster answer.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: reads the user's name and writes the order"
)]

use std::path::PathBuf;

use actuators::firewall::Firewall;
use actuators::system;
use anyhow::Context;
use clap::Args;
use cli::host::DEFAULT_CONFIG_PATH;
use cli::{Failure, output};
use log_format::event::{EnforcementMode, Text};
use node::panic_open::{self, Switch};
use palisade::runtime::firewall_layout;
use palisade::runtime::storage::data_dir::DataDirectory;
use serde::Serialize;

#[derive(Args)]
pub(super) struct Arguments {
    /// Drop blocked addresses again
    #[arg(long)]
    end: bool,
    /// Reason, written to the log
    #[arg(long, default_value = "", hide_default_value = true)]
    note: String,
    /// Configuration file of a host that runs on this machine
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
}

/// The result as JSON.
#[derive(Serialize)]
struct PanicOpenResult {
    open: bool,
    firewall_enabled: bool,
}

pub(super) fn run(Arguments { end, note, config }: &Arguments) -> Result<(), Failure> {
    let config = config::load(config)?;
    let user = ["SUDO_USER", "USER", "LOGNAME"]
        .into_iter()
        .find_map(|name| std::env::var(name).ok());
    let mode = if *end {
        EnforcementMode::Block
    } else {
        EnforcementMode::Watch
    };
    let by = Text::new(user.as_deref().unwrap_or("console").as_bytes());
    let data = DataDirectory::open(&config.data);
    // Keep the records of earlier runs of this command, which have yet to reach the log. If they
    // cannot be read, this run works without them.
    let earlier_switch = data.read_text(panic_open::FILE).unwrap_or_default();
    let earlier_switch = Some(earlier_switch)
        .filter(|text| !text.is_empty())
        .map(|text| Switch::parse(&text));
    let now = system::now();
    let switched =
        Switch::new(mode, by, Text::new(note.as_bytes()), now).with_history(earlier_switch);
    data.replace(panic_open::FILE, &switched.to_text())
        .context("write the order for the host")?;
    // With the firewall disabled, a table in the kernel is another host's.
    output::merge_into_result(&PanicOpenResult {
        open: !end,
        firewall_enabled: config.firewall.enabled,
    });
    if !config.firewall.enabled {
        println!("this host drops nothing in any case: firewall.enabled is false");
        return Ok(());
    }
    if *end {
        println!(
            "this host drops blocked addresses again within {} s, if it is running and not excluded from protection",
            panic_open::POLL_INTERVAL.as_secs()
        );
        return Ok(());
    }
    // The kernel is changed here as well, because the host may be stopped or may hang.
    let layout = firewall_layout(&config.firewall).context("firewall configuration")?;
    Firewall::remove_table(&layout).map_err(anyhow::Error::from)?;
    println!("this host drops nothing any more; `palisade panic-open --end` undoes that");
    Ok(())
}
