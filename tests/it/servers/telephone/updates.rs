//! Ten telephone systems with calls get a good update, and one that breaks Asterisk.

use std::net::{IpAddr, Ipv4Addr};
use std::thread;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Office};

use super::lost::ring_a_phone;
use super::{Call, Lab, Store, create, wait};
use crate::support::wait_for;

const SERVERS: u8 = 10;

fn name(number: u8) -> String {
    if number == 0 {
        "pbx".to_owned()
    } else {
        format!("pbx{number}")
    }
}

fn address(number: u8) -> IpAddr {
    Ipv4Addr::new(10, 77, 0, 20 + number).into()
}

fn call(number: u8) -> Call {
    let call = Call::to_the_echo_of(address(number), 100);
    call.wait_for_echo();
    call
}

/// Begins an update of all servers, and returns the path of its batch.
fn start_update(lab: &Lab, script: &str) -> String {
    let mut command = lab.command(Host1, "server update --all --at-once 3 --no-wait");
    crate::support::output_of(command.args(["--", "sh", "-c", script]));
    format!(
        "/vps-batches/{}",
        lab.items("/vps-batches")[0]["id"].as_str().unwrap()
    )
}

fn waits_for_its_call(lab: &Lab, number: u8) -> bool {
    lab.items("/vps-tasks")
        .iter()
        .any(|task| task["vps"]["name"] == name(number) && task["idle"]["calls"] == 1)
}

fn wait_for_batch(lab: &Lab, path: &str) -> Value {
    wait_for(10, "the batch ends", || {
        lab.cluster.wait_for_answer(Host1, path)["state"] != "running"
    });
    lab.cluster.wait_for_answer(Host1, path)
}

#[test]
#[ignore = "boots the reference guest ten times"]
fn a_good_update_cuts_no_call_and_a_bad_one_stops_after_the_first_server() {
    let test = "a_good_update_cuts_no_call_and_a_bad_one_stops_after_the_first_server";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    let store = Store {
        pool: "--loop 12G",
        ..Store::chosen()
    };
    store.add_pools(&mut lab, &DemoNamespace::HOSTS);
    create(&lab, &store);
    for number in 1..SERVERS {
        lab.run(&format!(
            "server clone pbx {} --address {}",
            name(number),
            address(number)
        ));
    }
    for number in 0..SERVERS {
        lab.run(&format!("server set {} --check sip", name(number)));
        wait("its PBX is listed", || {
            lab.rows("server list --pbx asterisk")
                .iter()
                .any(|row| row["name"] == name(number))
        });
    }
    let office = lab.cluster.network.handle(Office).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| {
            office.enter().unwrap();
            check_good_update(&lab);
            check_bad_update(&lab);
        });
    });
}

fn check_good_update(lab: &Lab) {
    let calls = Vec::from_iter((0..SERVERS).map(call));
    let path = start_update(lab, "systemctl restart asterisk && echo restarted");
    for (number, call) in (0..SERVERS).zip(calls) {
        wait_for(6, "the update waits for the call", || {
            waits_for_its_call(lab, number)
        });
        if [2, 5].contains(&number) {
            lab.run(&format!("cluster transfer --to host{}", 2 + number % 2));
        }
        // This takes longer than the gap between calls for which an update waits.
        for _ in 0..4 {
            call.wait_for_echo();
        }
        call.hang_up();
    }
    let batch = wait_for_batch(lab, &path);
    assert_eq!(
        (&batch["state"], &batch["done"]),
        (&"completed".into(), &SERVERS.into()),
        "{batch}"
    );
    assert_eq!(
        lab.run(&format!(
            "server updates {} --output pbx7",
            batch["id"].as_str().unwrap()
        )),
        "restarted\n"
    );
}

fn check_bad_update(lab: &Lab) {
    let calls = Vec::from_iter((1..SERVERS).map(call));
    let path = start_update(
        lab,
        "rm /usr/sbin/asterisk && systemctl stop asterisk && echo newer >/etc/newer",
    );
    let batch = wait_for_batch(lab, &path);
    assert_eq!(
        [&batch["failed"], &batch["cancelled"]],
        [1, SERVERS - 1],
        "{batch}"
    );
    lab.assert_refused(
        &format!("server updates {}", batch["id"].as_str().unwrap()),
        1,
        "it fails its check; pbx was rolled back",
    );
    assert_eq!(
        lab.run("server cp pbx:/etc/newer - --from before-rollback-1"),
        "newer\n"
    );
    wait("an alert tells of it", || {
        lab.items("/alerts")
            .iter()
            .any(|alert| alert["kind"] == "update-failed")
    });
    wait("the first server answers", || {
        lab.server("pbx")["service"]["state"] == "answering"
    });
    ring_a_phone(lab, Host1);
    for call in calls {
        call.wait_for_echo();
        call.hang_up();
    }
}
