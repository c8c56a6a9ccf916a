//! API tokens while hosts race, die and are cut off.

use std::collections::BTreeSet;
use std::sync::{Barrier, mpsc};
use std::thread;

use serde_json::{Value, json};

use super::people::{ADA, Caller};
use super::{ApiClient, Cluster, Request, block_body};
use crate::support::wait_until;

const CREATES: usize = 200;

#[test]
fn of_200_concurrent_creates_10_succeed_also_when_the_leader_dies() {
    let mut cluster = Cluster::start(3);
    cluster.run(0, &format!("user add {ADA} --role operator"));
    for leader_dies in [false, true] {
        cluster.wait_for_one_state();
        let victim = leader_dies.then(|| cluster.wait_for_leader(0));
        let answers = create_concurrently(&mut cluster, victim);
        if let Some(host) = victim {
            cluster.restart(host);
        }
        cluster.wait_for_one_state();
        let mut created = BTreeSet::new();
        for answer in answers {
            match answer["code"].as_str() {
                None => {
                    assert!(
                        Caller::with_token(1, answer["token"].as_str().unwrap())
                            .is_authenticated(&cluster)
                    );
                    assert!(created.insert(answer["id"].to_string()));
                }
                Some("already_created_secret_not_recoverable") => {
                    assert!(created.insert(answer["token"].to_string()))
                }
                Some(code) => assert_eq!(
                    (code, &answer["active"]),
                    ("token_limit_reached", &json!(10))
                ),
            }
        }
        assert_eq!(
            created.len(),
            10,
            "victim {victim:?}: {}",
            cluster.run(0, "token list")
        );
        for host in 0..3 {
            let list = cluster.run(host, "token list --format jsonl");
            let ids = list
                .lines()
                .map(|line| line.parse::<Value>().unwrap()["id"].to_string());
            assert_eq!(
                ids.collect::<BTreeSet<_>>(),
                created,
                "the clients know of every token"
            );
        }
        cluster.wait_for_leader(0);
        cluster.run(0, &format!("token remove --all --user {ADA}"));
    }
}

#[test]
fn a_host_that_is_cut_off_cannot_write_with_a_revoked_token() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_for_leader(0);
    let stale = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.run(stale, &format!("user add {ADA} --role operator"));
    let token = cluster.run(stale, &format!("token create script --user {ADA}"));
    let script = Caller::with_token(stale, &token);
    script
        .ask(&cluster, "POST /blocks", &block_body(1))
        .unwrap();
    assert!(cluster.sigterm(stale).success());
    cluster.run(leader, &format!("token remove {}", &token[5..13]));
    for host in [leader, other] {
        cluster.kill9(host);
    }

    cluster.restart(stale);
    wait_until("the host still believes in the token", || {
        cluster.status(stale).is_some() && script.is_authenticated(&cluster)
    });
    let write = |cluster: &Cluster| {
        script
            .ask(cluster, "POST /blocks", &block_body(2))
            .unwrap_err()
    };
    assert_eq!(write(&cluster), "no_leader");
    // Writes that wait for a leader reach it as soon as there is one.
    for host in [leader, other] {
        cluster.restart(host);
    }
    wait_until("the host learns of the revocation", || {
        write(&cluster) == "unauthenticated"
    });
    cluster.wait_for_one_state();
    assert_eq!(
        cluster.run(stale, "blocks --format jsonl").lines().count(),
        1
    );
}

/// Creates tokens at all hosts at once, and kills the victim after the first answer.
fn create_concurrently(cluster: &mut Cluster, victim: Option<usize>) -> Vec<Value> {
    let hosts = &[0, 1, 2].map(|host| cluster.api(host));
    let start = &Barrier::new(CREATES);
    let (answered, answers) = mpsc::channel();
    thread::scope(|scope| {
        for (number, answered) in vec![answered; CREATES].into_iter().enumerate() {
            scope.spawn(move || {
                start.wait();
                answered
                    .send(create_token(
                        hosts,
                        number,
                        &format!("{}-{number}", victim.is_some()),
                    ))
                    .unwrap();
            });
        }
        let first = answers.recv().unwrap();
        if let Some(host) = victim {
            cluster.kill9(host);
        }
        answers.iter().chain([first]).collect()
    })
}

/// Repeats the request under one key, at one host after the other, until it has an outcome.
fn create_token(hosts: &[ApiClient; 3], mut turn: usize, key: &str) -> Value {
    let path = &format!("/users/{ADA}/tokens");
    let body = &json!({ "name": key });
    let mut outcome = None;
    wait_until("a create has an outcome", || {
        turn += 1;
        let answer = hosts[turn % 3].send(&Request {
            method: "POST",
            path,
            key,
            body,
        });
        outcome = answer
            .ok()
            .filter(|answer| !matches!(answer.status, 503 | 504));
        outcome.is_some()
    });
    outcome.unwrap().body
}
