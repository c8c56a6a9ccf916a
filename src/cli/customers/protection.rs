//! The protection commands with `--customer`, which apply only to that customer's telephone
//! systems.

use std::net::IpAddr;

use api_types::access::Written;
use api_types::compute::{
    CountryPolicy, CustomerAddress, CustomerBlock, CustomerCountries, CustomerListEntry,
    ForgottenLine, PostCustomerEntries, PostCustomerRemoval, PostCustomerUnblock,
    PutCustomerCountries,
};
use clap::Args;
use ipnet::IpNet;
use log_format::event::AddressList;

use crate::client::{Unencoded, parse_non_empty};
use crate::compute::{format_time, submit, text_or_empty};
use crate::print::{escape_for_terminal, format_block_scope};
use crate::requests::{Received, get, send};
use crate::table::{Table, all_pages};
use crate::{Failure, Format, Host, output};

const BLOCK_TABLE: Table<CustomerBlock, 6> = Table {
    headings: [
        "ADDRESS",
        "COUNTRY",
        "OWN PHONES",
        "HERE",
        "UNTIL",
        "REASON",
    ],
    row: |block| {
        [
            format_block_scope(&block.address, block.port, block.system.as_deref()),
            text_or_empty(block.country.as_ref()),
            if block.has_phones { "yes" } else { "no" }.to_owned(),
            block.outcome.to_string(),
            block
                .until
                .as_ref()
                .map_or("removed".to_owned(), format_time),
            block.cause.sentence.clone(),
        ]
    },
    empty: "no block concerns this customer",
};

const LINE_TABLE: Table<ForgottenLine, 5> = Table {
    headings: ["ACCOUNT", "SYSTEM", "FROM", "USER AGENT", "LAST NOTED"],
    row: |line| {
        let ForgottenLine {
            account,
            system,
            source,
            user_agent,
            at,
        } = line;
        [
            account.clone(),
            system.clone(),
            source.clone(),
            user_agent.clone(),
            format_time(at),
        ]
    },
    empty: "no account has kept failing in the last day",
};

const ENTRY_TABLE: Table<CustomerListEntry, 3> = Table {
    headings: ["NETWORK", "UNTIL", "NOTE"],
    row: |entry| {
        [
            entry.network.clone(),
            entry
                .until
                .as_ref()
                .map_or("removed".to_owned(), format_time),
            entry.note.clone(),
        ]
    },
    empty: "the list is empty",
};

/// The option that narrows a command to one customer.
#[derive(Args)]
#[group(skip)]
pub struct CustomerScope {
    /// Only for the systems of this customer
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
}

impl CustomerScope {
    /// A client that asks `host` about the customer, if `--customer` was given.
    pub fn client<'a>(&'a self, host: &'a Host) -> Option<CustomerClient<'a>> {
        self.customer
            .as_deref()
            .map(|name| CustomerClient { host, name })
    }

    /// The customer as a query parameter followed by `&`, or an empty string.
    pub fn query_prefix(&self) -> String {
        self.customer
            .as_ref()
            .map(|name| format!("partition={}&", crate::client::percent_encoded(name)))
            .unwrap_or_default()
    }
}

/// Sends the requests about one customer to a host.
#[derive(Clone, Copy)]
pub struct CustomerClient<'a> {
    pub host: &'a Host,
    pub name: &'a str,
}

/// The arguments of `customer countries`.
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

impl CustomerClient<'_> {
    pub fn print_blocks(self, limit: Option<u64>, format: Format) -> Result<(), Failure> {
        let mut blocks = all_pages(self.host, &api_path!(LIST_CUSTOMER_BLOCKS, self.name), "")?;
        blocks.truncate(
            limit
                .and_then(|limit| usize::try_from(limit).ok())
                .unwrap_or(usize::MAX),
        );
        BLOCK_TABLE.print(&blocks, format);
        Ok(())
    }

    pub fn print_forgotten_lines(self, format: Format) -> Result<(), Failure> {
        LINE_TABLE.print(
            &all_pages(self.host, &api_path!(LIST_FORGOTTEN_LINES, self.name), "")?,
            format,
        );
        Ok(())
    }

    pub fn unblock(self, addresses: &[IpAddr], allow_for: Option<u64>) -> Result<(), Failure> {
        let _: Written = match allow_for {
            Some(_) => {
                let form = PostCustomerEntries {
                    networks: to_strings(addresses),
                    seconds: allow_for,
                    note: String::new(),
                };
                send(
                    self.host,
                    &api_change!(ADD_TO_CUSTOMER_LIST, self.name, "allow"),
                    &form,
                )?
            }
            None => {
                let form = PostCustomerUnblock {
                    addresses: to_strings(addresses),
                };
                send(
                    self.host,
                    &api_change!(UNBLOCK_FOR_CUSTOMER, self.name),
                    &form,
                )?
            }
        };
        for address in addresses.iter() {
            self.print_verdict(*address);
        }
        Ok(())
    }

    pub fn explain(self, address: IpAddr, format: Format) -> Result<(), Failure> {
        let answer: Received<CustomerAddress> = get(
            self.host,
            &api_path!(EXPLAIN_ADDRESS_FOR_CUSTOMER, self.name, Unencoded(address)),
        )?;
        let CustomerAddress {
            sentence,
            can_unblock,
            customer,
            ..
        } = &*answer;
        match format {
            Format::Json => output::print_document(&answer),
            Format::Text if *can_unblock => {
                println!(
                    "{}\n\nTo unblock it there: palisade unblock {address} --customer {customer}",
                    escape_for_terminal(sentence)
                );
            }
            Format::Text => println!("{}", escape_for_terminal(sentence)),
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
        let form = PostCustomerEntries {
            networks: to_strings(networks),
            seconds,
            note: note.to_owned(),
        };
        send::<Written>(
            self.host,
            &api_change!(ADD_TO_CUSTOMER_LIST, self.name, list.name()),
            &form,
        )?;
        for network in networks {
            match network.prefix_len() == network.max_prefix_len() {
                true => self.print_verdict(network.addr()),
                false => println!(
                    "{} is on the {}list of {}",
                    network.trunc(),
                    list.name(),
                    self.name
                ),
            }
        }
        Ok(())
    }

    pub fn remove(self, list: AddressList, networks: &[IpNet]) -> Result<(), Failure> {
        let request = api_change!(REMOVE_FROM_CUSTOMER_LIST, self.name, list.name());
        let form = PostCustomerRemoval {
            networks: to_strings(networks),
        };
        send::<Written>(self.host, &request, &form)?;
        for network in networks.iter() {
            println!(
                "removed {network} from the {}list of {}",
                list.name(),
                self.name
            );
        }
        Ok(())
    }

    pub fn show(self, list: AddressList, format: Format) -> Result<(), Failure> {
        ENTRY_TABLE.print(
            &all_pages(
                self.host,
                &api_path!(SHOW_CUSTOMER_LIST, self.name, list.name()),
                "",
            )?,
            format,
        );
        Ok(())
    }

    pub fn show_or_set_countries(
        self,
        Countries { allow, deny, off }: &Countries,
    ) -> Result<(), Failure> {
        let choices = [
            (CountryPolicy::Allow, allow.clone()),
            (CountryPolicy::Deny, deny.clone()),
            (CountryPolicy::Off, off.then(Vec::new)),
        ];
        let form_if_chosen = |(policy, countries): (_, Option<_>)| {
            Some(PutCustomerCountries {
                policy,
                countries: countries?,
            })
        };
        if let Some(form) = choices.into_iter().find_map(form_if_chosen) {
            submit(
                self.host,
                &api_change!(SET_CUSTOMER_COUNTRIES, self.name),
                &form,
            )?;
        }
        let CustomerCountries {
            policy,
            countries,
            has_database,
        } = get(self.host, &api_path!(SHOW_CUSTOMER_COUNTRIES, self.name))
            .inspect(output::merge_into_result)?;
        let name = self.name;
        let countries = escape_for_terminal(&countries.join(", "));
        match policy {
            CountryPolicy::Allow => {
                println!("only {countries} may connect to the systems of {name}")
            }
            CountryPolicy::Deny => println!("{countries} may not connect to the systems of {name}"),
            CountryPolicy::Off | CountryPolicy::Other(_) => println!("{name} blocks no country"),
        }
        if policy != CountryPolicy::Off && !has_database {
            eprintln!(
                "the cluster has chosen no database of countries; `palisade geo show` shows whether each host has one"
            );
        }
        Ok(())
    }

    /// Prints what now applies to the address, since the provider's lists may decide otherwise. A
    /// failure to read that is ignored.
    fn print_verdict(self, address: IpAddr) {
        let verdict = get::<CustomerAddress>(
            self.host,
            &api_path!(EXPLAIN_ADDRESS_FOR_CUSTOMER, self.name, Unencoded(address)),
        );
        let sentence = verdict.map_or_else(
            |_| format!("{address} is changed for {}.", self.name),
            |verdict| escape_for_terminal(&verdict.sentence),
        );
        println!("{sentence}");
    }
}

fn to_strings(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}
