//! Feeds are fetched as their providers require: with a key, page by page, and not while the
//! provider asks for a pause.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "a test's server listens and has a thread"
)]

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread;

use crate::cluster::Cluster;
use crate::support::wait_until;

const KEY: &str = "0a1b2c3d4e5f";
const MODIFIED: &str = "thu, 04 mar 2027 05:06:07 gmt";

#[test]
fn a_provider_gets_its_key_and_its_pause() {
    let (port, requests) = start_provider();
    let mut cluster = Cluster::make(1);
    let outside = format!(
        "\n[outside]\nallow = [\"127.0.0.1\"]\nfeed_keys = {{ \"127.0.0.1\" = \"{KEY}\" }}\n"
    );
    cluster.configure(0, |text| text + &outside);
    cluster.restart(0);
    cluster.wait_until_all_active();
    let request_count = |part: &str| {
        requests
            .lock()
            .unwrap()
            .iter()
            .filter(|request| request.contains(part))
            .count()
    };
    let add = |cluster: &Cluster, name: &str, url: String| {
        cluster.output_text(0, &["feeds", "add", name, &url, "--lasts", "60s"])
    };
    let shows = |cluster: &Cluster, part: &str| {
        wait_until(part, || {
            cluster.output_text(0, &["feeds", "list"]).contains(part)
        })
    };

    add(
        &cluster,
        "pages",
        format!("http://127.0.0.1:{port}/api/{{key}}/banned"),
    );
    add(
        &cluster,
        "elsewhere",
        format!("http://localhost:{port}/other/{{key}}"),
    );
    add(&cluster, "busy", format!("http://127.0.0.1:{port}/busy"));
    add(
        &cluster,
        "tagged",
        format!("http://127.0.0.1:{port}/tagged"),
    );
    shows(&cluster, "12 entries (0 left out)");
    shows(&cluster, "has no key for localhost");
    shows(&cluster, "429 Too Many Requests; it asks to wait until");
    assert_eq!(
        cluster
            .palisade(0, &["feeds", "refresh", "busy"])
            .status
            .code(),
        Some(3)
    );
    wait_until("the version is sent", || {
        request_count(&format!("\"one\"\nif-modified-since: {MODIFIED}")) > 0
    });

    // The wait is in the log, and a changed subscription does not end it.
    cluster.sigterm(0);
    assert!(!cluster.dump(0).contains(KEY) && !cluster.log(0).contains(KEY));
    cluster.restart(0);
    cluster.wait_until_all_active();
    add(
        &cluster,
        "later",
        format!("http://127.0.0.1:{port}/missing"),
    );
    shows(&cluster, "the server says 404");
    add(&cluster, "busy", format!("http://127.0.0.1:{port}/busy"));
    shows(&cluster, "the server was not asked; it asks to wait until");
    assert_eq!((request_count("/busy"), request_count("/other")), (1, 0));
}

/// A server on loopback, and the requests that it got.
fn start_provider() -> (u16, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let asked = Arc::new(Mutex::new(Vec::new()));
    let requests = Arc::clone(&asked);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty());
            let request = lines.collect::<Vec<_>>().join("\n").to_lowercase();
            let (head, body) = answer(&request);
            requests.lock().unwrap().push(request);
            // The client may have hung up.
            let _ = write!(
                stream,
                "HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    (port, asked)
}

fn answer(request: &str) -> (String, String) {
    let path = request.split(' ').nth(1).unwrap_or_default();
    let page = path
        .strip_prefix(&format!("/api/{KEY}/banned"))
        .map(|id| id.trim_matches('/').parse().unwrap_or(0_u8));
    match (path, page) {
        (_, Some(12)) => (
            "400 Bad Request".into(),
            r#"{"ipaddress":["no new bans"],"ID":"none"}"#.into(),
        ),
        (_, Some(id)) => (
            "200 OK".into(),
            format!(r#"{{"ipaddress":["203.0.113.{id}"],"ID":"{}"}}"#, id + 1),
        ),
        ("/busy", _) => (
            "429 Too Many Requests\r\nretry-after: 7200".into(),
            String::new(),
        ),
        ("/tagged", _) if request.contains("if-none-match") => {
            ("304 Not Modified".into(), String::new())
        }
        ("/tagged", _) => (
            format!("200 OK\r\netag: \"one\"\r\nlast-modified: {MODIFIED}"),
            "198.51.100.7\n".into(),
        ),
        _ => ("404 Not Found".into(), String::new()),
    }
}
