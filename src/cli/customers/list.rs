//! `palisade customer list`: one line for each customer. The host searches, filters and sorts.

use api_types::compute::Customer;
use clap::Args;

use crate::Failure;
use crate::compute::{List, appended_parameters, get_items, sort_parameter};
use crate::servers::health;
use crate::table::Table;

const TABLE: Table<Customer, 10> = Table {
    headings: [
        "CUSTOMER",
        "USERS",
        "SERVERS",
        "STATE",
        "HEALTH",
        "PHONES",
        "CALLS",
        "SAFE",
        "DISPLAY NAME",
        "CONTACT",
    ],
    row: |customer| {
        let known = customer.health.as_ref().filter(|health| health.servers > 0);
        let [phones, calls] = known
            .map(health::format_phones_and_calls)
            .unwrap_or_default();
        [
            customer.name.clone(),
            customer.users.to_string(),
            customer.servers.to_string(),
            customer.state.to_string(),
            known.map(health::format_problems).unwrap_or_default(),
            phones,
            calls,
            known
                .map_or("", |health| if health.safe { "yes" } else { "no" })
                .to_owned(),
            customer.display_name.clone().unwrap_or_default(),
            customer.contact.clone().unwrap_or_default(),
        ]
    },
    empty: "no customers match",
};

const SORT_KEYS: [&str; 8] = [
    "name", "trouble", "state", "servers", "phones", "calls", "alerts", "users",
];

#[derive(Args)]
pub struct Arguments {
    /// Only the customers with this text in their name, display name or contact
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only the customers in this state
    #[arg(long, value_parser = ["active", "suspended", "removing"])]
    state: Option<String>,
    /// Only the customers with a server that is in trouble, or that lacks failover or a backup
    #[arg(long, value_name = "WHICH", value_parser = ["trouble", "unsafe"])]
    only: Option<String>,
    /// The sort key; the smallest value or worst health comes first
    #[arg(long, value_name = "KEY", value_parser = SORT_KEYS)]
    sort: Option<String>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// List the removed customers that can be undeleted
    #[arg(long, conflicts_with_all = ["search", "state", "only", "sort", "reverse"])]
    deleted: bool,
    #[command(flatten)]
    list: List,
}

pub fn run(
    Arguments {
        search,
        state,
        only,
        sort,
        reverse,
        deleted,
        list,
    }: &Arguments,
) -> Result<(), Failure> {
    if *deleted {
        return crate::servers::deleted::list_customers(list);
    }
    let filter = appended_parameters(&[
        ("q", search.as_deref()),
        ("state", state.as_deref()),
        ("only", only.as_deref()),
    ]);
    let query = filter + &sort_parameter(sort.as_deref(), *reverse);
    let customers = get_items(
        &list.host,
        &format!("{}?health=true{query}", api_path!(LIST_CUSTOMERS)),
    )?;
    TABLE.print(&customers, list.format);
    Ok(())
}
