//! Repositories on restic's own server, which deletes nothing, or cannot write at all.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use traffic::namespaces::DemoNamespace::{Host1, Office};

use super::Lab;
use crate::servers::lab::OWN_SERVERS;
use crate::support::{output_of, wait_for, wait_until};

const PROGRAM: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/tools/restic-13/usr/bin/restic-rest-server"
);
const ADDRESS: &str = "10.77.0.50:8000";

/// restic's REST server, which runs in the office's namespace.
pub(in crate::servers) struct RestServer {
    process: Child,
    pub(in crate::servers) folder: PathBuf,
    /// The options of `backup dataset add` after `--restic`.
    pub(in crate::servers) options: String,
}

impl RestServer {
    /// The server has one user, whose name is also its password. With `reader`, its folder is
    /// mounted read-only.
    pub(in crate::servers) fn start(lab: &Lab, user: &str) -> Self {
        let folder = lab.cluster.data(Host1).with_file_name("rest");
        let keys = folder.with_extension("env");
        let users = folder.with_extension("users");
        fs::create_dir_all(&folder).unwrap();
        fs::write(
            &keys,
            format!("RESTIC_REST_USERNAME={user}\nRESTIC_REST_PASSWORD={user}\n"),
        )
        .unwrap();
        let hash = output_of(Command::new("sh").args([
            "-c",
            "printf $0 | openssl sha1 -binary | base64",
            user,
        ]));
        fs::write(&users, format!("{user}:{{SHA}}{hash}")).unwrap();
        let mode = if user == "reader" { "ro" } else { "rw" };
        let script = format!(
            r#"mount --bind -o {mode} "$1" "$1" && exec "$0" --append-only --listen {ADDRESS} --path "$1" --htpasswd-file "$2""#
        );
        let mut server = lab.cluster.network.command_in(Office, "/usr/bin/unshare");
        server
            .args(["--mount", "sh", "-c", &script, PROGRAM])
            .args([&folder, &users]);
        let process = server
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let server = Self {
            process,
            folder,
            options: format!("rest:http://{ADDRESS}/ --env-file {}", keys.display()),
        };
        wait_until("the server listens", || {
            output_of(
                lab.cluster
                    .network
                    .command_in(Office, "/bin/ss")
                    .arg("-ltn"),
            )
            .contains(ADDRESS)
        });
        server
    }
}

impl Drop for RestServer {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[test]
#[ignore = "waits a minute for a proof"]
fn an_append_only_repository_keeps_and_lists_all_backups_and_they_are_proven() {
    let test = "an_append_only_repository_keeps_and_lists_all_backups_and_they_are_proven";
    let Some(mut lab) = Lab::bare_with(test, OWN_SERVERS) else {
        return;
    };
    lab.add_pools("1G");
    let server = RestServer::start(&lab, "writer");
    lab.run("server add pbx1 --host host1 --template registrar --grace 1");
    lab.add_repository(&format!("{} --keep-last 1", server.options));
    for mark in ["one", "two", "three"] {
        lab.shell_at(Host1, "pbx1", &format!("echo {mark} >/mark"));
        lab.run("backup job run nightly");
    }
    assert!(lab.run_when_repository_is_free("backup dataset check cloud"));
    let mark = |backup: serde_json::Value| {
        lab.run(&format!(
            "server cp pbx1:/mark - --from {}",
            backup["id"].as_str().unwrap()
        ))
    };
    assert_eq!(
        String::from_iter(lab.rows("backup list").into_iter().map(mark)),
        "three\ntwo\none\n"
    );
    assert_eq!(
        fs::read_dir(server.folder.join("index")).unwrap().count(),
        3,
        "no pruning has added files"
    );

    lab.run("readiness defaults --prove-every 1m");
    wait_for(4, "a backup is proven", || {
        lab.server("pbx1")["safety"]["backup_proven_at"].is_string()
    });
    let output = ["backup dataset list", "backup list", "readiness", "alerts"]
        .map(|line| lab.attempt(Host1, line).1)
        .concat();
    println!("{output}");
    assert!(
        [
            "its server deletes nothing",
            "passed 2",
            "1 of 1; longest ago pbx1"
        ]
        .iter()
        .all(|phrase| output.contains(phrase))
    );
    assert!(
        !output.contains("dataset cloud")
            && lab
                .rows("tasks")
                .iter()
                .all(|task| task["state"] != "failed")
    );
}
