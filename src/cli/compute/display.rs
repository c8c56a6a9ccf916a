//! Formats virtual servers as text, and waits for them to reach the requested state.

use std::cell::OnceCell;
use std::time::{Duration, Instant};

use api_types::compute::{
    BackupExclusion, CheckState, EngineKind, Lack, Point, PointKind, ServerState, TaskKind, Trunks, Vps,
    VpsNic, VpsPortVisits, VpsProcess, VpsRecovery, VpsStop, VpsTask, VpsWithUsage, WantedState,
};
use engine_protocol::format_bytes;

use super::tasks::poll;
use super::{
    format_optional_bytes, format_millis, format_missing_prerequisite, format_seconds, format_time,
    print_name_value_rows, problem_text, resource_path, short_id, text_or_empty,
};
use crate::requests::{Received, get};
use crate::print::plain;
use crate::table::Table;
use crate::{Failure, Format, Host, output};

/// How long a command waits for a started server to answer.
const FIRST_ANSWER_WAIT: Duration = Duration::from_secs(15);

pub(super) const SERVER_TABLE: Table<Vps, 12> = Table {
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
    row: |vps| {
        [
            plain(&vps.name),
            vps.taken_over_by
                .as_ref()
                .map_or_else(|| plain(vps.state.as_str()), |site| format!("{}, at site {site}", vps.state)),
            plain(&vps.host.name),
            plain(vps.engine.as_str()),
            format_addresses(all_addresses(vps)),
            text_or_empty(vps.mac.as_ref()),
            format_bytes(vps.memory_bytes),
            super::service::phones_cell(&vps.service),
            vps.service.calls.map(|count| count.to_string()).unwrap_or_default(),
            plain(&vps.partition),
            recovery_cell(vps),
            text_or_empty(vps.service.pbx.as_ref()),
        ]
    },
    empty: "no virtual servers; `palisade server add NAME` makes one",
};

pub(super) const POINT_TABLE: Table<Point, 9> = Table {
    headings: ["POINT", "SERVER", "TAKEN", "AGE", "HOST", "POOL", "KEPT AS", "SIZE", "RESTORE TEST"],
    row: |point| {
        let kept = match point.kind {
            PointKind::Replica => format!("recovery point of {}", text_or_empty(point.keeper.as_ref())),
            PointKind::Backup => format!("backup in {}", text_or_empty(point.keeper.as_ref())),
            PointKind::Snapshot => format!("snapshot {}", text_or_empty(point.keeper.as_ref())),
            PointKind::SentToSite => {
                format!("base of the next transfer to {}", text_or_empty(point.keeper.as_ref()))
            }
            PointKind::FromSite => format!("recovery point from {}", text_or_empty(point.keeper.as_ref())),
            PointKind::Base => "base of the next transfer".to_owned(),
            PointKind::Deleted => "its state at its deletion".to_owned(),
            PointKind::Diverged | PointKind::Other(_) => "data left behind on a former host".to_owned(),
        };
        let kept = if point.outdated { format!("{kept} (outdated)") } else { kept };
        let name = plain(&point.vps.name);
        [
            short_id(&point.id),
            if point.vps_exists { name } else { format!("{name} (deleted)") },
            format_time(&point.taken_at),
            if point.age_unknown { "unknown".to_owned() } else { format_seconds(point.age_seconds) },
            plain(&point.host.name),
            if point.repository.is_some() { "(repository)".to_owned() } else { plain(&point.pool) },
            kept,
            format_optional_bytes(point.size_bytes),
            point.check.as_ref().map_or_else(String::new, |check| {
                match check.at.as_ref().filter(|_| check.state == CheckState::Passed) {
                    Some(at) => format!("passed {}", format_time(at)),
                    None => text_or_empty(Some(&check.state)),
                }
            }),
        ]
    },
    empty: "none yet",
};

const PROCESS_TABLE: Table<VpsProcess, 4> = Table {
    headings: ["PID", "CPU", "MEMORY", "PROCESS"],
    row: |process| {
        let cpu = format!("{:.1} %", process.cpu_percent);
        [process.id.to_string(), cpu, format_bytes(process.memory_bytes), plain(&process.name)]
    },
    empty: "",
};

fn all_addresses(vps: &Vps) -> impl Iterator<Item = &String> {
    vps.nics.iter().flat_map(|card| &card.addresses).map(|own| &own.address)
}

/// Joins a server's addresses for one table cell.
pub(super) fn format_addresses<'a>(all: impl Iterator<Item = &'a String>) -> String {
    Vec::from_iter(all.map(|address| plain(address))).join(",")
}

/// The output rows for a server's network. With several addresses, each network card gets a row.
fn network_rows(vps: &Vps) -> Vec<(&str, String)> {
    if all_addresses(vps).nth(1).is_none() {
        let network = plain(vps.network.as_deref().unwrap_or("none"));
        return vec![
            ("network", network),
            ("address", text_or_empty(vps.address.as_ref())),
            ("MAC", format_mac(vps)),
        ];
    }
    let row = |(place, card): (usize, &VpsNic)| {
        let addresses =
            card.addresses.iter().map(|own| format!("{} ({})", plain(&own.address), plain(&own.network)));
        let mac = if place == 0 { format_mac(vps) } else { plain(&card.mac) };
        (
            "interface",
            format!("{}: {}, MAC {mac}", plain(&card.name), addresses.collect::<Vec<_>>().join(", ")),
        )
    };
    vps.nics.iter().enumerate().map(row).collect()
}

/// A server needs no recovery point if another host has its pool, but it may have one too.
fn recovery_cell(vps: &Vps) -> String {
    let shared = vps.shared_with.as_ref().map(|hosts| {
        if hosts.is_empty() { "shared pool, on no other host" } else { "shared pool" }.to_owned()
    });
    Vec::from_iter(shared.into_iter().chain(vps.recovery.as_ref().map(format_recovery_age))).join("; ")
}

/// Formats the age of a server's newest recovery point.
fn format_recovery_age(recovery: &VpsRecovery) -> String {
    match recovery.age_seconds {
        Some(age) => format!("{} old{}", format_seconds(age), if recovery.late { ", late" } else { "" }),
        None => "none yet".to_owned(),
    }
}

/// Formats the age of a server's newest recovery point, with the highest acceptable age.
pub(super) fn format_recovery_status(recovery: &VpsRecovery) -> String {
    let goal = recovery.goal_seconds.map(|goal| format!(" (goal: {})", format_seconds(goal)));
    let site =
        recovery.site.as_ref().map(|site| format!(", at the site {}", plain(site))).unwrap_or_default();
    format!("{}{site}{}", format_recovery_age(recovery), goal.unwrap_or_default())
}

/// The hosts that get a server's next copies; `None` if no job replicates it.
pub(super) fn format_copy_hosts(vps: &Vps) -> Option<String> {
    let hosts = Vec::from_iter(vps.recovery.as_ref()?.copied_to.iter().map(|host| plain(&host.name)));
    (!hosts.is_empty()).then(|| hosts.join(", "))
}

/// The other cluster, while a site runs a server in place of its source.
fn format_takeover(vps: &Vps) -> String {
    plain(&match (&vps.taken_over_by, &vps.from_site) {
        (Some(site), _) => {
            format!("by the site {site}; to go back: palisade site failback {site} {}", vps.name)
        }
        (None, Some(source)) => format!("from the source {source}"),
        (None, None) => String::new(),
    })
}

pub(super) fn format_stop(stop: &VpsStop) -> String {
    if stop.graceful {
        format!("gracefully in {}", format_millis(stop.took_ms))
    } else {
        format!("by a kill after {} s", stop.grace_seconds)
    }
}

/// Formats a server's configured MAC address, and the address in use if that differs.
pub(super) fn format_mac(vps: &Vps) -> String {
    let mac = text_or_empty(vps.mac.as_ref());
    match &vps.running_mac {
        Some(running) if vps.running_mac != vps.mac => {
            format!("{mac} from its next start; it runs with {}", plain(running))
        }
        Some(_) | None => mac,
    }
}

fn copy_rows(vps: &Vps) -> Vec<(&str, String)> {
    let excluded = Some(&vps.exclude_from_backup).filter(|when| **when != BackupExclusion::Never);
    vec![
        ("replication", vps.replication_jobs.join(",")),
        ("replicated to", format_copy_hosts(vps).unwrap_or_default()),
        (
            "replica at sites",
            vps.recovery.as_ref().map(|own| plain(&own.copied_to_sites.join(", "))).unwrap_or_default(),
        ),
        ("recovery point", vps.recovery.as_ref().map(format_recovery_status).unwrap_or_default()),
        ("replica tested", vps.drilled_at.as_ref().map(format_time).unwrap_or_default()),
        ("backup", vps.backup_jobs.join(",")),
        ("left out of backups", text_or_empty(excluded)),
    ]
}

pub(super) fn print_vps_details(
    display: &VpsWithUsage,
    visits: Option<&VpsPortVisits>,
    test_calls: Vec<(&'static str, String)>,
) {
    let VpsWithUsage { vps, storage, load, survival } = display;
    let some = |count: Option<u64>, after: &str| {
        count.map(|count| format!(", {} {after}", format_bytes(count))).unwrap_or_default()
    };
    let used = some(storage.referenced_bytes, "used")
        + &some(storage.exclusive_bytes, "not shared")
        + &some(storage.provisioned_bytes, "at most");
    let in_use = some(load.as_ref().and_then(|load| load.memory_bytes), "in use");
    let modes = vps.rules.iter().map(|(rule, mode)| format!("{rule}={}", plain(mode.as_str())));
    let limit = vps.bad_registrations_per_minute.map(|limit| format!("{limit} bad registrations a minute"));

    let first = vec![
        ("name", plain(&vps.name)),
        ("id", plain(&vps.id)),
        ("state", format!("{} since {}", plain(vps.state.as_str()), format_time(&vps.since))),
        ("problem", problem_text(vps.problem.as_ref())),
        ("taken over", format_takeover(vps)),
    ];
    let place = vec![
        ("attention", text_or_empty(vps.exposure.as_ref().map(|exposure| &exposure.detail))),
        (
            "failover",
            vps.failover
                .as_ref()
                .map(|own| format!("{}: {}", plain(own.state.as_str()), plain(&own.detail)))
                .unwrap_or_default(),
        ),
        ("task", vps.task.as_deref().map(short_id).unwrap_or_default()),
        ("host", plain(&vps.host.name)),
        ("customer", plain(&vps.partition)),
        ("engine", format!("{}, from {}", plain(vps.engine.as_str()), plain(&vps.template))),
        ("memory", format!("{}{in_use}", format_bytes(vps.memory_bytes))),
        ("processors", vps.cpus.map(|cpus| format!("{cpus} at most")).unwrap_or_default()),
        (
            "storage",
            format!("pool {} ({}){used}", plain(&storage.pool), text_or_empty(storage.kind.as_ref())),
        ),
    ];
    let last = vec![
        ("firmware", text_or_empty(vps.firmware.as_ref())),
        ("processor model", text_or_empty(vps.cpu_model.as_ref())),
        ("ISO", vps.iso.as_deref().map(plain).unwrap_or_default()),
        ("time zone", text_or_empty(vps.time_zone.as_ref())),
        ("grace period", format!("{} s", vps.grace_seconds)),
        ("priority", if vps.priority == 0 { String::new() } else { vps.priority.to_string() }),
        ("last stop", vps.last_stop.as_ref().map(format_stop).unwrap_or_default()),
        ("own rules", modes.chain(limit).collect::<Vec<_>>().join(", ")),
    ];
    print_name_value_rows(
        &[
            first,
            super::service::rows(vps),
            test_calls,
            place,
            network_rows(vps),
            super::ports::rows(vps, visits),
            super::limits::rows(vps),
            last,
            super::safety::rows(vps, survival.as_ref()),
            copy_rows(vps),
        ]
        .concat(),
    );
    if let Some(load) = load.as_ref().filter(|load| !load.processes.is_empty()) {
        println!("");
        load.stale_since.iter().for_each(|since| println!("stale since {}:", format_time(since)));
        PROCESS_TABLE.print_text(&load.processes);
    }
}

/// Waits until a server's host has carried out the last start, stop or change, and a little longer
/// for the first answer of a server that is checked.
#[expect(clippy::disallowed_methods, reason = "the command line is a shell, and waits by its own clock")]
pub(super) fn wait_until_settled(host: &Host, vps: &str) -> Result<Vps, Failure> {
    let booted_at = OnceCell::new();
    let waiting = |vps: &Vps| {
        let is_open = match vps.state {
            ServerState::Starting if vps.booted => {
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
        ((is_open || !vps.settled) && vps.state != ServerState::Unknown)
            .then(|| format!("{} is {}", plain(&vps.name), plain(vps.state.as_str())).into())
    };
    let vps = poll(host, &format!("{}?usage=false", resource_path("vps", vps)), waiting)?;
    output::push("servers", &vps);
    let name = plain(&vps.name);
    let has_failed =
        matches!(vps.state, ServerState::Failed | ServerState::Paused | ServerState::KeepsEnding);
    if has_failed && vps.problem.is_some() {
        return Err(anyhow::anyhow!("{name}: {}", problem_text(vps.problem.as_ref())).into());
    }
    if vps.state == ServerState::Unknown {
        return Err(anyhow::anyhow!(
            "host {} or its engine service does not answer; it follows this order for {name} when it is back",
            plain(&vps.host.name)
        )
        .into());
    }
    Ok(vps)
}

/// Waits until a running container has its new addresses and options. The returned flag is false
/// for a running virtual machine, which gets them at its next start.
pub(super) fn wait_until_changes_applied(host: &Host, name: &str) -> Result<(Vps, bool), Failure> {
    let vps: Vps = get(host, &format!("{}?usage=false", resource_path("vps", name)))?;
    output::push("servers", &vps);
    match (vps.wanted == WantedState::Running, vps.engine == EngineKind::Lxc) {
        (true, true) => Ok((wait_until_settled(host, name)?, true)),
        (is_on, _) => Ok((vps, !is_on)),
    }
}

/// After a task has completed, waits until its server runs or is stopped, and prints the server's
/// host and addresses.
pub(super) fn wait_and_print_location(host: &Host, task: &VpsTask) -> Result<(), Failure> {
    let vps = wait_until_settled(host, task.vps.as_ref().map_or("-", |vps| &vps.id))?;
    println!("{}", format_location(&vps));
    vps.unreachable.iter().for_each(|own| println!("{}", plain(&own.detail)));
    if task.kind == TaskKind::Restore && vps.network.is_some() {
        match [&vps.replication_jobs[..], &vps.backup_jobs].concat().join(",") {
            none if none.is_empty() => {
                println!(
                    "no job replicates it or backs it up; it takes the place of its original in jobs once \
                     that is deleted"
                )
            }
            jobs => println!("its jobs: {jobs}"),
        }
    }
    if vps.trunks == Trunks::Off
        && matches!(task.kind, TaskKind::Create | TaskKind::Clone | TaskKind::Restore | TaskKind::Import)
    {
        println!(
            "its trunks are off, so that it takes no call of its original; once that is off, run `palisade server set {} --trunks on`",
            plain(&vps.name)
        );
    }
    if task.kind == TaskKind::Create {
        super::ports::print_if_all_closed(&vps);
    }
    if task.awaits_phones && 0 < vps.service.phones.or(vps.service.at_least_phones).unwrap_or(0) {
        println!("`palisade tasks show {}` says when its phones are back", short_id(&task.id));
    }
    if let Some(exposure) = &vps.exposure {
        println!("attention: {}", plain(&exposure.detail));
    }
    Ok(())
}

pub(super) fn format_location(vps: &Vps) -> String {
    let (does, but) = match vps.state {
        ServerState::Running => ("runs", ""),
        ServerState::Starting => ("starts", "; it has not answered yet"),
        ServerState::NotAnswering => ("runs", "; it does not answer"),
        ServerState::OffNetwork => ("runs", "; it is off the network"),
        ServerState::Paused => ("is paused", ""),
        ServerState::KeepsEnding => ("keeps crashing", "; `palisade server logs` shows its output"),
        ServerState::Creating
        | ServerState::Stopping
        | ServerState::Stopped
        | ServerState::Failed
        | ServerState::Moving
        | ServerState::Deleting
        | ServerState::Unknown
        | ServerState::Other(_) => ("is stopped", ""),
    };
    let card = match &vps.address {
        None => "without a network".to_owned(),
        Some(_) => {
            format!("at {}, MAC {}", format_addresses(all_addresses(vps)).replace(',', ", "), format_mac(vps))
        }
    };
    format!("{} {does} on {} {card}{but}", plain(&vps.name), plain(&vps.host.name))
}

/// Prints the list of servers. If it is empty, prints the host's missing prerequisite, if any.
pub(super) fn print_vps_list(servers: &[Received<Vps>], missing: Option<&Lack>, format: Format) {
    if let Some(missing) = missing.filter(|_| servers.is_empty() && format == Format::Text) {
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
        let cell = |shared_with, recovery| recovery_cell(&Vps { shared_with, recovery, ..Vps::default() });
        let copy = VpsRecovery { age_seconds: Some(5), ..VpsRecovery::default() };
        assert_eq!(cell(None, None), "");
        assert_eq!(cell(Some(vec![HostName::default()]), None), "shared pool");
        assert_eq!(cell(Some(vec![HostName::default()]), Some(copy)), "shared pool; 5 s old");
        assert_eq!(cell(Some(Vec::new()), None), "shared pool, on no other host");
    }
}
