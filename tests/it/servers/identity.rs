//! A machine with real cloud-init keeps its identity, however it is brought back.

use std::fs;

use traffic::namespaces::DemoNamespace::{self, Host1};

use super::Lab;
use super::lab::{ELSEWHERE, EMULATION_STARVES_HOSTS, ENGINE_HOSTS};
use crate::support::wait_for;

const DISK: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/tools/cloud-disk/disk.qcow2"
);
const USER_DATA: &str = "#cloud-config\nwrite_files: [{path: /etc/pbx.conf, content: \"factory\\n\"}]\nbootcmd: ['true']\n";
/// Prints one line for each part of a machine's identity.
const IDENTITY: &str = "grep ^root: /etc/shadow; cat /etc/pbx.conf /etc/ssh/ssh_host_ed25519_key.pub /sys/class/dmi/id/product_uuid /etc/machine-id";

impl Lab {
    /// A VM's identity, once cloud-init has finished.
    fn identity_at(&self, place: DemoNamespace, name: &str) -> String {
        wait_for(20, "the guest agent answers", || {
            self.command(place, &format!("server exec {name}"))
                .args(["--", "true"])
                .output()
                .unwrap()
                .status
                .success()
        });
        self.shell_at(
            place,
            name,
            &format!("until [ -e /run/cloud-init/result.json ]; do sleep 2; done; {IDENTITY}"),
        )
    }
}

fn with_input(lab: &Lab, place: DemoNamespace, line: &str, input: &str) {
    let (code, output) = lab.attempt_with(place, line, input);
    assert_eq!(code, 0, "{output}");
}

/// Runs a command that creates a VM, returns the VM's identity, and deletes the VM again.
fn identity_after(lab: &Lab, place: DemoNamespace, line: &str, name: &str) -> String {
    lab.run_at(place, line);
    let identity = lab.identity_at(place, name);
    println!("after `{line}`:\n{identity}");
    lab.run_at(place, &format!("server remove {name} --yes"));
    identity
}

#[test]
#[ignore = "boots Debian seven times under emulation"]
fn a_machine_comes_back_as_the_same_system_and_only_its_clone_is_new() {
    let test = "a_machine_comes_back_as_the_same_system_and_only_its_clone_is_new";
    let Some(mut lab) = Lab::bare_with_long_lease(test, "", EMULATION_STARVES_HOSTS) else {
        return;
    };
    lab.without_default_copies(
        "Each of the machines that come back would be copied in full, and is deleted at once.",
    );
    lab.add_pools_at(&ENGINE_HOSTS, "--kind qcow2", false);
    lab.add_other_cluster(false);
    lab.run_at(ELSEWHERE, "storage init --kind qcow2");
    let [user_data, repository, export] = ["user-data", "repository", "pbx.tar.zst"].map(|name| {
        lab.cluster
            .data(Host1)
            .with_file_name(name)
            .display()
            .to_string()
    });
    fs::write(&user_data, USER_DATA).unwrap();
    let disk = fs::canonicalize(DISK).expect("`scripts/setup.sh hosting` builds it");
    let machine = "--engine qemu --allow-emulation --memory 512M --grace 1 --address 10.77.0.20 --root-password-stdin";
    with_input(
        &lab,
        Host1,
        &format!(
            "server add pbx {machine} --image {} --user-data {user_data}",
            disk.display()
        ),
        "the first word",
    );
    let first = lab.identity_at(Host1, "pbx");
    assert!(
        !lab.shell_at(Host1, "pbx", "dmesg")
            .contains("invalid opcode"),
        "the processor model is whole"
    );
    with_input(&lab, Host1, "server password pbx", "the second word");
    let original = lab.shell_at(
        Host1,
        "pbx",
        &format!("echo edited >/etc/pbx.conf; sync; {IDENTITY}"),
    );
    let differences = |other: &str| {
        original
            .lines()
            .zip(other.lines())
            .filter(|(candidate, other)| candidate != other)
            .count()
    };
    assert_eq!(differences(&first), 2, "{first}");

    let password = lab.add_repository(&repository);
    lab.pair("");
    for line in [
        "backup dataset add vault",
        "backup job add local --dataset vault",
        "replication add geo --to-site offsite --every 24h --no-measure",
        "backup job run nightly",
        "backup job run local",
        "replication run geo",
        "replication pause geo",
        "backup job pause local",
        &format!("server export pbx --out {export}"),
        "server stop pbx",
    ] {
        lab.run(line);
    }
    assert_eq!(
        differences(&identity_after(
            &lab,
            Host1,
            "server clone pbx twin",
            "twin"
        )),
        5
    );
    for dataset in ["vault", "cloud"] {
        let backup = lab
            .rows(&format!("backup list --dataset {dataset}"))
            .remove(0);
        let line = format!(
            "backup restore {} --as again",
            backup["id"].as_str().unwrap()
        );
        assert_eq!(identity_after(&lab, Host1, &line, "again"), original);
    }
    assert_eq!(
        identity_after(
            &lab,
            Host1,
            &format!("server import {export} --as again"),
            "again"
        ),
        original
    );

    lab.lose_hosts();
    lab.lose_disks(&DemoNamespace::HOSTS);
    with_input(
        &lab,
        ELSEWHERE,
        &format!("backup dataset add cloud --password-stdin --restic {repository}"),
        &password,
    );
    assert_eq!(
        identity_after(&lab, ELSEWHERE, "backup restore pbx --network SPARE", "pbx"),
        original
    );
    lab.run_at(ELSEWHERE, "site map main LAN --to SPARE");
    lab.run_at(
        ELSEWHERE,
        "site takeover main pbx --i-know-the-source-is-off",
    );
    lab.run_at(ELSEWHERE, "server start pbx");
    assert_eq!(lab.identity_at(ELSEWHERE, "pbx"), original);
}
