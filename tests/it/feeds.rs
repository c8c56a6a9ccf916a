//! Blocklist feeds: from an external server to the kernel of every host.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start threads"
)]

use std::io::{Read, Write};
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::sync::{Arc, Mutex};
use std::thread;

use traffic::namespaces::{DemoNamespace, Namespaces};

use crate::support::{may_make_namespaces, output_of, thread_in, wait_until};
use crate::wire_cluster::WireCluster;

const ATTACKER: &str = "198.51.100.66";
const CUSTOMER: &str = "198.51.100.50";

#[test]
fn a_poisoned_feed_spares_protected_networks_and_an_old_feed_expires() {
    const TEST: &str = "feeds::a_poisoned_feed_spares_protected_networks_and_an_old_feed_expires";
    if !may_make_namespaces(TEST) {
        return;
    }
    let outside = "\n[outside]\nallow = [\"10.77.0.0/16\"]\n";
    let cluster = WireCluster::start_with(|text| text + outside);
    let run = |words: &[&str]| output_of(&mut cluster.palisade(DemoNamespace::Host2, words));
    let addresses = [ATTACKER, CUSTOMER].map(|address| address.parse::<IpAddr>().unwrap());
    cluster
        .network
        .add_addresses(DemoNamespace::Attacker, addresses)
        .unwrap();
    let file = Arc::new(Mutex::new(Some(format!(
        "# friends\n{ATTACKER} ; scans\n{CUSTOMER}\n0.0.0.0/0\n::/0\n10.0.0.0/8\n10.77.0.11\n10.77.0.12\n127.0.0.1\n"
    ))));
    serve_feed_file(&cluster.network, Arc::clone(&file));

    run(&["allow", CUSTOMER]);
    run(&[
        "feeds",
        "add",
        "friends",
        "http://10.77.0.50:8080/list.txt",
        "--lasts",
        "60s",
    ]);
    wait_until("every host drops the attacker", || {
        DemoNamespace::HOSTS.iter().all(|host| {
            send(&cluster.network, CUSTOMER, *host);
            send(&cluster.network, ATTACKER, *host);
            feed_drop_count(&cluster, *host) > 0
        })
    });
    for host in DemoNamespace::HOSTS {
        let before = feed_drop_count(&cluster, host);
        for _ in 0..20 {
            send(&cluster.network, CUSTOMER, host);
        }
        send(&cluster.network, ATTACKER, host);
        wait_until("the attacker's packet is counted", || {
            before < feed_drop_count(&cluster, host)
        });
        assert_eq!(
            feed_drop_count(&cluster, host),
            before + 1,
            "{host} drops the customer"
        );
    }
    wait_until("the hosts are still connected", || cluster.is_whole());
    let listed = run(&["feeds", "list"]);
    assert!(listed.contains("2 entries (6 left out)"), "{listed}");
    let explained = run(&["explain", ATTACKER]);
    assert!(
        explained.contains("blocklist feeds contain it") && explained.contains("friends ("),
        "{explained}"
    );
    assert!(run(&["explain", CUSTOMER]).contains("is allowed"));

    // The server no longer has the file. Its entries stay blocked for their minute, and no longer.
    *file.lock().unwrap() = None;
    wait_until("the failure is shown", || {
        run(&["feeds", "list"]).contains("the server says 404")
    });
    assert!(run(&["feeds", "list"]).contains("valid until"));
    wait_until("every kernel has removed the entries", || {
        DemoNamespace::HOSTS
            .iter()
            .all(|host| !cluster.kernel_blocks(*host, ATTACKER.parse().unwrap()))
    });
    assert!(run(&["feeds", "list"]).contains("expired at"));
}

/// Serves the file from the office; responds with 404 while there is none.
fn serve_feed_file(network: &Namespaces, file: Arc<Mutex<Option<String>>>) {
    let listen = || TcpListener::bind("10.77.0.50:8080").unwrap();
    let listener = thread_in(network, DemoNamespace::Office, listen)
        .join()
        .unwrap();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let _asked = stream.read(&mut [0; 4096]).unwrap();
            let (status, body) = match file.lock().unwrap().clone() {
                Some(body) => ("200 OK", body),
                None => ("404 Not Found", String::new()),
            };
            let length = body.len();
            let head = format!(
                "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
            );
            // The client may have hung up.
            let _ = stream.write_all((head + &body).as_bytes());
        }
    });
}

/// Sends a packet from this address to a host's SIP port.
fn send(network: &Namespaces, source: &str, host: DemoNamespace) {
    let source = source.to_owned();
    let target = host.ipv4().unwrap();
    let sending = thread_in(network, DemoNamespace::Attacker, move || {
        UdpSocket::bind((source.as_str(), 0))
            .unwrap()
            .send_to(b"\r\n\r\n", (target, 5060))
            .unwrap();
    });
    sending.join().unwrap();
}

/// Packets that a host dropped because a feed lists their source.
fn feed_drop_count(cluster: &WireCluster, host: DemoNamespace) -> u64 {
    let rules = cluster.rules(host);
    let (_, counter) = rules.split_once("counter feeds4 {").unwrap();
    let packets = counter.split_once("packets ").unwrap().1;
    packets.split_whitespace().next().unwrap().parse().unwrap()
}
