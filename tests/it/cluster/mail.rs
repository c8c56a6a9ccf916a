//! Mails reach a real SMTP server: each kind, over each encryption, and even if the sending host
//! dies.

mod capture;
mod oauth;
pub(crate) mod server;

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use self::server::{PASSWORD, SmtpServer};
use super::Cluster;
use super::people::ADA;
use super::secrets::{files_with, secret_key_files};
use super::sessions::send;
use crate::clocks::FAKETIME;
use crate::support::wait_until;

const NOC: &str = "noc@example.net";

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no '{part}' in:\n{text}");
    }
}

#[test]
fn attacks_and_their_days_are_mailed() {
    let server = SmtpServer::start();
    let mut cluster = server.start_cluster(1);
    cluster.run(
        0,
        &format!("notifications set --recipients {NOC} --daily 00:00 --time-zone asia/kathmandu"),
    );
    cluster.add_user(0, ADA);
    cluster.run(0, &format!("token create backup --user {ADA} --for 5d"));
    capture::write_attack_pcap(&server.file("attacks.pcap"));
    let playback = format!("playback = {:?}", server.file("attacks.pcap"));
    cluster.sigterm(0);
    cluster.configure(0, |text| text.replace("devices = []", &playback));
    cluster.restart(0);

    let sip = server.wait_for(
        NOC,
        "SIP Attack Notification: 203.0.113.66 to 198.51.100.10",
    );
    let lead = "Palisade (127.0.0.1) running on host host1 has detected an attack from 203.0.113.66 to 198.51.100.10!";
    assert_has(
        &sip,
        &[
            lead,
            " +0545",
            "Method: SIP OPTIONS",
            "Action: IP address 203.0.113.66 is dynamically blocked",
        ],
    );
    let page = server.mails_to(NOC, "SIP Attack")[0]["html"]
        .as_str()
        .unwrap()
        .to_owned();
    assert_has(
        &page,
        &[
            "friendly-scanner &lt;img src=x",
            "Bcc: thief@example.org \\u202e\\u001b[2J",
        ],
    );
    assert!(
        !page.contains("<img") && !sip.contains(['\u{1b}', '\u{202e}']),
        "{page}"
    );
    let tftp = server.wait_for(NOC, "Attack Notification: 203.0.113.67");
    assert_has(
        &tftp,
        &[
            "Method: TFTP",
            "Action: TFTP requests from IP address 203.0.113.67 limited at 10/minute",
        ],
    );

    // The host is down for three days, and then catches up on those days' summaries.
    cluster.sigterm(0);
    cluster.configure(0, |text| text.replace(&playback, "devices = []"));
    let mut serve = cluster.serve(0);
    serve.env("LD_PRELOAD", FAKETIME).env("FAKETIME", "+3d");
    serve
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        .env("DONT_FAKE_MONOTONIC", "1");
    cluster.restart_as(0, serve);
    assert_has(
        &server.wait_for(ADA, "API Token Expires Soon"),
        &["Name: backup"],
    );
    wait_until("each day has its summary", || {
        server.mails_to(NOC, "Daily Attack Summary").len() >= 3
    });
    assert_has(
        &server.wait_for(NOC, "Summary: no attacks"),
        &["No attacks occurred on"],
    );
    let summaries = server.mails_to(NOC, "Daily Attack Summary");
    let text = |mail: &Value| mail["text"].as_str().unwrap().to_owned();
    let summary = summaries
        .iter()
        .find(|mail| text(mail).contains("203.0.113.66"))
        .unwrap();
    let day = summary["subject"]
        .as_str()
        .unwrap()
        .rsplit(' ')
        .next()
        .unwrap();
    assert_has(
        &text(summary),
        &[
            "Attacker IP",
            "SIP OPTIONS",
            &format!("/attacks?since={day}T00:00:00%2B05:45&until="),
        ],
    );
    let link = text(summary)
        .lines()
        .find_map(|line| Some(line[line.find("/attacks?")?..].to_owned()))
        .unwrap();
    assert_has(
        &cluster.api(0).call("GET", &link).unwrap().body.to_string(),
        &["203.0.113.66"],
    );
}

#[test]
fn a_customer_is_mailed_the_attacks_and_the_day_of_the_own_system() {
    let server = SmtpServer::start();
    let mut cluster = server.start_cluster(1);
    for customer in ["bank", "shop"] {
        cluster.run(
            0,
            &format!("customer add {customer} --admin it@{customer}.example"),
        );
        let path = format!("/users/it@{customer}.example/notifications");
        let body = &json!({ "each_attack": true, "daily_summary": true });
        let chosen = cluster
            .api(0)
            .send(&super::Request {
                method: "PUT",
                path: &path,
                key: "",
                body,
            })
            .unwrap();
        assert_eq!(chosen.status, 200, "{}", chosen.body);
    }
    assert_has(
        &server.wait_for("it@bank.example", "Your Log-in Details"),
        &["/set-password#"],
    );
    cluster.run(
        0,
        "settings endpoints set 198.51.100.10 Switchboard --customer Bank",
    );
    let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let day = now() / 86_400;
    capture::write_attack_pcap(&server.file("attacks.pcap"));
    let playback = format!("playback = {:?}", server.file("attacks.pcap"));
    cluster.sigterm(0);
    cluster.configure(0, |text| text.replace("devices = []", &playback));
    cluster.restart(0);
    let attack = server.wait_for("it@bank.example", "SIP Attack Notification: 203.0.113.66");
    assert_has(
        &attack,
        &[
            "on your telephone system 198.51.100.10",
            "is dynamically blocked",
            "/protection",
        ],
    );

    cluster.sigterm(0);
    cluster.configure(0, |text| text.replace(&playback, "devices = []"));
    // A summary covers the previous day, and is due at an hour that may already have passed today.
    let mut serve = cluster.serve(0);
    let tomorrow_night = 2 * 86_400 - 600 - now() % 86_400;
    let of_that_day = if day == now() / 86_400 {
        "203.0.113.66"
    } else {
        ""
    };
    serve
        .env("LD_PRELOAD", FAKETIME)
        .env("FAKETIME", format!("+{tomorrow_night}"))
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    cluster.restart_as(0, serve);
    assert_has(
        &server.wait_for("it@bank.example", "Daily Attack Summary"),
        &["Customer: bank", of_that_day],
    );
    assert_has(
        &server.wait_for("it@shop.example", "Summary: no attacks"),
        &["Customer: shop"],
    );
    assert!(
        server
            .mails_to("it@shop.example", "Attack Notification")
            .is_empty()
    );
}

#[test]
fn users_get_mails_about_their_accounts_and_no_file_has_a_secret() {
    let server = SmtpServer::start();
    let cluster = server.start_cluster(1);
    cluster.run(
        0,
        "notifications set --enabled off --console-url https://pbx.example.net/",
    );
    let printed = cluster.run(
        0,
        "user add žofia@príklad.sk --role viewer --first-name Žofia --send-link",
    );
    let secret = printed.rsplit('#').next().unwrap();
    let invitation = server.wait_for("žofia@príklad.sk", "Your Log-in Details");
    assert_has(
        &invitation,
        &[
            "Hello Žofia",
            &format!("https://pbx.example.net/set-password#{secret}"),
        ],
    );
    assert_has(
        &cluster.run(0, "mail preview 1"),
        &["Subject: Your Log-in Details", "/set-password#hidden"],
    );
    wait_until("the link's key is erased, and the server's stays", || {
        secret_key_files(&cluster, 0).len() == 1
    });
    let body = json!({ "link": secret, "password": "four plain words here" }).to_string();
    assert!(send(&cluster, 0, "POST /api/v1/password", "", &body).starts_with("HTTP/1.1 200"));

    cluster.add_user(0, ADA);
    assert!(
        !server
            .wait_for(ADA, "Your Log-in Details")
            .contains("canary")
    );
    let token = cluster.run(0, &format!("token create <b>backup --user {ADA}"));
    let created = server.wait_for(ADA, "API Token Created");
    assert_has(
        &created,
        &[
            "Name: <b>backup",
            "IP Address: 127.0.0.1",
            "Host: host1",
            "If this was not you, revoke",
        ],
    );
    assert!(!created.contains(&token[14..]), "{created}");
    cluster
        .sign_in(0, ADA, None)
        .unwrap()
        .enrol_second_factor(&cluster);
    assert_has(&server.wait_for(ADA, "a second factor was set up"), &[ADA]);
    cluster.run(0, &format!("user edit {ADA} --email ada@example.org"));
    assert_has(
        &server.wait_for(ADA, "your access was changed"),
        &["ada@example.org instead of"],
    );
    for kind in ["replication-failed", "replication-recovered"] {
        cluster.run(0, &format!("mail test --to {NOC} --example {kind}"));
    }
    assert_has(
        &server.wait_for(NOC, "Replication Failed"),
        &["The replication of pbx1"],
    );
    assert_has(
        &server.wait_for(NOC, "Replication Recovered"),
        &["works again"],
    );

    assert_eq!(
        files_with(cluster._folder.path(), &[PASSWORD.into(), secret.into()]),
        ""
    );
    assert_ne!(
        files_with(cluster._folder.path(), &["pbx@example.net".into()]),
        "",
        "the search finds the rest"
    );
}

#[test]
fn a_test_mail_shows_the_dialogue_and_what_to_change() {
    let server = SmtpServer::start();
    let cluster = server.start_cluster(1);
    let [tls, starttls, plain] = server.ports;
    for (port, encryption, password, code, expected_text) in [
        (
            tls,
            "tls",
            Some(PASSWORD),
            0,
            "> AUTH PLAIN (hidden)\n< 235",
        ),
        (
            starttls,
            "starttls",
            Some(PASSWORD),
            0,
            "> AUTH LOGIN (hidden)\n< 334",
        ),
        (
            plain,
            "none",
            None,
            0,
            "> RCPT TO:<noc@example.net>\n< 250 OK",
        ),
        (tls, "tls", Some("wrong"), 1, "the server says 535"),
        (
            plain,
            "starttls",
            Some(PASSWORD),
            1,
            "the server offers no STARTTLS",
        ),
        (
            starttls,
            "tls",
            None,
            1,
            "port 587 needs the encryption starttls",
        ),
        (
            starttls,
            "none",
            None,
            1,
            "Must issue a STARTTLS command first",
        ),
    ] {
        assert!(
            cluster
                .set_mail(port, encryption, password)
                .status
                .success()
        );
        let test = cluster.palisade(0, &["mail", "test", "--to", NOC]);
        let printed = String::from_utf8([test.stdout, test.stderr].concat()).unwrap();
        assert!(
            test.status.code() == Some(code)
                && printed.contains(expected_text)
                && !printed.contains("canary"),
            "{printed}"
        );
    }
    assert_eq!(server.mails_to(NOC, "Test Mail").len(), 3);

    // A server that the configuration does not allow can only be chosen from a host's shell.
    cluster.run(0, "user add ana@example.net --role administrator --no-mail");
    let token = cluster.run(0, "token create script --user ana@example.net");
    let script = super::people::Caller::with_token(0, &token);
    let internal_server =
        json!({ "host": "127.0.0.1", "port": plain, "encryption": "none", "from": NOC });
    script
        .ask(&cluster, "PUT /mail/server", &internal_server)
        .unwrap();
    let trial = script.ask(&cluster, "POST /mail/test", &json!({})).unwrap();
    assert_has(
        trial["error"].as_str().unwrap(),
        &["add it to outside.allow"],
    );
    assert_eq!(trial["dialogue"], json!([]));
    wait_until(
        "the audit log tells refused test mails from accepted ones",
        || {
            let audit = script
                .ask(&cluster, "GET /audit?per=100", &serde_json::Value::Null)
                .unwrap();
            let tests = audit["items"]
                .as_array()
                .unwrap()
                .iter()
                .filter(|record| record["path"] == "/api/v1/mail/test");
            let outcomes = Vec::from_iter(tests.map(|test| test["result"].as_str().unwrap()));
            outcomes == [["error"; 5].as_slice(), &["success"; 3]].concat()
        },
    );
}

#[test]
fn mails_wait_for_their_server_and_their_mailbox() {
    let server = SmtpServer::start();
    let cluster = server.start_cluster(1);
    let [full, gone] = ["full@example.net", "gone@example.net"];
    fs::write(server.file("full"), "").unwrap();
    assert!(
        cluster
            .set_mail(server.ports[0], "tls", Some("wrong"))
            .status
            .success()
    );
    for address in [full, gone, NOC] {
        cluster.run(0, &format!("user add {address} --role viewer"));
    }
    wait_until("the queue shows the error", || {
        cluster.run(0, "mail queue").contains("the server says 535")
    });
    assert_has(
        &cluster.output_text(0, &["doctor"]),
        &["mails wait (`palisade mail queue`): the server says 535"],
    );
    assert_has(
        &cluster.output_text(0, &["status"]),
        &["mails wait, since the mail server takes none"],
    );
    assert!(
        cluster
            .set_mail(server.ports[0], "tls", Some(PASSWORD))
            .status
            .success()
    );
    server.wait_for(NOC, "Your Log-in Details");
    wait_until("one is given up, and one deferred", || {
        cluster.message_to(0, gone)["state"] == "failed"
            && cluster.run(0, "mail queue").contains("452 4.2.2")
    });
    assert_has(
        &cluster.run(0, "mail queue"),
        &["550 5.1.1 No such mailbox"],
    );
    assert_has(&cluster.output_text(0, &["doctor"]), &["1 mail has failed"]);
    let attempts = cluster.message_to(0, gone)["attempts"].as_u64();
    fs::remove_file(server.file("full")).unwrap();
    cluster.run(0, "mail retry");
    server.wait_for(full, "Your Log-in Details");
    wait_until("the failed one is tried again", || {
        attempts < cluster.message_to(0, gone)["attempts"].as_u64()
    });
}

/// `make soak` runs twenty rounds.
#[test]
fn no_mail_is_lost_or_renamed_when_its_host_is_killed() {
    let rounds = std::env::var("PALISADE_KILL_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    let server = SmtpServer::start();
    let mut cluster = server.start_cluster(3);
    for (moment, min_copies) in [("hold-before", 1), ("hold-after", 2)] {
        let mut copies = Vec::new();
        for round in 0..rounds {
            let to = format!("{moment}-{round}@example.net");
            // In one round the others must take the mail over; in the rest the host returns and
            // gives it up.
            kill_the_sender(
                &mut cluster,
                &server,
                moment,
                &to,
                round == 0 && min_copies == 2,
            );
            let mails = server.mails_to(&to, "Your Log-in Details");
            let versions: BTreeSet<String> = mails
                .iter()
                .map(|mail| mail["message-id"].to_string())
                .collect();
            assert!(
                min_copies <= mails.len() && versions.len() == 1,
                "{to}: {versions:?} in {} mails",
                mails.len()
            );
            copies.push(mails.len());
        }
        println!("{moment}: {rounds} kills, copies of each mail: {copies:?}");
    }
    cluster.wait_for_one_state();
}

fn kill_the_sender(
    cluster: &mut Cluster,
    server: &SmtpServer,
    moment: &str,
    to: &str,
    stays_down: bool,
) {
    // An election may interrupt either command, so each is repeated until it shows its effect.
    wait_until("the user exists", || {
        cluster
            .output_text(0, &["user", "add", to, "--role", "viewer", "--no-mail"])
            .contains("exists already")
    });
    fs::write(server.file(moment), "").unwrap();
    wait_until("the mail is queued", || {
        let path = format!("/users/{to}/login-mail");
        cluster.wait_for_leader(0);
        if cluster.message_to(0, to).is_null() {
            drop(cluster.api(0).send(&super::Request {
                method: "POST",
                path: &path,
                key: "",
                body: &json!({}),
            }));
        }
        !cluster.message_to(0, to).is_null()
    });
    wait_until("the server holds it", || {
        server.file("held").exists() && cluster.message_to(0, to)["host"].is_string()
    });
    fs::remove_file(server.file("held")).unwrap();
    let name = cluster.message_to(0, to)["host"].clone();
    let sender = (0..3)
        .find(|host| name == format!("host{}", host + 1))
        .unwrap();
    cluster.kill9(sender);
    if !stays_down {
        cluster.restart(sender);
    }
    wait_until("the log says that it was sent", || {
        cluster.message_to((sender + 1) % 3, to)["state"] == "sent"
    });
    if stays_down {
        cluster.restart(sender);
    }
    cluster.wait_until_all_active();
}
