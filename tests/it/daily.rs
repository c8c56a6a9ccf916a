//! The daily commands, as an administrator types them, and files as other machines save them.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and write files"
)]

use std::fs;
use std::process::Command;

use palisade::runtime::storage::data_dir::METRICS_TOKEN;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::{Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

/// The standard output of a command that succeeds.
fn run(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.palisade(0, arguments);
    assert!(
        output.status.success(),
        "{arguments:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn jsonl_output(cluster: &Cluster, arguments: &[&str]) -> Vec<Value> {
    let lines = run(cluster, &[arguments, &["--format", "jsonl"]].concat());
    lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n"))
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect()
}

#[test]
fn the_most_attacked_customer_of_a_day_is_found_from_the_shell() {
    let mut cluster = Cluster::seeded(450);
    cluster.restart(0);
    cluster.wait_until_all_active();
    let attacks = jsonl_output(&cluster, &["attacks"]);
    assert_eq!(attacks.len(), 450, "three pages");
    assert_eq!(
        jsonl_output(&cluster, &["attacks", "--limit", "201"]),
        attacks[..201]
    );

    let day = &attacks[100]["accepted_at"].as_str().unwrap()[..10];
    let victim = attacks[100]["victim"].as_str().unwrap();
    let of_day = || {
        attacks
            .iter()
            .filter(|attack| attack["accepted_at"].as_str().unwrap().starts_with(day))
    };
    let on_victim = of_day().filter(|attack| attack["victim"] == victim).count();
    run(
        &cluster,
        &[
            "settings",
            "endpoints",
            "set",
            victim,
            "Office",
            "--customer",
            "City Bank",
        ],
    );
    let top = run(&cluster, &["top", "--since", day, "--until", day]);
    let heading = format!(" from {day} 00:00:00 UTC to {day} 23:59:59 UTC\n");
    assert!(
        top.starts_with(&format!("{} attack", of_day().count())) && top.contains(&heading),
        "{top}"
    );
    assert!(
        top.contains(&format!("{on_victim:>7}  City Bank\n")),
        "{top}"
    );
    let found = jsonl_output(
        &cluster,
        &[
            "attacks",
            "customer:City Bank",
            "--since",
            day,
            "--until",
            day,
        ],
    );
    assert_eq!(found.len(), on_victim);
    assert!(
        jsonl_output(
            &cluster,
            &["attacks", "-customer:City Bank", &format!("to:{victim}")]
        )
        .is_empty()
    );
    let backwards = cluster.palisade(0, &["top", "--since", "1h", "--until", "2h"]);
    assert_eq!(backwards.status.code(), Some(2));
}

#[test]
fn the_history_of_an_address_has_times_that_other_commands_read() {
    let mut cluster = Cluster::start(1);
    run(
        &cluster,
        &["block", "198.51.100.7", "198.51.100.8", "--for", "2 hours"],
    );
    let history = run(&cluster, &["history", "198.51.100.7"]);
    assert!(
        history.contains("Now: 198.51.100.7 is") && !history.contains("198.51.100.8"),
        "{history}"
    );
    let blocked_at = &history.lines().nth(1).unwrap()[..23];
    assert_eq!(
        cluster
            .palisade(0, &["block", "198.51.100.9", "--for", "3"])
            .status
            .code(),
        Some(2)
    );

    run(
        &cluster,
        &["settings", "set", "bad_registrations_per_minute", "20"],
    );
    run(
        &cluster,
        &["settings", "set", "sip_ports", "5060,", "5070-5079"],
    );
    run(&cluster, &["settings", "set", "sweep", "observe"]);
    let shown = run(&cluster, &["settings", "show"]);
    for line in [
        "bad_registrations_per_minute: 20\n",
        "sip_ports: 5060, 5070-5079\n",
        "rule sweep: observe\n",
    ] {
        assert!(shown.contains(line), "{shown}");
    }
    assert_eq!(
        cluster
            .palisade(0, &["settings", "set", "block_threshold", "99"])
            .status
            .code(),
        Some(2)
    );
    wait_until("the status has the host's report", || {
        run(&cluster, &["status"]).starts_with("Nothing is dropped")
    });
    assert!(run(&cluster, &["status"]).contains("2 blocked"));

    // Commands that read files find them by the configuration.
    assert!(cluster.sigterm(0).success());
    assert!(
        run(
            &cluster,
            &["replay", "--until", blocked_at, "--view", "blocks"]
        )
        .contains("198.51.100.7")
    );
    assert!(run(&cluster, &["diff", "--from", "yesterday"]).contains("+ blocks"));
    assert!(run(&cluster, &["log", "verify"]).starts_with("sound"));
    assert!(run(&cluster, &["audit", "export"]).contains("198.51.100.8"));
}

#[test]
fn files_from_other_machines_do_not_keep_a_host_from_starting() {
    let mut cluster = Cluster::start(1);
    run(&cluster, &["deny", "203.0.113.7", "--note", "Zürich"]);
    let export = run(&cluster, &["audit", "export"]);
    let folder = Scratch::new("daily");
    let verify = |bytes: Vec<u8>| {
        fs::write(folder.path().join("export"), bytes).unwrap();
        Command::new(binary())
            .args(["audit", "verify"])
            .arg(folder.path().join("export"))
            .output()
            .unwrap()
    };
    assert!(verify(utf16(&export)).status.success());
    let ansi = verify(export.chars().map(|character| character as u8).collect());
    assert!(
        String::from_utf8(ansi.stderr)
            .unwrap()
            .contains("Windows-1252")
    );

    assert!(cluster.sigterm(0).success());
    let configuration = cluster.data(0).with_file_name("palisade.toml");
    fs::write(
        &configuration,
        utf16(&fs::read_to_string(&configuration).unwrap()),
    )
    .unwrap();
    fs::write(cluster.data(0).join(METRICS_TOKEN), b"\xff\x00").unwrap();
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert!(cluster.log(0).contains("metrics-token was damaged"));
    assert!(
        !cluster.log(0).contains("does not belong"),
        "{}",
        cluster.log(0)
    );
}

#[test]
fn strict_clients_accept_first_and_renewed_certificates() {
    let mut cluster = Cluster::make(1);
    let folder = cluster.data(0).parent().unwrap().to_owned();
    let openssl = |arguments: &str| {
        let mut command = Command::new("/usr/bin/openssl");
        command.current_dir(&folder).args(arguments.split(' '));
        command
    };
    let strictly = "verify -x509_strict -purpose sslserver -CAfile ca.pem host.pem";
    output_of(&mut openssl(strictly));
    let lasts = |days: u32| {
        openssl(&format!("x509 -in host.pem -checkend {}", days * 86_400))
            .output()
            .unwrap()
    };
    assert_eq!(
        [360, 367].map(|days| lasts(days).status.success()),
        [true, false]
    );
    cluster.restart(0);
    cluster.wait_for_own_key(0);
    output_of(&mut openssl(strictly));
}

#[test]
fn at_a_terminal_removing_a_host_needs_a_yes() {
    let cluster = Cluster::start(1);
    let configuration = cluster.data(0).with_file_name("palisade.toml");
    let command = format!(
        "{} host remove host1 --config {}",
        binary().display(),
        configuration.display()
    );
    let answer = |word: &str| {
        let shell_line = format!("echo {word} | script --quiet --command '{command}' /dev/null");
        String::from_utf8(
            Command::new("/bin/sh")
                .args(["-c", &shell_line])
                .output()
                .unwrap()
                .stdout,
        )
        .unwrap()
    };
    let declined = answer("n");
    assert!(
        declined.contains("cannot be undone") && declined.contains("host 1 is not removed"),
        "{declined}"
    );
    let accepted = answer("y");
    assert!(
        accepted.contains("refused"),
        "the cluster keeps its last host: {accepted}"
    );
}
