//! Formats virtual servers as text, and waits for them to reach the requested state.

use api::compute::{Lack, Point, Vps, VpsNic, VpsProcess, VpsRecovery, VpsStop, VpsTask, VpsWithUsage};
use engine_protocol::bytes_in_words;
use serde_json::Value;

use super::rows::Rows;
use super::tasks::poll;
use super::{bytes, get, missing, path_of, print_facts, short, span, time, took, trouble, word};
use crate::cli::print::plain;
use crate::cli::{Failure, Format, Host};

pub(super) const SERVERS: Rows<Vps, 8> = Rows {
    headings: ["NAME", "STATE", "HOST", "ENGINE", "ADDRESS", "MAC", "MEMORY", "RECOVERY POINT"],
    row: |vps| {
        [
            plain(&vps.name),
            plain(&vps.state),
            plain(&vps.host.name),
            plain(&vps.engine),
            addresses(vps.address.as_ref(), all_addresses(vps)),
            word(vps.mac.as_ref()),
            bytes_in_words(vps.memory_bytes),
            vps.recovery.as_ref().map(age).unwrap_or_default(),
        ]
    },
    empty: "no virtual servers; `palisade vps create NAME` makes one",
};

pub(super) const POINTS: Rows<Point, 9> = Rows {
    headings: ["POINT", "SERVER", "TAKEN", "AGE", "HOST", "POOL", "KEPT AS", "SIZE", "CHECK"],
    row: |point| {
        let kept = match point.kind.as_str() {
            "replica" => format!("recovery point of {}", word(point.keeper.as_ref())),
            "backup" => format!("backup in {}", word(point.keeper.as_ref())),
            "base" => "base of the next copy".to_owned(),
            _ => "data left behind on a former host".to_owned(),
        };
        let name = plain(&point.vps.name);
        [
            short(&point.id),
            if point.vps_exists { name } else { format!("{name} (deleted)") },
            time(&point.taken_at),
            if point.age_unknown { "unknown".to_owned() } else { span(point.age_seconds) },
            plain(&point.host.name),
            plain(&point.pool),
            kept,
            bytes(point.size_bytes),
            word(point.check.as_ref().map(|check| &check.state)),
        ]
    },
    empty: "none yet",
};

const PROCESSES: Rows<VpsProcess, 4> = Rows {
    headings: ["PID", "CPU", "MEMORY", "PROCESS"],
    row: |process| {
        let cpu = format!("{:.1} %", process.cpu_percent);
        [process.id.to_string(), cpu, bytes_in_words(process.memory_bytes), plain(&process.name)]
    },
    empty: "",
};

fn all_addresses(vps: &Vps) -> impl Iterator<Item = &String> {
    vps.nics.iter().flat_map(|card| &card.addresses).map(|own| &own.address)
}

/// Joins a server's addresses for one table cell. An older host reports only the primary address.
pub(super) fn addresses<'a>(primary: Option<&String>, all: impl Iterator<Item = &'a String>) -> String {
    let all: Vec<_> = all.map(|address| plain(address)).collect();
    if all.is_empty() { word(primary) } else { all.join(",") }
}

/// The output rows for a server's network. With several addresses, each network card gets a row.
fn network_facts(vps: &Vps) -> Vec<(&str, String)> {
    if all_addresses(vps).nth(1).is_none() {
        let network = plain(vps.network.as_deref().unwrap_or("none"));
        return vec![("network", network), ("address", word(vps.address.as_ref())), ("MAC", mac(vps))];
    }
    let row = |(place, card): (usize, &VpsNic)| {
        let addresses =
            card.addresses.iter().map(|own| format!("{} ({})", plain(&own.address), plain(&own.network)));
        let mac = if place == 0 { mac(vps) } else { plain(&card.mac) };
        ("card", format!("{}: {}, MAC {mac}", plain(&card.name), addresses.collect::<Vec<_>>().join(", ")))
    };
    vps.nics.iter().enumerate().map(row).collect()
}

/// Formats the age of a server's newest recovery point.
fn age(recovery: &VpsRecovery) -> String {
    match recovery.age_seconds {
        Some(age) => format!("{} old{}", span(age), if recovery.late { ", late" } else { "" }),
        None => "none yet".to_owned(),
    }
}

/// Formats the age of a server's newest recovery point, with the highest acceptable age.
pub(super) fn recovery(recovery: &VpsRecovery) -> String {
    let goal = recovery.goal_seconds.map(|goal| format!(" (goal: {})", span(goal)));
    format!("{}{}", age(recovery), goal.unwrap_or_default())
}

pub(super) fn stop(stop: &VpsStop) -> String {
    if stop.graceful {
        format!("gracefully in {}", took(stop.took_ms))
    } else {
        format!("by a kill after {} s", stop.grace_seconds)
    }
}

/// Formats a server's configured MAC address, and the address in use if that differs.
pub(super) fn mac(vps: &Vps) -> String {
    let mac = word(vps.mac.as_ref());
    match &vps.running_mac {
        Some(running) if vps.running_mac != vps.mac => {
            format!("{mac} from its next start; it runs with {}", plain(running))
        }
        Some(_) | None => mac,
    }
}

pub(super) fn print(VpsWithUsage { vps, storage, load }: &VpsWithUsage) {
    let some = |count: Option<u64>, after: &str| {
        count.map(|count| format!(", {} {after}", bytes_in_words(count))).unwrap_or_default()
    };
    let used = some(storage.referenced_bytes, "used")
        + &some(storage.exclusive_bytes, "not shared")
        + &some(storage.provisioned_bytes, "at most");
    let in_use = some(load.as_ref().and_then(|load| load.memory_bytes), "in use");
    let modes = vps.rules.iter().map(|(rule, mode)| format!("{rule}={}", plain(mode.as_str().unwrap_or(""))));
    let limit = vps.bad_registrations_per_minute.map(|limit| format!("{limit} bad registrations a minute"));
    let excluded = Some(&vps.exclude_from_backup).filter(|when| *when != "never");
    let first = vec![
        ("name", plain(&vps.name)),
        ("id", plain(&vps.id)),
        ("state", format!("{} since {}", plain(&vps.state), time(&vps.since))),
        ("problem", trouble(vps.problem.as_ref())),
        ("attention", word(vps.exposure.as_ref().map(|exposure| &exposure.detail))),
        ("task", vps.task.as_deref().map(short).unwrap_or_default()),
        ("host", plain(&vps.host.name)),
        ("partition", plain(&vps.partition)),
        ("engine", format!("{}, from {}", plain(&vps.engine), plain(&vps.template))),
        ("memory", format!("{}{in_use}", bytes_in_words(vps.memory_bytes))),
        ("processors", vps.cpus.map(|cpus| format!("{cpus} at most")).unwrap_or_default()),
        ("storage", format!("pool {} ({}){used}", plain(&storage.pool), word(storage.kind.as_ref()))),
    ];
    let last = vec![
        ("grace period", format!("{} s", vps.grace_seconds)),
        ("last stop", vps.last_stop.as_ref().map(stop).unwrap_or_default()),
        ("own rules", modes.chain(limit).collect::<Vec<_>>().join(", ")),
        ("replication", vps.replication_jobs.join(",")),
        ("recovery point", vps.recovery.as_ref().map(recovery).unwrap_or_default()),
        ("last drill", vps.drilled_at.as_ref().map(time).unwrap_or_default()),
        ("backup", vps.backup_jobs.join(",")),
        ("left out of backups", word(excluded)),
    ];
    print_facts(&[first, network_facts(vps), last].concat());
    if let Some(load) = load.as_ref().filter(|load| !load.processes.is_empty()) {
        println!("");
        load.stale_since.iter().for_each(|since| println!("stale since {}:", time(since)));
        PROCESSES.print_text(&load.processes);
    }
}

/// Waits until a server's host has carried out the last start, stop or change.
pub(super) fn settled(host: &Host, vps: &str) -> Result<Vps, Failure> {
    let waiting = |vps: &Vps| {
        let is_open = !matches!(vps.state.as_str(), "running" | "stopped" | "failed") || !vps.settled;
        (is_open && vps.state != "unknown").then(|| format!("{} is {}", plain(&vps.name), plain(&vps.state)))
    };
    let vps = poll(host, &format!("{}?usage=false", path_of("vps", vps)), waiting)?;
    let name = plain(&vps.name);
    match vps.state.as_str() {
        "failed" => Err(anyhow::anyhow!("{name}: {}", trouble(vps.problem.as_ref())).into()),
        "unknown" => Err(anyhow::anyhow!(
            "host {} or its engine service does not answer; it follows this order for {name} when it is back",
            plain(&vps.host.name)
        )
        .into()),
        _ => Ok(vps),
    }
}

/// Waits until a running container has its new addresses and options. The returned flag is false
/// for a running virtual machine, which gets them at its next start.
pub(super) fn applied(host: &Host, name: &str) -> Result<(Vps, bool), Failure> {
    let vps: Vps = get(host, &format!("{}?usage=false", path_of("vps", name)))?;
    match (vps.wanted == "running", vps.engine == "lxc") {
        (true, true) => Ok((settled(host, name)?, true)),
        (is_on, _) => Ok((vps, !is_on)),
    }
}

/// After a task has completed, waits until its server runs or is stopped, and prints the server's
/// host and addresses.
pub(super) fn announce(host: &Host, task: &VpsTask) -> Result<(), Failure> {
    let vps = settled(host, task.vps.as_ref().map_or("-", |vps| &vps.id))?;
    println!("{}", whereabouts(&vps));
    if task.kind == "restore" && vps.network.is_some() {
        match [vps.replication_jobs, vps.backup_jobs].concat().join(",") {
            none if none.is_empty() => {
                println!("no job copies it; it takes the place of its original in jobs once that is deleted")
            }
            jobs => println!("its jobs: {jobs}"),
        }
    }
    if let Some(exposure) = &vps.exposure {
        println!("attention: {}", plain(&exposure.detail));
    }
    Ok(())
}

pub(super) fn whereabouts(vps: &Vps) -> String {
    let does = if vps.state == "running" { "runs" } else { "is stopped" };
    let card = match &vps.address {
        None => "without a network".to_owned(),
        Some(primary) => format!(
            "at {}, MAC {}",
            addresses(Some(primary), all_addresses(vps)).replace(',', ", "),
            mac(vps)
        ),
    };
    format!("{} {does} on {} {card}", plain(&vps.name), plain(&vps.host.name))
}

/// Prints the list of servers. If it is empty, prints the host's missing prerequisite, if any.
pub(super) fn list(servers: &[Value], lack: Option<&Lack>, format: Format) -> Result<(), Failure> {
    if let Some(lack) = lack.filter(|_| servers.is_empty() && format == Format::Text) {
        println!("no virtual servers, and this host is not ready for one: {}", missing(lack));
        return Ok(());
    }
    SERVERS.print(servers, format)
}
