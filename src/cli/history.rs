//! `palisade history`: everything that the log says of an address.

use api_types::cluster::Entry;
use api_types::protection::Explanation;
use clap::Args;
use ipnet::IpNet;
use serde::Deserialize;

use super::client::escaped;
use super::lists::network;
use super::print::{or_never, plain};
use super::when::{Period, exact};
use super::{Failure, Format, Host, Received, ask, output};

#[derive(Args)]
pub struct Arguments {
    /// Address or network. Entries of the lists for a network around it are shown, too
    #[arg(value_parser = network)]
    address: IpNet,
    #[command(flatten)]
    period: Period,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// An `EntryList` whose entries can be printed as the host sent them.
#[derive(Deserialize)]
struct Page {
    items: Vec<Received<Entry>>,
    next: Option<u64>,
}

pub fn run(Arguments { address, period, format, host }: &Arguments) -> Result<(), Failure> {
    period.check()?;
    let source = escaped(&address.to_string());
    let mut path = format!("/log?source={source}&only_matching=true&sort=index&per=200");
    path.extend(period.until.map(|until| format!("&until={}", exact(until))));
    let (mut since, mut is_empty) = (period.since.map_or_else(|| "1".to_owned(), exact), true);
    loop {
        let page: Page = ask::get(host, &format!("{path}&since={since}"))?;
        for entry in &page.items {
            if *format == Format::Json {
                output::item(entry);
                continue;
            }
            if std::mem::take(&mut is_empty) {
                println!("{}", columns("TIME", "ENTRY", "EVENT"));
            }
            for event in &entry.events {
                let sentence = plain(&event.sentence);
                println!("{}", columns(&or_never(Some(&entry.at)), &entry.index.to_string(), &sentence));
            }
        }
        let Some(next) = page.next else { break };
        since = next.to_string();
    }
    if *format == Format::Json {
        return Ok(());
    }
    let is_single = address.prefix_len() == address.max_prefix_len();
    let name = if is_single { address.addr().to_string() } else { address.to_string() };
    if is_empty {
        let period = period.words().map(|words| format!(" {words}")).unwrap_or_default();
        println!("the log says nothing of {name}{period}");
    }
    if is_single {
        // A feed or a country blocks without an event about the address.
        let explanation: Explanation = ask::get(host, &format!("/ip/{name}"))?;
        println!("Now: {}", plain(&explanation.sentence));
    }
    Ok(())
}

fn columns(time: &str, entry: &str, event: &str) -> String {
    format!("{time:23}  {entry:>7}  {event}")
}
