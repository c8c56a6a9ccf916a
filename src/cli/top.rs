//! `palisade top`: who attacks most, who is attacked most, and from where.

use clap::{Args, ValueEnum};
use serde_json::Value;

use super::attacks::Search;
use super::print::{counted, number, text, time};
use super::untyped::{Table, each_item, joined};
use super::{Failure, Format, Host, output};

/// Rows of one table, and of each where all are shown.
const USUAL_LIMIT: u64 = 20;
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
        let below = if matches!(self, Self::Sources) { "attacks" } else { "stats" };
        format!("/{below}/{}", self.name())
    }

    fn lines(self, rows: &[Value]) -> Vec<String> {
        match self {
            Self::Sources => SOURCES.lines(rows),
            Self::Endpoints => ENDPOINTS.lines(rows),
            Self::Customers => CUSTOMERS.lines(rows),
            Self::Countries => COUNTRIES.lines(rows),
        }
    }
}

const SOURCES: Table<5> = Table {
    headings: ["ATTACKS", "SOURCE", "COUNTRY", "LAST", "TYPES"],
    row: |row| {
        let [source, country] = ["source", "country"].map(|key| text(&row[key]).to_owned());
        [attacks(row), source, country, time(&row["last_at"]), joined(&row["types"], "")]
    },
    empty: "",
};
const ENDPOINTS: Table<4> = Table {
    headings: ["ATTACKS", "ENDPOINT", "NAME", "CUSTOMER"],
    row: |row| {
        let [endpoint, name, customer] =
            ["endpoint", "name", "customer"].map(|key| text(&row[key]).to_owned());
        [attacks(row), endpoint, name, customer]
    },
    empty: "",
};
const CUSTOMERS: Table<2> = Table {
    headings: ["ATTACKS", "CUSTOMER"],
    row: |row| [attacks(row), row["customer"].as_str().unwrap_or("(no customer)").to_owned()],
    empty: "",
};
const COUNTRIES: Table<2> = Table {
    headings: ["ATTACKS", "COUNTRY"],
    row: |row| [attacks(row), row["country"].as_str().unwrap_or("(unknown)").to_owned()],
    empty: "",
};

fn attacks(row: &Value) -> String {
    format!("{:>7}", number(&row["attacks"]))
}

pub fn run(Arguments { by, search, limit, format, host }: &Arguments) -> Result<(), Failure> {
    let parameters = search.parameters()?;
    if *format == Format::Text {
        let total = each_item(host, &format!("/attacks?{parameters}"), Some(1), |_| {})?;
        if total == 0 {
            println!("no attack {}", search.words());
            return Ok(());
        }
        println!("{} {}", counted(total, "attack", "attacks"), search.words());
    }
    let limit = limit.unwrap_or(if by.is_some() { USUAL_LIMIT } else { OVERVIEW_LIMIT });
    for by in by.as_ref().map_or(By::value_variants(), std::slice::from_ref) {
        let mut rows = Vec::new();
        let path = format!("{}?{parameters}", by.path());
        let total = each_item(host, &path, Some(limit), |row| rows.push(row.clone()))?;
        match format {
            Format::Text => print(*by, &rows, total),
            Format::Json => rows.into_iter().for_each(|mut row| {
                row.as_object_mut().map(|fields| fields.insert("top".to_owned(), by.name().into()));
                output::item(&row);
            }),
        }
    }
    Ok(())
}

fn print(by: By, rows: &[Value], total: u64) {
    println!("\n{}", by.lines(rows).join("\n"));
    if let more @ 1.. = total.saturating_sub(rows.len() as u64) {
        println!("{:7}  and {more} more", "");
    }
    if matches!((by, rows), (By::Customers, [only]) if only["customer"].is_null()) {
        println!("name customers with `palisade settings endpoints set ADDRESS NAME --customer CUSTOMER`");
    }
}
