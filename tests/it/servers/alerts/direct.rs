//! The alerts that the log cannot record, which a host sends by itself.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use traffic::namespaces::Place::{self, Host1, Host2, Host3};

use super::{DEADLINES, RECIPIENT, Site};
use crate::support::{KilledOnDrop, output_of, wait_for};

/// The last commit whose hosts cannot read alerts.
const OLDER_COMMIT: &str = "6938d802";

impl Site {
    /// Asserts that one mail and one incident have told of an alert's beginning, and of its end.
    fn was_sent_once(&self, alert: &Value, title: &str) {
        assert_eq!(self.mail.mails_to(RECIPIENT, title).len(), 2);
        assert_eq!([false, true].map(|has_ended| self.mails_about(alert, has_ended)), [1, 1]);
        let mut bodies = self.webhook.bodies();
        bodies.retain(|body| body["alert"]["id"] == alert["id"]);
        // The webhook refuses its first message, which then comes again.
        bodies.dedup();
        let types = Vec::from_iter(bodies.iter().map(|body| &body["type"]));
        assert_eq!(types, [&alert["kind"], &Value::from("alert-ended")]);
    }

    /// Waits until the outbox has delivered a new alert, which comes after any duplicate.
    fn pass_an_alert_through_the_log(&self) {
        self.run("settings mode watch");
        self.tells_of(&[("watch-only", "")]);
    }
}

#[test]
fn a_cluster_without_a_majority_is_mailed_once_also_if_the_sender_restarts() {
    let Some(mut site) = Site::bare("a_cluster_without_a_majority_is_mailed_once") else { return };
    site.lab.cluster.kill(Host2);
    site.lab.cluster.kill(Host3);
    let alert = site.tells_of(&[("no-leader", "")]);
    assert!(alert["text"].as_str().unwrap().ends_with("host1 gets no answer from host2, host3"), "{alert}");
    let file = site.lab.cluster.data(Host1).join("direct-alerts.json");
    wait_for(DEADLINES, "the host has saved that it has sent the alert", || {
        fs::read_to_string(&file).is_ok_and(|saved| saved.contains("\"waiting\":[]"))
    });
    for place in Place::HOSTS {
        site.lab.cluster.restart_with(place, &[]);
    }
    site.reaches_all(("no-leader", ""), true);
    site.pass_an_alert_through_the_log();
    site.was_sent_once(&alert, "No Leader");
}

/// Builds the program of [`OLDER_COMMIT`] below `target/older`, unless it is there.
fn older_binary() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let folder = root.join("target/older").join(OLDER_COMMIT);
    let binary = folder.join("target/debug/palisade");
    if !binary.exists() {
        fs::create_dir_all(&folder).unwrap();
        let archive = folder.join("source.tar");
        output_of(Command::new("git").args(["archive", OLDER_COMMIT, "-o"]).arg(&archive).current_dir(root));
        output_of(Command::new("tar").arg("-xf").arg(&archive).current_dir(&folder));
        let build = "build --locked --workspace --bin palisade --target-dir target".split(' ');
        let mut cargo = Command::new(env!("CARGO"));
        output_of(cargo.args(build).env_remove("RUSTC_WORKSPACE_WRAPPER").current_dir(&folder));
    }
    binary
}

#[test]
#[ignore = "builds an older version: make test-alerts"]
fn a_host_of_an_older_version_is_mailed_by_one_of_the_two_others() {
    let Some(mut site) = Site::bare("a_host_of_an_older_version_is_mailed") else { return };
    let older = older_binary();
    // A cluster's level never falls, so the hosts begin again with empty logs.
    for place in Place::HOSTS {
        site.lab.cluster.kill(place);
        fs::remove_dir_all(site.lab.cluster.data(place)).unwrap();
    }
    let file = site.lab.cluster.data(Host3).with_file_name("palisade.toml");
    let (text, older_file) = (fs::read_to_string(&file).unwrap(), file.with_file_name("older.toml"));
    fs::write(&older_file, text.replace("[alerts]\npatience_seconds = 2\n", "")).unwrap();
    let mut serve = site.lab.cluster.network.run_in(Host3, older);
    serve.args(["serve", "--config"]).arg(older_file).stdout(Stdio::null());
    let older_host = KilledOnDrop(serve.spawn().unwrap());
    // The older host is part of the first majority, so the level waits for it.
    site.lab.cluster.restart(Host1);
    wait_for(DEADLINES, "two hosts have a leader", || !site.lab.cluster.status(Host1)["leader"].is_null());
    site.lab.cluster.restart(Host2);
    wait_for(DEADLINES, "the cluster is whole", || site.lab.cluster.is_whole());
    site.name_operator();

    let version = ("version", "host3");
    let alert = site.tells_of(&[version]);
    drop(older_host);
    site.lab.cluster.restart(Host3);
    site.reaches_all(version, true);
    site.pass_an_alert_through_the_log();
    site.was_sent_once(&alert, "Older Version");
}
