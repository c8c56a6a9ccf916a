//! Hosts are killed in the middle of tasks and of routine copies, with their engine services. The
//! simulator does that at every moment; here the engines and stores are real.

use std::fs;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3};

use super::Lab;
use super::lab::ENGINE_HOSTS;
use crate::support::wait_until;

/// Each task, and the step before whose end a host is killed. `OTHER` is the host without `pbx1`.
const KILLS: [(&str, u64, Victim); 24] = [
    ("server add new --host OWNER", 0, Victim::Owner),
    ("server move pbx1 --to OTHER --now", 6, Victim::Owner),
    ("server clone pbx1 new", 0, Victim::Owner),
    ("server clone pbx1 new", 1, Victim::Owner),
    ("server remove new", 0, Victim::Owner),
    ("server remove new", 1, Victim::Owner),
    ("server move pbx1 --to OTHER --now", 0, Victim::Other),
    ("server move pbx1 --to OTHER --now", 1, Victim::Owner),
    ("server move pbx1 --to OTHER --now", 2, Victim::Owner),
    ("server move pbx1 --to OTHER --now", 2, Victim::Other),
    ("server move pbx1 --to OTHER --now", 4, Victim::Other),
    ("server move pbx1 --to OTHER --now", 7, Victim::Owner),
    ("server move pbx1 --to OTHER --now", 8, Victim::Other),
    ("server move pbx1 --to OTHER --now", 9, Victim::Other),
    ("server move pbx1 --to OTHER --now", 10, Victim::Other),
    ("server copy pbx1", 0, Victim::Owner),
    ("server copy pbx1", 1, Victim::Owner),
    ("server copy pbx1", 1, Victim::Other),
    ("server takeover pbx1 --to OTHER", 0, Victim::Other),
    ("server takeover pbx1 --to OTHER", 1, Victim::Owner),
    ("server takeover pbx1 --to OTHER", 4, Victim::Other),
    ("server drill pbx1 --on OTHER", 0, Victim::Other),
    ("server drill pbx1 --on OTHER", 1, Victim::Other),
    ("backup restore POINT --as new", 0, Victim::Other),
];

/// The new data of a routine copy: enough that the target keeps a spool.
const NOISE_MIB: u64 = 24;
/// At this rate the new data takes 20 s, and a kill comes after the first few MiB.
const SLOW_MBPS: u32 = 10;
const FAST_MBPS: u32 = 1_000;
const ARRIVED_BYTES: u64 = 2 << 20;

#[derive(Debug, Clone, Copy)]
enum Victim {
    Owner,
    Other,
}

#[test]
fn a_task_whose_host_is_killed_ends_done_or_undone() {
    let Some(mut lab) = Lab::start("killed_jobs") else {
        return;
    };
    // The suite `kills` runs all rounds.
    let rounds = std::env::var("PALISADE_KILL_ROUNDS")
        .map_or(2, |rounds| KILLS.len().max(rounds.parse().unwrap()));
    lab.run("server add pbx1 --grace 5");
    fs::write(lab.file("pbx1", "mark"), "kept").unwrap();
    lab.run("server copy pbx1");
    for (task_name, step, victim) in KILLS.into_iter().cycle().take(rounds) {
        let owner = ENGINE_HOSTS
            .into_iter()
            .find(|place| lab.server("pbx1")["host"]["name"] == place.name())
            .unwrap();
        let other = if owner == Host1 { Host2 } else { Host1 };
        let line = prepare_command(&lab, task_name, owner, other);
        lab.wait_until_tasks_end();
        let earlier_tasks = Vec::from_iter(tasks(&lab).iter().map(|task| task["id"].clone()));
        lab.run_at(Host3, &format!("{line} --no-wait"));
        // The defaults copy a server that is new or has moved, with a task of their own.
        let is_wanted = |task: &Value| {
            !earlier_tasks.contains(&task["id"])
                && (task["kind"] == "replicate") == task_name.starts_with("server copy")
        };
        let task = |lab: &Lab| tasks(lab).into_iter().find(is_wanted);
        let steps_done = wait_for_task_steps(&lab, is_wanted, step);
        let victim = if matches!(victim, Victim::Owner) {
            owner
        } else {
            other
        };
        lab.kill(victim);
        lab.revive(victim);
        wait_until("the job ends", || {
            // A server that switches leaves its owner first, so that host is checked last.
            let running = [other, owner].map(|place| lab.container_count(place));
            assert!(
                task_name.contains("new") || running != [1, 1],
                "pbx1 runs twice"
            );
            task(&lab).is_some_and(|task| task["state"] != "running")
        });
        println!(
            "{line}: {victim} killed after {steps_done} steps: {}",
            task(&lab).unwrap()["state"]
        );
        assert_consistent(&lab);
    }
}

#[test]
fn a_host_that_is_killed_inside_a_routine_copy_loses_nothing_and_leaves_nothing() {
    let Some(mut lab) = Lab::start("a_host_that_is_killed_inside_a_routine_copy") else {
        return;
    };
    lab.run("server add pbx1 --host host1 --grace 1");
    lab.shell_output("pbx1", "printf kept >/mark; echo first >/noise");
    lab.run("server copy pbx1");
    for victim in [Host2, Host1] {
        let (_, written) = inject_fault_in_routine_copy(&mut lab, |lab| lab.kill(victim));
        lab.revive(victim);
        wait_until("the run ends by itself", || !is_copying(&lab));
        assert_consistent(&lab);
        assert!(
            newest_copy_of_noise(&lab) == written,
            "the copy lacks data after {victim} was killed"
        );
        assert!(fs::read(lab.file("pbx1", "noise")).unwrap() == written);
    }

    // The source stays dead, so the server continues from the last complete copy.
    let (copied, written) = inject_fault_in_routine_copy(&mut lab, |lab| lab.cut_power(Host1));
    lab.wait_until_it_runs("pbx1", Host2);
    lab.set_cable(Host1, "up");
    lab.revive(Host1);
    lab.wait_until_it_can_fail_over("pbx1");
    assert_consistent(&lab);
    assert!(fs::read(lab.file("pbx1", "noise")).unwrap() == copied);
    assert!(
        noise_in(&lab, Host1, "diverged") == written,
        "the source has not kept what it could not send"
    );
}

/// Writes new data, and injects a fault once a routine copy has sent a part of it to the second
/// host. Returns the data of the last complete copy, and the new data.
fn inject_fault_in_routine_copy(
    lab: &mut Lab,
    inject_fault: impl FnOnce(&mut Lab),
) -> (Vec<u8>, Vec<u8>) {
    // A scheduled round would copy half of the data.
    lab.run("replication pause default_copies");
    wait_until("no copy is at work", || !is_copying(lab));
    lab.shell_output(
        "pbx1",
        &format!("head -c {NOISE_MIB}m /dev/urandom >/noise; sync -f /noise"),
    );
    let data = (
        newest_copy_of_noise(lab),
        fs::read(lab.file("pbx1", "noise")).unwrap(),
    );
    let task_count = tasks(lab).len();
    let points = point_ids(lab);
    lab.cluster
        .network
        .limit_bandwidth(Host2, SLOW_MBPS)
        .unwrap();
    lab.run("replication run default_copies --no-wait");
    lab.run("replication resume default_copies");
    wait_until("a part of the copy is at the target", || {
        spool_sizes(lab, Host2).any(|bytes| bytes > ARRIVED_BYTES)
    });
    assert_eq!(
        tasks(lab).len(),
        task_count,
        "only a routine copy has no task"
    );
    inject_fault(lab);
    assert_eq!(point_ids(lab), points, "the copy has ended before the kill");
    lab.cluster
        .network
        .limit_bandwidth(Host2, FAST_MBPS)
        .unwrap();
    data
}

fn is_copying(lab: &Lab) -> bool {
    lab.items("/schedules")[0]["last_run"]["state"] == "running"
}

fn point_ids(lab: &Lab) -> Vec<Value> {
    lab.cluster
        .items(Host3, "/vps/pbx1/points")
        .iter()
        .map(|point| point["id"].clone())
        .collect()
}

/// The id of the newest point of this kind.
fn newest_point(lab: &Lab, kind: &str) -> String {
    let point = lab
        .items("/vps/pbx1/points")
        .into_iter()
        .find(|point| point["kind"] == kind)
        .unwrap();
    point["id"].as_str().unwrap().to_owned()
}

fn newest_copy_of_noise(lab: &Lab) -> Vec<u8> {
    noise_in(lab, Host2, "replica")
}

/// The file `/noise` in the newest point of this kind, read from a host's pool.
fn noise_in(lab: &Lab, place: DemoNamespace, kind: &str) -> Vec<u8> {
    let id = newest_point(lab, kind);
    let path = lab
        .subvolumes(place)
        .into_iter()
        .find(|path| path.contains(&id))
        .unwrap();
    fs::read(lab.pool(place).join(path).join("rootfs/noise")).unwrap()
}

/// The sizes of the unfinished streams in a host's pool.
fn spool_sizes(lab: &Lab, place: DemoNamespace) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(lab.pool(place).join("palisade/spools"))
        .unwrap()
        .flatten();
    files.filter_map(|file| Some(file.metadata().ok()?.len()))
}

fn servers(lab: &Lab) -> Vec<Value> {
    lab.items("/vps")
}

/// The tasks according to the third host, which no test kills.
fn tasks(lab: &Lab) -> Vec<Value> {
    lab.cluster.items(Host3, "/vps-tasks")
}

/// Makes what a task needs, and returns its command.
fn prepare_command(lab: &Lab, task: &str, owner: DemoNamespace, other: DemoNamespace) -> String {
    if servers(lab).iter().any(|server| server["name"] == "new") {
        lab.run("server remove new --purge");
    }
    if task.starts_with("server remove") {
        lab.run(&format!("server add new --host {owner}"));
    }
    let mut point = String::new();
    if ["takeover", "drill", "restore"]
        .iter()
        .any(|word| task.contains(word))
    {
        lab.run("server copy pbx1");
        point = newest_point(lab, "replica");
    }
    task.replace("OWNER", owner.name())
        .replace("OTHER", other.name())
        .replace("POINT", &point)
}

/// Waits until a task has done this many steps, and returns how many it has.
pub(super) fn wait_for_task_steps(
    lab: &Lab,
    is_wanted: impl Fn(&Value) -> bool,
    steps: u64,
) -> u64 {
    let mut reached_task = None;
    wait_until("the job reaches its step", || {
        let tasks = lab.cluster.get(Host3, "/vps-tasks?per=5");
        let task = tasks["items"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|task| is_wanted(task));
        reached_task = task
            .filter(|task| task["state"] != "running" || Some(steps) <= task["steps_done"].as_u64())
            .cloned();
        reached_task.is_some()
    });
    reached_task.unwrap()["steps_done"].as_u64().unwrap()
}

/// Checks that every server runs once, on its host, and that the pools hold exactly what the log
/// names.
fn assert_consistent(lab: &Lab) {
    lab.wait_until_tasks_end();
    wait_until("all hosts answer", || lab.cluster.is_whole());
    wait_until("every server runs", || {
        servers(lab)
            .iter()
            .all(|server| server["state"] == "running" && server["settled"] == true)
    });
    for place in ENGINE_HOSTS {
        let is_here = |row: &&Value| row["host"]["name"] == place.name();
        let servers = servers(lab);
        wait_until("each container runs on its host alone", || {
            lab.container_count(place) == servers.iter().filter(is_here).count()
        });
        wait_until("no spool is left", || {
            spool_sizes(lab, place).next().is_none()
        });
    }
    for deleted in lab.items("/deleted-vps") {
        lab.run(&format!(
            "server remove {} --purge",
            deleted["id"].as_str().unwrap()
        ));
    }
    lab.wait_until_nothing_is_left_over();
    assert_eq!(
        fs::read_to_string(lab.file("pbx1", "mark")).unwrap(),
        "kept"
    );
}
