//! `palisade network`: the ranges from which virtual servers get their addresses.

use clap::Subcommand;
use serde_json::{Value, json};

use super::{List, Named, path_of, send, word};
use crate::cli::print::number;
use crate::cli::table::{Table, all_pages, items};
use crate::cli::{Failure, Format, ask};

const TABLE: Table<8> = Table {
    headings: ["NAME", "RANGE", "BRIDGE", "GATEWAY", "PARTITION", "SERVERS", "NEXT FREE", "DECOYS"],
    row: |network| {
        let keys = ["name", "range", "bridge", "gateway", "partition", "next_free_address"];
        let [name, range, bridge, gateway, partition, free] = keys.map(|key| word(&network[key]));
        let decoys = if network["decoys"] == true { "on" } else { "off" };
        [name, range, bridge, gateway, partition, number(&network["servers"]), free, decoys.to_owned()]
    },
    empty: "no networks; `palisade network add LAN 10.1.0.0/24` adds one",
};

#[derive(Subcommand)]
pub(in crate::cli) enum Command {
    /// Add a network for virtual servers
    Add {
        #[command(flatten)]
        network: Named,
        /// Its addresses, such as 10.1.0.0/24
        range: String,
        /// Its bridge on every host. If no host has it or reaches the range, each host makes it and
        /// becomes the gateway [default: pal-NAME]
        #[arg(long, value_name = "DEVICE")]
        bridge: Option<String>,
        /// The default route of its servers [default: the first address]
        #[arg(long, value_name = "ADDRESS")]
        gateway: Option<String>,
        /// The partition that owns it [default: system]
        #[arg(long, value_name = "NAME")]
        partition: Option<String>,
        /// Make its unused addresses decoys: a source that calls one is scanning. Only for a range
        /// in which there are no other machines
        #[arg(long)]
        decoys: bool,
    },
    /// List the networks
    List(List),
    /// Make the unused addresses of a network decoys, or end that
    Decoys {
        #[command(flatten)]
        network: Named,
        /// Whether they are decoys
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Remove a network that no server uses. Its bridge stays until the host's next boot
    Remove(Named),
}

pub(in crate::cli) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add { network: Named { name, host }, range, bridge, gateway, partition, decoys } => {
            let form = json!({
                "name": name, "range": range, "bridge": bridge, "gateway": gateway, "partition": partition, "decoys": decoys,
            });
            send(host, "POST", "/networks", form)?;
            println!("added the network {name}, {range}");
            // A role may add networks without being allowed to list them.
            for added in all_pages(host, "/networks", "")
                .unwrap_or_default()
                .iter()
                .filter(|network| network["name"] == *name)
            {
                if added["own"] == true {
                    println!(
                        "each host makes the bridge {} and is the gateway {}",
                        word(&added["bridge"]),
                        word(&added["gateway"])
                    );
                }
                say_missing(added);
            }
        }
        Command::List(List { format, host }) => {
            let networks = all_pages(host, "/networks", "")?;
            TABLE.print(&networks, *format);
            networks.iter().filter(|_| *format == Format::Text).for_each(say_missing);
        }
        Command::Decoys { network: Named { name, host }, state } => {
            send(host, "PATCH", &path_of("networks", name), json!({ "decoys": state == "on" }))?;
            println!("the decoys of {name} are {state}");
        }
        Command::Remove(Named { name, host }) => {
            ask(host, "DELETE", &path_of("networks", name), None)?;
            println!("removed the network {name}");
        }
    }
    Ok(())
}

fn say_missing(network: &Value) {
    items(&network["bridge_missing"]).iter().for_each(|missing| println!("{}", word(&missing["detail"])));
}
