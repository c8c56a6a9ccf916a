//! `palisade server forward`: ports of an outside address that lead to a server.

use api_types::compute::{LostReachability, PostForwardsMove, PostServerForward, ServerForward};
use clap::{Args, Subcommand};
use serde::Deserialize;

use crate::client::parse_non_empty;
use crate::compute::{List, NameArguments, display, submit, submit_empty};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::{Failure, Host};

const TABLE: Table<ServerForward, 6> = Table {
    headings: ["PROTOCOL", "AT", "PORTS", "TO PORTS", "HOST", "FOLLOWS"],
    row: |forward| {
        let host = forward.host.as_ref().map_or("", |host| &host.name);
        let follows = if forward.follows { "yes" } else { "no" };
        [
            forward.protocol.as_str(),
            &forward.at,
            &forward.ports,
            &forward.to_ports,
            host,
            follows,
        ]
        .map(escape_for_terminal)
    },
    empty: "no forwards; `palisade server forward add NAME udp 5060` adds one",
};

#[derive(Deserialize)]
struct WithForwards {
    #[serde(default)]
    forwards: Vec<Received<ServerForward>>,
}

#[derive(Subcommand)]
pub enum Command {
    /// Forward ports of an outside address to a virtual server. A telephone system from a template
    /// then restarts its service, which ends its calls
    ///
    /// The outside ports must be unused by the hosts, and below 32768 at a host's address or below
    /// 61000 at another. Other servers of the cluster must call the server's own address.
    Add {
        #[command(flatten)]
        forward: Ports,
        /// A different port at the server; only for a single port
        #[arg(long, value_name = "N")]
        to_port: Option<u16>,
        /// An IPv4 address of a host or of a routed network [default: that of the server's other
        /// forwards, or else that of its host]
        #[arg(long, value_name = "ADDRESS")]
        at: Option<String>,
    },
    /// List the forwards of a virtual server
    List {
        /// The name of the virtual server
        #[arg(value_parser = parse_non_empty)]
        name: String,
        #[command(flatten)]
        list: List,
    },
    /// Move all forwards of a server to another address, which its phones must then use. This also
    /// restores forwards that were lost in a restore
    Move {
        #[command(flatten)]
        server: NameArguments,
        /// An IPv4 address of a host or of a routed network [default: that of its host]
        #[arg(long, value_name = "ADDRESS")]
        at: Option<String>,
    },
    /// Remove a forward of a virtual server
    Remove(Ports),
}

#[derive(Args)]
pub struct Ports {
    #[command(flatten)]
    server: NameArguments,
    /// The protocol
    #[arg(value_parser = ["udp", "tcp"], ignore_case = true)]
    protocol: String,
    /// A port or a range at the outside address, such as 5060 or 10000-10199
    #[arg(value_parser = parse_non_empty)]
    ports: String,
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add {
            forward:
                Ports {
                    server: NameArguments { name, host },
                    protocol,
                    ports,
                },
            to_port,
            at,
        } => {
            let form = PostServerForward {
                protocol: protocol.as_str().into(),
                ports: ports.clone(),
                to_port: *to_port,
                at: at.clone(),
            };
            submit(host, &api_change!(ADD_SERVER_FORWARD, name), &form)?;
            print_applied(host, name)?;
        }
        Command::Move {
            server: NameArguments { name, host },
            at,
        } => {
            submit(
                host,
                &api_change!(MOVE_SERVER_FORWARDS, name),
                &PostForwardsMove { at: at.clone() },
            )?;
            print_applied(host, name)?;
        }
        Command::List {
            name,
            list: List { format, host },
        } => {
            let server: WithForwards = get(
                host,
                &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
            )?;
            TABLE.print(&server.forwards, *format);
        }
        Command::Remove(Ports {
            server: NameArguments { name, host },
            protocol,
            ports,
        }) => {
            let forward = format!("{protocol}:{ports}");
            submit_empty(host, &api_change!(REMOVE_SERVER_FORWARD, name, forward))?;
            println!("removed the forward {protocol} {ports} of {name}");
        }
    }
    Ok(())
}

fn print_applied(host: &Host, name: &str) -> Result<(), Failure> {
    let (server, _) = display::wait_until_changes_applied(host, name)?;
    println!("{name} has the forwards {}", describe(&server.forwards));
    if let [
        ServerForward {
            follows: false,
            host: Some(owner),
            at,
            ..
        },
    ] = server.forwards.as_slice()
    {
        println!(
            "{} belongs to {}, so forwards there do not survive that host",
            escape_for_terminal(at),
            escape_for_terminal(&owner.name)
        );
    }
    for ServerForward {
        protocol, to_ports, ..
    } in server.forwards.iter().filter(|forward| forward.closed)
    {
        let ports = escape_for_terminal(&format!("{to_ports}/{protocol}"));
        println!(
            "{ports} is closed at {name}; to open: palisade server ports {name} --open {ports} --from NETWORK"
        );
    }
    if let Some(unreachable) = &server.unreachable {
        println!("{}", escape_for_terminal(&unreachable.detail));
    }
    Ok(())
}

/// Prints the forwards and names that a server lost, for example in a restore or an import.
pub(crate) fn print_lost(lost: Option<&LostReachability>) {
    for detail in lost
        .into_iter()
        .flat_map(|reachability| &reachability.details)
    {
        println!("{}", escape_for_terminal(detail));
    }
}

/// The forwards of one server, such as `udp 5070 to 5060, udp 10000-10199 at 203.0.113.7`.
pub(crate) fn describe(forwards: &[ServerForward]) -> String {
    let format_forward = |ServerForward {
                              protocol,
                              ports,
                              to_ports,
                              ..
                          }: &ServerForward| match ports == to_ports {
        true => format!("{protocol} {ports}"),
        false => format!("{protocol} {ports} to {to_ports}"),
    };
    let at = forwards.first().map_or("", |first| &first.at);
    escape_for_terminal(&format!(
        "{} at {at}",
        Vec::from_iter(forwards.iter().map(format_forward)).join(", ")
    ))
}
