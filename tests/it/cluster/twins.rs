//! Two machines with one identity: the copy is refused, both report that, and no write is lost.

use std::fs;
use std::process::Command;

use super::{Cluster, free_address};
use crate::support::{output_of, wait_until};

const COPY: usize = 3;
const TWO_MACHINES: &str = "two machines have this host's identity";

#[test]
fn a_copy_at_another_address_is_refused_even_if_it_starts_first() {
    let mut cluster = with_a_copy_of(2);
    assert_copy_refused(&mut cluster, "was copied or moved");
    block(&cluster, 0, 2);
    cluster.restart(2);
    assert_original_continues(&cluster, 2);
}

#[test]
fn a_copy_that_does_not_know_it_has_moved_is_refused_and_stays_out() {
    // The first host is dialled by the others, and the last one dials them.
    for original in [0, 2] {
        let mut cluster = with_a_copy_of(original);
        fs::remove_file(cluster.data(COPY).join("home")).unwrap();
        cluster.restart(original);
        wait_until("the original is connected", || {
            (0..3).all(|other| cluster.status_of(original, other)["status"] == "active")
        });
        block(&cluster, original, 2);
        assert_copy_refused(&mut cluster, "is connected already");
        assert_original_continues(&cluster, original);
        cluster.kill9(original);
        assert_copy_refused(&mut cluster, "data/twin");
    }
}

#[test]
fn a_host_moves_to_an_address_that_the_others_are_given() {
    let mut cluster = Cluster::start(3);
    let old = cluster.hosts[2].config.cluster.listen.to_string();
    let new = free_address().to_string();
    for host in 0..3 {
        cluster.kill9(host);
        cluster.configure(host, |text| text.replace(&old, &new));
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    block(&cluster, 2, 1);
}

/// Three hosts with one block. One is stopped, and its folder is copied and given other ports.
fn with_a_copy_of(original: usize) -> Cluster {
    let mut cluster = Cluster::start(3);
    block(&cluster, original, 1);
    assert!(cluster.sigterm(original).success());
    output_of(
        Command::new("cp")
            .arg("-a")
            .arg(cluster.folder(original))
            .arg(cluster._folder.path().join("copy")),
    );
    cluster.add_stopped_host("copy");
    let config = cluster.hosts[COPY].config.clone();
    for old in [config.cluster.listen, config.console.listen] {
        cluster.configure(COPY, |text| {
            text.replace(&old.to_string(), &free_address().to_string())
        });
    }
    cluster
}

fn block(cluster: &Cluster, host: usize, number: u8) {
    wait_until("a block is acknowledged", || {
        cluster.block(host, number) == 201
    });
}

fn assert_copy_refused(cluster: &mut Cluster, reason: &str) {
    let before = cluster.log(COPY).len();
    cluster.restart(COPY);
    wait_until("the copy exits", || {
        cluster
            .exit_status(COPY)
            .is_some_and(|status| !status.success())
    });
    let new_log = &cluster.log(COPY)[before..];
    assert!(
        new_log.contains(TWO_MACHINES) && new_log.contains(reason),
        "{new_log}"
    );
}

fn assert_original_continues(cluster: &Cluster, original: usize) {
    wait_until("the original names the copy", || {
        cluster.log(original).contains(TWO_MACHINES)
    });
    wait_until("other hosts show it", || {
        cluster
            .output_text(1, &["cluster", "status"])
            .contains(TWO_MACHINES)
    });
    block(cluster, original, 3);
    cluster.wait_for_one_state_of(&[0, 1, 2]);
    assert_eq!(
        cluster.api(original).call("GET", "/blocks").unwrap().body["total"],
        3
    );
}
