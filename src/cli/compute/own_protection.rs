//! The commands of protection with `--partition`: they concern only that customer's systems.

use std::net::IpAddr;

use api::compute::{PartitionAddress, PartitionBlock, PartitionCountries, PartitionListEntry};
use clap::Args;
use ipnet::IpNet;
use log_format::event::AddressList;
use serde_json::{Value, json};

use super::rows::TableLayout;
use super::{format_time, get, parse_response, resource_path, send, text_or_empty};
use crate::client::named;
use crate::print::plain;
use crate::untyped::all_pages;
use crate::{Failure, Format, Host, ask, output};

const BLOCK_TABLE: TableLayout<PartitionBlock, 6> = TableLayout {
    headings: ["ADDRESS", "COUNTRY", "OWN PHONES", "HERE", "UNTIL", "REASON"],
    row: |block| {
        [
            block.port.map_or(block.address.clone(), |port| format!("{} port {port}", block.address)),
            text_or_empty(block.country.as_ref()),
            if block.has_phones { "yes" } else { "no" }.to_owned(),
            block.outcome.clone(),
            block.until.as_ref().map_or("removed".to_owned(), format_time),
            block.cause.sentence.clone(),
        ]
    },
    empty: "no block concerns this partition",
};

const ENTRY_TABLE: TableLayout<PartitionListEntry, 3> = TableLayout {
    headings: ["NETWORK", "UNTIL", "NOTE"],
    row: |entry| {
        [
            entry.network.clone(),
            entry.until.as_ref().map_or("removed".to_owned(), format_time),
            entry.note.clone(),
        ]
    },
    empty: "the list is empty",
};

/// The option that narrows a command to one customer.
#[derive(Args)]
#[group(skip)]
pub struct Within {
    /// Only for the systems of this customer's partition
    #[arg(long, value_name = "NAME", value_parser = named)]
    partition: Option<String>,
}

impl Within {
    /// The partition, if one is named.
    pub fn at<'a>(&'a self, host: &'a Host) -> Option<Partition<'a>> {
        self.partition.as_deref().map(|name| Partition { host, name })
    }

    /// As a parameter of the API followed by `&`, or nothing.
    pub fn parameter(&self) -> String {
        self.partition
            .as_ref()
            .map(|name| format!("partition={}&", crate::client::escaped(name)))
            .unwrap_or_default()
    }
}

/// A customer's partition at a host.
#[derive(Clone, Copy)]
pub struct Partition<'a> {
    pub host: &'a Host,
    pub name: &'a str,
}

/// The arguments of `partition countries`.
#[derive(Args)]
#[group(id = "choice", multiple = false)]
pub struct Countries {
    /// Only these countries may connect, such as DE,AT
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    allow: Option<Vec<String>>,
    /// These countries may not connect
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    deny: Option<Vec<String>>,
    /// Every country that the provider lets through may connect
    #[arg(long)]
    off: bool,
}

impl Partition<'_> {
    fn path(self, rest: &str) -> String {
        format!("{}/{rest}", resource_path("partitions", self.name))
    }

    pub fn blocks(self, limit: Option<u64>, format: Format) -> Result<(), Failure> {
        let mut blocks = all_pages(self.host, &self.path("blocks"), "")?;
        blocks.truncate(limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX));
        BLOCK_TABLE.print(&blocks, format)
    }

    pub fn unblock(self, addresses: &[IpAddr], allow_for: Option<u64>) -> Result<(), Failure> {
        let answer = match allow_for {
            Some(seconds) => send(
                self.host,
                "POST",
                &self.path("lists/allow"),
                json!({ "networks": addresses, "seconds": seconds }),
            ),
            None => send(self.host, "POST", &self.path("blocks/remove"), json!({ "addresses": addresses })),
        }?;
        addresses.iter().for_each(|address| self.say_what_applies(*address, &answer));
        Ok(())
    }

    pub fn explain(self, address: IpAddr, format: Format) -> Result<(), Failure> {
        let answer = ask(self.host, "GET", &self.path(&format!("ip/{address}")), None)?;
        let PartitionAddress { sentence, can_unblock, partition, .. } = parse_response(&answer)?;
        match format {
            Format::Json => output::document(&answer),
            Format::Text if can_unblock => {
                println!(
                    "{}\n\nTo unblock it there: palisade unblock {address} --partition {partition}",
                    plain(&sentence)
                );
            }
            Format::Text => println!("{}", plain(&sentence)),
        }
        Ok(())
    }

    pub fn add(
        self,
        list: AddressList,
        networks: &[IpNet],
        seconds: Option<u64>,
        note: &str,
    ) -> Result<(), Failure> {
        let form = json!({ "networks": networks, "seconds": seconds, "note": note });
        let answer = send(self.host, "POST", &self.path(&format!("lists/{}", list.name())), form)?;
        for network in networks {
            match network.prefix_len() == network.max_prefix_len() {
                true => self.say_what_applies(network.addr(), &answer),
                false => println!(
                    "{} is on the {}list of {} (log index {})",
                    network.trunc(),
                    list.name(),
                    self.name,
                    answer["log_index"]
                ),
            }
        }
        Ok(())
    }

    pub fn remove(self, list: AddressList, networks: &[IpNet]) -> Result<(), Failure> {
        let path = self.path(&format!("lists/{}/remove", list.name()));
        let index = &send(self.host, "POST", &path, json!({ "networks": networks }))?["log_index"];
        networks.iter().for_each(|network| {
            println!("removed {network} from the {}list of {} (log index {index})", list.name(), self.name)
        });
        Ok(())
    }

    pub fn show(self, list: AddressList, format: Format) -> Result<(), Failure> {
        ENTRY_TABLE.print(&all_pages(self.host, &self.path(&format!("lists/{}", list.name())), "")?, format)
    }

    pub fn countries(self, Countries { allow, deny, off }: &Countries) -> Result<(), Failure> {
        let wanted = [("allow", allow.clone()), ("deny", deny.clone()), ("off", off.then(Vec::new))];
        if let Some((policy, countries)) = wanted.into_iter().find(|(_, countries)| countries.is_some()) {
            send(
                self.host,
                "PUT",
                &self.path("countries"),
                json!({ "policy": policy, "countries": countries }),
            )?;
        }
        let PartitionCountries { policy, countries, has_database } =
            get(self.host, &self.path("countries")).inspect(output::merge)?;
        let (name, countries) = (self.name, plain(&countries.join(", ")));
        match policy.as_str() {
            "allow" => println!("only {countries} may connect to the systems of {name}"),
            "deny" => println!("{countries} may not connect to the systems of {name}"),
            _ => println!("{name} blocks no country"),
        }
        if policy != "off" && !has_database {
            eprintln!(
                "the cluster has chosen no database of countries; `palisade geo status` shows whether each host has one"
            );
        }
        Ok(())
    }

    /// The provider's lists may still decide otherwise. The change holds even if that cannot be read.
    fn say_what_applies(self, address: IpAddr, answer: &Value) {
        let ruled = get::<PartitionAddress>(self.host, &self.path(&format!("ip/{address}")));
        let sentence = ruled.map_or_else(
            |_| format!("{address} is changed for {}.", self.name),
            |ruled| plain(&ruled.sentence),
        );
        println!("{sentence} (log index {})", answer["log_index"]);
    }
}
