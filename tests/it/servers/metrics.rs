//! What hosts measure of a real container and of themselves, and where its history stays.

use std::fs;
use std::process::Stdio;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3};

use super::Lab;
use crate::support::wait_until;

const TEST: &str = "a_history_fills_survives_a_restart_and_follows_its_server";
const MEASURED: [&str; 5] = [
    "cpu_percent",
    "memory_bytes",
    "disk_bytes",
    "received_bits_per_second",
    "sent_bits_per_second",
];

/// The server's history, requested from the host that never has the server; empty if it is unknown.
fn history(lab: &Lab) -> Vec<Value> {
    answer(lab, "/vps/pbx/history?step=minute")["items"]
        .as_array()
        .cloned()
        .unwrap_or_default()
}

fn history_file_count(lab: &Lab, place: DemoNamespace) -> usize {
    let files = fs::read_dir(lab.cluster.data(place).join("figures"))
        .into_iter()
        .flatten()
        .flatten();
    files.filter(|file| file.file_name() != "host").count()
}

fn answer(lab: &Lab, path: &str) -> Value {
    lab.cluster.get(Host3, path)
}

fn load(lab: &Lab) -> Value {
    answer(lab, "/hosts/host1/load")
}

#[test]
fn a_history_fills_survives_a_restart_and_follows_its_server() {
    let Some(mut lab) = Lab::start(TEST) else {
        return;
    };
    lab.without_default_copies(
        "The server must stay on its dead host, whose last figures the test reads.",
    );
    lab.run("server add pbx --template registrar --memory 64M --address 10.77.0.20");
    let is_full = |row: &Value| MEASURED.iter().all(|key| row[key].is_number());
    wait_until("all figures are measured", || {
        history(&lab).iter().any(is_full)
    });
    assert!(
        lab.rows_at(Host3, "server history pbx --step hour")
            .iter()
            .any(is_full)
    );
    assert!(lab.run("server history pbx").contains("bps"));
    let metrics = crate::metrics::scrape_and_check(&lab.cluster);
    for series in [
        r#"palisade_vps_memory_bytes{server="pbx","#,
        "\npalisade_host_memory_used_bytes ",
    ] {
        assert!(metrics.contains(series), "{series} is not in\n{metrics}");
    }
    a_busy_process_is_shown_with_its_server(&lab);
    let host_history = || {
        answer(&lab, "/hosts/host1/history")["items"]
            .as_array()
            .cloned()
            .unwrap_or_default()
    };
    wait_until("the host has a history", || {
        host_history()
            .iter()
            .any(|row| row["memory_bytes"].is_number() && row["disk_bytes"].is_number())
    });
    wait_until("the host tells its load", || {
        answer(&lab, "/host-usage")["items"][0]["cpu_percent"].is_number()
    });

    // A stopped server uses no more CPU time, so these can only be the old metrics.
    lab.run("server stop pbx");
    let cpu_history = |lab: &Lab| {
        let rows = history(lab)
            .into_iter()
            .filter(|row| row["cpu_percent"].is_number());
        Vec::from_iter(rows.map(|row| (row["at"].clone(), row["cpu_percent"].clone())))
    };
    let before = cpu_history(&lab);
    assert!(!before.is_empty());
    lab.kill(Host1);
    assert_eq!(lab.attempt(Host3, "server history pbx").0, 1);
    wait_until("the last load is shown as stale", || {
        load(&lab)["stale_since"].is_string()
    });
    let last = lab.rows_at(Host3, "host load host1").remove(0);
    assert!(last["processes"][0].is_object(), "{last}");
    lab.revive(Host1);
    wait_until("the history is back", || cpu_history(&lab) == before);

    lab.run("server move pbx --to host2");
    wait_until("the history has moved", || {
        [
            history_file_count(&lab, Host1),
            history_file_count(&lab, Host2),
        ] == [0, 1]
    });
    wait_until("the new host shows it", || cpu_history(&lab) == before);
    lab.run("server remove pbx --purge");
    wait_until("the history is removed", || {
        history_file_count(&lab, Host2) == 0
    });
}

fn a_busy_process_is_shown_with_its_server(lab: &Lab) {
    let mut spin = lab.command(Host1, "server exec pbx");
    let mut busy = spin
        .args(["--", "sh", "-c", "while :; do :; done"])
        .stdin(Stdio::null())
        .spawn()
        .unwrap();
    let mut host_load = Value::Null;
    wait_until("the process is among the busiest", || {
        host_load = load(lab);
        let is_ours =
            |process: &Value| process["server"]["name"] == "pbx" && process["name"] == "sh";
        host_load["processes"]
            .as_array()
            .is_some_and(|processes| processes.len() == 5 && processes.iter().any(is_ours))
    });
    assert!(
        host_load["cpu_percent"].as_f64() > Some(0.0) && host_load["processors"].as_u64() > Some(0),
        "{host_load}"
    );
    assert!(lab.run("host load host1").contains("load average"));
    busy.kill().unwrap();
    busy.wait().unwrap();
}
