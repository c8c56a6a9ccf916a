//! `palisade server address`: the addresses of a server.

use std::net::IpAddr;

use api_types::compute::{EngineKind, PostServerAddress, PutServerAddress, Server};
use clap::Subcommand;

use crate::Failure;
use crate::client::Unencoded;
use crate::compute::{NameArguments, display, submit, submit_empty};
use crate::print::escape_for_terminal;
use crate::requests::get;

#[derive(Subcommand)]
pub enum Command {
    /// Add an IP address to a virtual server. An interface is added if the server has none on
    /// that network's bridge
    Add {
        #[command(flatten)]
        server: NameArguments,
        /// The network [default: the network of --address, or else of the server's first address]
        #[arg(long, value_name = "NAME")]
        network: Option<String>,
        /// The IP address to add [default: the next free one]
        #[arg(long)]
        address: Option<String>,
        /// The MAC address of a new interface [default: a new one]
        #[arg(long)]
        mac: Option<String>,
    },
    /// Replace an IP address of a virtual server. Phones that use the old address lose their
    /// connection
    Set {
        #[command(flatten)]
        server: NameArguments,
        /// The IP address to replace
        #[arg(value_parser = parse_ip_address)]
        old: IpAddr,
        /// The new address [default: the next free one]
        new: Option<String>,
        /// The network of the new address
        #[arg(long, value_name = "NAME")]
        network: Option<String>,
    },
    /// Remove an IP address from a virtual server. An interface is removed with its last address
    Remove {
        #[command(flatten)]
        server: NameArguments,
        /// The IP address to remove
        #[arg(value_parser = parse_ip_address)]
        address: IpAddr,
    },
}

fn parse_ip_address(text: &str) -> Result<IpAddr, &'static str> {
    text.trim()
        .parse()
        .map_err(|_| "write an address without a prefix, such as 10.1.0.5 or 2001:db8::5")
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    let (Command::Add { server, .. }
    | Command::Set { server, .. }
    | Command::Remove { server, .. }) = command;
    let NameArguments { name, host } = server;
    let before: Server = get(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, server.name)),
    )?;
    match command {
        Command::Add {
            network,
            address,
            mac,
            ..
        } => {
            let form = PostServerAddress {
                network: network.clone(),
                address: address.clone(),
                mac: mac.clone(),
            };
            submit(host, &api_change!(ADD_SERVER_ADDRESS, server.name), &form)?;
        }
        Command::Set {
            old, new, network, ..
        } => {
            let form = PutServerAddress {
                network: network.clone(),
                address: new.clone(),
            };
            submit(
                host,
                &api_change!(CHANGE_SERVER_ADDRESS, server.name, Unencoded(old)),
                &form,
            )?;
        }
        Command::Remove { address, .. } => submit_empty(
            host,
            &api_change!(REMOVE_SERVER_ADDRESS, server.name, Unencoded(address)),
        )?,
    }
    let (after, is_applied) = display::wait_until_changes_applied(host, name)?;
    let when = if is_applied {
        ""
    } else {
        " from its next start"
    };
    for (nic, address) in addresses_only_in_first(&before, &after) {
        println!("{name} no longer has {address} on {nic}{when}");
    }
    for (nic, address) in addresses_only_in_first(&after, &before) {
        println!("{name} has {address} on {nic}{when}");
    }
    if before.nics == after.nics {
        println!("{name} has that address already");
    } else if after.engine == EngineKind::Qemu {
        println!("a virtual machine keeps its own network settings: change them inside too");
    }
    Ok(())
}

/// The addresses that `one` has and `other` lacks, as pairs of interface name and IP address.
fn addresses_only_in_first(one: &Server, other: &Server) -> Vec<(String, String)> {
    let other_has = |address: &str| {
        other
            .nics
            .iter()
            .flat_map(|nic| &nic.addresses)
            .any(|server_address| server_address.address == address)
    };
    let addresses = one.nics.iter().flat_map(|nic| {
        nic.addresses
            .iter()
            .map(move |address| (nic, &address.address))
    });
    addresses
        .filter(|(_, address)| !other_has(address))
        .map(|(nic, address)| (escape_for_terminal(&nic.name), escape_for_terminal(address)))
        .collect()
}
