//! What needs an administrator's attention, with the command that shows more.

use std::time::Duration;

use log_format::time::Timestamp;
use projections::times::DAY;
use serde_json::Value;

use super::{Facts, is_heard};
use crate::cli::cluster::unknown_since;
use crate::cli::print::{counted, text, time};
use crate::cli::table::items;

/// Hosts test themselves once a day.
const TEST_IS_OLD_DAYS: u32 = 2;
/// Publishers build a new country database each month.
const COUNTRIES_ARE_OLD_DAYS: u32 = 60;

/// One sentence each; first what leaves something unprotected.
pub(super) fn needs(facts: &Facts) -> Vec<String> {
    let now = Timestamp::parse(text(&facts.cluster["now"])).unwrap_or_default();
    let mut needs = Vec::new();
    if facts.cluster["leader"].is_null() {
        needs
            .push("the cluster has no leader: nothing can be changed (`palisade cluster status`)".to_owned());
    }
    if facts.summary["mode"] == "watch" {
        needs.push("the cluster only watches (`palisade settings mode block` makes it drop)".to_owned());
    }
    needs.extend(of_hosts(facts, |host| protection(host, now)));
    needs.extend(of_hosts(facts, |host| countries(host, now).into_iter().collect()));
    if !facts.settings["geo"]["confirm_until"].is_null() {
        needs.push("a change of countries is on trial (`palisade settings confirm` keeps it)".to_owned());
    }
    needs.extend(items(&facts.servers).iter().filter_map(server));
    needs.extend(items(&facts.storage).iter().flat_map(full_pools));
    needs.extend(items(&facts.servers).iter().filter_map(filtered_packets));
    needs.extend(unfiltered_servers(items(&facts.servers)));
    needs.extend(items(&facts.schedules).iter().filter_map(schedule));
    needs.extend(items(&facts.feeds).iter().filter_map(feed));
    needs.extend(items(&facts.tasks).iter().filter_map(|each| task(each, facts.hosts().len())));
    let failed: u64 =
        ["mail", "webhook"].iter().filter_map(|queue| facts.outbox[queue]["failed"].as_u64()).sum();
    if 0 < failed {
        needs.push(format!(
            "{} could not be sent (`palisade mail queue`)",
            counted(failed, "message", "messages")
        ));
    }
    needs.extend(license(&facts.license["license"]));
    needs
}

/// The troubles of all hosts; hosts with the same one share a sentence.
fn of_hosts(facts: &Facts, troubles: impl Fn(&Value) -> Vec<String>) -> Vec<String> {
    let mut shared: Vec<(String, Vec<&str>)> = Vec::new();
    for host in facts.hosts() {
        for trouble in troubles(host) {
            match shared.iter_mut().find(|(known, _)| *known == trouble) {
                Some((_, names)) => names.push(text(&host["name"])),
                None => shared.push((trouble, vec![text(&host["name"])])),
            }
        }
    }
    shared.into_iter().map(|(trouble, names)| format!("{}: {trouble}", names.join(", "))).collect()
}

fn protection(host: &Value, now: Timestamp) -> Vec<String> {
    let mut troubles: Vec<String> =
        items(&host["alerts"]).iter().map(|alert| text(&alert["detail"]).to_owned()).collect();
    if !is_heard(host) {
        troubles.insert(0, unknown_since(host).unwrap_or_else(|| "has not reported yet".to_owned()));
        return troubles;
    }
    let (mode, reason) = (text(&host["firewall"]["mode"]), text(&host["firewall"]["reason"]));
    if mode != "enforcing" {
        let state = if mode == "failing" { "the firewall fails" } else { "nothing is dropped" };
        troubles.insert(0, if reason.is_empty() { state.to_owned() } else { format!("{state}: {reason}") });
    }
    if host["sensor"]["source"].as_str().is_none_or(|source| matches!(source, "" | "off")) {
        troubles.push("no sensor runs, so attacks are not seen (`palisade doctor`)".to_owned());
    }
    for test in items(&host["protection"]) {
        let (system, tested) = (text(&test["system"]), time(&test["tested_at"]));
        if test["outcome"] != "passed" {
            troubles.push(format!(
                "the test of {system} ended as {} (`palisade selftest`)",
                text(&test["outcome"])
            ));
        } else if TEST_IS_OLD_DAYS * DAY < age(&test["tested_at"], now) {
            troubles.push(format!("{system} was last tested {tested} (`palisade selftest`)"));
        }
    }
    troubles
}

fn countries(host: &Value, now: Timestamp) -> Option<String> {
    let geo = Some(&host["geo"]).filter(|geo| is_heard(host) && geo.is_object())?;
    let trouble = match text(&geo["problem"]) {
        _ if geo["digest"].is_null() => "no country database".to_owned(),
        "" if age(&geo["built_at"], now) <= COUNTRIES_ARE_OLD_DAYS * DAY => return None,
        "" => format!("the country database is of {}", time(&geo["built_at"])),
        problem => problem.to_owned(),
    };
    Some(format!("{trouble} (`palisade geo update`)"))
}

fn server(vps: &Value) -> Option<String> {
    let trouble = match text(&vps["state"]) {
        "failed" => text(&vps["problem"]["detail"]),
        "unknown" => "its host does not report on it",
        _ if !vps["exposure"].is_null() => text(&vps["exposure"]["detail"]),
        _ if vps["recovery"]["late"] == true => "its newest recovery point is too old",
        _ => return None,
    };
    Some(format!("{name}: {trouble} (`palisade vps show {name}`)", name = text(&vps["name"])))
}

fn full_pools(row: &Value) -> impl Iterator<Item = String> {
    items(&row["pools"]).iter().filter(|pool| pool["nearly_full"] == true).map(|pool| {
        let (host, pool) = (text(&row["host"]["name"]), text(&pool["name"]));
        format!("{host}: the pool {pool} is nearly full (`palisade storage list`)")
    })
}

fn filtered_packets(vps: &Value) -> Option<String> {
    let (first, more) = items(&vps["filtered"]).split_first()?;
    let (name, what) = (text(&vps["name"]), text(&first["what"]));
    let verb = if first["dropped"] == true { "drops" } else { "would drop" };
    let more = if more.is_empty() { "" } else { ", and others" };
    Some(format!("{name}: its filter {verb} {what}{more} (`palisade vps show {name}`)"))
}

fn unfiltered_servers(servers: &[Value]) -> Option<String> {
    let observed =
        servers.iter().filter(|vps| vps["address_filter"] == "observe" && !items(&vps["nics"]).is_empty());
    let names = Vec::from_iter(observed.map(|vps| text(&vps["name"])));
    (!names.is_empty()).then(|| {
        let names = names.join(", ");
        format!("{names}: forged addresses are only observed (`palisade vps set NAME --address-filter on`)")
    })
}

fn schedule(job: &Value) -> Option<String> {
    let trouble = match text(&job["last_run"]["state"]) {
        "failed" | "completed_with_errors" => "its last run has errors",
        _ if job["without_servers"] == true => "it has no server to copy",
        _ if job["cycle_too_short"] == true => "its cycle is shorter than a run",
        _ if job["slow_link"] == true => "its link is under 25 Mbps",
        _ => return None,
    };
    let command = if job["kind"] == "backup" { "backup job" } else { "replication" };
    Some(format!("job {name}: {trouble} (`palisade {command} show {name}`)", name = text(&job["name"])))
}

fn feed(feed: &Value) -> Option<String> {
    let trouble = match feed["failure"]["reason"].as_str() {
        _ if feed["mode"] == "off" => return None,
        Some(reason) => reason,
        None if feed["file"]["holds"] == false => "its last file has expired",
        None => return None,
    };
    Some(format!("feed {}: {trouble} (`palisade feeds list`)", text(&feed["name"])))
}

fn task(task: &Value, hosts: usize) -> Option<String> {
    let (name, problem) = (text(&task["name"]), task["problem"].as_str()?);
    // Feeds and countries have their own sentences, and a single host has none that could test it.
    let is_said = matches!(name, "geoip" | "feed_downloads") || (name == "selftest" && hosts == 1);
    (!is_said).then(|| format!("task {name}: {problem}"))
}

fn license(license: &Value) -> Option<String> {
    let verb = match license["state"].as_str()? {
        "valid" => return None,
        "expiring" => "expires",
        _ => "expired",
    };
    Some(format!("the licence {verb} {} (`palisade license show`)", time(&license["expires_at"])))
}

fn age(at: &Value, now: Timestamp) -> Duration {
    Timestamp::parse(text(at)).map_or(Duration::ZERO, |at| now.since(at))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::tests::facts;
    use super::*;

    #[test]
    fn each_trouble_has_one_sentence() {
        let mut facts = facts(4);
        let hosts = &mut facts.cluster["hosts"];
        for host in [0, 1] {
            hosts[host]["firewall"] = json!({ "mode": "watch-only", "reason": "no privilege" });
        }
        hosts[2]["unknown_since"] = json!("2026-02-28T10:31:04Z");
        hosts[3]["geo"]["built_at"] = json!("2025-01-01T00:00:00Z");
        hosts[3]["protection"] = json!([
            { "system": "A", "outcome": "unprotected" },
            { "system": "B", "outcome": "passed", "tested_at": "2026-02-28T00:00:00Z" },
        ]);
        let failure = json!({ "reason": "404" });
        facts.feeds =
            json!([{ "name": "a", "failure": failure }, { "name": "b", "mode": "off", "failure": failure }]);
        facts.tasks =
            json!([{ "name": "geoip", "problem": "said" }, { "name": "syslog", "problem": "refused" }]);
        facts.outbox = json!({ "mail": { "failed": 1 }, "webhook": { "failed": 1 } });
        facts.license = json!({ "license": { "state": "grace", "expires_at": "2026-02-20T00:00:00Z" } });
        let expected = [
            "host1, host2: nothing is dropped: no privilege",
            "host3: unknown since 2026-02-28 10:31:04 UTC, no contact since this host started",
            "host4: the test of A ended as unprotected (`palisade selftest`)",
            "host4: the country database is of 2025-01-01 00:00:00 UTC (`palisade geo update`)",
            "feed a: 404 (`palisade feeds list`)",
            "task syslog: refused",
            "2 messages could not be sent (`palisade mail queue`)",
            "the licence expired 2026-02-20 00:00:00 UTC (`palisade license show`)",
        ];
        assert_eq!(needs(&facts), expected);
    }
}
