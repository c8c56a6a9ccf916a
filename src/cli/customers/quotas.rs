//! `palisade customer show` and `palisade capacity`: what customers may have, and what hosts
//! can give.

use api_types::compute::{
    Amounts, ClusterCapacity, CustomerLimits, CustomerQuotas, CustomerState, HostCapacity,
    PatchCustomer, PutCapacity,
};
use clap::{Args, Subcommand};
use engine_protocol::format_bytes;

use crate::compute::{Amount, format_optional_bytes, submit};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::{Failure, Format, Host, output};

const QUOTA_TABLE: Table<[String; 3], 3> = Table {
    headings: ["RESOURCE", "USED", "QUOTA"],
    row: Clone::clone,
    empty: "",
};

const HOST_TABLE: Table<HostCapacity, 6> = Table {
    headings: ["HOST", "SERVERS", "PROCESSORS", "MEMORY", "BOOKED", "LEFT"],
    row: |row| {
        let left = row
            .bookable_memory_bytes
            .map(|bookable| bookable.saturating_sub(row.booked_memory_bytes));
        [
            escape_for_terminal(&row.host.name),
            row.servers.to_string(),
            row.processors
                .map(|count| count.to_string())
                .unwrap_or_default(),
            row.memory_bytes.map_or("unknown".to_owned(), format_bytes),
            format_bytes(row.booked_memory_bytes),
            format_optional_bytes(left),
        ]
    },
    empty: "no host can have virtual servers",
};

/// The quotas of `customer add` and `customer set`.
#[derive(Args)]
#[group(id = "quotas", multiple = true)]
pub struct Quotas {
    /// The maximum number of virtual servers
    #[arg(long, value_name = "N", value_parser = Amount::<u64>::number)]
    servers: Option<Amount<u64>>,
    /// The memory of all servers together, such as 16G
    #[arg(long, value_name = "SIZE", value_parser = Amount::size)]
    memory: Option<Amount<u64>>,
    /// The CPUs of all servers together. A new server without --cpus then gets 1
    #[arg(long, value_name = "N", value_parser = Amount::<f64>::number)]
    cpus: Option<Amount<f64>>,
    /// The disks and snapshots of all servers together, such as 200G. A new server without --disk
    /// gets 10G
    #[arg(long, value_name = "SIZE", value_parser = Amount::size)]
    disk: Option<Amount<u64>>,
    /// The maximum number of IP addresses of all servers together
    #[arg(long, value_name = "N", value_parser = Amount::<u64>::number)]
    addresses: Option<Amount<u64>>,
    /// The maximum number of users
    #[arg(long, value_name = "N", value_parser = Amount::<u64>::number)]
    users: Option<Amount<u64>>,
    /// The maximum number of custom roles
    #[arg(long, value_name = "N", value_parser = Amount::<u64>::number)]
    roles: Option<Amount<u64>>,
    /// The maximum number of processes and threads of each container
    #[arg(long, value_name = "N", value_parser = Amount::<u32>::number)]
    processes: Option<Amount<u32>>,
    /// The maximum swap of each container, such as 512M or 0
    #[arg(long, value_name = "SIZE", value_parser = Amount::size)]
    swap: Option<Amount<u64>>,
    /// Each server's disk I/O limit in MB/s, for reads and writes each
    #[arg(long, value_name = "N", value_parser = Amount::<u32>::number)]
    io_mbps: Option<Amount<u32>>,
    /// Each interface's bandwidth limit in Mbps, in each direction
    #[arg(long, value_name = "N", value_parser = Amount::<u32>::number)]
    bandwidth_mbps: Option<Amount<u32>>,
}

#[derive(Subcommand)]
pub enum Capacity {
    /// Show the memory of each host, and how much of it its servers have
    Show {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Set how far a host's memory may be overcommitted
    Set {
        /// The total memory of a host's servers, in percent of its own: 100 for no overcommitment,
        /// initially 200
        #[arg(long, value_name = "N")]
        memory_percent: u32,
        #[command(flatten)]
        host: Host,
    },
}

impl Quotas {
    /// The request for the quotas that are given.
    pub(crate) fn to_request(&self) -> Result<PatchCustomer, Failure> {
        let unwrap_amount = |amount: Option<Amount<u64>>| amount.map(|Amount(amount)| amount);
        if let Some(Amount(Some(cpus))) = self
            .cpus
            .filter(|cpus| cpus.0.is_some_and(|cpus| !cpus.is_finite()))
        {
            return Err(Failure::Usage(format!(
                "'{cpus}' is no number of processors; use one such as 8 or 1.5"
            )));
        }
        Ok(PatchCustomer {
            servers: unwrap_amount(self.servers),
            memory_bytes: unwrap_amount(self.memory),
            cpus: self.cpus.map(|Amount(cpus)| cpus),
            disk_bytes: unwrap_amount(self.disk),
            addresses: unwrap_amount(self.addresses),
            users: unwrap_amount(self.users),
            roles: unwrap_amount(self.roles),
            processes: self.processes.map(|Amount(limit)| limit),
            swap_bytes: unwrap_amount(self.swap),
            io_mbps: self.io_mbps.map(|Amount(limit)| limit),
            bandwidth_mbps: self.bandwidth_mbps.map(|Amount(limit)| limit),
            ..PatchCustomer::default()
        })
    }
}

pub fn show(host: &Host, customer: &str, format: Format) -> Result<(), Failure> {
    let answer: Received<CustomerQuotas> = get(host, &api_path!(SHOW_CUSTOMER, customer))?;
    match format {
        Format::Text => print_customer(&answer),
        Format::Json => output::print_indented(&answer),
    }
    Ok(())
}

fn print_customer(customer: &CustomerQuotas) {
    super::lifecycle::print_description(customer);
    QUOTA_TABLE.print_text(&quota_rows(customer));
    let CustomerLimits {
        processes,
        swap_bytes,
        io_mbps,
        bandwidth_mbps,
    } = customer.limits;
    let limits = [
        processes.map(|limit| format!("{limit} processes")),
        swap_bytes.map(|limit| format!("{} of swap", format_bytes(limit))),
        io_mbps.map(|limit| format!("{limit} MB/s on its disk")),
        bandwidth_mbps.map(|limit| format!("{limit} Mbps on each interface")),
    ];
    let limits = Vec::from_iter(limits.into_iter().flatten());
    if !limits.is_empty() {
        println!(
            "\neach server that the customer makes gets at most {}",
            limits.join(", ")
        );
    }
    if let Some(since) = &customer.suspended_since {
        let reason = customer
            .reason
            .as_deref()
            .filter(|reason| !reason.is_empty());
        let reason = reason
            .map(|reason| format!(": {}", escape_for_terminal(reason)))
            .unwrap_or_default();
        let state = if customer.state == CustomerState::Removing {
            "being removed, and suspended"
        } else {
            "suspended"
        };
        println!(
            "\n{state} since {}{reason}",
            crate::compute::format_time(since)
        );
    }
    let contents = customer
        .contents
        .as_ref()
        .map(super::lifecycle::content_lines)
        .unwrap_or_default();
    if !contents.is_empty() {
        println!("\n{}", contents.join("\n"));
    }
}

fn quota_rows(
    CustomerQuotas {
        quota, used, set, ..
    }: &CustomerQuotas,
) -> Vec<[String; 3]> {
    let quotas = quota.as_ref().map(amounts_text);
    let row = |(index, (name, used)): (usize, (&str, String))| {
        let quota = quotas
            .as_ref()
            .and_then(|all| all.get(index))
            .map(|(_, quota)| {
                if set.iter().any(|set_name| set_name == name) {
                    quota.clone()
                } else {
                    format!("{quota} (default)")
                }
            });
        [name.to_owned(), used, quota.unwrap_or("none".to_owned())]
    };
    amounts_text(used)
        .into_iter()
        .enumerate()
        .map(row)
        .collect()
}

fn amounts_text(amounts: &Amounts) -> [(&'static str, String); 7] {
    [
        ("servers", amounts.servers.to_string()),
        ("memory", format_bytes(amounts.memory_bytes)),
        ("cpus", amounts.cpus.to_string()),
        ("disk", format_bytes(amounts.disk_bytes)),
        ("addresses", amounts.addresses.to_string()),
        ("users", amounts.users.to_string()),
        ("roles", amounts.roles.to_string()),
    ]
}

pub fn run_capacity(command: &Capacity) -> Result<(), Failure> {
    match command {
        Capacity::Show {
            format: Format::Json,
            host,
        } => {
            output::print_indented(&get::<Received<ClusterCapacity>>(
                host,
                &api_path!(SHOW_CAPACITY),
            )?);
        }
        Capacity::Show {
            format: Format::Text,
            host,
        } => {
            let ClusterCapacity {
                memory_percent,
                hosts,
            } = get(host, &api_path!(SHOW_CAPACITY))?;
            HOST_TABLE.print_text(&hosts);
            println!("the servers of a host may have {memory_percent} % of its memory");
        }
        Capacity::Set {
            memory_percent,
            host,
        } => {
            submit(
                host,
                &api_change!(SET_OVERBOOKING),
                &PutCapacity {
                    memory_percent: *memory_percent,
                },
            )?;
            println!("the servers of a host may have {memory_percent} % of its memory");
        }
    }
    Ok(())
}
