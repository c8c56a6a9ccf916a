//! `palisade feeds`: public blocklists to which the cluster subscribes.

use api_types::access::Written;
use api_types::protection::{Feed, FeedFailure, FeedFile, PostFeed};
use clap::{Args, Subcommand};

use super::address::seconds;
use crate::print;
use crate::print::format_time_or_never;
use crate::requests::Received;
use crate::table::Table;
use crate::{Failure, Format, Host, requests};

const TABLE: Table<Feed, 4> = Table {
    headings: ["FEED", "MODE", "LAST FILE", "URL"],
    row,
    empty: "no feeds; subscribe with `palisade feeds add NAME URL`",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the feeds with their last file and last error
    List(List),
    /// Show a feed with its last file and last error
    Show(Named),
    /// Subscribe to a feed, or change its mode or how long its last file stays in use
    ///
    /// The file may have any form that `deny import` reads. A public server is asked at most once
    /// an hour, and less often after failures.
    ///
    /// To keep a provider's key out of the cluster's state, write `{key}` in the URL, and give
    /// every host the key in `outside.feed_keys`. A server in your own network must be in
    /// `outside.allow`.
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
    /// URL, beginning with https://. It is stored encrypted, and only its host name is shown. To
    /// change a feed, that shortened form is enough
    url: String,
    /// How long a file stays in use if no newer one can be fetched: 1h, 7d [default: as
    /// before, or 1d]
    #[arg(long = "lasts", value_name = "TIME", value_parser = seconds)]
    lasts: Option<u64>,
    /// enforce: block the listed addresses; observe: only show them in `palisade explain`; off: do
    /// not fetch the feed [default: as before, or enforce]
    #[arg(long, value_parser = ["enforce", "observe", "off"])]
    mode: Option<String>,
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
        Command::Show(Named { name, host }) => {
            let feed = TABLE.print_named(
                requests::get::<api_types::List<_>>(host, &api_path!(LIST_FEEDS))?.items,
                "feeds",
                name,
            )?;
            if let Some(line) = &format_fetch_failure(&feed) {
                println!("{line}");
            }
            Ok(())
        }
        Command::Add(Add {
            name,
            url,
            lasts,
            mode,
            host,
        }) => {
            let body = PostFeed {
                name: name.clone(),
                url: url.clone(),
                lasts_seconds: *lasts,
                mode: mode.as_deref().map(Into::into),
            };
            requests::send::<Written>(host, &api_change!(FOLLOW_FEED), &body)?;
            println!("subscribed to {name}, fetching it now");
            println!("`palisade feeds list` shows the result");
            Ok(())
        }
        Command::Remove(Named { name, host }) => {
            requests::send_empty::<Written>(host, &api_change!(LEAVE_FEED, segment(name)))?;
            println!("unsubscribed from {name}");
            Ok(())
        }
        Command::Refresh(Named { name, host }) => {
            requests::send_empty::<Written>(host, &api_change!(REFRESH_FEED, segment(name)))?;
            println!("fetching {name} now");
            Ok(())
        }
    }
}

/// The path segment of a feed. A feed's name has no characters that need escaping.
fn segment(name: &str) -> String {
    name.chars()
        .filter(|character| character.is_ascii_alphanumeric() || *character == '-')
        .collect()
}

fn list(List { format, host }: &List) -> Result<(), Failure> {
    let feeds =
        requests::get::<api_types::List<Received<Feed>>>(host, &api_path!(LIST_FEEDS))?.items;
    TABLE.print(&feeds, *format);
    if *format == Format::Text {
        for line in feeds.iter().filter_map(|feed| format_fetch_failure(feed)) {
            println!("{line}");
        }
    }
    Ok(())
}

fn row(feed: &Feed) -> [String; 4] {
    let last_file = match &feed.file {
        None => "not fetched yet".to_owned(),
        Some(FeedFile {
            entries,
            left_out,
            at,
            until,
            holds,
        }) => {
            let verb = if *holds { "valid until" } else { "expired at" };
            let at = format_time_or_never(Some(at));
            let until = format_time_or_never(Some(until));
            format!("{entries} entries ({left_out} left out) of {at}, {verb} {until}")
        }
    };
    [
        feed.name.clone(),
        feed.mode.to_string(),
        last_file,
        feed.url.clone(),
    ]
}

/// Why the last fetch of a feed has failed, if it has.
fn format_fetch_failure(feed: &Feed) -> Option<String> {
    let FeedFailure { since, reason } = feed.failure.as_ref()?;
    let next = feed
        .next_fetch
        .as_ref()
        .map(|next| format!("; next attempt at {}", format_time_or_never(Some(next))));
    let since = format_time_or_never(Some(since));
    let next = next.unwrap_or_default();
    Some(print::escape_for_terminal(&format!(
        "{}: since {since}: {reason}{next}",
        feed.name
    )))
}

#[cfg(test)]
mod tests {
    use api_types::Time;
    use api_types::protection::RuleMode;

    use super::*;

    #[test]
    fn a_feed_has_its_last_file_and_its_last_error() {
        let at = Time("2026-01-02T03:04:05.678901Z".into());
        let time_text = "2026-01-02 03:04:05 UTC";
        let feed = Feed {
            name: "neighbours".into(),
            file: Some(FeedFile {
                entries: 7,
                left_out: 1,
                at: at.clone(),
                until: at.clone(),
                holds: false,
            }),
            failure: Some(FeedFailure {
                since: at.clone(),
                reason: "the server says 404".into(),
            }),
            next_fetch: Some(at),
            ..Feed::default()
        };
        assert_eq!(
            row(&feed)[2],
            format!("7 entries (1 left out) of {time_text}, expired at {time_text}")
        );
        let failed = format!(
            "neighbours: since {time_text}: the server says 404; next attempt at {time_text}"
        );
        assert_eq!(format_fetch_failure(&feed), Some(failed));
        let fresh = Feed {
            name: "new".into(),
            mode: RuleMode::Observe,
            url: "https://b.example".into(),
            ..Feed::default()
        };
        assert_eq!(
            row(&fresh),
            ["new", "observe", "not fetched yet", "https://b.example"]
        );
        assert_eq!(format_fetch_failure(&fresh), None);
    }
}
