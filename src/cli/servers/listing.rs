//! `palisade server list`. The host searches, filters and sorts.

use api_types::compute::{ServerState, TemplateList};
use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::client::parse_non_empty;
use crate::compute::{List, appended_parameters, display, sort_parameter};
use crate::requests::get;
use crate::table::all_pages;
use crate::{Failure, Format};

const SORT_KEYS: [&str; 12] = [
    "name", "trouble", "state", "customer", "host", "address", "phones", "calls", "pbx", "memory",
    "copy", "backup",
];

#[derive(Args)]
pub struct Arguments {
    /// Only the servers of this customer
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
    /// Only the servers on this host
    #[arg(long = "host", value_name = "HOST", value_parser = parse_non_empty)]
    on: Option<String>,
    /// Only the servers with this text in their name, customer, address or host
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only the servers with this text in the name and version of their PBX, such as "PBX 18."
    #[arg(long, value_name = "TEXT")]
    pbx: Option<String>,
    /// Only the servers in this state
    #[arg(long, value_parser = PossibleValuesParser::new(ServerState::WORDS))]
    state: Option<String>,
    /// Only these servers. `trouble` means that a server is down, fails, or has an alert or bad
    /// calls; `no-copy`, that it has no replica
    #[arg(long, value_name = "WHICH", value_parser = ["trouble", "down", "no-copy", "no-backup", "stopped"])]
    only: Option<String>,
    /// The sort key; `copy` is the age of the newest recovery point. The smallest value or the
    /// worst health comes first
    #[arg(long, value_name = "KEY", value_parser = SORT_KEYS)]
    sort: Option<String>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// List the deleted servers that can be undeleted
    #[arg(long, conflicts_with_all = ["partition", "on", "search", "pbx", "state", "only", "sort", "reverse"])]
    deleted: bool,
    #[command(flatten)]
    list: List,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let Arguments {
        customer,
        on,
        search,
        pbx,
        state,
        only,
        sort,
        reverse,
        deleted,
        list,
    } = arguments;
    if *deleted {
        return super::deleted::list_servers(list);
    }
    let List { format, host } = list;
    let filter = appended_parameters(&[
        ("partition", customer.as_deref()),
        ("host", on.as_deref()),
        ("q", search.as_deref()),
        ("pbx", pbx.as_deref()),
        ("state", state.as_deref()),
        (
            "only",
            only.as_ref().map(|only| only.replace('-', "_")).as_deref(),
        ),
    ]);
    let key = sort
        .as_deref()
        .map(|key| if key == "customer" { "partition" } else { key });
    let servers = all_pages(
        host,
        &api_path!(LIST_SERVERS),
        &format!("{filter}{}", sort_parameter(key, *reverse)),
    )?;
    if servers.is_empty() && !filter.is_empty() && *format == Format::Text {
        println!("no virtual servers match");
        return Ok(());
    }
    let missing = if servers.is_empty() {
        get::<TemplateList>(host, &api_path!(LIST_TEMPLATES))?.missing
    } else {
        None
    };
    display::print_server_list(&servers, missing.as_ref(), *format);
    Ok(())
}
