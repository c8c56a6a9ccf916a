//! Hosts that die, and hosts that do not protect.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};

use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3, Office};

use super::{ALLOW_OPERATOR, AlertFixture};
use crate::clocks::FAKETIME;
use crate::support::{KilledOnDrop, output_of, wait_until};
use crate::wire_cluster::binary;

#[test]
fn a_dead_host_is_told_of_with_its_servers_and_customers() {
    let Some(mut site) = AlertFixture::with_pools("a_dead_host_is_told_of", "1G") else {
        return;
    };
    site.lab
        .without_default_copies("The server must stay on its dead host.");
    site.run("customer add acme");
    site.run(
        "server add pbx1 --host host2 --customer acme --template registrar --check sip --grace 1",
    );
    let engines = [("engines-down", "host2")];
    site.lab.kill_engine_service(Host2);
    site.wait_for_alerts(&engines);
    site.lab.start_engine_service(Host2, false);
    site.wait_for_alerts_to_end(&engines);

    let dead = [("host-inactive", "host2")];
    site.lab.kill(Host2);
    let alert = site.wait_for_alerts(&dead);
    let text = alert["text"].as_str().unwrap();
    assert!(text.contains("pbx1") && text.contains("acme"), "{text}");
    assert_eq!(site.lab.server("pbx1")["service"]["state"], "unknown");
    site.lab.revive(Host2);
    site.wait_for_alerts_to_end(&dead);
    site.wait_for_state("pbx1", "running");
    assert!(
        site.kinds_about("pbx1").is_empty(),
        "one cause gives one alert"
    );
}

impl AlertFixture {
    /// Restarts a host with one text of its configuration replaced.
    pub(super) fn reconfigure(&mut self, place: DemoNamespace, old: &str, new: &str) {
        self.lab.cluster.reboot(place, |text| {
            assert!(text.contains(old), "{text}");
            text.replacen(old, new, 1)
        });
    }
}

#[test]
fn a_host_that_does_not_protect_is_told_of() {
    let Some(mut site) = AlertFixture::bare("a_host_that_does_not_protect_is_told_of") else {
        return;
    };
    let sensor = "[sensor]\ndevices = [\"eth0\"]";
    let changes = [
        ("no-sensor", sensor, "[sensor]\ndevices = []"),
        (
            "not-dropping",
            "[firewall]\n",
            "[firewall]\nenabled = false\n",
        ),
        (
            "reports",
            "[sensor]\n",
            "[sensor]\nhep = \"10.77.0.99:9060\"\nhep_key = \"kV3-tq9x-Lw7p\"\n",
        ),
        ("countries", "countries.mmdb", "missing.mmdb"),
        ("webhook", ALLOW_OPERATOR, "allow = []\n"),
        (
            "task-failing",
            "[alerts]",
            "[syslog]\nserver = \"10.77.0.66\"\nca = \"ca.pem\"\n[alerts]",
        ),
    ];
    for (kind, original, broken) in changes {
        site.reconfigure(Host3, original, broken);
        site.wait_for_alerts(&[(kind, "host3")]);
        site.reconfigure(Host3, broken, original);
        site.wait_for_alerts_to_end(&[(kind, "host3")]);
    }

    // Another program owns the table.
    let mut nft = site.lab.cluster.network.command_in(Host3, "/usr/sbin/nft");
    let mut owner = KilledOnDrop(
        nft.arg("-i")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .unwrap(),
    );
    let take = "delete table netdev palisade; add table netdev palisade { flags owner; }";
    writeln!(owner.0.stdin.as_mut().unwrap(), "{take}").unwrap();
    site.wait_for_alerts(&[("firewall-failing", "host3")]);
    drop(owner);
    site.wait_for_alerts_to_end(&[("firewall-failing", "host3")]);

    let slow_clock = [
        ("LD_PRELOAD", FAKETIME),
        ("FAKETIME", "-10m"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    site.lab.cluster.restart_with(Host3, &slow_clock);
    site.wait_for_alerts(&[("clock", "host3")]);
    site.lab.cluster.restart_with(Host3, &[]);
    site.wait_for_alerts_to_end(&[("clock", "host3")]);
}

#[test]
fn a_copied_host_is_told_of() {
    let Some(mut site) = AlertFixture::bare("a_copied_host_is_told_of") else {
        return;
    };
    let original = site.lab.cluster.data(Host3).parent().unwrap().to_owned();
    let copy = original.with_file_name("copy");
    site.lab.cluster.kill(Host3);
    output_of(Command::new("cp").arg("-a").arg(&original).arg(&copy));
    let connection_count = |site: &AlertFixture, place| {
        site.lab
            .cluster
            .log(place)
            .matches("peer connected from=3 ")
            .count()
    };
    let before = [Host1, Host2].map(|place| (place, connection_count(&site, place)));
    site.lab.cluster.restart(Host3);
    // The status still says "active" from before, and the first to connect counts as the original.
    wait_until("the original is back", || {
        before
            .iter()
            .all(|(place, count)| *count < connection_count(&site, *place))
    });
    fs::remove_file(copy.join("data/home")).unwrap();
    let file = copy.join("palisade.toml");
    let office = format!("{}:7100", Office.ipv4().unwrap());
    fs::write(
        &file,
        fs::read_to_string(&file)
            .unwrap()
            .replace("10.77.0.13:7100", &office),
    )
    .unwrap();
    let mut serve = site.lab.cluster.network.command_in(Office, binary());
    let twin = KilledOnDrop(
        serve
            .args(["serve", "--config"])
            .arg(file)
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    site.wait_for_alerts(&[("twin", "host3")]);
    drop(twin);
    // Otherwise the hosts would show the alert for an hour.
    for place in [Host3, Host2, Host1] {
        site.lab.cluster.restart_with(place, &[]);
        wait_until("the host is back", || site.lab.cluster.is_whole());
    }
    site.wait_for_alerts_to_end(&[("twin", "host3")]);
}
