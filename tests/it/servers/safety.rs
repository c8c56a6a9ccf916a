//! Faults around a copy or a move cost no data and no service, and are reported.

mod neighbours;

use std::fs;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2};

use super::Lab;
use crate::support::{output_of, wait_until};

fn ip(lab: &Lab, place: DemoNamespace, line: &str) -> String {
    output_of(
        lab.cluster
            .network
            .command_in(place, "/usr/sbin/ip")
            .args(line.split(' ')),
    )
}

/// The items that `palisade status` lists as needing attention. Its exit code is about the cluster.
fn attention_items(lab: &Lab) -> String {
    lab.attempt(Host1, "status")
        .1
        .split("Needs attention")
        .nth(1)
        .unwrap_or_default()
        .to_owned()
}

#[test]
fn a_bridge_of_the_administrator_is_waited_for_and_never_made() {
    let Some(lab) = Lab::start("a_bridge_of_the_administrator_is_waited_for_and_never_made") else {
        return;
    };
    let add_bridge = |place| ip(&lab, place, "link add br1 up type bridge");
    add_bridge(Host1);
    let added = lab.run("network add VOICE 10.88.0.0/24 --bridge br1 --gateway 10.88.0.1");
    assert!(
        added.contains("host host2 has no bridge br1") && !added.contains("each host makes"),
        "{added}"
    );
    lab.run("server add pbx1 --network VOICE --grace 1");
    lab.assert_refused(
        "server move pbx1 --to host2",
        3,
        "host host2 has no bridge br1 for the network VOICE",
    );
    add_bridge(Host2);
    lab.run("server move pbx1 --to host2");

    ip(&lab, Host2, "link delete br1");
    wait_until("the server is reported", || {
        attention_items(&lab).contains("br1")
    });
    assert!(!ip(&lab, Host2, "-o link").contains("br1"));
    add_bridge(Host2);
    wait_until("it is plugged in again", || {
        lab.server("pbx1")["state"] == "running"
    });
    assert_eq!(
        ip(&lab, Host2, "-o link show master br1")
            .lines()
            .filter(|line| !line.contains(": probe"))
            .count(),
        1
    );
    assert!(
        lab.server("pbx1")["last_stop"].is_null(),
        "it ran all the time"
    );

    ip(&lab, Host1, "route add 10.89.0.0/16 dev br0");
    assert!(
        lab.run("network add TYPO 10.89.1.0/24 --bridge vmbr0")
            .contains("reaches 10.89.1.0/24 already")
    );
    lab.assert_refused(
        "server add pbx2 --network TYPO --host host2",
        3,
        "has no bridge vmbr0",
    );
    assert!(
        lab.run("network add OWN 10.90.0.0/24")
            .contains("each host makes the bridge pal-own")
    );
    lab.run("server add pbx2 --network OWN --grace 1");
    assert!(ip(&lab, Host1, "-o address show pal-own").contains("10.90.0.1/24"));
}

#[test]
fn a_server_stays_at_its_source_if_the_target_cannot_run_it() {
    let Some(lab) = Lab::start("a_server_stays_at_its_source_if_the_target_cannot_run_it") else {
        return;
    };
    lab.run("server add pbx1 --grace 1");
    fs::write(lab.file("pbx1", "mark"), "kept").unwrap();
    let since = lab.server("pbx1")["since"].clone();
    // All of the host's memory is within its capacity, but is never free.
    let memory = fs::read_to_string("/proc/meminfo").unwrap();
    let kib: u64 = memory.split_whitespace().nth(1).unwrap().parse().unwrap();
    lab.run(&format!("server set pbx1 --memory {}M", kib / 1024));
    let (code, output) = lab.attempt(Host1, "server move pbx1 --to host2");
    assert!(
        code != 0 && output.contains("host host2 cannot run pbx1, so nothing was stopped"),
        "{output}"
    );
    assert_eq!(lab.server("pbx1")["since"], since);
    lab.run("server set pbx1 --memory 64M");
    lab.wait_until_tasks_end();

    // No check sees that a file is in the way of the server's folder.
    let folder = lab
        .cluster
        .data(Host2)
        .with_file_name("data-engines/servers");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join(lab.server("pbx1")["id"].as_str().unwrap()), "").unwrap();
    lab.assert_refused(
        "server move pbx1 --to host2",
        1,
        "pbx1 does not start on host2, so it goes on at host1",
    );
    wait_until("it runs at its source", || {
        lab.server("pbx1")["state"] == "running"
    });
    assert_eq!(
        [Host1, Host2].map(|place| lab.container_count(place)),
        [1, 0]
    );
    assert_eq!(
        fs::read_to_string(lab.file("pbx1", "mark")).unwrap(),
        "kept"
    );
}

#[test]
fn a_move_turns_back_from_a_host_on_which_its_server_is_not_reached() {
    let Some(lab) = Lab::start("a_move_turns_back_from_a_host") else {
        return;
    };
    lab.without_default_copies(
        "On a busy machine, a full copy after the first move holds up the second.",
    );
    for place in [Host1, Host2] {
        ip(&lab, place, "link add br1 up type bridge");
        ip(&lab, place, "address add 10.88.0.1/24 dev br1");
    }
    lab.run("network add VOICE 10.88.0.0/24 --bridge br1 --gateway 10.88.0.1");
    lab.run(
        "server add pbx1 --template registrar --network VOICE --host host1 --grace 1 --check sip",
    );
    wait_until("it answers", || {
        lab.server("pbx1")["service"]["state"] == "answering"
    });
    let runs_on = |host: &str| {
        let server = lab.server("pbx1");
        server["state"] == "running" && server["host"]["name"] == host
    };

    // From its next start on, the server's answers to unknown sources get lost.
    let script =
        "#!/bin/sh\nip route add 192.0.0.0/24 via 10.88.0.99\nexec /usr/bin/palisade registrar\n";
    fs::write(lab.file("pbx1", "etc/services.d/registrar"), script).unwrap();
    let (code, output) = lab.attempt(Host1, "server move pbx1 --to host2 --now");
    assert!(
        code == 1 && output.contains("pbx1 is not reached on host2, so it goes on at host1"),
        "{output}"
    );
    assert!(
        output.contains("it answers no SIP from outside its subnet"),
        "{output}"
    );
    wait_until("it runs at its source", || runs_on("host1"));

    // This time the server has dropped unknown sources before the move, too.
    lab.wait_until_tasks_end();
    lab.run("server move pbx1 --to host2 --now");
    wait_until("it runs at its target", || runs_on("host2"));
}

#[test]
fn a_point_that_was_deleted_by_hand_is_struck_before_it_is_needed() {
    let Some(lab) = Lab::start("a_point_that_was_deleted_by_hand_is_struck_before_it_is_needed")
    else {
        return;
    };
    lab.without_default_copies(
        "The test deletes recovery points, and no round may make new ones meanwhile.",
    );
    lab.run("server add pbx1 --grace 1");
    lab.run("replication add offsite --to host2 --every 24h --no-measure");
    let replicas = || {
        let points = lab
            .rows("server points pbx1")
            .into_iter()
            .filter(|point| point["kind"] == "replica");
        points
            .map(|point| point["id"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    let delete_newest = || {
        let newest = replicas().remove(0);
        lab.delete_subvolume(Host2, &newest);
        newest
    };
    for _ in 0..2 {
        drop(lab.run("replication run offsite"));
    }
    let oldest = replicas().remove(1);
    delete_newest();
    lab.run("replication run offsite");
    assert_eq!(
        replicas()[1..],
        *std::slice::from_ref(&oldest),
        "the whole point stays"
    );

    let since = lab.server("pbx1")["since"].clone();
    let lost = delete_newest();
    // The host may also find the loss by itself before the command does.
    let (code, output) = lab.attempt(
        Host1,
        &format!("server takeover pbx1 --to host2 --point {lost}"),
    );
    assert!(
        code != 0 && lab.server("pbx1")["since"] == since,
        "{output}"
    );
    assert_eq!(replicas(), *std::slice::from_ref(&oldest));
    lab.run("replication pause offsite");
    let output = lab.run(&format!("server takeover pbx1 --to host2 --point {oldest}"));
    assert!(
        output.contains("it has no recovery point until the job offsite runs"),
        "{output}"
    );
    let needs = attention_items(&lab);
    assert!(needs.contains("pbx1: it has no recovery point"), "{needs}");
    lab.run("replication run offsite");
    wait_until("it is protected again", || {
        !attention_items(&lab).contains("recovery point")
    });
}

#[test]
fn a_backup_without_its_telephone_system_fails_its_check_and_the_good_one_stays() {
    let Some(lab) = Lab::start("a_backup_without_its_telephone_system_fails_its_check") else {
        return;
    };
    lab.run("server add pbx1 --template registrar --grace 1 --address 10.77.0.20");
    lab.register_at("10.77.0.20");
    lab.run("backup dataset add vault --keep-last 1 --check");
    lab.run("backup job add nightly --dataset vault --servers pbx1");
    assert!(
        lab.run("backup job run nightly")
            .contains("pbx1: its restore test passed")
    );
    fs::remove_file(lab.file("pbx1", "usr/bin/palisade")).unwrap();
    lab.assert_refused(
        "backup job run nightly",
        1,
        "answered no SIP on port 5060, which pbx1 did when it was copied",
    );
    let backups = || lab.rows("backup list --servers pbx1");
    let marks: Vec<Value> = backups()
        .iter()
        .map(|backup| backup["check"]["state"].clone())
        .collect();
    assert_eq!(marks, ["failed", "passed"]);
    wait_until("the list has sizes", || {
        backups()
            .iter()
            .all(|backup| Some(1 << 20) < backup["size_bytes"].as_u64())
    });
    assert!(attention_items(&lab).contains("failed its restore test"));

    lab.run("server remove pbx1");
    let restored = lab.run(&format!(
        "backup restore {}",
        backups()[1]["id"].as_str().unwrap()
    ));
    assert!(
        restored.contains("its jobs: default_copies,nightly"),
        "{restored}"
    );
    lab.register_at("10.77.0.20");
}
