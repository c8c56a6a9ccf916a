//! A new cluster whose operator sets nothing up for safety.

use std::fs;

use serde_json::{Value, json};
use traffic::namespaces::DemoNamespace::{Host1, Host2, Host3};

use super::Lab;
use super::lab::ENGINE_HOSTS;
use crate::support::wait_until;

#[test]
fn a_new_customer_is_copied_at_once_and_fails_over_as_readiness_says() {
    let test = "a_new_customer_is_copied_at_once_and_fails_over_as_readiness_says";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    lab.add_pools_at(&ENGINE_HOSTS, "--loop 1G", false);
    lab.run("server add own --host host2 --memory 64M --grace 1");
    assert!(
        lab.run("customer add acme --template registrar")
            .contains("covered by default_copies")
    );
    wait_until("both servers would fail over", || {
        let hosts = lab.cluster.get(Host3, "/readiness")["hosts"].take();
        [&hosts[0]["fail_over"], &hosts[1]["fail_over"]] == [&json!(["acme-pbx"]), &json!(["own"])]
    });
    let printed: Value =
        serde_json::from_str(&lab.attempt(Host3, "readiness --format json").1).unwrap();
    assert_eq!(printed["hosts"][1]["fail_over"], json!(["own"]));
    lab.assert_refused("readiness", 1, "acme-pbx, own: not backed up");

    let points = || {
        lab.rows("server points own")
            .into_iter()
            .filter(|point| point["kind"] == "replica")
            .count()
    };
    lab.run("server stop own");
    lab.run("replication run default_copies");
    let before = points();
    assert!(
        lab.run("replication run default_copies")
            .contains("completed, 0 B")
    );
    fs::write(lab.file("own", "mark"), "new").unwrap();
    assert!(
        !lab.run("replication run default_copies")
            .contains("completed, 0 B")
    );
    assert!((1..=2).contains(&before) && points() == 2);

    fs::write(lab.file("acme-pbx", "mark"), "copied").unwrap();
    lab.run("server copy acme-pbx");
    let address = lab.server("acme-pbx")["address"]
        .as_str()
        .unwrap()
        .to_owned();
    lab.cut_power(Host1);
    lab.wait_until_it_runs("acme-pbx", Host2);
    lab.register_at(&address);
    let mark = lab.engine_directory(Host2).with_extension("mark");
    lab.run_at(
        Host2,
        &format!("server cp acme-pbx:/mark {}", mark.display()),
    );
    assert_eq!(fs::read_to_string(mark).unwrap(), "copied");
}
