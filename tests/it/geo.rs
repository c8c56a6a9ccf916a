//! GeoIP databases: uploaded or downloaded by one host, used by all.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they write files"
)]

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};

use ipnet::IpNet;
use log_format::event::SharedFile;
use log_format::time::Timestamp;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::{Scratch, wait_until};

/// One day in seconds. The databases' build times are given in days after the first.
const DAY: u64 = 24 * 3_600;
/// An attacker in the capture, and the first byte of its address.
const ATTACKER: (&str, u8) = ("10.20.0.68", 10);
const CAPTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../sensors/corpus/brute-401-ipv4/capture.pcap"
);

/// A database with a country for each /8. For those below `upto`, the country is shifted by
/// `moved`.
fn write_database(folder: &Path, day: u64, upto: u8, moved: u8) -> PathBuf {
    let code = |number: u8| {
        format!(
            "{}{}",
            char::from(b'A' + number % 26),
            char::from(b'A' + number / 26 % 26)
        )
    };
    let countries: Vec<String> = (0..224)
        .map(|first| {
            code(if first < upto {
                first.wrapping_add(moved)
            } else {
                first
            })
        })
        .collect();
    let networks: Vec<(IpNet, &str)> = (0..224_u8)
        .zip(&countries)
        .map(|(first, country)| {
            (
                format!("{first}.0.0.0/8").parse().unwrap(),
                country.as_str(),
            )
        })
        .collect();
    let built_at = Timestamp::from_seconds(1_767_225_600 + day * DAY);
    let path = folder.join(format!("{day}-{upto}.mmdb"));
    std::fs::write(
        &path,
        sensors::fuzzing::sample_countries(&networks, built_at),
    )
    .unwrap();
    path
}

/// The database that each host uses, and the problem that it reports.
fn databases_in_use(cluster: &Cluster, observer: usize) -> Vec<(String, String)> {
    let status = cluster.status(observer).unwrap_or_default();
    let hosts = status["hosts"].as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    hosts
        .iter()
        .map(|host| (text(&host["geo"]["digest"]), text(&host["geo"]["problem"])))
        .collect()
}

fn all_use(cluster: &Cluster, observer: usize, digest: &str) -> bool {
    databases_in_use(cluster, observer) == vec![(digest.to_owned(), String::new()); cluster.len()]
}

fn run_geo_update(cluster: &Cluster, host: usize, arguments: &[&str]) -> (Option<i32>, String) {
    let output = cluster.palisade(host, &[&["geo", "update"], arguments].concat());
    (
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

pub(crate) fn digest_of(path: &Path) -> String {
    SharedFile::of(&std::fs::read(path).unwrap())
        .digest
        .to_string()
}

#[test]
fn a_geoip_database_reaches_all_hosts_and_implausible_ones_are_refused() {
    let folder = Scratch::new("geo");
    let [old, new, poisoned, older] = [(10, (0, 0)), (40, (9, 1)), (50, (90, 1)), (20, (0, 0))]
        .map(|(day, (upto, moved))| write_database(folder.path(), day, upto, moved));
    let mut cluster = Cluster::make(3);
    for host in 0..3 {
        let section = format!("\n[geo]\ndatabase = {:?}\n", old.to_str().unwrap());
        cluster.configure(host, |text| text + &section);
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    wait_until("every host uses its installed database", || {
        all_use(&cluster, 0, &digest_of(&old))
    });

    let (code, printed) = run_geo_update(&cluster, 0, &["--file", new.to_str().unwrap()]);
    assert!(
        code == Some(0) && printed.contains("all hosts switch to the database"),
        "{printed}"
    );
    let chosen = digest_of(&new);
    wait_until("every host uses the new database", || {
        all_use(&cluster, 1, &chosen)
    });

    let page = folder.path().join("page.mmdb");
    std::fs::write(&page, "<html>404</html>").unwrap();
    let complete = std::fs::read(&new).unwrap();
    let truncated = folder.path().join("cut.mmdb");
    std::fs::write(&truncated, &complete[..complete.len() / 2]).unwrap();
    for (file, expected, reason) in [
        (
            &poisoned,
            3,
            "% of a sample of addresses would change their country",
        ),
        (&older, 2, "it was built at 2026-01-21"),
        (&page, 2, "not in MaxMind's format"),
        (&truncated, 2, "not in MaxMind's format"),
    ] {
        let (code, printed) = run_geo_update(&cluster, 2, &["--file", file.to_str().unwrap()]);
        assert!(
            code == Some(expected) && printed.contains(reason),
            "{code:?}: {printed}"
        );
    }
    assert!(
        all_use(&cluster, 1, &chosen),
        "{:?}",
        databases_in_use(&cluster, 1)
    );

    // A host that lost its files fetches them from the others.
    cluster.sigterm(1);
    std::fs::remove_dir_all(cluster.data(1).join("files")).unwrap();
    cluster.restart(1);
    cluster.wait_until_all_active();
    wait_until("every host uses the database again", || {
        all_use(&cluster, 0, &chosen)
    });

    // A refused database can be confirmed.
    let (code, printed) = run_geo_update(
        &cluster,
        2,
        &["--confirm", "--file", poisoned.to_str().unwrap()],
    );
    assert_eq!(code, Some(0), "{printed}");
    wait_until("every host uses the confirmed database", || {
        all_use(&cluster, 0, &digest_of(&poisoned))
    });
    let status = String::from_utf8(cluster.palisade(0, &["geo", "show"]).stdout).unwrap();
    assert!(
        status.contains("of 2026-02-20") && status.contains("IP Geolocation by DB-IP"),
        "{status}"
    );
}

/// Serves one file, except for the first request, which gets 404. Returns the requests through the
/// channel.
fn start_file_server(file: Vec<u8>) -> (SocketAddr, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        for (count, stream) in listener.incoming().enumerate() {
            let mut stream = stream.unwrap();
            let mut lines = BufReader::new(stream.try_clone().unwrap())
                .lines()
                .map(Result::unwrap);
            let request = lines.next().unwrap();
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            sender.send(request).unwrap();
            let (status, body): (_, &[u8]) = if count == 0 {
                ("404 Not Found", b"")
            } else {
                ("200 OK", &file)
            };
            let head = format!(
                "HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n",
                body.len()
            );
            stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
        }
    });
    (address, requests)
}

#[test]
fn the_newest_published_geoip_database_is_downloaded() {
    let folder = Scratch::new("geo-fetch");
    let installed = write_database(folder.path(), 10, 0, 0);
    let published = write_database(folder.path(), 40, 9, 1);
    let (address, requests) = start_file_server(std::fs::read(&published).unwrap());
    let mut cluster = Cluster::make(1);
    let section = format!(
        "\n[geo]\ndatabase = {:?}\nurl = \"http://{address}/{{month}}.mmdb\"\n",
        installed.to_str().unwrap()
    );
    cluster.configure(0, |text| text + &section);
    cluster.restart(0);
    cluster.wait_until_all_active();
    let (code, printed) = run_geo_update(&cluster, 0, &[]);
    assert!(
        code == Some(3) && printed.contains("add it to outside.allow"),
        "{printed}"
    );
    cluster.sigterm(0);
    cluster.configure(0, |text| text + "\n[outside]\nallow = [\"127.0.0.1\"]\n");
    cluster.restart(0);
    cluster.wait_until_all_active();
    let (code, printed) = run_geo_update(&cluster, 0, &[]);
    assert_eq!(code, Some(0), "{printed}");
    wait_until("the host uses the downloaded database", || {
        all_use(&cluster, 0, &digest_of(&published))
    });
    let requests: Vec<String> = requests.try_iter().collect();
    assert!(
        requests.len() == 2 && requests[1] < requests[0],
        "first this month's file, then the last month's: {requests:?}"
    );
}

#[test]
fn an_attack_shows_its_country() {
    let folder = Scratch::new("geo-attack");
    let installed = write_database(folder.path(), 10, 0, 0);
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| {
        let text = text.replacen(
            "[sensor]\ndevices = []\n",
            &format!("[sensor]\nplayback = {CAPTURE:?}\n"),
            1,
        );
        format!(
            "{text}\n[geo]\ndatabase = {:?}\n",
            installed.to_str().unwrap()
        )
    });
    cluster.restart(0);
    let mut attacks = Value::Null;
    wait_until("the attack is in the log", || {
        let answer = cluster.api(0).call("GET", "/attacks");
        attacks = answer
            .map(|answer| answer.body["items"].clone())
            .unwrap_or_default();
        attacks
            .as_array()
            .is_some_and(|attacks| !attacks.is_empty())
    });
    let (address, first) = ATTACKER;
    let country = format!(
        "{}{}",
        char::from(b'A' + first % 26),
        char::from(b'A' + first / 26)
    );
    assert_eq!(
        (&attacks[0]["source"], &attacks[0]["country"]),
        (&address.into(), &country.into())
    );
}
