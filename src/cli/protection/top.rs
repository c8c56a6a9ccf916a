//! `palisade top`: who attacks most, who is attacked most, and from where.

use api_types::protection::{AttackSource, CountryCount, CustomerCount, EndpointCount};
use clap::{Args, ValueEnum};
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::attacks::Search;
use crate::print::{counted, format_time_or_never, or_dash};
use crate::requests::Received;
use crate::table::{Table, for_each_item, joined};
use crate::{Failure, Format, Host, output};

/// The default number of rows when one table is shown.
const DEFAULT_LIMIT: u64 = 20;
/// The default number of rows of each table when all four are shown.
const OVERVIEW_LIMIT: u64 = 5;

#[derive(Args)]
pub struct Arguments {
    /// What to count the attacks by [default: all four]
    #[arg(value_enum)]
    by: Option<By>,
    #[command(flatten)]
    search: Search,
    /// Rows of a table [default: 20; 5 for all four]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Clone, Copy, ValueEnum)]
enum By {
    /// Attacking addresses
    Sources,
    /// Attacked telephone systems
    Endpoints,
    /// Customers of the attacked systems, as `palisade settings endpoints` names them
    Customers,
    /// Countries of the attackers
    Countries,
}

impl By {
    const fn name(self) -> &'static str {
        match self {
            Self::Sources => "sources",
            Self::Endpoints => "endpoints",
            Self::Customers => "customers",
            Self::Countries => "countries",
        }
    }

    fn path(self) -> String {
        match self {
            Self::Sources => api_path!(LIST_ATTACK_SOURCES),
            Self::Endpoints => api_path!(COUNT_ENDPOINTS),
            Self::Customers => api_path!(COUNT_CUSTOMERS),
            Self::Countries => api_path!(COUNT_COUNTRIES),
        }
    }
}

const SOURCES: Table<AttackSource, 5> = Table {
    headings: ["ATTACKS", "SOURCE", "COUNTRY", "LAST", "TYPES"],
    row: |row| {
        let country = or_dash(row.country.as_ref());
        let last = format_time_or_never(Some(&row.last_at));
        [
            attack_count_cell(row.attacks),
            row.source.clone(),
            country,
            last,
            joined(&row.types, ""),
        ]
    },
    empty: "",
};
const ENDPOINTS: Table<EndpointCount, 4> = Table {
    headings: ["ATTACKS", "ENDPOINT", "NAME", "CUSTOMER"],
    row: |row| {
        [
            attack_count_cell(row.attacks),
            row.endpoint.clone(),
            or_dash(row.name.as_ref()),
            or_dash(row.customer.as_ref()),
        ]
    },
    empty: "",
};
const CUSTOMERS: Table<CustomerCount, 2> = Table {
    headings: ["ATTACKS", "CUSTOMER"],
    row: |row| {
        [
            attack_count_cell(row.attacks),
            row.customer
                .as_deref()
                .unwrap_or("(no customer)")
                .to_owned(),
        ]
    },
    empty: "",
};
const COUNTRIES: Table<CountryCount, 2> = Table {
    headings: ["ATTACKS", "COUNTRY"],
    row: |row| {
        [
            attack_count_cell(row.attacks),
            row.country.as_deref().unwrap_or("(unknown)").to_owned(),
        ]
    },
    empty: "",
};

fn attack_count_cell(count: usize) -> String {
    format!("{count:>7}")
}

pub fn run(
    Arguments {
        by,
        search,
        limit,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    let parameters = search.parameters()?;
    if *format == Format::Text {
        let total = for_each_item::<IgnoredAny>(
            host,
            &format!("{}?{parameters}", api_path!(LIST_ATTACKS)),
            Some(1),
            |_| {},
        )?;
        if total == 0 {
            println!("no attack {}", search.describe());
            return Ok(());
        }
        println!(
            "{} {}",
            counted(total, "attack", "attacks"),
            search.describe()
        );
    }
    let limit = limit.unwrap_or(if by.is_some() {
        DEFAULT_LIMIT
    } else {
        OVERVIEW_LIMIT
    });
    for by in by
        .as_ref()
        .map_or(By::value_variants(), std::slice::from_ref)
    {
        let path = format!("{}?{parameters}", by.path());
        let ranking = Ranking {
            by: *by,
            host,
            path,
            limit,
            format: *format,
        };
        match by {
            By::Sources => drop(ranking.print(&SOURCES)?),
            By::Endpoints => drop(ranking.print(&ENDPOINTS)?),
            By::Countries => drop(ranking.print(&COUNTRIES)?),
            By::Customers => {
                let rows = ranking.print(&CUSTOMERS)?;
                if *format == Format::Text
                    && matches!(rows.as_slice(), [only] if only.customer.is_none())
                {
                    println!(
                        "name customers with `palisade settings endpoints set ADDRESS NAME --customer CUSTOMER`"
                    );
                }
            }
        }
    }
    Ok(())
}

/// One table to fetch and print.
struct Ranking<'a> {
    by: By,
    host: &'a Host,
    path: String,
    limit: u64,
    format: Format,
}

/// A row in JSON, with the name of its table.
#[derive(Serialize)]
struct Ranked<'a, T> {
    #[serde(flatten)]
    row: &'a T,
    top: &'static str,
}

impl Ranking<'_> {
    /// Prints the table, and returns the rows that it has printed.
    fn print<T: Clone + DeserializeOwned, const N: usize>(
        &self,
        table: &Table<T, N>,
    ) -> Result<Vec<Received<T>>, Failure> {
        let mut rows = Vec::new();
        let total = for_each_item(
            self.host,
            &self.path,
            Some(self.limit),
            |row: &Received<T>| rows.push(row.clone()),
        )?;
        if self.format == Format::Json {
            for row in rows.iter() {
                output::print_item(&Ranked {
                    row,
                    top: self.by.name(),
                });
            }
            return Ok(rows);
        }
        println!(
            "\n{}",
            table.lines(rows.iter().map(|row| &row.typed)).join("\n")
        );
        if let more @ 1.. = total.saturating_sub(rows.len() as u64) {
            println!("{:7}  and {more} more", "");
        }
        Ok(rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_has_the_row_as_it_was_sent_and_then_its_table() {
        let row: Received<CountryCount> =
            serde_json::from_str(r#"{"attacks":2,"newer":true}"#).unwrap();
        let printed = serde_json::to_string(&Ranked {
            row: &row,
            top: By::Countries.name(),
        })
        .unwrap();
        assert_eq!(printed, r#"{"attacks":2,"newer":true,"top":"countries"}"#);
    }
}
