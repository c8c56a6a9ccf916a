//! Replacing the cluster's certificate authority from the command line, and automatic renewal of
//! certificates.

use std::fs;
use std::process::Command;

use super::Cluster;
use super::membership::issue_token;
use crate::support::wait_until;

#[test]
fn of_concurrent_rotations_only_one_succeeds() {
    let cluster = Cluster::start(3);
    let rotate = |host| cluster.palisade(host, &["cluster", "authority", "rotate"]);
    let outputs = std::thread::scope(|scope| {
        let rotations = [0, 1, 2, 0].map(|host| scope.spawn(move || rotate(host)));
        rotations.map(|rotations| rotations.join().unwrap())
    });
    let successes = outputs
        .iter()
        .filter(|rotated| rotated.status.success())
        .count();
    assert_eq!(successes, 1, "{outputs:?}");
    let second = second_authority(&cluster, 0);
    wait_until("every host has a certificate of the new authority", || {
        (0..3).all(|host| authority_of(&cluster, 0, host) == second)
    });
}

#[test]
fn the_authority_is_replaced_and_certificates_of_the_old_one_are_refused() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_for_leader(0);
    let [follower, offline] = [1, 2].map(|step| (leader + step) % 3);
    let early = cluster.palisade(follower, &["cluster", "authority", "retire"]);
    assert!(
        String::from_utf8_lossy(&early.stdout).contains("one authority"),
        "{early:?}"
    );

    // One host is down while the others change to the new CA.
    cluster.wait_for_own_key(offline);
    cluster.kill9(offline);
    let old = fs::read(cluster.folder(offline).join("host.pem")).unwrap();
    let rotated = cluster.palisade(follower, &["cluster", "authority", "rotate"]);
    assert!(rotated.status.success(), "{rotated:?}");
    let again = cluster.palisade(follower, &["cluster", "authority", "rotate"]);
    assert_eq!(again.status.code(), Some(3), "{again:?}");
    let second = second_authority(&cluster, follower);
    wait_until("two hosts have certificates of the new authority", || {
        // The leader decides by its own view, which lags a moment behind that of each host.
        [leader, follower]
            .iter()
            .all(|host| authority_of(&cluster, leader, *host) == second)
    });
    let early = cluster.palisade(follower, &["cluster", "authority", "retire"]);
    assert_eq!(early.status.code(), Some(3), "{early:?}");
    let errors = String::from_utf8_lossy(&early.stderr).into_owned();
    assert!(
        errors.contains(&format!("host{}", offline + 1)),
        "the lagging host is named: {errors}"
    );
    assert!(
        !errors.contains(&format!("host{}", follower + 1)),
        "no other host is named: {errors}"
    );

    // The host returns, trusts the others through the old CA, and gets a new certificate.
    let old_folder = cluster.folder(offline).with_file_name("before");
    let copied = Command::new("/usr/bin/cp")
        .arg("-r")
        .arg(cluster.folder(offline))
        .arg(&old_folder)
        .status()
        .unwrap();
    assert!(copied.success());
    cluster.restart(offline);
    wait_until("the third host has a new certificate", || {
        authority_of(&cluster, leader, offline) == second
    });
    assert_ne!(
        fs::read(cluster.folder(offline).join("host.pem")).unwrap(),
        old
    );
    wait_until("hosts with a vote have the new authority's key", || {
        let keys: Vec<_> = (0..3)
            .map(|host| fs::read(cluster.folder(host).join("ca.key")).unwrap())
            .collect();
        keys.iter().all(|key| *key == keys[leader])
    });
    let retired = cluster.palisade(follower, &["cluster", "authority", "retire"]);
    assert!(retired.status.success(), "{retired:?}");
    wait_until("every host trusts only the new authority", || {
        (0..3).all(|host| {
            cluster
                .status(host)
                .is_some_and(|status| status["authorities"] == serde_json::json!([second]))
        })
    });
    cluster.wait_until_all_active();

    // A host with a certificate of the old CA is refused.
    cluster.kill9(offline);
    for file in ["host.pem", "host.key", "ca.pem"] {
        fs::copy(old_folder.join(file), cluster.folder(offline).join(file)).unwrap();
    }
    cluster.restart(offline);
    let arrival = format!("peer connected from={} ", offline + 1);
    let count = |host: usize| cluster.log(host).matches(&arrival).count();
    let connected = [count(leader), count(follower)];
    wait_until("the refused host knows no leader", || {
        cluster
            .status(offline)
            .is_some_and(|status| status["leader"].is_null())
    });
    wait_until("the others see it as inactive", || {
        cluster.status_of(follower, offline)["status"] == "inactive"
    });
    assert_eq!(
        [count(leader), count(follower)],
        connected,
        "no host accepted its connection"
    );

    // A new host joins under the new CA.
    let token = issue_token(&cluster, follower);
    let joined = cluster.join(&token, leader, "host4");
    assert!(joined.status.success(), "{joined:?}");
    cluster.restart(3);
    wait_until("the new host is a member", || {
        authority_of(&cluster, follower, 3) == second
    });
}

#[test]
fn old_certificates_are_renewed_without_a_restart() {
    let mut cluster = Cluster::make(3);
    // The first certificates are dated back by more than 30 days.
    let before: Vec<_> = (0..3).map(|host| certificate(&cluster, host)).collect();
    for host in 0..3 {
        cluster.restart(host);
    }
    for host in 0..3 {
        cluster.wait_for_own_key(host);
    }
    for (host, before) in before.into_iter().enumerate() {
        let now = certificate(&cluster, host);
        assert_ne!(now, before);
        assert_eq!(
            certificate_on_peer_port(&cluster, host),
            now,
            "host {host} uses it without a restart"
        );
        assert!(
            cluster.log(host).matches("serves").count() == 1,
            "{}",
            cluster.log(host)
        );
    }
    cluster.wait_until_all_active();
}

/// The second CA that a host trusts.
fn second_authority(cluster: &Cluster, host: usize) -> String {
    let mut second = String::new();
    wait_until("two authorities are trusted", || {
        let status = cluster.status(host).unwrap_or_default();
        second = status["authorities"][1]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        !second.is_empty()
    });
    second
}

/// The CA that signed a host's certificate, according to another host.
fn authority_of(cluster: &Cluster, observer: usize, host: usize) -> String {
    cluster.status_of(observer, host)["authority"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

/// The first certificate in a host's file.
fn certificate(cluster: &Cluster, host: usize) -> String {
    first_certificate(&fs::read_to_string(cluster.folder(host).join("host.pem")).unwrap())
}

/// The certificate that a host presents on its peer port.
fn certificate_on_peer_port(cluster: &Cluster, host: usize) -> String {
    let address = cluster.hosts[host].config.cluster.listen.to_string();
    let mut ask = Command::new("/usr/bin/openssl");
    ask.args([
        "s_client",
        "-connect",
        &address,
        "-alpn",
        "palisade-join",
        "-showcerts",
    ]);
    let answer = ask.stdin(std::process::Stdio::null()).output().unwrap();
    first_certificate(&String::from_utf8_lossy(&answer.stdout))
}

fn first_certificate(pem: &str) -> String {
    const END: &str = "-----END CERTIFICATE-----";
    let begin = pem
        .find("-----BEGIN CERTIFICATE-----")
        .unwrap_or_else(|| panic!("no certificate: {pem}"));
    let length = pem[begin..].find(END).unwrap() + END.len();
    pem[begin..begin + length].replace('\r', "")
}
