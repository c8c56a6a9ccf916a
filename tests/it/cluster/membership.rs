//! Adding and removing hosts from the command line, as docs/hosts.md describes.

use std::path::PathBuf;
use std::process::{Command, Output};

use super::{Cluster, Host, free_address};
use crate::support::wait_until;
use crate::wire_cluster::binary;

#[test]
fn a_host_joins_a_dead_one_is_replaced_and_the_leader_is_removed() {
    let mut cluster = Cluster::start(3);
    assert_eq!(cluster.block(0, 1), 201);
    let leader = cluster.wait_for_leader(0);
    let dead = (leader + 1) % 3;
    let other = (leader + 2) % 3;

    // The join goes through a follower, which redirects it to the leader.
    let token = issue_token(&cluster, other);
    let joined = cluster.join(&token, other, "host4");
    assert!(joined.status.success(), "{joined:?}");
    let again = cluster.join(&token, leader, "host5");
    assert_eq!(
        again.status.code(),
        Some(3),
        "a token works only once: {again:?}"
    );
    let new = 3;
    cluster.restart(new);
    wait_until("the new host is a learner and has caught up", || {
        let row = cluster.status_of(leader, 3);
        row["role"] == "learner"
            && row["status"] == "active"
            && cluster
                .status(leader)
                .is_some_and(|status| status["applied"] == row["applied"])
    });

    // A dead host is removed, and the learner gets its vote.
    cluster.kill9(dead);
    let removed = remove_host(&cluster, other, dead);
    assert!(removed.status.success(), "{removed:?}");
    wait_until("the new host has its vote", || {
        cluster.status_of(leader, 3)["role"] == "follower"
    });
    let key = cluster.folder(new).join("ca.key");
    wait_until("the new host has the authority's key", || key.exists());
    assert_eq!(cluster.block(other, 2), 201);

    // The old leader transfers leadership to the new host and is removed.
    let transfer = transfer_leadership(&cluster, other, "host4");
    assert!(transfer.status.success(), "{transfer:?}");
    wait_until("the new host leads", || cluster.leader(other) == Some(new));
    // A new leader may not have the key yet. It must fetch it from any other voter.
    std::fs::remove_file(&key).unwrap();
    let removed = remove_host(&cluster, other, leader);
    assert!(removed.status.success(), "{removed:?}");
    wait_until("the old leader learns of its removal", || {
        reports_its_removal(&cluster, leader)
    });
    let refused = cluster.palisade(leader, &["unblock", "203.0.113.1"]);
    assert_eq!(refused.status.code(), Some(4), "{refused:?}");
    assert!(cluster.sigterm(leader).success());
    assert_eq!(cluster.block(other, 3), 201);
    wait_until("two hosts are left", || {
        cluster
            .status(other)
            .is_some_and(|status| status["hosts"].as_array().map(Vec::len) == Some(2))
    });

    // Removed hosts stay out and report it, and the new leader accepts other hosts.
    for removed_host in [leader, dead] {
        cluster.restart(removed_host);
        wait_until("a removed host reports it", || {
            reports_its_removal(&cluster, removed_host)
        });
        assert!(
            cluster
                .log(removed_host)
                .contains("was removed from the cluster"),
            "{}",
            cluster.log(removed_host)
        );
        let refused = cluster.palisade(removed_host, &["unblock", "203.0.113.1"]);
        assert_eq!(refused.status.code(), Some(4), "{refused:?}");
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("join again"),
            "{refused:?}"
        );
    }
    let token = issue_token(&cluster, other);
    let joined = cluster.join(&token, other, "host5");
    assert!(joined.status.success(), "{joined:?}");
    cluster.restart(4);
    wait_until("the new host has an unused id", || {
        cluster.status_of(other, 4)["status"] == "active"
    });
    let list = cluster.api(other).call("GET", "/blocks").unwrap().body;
    assert_eq!(list["total"], 3, "{list}");
    wait_until("the members are saved for a repair of the log", || {
        let saved_members =
            std::fs::read_to_string(cluster.data(other).join("members")).unwrap_or_default();
        let ids: Vec<&str> = saved_members
            .lines()
            .filter_map(|line| line.split(' ').next())
            .collect();
        ids == ["4", "5"]
    });
}

#[test]
fn leadership_is_transferred_from_any_host_or_refused_with_a_reason() {
    let mut cluster = Cluster::start(4);
    let leader = cluster.wait_for_leader(0);
    let [first, other] = [1, 2].map(|step| (leader + step) % 3);
    for (via, to) in [(first, other), (leader, first), (first, first)] {
        let output = transfer_leadership(&cluster, via, &(to + 1).to_string());
        assert!(output.status.success(), "{output:?}");
        wait_until("the host leads", || {
            (0..4).all(|host| cluster.leader(host) == Some(to))
        });
    }
    cluster.kill9(leader);
    wait_until("the others notice that a host is silent", || {
        cluster.status_of(first, leader)["status"] != "active"
    });
    let silent = (leader + 1).to_string();
    for (to, expected_text) in [
        ("4", "no vote"),
        ("9", "does not belong"),
        ("x", "not the id or name"),
        (&silent, "has not answered"),
    ] {
        let refused = transfer_leadership(&cluster, other, to);
        assert_ne!(refused.status.code(), Some(0), "{refused:?}");
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains(expected_text),
            "{refused:?}"
        );
    }
    assert_eq!(cluster.leader(other), Some(first), "leadership stays");
}

#[test]
fn join_tokens_are_revoked_and_survive_refused_joins() {
    let mut cluster = Cluster::start(1);
    let token = issue_token(&cluster, 0);
    let listed = cluster.palisade(0, &["cluster", "token", "list"]);
    let listed = String::from_utf8(listed.stdout).unwrap();
    let id = listed
        .lines()
        .nth(1)
        .unwrap()
        .split_whitespace()
        .next()
        .unwrap();
    assert!(
        !listed.contains(token.rsplit('.').next().unwrap()),
        "the secret is not listed: {listed}"
    );
    assert!(
        cluster
            .palisade(0, &["cluster", "token", "remove", id])
            .status
            .success()
    );
    let refused = cluster.join(&token, 0, "host2");
    assert_eq!(refused.status.code(), Some(3), "{refused:?}");
    let damaged = cluster.join(&token[..token.len() - 1], 0, "host2");
    assert_eq!(damaged.status.code(), Some(2), "{damaged:?}");
    let used = cluster.join_in(&issue_token(&cluster, 0), 0, "host2", cluster.folder(0));
    assert_eq!(used.status.code(), Some(3), "{used:?}");
    assert!(
        String::from_utf8_lossy(&used.stderr).contains("empty folder"),
        "{used:?}"
    );

    // A wrong address is refused, and the token stays valid.
    let token = issue_token(&cluster, 0);
    let folder = cluster._folder.path().join("host2");
    let founder = cluster.hosts[0].config.cluster.listen.to_string();
    for (address, code, expected_text) in [
        ("0.0.0.0:7100", 2, "cannot be reached"),
        (&founder, 3, "peers reach host 1 (host1)"),
    ] {
        let refused = cluster.join_at(&token, 0, "host2", folder.clone(), address);
        assert_eq!(refused.status.code(), Some(code), "{refused:?}");
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains(expected_text),
            "{refused:?}"
        );
    }
    let joined = cluster.join(&token, 0, "host2");
    assert!(joined.status.success(), "{joined:?}");
}

impl Cluster {
    /// Joins a new host through another one; `restart` starts it.
    pub(crate) fn join(&mut self, token: &str, via: usize, name: &str) -> Output {
        let folder = self._folder.path().join(name);
        let output = self.join_in(token, via, name, folder);
        if output.status.success() {
            self.add_stopped_host(name);
        }
        output
    }

    /// Adds the stopped host in the folder of this name.
    pub(super) fn add_stopped_host(&mut self, name: &str) {
        let configuration = self._folder.path().join(name).join("palisade.toml");
        let config = config::load(&configuration).unwrap();
        let log = self._folder.path().join(format!("{name}.log"));
        self.hosts.push(Host {
            configuration,
            config,
            log,
            process: None,
        });
    }

    fn join_in(&self, token: &str, via: usize, name: &str, folder: PathBuf) -> Output {
        self.join_at(token, via, name, folder, &free_address().to_string())
    }

    fn join_at(
        &self,
        token: &str,
        via: usize,
        name: &str,
        folder: PathBuf,
        address: &str,
    ) -> Output {
        self.join_command(via, name, folder, address)
            .args(["--token", token])
            .output()
            .unwrap()
    }

    /// The command that joins, without a token.
    pub(super) fn join_command(
        &self,
        via: usize,
        name: &str,
        folder: PathBuf,
        address: &str,
    ) -> Command {
        let via = self.hosts[via].config.cluster.listen.to_string();
        let console = free_address().port().to_string();
        let mut join = Command::new(binary());
        join.args(["cluster", "join", "--watch-only", "--via", &via]);
        join.args([
            "--name",
            name,
            "--address",
            address,
            "--console-port",
            &console,
            "--data",
        ]);
        join.arg(folder);
        join
    }

    pub(super) fn folder(&self, host: usize) -> PathBuf {
        self.hosts[host].configuration.parent().unwrap().to_owned()
    }
}

pub(crate) fn issue_token(cluster: &Cluster, host: usize) -> String {
    let issued = cluster.palisade(host, &["cluster", "token", "add"]);
    assert!(issued.status.success(), "{issued:?}");
    String::from_utf8(issued.stdout).unwrap().trim().to_owned()
}

pub(super) fn remove_host(cluster: &Cluster, host: usize, removed_host: usize) -> Output {
    cluster.palisade(host, &["host", "remove", &(removed_host + 1).to_string()])
}

fn reports_its_removal(cluster: &Cluster, host: usize) -> bool {
    let status = cluster.palisade(host, &["cluster", "status"]);
    status.status.code() == Some(4)
        && String::from_utf8_lossy(&status.stderr).contains("was removed")
}

fn transfer_leadership(cluster: &Cluster, host: usize, to: &str) -> Output {
    cluster.palisade(host, &["cluster", "transfer", "--to", to])
}
