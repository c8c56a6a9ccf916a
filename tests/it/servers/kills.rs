//! Hosts are killed in the middle of jobs, with their engine services. The simulator does that at
//! every moment; here the engines and stores are real.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;
use traffic::namespaces::Place::{self, Host1, Host2, Host3};

use super::Lab;
use super::lab::READY;
use crate::support::{thread_in, wait_until};

/// Each job, and the step before whose end a host is killed. `OTHER` is the host without `pbx1`.
const KILLS: [(&str, u64, Victim); 24] = [
    ("vps create new --host OWNER", 0, Victim::Owner),
    ("vps move pbx1 --to OTHER", 6, Victim::Owner),
    ("vps clone pbx1 new", 0, Victim::Owner),
    ("vps clone pbx1 new", 1, Victim::Owner),
    ("vps delete new", 0, Victim::Owner),
    ("vps delete new", 1, Victim::Owner),
    ("vps move pbx1 --to OTHER", 0, Victim::Other),
    ("vps move pbx1 --to OTHER", 1, Victim::Owner),
    ("vps move pbx1 --to OTHER", 2, Victim::Owner),
    ("vps move pbx1 --to OTHER", 2, Victim::Other),
    ("vps move pbx1 --to OTHER", 4, Victim::Other),
    ("vps move pbx1 --to OTHER", 7, Victim::Owner),
    ("vps move pbx1 --to OTHER", 8, Victim::Other),
    ("vps move pbx1 --to OTHER", 9, Victim::Other),
    ("vps move pbx1 --to OTHER", 10, Victim::Other),
    ("replication run to-OTHER", 0, Victim::Owner),
    ("replication run to-OTHER", 1, Victim::Owner),
    ("replication run to-OTHER", 1, Victim::Other),
    ("vps takeover pbx1 --to OTHER", 0, Victim::Other),
    ("vps takeover pbx1 --to OTHER", 1, Victim::Owner),
    ("vps takeover pbx1 --to OTHER", 2, Victim::Other),
    ("vps drill pbx1 --on OTHER", 0, Victim::Other),
    ("vps drill pbx1 --on OTHER", 1, Victim::Other),
    ("backup restore POINT --as new", 0, Victim::Other),
];

#[derive(Debug, Clone, Copy)]
enum Victim {
    Owner,
    Other,
}

#[test]
fn a_job_whose_host_is_killed_ends_done_or_undone() {
    let Some(mut lab) = Lab::start("killed_jobs") else { return };
    // `make kills` runs all.
    let rounds =
        std::env::var("PALISADE_KILL_ROUNDS").map_or(2, |rounds| KILLS.len().max(rounds.parse().unwrap()));
    lab.run("vps create pbx1 --grace 5");
    fs::write(lab.file("pbx1", "mark"), "kept").unwrap();
    for host in READY {
        lab.run(&format!("replication add to-{host} --to {host} --every 24h --vps pbx1 --no-measure"));
        lab.run(&format!("replication pause to-{host}"));
    }
    for (job, step, victim) in KILLS.into_iter().cycle().take(rounds) {
        let owner = READY.into_iter().find(|place| lab.vps("pbx1")["host"]["name"] == place.name()).unwrap();
        let other = if owner == Host1 { Host2 } else { Host1 };
        let line = prepare(&lab, job, owner, other);
        let known: Vec<Value> = lab.rows_at(Host3, "tasks").iter().map(|task| task["id"].clone()).collect();
        lab.run_at(Host3, &format!("{line} --no-wait"));
        let task =
            |lab: &Lab| lab.rows_at(Host3, "tasks").into_iter().find(|task| !known.contains(&task["id"]));
        let done = watch(&lab, known.clone(), step);
        let victim = if matches!(victim, Victim::Owner) { owner } else { other };
        lab.kill(victim);
        lab.revive(victim);
        wait_until("the job ends", || {
            // A server that switches leaves its owner first, so that host is looked at last.
            let running = [other, owner].map(|place| lab.containers(place));
            assert!(job.contains("new") || running != [1, 1], "pbx1 runs twice");
            task(&lab).is_some_and(|task| task["state"] != "running")
        });
        println!("{line}: {victim} killed after {done} steps: {}", task(&lab).unwrap()["state"]);
        check(&lab);
    }
}

fn servers(lab: &Lab) -> Vec<Value> {
    lab.rows_at(Host3, "vps list")
}

/// Makes what a job needs, and returns its command.
fn prepare(lab: &Lab, job: &str, owner: Place, other: Place) -> String {
    if servers(lab).iter().any(|vps| vps["name"] == "new") {
        lab.run("vps delete new");
    }
    if job.contains("delete") {
        lab.run(&format!("vps create new --host {owner}"));
    }
    let mut point = String::new();
    if ["takeover", "drill", "restore"].iter().any(|word| job.contains(word)) {
        lab.run(&format!("replication run to-{other}"));
        point = lab.rows("vps points pbx1")[0]["id"].as_str().unwrap().to_owned();
    }
    job.replace("OWNER", owner.name()).replace("OTHER", other.name()).replace("POINT", &point)
}

/// Waits until the new job has done so many steps, and returns how many it has. Steps take
/// milliseconds, so this asks the API without a command in between.
pub(super) fn watch(lab: &Lab, known: Vec<Value>, steps: u64) -> u64 {
    let api = lab.cluster.api(Host3);
    let watching = thread_in(&lab.cluster.network, Host3, move || {
        let mut done = None;
        wait_until("the job reaches its step", || {
            let tasks = api.call("GET", "/vps-tasks?per=5").map(|answer| answer.body).unwrap_or_default();
            let new =
                tasks["items"].as_array().into_iter().flatten().find(|task| !known.contains(&task["id"]));
            done = new
                .filter(|task| task["state"] != "running" || Some(steps) <= task["steps_done"].as_u64())
                .cloned();
            done.is_some()
        });
        done.unwrap()["steps_done"].as_u64().unwrap()
    });
    watching.join().unwrap()
}

/// Every server runs once, on its host, and the pools hold what the log names and nothing else.
fn check(lab: &Lab) {
    lab.settle();
    wait_until("all hosts answer", || lab.cluster.is_whole());
    wait_until("every server runs", || {
        servers(lab).iter().all(|vps| vps["state"] == "running" && vps["settled"] == true)
    });
    for place in READY {
        let is_here = |row: &&Value| row["host"]["name"] == place.name();
        let (servers, points) = (servers(lab), lab.rows_at(Host3, "vps points pbx1"));
        wait_until("each container runs on its host alone", || {
            lab.containers(place) == servers.iter().filter(is_here).count()
        });
        let named: BTreeSet<&str> =
            servers.iter().chain(&points).filter(is_here).map(|row| row["id"].as_str().unwrap()).collect();
        let held = lab.subvolumes(place);
        let has = |id: &&str| held.iter().any(|path| path.contains(*id));
        assert!(
            held.len() == named.len() && named.iter().all(has),
            "{place} holds {held:?}; the log names {named:?}"
        );
    }
    assert_eq!(fs::read_to_string(lab.file("pbx1", "mark")).unwrap(), "kept");
}
