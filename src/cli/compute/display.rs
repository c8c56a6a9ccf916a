//! Formats servers as text, and waits for them to reach the requested state.

use std::cell::OnceCell;
use std::time::{Duration, Instant};

use api_types::compute::{
    BackupExclusion, CheckState, EngineKind, Lack, Point, PointKind, Server, ServerNic,
    ServerPortVisits, ServerProcess, ServerRecovery, ServerState, ServerStop, ServerWithUsage,
    Task, TaskKind, Trunks, WantedState,
};
use engine_protocol::format_bytes;

use super::{
    format_millis, format_missing_prerequisite, format_optional_bytes, format_seconds, format_time,
    print_name_value_rows, problem_text, short_id, text_or_empty,
};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::tasks::poll;
use crate::{Failure, Format, Host, output};

/// How long a command waits for a started server to answer.
const FIRST_ANSWER_WAIT: Duration = Duration::from_secs(15);

pub(crate) const SERVER_TABLE: Table<Server, 12> = Table {
    headings: [
        "NAME",
        "STATE",
        "HOST",
        "ENGINE",
        "ADDRESS",
        "MAC",
        "MEMORY",
        "PHONES",
        "CALLS",
        "CUSTOMER",
        "RECOVERY POINT",
        "PBX",
    ],
    row: |server| {
        [
            escape_for_terminal(&server.name),
            server.taken_over_by.as_ref().map_or_else(
                || escape_for_terminal(server.state.as_str()),
                |site| format!("{}, at site {site}", server.state),
            ),
            escape_for_terminal(&server.host.name),
            escape_for_terminal(server.engine.as_str()),
            format_addresses(all_addresses(server)),
            text_or_empty(server.mac.as_ref()),
            format_bytes(server.memory_bytes),
            crate::servers::service::phones_cell(&server.service),
            server
                .service
                .calls
                .map(|count| count.to_string())
                .unwrap_or_default(),
            escape_for_terminal(&server.customer),
            recovery_cell(server),
            text_or_empty(server.service.pbx.as_ref()),
        ]
    },
    empty: "no virtual servers; `palisade server add NAME` makes one",
};

pub(crate) const POINT_TABLE: Table<Point, 9> = Table {
    headings: [
        "POINT",
        "SERVER",
        "TAKEN",
        "AGE",
        "HOST",
        "POOL",
        "KEPT AS",
        "SIZE",
        "RESTORE TEST",
    ],
    row: |point| {
        let kept = match point.kind {
            PointKind::Replica => {
                format!("recovery point of {}", text_or_empty(point.keeper.as_ref()))
            }
            PointKind::Backup => format!("backup in {}", text_or_empty(point.keeper.as_ref())),
            PointKind::Snapshot => format!("snapshot {}", text_or_empty(point.keeper.as_ref())),
            PointKind::SentToSite => {
                format!(
                    "base of the next transfer to {}",
                    text_or_empty(point.keeper.as_ref())
                )
            }
            PointKind::FromSite => format!(
                "recovery point from {}",
                text_or_empty(point.keeper.as_ref())
            ),
            PointKind::Base => "base of the next transfer".to_owned(),
            PointKind::Deleted => "its state at its deletion".to_owned(),
            PointKind::Diverged | PointKind::Other(_) => {
                "data left behind on a former host".to_owned()
            }
        };
        let kept = if point.outdated {
            format!("{kept} (outdated)")
        } else {
            kept
        };
        let name = escape_for_terminal(&point.server.name);
        [
            short_id(&point.id),
            if point.server_exists {
                name
            } else {
                format!("{name} (deleted)")
            },
            format_time(&point.taken_at),
            if point.age_unknown {
                "unknown".to_owned()
            } else {
                format_seconds(point.age_seconds)
            },
            escape_for_terminal(&point.host.name),
            if point.repository.is_some() {
                "(repository)".to_owned()
            } else {
                escape_for_terminal(&point.pool)
            },
            kept,
            format_optional_bytes(point.size_bytes),
            point
                .check
                .as_ref()
                .map_or_else(String::new, |check| match &check.at {
                    Some(at) if check.state == CheckState::Passed => {
                        format!("passed {}", format_time(at))
                    }
                    Some(_) | None => text_or_empty(Some(&check.state)),
                }),
        ]
    },
    empty: "none yet",
};

const PROCESS_TABLE: Table<ServerProcess, 4> = Table {
    headings: ["PID", "CPU", "MEMORY", "PROCESS"],
    row: |process| {
        let cpu = format!("{:.1} %", process.cpu_percent);
        [
            process.id.to_string(),
            cpu,
            format_bytes(process.memory_bytes),
            escape_for_terminal(&process.name),
        ]
    },
    empty: "",
};

fn all_addresses(server: &Server) -> impl Iterator<Item = &String> {
    server
        .nics
        .iter()
        .flat_map(|nic| &nic.addresses)
        .map(|address| &address.address)
}

/// Joins a server's addresses for one table cell.
pub(crate) fn format_addresses<'a>(addresses: impl Iterator<Item = &'a String>) -> String {
    Vec::from_iter(addresses.map(|address| escape_for_terminal(address))).join(",")
}

/// The output rows for a server's network. With several addresses, each NIC gets a row.
fn network_rows(server: &Server) -> Vec<(&str, String)> {
    if all_addresses(server).nth(1).is_none() {
        let network = escape_for_terminal(server.network.as_deref().unwrap_or("none"));
        return vec![
            ("network", network),
            ("address", text_or_empty(server.address.as_ref())),
            ("MAC", format_mac(server)),
        ];
    }
    let row = |(index, nic): (usize, &ServerNic)| {
        let addresses = nic.addresses.iter().map(|address| {
            format!(
                "{} ({})",
                escape_for_terminal(&address.address),
                escape_for_terminal(&address.network)
            )
        });
        let mac = if index == 0 {
            format_mac(server)
        } else {
            escape_for_terminal(&nic.mac)
        };
        (
            "interface",
            format!(
                "{}: {}, MAC {mac}",
                escape_for_terminal(&nic.name),
                addresses.collect::<Vec<_>>().join(", ")
            ),
        )
    };
    server.nics.iter().enumerate().map(row).collect()
}

/// The table cell about a server's recovery. A server in a shared pool needs no recovery point, but
/// may have one too.
fn recovery_cell(server: &Server) -> String {
    let shared = server.shared_with.as_ref().map(|hosts| {
        if hosts.is_empty() {
            "shared pool, on no other host"
        } else {
            "shared pool"
        }
        .to_owned()
    });
    Vec::from_iter(
        shared
            .into_iter()
            .chain(server.recovery.as_ref().map(format_recovery_age)),
    )
    .join("; ")
}

/// Formats the age of a server's newest recovery point.
fn format_recovery_age(recovery: &ServerRecovery) -> String {
    match recovery.age_seconds {
        Some(age) => format!(
            "{} old{}",
            format_seconds(age),
            if recovery.late { ", late" } else { "" }
        ),
        None => "none yet".to_owned(),
    }
}

/// Formats the age of a server's newest recovery point, with the highest acceptable age.
pub(crate) fn format_recovery_status(recovery: &ServerRecovery) -> String {
    let goal = recovery
        .goal_seconds
        .map(|goal| format!(" (goal: {})", format_seconds(goal)));
    let site = recovery
        .site
        .as_ref()
        .map(|site| format!(", at the site {}", escape_for_terminal(site)))
        .unwrap_or_default();
    format!(
        "{}{site}{}",
        format_recovery_age(recovery),
        goal.unwrap_or_default()
    )
}

/// The hosts that get a server's next copies; `None` if no job replicates it.
pub(crate) fn format_replica_hosts(server: &Server) -> Option<String> {
    let hosts = Vec::from_iter(
        server
            .recovery
            .as_ref()?
            .copied_to
            .iter()
            .map(|host| escape_for_terminal(&host.name)),
    );
    (!hosts.is_empty()).then(|| hosts.join(", "))
}

/// Names the other cluster while a site runs a server in place of its source cluster.
fn format_takeover(server: &Server) -> String {
    escape_for_terminal(&match (&server.taken_over_by, &server.from_site) {
        (Some(site), _) => {
            format!(
                "by the site {site}; to go back: palisade site failback {site} {}",
                server.name
            )
        }
        (None, Some(source)) => format!("from the source {source}"),
        (None, None) => String::new(),
    })
}

pub(crate) fn format_stop(stop: &ServerStop) -> String {
    if stop.graceful {
        format!("gracefully in {}", format_millis(stop.took_ms))
    } else {
        format!("by a kill after {} s", stop.grace_seconds)
    }
}

/// Formats a server's configured MAC address, and the address in use if that differs.
pub(crate) fn format_mac(server: &Server) -> String {
    let mac = text_or_empty(server.mac.as_ref());
    match &server.running_mac {
        Some(running) if server.running_mac != server.mac => {
            format!(
                "{mac} from its next start; it runs with {}",
                escape_for_terminal(running)
            )
        }
        Some(_) | None => mac,
    }
}

fn replication_and_backup_rows(server: &Server) -> Vec<(&str, String)> {
    let excluded =
        Some(&server.exclude_from_backup).filter(|when| **when != BackupExclusion::Never);
    vec![
        ("replication", server.replication_jobs.join(",")),
        (
            "replicated to",
            format_replica_hosts(server).unwrap_or_default(),
        ),
        (
            "replica at sites",
            server
                .recovery
                .as_ref()
                .map(|recovery| escape_for_terminal(&recovery.copied_to_sites.join(", ")))
                .unwrap_or_default(),
        ),
        (
            "recovery point",
            server
                .recovery
                .as_ref()
                .map(format_recovery_status)
                .unwrap_or_default(),
        ),
        (
            "replica tested",
            server
                .drilled_at
                .as_ref()
                .map(format_time)
                .unwrap_or_default(),
        ),
        ("backup", server.backup_jobs.join(",")),
        ("left out of backups", text_or_empty(excluded)),
    ]
}

pub(crate) fn print_server_details(
    details: &ServerWithUsage,
    visits: Option<&ServerPortVisits>,
    test_calls: Vec<(&'static str, String)>,
) {
    let ServerWithUsage {
        server,
        storage,
        load,
        survival,
    } = details;
    let bytes_clause = |count: Option<u64>, suffix: &str| {
        count
            .map(|count| format!(", {} {suffix}", format_bytes(count)))
            .unwrap_or_default()
    };
    let used = bytes_clause(storage.referenced_bytes, "used")
        + &bytes_clause(storage.exclusive_bytes, "not shared")
        + &bytes_clause(storage.provisioned_bytes, "at most");
    let in_use = bytes_clause(load.as_ref().and_then(|load| load.memory_bytes), "in use");
    let modes = server
        .rules
        .iter()
        .map(|(rule, mode)| format!("{rule}={}", escape_for_terminal(mode.as_str())));
    let limit = server
        .bad_registrations_per_minute
        .map(|limit| format!("{limit} bad registrations a minute"));

    let identity_rows = vec![
        ("name", escape_for_terminal(&server.name)),
        ("id", escape_for_terminal(&server.id)),
        (
            "state",
            format!(
                "{} since {}",
                escape_for_terminal(server.state.as_str()),
                format_time(&server.since)
            ),
        ),
        ("problem", problem_text(server.problem.as_ref())),
        ("taken over", format_takeover(server)),
    ];
    let placement_rows = vec![
        (
            "attention",
            text_or_empty(server.exposure.as_ref().map(|exposure| &exposure.detail)),
        ),
        (
            "failover",
            server
                .failover
                .as_ref()
                .map(|failover| {
                    format!(
                        "{}: {}",
                        escape_for_terminal(failover.state.as_str()),
                        escape_for_terminal(&failover.detail)
                    )
                })
                .unwrap_or_default(),
        ),
        (
            "task",
            server.task.as_deref().map(short_id).unwrap_or_default(),
        ),
        ("host", escape_for_terminal(&server.host.name)),
        ("customer", escape_for_terminal(&server.customer)),
        (
            "engine",
            format!(
                "{}, from {}",
                escape_for_terminal(server.engine.as_str()),
                escape_for_terminal(&server.template)
            ),
        ),
        (
            "memory",
            format!("{}{in_use}", format_bytes(server.memory_bytes)),
        ),
        (
            "processors",
            server
                .cpus
                .map(|cpus| format!("{cpus} at most"))
                .unwrap_or_default(),
        ),
        (
            "storage",
            format!(
                "pool {} ({}){used}",
                escape_for_terminal(&storage.pool),
                text_or_empty(storage.kind.as_ref())
            ),
        ),
    ];
    let setting_rows = vec![
        ("firmware", text_or_empty(server.firmware.as_ref())),
        ("processor model", text_or_empty(server.cpu_model.as_ref())),
        (
            "ISO",
            server
                .iso
                .as_deref()
                .map(escape_for_terminal)
                .unwrap_or_default(),
        ),
        ("time zone", text_or_empty(server.time_zone.as_ref())),
        ("grace period", format!("{} s", server.grace_seconds)),
        (
            "priority",
            if server.priority == 0 {
                String::new()
            } else {
                server.priority.to_string()
            },
        ),
        (
            "last stop",
            server
                .last_stop
                .as_ref()
                .map(format_stop)
                .unwrap_or_default(),
        ),
        (
            "own rules",
            modes.chain(limit).collect::<Vec<_>>().join(", "),
        ),
    ];
    print_name_value_rows(
        &[
            identity_rows,
            crate::servers::service::rows(server),
            test_calls,
            placement_rows,
            network_rows(server),
            crate::networks::ports::rows(server, visits),
            crate::customers::limits::rows(server),
            setting_rows,
            crate::copies::safety::rows(server, survival.as_ref()),
            replication_and_backup_rows(server),
        ]
        .concat(),
    );
    if let Some(load) = load.as_ref().filter(|load| !load.processes.is_empty()) {
        println!("");
        if let Some(since) = &load.stale_since {
            println!("stale since {}:", format_time(since));
        }
        PROCESS_TABLE.print_text(&load.processes);
    }
}

/// Waits until a server's host has carried out the last start, stop or change, and a little longer
/// for the first answer of a server that is checked.
#[expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell, and waits by its own clock"
)]
pub(crate) fn wait_until_settled(host: &Host, server: &str) -> Result<Server, Failure> {
    let booted_at = OnceCell::new();
    let status_while_waiting = |server: &Server| {
        let is_in_transition = match server.state {
            ServerState::Starting if server.booted => {
                booted_at.get_or_init(Instant::now).elapsed() < FIRST_ANSWER_WAIT
            }
            ServerState::Running
            | ServerState::NotAnswering
            | ServerState::OffNetwork
            | ServerState::Paused
            | ServerState::KeepsEnding
            | ServerState::Stopped
            | ServerState::Failed => false,
            ServerState::Creating
            | ServerState::Starting
            | ServerState::Stopping
            | ServerState::Moving
            | ServerState::Deleting
            | ServerState::Unknown
            | ServerState::Other(_) => true,
        };
        ((is_in_transition || !server.settled) && server.state != ServerState::Unknown).then(|| {
            format!(
                "{} is {}",
                escape_for_terminal(&server.name),
                escape_for_terminal(server.state.as_str())
            )
            .into()
        })
    };
    let server = poll(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, server)),
        status_while_waiting,
    )?;
    output::push("servers", &server);
    let name = escape_for_terminal(&server.name);
    let has_failed = matches!(
        server.state,
        ServerState::Failed | ServerState::Paused | ServerState::KeepsEnding
    );
    if has_failed && server.problem.is_some() {
        return Err(anyhow::anyhow!("{name}: {}", problem_text(server.problem.as_ref())).into());
    }
    if server.state == ServerState::Unknown {
        return Err(anyhow::anyhow!(
            "host {} or its engine service does not answer; it follows this order for {name} when it is back",
            escape_for_terminal(&server.host.name)
        )
        .into());
    }
    Ok(server)
}

/// Waits until a running container has its new addresses and options. The returned flag is false
/// for a running virtual machine, which gets them at its next start.
pub(crate) fn wait_until_changes_applied(
    host: &Host,
    name: &str,
) -> Result<(Server, bool), Failure> {
    let server: Server = get(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )?;
    output::push("servers", &server);
    match (
        server.wanted == WantedState::Running,
        server.engine == EngineKind::Lxc,
    ) {
        (true, true) => Ok((wait_until_settled(host, name)?, true)),
        (is_on, _) => Ok((server, !is_on)),
    }
}

/// After a task has completed, waits until its server runs or is stopped, and prints the server's
/// host and addresses.
pub(crate) fn wait_and_print_location(host: &Host, task: &Task) -> Result<(), Failure> {
    let server = wait_until_settled(host, task.server.as_ref().map_or("-", |server| &server.id))?;
    println!("{}", format_location(&server));
    if let Some(unreachable) = &server.unreachable {
        println!("{}", escape_for_terminal(&unreachable.detail));
    }
    if task.kind == TaskKind::Restore && server.network.is_some() {
        match [&server.replication_jobs[..], &server.backup_jobs]
            .concat()
            .join(",")
        {
            job_names if job_names.is_empty() => {
                println!(
                    "no job replicates it or backs it up; it takes the place of its original in jobs once \
                     that is deleted"
                )
            }
            jobs => println!("its jobs: {jobs}"),
        }
    }
    if server.trunks == Trunks::Off
        && matches!(
            task.kind,
            TaskKind::Create | TaskKind::Clone | TaskKind::Restore | TaskKind::Import
        )
    {
        println!(
            "its trunks are off, so that it takes no call of its original; once that is off, run `palisade server set {} --trunks on`",
            escape_for_terminal(&server.name)
        );
    }
    if task.kind == TaskKind::Create {
        crate::networks::ports::print_if_all_closed(&server);
    }
    if task.awaits_phones
        && server
            .service
            .phones
            .or(server.service.at_least_phones)
            .unwrap_or(0)
            > 0
    {
        println!(
            "`palisade tasks show {}` says when its phones are back",
            short_id(&task.id)
        );
    }
    if let Some(exposure) = &server.exposure {
        println!("attention: {}", escape_for_terminal(&exposure.detail));
    }
    Ok(())
}

pub(crate) fn format_location(server: &Server) -> String {
    let (verb, caveat) = match server.state {
        ServerState::Running => ("runs", ""),
        ServerState::Starting => ("starts", "; it has not answered yet"),
        ServerState::NotAnswering => ("runs", "; it does not answer"),
        ServerState::OffNetwork => ("runs", "; it is off the network"),
        ServerState::Paused => ("is paused", ""),
        ServerState::KeepsEnding => (
            "keeps crashing",
            "; `palisade server logs` shows its output",
        ),
        ServerState::Creating
        | ServerState::Stopping
        | ServerState::Stopped
        | ServerState::Failed
        | ServerState::Moving
        | ServerState::Deleting
        | ServerState::Unknown
        | ServerState::Other(_) => ("is stopped", ""),
    };
    let nic = match &server.address {
        None => "without a network".to_owned(),
        Some(_) => {
            format!(
                "at {}, MAC {}",
                format_addresses(all_addresses(server)).replace(',', ", "),
                format_mac(server)
            )
        }
    };
    format!(
        "{} {verb} on {} {nic}{caveat}",
        escape_for_terminal(&server.name),
        escape_for_terminal(&server.host.name)
    )
}

/// Prints the list of servers. If it is empty, prints the host's missing prerequisite, if any.
pub(crate) fn print_server_list(
    servers: &[Received<Server>],
    missing: Option<&Lack>,
    format: Format,
) {
    if let Some(missing) = missing
        && servers.is_empty()
        && format == Format::Text
    {
        println!(
            "no virtual servers, and this host is not ready for one: {}",
            format_missing_prerequisite(missing)
        );
        return;
    }
    SERVER_TABLE.print(servers, format);
}

#[cfg(test)]
mod tests {
    use api_types::cluster::HostName;

    use super::*;

    #[test]
    fn a_shared_pool_stands_where_others_have_their_recovery_point() {
        let cell = |shared_with, recovery| {
            recovery_cell(&Server {
                shared_with,
                recovery,
                ..Server::default()
            })
        };
        let copy = ServerRecovery {
            age_seconds: Some(5),
            ..ServerRecovery::default()
        };
        assert_eq!(cell(None, None), "");
        assert_eq!(cell(Some(vec![HostName::default()]), None), "shared pool");
        assert_eq!(
            cell(Some(vec![HostName::default()]), Some(copy)),
            "shared pool; 5 s old"
        );
        assert_eq!(
            cell(Some(Vec::new()), None),
            "shared pool, on no other host"
        );
    }
}
