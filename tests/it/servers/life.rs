//! The life of a server on one host, and what protection knows of it.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool, Wordlist};
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3};
use traffic::stop::Stop;

use super::Lab;
use crate::support::{output_of, thread_in, wait_until};

/// Guesses passwords at a server from this address until the guesses get no answer.
pub(super) fn guess_at(lab: &Lab, source: &str, victim: &str) {
    let source = SocketAddr::new(source.parse().unwrap(), 0);
    let target = SocketAddr::new(victim.parse().unwrap(), 5060);
    let attack = AttackOptions {
        source,
        pace: Duration::from_millis(10),
        requests: 200,
        give_up_after: Duration::from_secs(1),
    };
    let wordlist = Wordlist::Numbers {
        first: 1_000,
        digits: 4,
    };
    let options = GuessOptions {
        attack,
        target,
        account: "101".to_owned(),
        wordlist,
        tool: Tool::Fpbx,
    };
    let guess = move || guess::run(&options, &Stop::new()).unwrap();
    let stats = thread_in(&lab.cluster.network, DemoNamespace::Attacker, guess)
        .join()
        .unwrap();
    assert!(
        stats.rejected >= 10,
        "the server has not answered enough guesses: {stats:?}"
    );
}

#[test]
fn a_server_lives_its_whole_life_on_btrfs_and_on_zfs() {
    let Some(mut lab) = Lab::bare("a_server_lives_its_whole_life_on_btrfs_and_on_zfs") else {
        return;
    };
    lab.assert_refused(
        "server add pbx1",
        3,
        "does not run; run `sudo palisade setup`",
    );
    lab.start_engine_service(Host1, false);
    lab.assert_refused(
        "server add pbx1",
        3,
        "it has no pool of btrfs; run `sudo palisade storage init --path FOLDER_ON_BTRFS`",
    );
    assert!(lab.rows("storage init --loop 1G")[0]["tasks"][0]["pool"].is_string());
    lab.start_engine_service(Host2, true);
    lab.run_at(Host2, "storage init --loop 1G --kind zfs");
    lab.run("network add LAN 10.77.0.0/24 --bridge br0");
    let pools = lab.run_at(Host3, "storage list");
    assert!(
        pools.contains("btrfs")
            && pools.contains("zfs")
            && pools.contains("host host3 is not ready"),
        "{pools}"
    );
    for (place, address) in [(Host1, "10.77.0.20"), (Host2, "10.77.0.30")] {
        let create =
            format!("server add pbx --template registrar --memory 64M --address {address}");
        a_result_has_the_task_and_the_server(&lab, &lab.rows_at(place, &create)[0], address);
        lab.register_at(address);
        a_server_shows_its_host_and_its_storage(&lab, place);
        a_rename_changes_only_the_name_in_the_list(&lab);
        clones_get_addresses_of_their_own(&lab, address);
        a_new_mac_address_applies_live_or_at_the_next_start(&lab, address);
        one_command_acts_on_several_servers(&lab, place);
        assert_eq!(lab.container_count(place), 2);
        for name in ["main", "copy"] {
            assert_eq!(
                lab.rows(&format!("server remove {name}"))[0]["state"],
                "completed"
            );
        }
        assert_eq!(
            (lab.rows("server list").len(), lab.container_count(place)),
            (0, 0)
        );
        a_deleted_server_comes_back_or_is_erased(&lab, address);
    }
    lab.wait_until_tasks_end();
    assert_eq!(lab.subvolumes(Host1).len(), 0);
    lab.run("network remove LAN");
}

fn a_deleted_server_comes_back_or_is_erased(lab: &Lab, address: &str) {
    assert_eq!(lab.rows("server list --deleted").len(), 2);
    lab.run("server undelete main --as back");
    lab.register_at(address);
    for name in ["back", "copy"] {
        lab.run(&format!("server remove {name} --purge"));
    }
    lab.assert_refused("server undelete copy", 3, "deleted server");
}

fn a_result_has_the_task_and_the_server(lab: &Lab, result: &Value, address: &str) {
    assert!(
        result["state"] == "completed" && result["servers"][0]["address"] == address,
        "{result}"
    );
    for verb in ["show", "wait"] {
        let task = lab
            .rows(&format!(
                "tasks {verb} {}",
                result["task"].as_str().unwrap()
            ))
            .remove(0);
        assert_eq!(task["id"], result["tasks"][0]["id"]);
    }
    assert!(
        lab.rows("server logs pbx")
            .iter()
            .all(|row| row["line"].is_string())
    );
}

fn a_server_shows_its_host_and_its_storage(lab: &Lab, place: DemoNamespace) {
    wait_until("the volume is counted", || {
        !lab.server("pbx")["storage"]["referenced_bytes"].is_null()
    });
    let server = lab.rows("server show pbx").remove(0);
    assert_eq!(
        (&server["state"], &server["host"]["name"]),
        (&"running".into(), &place.name().into())
    );
    let [used, provisioned] = ["referenced_bytes", "provisioned_bytes"]
        .map(|key| server["storage"][key].as_u64().unwrap());
    assert!(1 << 20 < used && used < provisioned, "{server}");
}

fn a_rename_changes_only_the_name_in_the_list(lab: &Lab) {
    let mut row = lab.rows("server list").remove(0);
    lab.run("server rename pbx main");
    row["name"] = "main".into();
    let rows = lab.rows("server list");
    // The field `service` is a measurement, which may have changed meanwhile.
    row["service"] = rows[0]["service"].clone();
    assert_eq!(rows, [row]);
}

fn clones_get_addresses_of_their_own(lab: &Lab, address: &str) {
    lab.assert_refused(
        &format!("server clone main copy --address {address}"),
        3,
        "in use by the virtual server main",
    );
    let free = lab.rows("network list")[0]["next_free_address"].clone();
    assert_eq!(
        lab.rows("server clone main copy --exclude-from-backup next")[0]["servers"][0]["name"],
        "copy"
    );
    let original = lab.server("main");
    let clone = lab.server("copy");
    assert!(
        clone["address"] == free && clone["running_mac"] != original["running_mac"],
        "{clone}"
    );
    lab.register_at(free.as_str().unwrap());
}

fn a_new_mac_address_applies_live_or_at_the_next_start(lab: &Lab, address: &str) {
    let taken = lab.server("copy")["mac"].as_str().unwrap().to_owned();
    lab.assert_refused(
        &format!("server mac main {taken}"),
        3,
        "in use by the virtual server copy",
    );
    lab.assert_refused(
        "server mac main 01:00:5e:00:00:01",
        2,
        "is a multicast address",
    );
    lab.run("server mac main 02-AA-00-00-00-01 --live");
    assert_eq!(lab.server("main")["running_mac"], "02:aa:00:00:00:01");
    wait_until("the office has heard of the new address", || {
        let mut neighbours = lab
            .cluster
            .network
            .command_in(DemoNamespace::Office, "/usr/sbin/ip");
        output_of(neighbours.args(["neighbour", "show", address])).contains("02:aa:00:00:00:01")
    });
    assert!(
        lab.run("server mac main 02:aa:00:00:00:02")
            .contains("from its next start; it runs with 02:aa:00:00:00:01")
    );
    assert!(
        lab.run("server stop main")
            .contains("has stopped gracefully")
    );
    assert_eq!(lab.server("main")["last_stop"]["grace_seconds"], 60);
    assert_eq!(
        lab.rows("server start main")[0]["servers"][0]["wanted"],
        "running"
    );
    assert_eq!(lab.server("main")["running_mac"], "02:aa:00:00:00:02");
}

fn one_command_acts_on_several_servers(lab: &Lab, place: DemoNamespace) {
    let names = |line: &str| Vec::from_iter(lab.rows(line).iter().map(|row| row["name"].clone()));
    lab.assert_refused("server stop main typo", 3, "typo");
    assert_eq!(lab.server("main")["wanted"], "running");
    assert_eq!(names("server stop main copy main"), ["main", "copy"]);
    assert_eq!(
        names(&format!(
            "server list --host {} --only stopped --reverse",
            place.name()
        )),
        ["main", "copy"]
    );
    assert_eq!(
        lab.run("server list --host host3"),
        "no virtual servers match\n"
    );
    lab.assert_refused("server copy main copy", 3, "failed for 2 of 2: main copy");
    lab.run("server start main copy");
}

#[test]
fn protection_knows_a_server_and_a_host_that_restarts_brings_it_back() {
    let Some(mut lab) =
        Lab::start("protection_knows_a_server_and_a_host_that_restarts_brings_it_back")
    else {
        return;
    };
    lab.without_default_copies(
        "The server must wait for its killed host, however long that takes to start.",
    );
    lab.run("server add pbx1 --template registrar --address 10.77.0.20");
    lab.register_at("10.77.0.20");
    guess_at(&lab, "10.77.0.66", "10.77.0.20");
    wait_until("the attack names the server", || {
        lab.run("attacks").contains("pbx1")
    });
    wait_until("its host drops the attacker", || {
        lab.cluster.kernel_blocks(Host1, [10, 77, 0, 66].into())
    });
    lab.run("server set pbx1 --rule sweep=observe --bad-registrations-per-minute 30");
    assert!(
        lab.run("server show pbx1")
            .contains("sweep=observe, 30 bad registrations a minute")
    );

    fs::write(lab.file("pbx1", "mark"), "kept").unwrap();
    lab.kill(Host1);
    assert!(lab.shut_down(Host1));
    assert_eq!(lab.container_count(Host1), 0);
    lab.revive(Host1);
    lab.register_at("10.77.0.20");
    assert_eq!(
        fs::read_to_string(lab.file("pbx1", "mark")).unwrap(),
        "kept"
    );
}
