//! The options of `server add` and `server set` that protect a server's neighbours.

use api_types::compute::{Server, ServerOptions};
use clap::Args;
use engine_protocol::format_bytes;
use log_format::event::AllowedAddress;

use crate::Failure;
use crate::compute::{Amount, parse_size_or_zero, parse_word, text_or_empty};
use crate::print::escape_for_terminal;

/// The ids of the options in [`Limits`].
pub(crate) const OPTIONS: [&str; 7] = [
    "disk",
    "processes",
    "swap",
    "io_mbps",
    "bandwidth_mbps",
    "address_filter",
    "allow_address",
];

#[derive(Args, Default, PartialEq)]
#[group(skip)]
pub(crate) struct Limits {
    /// The disk limit of a container, such as 10G; 0 for as much as its pool can spare. For a VM,
    /// the size to which its disk grows at its next start. On btrfs, give a database twice its
    /// size, since overwritten parts of a file can still count
    #[arg(long, value_name = "SIZE", value_parser = parse_size_or_zero)]
    disk: Option<u64>,
    /// The maximum number of processes and threads of a container; 0 for the default, 4096
    #[arg(long, value_name = "N")]
    processes: Option<u32>,
    /// The swap that a container may use, such as 512M or 0; `default` for half of its memory
    #[arg(long, value_name = "SIZE", value_parser = Amount::size)]
    swap: Option<Amount<u64>>,
    /// The server's disk I/O limit in MB/s, for reads and writes each; 0 for no limit. It has no
    /// effect on ZFS
    #[arg(long, value_name = "N")]
    io_mbps: Option<u32>,
    /// Each interface's bandwidth limit in Mbps, in each direction; 0 for no limit
    #[arg(long, value_name = "N")]
    bandwidth_mbps: Option<u32>,
    /// The anti-spoofing filter: packets with an address that is not the server's are dropped (on,
    /// as for a new server), only reported (observe), or passed (off)
    #[arg(long, value_name = "MODE", value_parser = ["on", "observe", "off"])]
    address_filter: Option<String>,
    /// Let the server also send from this address, range or MAC address, such as a floating
    /// address. It can be repeated
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    allow_address: Vec<AllowedAddress>,
}

impl Limits {
    /// The options for the given limits. `allowed` is the server's whole new list, if it changes.
    pub(crate) fn to_options(&self, allowed: Option<Vec<String>>) -> ServerOptions {
        ServerOptions {
            disk_bytes: self.disk,
            processes: self.processes,
            swap_bytes: self.swap.map(|Amount(swap)| swap),
            io_mbps: self.io_mbps,
            bandwidth_mbps: self.bandwidth_mbps,
            address_filter: parse_word(&self.address_filter),
            allowed_addresses: allowed,
            ..ServerOptions::default()
        }
    }

    /// The server's new list of allowed addresses: those from `read_current`, plus the added ones,
    /// minus `removed`. Returns `None` if nothing is added or removed.
    pub(crate) fn updated_allowed_addresses(
        &self,
        read_current: impl FnOnce() -> Result<Vec<String>, Failure>,
        removed: &[AllowedAddress],
    ) -> Result<Option<Vec<String>>, Failure> {
        if self.allow_address.is_empty() && removed.is_empty() {
            return Ok(None);
        }
        let mut allowed = read_current()?;
        for address in removed.iter().map(ToString::to_string) {
            let unknown = || {
                Failure::Refused(format!(
                    "'{address}' is not among the server's allowed addresses"
                ))
            };
            allowed.remove(
                allowed
                    .iter()
                    .position(|known| *known == address)
                    .ok_or_else(unknown)?,
            );
        }
        allowed.extend(self.allow_address.iter().map(ToString::to_string));
        Ok(Some(allowed))
    }
}

/// The rows of `server show` for a server's limits and its filter.
pub(crate) fn rows(server: &Server) -> Vec<(&'static str, String)> {
    let limits = [
        server
            .disk_bytes
            .map(|bytes| format!("{} of disk", format_bytes(bytes))),
        server.processes.map(|count| format!("{count} processes")),
        server
            .swap_bytes
            .map(|bytes| format!("{} of swap", format_bytes(bytes))),
        server
            .io_mbps
            .map(|rate| format!("{rate} MB/s of disk I/O")),
        server
            .bandwidth_mbps
            .map(|rate| format!("{rate} Mbps on each interface")),
    ];
    let mut rows = vec![
        (
            "limits",
            Vec::from_iter(limits.into_iter().flatten()).join(", "),
        ),
        (
            "address filter",
            escape_for_terminal(server.address_filter.as_str()),
        ),
        (
            "also sends as",
            escape_for_terminal(&server.allowed_addresses.join(", ")),
        ),
    ];
    rows.extend(server.filtered.iter().map(|packets| {
        let remedy = packets
            .remedy
            .as_ref()
            .map(|command| format!("; `{command}` allows them"));
        let name = if packets.dropped {
            "dropped"
        } else {
            "would drop"
        };
        (
            name,
            escape_for_terminal(&packets.what) + &text_or_empty(remedy.as_ref()),
        )
    }));
    rows
}
