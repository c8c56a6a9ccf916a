//! `palisade site`: pairs this cluster with another one, which keeps its copies or sends its own.

mod display;
mod servers;

use api_types::compute::{
    PatchSite, PostSite, PostSiteInvitation, PutSiteNetwork, Site, SiteInvitation, SiteRemoval,
};
use clap::{ArgGroup, Args, Subcommand};

use super::compute::{List, format_time, parse_size_or_zero, submit, submit_empty};
use crate::client::parse_non_empty;
use crate::print::{counted, escape_for_terminal};
use crate::requests::{Received, get, send, send_empty};
use crate::{Failure, Format, Host, output, secret};

#[derive(Subcommand)]
pub enum Command {
    /// At the site: invite another cluster to replicate here, and print the invitation
    ///
    /// `palisade site invite main --quota 500G > invitation` writes it to a file for `palisade site
    /// add`. It works once. Inviting a source again voids its key, and keeps its recovery points.
    Invite(Invite),
    /// At the source: pair with a site. Its invitation is read from standard input
    ///
    /// After `palisade site add offsite < invitation`, a job replicates there: `palisade
    /// replication add geo --to-site offsite --every 4h`.
    Add(SiteArguments),
    /// List the sites that keep this cluster's replicas, and the sources that replicate here
    List(List),
    /// Show a site or a source, with its servers and networks
    Show {
        #[command(flatten)]
        site: SiteArguments,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// At the site: change the quota of a source, or how long its recovery points stay
    #[command(group = ArgGroup::new("changes").required(true).multiple(true).args(["quota", "keep_days"]))]
    Set {
        #[command(flatten)]
        site: SiteArguments,
        #[command(flatten)]
        policy: PolicyArgs,
    },
    /// At the site: map a network of the source to a local one, for takeovers
    ///
    /// After `palisade site map main LAN --to DR`, the server 10.1.0.7 of LAN, 10.1.0.0/24, becomes
    /// 10.9.0.7 in DR, 10.9.0.0/24, if that address is free.
    Map {
        #[command(flatten)]
        site: SiteArguments,
        /// The network's name at the source
        #[arg(value_parser = parse_non_empty)]
        network: String,
        /// The network of this cluster
        #[arg(long, value_name = "NETWORK", required_unless_present = "remove")]
        to: Option<String>,
        /// Remove the mapping instead
        #[arg(long, conflicts_with = "to")]
        remove: bool,
    },
    /// List the recovery points that a site keeps, the newest first
    Points {
        /// The name of the other cluster [default: all]
        #[arg(value_parser = parse_non_empty)]
        site: Option<String>,
        #[command(flatten)]
        list: List,
    },
    #[command(flatten)]
    Servers(servers::Command),
    /// End a pairing. The site keeps the recovery points that it has
    Remove {
        #[command(flatten)]
        site: SiteArguments,
        /// At the site: also remove the source's recovery points
        #[arg(long)]
        with_points: bool,
    },
}

#[derive(Args)]
pub struct SiteArguments {
    /// The name of the other cluster in this one
    #[arg(value_name = "SITE", value_parser = parse_non_empty)]
    name: String,
    #[command(flatten)]
    host: Host,
}

/// What a site grants a source.
#[derive(Args)]
#[group(skip)]
pub struct PolicyArgs {
    /// The maximum space for the source's replicas, such as 500G; 0, the initial value, means no
    /// limit
    #[arg(long, value_name = "SIZE", value_parser = parse_size_or_zero)]
    quota: Option<u64>,
    /// Keep the first recovery point of each day for N days, even if the source asks to remove it;
    /// initially 7
    #[arg(long, value_name = "N")]
    keep_days: Option<u16>,
}

#[derive(Args)]
pub struct Invite {
    #[command(flatten)]
    site: SiteArguments,
    #[command(flatten)]
    policy: PolicyArgs,
    /// The customer that owns the replicas [default: system]
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// The host that receives the replicas [default: the present one, or else the host that
    /// receives this command]
    #[arg(long = "host", value_name = "HOST")]
    on: Option<String>,
    /// Where the source reaches that host's cluster port, if that is behind NAT [default: the
    /// host's cluster address]
    #[arg(long, value_name = "HOST:PORT")]
    address: Option<String>,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Invite(arguments) => invite(arguments)?,
        Command::Add(SiteArguments { name, host }) => {
            let form = PostSite {
                name: name.clone(),
                invitation: secret::read("invitation", None)?,
            };
            submit(host, &api_change!(ADD_SITE), &form)?;
            println!(
                "paired with the site {name}; `palisade replication add JOB --to-site {name} --every 4h` \
                 replicates there"
            );
        }
        Command::List(List { format, host }) => display::print_sites(host, *format)?,
        Command::Show { site, format } => {
            let found: Received<Site> = get(&site.host, &api_path!(SHOW_SITE, site.name))?;
            match format {
                Format::Text => display::print_site(&found),
                Format::Json => output::print_indented(&found),
            }
        }
        Command::Set { site, policy } => {
            let form = PatchSite {
                quota_bytes: policy.quota,
                keep_days: policy.keep_days,
            };
            submit(&site.host, &api_change!(CHANGE_SOURCE, site.name), &form)?;
            let changed: Site = get(&site.host, &api_path!(SHOW_SITE, site.name))?;
            output::set_result_member("site", &changed);
            let used = display::format_space_used(changed.used_bytes, changed.quota_bytes);
            let keeps = display::format_retention(&changed);
            println!(
                "changed the source {}: it uses {used}; it keeps {keeps}",
                site.name
            );
        }
        Command::Map {
            site, network, to, ..
        } => map_network(site, network, to.as_deref())?,
        Command::Points {
            site,
            list: List { format, host },
        } => display::print_points(host, site.as_deref(), *format)?,
        Command::Servers(command) => servers::run(command)?,
        Command::Remove { site, with_points } => {
            let name = &site.name;
            let request = api_change!(REMOVE_SITE, site.name)
                .with_query(&format!("with_points={with_points}"));
            match send_empty::<SiteRemoval>(&site.host, &request)?.points_kept {
                0 => println!("removed the site {name}"),
                kept_count => println!(
                    "{name} can no longer replicate here; it stays listed with {}, until \
                     `palisade site remove {name} --with-points`",
                    counted(kept_count as u64, "recovery point", "recovery points")
                ),
            }
        }
    }
    Ok(())
}

fn invite(
    Invite {
        site: SiteArguments { name, host },
        policy,
        customer,
        on,
        address,
    }: &Invite,
) -> Result<(), Failure> {
    let form = PostSiteInvitation {
        name: name.clone(),
        quota_bytes: policy.quota,
        keep_days: policy.keep_days,
        customer: customer.clone(),
        host: on.clone(),
        address: address.clone(),
    };
    let created: SiteInvitation = send(host, &api_change!(INVITE_SOURCE), &form)?;
    crate::print::secret(format_args!("{}", escape_for_terminal(&created.invitation)));
    let until = created
        .valid_until
        .as_ref()
        .map(|end| format!(", until {}", format_time(end)))
        .unwrap_or_default();
    eprintln!(
        "this invitation is a secret, and works once{until}; give it to `palisade site add NAME` at {name}"
    );
    Ok(())
}

fn map_network(site: &SiteArguments, network: &str, to: Option<&str>) -> Result<(), Failure> {
    let name = &site.name;

    match to {
        Some(to) => {
            submit(
                &site.host,
                &api_change!(MAP_SITE_NETWORK, name, network),
                &PutSiteNetwork { to: to.to_owned() },
            )?;
            println!("after a takeover, the servers in {network} of {name} run in {to}");
        }
        None => {
            submit_empty(&site.host, &api_change!(UNMAP_SITE_NETWORK, name, network))?;
            println!("no network stands for {network} of {name} now");
        }
    }
    display::print_required_actions(&get(&site.host, &api_path!(SHOW_SITE, site.name))?);
    Ok(())
}
