//! `palisade storage adopt`: adopts the pool of another cluster, with its servers and backups.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;

use api_types::compute::{Holding, HoldingAdopted, PoolAdoption, PostAdoption, PostHolding};
use clap::Args;
use engine_protocol::format_bytes;
use serde::Serialize;

use super::storage::ensure_engine_service_runs;
use crate::client::parse_non_empty;
use crate::compute::{display, get_items, parse_size, query_string, short_id};
use crate::print::{counted, escape_for_terminal};
use crate::requests::send;
use crate::tasks::wait_until_task_ends;
use crate::{Failure, Host, output};

/// The answer that gives a server no network interface.
const NO_NETWORK: &str = "none";
/// How many times a question is asked before its server is skipped.
const MAX_TRIES: usize = 3;

#[derive(Args)]
pub struct Adopt {
    /// The pool's folder or loop file, for zfs its dataset, or for a shared pool its pool in Ceph
    #[arg(long, value_name = "PATH", value_parser = parse_non_empty)]
    path: String,
    /// The pool's new name [default: adopted, or on a reinstalled host its former name]
    #[arg(long)]
    name: Option<String>,
    /// The host that has the pool. Its engine service must run [default: the host that receives
    /// this command]
    #[arg(long = "host", value_name = "HOST")]
    on: Option<String>,
    /// Adopt only these servers, each by its name or the first digits of its id
    #[arg(id = "vps", long = "servers", value_name = "A,B", value_delimiter = ',', value_parser = parse_non_empty)]
    servers: Vec<String>,
    /// With one server in --servers, its new name [default: its former name]
    #[arg(long = "as", value_name = "NAME", requires = "vps")]
    new_name: Option<String>,
    /// The memory of the servers that the pool does not describe, or of those in --servers
    /// [default: 512M]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// The servers' network [default: the network that each had]
    #[arg(long, value_name = "NAME")]
    network: Option<String>,
    /// Adopt the servers without a network interface
    #[arg(long, conflicts_with = "network")]
    isolated: bool,
    /// Also keep the servers' customers, and settings that weaken security, such as a disabled
    /// anti-spoofing filter. Use it only for a pool that no customer could change
    #[arg(long)]
    keep_settings: bool,
    /// Do not start the servers
    #[arg(long)]
    no_start: bool,
    #[command(flatten)]
    host: Host,
}

/// A server that stays in the pool, in the command's JSON result.
#[derive(Serialize)]
struct LeftOut<'a> {
    id: &'a str,
    name: &'a str,
    detail: &'a str,
}

pub(crate) fn run(arguments: &Adopt) -> Result<(), Failure> {
    if arguments.new_name.is_some() && arguments.servers.len() > 1 {
        return Err(Failure::Usage(
            "--as names one server, as in --servers pbx1 --as reception".to_owned(),
        ));
    }
    let host = &arguments.host;
    let pool = adopt_pool(arguments)?;
    let path = api_path!(LIST_HOLDINGS, pool.pool);
    let listed = get_items(
        host,
        &format!("{path}?{}", query_string(&[("host", Some(&pool.host.id))])),
    )?;
    let mut new_holdings = select_servers(listed, &arguments.servers)?;
    new_holdings.retain(|holding| {
        is_new_server(holding) || holding.has_old_volume || holding.new_copies > 0
    });
    if new_holdings.is_empty() {
        println!("it holds no server and no backup that the cluster lacks");
    }
    let mut left_out = Vec::new();
    let mut started = Vec::new();
    for holding in &new_holdings {
        let adopted = arguments.form_for(holding).and_then(|form| {
            let form = PostHolding {
                host: Some(pool.host.id.clone()),
                ..form
            };
            output::without_recording_result(|| {
                send::<HoldingAdopted>(
                    host,
                    &api_change!(ADOPT_HOLDING, pool.pool, holding.id),
                    &form,
                )
            })
        });
        match adopted {
            Ok(adopted) => {
                output::push("adopted", &adopted);
                println!("{}", format_adopted(&adopted, holding));
                super::archives::print_dropped(&adopted.dropped);
                if adopted.server {
                    started.push(holding);
                }
            }
            Err(Failure::Refused(reason) | Failure::Usage(reason)) => {
                println!(
                    "{} ({}) is left out: {}",
                    escape_for_terminal(&holding.name),
                    short_id(&holding.id),
                    escape_for_terminal(&reason)
                );
                output::push(
                    "left_out",
                    &LeftOut {
                        id: &holding.id,
                        name: &holding.name,
                        detail: &reason,
                    },
                );
                left_out.push(holding);
            }
            Err(failure) => return Err(failure),
        }
    }
    let wait_and_print = |holding: &&Holding| {
        display::wait_until_settled(host, &holding.id).map(|server| {
            println!("{}", display::format_location(&server));
            crate::networks::forwards::print_lost(server.lost.as_ref());
        })
    };
    let mut failures = Vec::from_iter(
        started
            .iter()
            .filter_map(|holding| wait_and_print(holding).err()),
    );
    if !left_out.is_empty() {
        for command in &missing_network_commands(&left_out) {
            println!("{command}");
        }
        let count = counted(left_out.len() as u64, "server is", "servers are");
        failures.push(Failure::Refused(format!(
            "{count} left out; nothing is lost, and this command can be repeated"
        )));
    }
    let last = failures.pop();
    for failure in failures.iter() {
        failure.print();
    }
    last.map_or(Ok(()), Err)
}

/// Gives a reinstalled host its pool back. A volume that the cluster does not know is not started.
pub(crate) fn adopt_after_reinstall(host: &Host, path: &str) -> Result<(), Failure> {
    run(&Adopt {
        path: path.to_owned(),
        name: None,
        on: None,
        servers: Vec::new(),
        new_name: None,
        memory: None,
        network: None,
        isolated: false,
        keep_settings: false,
        no_start: true,
        host: host.clone(),
    })
}

fn adopt_pool(
    Adopt {
        path,
        name,
        on,
        host,
        ..
    }: &Adopt,
) -> Result<PoolAdoption, Failure> {
    let mut path = path.clone();
    if on.is_none() && !host.is_remote() {
        ensure_engine_service_runs(&host.load_config()?)?;
        // A path that does not exist on this machine is taken as the name of a ZFS dataset.
        if let Ok(found) = Path::new(&path).canonicalize() {
            path = found.to_string_lossy().into_owned();
        }
    }
    let form = PostAdoption {
        path,
        name: name.clone(),
        host: on.clone(),
    };
    let pool: PoolAdoption = send(host, &api_change!(ADOPT_POOL), &form)?;
    let name = escape_for_terminal(&pool.pool);
    let on = escape_for_terminal(&pool.host.name);
    match &pool.task {
        Some(task) => {
            wait_until_task_ends(host, task).map(|_| println!("adopted the pool {name} on {on}"))?
        }
        None => println!("{on} has this pool already, as {name}"),
    }
    Ok(pool)
}

/// The servers that `--servers` names, or else all.
fn select_servers(holdings: Vec<Holding>, selectors: &[String]) -> Result<Vec<Holding>, Failure> {
    let ids = selectors
        .iter()
        .map(|selectors| find_holding_id(&holdings, selectors))
        .collect::<Result<Vec<_>, _>>()?;
    Ok(holdings
        .into_iter()
        .filter(|holding| ids.is_empty() || ids.contains(&holding.id))
        .collect())
}

fn find_holding_id(holdings: &[Holding], name_or_id: &str) -> Result<String, Failure> {
    let has_name = holdings.iter().any(|holding| holding.name == name_or_id);
    let is_meant = |holding: &&Holding| {
        if has_name {
            holding.name == name_or_id
        } else {
            holding.id.starts_with(name_or_id)
        }
    };
    if let [found] = Vec::from_iter(holdings.iter().filter(is_meant)).as_slice() {
        return Ok(found.id.clone());
    }
    let names = Vec::from_iter(holdings.iter().map(|holding| {
        format!(
            "{} ({})",
            escape_for_terminal(&holding.name),
            short_id(&holding.id)
        )
    }));
    let names = if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(", ")
    };
    Err(Failure::Refused(format!(
        "'{}' names no single server of this pool; it has {names}",
        escape_for_terminal(name_or_id)
    )))
}

const fn is_new_server(holding: &Holding) -> bool {
    holding.has_volume && !holding.known
}

impl Adopt {
    /// Builds the request that adopts a server. On a terminal, it prompts for the settings that
    /// neither the pool nor the options supply.
    fn form_for(&self, holding: &Holding) -> Result<PostHolding, Failure> {
        let mut form = PostHolding {
            host: None,
            name: self.new_name.clone(),
            network: self.network.clone(),
            isolated: self.isolated,
            start: !self.no_start,
            keep_settings: self.keep_settings,
            memory_bytes: if !holding.described || !self.servers.is_empty() {
                self.memory
            } else {
                None
            },
        };
        if holding.described || self.network.is_some() || self.isolated {
            return Ok(form);
        }
        if !std::io::stdin().is_terminal() {
            let advice = format!(
                "the pool does not describe it; add `--servers {} --as NAME --memory SIZE`, and `--network NAME` or `--isolated`",
                short_id(&holding.id)
            );
            return if is_new_server(holding) {
                Err(Failure::Refused(advice))
            } else {
                Ok(form)
            };
        }
        eprintln!(
            "The pool does not describe {} ({}).",
            escape_for_terminal(&holding.name),
            short_id(&holding.id)
        );
        if self.new_name.is_none() {
            form.name = Some(prompt("Its name", Some(&holding.name), |name| {
                Ok(name.to_owned())
            })?);
        }
        if self.memory.is_none() {
            form.memory_bytes = Some(prompt(
                "Its memory",
                Some(&format_bytes(holding.memory_bytes)),
                parse_size,
            )?);
        }
        if is_new_server(holding) {
            match prompt(&format!("Its network, or {NO_NETWORK}"), None, |name| {
                Ok(parse_non_empty(name)?)
            })? {
                none if none == NO_NETWORK => form.isolated = true,
                network => form.network = Some(network),
            }
        }
        Ok(form)
    }
}

fn prompt<T>(
    text: &str,
    default_answer: Option<&str>,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<T, Failure> {
    for _ in 0..MAX_TRIES {
        eprint!(
            "{text}{}: ",
            default_answer
                .map(|default_answer| format!(" [{}]", escape_for_terminal(default_answer)))
                .unwrap_or_default()
        );
        let mut line = String::new();
        if std::io::stdin()
            .read_line(&mut line)
            .map_err(anyhow::Error::from)?
            == 0
        {
            break;
        }
        let answer = Some(line.trim())
            .filter(|line| !line.is_empty())
            .or(default_answer)
            .unwrap_or_default();
        match parse(answer) {
            Ok(value) => return Ok(value),
            Err(reason) => eprintln!("'{}': {reason}", escape_for_terminal(answer)),
        }
    }
    Err(Failure::Refused(
        "a question about it has no answer".to_owned(),
    ))
}

fn format_adopted(adopted: &HoldingAdopted, holding: &Holding) -> String {
    let dataset = escape_for_terminal(adopted.dataset.as_deref().unwrap_or_default());
    let parts = [
        adopted.server.then(|| "the server".to_owned()),
        adopted
            .left_behind
            .then(|| "its old volume as data left behind".to_owned()),
        (adopted.snapshots > 0).then(|| counted(adopted.snapshots as u64, "snapshot", "snapshots")),
        (adopted.backups > 0).then(|| {
            format!(
                "{} in {dataset}",
                counted(adopted.backups as u64, "backup", "backups")
            )
        }),
    ];
    let restore = if adopted.server || holding.known {
        None
    } else {
        adopted.newest_backup.as_ref()
    };
    let restore = restore.map(|id| {
        format!(
            "; `palisade backup restore {}` makes a server of the newest",
            short_id(id)
        )
    });
    let parts = Vec::from_iter(parts.into_iter().flatten()).join(", ");
    format!(
        "{}: adopted {parts}{}",
        escape_for_terminal(&adopted.name),
        restore.unwrap_or_default()
    )
}

/// The commands that add the networks which these servers had.
fn missing_network_commands(servers: &[&Holding]) -> BTreeSet<String> {
    let networks = servers
        .iter()
        .flat_map(|holding| &holding.networks)
        .filter(|network| !network.exists);
    let command = networks.filter_map(|network| {
        let [name, range, gateway] =
            [&network.name, &network.range, network.gateway.as_ref()?].map(|text| escape_for_terminal(text));
        Some(format!(
            "to add the network {name} as it was: palisade network add {name} {range} --gateway {gateway}"
        ))
    });
    command.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_chosen_by_its_name_or_else_by_its_id() {
        let holding = |(id, name): (&str, &str)| Holding {
            id: id.to_owned(),
            name: name.to_owned(),
            ..Holding::default()
        };
        let all = Vec::from([("ab01", "pbx1"), ("ab02", "pbx1"), ("cd03", "ab")].map(holding));
        let choose = |typed: &str| {
            select_servers(all.clone(), &[typed.to_owned()]).map(|found| found[0].id.clone())
        };
        assert_eq!(
            [choose("ab02").unwrap(), choose("ab").unwrap()],
            ["ab02", "cd03"]
        );
        for typed in ["pbx1", "ab0", "other"] {
            assert!(
                choose(typed)
                    .unwrap_err()
                    .to_string()
                    .ends_with("pbx1 (ab01), pbx1 (ab02), ab (cd03)")
            );
        }
    }
}
