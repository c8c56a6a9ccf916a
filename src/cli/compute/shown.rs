//! A virtual server as text.

use serde_json::{Value, json};

use super::tasks::poll;
use super::{bytes, path_of, print_facts, short, span, took, word};
use crate::cli::print::{number, text, time};
use crate::cli::table::{Table, items, joined};
use crate::cli::{Failure, Format, Host};

pub(super) const SERVERS: Table<8> = Table {
    headings: ["NAME", "STATE", "HOST", "ENGINE", "ADDRESS", "MAC", "MEMORY", "RECOVERY POINT"],
    row: |vps| {
        let [name, state, engine, address, mac] =
            ["name", "state", "engine", "address", "mac"].map(|key| word(&vps[key]));
        [
            name,
            state,
            word(&vps["host"]["name"]),
            engine,
            address,
            mac,
            bytes(&vps["memory_bytes"]),
            age(&vps["recovery"]),
        ]
    },
    empty: "no virtual servers; `palisade vps create NAME` makes one",
};

pub(super) const POINTS: Table<9> = Table {
    headings: ["POINT", "SERVER", "TAKEN", "AGE", "HOST", "POOL", "KEPT AS", "SIZE", "CHECK"],
    row: |point| {
        let kept = match text(&point["kind"]) {
            "replica" => format!("recovery point of {}", word(&point["keeper"])),
            "backup" => format!("backup in {}", word(&point["keeper"])),
            "base" => "base of the next copy".to_owned(),
            _ => "data left behind on a former host".to_owned(),
        };
        let (age, name) =
            (point["age_seconds"].as_u64().map(span).unwrap_or_default(), word(&point["vps"]["name"]));
        let age = if point["age_unknown"] == true { "unknown".to_owned() } else { age };
        let name = if point["vps_exists"] == true { name } else { format!("{name} (deleted)") };
        [
            short(&point["id"]),
            name,
            time(&point["taken_at"]),
            age,
            word(&point["host"]["name"]),
            word(&point["pool"]),
            kept,
            bytes(&point["size_bytes"]),
            word(&point["check"]["state"]),
        ]
    },
    empty: "none yet",
};

const PROCESSES: Table<4> = Table {
    headings: ["PID", "CPU", "MEMORY", "PROCESS"],
    row: |process| {
        let cpu = format!("{:.1} %", process["cpu_percent"].as_f64().unwrap_or(0.0));
        [number(&process["id"]), cpu, bytes(&process["memory_bytes"]), word(&process["name"])]
    },
    empty: "",
};

/// The age of the newest recovery point.
fn age(recovery: &Value) -> String {
    match recovery["age_seconds"].as_u64() {
        Some(age) => format!("{} old{}", span(age), if recovery["late"] == true { ", late" } else { "" }),
        None if recovery.is_null() => String::new(),
        None => "none yet".to_owned(),
    }
}

/// The same beside its goal.
pub(super) fn recovery(recovery: &Value) -> String {
    let goal = recovery["goal_seconds"].as_u64().map(|goal| format!(" (goal: {})", span(goal)));
    format!("{}{}", age(recovery), goal.unwrap_or_default())
}

pub(super) fn stop(stop: &Value) -> String {
    match stop["graceful"].as_bool() {
        Some(true) => format!("gracefully in {}", took(&stop["took_ms"])),
        Some(false) => format!("by a kill after {} s", number(&stop["grace_seconds"])),
        None => String::new(),
    }
}

/// The MAC address, and the one in use if that differs.
pub(super) fn mac(vps: &Value) -> String {
    match &vps["running_mac"] {
        running if running.is_null() || *running == vps["mac"] => word(&vps["mac"]),
        running => format!("{} from its next start; it runs with {}", word(&vps["mac"]), word(running)),
    }
}

pub(super) fn print(vps: &Value) {
    let (storage, load) = (&vps["storage"], &vps["load"]);
    let some =
        |value: String, after: &str| if value.is_empty() { value } else { format!(", {value} {after}") };
    let used =
        [("referenced_bytes", "used"), ("exclusive_bytes", "not shared"), ("provisioned_bytes", "at most")];
    let used: String = used.into_iter().map(|(key, after)| some(bytes(&storage[key]), after)).collect();
    let modes =
        vps["rules"].as_object().into_iter().flatten().map(|(rule, mode)| format!("{rule}={}", word(mode)));
    let limit = vps["bad_registrations_per_minute"]
        .as_u64()
        .map(|limit| format!("{limit} bad registrations a minute"));
    let excluded = Some(word(&vps["exclude_from_backup"])).filter(|when| when != "never");
    print_facts(&[
        ("name", word(&vps["name"])),
        ("id", word(&vps["id"])),
        ("state", format!("{} since {}", word(&vps["state"]), time(&vps["since"]))),
        ("problem", word(&vps["problem"]["detail"])),
        ("attention", word(&vps["exposure"]["detail"])),
        ("task", if vps["task"].is_null() { String::new() } else { short(&vps["task"]) }),
        ("host", word(&vps["host"]["name"])),
        ("partition", word(&vps["partition"])),
        ("engine", format!("{}, from {}", word(&vps["engine"]), word(&vps["template"]))),
        (
            "memory",
            format!("{}{}", bytes(&vps["memory_bytes"]), some(bytes(&load["memory_bytes"]), "in use")),
        ),
        ("storage", format!("pool {} ({}){used}", word(&storage["pool"]), word(&storage["kind"]))),
        ("network", if vps["network"].is_null() { "none".to_owned() } else { word(&vps["network"]) }),
        ("address", word(&vps["address"])),
        ("MAC", mac(vps)),
        ("grace period", format!("{} s", number(&vps["grace_seconds"]))),
        ("last stop", stop(&vps["last_stop"])),
        ("own rules", modes.chain(limit).collect::<Vec<_>>().join(", ")),
        ("replication", joined(&vps["replication_jobs"], "")),
        ("recovery point", recovery(&vps["recovery"])),
        ("last drill", if vps["drilled_at"].is_null() { String::new() } else { time(&vps["drilled_at"]) }),
        ("backup", joined(&vps["backup_jobs"], "")),
        ("left out of backups", excluded.unwrap_or_default()),
    ]);
    if !items(&load["processes"]).is_empty() {
        let stale =
            load["stale_since"].as_str().map(|_| format!("stale since {}:\n", time(&load["stale_since"])));
        println!("\n{}{}", stale.unwrap_or_default(), PROCESSES.lines(items(&load["processes"])).join("\n"));
    }
}

/// Waits until a server's host has followed the last order.
pub(super) fn settled(host: &Host, vps: &str) -> Result<Value, Failure> {
    let waiting = |vps: &Value| {
        let is_open =
            !matches!(text(&vps["state"]), "running" | "stopped" | "failed") || vps["settled"] == false;
        (is_open && vps["state"] != "unknown")
            .then(|| format!("{} is {}", word(&vps["name"]), word(&vps["state"])))
    };
    let vps = poll(host, &format!("{}?usage=false", path_of("vps", vps)), waiting)?;
    let name = word(&vps["name"]);
    match text(&vps["state"]) {
        "failed" => Err(anyhow::anyhow!("{name}: {}", word(&vps["problem"]["detail"])).into()),
        "unknown" => Err(anyhow::anyhow!(
            "host {} or its engine service does not answer; it follows this order for {name} when it is back",
            word(&vps["host"]["name"])
        )
        .into()),
        _ => Ok(vps),
    }
}

/// Waits for the server of a task that is done, and says where it is.
pub(super) fn announce(host: &Host, task: &Value) -> Result<(), Failure> {
    let vps = settled(host, text(&task["vps"]["id"]))?;
    println!("{}", whereabouts(&vps));
    if task["kind"] == "restore" && !vps["network"].is_null() {
        let jobs = json!([items(&vps["replication_jobs"]), items(&vps["backup_jobs"])].concat());
        match joined(&jobs, "") {
            none if none.is_empty() => {
                println!("no job copies it; it takes the place of its original in jobs once that is deleted")
            }
            jobs => println!("its jobs: {jobs}"),
        }
    }
    if !vps["exposure"].is_null() {
        println!("attention: {}", word(&vps["exposure"]["detail"]));
    }
    Ok(())
}

pub(super) fn whereabouts(vps: &Value) -> String {
    let does = if vps["state"] == "running" { "runs" } else { "is stopped" };
    let card = match word(&vps["address"]) {
        address if address.is_empty() => "without a network".to_owned(),
        address => format!("at {address}, MAC {}", mac(vps)),
    };
    format!("{} {does} on {} {card}", word(&vps["name"]), word(&vps["host"]["name"]))
}

/// Prints the servers; without any, what the cluster lacks to have one.
pub(super) fn list(servers: &[Value], lack: &Value, format: Format) {
    if servers.is_empty() && format == Format::Text && !lack.is_null() {
        return println!("no virtual servers, and this host is not ready for one: {}", super::missing(lack));
    }
    SERVERS.print(servers, format);
}
