//! The cluster `main` of three hosts, and its site `offsite` of one.

mod faults;

use std::io::Write;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2};

use super::Lab;
use super::lab::ELSEWHERE;
use crate::support::{output_of, wait_for, wait_until};

const ADDRESS: &str = "10.77.0.20";

impl Lab {
    /// Runs a command that reads this text, and returns its exit code and all that it prints.
    pub(super) fn attempt_with(
        &self,
        place: DemoNamespace,
        line: &str,
        input: &str,
    ) -> (i32, String) {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(input.as_bytes()).unwrap();
        drop(writer);
        let output = self.command(place, line).stdin(reader).output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    /// Pairs the two clusters, with `policy` as further arguments of the invitation, and returns
    /// the invitation.
    pub(super) fn pair(&self, policy: &str) -> String {
        let invitation =
            output_of(&mut self.command(ELSEWHERE, format!("site invite main {policy}").trim()));
        let (code, output) = self.attempt_with(Host1, "site add offsite", &invitation);
        assert_eq!(code, 0, "{output}");
        invitation
    }

    /// A cluster with the server `pbx1`, and a paired site.
    pub(super) fn add_site(&mut self) -> String {
        self.run(&format!(
            "server add pbx1 --host host1 --template registrar --grace 1 --address {ADDRESS}"
        ));
        self.add_other_cluster(false);
        self.run_at(ELSEWHERE, "storage init --loop 1G");
        self.pair("")
    }

    /// Runs a line of the shell in a server, in the cluster of this host.
    pub(super) fn shell_at(&self, place: DemoNamespace, name: &str, line: &str) -> String {
        output_of(
            self.command(place, &format!("server exec {name}"))
                .args(["--", "sh", "-c", line]),
        )
    }

    fn server_at(&self, place: DemoNamespace) -> Value {
        self.cluster.items(place, "/vps").pop().unwrap_or_default()
    }
}

#[test]
fn a_site_is_paired_drills_takes_over_and_gives_the_server_back() {
    let Some(mut lab) = Lab::start("a_site_is_paired_drills_takes_over_and_gives_the_server_back")
    else {
        return;
    };
    lab.run("deny 203.0.113.9");
    let invitation = lab.add_site();
    assert_eq!(invitation.lines().count(), 1, "{invitation}");
    let (code, output) = lab.attempt_with(Host2, "site add again", &invitation);
    assert!(code != 0 && output.contains("was used already"), "{output}");

    lab.run("replication add geo --to-site offsite --every 24h --no-measure");
    lab.run("replication pause geo");
    for (text, sync) in [("one", "FULL"), ("two", "INCR")] {
        lab.shell_at(Host1, "pbx1", &format!("echo {text} > /mark"));
        let run = lab.run("replication run geo");
        assert!(run.contains(sync), "{run}");
    }
    assert_eq!(
        [Host1, ELSEWHERE].map(|place| lab.rows_at(place, "site points").len()),
        [2, 2]
    );
    let drill = lab.run_at(ELSEWHERE, "site drill main pbx1");
    assert!(drill.contains("answered SIP"), "{drill}");

    let mac = lab.server("pbx1")["mac"].clone();
    lab.shell_at(Host1, "pbx1", "echo not copied > /mark");
    lab.set_cable(ELSEWHERE, "down");
    take_over(&lab);
    assert_eq!(lab.server_at(ELSEWHERE)["mac"], mac);
    lab.set_cable(ELSEWHERE, "up");
    wait_for(2, "the source stops its own copy", || {
        lab.container_count(Host1) == 0
    });
    lab.assert_refused(
        "server start pbx1",
        3,
        "palisade site failback offsite pbx1",
    );
    lab.register_at(ADDRESS);
    fail_back(&lab);
}

fn take_over(lab: &Lab) {
    let line = "site takeover main pbx1 --i-know-the-source-is-off";
    assert_eq!(lab.attempt(ELSEWHERE, "site takeover main pbx1").0, 2);
    let (code, output) = lab.attempt(ELSEWHERE, line);
    assert!(
        code == 3 && output.contains("palisade site map main LAN --to"),
        "{output}"
    );
    lab.run_at(ELSEWHERE, "site map main LAN --to SPARE");
    lab.run_at(ELSEWHERE, line);
    assert_eq!(
        lab.shell_at(ELSEWHERE, "pbx1", "cat /mark; echo at the site > /mark"),
        "two\n"
    );
}

fn fail_back(lab: &Lab) {
    wait_for(2, "the source's attackers stay out", || {
        lab.cluster
            .kernel_blocks(ELSEWHERE, [203, 0, 113, 9].into())
    });
    lab.run("site failback offsite --all");
    let failback = lab
        .rows("tasks")
        .into_iter()
        .find(|task| task["kind"] == "site_failback")
        .unwrap();
    assert_eq!(failback["sync"], "incremental", "{failback}");
    lab.register_at(ADDRESS);
    assert_eq!(lab.shell_at(Host1, "pbx1", "cat /mark"), "at the site\n");
    wait_until("the site removes its server", || {
        lab.server_at(ELSEWHERE).is_null()
    });
    wait_until("the next copy is accepted", || {
        lab.attempt(Host1, "replication run geo").0 == 0
    });
    let copy = lab
        .rows("tasks")
        .into_iter()
        .find(|task| task["site"] == "offsite")
        .unwrap();
    assert_eq!(copy["sync"], "incremental", "{copy}");
    lab.run("server rollback pbx1 left-behind-1");
    assert_eq!(lab.shell_at(Host1, "pbx1", "cat /mark"), "not copied\n");
}
