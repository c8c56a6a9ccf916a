//! Replication, takeover, failback, moves and backups.

use std::fs;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{Host1, Host2, Host3};

use super::Lab;
use super::life::guess_at;
use crate::support::{output_of, wait_for, wait_until};

const ADDRESS: &str = "10.77.0.20";

fn read_mark(lab: &Lab, name: &str) -> String {
    fs::read_to_string(lab.file(name, "mark")).unwrap()
}

fn set_mark(lab: &Lab, text: &str) {
    fs::write(lab.file("pbx1", "mark"), text).unwrap();
}

fn point_kinds(lab: &Lab) -> Vec<String> {
    let kind = |point: &Value| {
        format!(
            "{} {}",
            point["host"]["name"].as_str().unwrap(),
            point["kind"].as_str().unwrap()
        )
    };
    let mut kinds: Vec<String> = lab.rows("server points pbx1").iter().map(kind).collect();
    kinds.sort();
    kinds
}

#[test]
fn a_server_is_replicated_taken_over_and_brought_back() {
    let Some(lab) = Lab::start("a_server_is_replicated_taken_over_and_brought_back") else {
        return;
    };
    lab.without_default_copies("The test counts the recovery points of a job of its own.");
    lab.run("server add pbx1 --template registrar --address 10.77.0.19 --cpus 1.5");
    assert!(
        lab.run(&format!("server address set pbx1 10.77.0.19 {ADDRESS}"))
            .contains("no longer has 10.77.0.19")
    );
    lab.run("network add SIX fd78::/64");
    assert_eq!(
        lab.run("server address add pbx1 --network SIX"),
        "pbx1 has fd78::2 on eth1\n"
    );
    let reaches_second_nic = |place| {
        let mut ping = lab.cluster.network.command_in(place, "/usr/bin/env");
        ping.args(["busybox", "ping", "-c", "1", "-W", "1", "fd78::2"]);
        wait_until("the second card answers", || {
            ping.output().unwrap().status.success()
        });
    };
    reaches_second_nic(Host1);
    lab.assert_refused(
        "replication add offsite --to host2 --every 1h --at 23:15",
        2,
        "needs an interval of two hours or more",
    );
    lab.assert_refused(
        "server takeover pbx1 --to host2",
        3,
        "host host2 has no recovery point of pbx1",
    );
    // The job is paused, so that no scheduled run falls into the test.
    let added = lab.run("replication add offsite --to host2 --every 4h --at 23:15 --servers pbx1");
    assert!(
        added.contains("the link from host1 to host2 carries"),
        "{added}"
    );
    assert_eq!(
        lab.rows("replication pause offsite")[0]["job"]["enabled"],
        false
    );
    for (text, sync) in [("one", "FULL"), ("two", "INCR"), ("three", "INCR")] {
        set_mark(&lab, text);
        let run = lab.run("replication run offsite");
        assert!(run.contains(sync), "{run}");
    }
    let output = lab.run("replication show offsite");
    assert!(
        !output.contains("too little") && output.contains(&format!("{ADDRESS},fd78::2")),
        "{output}"
    );
    assert_eq!(
        point_kinds(&lab),
        ["host1 base", "host1 base", "host2 replica", "host2 replica"]
    );
    assert!(
        lab.run("server drill pbx1 --on host2")
            .contains("in isolation and answered SIP")
    );
    guess_at(&lab, "10.77.0.66", ADDRESS);

    set_mark(&lab, "not replicated");
    let mac = lab.server("pbx1")["mac"].clone();
    let newest = lab
        .rows("server points pbx1")
        .into_iter()
        .find(|point| point["kind"] == "replica")
        .unwrap();
    let takeover = format!(
        "server takeover pbx1 --to host2 --point {}",
        newest["id"].as_str().unwrap()
    );
    assert_eq!(
        lab.rows(&takeover)[0]["servers"][0]["host"]["name"],
        "host2"
    );
    lab.register_at(ADDRESS);
    assert_eq!(
        (read_mark(&lab, "pbx1"), &lab.server("pbx1")["running_mac"]),
        ("three".to_owned(), &mac)
    );
    assert_eq!(
        [Host1, Host2].map(|place| lab.container_count(place)),
        [0, 1]
    );
    reaches_second_nic(Host2);
    assert_eq!(lab.server("pbx1")["cpus"], 1.5);
    wait_until("the attacker stays out", || {
        lab.cluster.kernel_blocks(Host2, [10, 77, 0, 66].into())
    });
    lab.wait_until_tasks_end();
    assert!(point_kinds(&lab).contains(&"host1 diverged".to_owned()));

    set_mark(&lab, "written at host2");
    assert!(lab.run("server failback pbx1").contains("incremental"));
    lab.register_at(ADDRESS);
    assert_eq!(read_mark(&lab, "pbx1"), "written at host2");
    assert_eq!(
        [Host1, Host2].map(|place| lab.container_count(place)),
        [1, 0]
    );
    let run = lab.rows("replication run offsite").remove(0);
    assert!(
        run["ended_run"]["state"] == "completed" && run["tasks"][0]["sync"] == "incremental",
        "{run}"
    );

    only_the_data_left_behind_outlasts_the_deletion(&lab);
}

fn only_the_data_left_behind_outlasts_the_deletion(lab: &Lab) {
    lab.run("server remove pbx1 --purge");
    lab.wait_until_tasks_end();
    assert_eq!(
        [Host1, Host2].map(|place| lab.subvolumes(place).len()),
        [1, 0]
    );
    let alert = lab
        .rows("alerts")
        .into_iter()
        .find(|alert| alert["kind"] == "left-behind")
        .unwrap();
    let removal = alert["remedy"].as_str().unwrap().split('`').nth(3).unwrap();
    lab.run(removal.strip_prefix("palisade ").unwrap());
    wait_until("the data is removed", || lab.subvolumes(Host1).is_empty());
}

#[test]
fn a_host_that_is_cut_off_unplugs_its_server_before_another_takes_it_over() {
    let Some(lab) =
        Lab::start("a_host_that_is_cut_off_unplugs_its_server_before_another_takes_it_over")
    else {
        return;
    };
    lab.without_default_copies("The test runs a job of its own while the host is cut off.");
    // The server keeps its lease and waits for a user, since a failover finds no memory for it.
    let memory =
        || lab.cluster.wait_for_answer(Host1, "/capacity")["hosts"][1]["memory_bytes"].as_u64();
    wait_until("the second host has reported its memory", || {
        memory().is_some()
    });
    let mebibytes = (memory().unwrap() >> 20) / 4;
    lab.run(&format!(
        "server add pbx1 --host host1 --template registrar --grace 1 --memory {mebibytes}M --address {ADDRESS}"
    ));
    lab.run("capacity set --memory-percent 10");
    lab.run("replication add offsite --to host2 --every 24h --no-measure");
    lab.run("replication run offsite");
    let answers_its_host = || {
        let mut ping = lab.cluster.network.command_in(Host1, "/usr/bin/env");
        ping.args(["busybox", "ping", "-c", "1", "-W", "1", ADDRESS])
            .output()
            .unwrap()
            .status
            .success()
    };
    wait_until("the server answers", answers_its_host);
    lab.set_cable(Host1, "down");
    wait_until("the others notice", || {
        lab.cluster.items(Host3, "/vps")[0]["state"] == "unknown"
    });
    let (code, failed) = lab.attempt(Host3, "replication run offsite");
    assert!(
        code == 1 && failed.contains("pbx1: host host1 does not answer"),
        "{failed}"
    );
    lab.run_at(Host3, "server takeover pbx1 --to host2 --no-wait");
    wait_until("the second host runs it", || {
        lab.container_count(Host2) == 1
    });
    assert!(!answers_its_host(), "its lease has run out");
    assert_eq!(
        lab.container_count(Host1),
        1,
        "it runs on until its host learns of the takeover"
    );
    lab.register_at(ADDRESS);
    lab.set_cable(Host1, "up");
    lab.wait_until_tasks_end();
    assert_eq!(
        [Host1, Host2].map(|place| lab.container_count(place)),
        [0, 1]
    );
}

#[test]
fn in_a_cluster_of_two_the_loss_of_the_target_does_not_keep_the_source_from_running() {
    let Some(mut lab) = Lab::start("in_a_cluster_of_two_the_loss_of_the_target") else {
        return;
    };
    lab.run(&format!(
        "server add pbx1 --template registrar --address {ADDRESS}"
    ));
    lab.wait_until_it_can_fail_over("pbx1");
    lab.run("host remove host3");
    let dump = || output_of(&mut lab.command(Host1, "log dump"));
    let is_given_up =
        |line: &str| line.contains("HostSurveyed host=1 ") && line.contains("lease_seconds=0");
    wait_until("the first host gives up its leases", || {
        dump().lines().any(is_given_up)
    });
    let leased = lab
        .cluster
        .data(Host1)
        .with_file_name("data-engines/leased.json");
    wait_until("its engine service has none", || {
        fs::read_to_string(&leased).unwrap().trim() == "[]"
    });
    lab.kill(Host2);
    lab.kill(Host1);
    assert!(lab.shut_down(Host1));
    lab.revive(Host1);
    wait_for(2, "it starts its server without a majority", || {
        lab.container_count(Host1) == 1
    });
    lab.register_at(ADDRESS);
}

#[test]
fn a_backup_job_runs_on_its_schedule_and_its_restore_answers_a_phone() {
    let Some(lab) = Lab::start("a_backup_job_runs_on_its_schedule_and_its_restore_answers_a_phone")
    else {
        return;
    };
    lab.run(&format!(
        "server add pbx1 --template registrar --address {ADDRESS}"
    ));
    set_mark(&lab, "backed up");
    lab.run("backup dataset add vault --host host2 --keep-last 2 --check");
    a_backup_job_with_a_bad_value_is_refused_with_advice(&lab);
    lab.run("backup job add nightly --dataset vault --every 1m");
    lab.run("server clone pbx1 scratch --exclude-from-backup always");
    lab.run("backup dataset add empty");
    // The first scheduled run is up to a minute away.
    let last_run = || lab.rows("backup job list")[0]["last_run"].clone();
    let is_checked = || {
        lab.items("/vps-tasks")
            .iter()
            .any(|task| task["kind"] == "drill")
    };
    wait_for(
        3,
        "the job runs by itself, and its backup is checked",
        is_checked,
    );
    lab.run("backup job pause nightly");
    // A run is claimed some time before its first task starts, so the tasks alone do not show its
    // end.
    wait_until("the run has ended", || last_run()["state"] != "running");
    assert!(last_run()["scheduled_at"].is_string());
    lab.wait_until_tasks_end();
    let backups = lab.rows("backup list --dataset vault");
    assert!(
        !backups.is_empty() && backups.iter().all(|backup| backup["vps"]["name"] == "pbx1"),
        "{backups:?}"
    );
    assert!(lab.rows("backup list --dataset empty").is_empty());
    assert!(
        lab.rows("tasks")
            .iter()
            .any(|task| task["kind"] == "drill" && task["answers_sip"] == true)
    );

    let mac = lab.server("pbx1")["mac"].clone();
    lab.run("server remove pbx1");
    lab.run("backup restore pbx1");
    lab.register_at(ADDRESS);
    assert_eq!(
        (read_mark(&lab, "pbx1"), &lab.server("pbx1")["running_mac"]),
        ("backed up".to_owned(), &mac)
    );
    the_list_keeps_its_servers_during_a_move(&lab);
}

fn a_backup_job_with_a_bad_value_is_refused_with_advice(lab: &Lab) {
    for (options, message) in [
        ("--dataset valut", "dataset: 'valut' is no dataset"),
        (
            "--dataset vault --every 5h",
            "every: '5h' is not a valid interval",
        ),
        (
            "--dataset vault --at 25:00",
            "at: '25:00' is not a time of day such as 23:15",
        ),
        (
            "--dataset vault --servers pbx9",
            "vps: 'pbx9' is no virtual server",
        ),
    ] {
        lab.assert_refused(&format!("backup job add nightly {options}"), 2, message);
    }
}

fn the_list_keeps_its_servers_during_a_move(lab: &Lab) {
    let ids = |rows: &[Value]| rows.iter().map(|row| row["id"].clone()).collect::<Vec<_>>();
    let before = ids(&lab.rows("server list"));
    lab.run("server move pbx1 --to host1 --no-wait");
    wait_until("it runs on its new host", || {
        let rows = lab.items("/vps");
        assert_eq!(ids(&rows), before);
        rows[0]["host"]["name"] == "host1" && rows[0]["state"] == "running"
    });
    assert_eq!(read_mark(lab, "pbx1"), "backed up");
}
