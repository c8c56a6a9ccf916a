//! Past states of a running host, and their rebuild without checkpoints.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::support::wait_until;
use crate::wire_cluster::binary;

/// Short chapters and a short log, so that past states need the chapters.
const SHORT_LOG_CONFIG: &str = "\n[log]\nchapter_entries = 64\nkeep_entries = 1\n";
/// The compared requests.
const REQUESTS: [&str; 6] = [
    "/blocks?per=200",
    "/lists/allow?per=200",
    "/settings/firewall",
    "/ip/203.0.113.7",
    "/attacks",
    "/join-tokens",
];

#[test]
fn past_states_are_shown_as_they_were_and_survive_a_rebuild() {
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| text + SHORT_LOG_CONFIG);
    cluster.restart(0);
    cluster.wait_until_all_active();
    for number in 0..100 {
        block(&cluster, number);
    }
    wait_until("a chapter is sealed", || {
        cluster.log(0).contains("chapter sealed")
    });
    let past_index = cluster.state(0).unwrap().applied;
    let before = stable_answers(&cluster, None);

    for number in 100..199 {
        block(&cluster, number);
    }
    assert_eq!(
        cluster
            .api(0)
            .call("DELETE", "/blocks/203.0.113.7?allow_seconds=3600")
            .unwrap()
            .status,
        200
    );
    wait_until("another chapter is sealed", || {
        cluster.sealed_chapters(0) >= 2
    });
    let now = stable_answers(&cluster, None);
    assert_ne!(now, before);
    assert_eq!(
        stable_answers(&cluster, Some(past_index)),
        before,
        "the past state is as it was shown"
    );
    check_log_search(&cluster);

    let state = cluster.wait_for_one_state();
    assert!(cluster.sigterm(0).success());
    fs::remove_dir_all(cluster.data(0).join("projections.sled")).unwrap();
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert_eq!(
        stable_answers(&cluster, None),
        now,
        "the rebuilt state is equal"
    );
    assert_eq!(
        stable_answers(&cluster, Some(past_index)),
        before,
        "and so is the past state"
    );
    assert!(cluster.sigterm(0).success());

    let data = cluster.data(0);
    let until = state.applied.to_string();
    let folded = json_of(data, &["replay", "--until", &until]);
    assert_eq!(folded["state_hash"], state.hash.as_str());
    let diff = json_of(
        data,
        &["diff", "--from", &past_index.to_string(), "--until", &until],
    );
    let blocks = &diff["changes"]["blocks"];
    assert_eq!(
        (
            blocks["added"].as_array().unwrap().len(),
            &blocks["changed"]
        ),
        (99, &json!([])),
        "{blocks}"
    );
    assert_eq!(blocks["removed"][0]["address"], "203.0.113.7");
    assert_eq!(
        diff["changes"]["allowed"]["added"][0]["address"],
        "203.0.113.7"
    );
}

/// Checks that a search finds each entry once, in both orders, across chapters and log.
fn check_log_search(cluster: &Cluster) {
    let mut seen = [Vec::new(), Vec::new()];
    for (seen, (sort, bound)) in seen
        .iter_mut()
        .zip([("-index", "until"), ("index", "since")])
    {
        let mut next = Some(if sort == "index" {
            1
        } else {
            cluster.state(0).unwrap().applied
        });
        while let Some(from) = next {
            let page = get_when_ready(
                cluster,
                &format!("/log?kind=AddressBlocked&per=30&sort={sort}&{bound}={from}"),
            );
            let items = page["items"].as_array().unwrap();
            seen.extend(items.iter().map(|entry| entry["index"].as_u64().unwrap()));
            next = page["next"].as_u64();
        }
    }
    let [mut newest_first, oldest_first] = seen;
    newest_first.reverse();
    assert_eq!(newest_first.len(), 199);
    assert_eq!(newest_first, oldest_first);
    let found = get_when_ready(cluster, "/log?source=203.0.113.7");
    let sentences: Vec<&str> = found["items"][0]["events"]
        .as_array()
        .unwrap()
        .iter()
        .map(|event| event["sentence"].as_str().unwrap())
        .collect();
    assert!(
        sentences[0].ends_with("unblocked 203.0.113.7."),
        "{sentences:?}"
    );
}

/// The answers without fields that depend on the time of the request or are not in the log.
fn stable_answers(cluster: &Cluster, at: Option<u64>) -> Vec<Value> {
    let shown = REQUESTS.iter().map(|path| {
        let separator = if path.contains('?') { '&' } else { '?' };
        let at = at
            .map(|at| format!("{separator}at={at}"))
            .unwrap_or_default();
        let mut answer = get_when_ready(cluster, &format!("{path}{at}"));
        for name in ["now", "as_of"] {
            answer.as_object_mut().unwrap().remove(name);
        }
        for list in ["items", "blocks"] {
            let items = answer
                .get_mut(list)
                .and_then(Value::as_array_mut)
                .into_iter()
                .flatten();
            for item in items {
                drop(item.as_object_mut().unwrap().remove("enforced_on"));
            }
        }
        answer
    });
    shown.collect()
}

/// Repeats a request until the host has rebuilt the state that it needs.
fn get_when_ready(cluster: &Cluster, path: &str) -> Value {
    let mut body = Value::Null;
    wait_until("the host answers", || {
        let answer = cluster.api(0).call("GET", path).unwrap();
        assert!(
            answer.status == 200 || answer.body["code"] == "still_folding",
            "{path}: {:?}",
            answer.body
        );
        body = answer.body;
        answer.status == 200
    });
    body
}

fn json_of(data: &Path, arguments: &[&str]) -> Value {
    let mut command = Command::new(binary());
    let output = command
        .args(arguments)
        .args(["--format", "json", "--data"])
        .arg(data)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn block(cluster: &Cluster, number: u8) {
    assert_eq!(cluster.block(0, number), 201);
}
