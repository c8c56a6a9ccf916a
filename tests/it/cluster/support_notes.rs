//! Notes of remote support reach the audit log. `tests/labs/package` tries OpenSSH and systemd.

use std::fs;

use serde_json::{Value, json};

use super::Cluster;
use crate::support::wait_until;

#[test]
fn a_note_from_before_the_start_is_recorded_once_and_a_damaged_one_holds_up_nothing() {
    let mut cluster = Cluster::make(1);
    let folder = cluster.data(0).join("support");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("1.json"), "{").unwrap();
    let id = [7; 16];
    let note = json!({ "id": id, "at": 1, "step": "Open", "by": "ada", "from": "127.0.0.1", "detail": "key=SHA256:abc" });
    // As after a crash between the submission and the removal of the file.
    for name in ["2.json", "3.json"] {
        fs::write(folder.join(name), note.to_string()).unwrap();
    }
    cluster.restart(0);
    wait_until("the notes are submitted", || {
        !folder.join("3.json").exists()
    });
    let listed = cluster
        .palisade(0, &["audit", "list", "support", "--format", "jsonl"])
        .stdout;
    let record: Value = serde_json::from_slice(&listed).expect("one record");
    assert_eq!(
        [&record["action"], &record["actor"]["name"]],
        ["support.open", "ada"]
    );
    assert_eq!(record["path"], "support/open key=SHA256:abc");
    wait_until("the damaged note is named", || {
        cluster
            .api(0)
            .call("GET", "/tasks")
            .unwrap()
            .body
            .to_string()
            .contains("1.json")
    });
}

#[test]
fn wrong_keys_times_and_accounts_open_nothing() {
    let cluster = Cluster::make(1);
    let key = cluster.folder(0).join("host.key");
    for (arguments, expected) in [
        (["4h", "root"], "is a private key"),
        (["8d", "root"], "7d at most"),
        (["soon", "root"], "not a time, such as"),
        (["4h", "*"], "not the name of an account"),
    ] {
        let [time, user] = arguments;
        let printed = cluster.output_text(
            0,
            &[
                "support",
                "open",
                "--key",
                key.to_str().unwrap(),
                "--for",
                time,
                "--user",
                user,
            ],
        );
        assert!(printed.contains(expected), "{printed}");
    }
    assert!(!cluster.data(0).exists());
}
