//! `palisade alerts`: lists the cluster's alerts, and silences or dismisses one.

use api_types::cluster::{AffectedServer, ClusterAlert, PutSilence};
use api_types::compute::format_seconds;
use clap::{Args, Subcommand};
use serde::de::IgnoredAny;

use super::client::parse_non_empty;
use super::print::{escape_for_terminal, format_time_or_never};
use super::protection::address::seconds;
use super::table::all_pages;
use super::{Failure, Format, Host, Received, output, requests};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Also list the last 500 alerts that have ended
    #[arg(long)]
    all: bool,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Subcommand)]
enum Command {
    /// Suspend an alert's mails and webhook messages for a time
    Silence {
        /// The alert's id, or its first four characters
        #[arg(value_parser = parse_non_empty)]
        id: String,
        /// For how long, such as 2h; up to 30d
        #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
        length: u64,
        #[command(flatten)]
        host: Host,
    },
    /// End an alert whose subject will not come back, such as a removed trunk or a closed office
    Dismiss {
        /// The alert's id, or its first four characters
        #[arg(value_parser = parse_non_empty)]
        id: String,
        #[command(flatten)]
        host: Host,
    },
    /// End an alert's silence
    Unsilence {
        /// The alert's id, or its first four characters
        #[arg(value_parser = parse_non_empty)]
        id: String,
        #[command(flatten)]
        host: Host,
    },
}

pub fn run(
    Arguments {
        command,
        all,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    match command {
        None => return list(host, *all, *format),
        Some(Command::Silence { id, length, host }) => {
            let silence = PutSilence {
                seconds: u32::try_from(*length).unwrap_or(u32::MAX),
            };
            requests::send::<IgnoredAny>(host, &api_change!(SILENCE_ALERT, id), &silence)?;
            println!("silenced the alert {id}; `palisade alerts unsilence {id}` ends that");
        }
        Some(Command::Dismiss { id, host }) => {
            requests::send_empty::<IgnoredAny>(host, &api_change!(DISMISS_ALERT, id))?;
            println!("dismissed the alert {id}; it comes back if the failure is seen again");
        }
        Some(Command::Unsilence { id, host }) => {
            requests::send_empty::<IgnoredAny>(host, &api_change!(UNSILENCE_ALERT, id))?;
            println!("the alert {id} is not silenced");
        }
    }
    Ok(())
}

fn list(host: &Host, all: bool, format: Format) -> Result<(), Failure> {
    let rows: Vec<Received<ClusterAlert>> = all_pages(
        host,
        &api_path!(LIST_ALERTS),
        if all { "&all=true" } else { "" },
    )?;
    match format {
        Format::Json => output::print_list(&rows),
        Format::Text if rows.is_empty() => println!("no alerts"),
        Format::Text => println!(
            "{}",
            Vec::from_iter(rows.iter().map(|row| format_alert(row))).join("\n\n")
        ),
    }
    Ok(())
}

/// Formats an alert as several lines, since its sentences are too long for a table.
fn format_alert(alert: &ClusterAlert) -> String {
    let times = [
        ("since", &alert.since),
        ("ended", &alert.ended_at),
        ("silenced until", &alert.silenced_until),
    ];
    let times = times.into_iter().filter_map(|(word, at)| {
        Some(format!(
            "  {word} {}",
            format_time_or_never(Some(at.as_ref()?))
        ))
    });
    let head = escape_for_terminal(&format!("{}  {}  {}", alert.id, alert.severity, alert.kind));
    let remedy = alert
        .ended_at
        .is_none()
        .then(|| format!("\n  {}", escape_for_terminal(&alert.remedy)));
    let rows = String::from_iter(alert.affected.iter().filter_map(affected_server_line));
    let description = escape_for_terminal(if rows.is_empty() {
        &alert.text
    } else {
        &alert.headline
    });
    format!(
        "{head}{}\n  {description}{}{rows}",
        String::from_iter(times),
        remedy.unwrap_or_default()
    )
}

/// Describes what happens to a server whose host has stopped serving it.
fn affected_server_line(row: &AffectedServer) -> Option<String> {
    let spaced = |word: &str| word.replace('_', " ");
    let to = row
        .to
        .as_ref()
        .map(|host| format!(" to {}", host.name))
        .unwrap_or_default();
    let hold = row
        .hold
        .as_ref()
        .map(|hold| format!(" ({})", spaced(hold.as_str())))
        .unwrap_or_default();
    let age = row
        .point_age_seconds
        .map(|age| format!(", recovery point {} old", format_seconds(age)))
        .unwrap_or_default();
    let name = format!("{} ({})", row.server.name, row.customer);
    let outcome = spaced(row.fate.as_ref()?.as_str());
    Some(format!(
        "\n    {}",
        escape_for_terminal(&format!("{name:<32} {outcome}{to}{hold}{age}"))
    ))
}

/// One line for each alert, with its remedy. Alerts that differ only in their subject share one.
pub(crate) fn lines(alerts: &[ClusterAlert]) -> Vec<String> {
    let mut groups: Vec<(Vec<&str>, String)> = Vec::new();
    for alert in alerts {
        let silenced = alert
            .silenced_until
            .as_ref()
            .map(|until| format!("; silenced until {}", format_time_or_never(Some(until))));
        let line = format!(
            "{} ({}){}",
            alert.text,
            alert.remedy,
            silenced.unwrap_or_default()
        );
        let name = alert.subject.name.as_str();
        let Some(description) = line
            .strip_prefix(name)
            .filter(|rest| rest.starts_with(": "))
        else {
            groups.push((Vec::new(), line));
            continue;
        };
        match groups.iter_mut().find(|(_, known)| known == description) {
            Some((names, _)) => names.push(name),
            None => groups.push((vec![name], description.to_owned())),
        }
    }
    groups
        .into_iter()
        .map(|(names, description)| names.join(", ") + &description)
        .collect()
}

#[cfg(test)]
mod tests {
    use api_types::Time;
    use api_types::cluster::AlertSubject;

    use super::*;

    #[test]
    fn alerts_that_differ_only_in_their_subject_share_a_line() {
        let alert = |name: &str, text: &str| ClusterAlert {
            subject: AlertSubject {
                name: name.to_owned(),
                ..AlertSubject::default()
            },
            text: text.to_owned(),
            remedy: "do".to_owned(),
            ..ClusterAlert::default()
        };
        let mut rows = [
            ("h1", "h1: no sensor"),
            ("h3", "h3 is down"),
            ("h2", "h2: no sensor"),
            ("h4", "h4: no sensor"),
        ]
        .map(|(name, text)| alert(name, text));
        rows[3].silenced_until = Some(Time("2026-03-01T00:00:00Z".to_owned()));
        let expected = [
            "h1, h2: no sensor (do)",
            "h3 is down (do)",
            "h4: no sensor (do); silenced until 2026-03-01 00:00:00 UTC",
        ];
        assert_eq!(lines(&rows), expected);
    }
}
