//! The files that keep a clone of a data directory (a twin) from replacing the original host. The
//! other hosts decide which is the clone (`consensus::rt::transport`).

use std::net::SocketAddr;
use std::path::Path;

use actuators::system::random;
use anyhow::{anyhow, bail};
use config::Config;
use consensus::rt::transport::{Instance, TwinSign};
use node::HaltReason;

use super::storage::data_dir::DataDirectory;

/// The file with the address at which this directory first ran.
const FIRST_ADDRESS_FILE: &str = "home";
/// A file that marks this directory as the copy, once the host was found running twice. Without it,
/// this copy, with its older log and vote, would be admitted at the original's next restart.
const CLONE_MARKER_FILE: &str = "twin";
const ADVICE_FOR_COPY: &str =
    "Nothing is lost. If this machine is the copy, empty its folder and let it join as a new host";

/// Builds the description with which this process greets other hosts. The log must have locked the
/// directory.
pub(crate) fn instance(config: &Config) -> anyhow::Result<Instance> {
    let data = DataDirectory::open(&config.data);
    let twin_reason = data.read_text(CLONE_MARKER_FILE)?;
    if !twin_reason.is_empty() {
        bail!("{}", running_twice_text(twin_reason.trim(), &config.data));
    }
    let address = own_address(config);
    let first_address = data
        .read_text(FIRST_ADDRESS_FILE)?
        .trim()
        .parse::<SocketAddr>()
        .ok();
    match first_address {
        None => data.replace(FIRST_ADDRESS_FILE, &format!("{address}\n"))?,
        Some(first_address) if first_address != address => {
            tracing::info!(home = %first_address, "this data directory first ran at another address")
        }
        Some(_) => {}
    }
    let moved_to = first_address
        .is_some_and(|first_address| first_address != address)
        .then_some(address);
    Ok(Instance {
        run: u64::from_le_bytes(random()?).max(1),
        moved_to,
    })
}

/// Builds the error with which the process ends. For a clone it includes the remedy.
pub(crate) fn halt_error(reason: HaltReason, data: &Path) -> anyhow::Error {
    let HaltReason::Twin { sign, .. } = reason else {
        return reason.into();
    };
    match sign {
        TwinSign::KnownAt(_) => anyhow!(
            "{reason}. {ADVICE_FOR_COPY}. If it is the host itself, at a new address, delete {} and start it again",
            data.join(FIRST_ADDRESS_FILE).display()
        ),
        TwinSign::ConnectedFrom(_) => {
            if let Err(error) =
                DataDirectory::open(data).replace(CLONE_MARKER_FILE, &format!("{reason}\n"))
            {
                tracing::error!(%error, "cannot mark this data directory as a copy; do not start it again");
            }
            anyhow!("{}", running_twice_text(&reason.to_string(), data))
        }
    }
}

fn running_twice_text(reason: &str, data: &Path) -> String {
    format!(
        "{reason}. {ADVICE_FOR_COPY}. If it is the original, stop the copy for good and delete {}",
        data.join(CLONE_MARKER_FILE).display()
    )
}

/// The address at which this host listens. If it listens on all addresses, its configured address
/// is used.
fn own_address(config: &Config) -> SocketAddr {
    let listen = config.cluster.listen;
    match config.cluster.hosts.get(&config.host) {
        Some(host_config) if listen.ip().is_unspecified() => {
            SocketAddr::new(host_config.address.ip(), listen.port())
        }
        _ => listen,
    }
}
