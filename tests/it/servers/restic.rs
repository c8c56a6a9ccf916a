//! Backups in a restic repository, and a new cluster from them.

mod damage;
pub(super) mod protected;

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use traffic::namespaces::DemoNamespace::{Host1, Host2};

use super::Lab;
use super::lab::ELSEWHERE;
use crate::cluster::people::{ADA, PASSWORD};
use crate::support::{Scratch, output_of, wait_for, wait_until};
use crate::upgrade::unpack;

impl Lab {
    /// Adds the dataset `cloud` with these options and a job for it, and returns the password. The
    /// repository gets no cluster state unless the options ask for it.
    pub(super) fn add_repository(&self, options: &str) -> String {
        let state = if options.contains("--with-state") {
            ""
        } else {
            " --without-state"
        };
        let output = self.run(&format!(
            "backup dataset add cloud --host host2 --restic {options}{state}"
        ));
        self.run("backup job add nightly --dataset cloud");
        self.run("backup job pause nightly");
        output
            .lines()
            .next()
            .unwrap()
            .rsplit(' ')
            .next()
            .unwrap()
            .to_owned()
    }

    /// Runs the commands in a section of a page of the manual, as a user at the other cluster
    /// would.
    fn run_manual_section(&self, page: &str, heading: &str, variables: &[(&str, &str)]) -> String {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let page = fs::read_to_string(root.join("docs").join(page)).unwrap();
        let section = page.split_once(&format!("## {heading}\n")).unwrap().1;
        let script = section
            .split("```")
            .nth(1)
            .unwrap()
            .strip_prefix("sh")
            .unwrap();
        let folder = self.cluster.data(Host1).with_file_name("by-hand");
        fs::create_dir_all(&folder).unwrap();
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-ec", script])
            .current_dir(&folder)
            .env("RESTIC_CACHE_DIR", folder.join("cache"));
        output_of(shell.envs(variables.iter().copied()))
    }
}

#[test]
fn a_new_cluster_gets_its_state_and_its_servers_from_a_repository() {
    let Some(mut lab) =
        Lab::start("a_new_cluster_gets_its_state_and_its_servers_from_a_repository")
    else {
        return;
    };
    let repository = lab
        .cluster
        .data(Host1)
        .with_file_name("repository")
        .display()
        .to_string();
    lab.run("server add pbx1 --host host1 --template registrar --grace 1 --address 10.77.0.20");
    lab.shell_at(Host1, "pbx1", "echo saved > /mark");
    lab.run("user add ada@example.net --role administrator --no-mail");
    lab.run("deny 203.0.113.9");
    let password = lab.add_repository(&format!("{repository} --with-state --check"));
    lab.run("backup job run nightly");
    let backup = lab.rows("backup list").remove(0);
    assert_eq!(
        lab.run(&format!(
            "server cp pbx1:/mark - --from {}",
            backup["id"].as_str().unwrap()
        )),
        "saved\n"
    );
    let run = lab.items("/schedules/nightly/runs").remove(0);
    assert!(run["ended_at"].is_string(), "{run}");
    wait_for(2, "the state is backed up after the run", || {
        let at = lab.items("/datasets")[0]["repository"]["state_backed_up_at"].clone();
        at.as_str() > run["ended_at"].as_str()
    });
    for place in [Host1, Host2] {
        let mut search = Command::new("/usr/bin/grep");
        search
            .args(["-rlF", "-e", &password])
            .arg(lab.cluster.data(place));
        assert_eq!(search.output().unwrap().stdout, b"");
        assert!(!lab.cluster.log(place).contains(&password));
    }
    lab.add_other_cluster(false);
    lab.run_at(ELSEWHERE, "storage init --loop 1G");
    lab.lose_hosts();

    let variables = [
        ("RESTIC_REPOSITORY", repository.as_str()),
        ("RESTIC_PASSWORD", &password),
    ];
    lab.run_manual_section("backups.md", "Restore without Palisade", &variables);
    let by_hand = lab.cluster.data(Host1).with_file_name("by-hand");
    assert_eq!(
        fs::read_to_string(by_hand.join("pbx1/rootfs/mark")).unwrap(),
        "saved\n"
    );
    let line = format!("backup dataset add wrong --restic {repository} --password-stdin");
    let (code, output) = lab.attempt_with(ELSEWHERE, &line, "not this one\n");
    assert!(
        code != 0 && output.contains("password does not open"),
        "{output}"
    );
    assert!(lab.rows_at(ELSEWHERE, "backup dataset list").is_empty());

    lab.run_manual_section("disaster-recovery.md", "Everything is lost", &variables);
    recover_from_state(&mut lab, &by_hand.join("state"));
}

fn recover_from_state(lab: &mut Lab, state: &Path) {
    let line = format!("recover --from-state {}", state.display());
    assert!(
        lab.attempt(ELSEWHERE, &line)
            .1
            .contains("stop the host first")
    );
    lab.run_at(ELSEWHERE, "network remove SPARE");
    lab.cluster.kill(ELSEWHERE);
    let output = lab.run_at(ELSEWHERE, &line);
    assert!(
        output.contains("users: 1\n") && output.contains("switched off: job nightly"),
        "{output}"
    );
    assert!(
        lab.attempt(ELSEWHERE, &line)
            .1
            .contains("has users already")
    );
    lab.cluster.restart(ELSEWHERE);
    wait_for(2, "the repository's backup is listed", || {
        lab.cluster
            .get(ELSEWHERE, "/backups")
            .to_string()
            .contains("pbx1")
    });
    assert_eq!(
        lab.rows_at(ELSEWHERE, "user list")[0]["email"],
        "ada@example.net"
    );
    wait_for(2, "the attacker stays out", || {
        lab.cluster
            .kernel_blocks(ELSEWHERE, [203, 0, 113, 9].into())
    });
    let restored = lab.run_at(ELSEWHERE, "backup restore pbx1");
    assert!(
        restored.contains("10.77.0.20") && restored.contains("--trunks on"),
        "{restored}"
    );
    lab.register_at("10.77.0.20");
    assert_eq!(lab.shell_at(ELSEWHERE, "pbx1", "cat /mark"), "saved\n");
    let export = state.with_file_name("pbx1.tar.zst");
    let backup = lab.rows_at(ELSEWHERE, "backup list").remove(0);
    lab.run_at(
        ELSEWHERE,
        &format!(
            "backup export {} --out {}",
            backup["id"].as_str().unwrap(),
            export.display()
        ),
    );
    let mut tar = Command::new("/usr/bin/tar");
    assert_eq!(
        output_of(tar.arg("-xOf").arg(export).arg("rootfs/mark")),
        "saved\n"
    );
}

#[test]
fn a_state_and_an_export_of_format_1_open_completely() {
    let Some(mut lab) = Lab::bare("a_state_and_an_export_of_format_1_open_completely") else {
        return;
    };
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("data");
    lab.add_other_cluster(false);
    lab.run_at(ELSEWHERE, "storage init --loop 1G");
    lab.run_at(ELSEWHERE, "network remove SPARE");
    lab.cluster.kill(ELSEWHERE);
    lab.run_at(
        ELSEWHERE,
        &format!("recover --from-state {}/state-1", stored.display()),
    );
    lab.cluster.restart(ELSEWHERE);
    wait_for(2, "the host leads", || {
        !lab.cluster.status(ELSEWHERE)["leader"].is_null()
    });
    assert!(lab.run_at(ELSEWHERE, "blocks").contains("198.51.100.0/24"));
    assert!(
        lab.run_at(ELSEWHERE, "settings show")
            .contains("rule dns: observe")
    );
    assert!(
        lab.run_at(ELSEWHERE, "audit list")
            .contains("cluster.restore")
    );
    assert_eq!(lab.rows_at(ELSEWHERE, "backup job list").len(), 4);

    let old = Scratch::new("state");
    unpack("format-14.tar.gz", old.path());
    let code = fs::read_to_string(old.path().join("ada.recovery-code")).unwrap();
    let sign_in = |code: &str| {
        let body = json!({ "email": ADA, "password": PASSWORD, "code": code }).to_string();
        let mut curl = lab.cluster.network.command_in(ELSEWHERE, "/usr/bin/curl");
        output_of(curl.args([
            "-s",
            "--json",
            &body,
            "http://127.0.0.1:8443/api/v1/session",
        ]))
    };
    assert!(
        sign_in("0").contains("wrong_code"),
        "password and seed open"
    );
    assert!(sign_in(code.trim()).contains("csrf_token"));

    wait_until("the import is accepted", || {
        lab.attempt(
            ELSEWHERE,
            &format!(
                "server import {}/export-1.tar.zst --no-start",
                stored.display()
            ),
        )
        .0 == 0
    });
    assert_eq!(
        lab.run_at(ELSEWHERE, "server cp stored:/srv/mark -"),
        "kept\n"
    );
    assert_eq!(
        lab.rows_at(ELSEWHERE, "server list")[0]["network"],
        "FOURTEEN"
    );
}
