//! The names that completion asks a host for: which argument takes which, and where they are.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell: it reads the environment")]

use std::ffi::OsString;
use std::sync::mpsc;
use std::time::Duration;

use clap::{Args, Command, FromArgMatches};
use cli::untyped::{all_pages, items};
use cli::{Failure, Host, ask};
use serde_json::Value;

/// How long a key press may wait for a host.
const PATIENCE: Duration = Duration::from_secs(1);
/// The options that say which host is asked.
const HOST_OPTIONS: [&str; 4] = ["--config", "--server", "--ca", "--token-file"];
/// The commands whose name is a new one.
const MAKING: [&str; 3] = ["create", "add", "invite"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Servers,
    Hosts,
    ReplicationJobs,
    BackupJobs,
    Tasks,
    Datasets,
    Networks,
    Templates,
    Images,
    Partitions,
    Sites,
}

/// What an argument of the command at `path` names, by its id and by the name of its value.
pub(super) fn kind(path: &str, id: &str, value: &str) -> Option<Kind> {
    let (group, verb) = path.rsplit_once(' ').unwrap_or((path, ""));
    Some(match (group, id, value) {
        (_, _, "HOST") => Kind::Hosts,
        (_, _, "JOB") => Kind::ReplicationJobs,
        // These servers and networks are another cluster's.
        ("site" | "storage", "vps", _) | ("site", "network", _) => return None,
        (_, "vps" | "backup", _) | ("vps address", "name", _) => Kind::Servers,
        (_, "dataset", _) => Kind::Datasets,
        (_, "network", "NAME") if group != "settings endpoints" => Kind::Networks,
        (_, "template", _) => Kind::Templates,
        (_, "partition" | "partitions", _) => Kind::Partitions,
        (_, "to_site" | "site", _) => Kind::Sites,
        ("tasks", "id", _) => Kind::Tasks,
        _ if id != "name" || MAKING.contains(&verb) || path == "vps import" => return None,
        ("vps", ..) => Kind::Servers,
        ("replication", ..) => Kind::ReplicationJobs,
        ("backup job", ..) => Kind::BackupJobs,
        ("backup dataset", ..) => Kind::Datasets,
        ("network", ..) => Kind::Networks,
        ("image", ..) => Kind::Images,
        ("partition", ..) => Kind::Partitions,
        ("site", ..) => Kind::Sites,
        _ => return None,
    })
}

/// The names according to the host that the typed words name; none if it does not answer in time.
pub(super) fn fetch(kind: Kind, words: &[OsString]) -> Vec<String> {
    let Some(host) = host(words) else { return Vec::new() };
    let (sender, answer) = mpsc::sync_channel(1);
    // The thread ends with the process, also while it looks up the host's address.
    std::thread::spawn(move || sender.send(list(kind, &host).unwrap_or_default()));
    let mut names = answer.recv_timeout(PATIENCE).unwrap_or_default();
    // A shell puts a proposal on its command line without quotes.
    names.retain(|name| name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter)));
    names
}

fn host(words: &[OsString]) -> Option<Host> {
    let words = words.iter().map(|word| word.to_string_lossy().into_owned());
    let words = Vec::from_iter(words.flat_map(|word| match word.split_once('=') {
        Some((option, value)) if HOST_OPTIONS.contains(&option) => vec![option.to_owned(), value.to_owned()],
        Some(_) | None => vec![word],
    }));
    let pairs = words.iter().zip(words.iter().skip(1));
    let given = pairs.filter(|(option, _)| HOST_OPTIONS.contains(&option.as_str()));
    let given = given.flat_map(|(option, value)| [option.clone(), expanded(value)]);
    let command = Host::augment_args(Command::new("palisade").no_binary_name(true));
    Host::from_arg_matches(&command.try_get_matches_from(given).ok()?).ok()
}

/// A typed value without its quotes, and with the home folder for `~`.
fn expanded(typed: &str) -> String {
    match typed.strip_prefix("~/").zip(std::env::var("HOME").ok()) {
        Some((rest, home)) => format!("{home}/{rest}"),
        None => typed.trim_matches(['"', '\'']).to_owned(),
    }
}

fn list(kind: Kind, host: &Host) -> Result<Vec<String>, Failure> {
    let whole = |path| ask(host, "GET", path, None).map(|list| items(&list).to_vec());
    let jobs = |of: &str| {
        let is_wanted = |job: &Value| job.get("kind").is_some_and(|kind| kind == of);
        whole("/schedules").map(|all| all.into_iter().filter(is_wanted).collect())
    };
    let rows = match kind {
        Kind::Servers => all_pages(host, "/vps", ""),
        Kind::Hosts => whole("/hosts"),
        Kind::ReplicationJobs => jobs("replication"),
        Kind::BackupJobs => jobs("backup"),
        Kind::Tasks => whole("/vps-tasks?per=20"),
        Kind::Datasets => whole("/datasets"),
        Kind::Networks => all_pages(host, "/networks", ""),
        Kind::Templates => whole("/templates"),
        Kind::Images => all_pages(host, "/images", ""),
        Kind::Partitions => whole("/partitions"),
        Kind::Sites => whole("/sites"),
    }?;
    let name = |row: &Value| match kind == Kind::Tasks {
        true => Some(format!("{:.8}", row.get("id")?.as_str()?)),
        false => Some(row.get("name")?.as_str()?.to_owned()),
    };
    Ok(rows.iter().filter_map(name).collect())
}
