//! A host with more attacks than one segment holds gives the same answers from its checkpoint, from
//! its log alone, and about the past.

#![cfg(test)]

use std::fs;

use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::wait_until;

/// One full segment, which checkpoints store separately, and a partial one.
const ATTACKS: u64 = 70_000;
/// The compared requests. The seeded attacks end at the time of writing, so none leaves these time
/// windows during the test.
const REQUESTS: [&str; 7] = [
    "/attacks?per=100&page=30",
    "/attacks?q=ua:scanner+type:OPTIONS+-country:PL&sort=at",
    "/attacks?q=from:45.0.0.0/8",
    "/attacks/sources?per=100",
    "/stats/endpoints",
    "/stats/countries",
    "/stats/rate?seconds=86400",
];

#[test]
fn a_host_with_many_attacks_answers_the_same_with_and_without_its_checkpoint() {
    let mut cluster = Cluster::seeded(ATTACKS);
    cluster.restart(0);
    cluster.wait_until_all_active();
    let first = answers(&cluster, "");
    assert_eq!(first[0]["total"], ATTACKS);
    wait_until("the attacks are in the checkpoint", || {
        checkpoint_index(&cluster) >= ATTACKS
    });

    assert!(cluster.sigterm(0).success());
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert!(
        cluster.log(0).contains("saved=700"),
        "the host starts from the checkpoint"
    );
    assert_same_answers(&answers(&cluster, ""), &first, "from the checkpoint");

    assert!(cluster.sigterm(0).success());
    fs::remove_dir_all(cluster.data(0).join("projections.sled")).unwrap();
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert_same_answers(&answers(&cluster, ""), &first, "from the log");
    let state = cluster.wait_for_one_state();
    assert_same_answers(
        &answers(&cluster, &format!("at={}", state.applied)),
        &first,
        "about the past",
    );
}

/// The last entry in the checkpoint of the host's read models.
fn checkpoint_index(cluster: &Cluster) -> u64 {
    let projections = cluster.api(0).call("GET", "/projections").unwrap().body;
    let views = projections["items"]
        .as_array()
        .unwrap()
        .iter()
        .find(|item| item["name"] == "views");
    views.unwrap()["checkpoint"].as_u64().unwrap_or_default()
}

/// Compares the answers item by item, since a failure that prints all of them is too long to read.
fn assert_same_answers(answers: &[Value], expected: &[Value], when: &str) {
    for ((answer, expected), path) in answers.iter().zip(expected).zip(REQUESTS) {
        let items = |answer: &Value| answer["items"].as_array().unwrap().clone();
        for (item, expected) in items(answer).iter().zip(&items(expected)) {
            assert_eq!(item, expected, "{path}, {when}");
        }
        assert_eq!(answer["total"], expected["total"], "{path}, {when}");
    }
}

/// The answers without the time at which they were given.
fn answers(cluster: &Cluster, extra_query: &str) -> Vec<Value> {
    let answer = |path: &&str| {
        let separator = if path.contains('?') { '&' } else { '?' };
        let mut last = None;
        // A query about the past is answered once the log has been read that far.
        wait_until("the host has read its past", || {
            let answer = cluster
                .api(0)
                .call("GET", &format!("{path}{separator}{extra_query}"))
                .unwrap();
            let is_ready = answer.body["code"] != "still_folding";
            last = Some(answer);
            is_ready
        });
        let mut answer = last.unwrap();
        assert_eq!(answer.status, 200, "{path}: {:?}", answer.body);
        answer
            .body
            .as_object_mut()
            .unwrap()
            .retain(|name, _| name != "now" && name != "as_of");
        answer.body
    };
    REQUESTS.iter().map(answer).collect()
}
