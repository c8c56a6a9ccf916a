//! `palisade feeds`: public blocklists to which the cluster subscribes.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::address::seconds;
use super::print::{self, text, time};
use super::untyped::Table;
use super::{Failure, Format, Host, ask};

const TABLE: Table<4> = Table {
    headings: ["FEED", "MODE", "LAST FILE", "URL"],
    row,
    empty: "no feeds; subscribe with `palisade feeds add NAME URL`",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the feeds with their last file and last error
    List(List),
    /// Subscribe to a feed, or change a subscription
    ///
    /// The file may have any form that `deny import` reads. A public server is asked at most once an
    /// hour, and less often after failures.
    Add(Add),
    /// Unsubscribe from a feed, and unblock the addresses that only it lists
    Remove(Named),
    /// Fetch a feed now, and accept the file even if it is much longer or shorter than before
    Refresh(Named),
}

#[derive(Args)]
pub struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Add {
    /// Name for the feed: lower-case letters, digits and hyphens
    name: String,
    /// URL, beginning with https://. It is written to the log: write {key} for a key, and put the
    /// key into outside.feed_keys of every host
    url: String,
    /// How long a file stays in use if no newer one can be fetched: 1h, 7d
    #[arg(long = "lasts", value_name = "TIME", default_value = "1d", value_parser = seconds)]
    lasts: u64,
    /// enforce: block the listed addresses; observe: only show them in `palisade explain`; off: do
    /// not fetch the feed
    #[arg(long, default_value = "enforce", value_parser = ["enforce", "observe", "off"])]
    mode: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Named {
    /// Name of the feed
    name: String,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Add(Add { name, url, lasts, mode, host }) => {
            let body = json!({ "name": name, "url": url, "lasts_seconds": lasts, "mode": mode });
            let answer = ask(host, "POST", "/feeds", Some(&body))?;
            println!("subscribed to {name}, fetching it now (log index {})", answer["log_index"]);
            println!("`palisade feeds list` shows the result");
            Ok(())
        }
        Command::Remove(Named { name, host }) => {
            let answer = ask(host, "DELETE", &path(name), None)?;
            println!("unsubscribed from {name} (log index {})", answer["log_index"]);
            Ok(())
        }
        Command::Refresh(Named { name, host }) => {
            let answer = ask(host, "POST", &format!("{}/refresh", path(name)), None)?;
            println!("fetching {name} now (log index {})", answer["log_index"]);
            Ok(())
        }
    }
}

/// Names have no other characters, so nothing must be escaped.
fn path(name: &str) -> String {
    let plain = name.chars().filter(|character| character.is_ascii_alphanumeric() || *character == '-');
    format!("/feeds/{}", plain.collect::<String>())
}

fn list(List { format, host }: &List) -> Result<(), Failure> {
    let answer = ask(host, "GET", "/feeds", None)?;
    let feeds = answer["items"].as_array().map(Vec::as_slice).unwrap_or_default();
    TABLE.print(feeds, *format);
    if *format == Format::Text {
        feeds.iter().filter_map(failure).for_each(|line| println!("{line}"));
    }
    Ok(())
}

fn row(feed: &Value) -> [String; 4] {
    let file = &feed["file"];
    let last = match file["holds"].as_bool() {
        None => "not fetched yet".to_owned(),
        Some(holds) => {
            let verb = if holds { "valid until" } else { "expired at" };
            let (entries, left_out) = (&file["entries"], &file["left_out"]);
            format!(
                "{entries} entries ({left_out} left out) of {}, {verb} {}",
                time(&file["at"]),
                time(&file["until"])
            )
        }
    };
    let [name, mode, url] = ["name", "mode", "url"].map(|key| text(&feed[key]).to_owned());
    [name, mode, last, url]
}

/// Why the last fetch of a feed has failed, if it has.
fn failure(feed: &Value) -> Option<String> {
    let (reason, since) = (feed["failure"]["reason"].as_str()?, time(&feed["failure"]["since"]));
    let next =
        feed["next_fetch"].as_str().map(|_| format!("; next attempt at {}", time(&feed["next_fetch"])));
    Some(print::plain(&format!(
        "{}: since {since}: {reason}{}",
        text(&feed["name"]),
        next.unwrap_or_default()
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feed_has_its_last_file_and_its_last_error() {
        let (at, shown) = ("2026-01-02T03:04:05.678901Z", "2026-01-02 03:04:05 UTC");
        let feed = json!({
            "name": "neighbours", "mode": "enforce", "url": "https://a.example/list",
            "file": { "entries": 7, "left_out": 1, "at": at, "until": at, "holds": false },
            "failure": { "since": at, "reason": "the server says 404" }, "next_fetch": at,
        });
        assert_eq!(row(&feed)[2], format!("7 entries (1 left out) of {shown}, expired at {shown}"));
        let failed = format!("neighbours: since {shown}: the server says 404; next attempt at {shown}");
        assert_eq!(failure(&feed), Some(failed));
        let fresh = json!({ "name": "new", "mode": "observe", "url": "https://b.example", "file": null, "failure": null });
        assert_eq!(row(&fresh), ["new", "observe", "not fetched yet", "https://b.example"]);
        assert_eq!(failure(&fresh), None);
    }
}
