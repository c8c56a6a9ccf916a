//! Alerts about the set-up: settings, databases, feeds, keys, the licence, and what sensors cannot
//! see.

use std::fs;
use std::io::Write;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::SystemTime;

use ipnet::IpNet;
use log_format::time::Timestamp;
use traffic::namespaces::DemoNamespace::{Host1, Host2, Host3, Office};

use super::{AlertFixture, RECIPIENT};
use crate::support::{KilledOnDrop, Scratch, output_of, thread_in, wait_for, wait_until};
use crate::wire_cluster::binary;

const DAY: u64 = 86_400;

fn in_days(days: u64) -> Timestamp {
    Timestamp::from_seconds(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + days * DAY)
}

/// Issues a licence, and applies it.
fn apply_license(site: &AlertFixture, days: u64) {
    let folder = &site.folder;
    let line = format!(
        "license issue --customer Acme --key D14D7D0E --hosts 3 --expires {:.10}",
        in_days(days).to_string()
    );
    output_of(
        Command::new(binary())
            .args(line.split(' '))
            .current_dir(folder.path()),
    );
    site.run(&format!(
        "update-license --file {}/licenses/D14D7D0E.license",
        folder.path().display()
    ));
}

/// Writes a country database of today, in which this machine is in DE.
pub(in crate::servers) fn write_countries(folder: &Scratch) -> PathBuf {
    let codes = Vec::from_iter((0..26).map(|letter| format!("A{}", char::from(b'A' + letter))));
    let country = |first: usize| {
        if first == 127 {
            "DE"
        } else {
            &codes[first % codes.len()]
        }
    };
    let networks: Vec<(IpNet, &str)> = (1..224)
        .map(|first| (format!("{first}.0.0.0/8").parse().unwrap(), country(first)))
        .collect();
    let file = folder.path().join("countries.mmdb");
    fs::write(
        &file,
        sensors::fuzzing::sample_countries(&networks, in_days(0)),
    )
    .unwrap();
    file
}

#[test]
fn matters_of_set_up_are_told_of() {
    let Some(site) = AlertFixture::bare("matters_of_set_up_are_told_of") else {
        return;
    };
    site.run(&format!(
        "notifications set --recipients {RECIPIENT},gone@example.net"
    ));
    site.run("settings mode watch");
    site.run("feeds add lost http://10.77.0.66:1/list.txt");
    apply_license(&site, 3);
    // The first renewal writes a new key, with the right mode.
    wait_until("the host has its own key", || {
        site.lab.cluster.log(Host2).contains("certificate renewed")
    });
    let key = site.lab.cluster.data(Host2).with_file_name("host.key");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
    let expected = [
        ("watch-only", ""),
        ("feed-failing", "lost"),
        ("license", ""),
        ("secrets", "host2"),
        ("messages-failed", ""),
    ];
    site.wait_for_alerts(&expected);

    fs::write(site.mail.file("back"), "").unwrap();
    site.run("mail retry");
    site.run("settings mode block");
    site.run("feeds remove lost");
    apply_license(&site, 400);
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    site.wait_for_alerts_to_end(&expected);
    assert!(
        site.kinds_about("host1").is_empty(),
        "the setting explains that no host drops"
    );

    site.run("settings geo deny DE --confirm");
    site.wait_for_alerts(&[("countries-on-trial", "")]);
    site.run("settings confirm");
    site.wait_for_alerts_to_end(&[("countries-on-trial", "")]);
}

/// Starts a telephone system on the machine of the first host.
pub(super) fn start_registrar(site: &AlertFixture) -> KilledOnDrop {
    let mut command = site.lab.cluster.network.command_in(Host1, binary());
    let process = KilledOnDrop(
        command
            .arg("registrar")
            .stdout(std::process::Stdio::null())
            .spawn()
            .unwrap(),
    );
    site.lab.register_at("10.77.0.11");
    process
}

#[test]
fn traffic_that_is_not_protected_is_told_of() {
    let Some(mut site) = AlertFixture::bare("traffic_that_is_not_protected_is_told_of") else {
        return;
    };
    let reports = "[sensor]\nhep = \"127.0.0.1:9060\"\n";
    site.reconfigure(Host3, "[sensor]\n", reports);
    wait_until("the host is back", || site.lab.cluster.is_whole());

    site.reconfigure(
        Host1,
        "[sensor]\n",
        "[sensor]\nprotects = [\"10.77.0.11\"]\n",
    );
    wait_until("the host is back", || site.lab.cluster.is_whole());
    site.lab.attempt(Host1, "selftest");
    site.wait_for_alerts(&[("untested", "host1")]);
    let _system = start_registrar(&site);
    site.run("selftest");
    site.wait_for_alerts_to_end(&[("untested", "host1")]);
    site.run("settings mode watch");
    site.wait_for_alerts(&[("watch-only", "")]);
    site.lab.attempt(Host1, "selftest");
    wait_until("the failed test is posted", || {
        site.webhook
            .bodies()
            .iter()
            .any(|body| body["type"] == "unprotected")
    });
    let listed = || {
        site.lab
            .items("/alerts")
            .into_iter()
            .find(|alert| alert["kind"] == "unprotected")
    };
    wait_until("it is mailed and shown", || {
        listed().is_some_and(|alert| {
            site.mails_about(&alert, false) == 1 && site.all_channels_agree(&alert, true)
        })
    });
    site.run("settings mode block");
    wait_until("the test passes", || {
        site.lab.attempt(Host1, "selftest").0 == 0
    });
    site.wait_for_alerts_to_end(&[("unprotected", "host1")]);

    use_other_ports(&site);
    let unseen = [("tls", "host1"), ("ports", "host1")];
    site.wait_for_alerts(&unseen);
    site.run("settings set sip_ports 5060,5160");
    site.wait_for_alerts_to_end(&unseen[1..]);
    // Otherwise the host remembers the connection for an hour.
    site.lab.cluster.restart_with(Host1, &[]);
    wait_until("the host is back", || site.lab.cluster.is_whole());
    site.wait_for_alerts_to_end(&unseen[..1]);

    wait_for(7, "no report has come", || {
        site.posted_alert(("no-reports", "host3"), false).is_some()
    });
    site.wait_for_alerts(&[("no-reports", "host3")]);
    site.reconfigure(Host3, reports, "[sensor]\n");
    site.wait_for_alerts_to_end(&[("no-reports", "host3")]);
}

/// The system on the first host answers on another port, and has a phone that uses TLS.
fn use_other_ports(site: &AlertFixture) {
    let network = &site.lab.cluster.network;
    let serve = || {
        let socket = UdpSocket::bind("10.77.0.11:5160").unwrap();
        socket
            .send_to(b"SIP/2.0 200 OK\r\n\r\n", (Office.ipv4().unwrap(), 40_000))
            .unwrap();
        TcpListener::bind("10.77.0.11:5061").unwrap()
    };
    let _listener = thread_in(network, Host1, serve).join().unwrap();
    let call = || {
        // The sensor reads only the headers of records: a ClientHello, its Finished, and data.
        let record = |kind| [&[kind, 3, 3, 0, 80, 1][..], &[7; 79]].concat();
        TcpStream::connect("10.77.0.11:5061")
            .unwrap()
            .write_all(&[22, 23, 23].map(record).concat())
            .unwrap();
    };
    thread_in(network, Office, call).join().unwrap();
}
