//! `palisade settings endpoints`: the names of telephone systems.

use api_types::access::Written;
use api_types::protection::{Endpoint, PutEndpoint};
use clap::{Args, Subcommand};
use ipnet::IpNet;

use super::lists::parse_network;
use crate::client::Unencoded;
use crate::table::Table;
use crate::{Failure, Format, Host, requests};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    list: List,
}

/// Without a subcommand, the names are listed.
#[derive(Args)]
struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Subcommand)]
enum Command {
    /// Name a telephone system, or rename it
    Set(Set),
    /// Remove the name of a telephone system
    Remove(Remove),
}

#[derive(Args)]
struct Set {
    /// Address or network of the system. If several networks contain an address, the smallest
    /// one names it
    #[arg(value_name = "ADDRESS", value_parser = parse_network)]
    network: IpNet,
    /// Name that the console shows, up to 100 characters
    name: String,
    /// Customer of the system, up to 100 characters
    #[arg(long, default_value = "", hide_default_value = true)]
    customer: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
struct Remove {
    /// Address or network, as the list shows it
    #[arg(value_name = "ADDRESS", value_parser = parse_network)]
    network: IpNet,
    #[command(flatten)]
    host: Host,
}

pub(crate) fn run(Arguments { command, list }: &Arguments) -> Result<(), Failure> {
    match command {
        None => show(list),
        Some(Command::Set(Set {
            network,
            name,
            customer,
            host,
        })) => {
            let body = PutEndpoint {
                name: name.clone(),
                customer: customer.clone(),
            };
            requests::send::<Written>(host, &api_change!(NAME_ENDPOINT, segment(network)), &body)?;
            println!("{network} is named {name}");
            Ok(())
        }
        Some(Command::Remove(Remove { network, host })) => {
            requests::send_empty::<Written>(host, &api_change!(UNNAME_ENDPOINT, segment(network)))?;
            println!("{network} has no name any more");
            Ok(())
        }
    }
}

fn segment(network: &IpNet) -> Unencoded<String> {
    Unencoded(network.to_string().replace('/', "%2F"))
}

fn show(List { format, host }: &List) -> Result<(), Failure> {
    let empty = "no names; add one with `palisade settings endpoints set ADDRESS NAME`";
    let table = Table {
        headings: ["NETWORK", "NAME", "CUSTOMER"],
        row,
        empty,
    };
    table
        .print_pages(
            host,
            &format!("{}?sort=network&", api_path!(LIST_ENDPOINTS)),
            None,
            *format,
        )
        .map(drop)
}

fn row(endpoint: &Endpoint) -> [String; 3] {
    [&endpoint.network, &endpoint.name, &endpoint.customer].map(String::clone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_network_name_and_customer() {
        let office = Endpoint {
            network: "10.1.2.3".into(),
            name: "Office".into(),
            customer: "City Bank".into(),
            by: "ada".into(),
            ..Endpoint::default()
        };
        assert_eq!(row(&office), ["10.1.2.3", "Office", "City Bank"]);
    }

    #[test]
    fn the_slash_of_a_network_is_no_part_of_the_path() {
        assert_eq!(
            api_change!(NAME_ENDPOINT, segment(&"10.1.0.0/16".parse().unwrap())).path,
            "/endpoints/10.1.0.0%2F16"
        );
        assert_eq!(
            api_change!(NAME_ENDPOINT, segment(&"2001:db8::1/128".parse().unwrap())).path,
            "/endpoints/2001:db8::1%2F128"
        );
    }
}
