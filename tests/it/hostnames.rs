//! Exempt hostnames: resolved by a real name server, and remembered when that is gone.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs"
)]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::{Scratch, may_make_namespaces, not_run, start_dnsmasq, wait_until};

/// A loopback address for the name server.
const SERVER: &str = "127.0.0.77";
const NAME: &str = "trunk.example.net";
/// The addresses of the hostname.
const ADDRESSES: [&str; 2] = ["198.51.100.77", "2001:db8::77"];

#[test]
fn an_exempt_hostname_keeps_its_addresses_without_a_name_server() {
    const TEST: &str = "hostnames::an_exempt_hostname_keeps_its_addresses_without_a_name_server";
    if !may_make_namespaces(TEST) {
        return;
    }
    if !["/usr/sbin/dnsmasq", "/usr/bin/dnsmasq"]
        .iter()
        .any(|path| Path::new(path).exists())
    {
        return not_run(TEST, "it needs dnsmasq: apt-get install dnsmasq-base");
    }
    let scratch = Scratch::new("names");
    fs::write(
        scratch.path().join("resolv.conf"),
        format!("nameserver {SERVER}\n"),
    )
    .unwrap();
    let arguments = [
        "--port=53".to_owned(),
        format!("--listen-address={SERVER}"),
        format!("--host-record={NAME},{}", ADDRESSES.join(",")),
    ];
    let server = start_dnsmasq(
        Command::new("dnsmasq"),
        scratch.path(),
        &arguments,
        "started",
    );
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| {
        text.replace(
            "[firewall]",
            &format!("[firewall]\nnever_block = [{NAME:?}]"),
        )
    });
    let serve = with_resolver(scratch.path(), &cluster.serve(0));
    cluster.restart_as(0, serve);
    wait_until("the host leads", || cluster.leader(0) == Some(0));
    for address in ADDRESSES {
        wait_until("the hostname is resolved", || {
            exemption_of(&cluster, address).contains(NAME)
        });
    }
    let blocked = cluster.palisade(0, &["block", ADDRESSES[0], "--for", "1h"]);
    assert!(blocked.status.success(), "{blocked:?}");
    let explanation = explain_json(&cluster, ADDRESSES[0]);
    let sentence = explanation["sentence"].as_str().unwrap();
    assert!(
        sentence.starts_with("198.51.100.77 is blocked until"),
        "{sentence}"
    );
    assert!(
        sentence.ends_with(&format!(
            "because it is an address of {NAME} (firewall.never_block)."
        )),
        "{sentence}"
    );
    assert_eq!(exemption_of(&cluster, "198.51.100.78"), "");

    // The name server stops, and the host restarts.
    drop(server);
    cluster.kill9(0);
    let serve = with_resolver(scratch.path(), &cluster.serve(0));
    cluster.restart_as(0, serve);
    wait_until("the host leads again", || cluster.leader(0) == Some(0));
    wait_until("the name server does not respond", || {
        cluster
            .log(0)
            .contains("cannot resolve a name in firewall.never_block")
    });
    for address in ADDRESSES {
        assert!(exemption_of(&cluster, address).contains(NAME), "{address}");
    }
}

/// The command in its own mount namespace, where the system resolver uses only this test's name
/// server.
pub(crate) fn with_resolver(folder: &Path, serve: &Command) -> Command {
    let mut command = Command::new("unshare");
    command.args([
        "--mount",
        "--",
        "sh",
        "-c",
        "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"",
    ]);
    command
        .arg(folder.join("resolv.conf"))
        .arg(serve.get_program())
        .args(serve.get_args())
        .stdin(Stdio::null());
    command
}

fn explain_json(cluster: &Cluster, address: &str) -> Value {
    let output = cluster.palisade(0, &["explain", address, "--format", "json"]);
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// Why the host never drops an address; empty if the address is not exempt.
fn exemption_of(cluster: &Cluster, address: &str) -> String {
    explain_json(cluster, address)["never_dropped_here"]["reason"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}
