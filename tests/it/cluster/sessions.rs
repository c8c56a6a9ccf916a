//! Sign-ins in the cluster's log, and sessions that other hosts accept, list and end.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::Cluster;
use crate::support::wait_until;

#[test]
fn sign_ins_are_in_the_log_and_any_host_ends_a_session() {
    let mut cluster = Cluster::start(3);
    assert!(
        send(
            &cluster,
            0,
            "POST /api/v1/session",
            "",
            r#"{"password":"guess"}"#
        )
        .contains("wrong_password")
    );
    let sessions = [0, 1, 2].map(|host| sign_in(&cluster, host));
    let listed = |cluster: &Cluster| cluster.output_text(1, &["user", "sessions"]);
    wait_until("a host lists all three", || {
        listed(&cluster).matches("from 127.0.0.1").count() == 3
    });
    let log_has = |cluster: &Cluster, words: &[&str]| {
        cluster
            .dump(1)
            .lines()
            .any(|line| words.iter().all(|word| line.contains(word)))
    };
    wait_until("the failure is recorded", || {
        log_has(&cluster, &["SignInsFailed", "count=1", "127.0.0.1"])
    });
    for outcome in ["wrong_password", "accepted"] {
        assert!(
            cluster.log(0).contains(&format!("outcome=\"{outcome}\"")),
            "{}",
            cluster.log(0)
        );
    }

    let list = listed(&cluster);
    let id = &list.lines().find(|line| line.contains("at host1")).unwrap()[..32];
    send(
        &cluster,
        0,
        "POST /api/v1/blocks",
        &sessions[0],
        r#"{"address":"203.0.113.1"}"#,
    );
    wait_until("the change names its session", || {
        log_has(&cluster, &["ChangeRequested", id])
    });

    let is_accepted = |cluster: &Cluster, session: usize, host: usize| {
        send(cluster, host, "GET /api/v1/session", &sessions[session], "")
            .starts_with("HTTP/1.1 200")
    };
    let is_open = |cluster: &Cluster, host: usize| is_accepted(cluster, host, host);
    wait_until("every session holds on every host", || {
        (0..9).all(|pair| is_accepted(&cluster, pair / 3, pair % 3))
    });
    let blocked = send(
        &cluster,
        2,
        "POST /api/v1/blocks",
        &sessions[0],
        r#"{"address":"203.0.113.2"}"#,
    );
    assert!(blocked.starts_with("HTTP/1.1 201"), "{blocked}");
    let guessed = format!("cookie: palisade-session={id}\r\n");
    assert!(
        send(&cluster, 2, "GET /api/v1/session", &guessed, "").starts_with("HTTP/1.1 401"),
        "its name is no key"
    );
    assert_eq!(
        cluster.palisade(1, &["user", "sign-out", id]).stdout,
        b"sessions ended: 1\n"
    );
    wait_until("every host refuses it", || {
        (0..3).all(|host| !is_accepted(&cluster, 0, host))
    });
    assert!(is_open(&cluster, 1) && is_open(&cluster, 2));

    cluster.kill9(2);
    wait_until("a session outlives its host", || {
        is_accepted(&cluster, 2, 0)
    });
    cluster.restart(2);
    wait_until("and holds there after a restart", || {
        cluster.leader(2).is_some() && is_open(&cluster, 2)
    });
    assert!(
        send(&cluster, 0, "DELETE /api/v1/session", &sessions[2], "").starts_with("HTTP/1.1 204")
    );
    assert!(!is_accepted(&cluster, 2, 0));
    wait_until("signing out at one host ends it at the others", || {
        !is_open(&cluster, 2)
    });
    assert!(!log_has(&cluster, &["SessionsEnded", "expired"]));
    wait_until("all sessions are ended", || {
        cluster
            .palisade(0, &["user", "sign-out", "--all"])
            .status
            .success()
    });
    wait_until("none is left", || {
        !is_open(&cluster, 1) && listed(&cluster) == "no session is open\n"
    });
    cluster.wait_for_one_state();
}

/// Returns the headers of the new session's requests.
pub(super) fn sign_in(cluster: &Cluster, host: usize) -> String {
    let body = serde_json::json!({ "password": cluster.output_text(host, &["user", "one-time-password"]) });
    headers_of(&send(
        cluster,
        host,
        "POST /api/v1/session",
        "",
        &body.to_string(),
    ))
}

/// The headers of the session that this response opens.
pub(super) fn headers_of(answer: &str) -> String {
    let after = |prefix: &str| {
        answer
            .split(prefix)
            .nth(1)
            .unwrap()
            .split([';', '"'])
            .next()
            .unwrap()
    };
    format!(
        "cookie: {}\r\nx-csrf-token: {}\r\n",
        after("set-cookie: "),
        after("csrf_token\":\"")
    )
}

/// Sends a request without the local token; returns the whole response.
pub(super) fn send(
    cluster: &Cluster,
    host: usize,
    line: &str,
    headers: &str,
    body: &str,
) -> String {
    let mut stream = TcpStream::connect(cluster.hosts[host].config.console.listen).unwrap();
    let usual = "host: localhost\r\nconnection: close\r\ncontent-type: application/json";
    write!(
        stream,
        "{line} HTTP/1.1\r\n{headers}{usual}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}
