//! `palisade outages`: when servers were down, why, and what that has cost.

use api_types::compute::Outage;
use clap::Args;
use log_format::time::format_seconds;

use crate::Failure;
use crate::client::parse_non_empty;
use crate::compute::{List, format_time, query_string, underscores_to_spaces};
use crate::print::escape_for_terminal;
use crate::table::Table;
use crate::when::{Period, format_with_nanoseconds};

const TABLE: Table<Outage, 8> = Table {
    headings: [
        "SERVER",
        "CUSTOMER",
        "FROM",
        "DOWN FOR",
        "CAUSE",
        "WRITES LOST",
        "CALLS CUT",
        "PHONES BACK",
    ],
    row: |outage| {
        let lasts = if outage.until.is_none() {
            " so far"
        } else {
            ""
        };
        let planned = if outage.planned { " (planned)" } else { "" };
        [
            escape_for_terminal(&outage.server),
            escape_for_terminal(&outage.customer),
            format_time(&outage.from),
            format!("{}{lasts}", format_seconds(outage.seconds)),
            format!("{}{planned}", underscores_to_spaces(&outage.cause)),
            outage.lost_seconds.map(format_seconds).unwrap_or_default(),
            outage
                .calls_cut
                .map(|calls| calls.to_string())
                .unwrap_or_default(),
            outage
                .phones_back
                .zip(outage.phones)
                .map(|(back, all)| format!("{back} of {all}"))
                .unwrap_or_default(),
        ]
    },
    empty: "no outages",
};

#[derive(Args)]
pub struct Arguments {
    /// Only the outages of this server, which may have been removed
    #[arg(long, value_name = "SERVER", value_parser = parse_non_empty)]
    of: Option<String>,
    /// Only the outages of this customer
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    list: List,
}

pub fn run(
    Arguments {
        of,
        customer,
        period,
        list,
    }: &Arguments,
) -> Result<(), Failure> {
    period.check()?;
    let [since, until] = [period.since, period.until].map(|time| time.map(format_with_nanoseconds));
    let filters = [
        ("vps", of),
        ("partition", customer),
        ("since", &since),
        ("until", &until),
    ];
    let query = query_string(&filters.map(|(name, value)| (name, value.as_deref())));
    let separator = if query.is_empty() { "" } else { "&" };
    TABLE.print_lists(
        &list.host,
        &[format!("{}?{query}{separator}", api_path!(LIST_OUTAGES))],
        list.format,
    )
}
