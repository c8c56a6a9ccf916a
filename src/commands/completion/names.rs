//! The names that completion fetches from a host: which argument takes which kind of name, and
//! where the API lists them.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads the environment"
)]

use std::ffi::OsString;
use std::sync::mpsc;
use std::time::Duration;

use api_types::List;
use api_types::cluster::HostName;
use api_types::compute::{
    Customer, Dataset, Image, Schedule, ScheduleKind, Server, ServerNetwork, Site, Task, Template,
};
use clap::{Args, Command, FromArgMatches};
use cli::requests::get;
use cli::table::all_pages;
use cli::{Failure, Host};
use serde::de::DeserializeOwned;

/// How long a key press may wait for a host.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The options that say which host is asked.
const HOST_OPTIONS: [&str; 4] = ["--config", "--server", "--ca", "--token-file"];
/// The commands that take the name of a new object, for which nothing is proposed.
const CREATING_VERBS: [&str; 2] = ["add", "invite"];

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
    Customers,
    Sites,
}

/// The kind of object that an argument of the command at `path` names, judged by the argument's id
/// and the name of its value.
pub(super) fn kind_of_argument(path: &str, id: &str, value: &str) -> Option<Kind> {
    let (group, verb) = path.rsplit_once(' ').unwrap_or((path, ""));
    Some(match (group, id, value) {
        (_, _, "HOST") => Kind::Hosts,
        (_, _, "JOB") => Kind::ReplicationJobs,
        // These servers and networks are another cluster's.
        ("site" | "storage", "vps", _) | ("site", "network", _) => return None,
        (_, "vps" | "backup", _) | ("server address" | "server forward", "name", _) => {
            Kind::Servers
        }
        (_, "dataset", _) => Kind::Datasets,
        (_, "network", "NAME") if group != "settings endpoints" => Kind::Networks,
        (_, "template", _) => Kind::Templates,
        (_, "partition" | "partitions", _) => Kind::Customers,
        (_, "to_site" | "site", _) => Kind::Sites,
        ("tasks", "id", _) => Kind::Tasks,
        _ if id != "name" || CREATING_VERBS.contains(&verb) || path == "server import" => {
            return None;
        }
        ("server", ..) => Kind::Servers,
        ("replication", ..) => Kind::ReplicationJobs,
        ("backup job", ..) => Kind::BackupJobs,
        ("backup dataset", ..) => Kind::Datasets,
        ("network", ..) => Kind::Networks,
        ("image", ..) => Kind::Images,
        ("customer", ..) => Kind::Customers,
        ("template", ..) => Kind::Templates,
        ("site", ..) => Kind::Sites,
        _ => return None,
    })
}

/// Fetches the names from the host that the typed words select; none if it does not answer in time.
pub(super) fn fetch(kind: Kind, words: &[OsString]) -> Vec<String> {
    let Some(host) = host_from_words(words) else {
        return Vec::new();
    };
    let (sender, answer) = mpsc::sync_channel(1);
    // The thread ends with the process, also while it looks up the host's address.
    std::thread::spawn(move || sender.send(list(kind, &host).unwrap_or_default()));
    let mut names = answer.recv_timeout(TIMEOUT).unwrap_or_default();
    // Keep only safe names, since a shell inserts a proposal into its command line without quotes.
    names.retain(|name| {
        name.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
    });
    names
}

fn host_from_words(words: &[OsString]) -> Option<Host> {
    let words = words.iter().map(|word| word.to_string_lossy().into_owned());
    let words = Vec::from_iter(words.flat_map(|word| match word.split_once('=') {
        Some((option, value)) if HOST_OPTIONS.contains(&option) => {
            vec![option.to_owned(), value.to_owned()]
        }
        Some(_) | None => vec![word],
    }));
    let pairs = words.iter().zip(words.iter().skip(1));
    let host_arguments = pairs.filter(|(option, _)| HOST_OPTIONS.contains(&option.as_str()));
    let host_arguments =
        host_arguments.flat_map(|(option, value)| [option.clone(), expand_shell_value(value)]);
    let command = Host::augment_args(Command::new("palisade").no_binary_name(true));
    Host::from_arg_matches(&command.try_get_matches_from(host_arguments).ok()?).ok()
}

/// A typed value without its quotes, and with the home folder for `~`.
fn expand_shell_value(value: &str) -> String {
    match value.strip_prefix("~/").zip(std::env::var("HOME").ok()) {
        Some((rest, home)) => format!("{home}/{rest}"),
        None => value.trim_matches(['"', '\'']).to_owned(),
    }
}

fn list(kind: Kind, host: &Host) -> Result<Vec<String>, Failure> {
    let jobs = |job_kind: ScheduleKind| {
        let schedules = get::<List<Schedule>>(host, &api_path!(LIST_SCHEDULES))?.items;
        Ok(schedules
            .into_iter()
            .filter(|job| job.kind == job_kind)
            .map(|job| job.name)
            .collect())
    };
    match kind {
        Kind::Servers => {
            names_on_all_pages(host, &api_path!(LIST_SERVERS), |server: Server| server.name)
        }
        Kind::Hosts => {
            names_on_first_page(host, &api_path!(LIST_HOSTS), |host: HostName| host.name)
        }
        Kind::ReplicationJobs => jobs(ScheduleKind::Replication),
        Kind::BackupJobs => jobs(ScheduleKind::Backup),
        Kind::Tasks => names_on_first_page(
            host,
            &format!("{}?per=20", api_path!(LIST_TASKS)),
            |task: Task| format!("{:.8}", task.id),
        ),
        Kind::Datasets => {
            names_on_first_page(host, &api_path!(LIST_DATASETS), |dataset: Dataset| {
                dataset.name
            })
        }
        Kind::Networks => {
            names_on_all_pages(host, &api_path!(LIST_NETWORKS), |network: ServerNetwork| {
                network.name
            })
        }
        Kind::Templates => {
            names_on_first_page(host, &api_path!(LIST_TEMPLATES), |template: Template| {
                template.name
            })
        }
        Kind::Images => {
            names_on_all_pages(host, &api_path!(LIST_IMAGES), |image: Image| image.name)
        }
        Kind::Customers => {
            names_on_first_page(host, &api_path!(LIST_CUSTOMERS), |customer: Customer| {
                customer.name
            })
        }
        Kind::Sites => names_on_first_page(host, &api_path!(LIST_SITES), |site: Site| site.name),
    }
}

fn names_on_first_page<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    name: fn(T) -> String,
) -> Result<Vec<String>, Failure> {
    Ok(get::<List<T>>(host, path)?
        .items
        .into_iter()
        .map(name)
        .collect())
}

fn names_on_all_pages<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    name: fn(T) -> String,
) -> Result<Vec<String>, Failure> {
    Ok(all_pages(host, path, "")?.into_iter().map(name).collect())
}
