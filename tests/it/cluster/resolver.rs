//! Names of outside servers are cached, with a real name server that changes and fails.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::Cluster;
use crate::hostnames::with_resolver;
use crate::support::{Scratch, may_make_namespaces, not_run, start_dnsmasq};

/// A loopback address for the name server.
const NAME_SERVER: &str = "127.0.0.78";

#[test]
fn a_server_is_found_without_the_name_server_and_a_reload_asks_again() {
    const TEST: &str =
        "cluster::resolver::a_server_is_found_without_the_name_server_and_a_reload_asks_again";
    if !may_make_namespaces(TEST) {
        return;
    }
    if !["/usr/sbin/dnsmasq", "/usr/bin/dnsmasq"]
        .iter()
        .any(|path| Path::new(path).exists())
    {
        return not_run(TEST, "it needs dnsmasq: apt-get install dnsmasq-base");
    }
    let scratch = Scratch::new("resolver");
    fs::write(
        scratch.path().join("resolv.conf"),
        format!("nameserver {NAME_SERVER}\n"),
    )
    .unwrap();
    let name_server = |address: &str| {
        let arguments = [
            format!("--listen-address={NAME_SERVER}"),
            format!("--host-record=files.example.net,{address}"),
        ];
        start_dnsmasq(
            Command::new("dnsmasq"),
            scratch.path(),
            &arguments,
            "started",
        )
    };
    let mut cluster = Cluster::make(1);
    // Nothing listens on this port, and the error names the address that was tried.
    let url = format!("http://files.example.net:{}/", super::free_address().port());
    cluster.configure(0, |text| {
        format!("{text}[geo]\nurl = '{url}'\n[outside]\nallow = ['127.0.0.0/24']\n")
    });
    let serve = with_resolver(scratch.path(), &cluster.serve(0));
    cluster.restart_as(0, serve);
    cluster.wait_until_all_active();
    let check = |expected: &str| {
        let printed = cluster.output_text(0, &["geo", "update"]);
        assert!(printed.contains(expected), "{expected}: {printed}");
        printed
    };
    check("the name does not resolve");
    let server = name_server("127.0.0.91");
    check("connect to 127.0.0.91:");
    drop(server);
    check("connect to 127.0.0.91:");
    cluster.reload(0, "reloaded");
    check("connect to 127.0.0.91:");
    let _server = name_server("127.0.0.92");
    // On a busy machine the first request may still use the old answer.
    crate::support::wait_until("the new address is used", || {
        check("connect to").contains("127.0.0.92:")
    });
}
