//! The audit log of a real host, from the shell.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

mod syslog;

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::{Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

const ADA: &str = "ada@example.net";

#[test]
fn an_unblock_is_in_the_export_at_once_and_sealed_later() {
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| {
        text + "\n[log]\nchapter_entries = 64\nkeep_entries = 1\n"
    });
    cluster.restart(0);
    cluster.wait_until_all_active();
    let token = add_ada(&cluster);
    run(&cluster, "block 192.0.2.1");
    run(&cluster, &format!("unblock 192.0.2.1 --token-file {token}"));
    let offline = || {
        output_of(
            Command::new(binary())
                .args(["audit", "export", "--data"])
                .arg(cluster.data(0)),
        )
    };
    for file in [offline(), run(&cluster, "audit export")] {
        let unblock = unblock_in(&file);
        let report = verify(&file, &[]).unwrap();
        assert_eq!(unblock["actor"]["name"], "Ada Lovelace");
        // The automatic seal at midnight may have come first.
        let sealed: u64 = word_after(&report, "sealed up to entry ").parse().unwrap();
        assert_eq!(
            unblock["sealed"],
            unblock["seq"].as_u64().unwrap() <= sealed,
            "{report}"
        );
        verify(&file.replace("Lovelace", "Byron"), &[]).unwrap_err();
    }

    for number in 1..=64 {
        assert_eq!(cluster.block(0, number), 201);
    }
    wait_until("the unblock is sealed", || {
        unblock_in(&run(&cluster, "audit export --records"))["sealed"] == true
    });
    let report = verify(&offline(), &[]).unwrap();
    let seal = word_after(&report, "newest seal ");
    let key = word_after(&report, "with key ");
    let file = run(&cluster, "audit export");
    verify(&file, &["--seal", seal, "--key", key]).unwrap();
    assert!(
        verify(&file, &["--seal", key])
            .unwrap_err()
            .contains("from another log")
    );
    assert!(
        verify(&file, &["--key", seal])
            .unwrap_err()
            .contains("is not signed with")
    );
    let pseudonymised = run(&cluster, "audit export --pseudonymise");
    assert!(
        !pseudonymised.contains(ADA)
            && verify(&pseudonymised, &[])
                .unwrap_err()
                .contains("without their proof")
    );

    assert_eq!(
        cluster
            .palisade(0, &["audit", "retention", "90d", "--token-file", &token])
            .status
            .code(),
        Some(3)
    );
    wait_until("the refusal is recorded", || {
        run(
            &cluster,
            &format!("audit list --user {ADA} --result denied"),
        )
        .contains("/audit/retention: forbidden")
    });
    run(&cluster, &format!("user remove {ADA}"));
    let list = run(&cluster, "audit list 192.0.2.1 --since 7d");
    assert!(
        list.contains("Ada Lovelace <ada@example.net> with token \"desk\" from 127."),
        "{list}"
    );
    assert_eq!(
        run(&cluster, "audit list address.block --format jsonl")
            .lines()
            .count(),
        65
    );
    assert!(run(&cluster, "audit retention 400d").contains("400 days"));
}

/// A record is rebuilt from its events, so later versions must produce exactly the same record.
#[test]
fn stored_exports_of_every_format_verify() {
    for format in [1, 2] {
        let path = format!(
            "{}/it/audit/format-{format}.jsonl",
            env!("CARGO_MANIFEST_DIR")
        );
        assert!(
            verify(&fs::read_to_string(path).unwrap(), &[])
                .unwrap()
                .contains("newest seal")
        );
    }
}

/// Adds an operator, and returns the file with her token.
fn add_ada(cluster: &Cluster) -> String {
    wait_until("the host has its key and its level", || {
        let dump = cluster.dump(0);
        dump.contains("LevelRaised") && dump.contains("HostKeyAnnounced")
    });
    run(
        cluster,
        &format!(
            "user add {ADA} --role operator --first-name Ada --last-name Lovelace --send-link"
        ),
    );
    let file = cluster.data(0).with_file_name("token");
    fs::write(
        &file,
        run(cluster, &format!("token create desk --user {ADA}")),
    )
    .unwrap();
    file.to_str().unwrap().to_owned()
}

fn run(cluster: &Cluster, command_line: &str) -> String {
    let output = cluster.palisade(0, &command_line.split(' ').collect::<Vec<_>>());
    assert!(output.status.success(), "{command_line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn verify(text: &str, options: &[&str]) -> Result<String, String> {
    let folder = Scratch::new("audit");
    let file = folder.path().join("audit.jsonl");
    fs::write(&file, text).unwrap();
    let output = Command::new(binary())
        .args(["audit", "verify"])
        .arg(file)
        .args(options)
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() {
        Ok(printed)
    } else {
        Err(printed)
    }
}

fn unblock_in(file: &str) -> Value {
    serde_json::from_str(
        file.lines()
            .find(|line| line.contains("address.unblock"))
            .unwrap(),
    )
    .unwrap()
}

fn word_after<'a>(text: &'a str, prefix: &str) -> &'a str {
    text.split_once(prefix)
        .unwrap()
        .1
        .split([':', '\n'])
        .next()
        .unwrap()
}
