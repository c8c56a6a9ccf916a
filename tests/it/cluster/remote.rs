//! Commands from a machine that has only a token and the cluster's `ca.pem`.

use std::fs;
use std::process::Command;

use cli::Client;

use super::Cluster;
use super::people::ADA;
use crate::support::wait_until;
use crate::wire_cluster::binary;

#[test]
fn commands_work_over_tls_with_a_token() {
    let (mut cluster, laptop) = start();
    for (line, code, expected_text) in [
        ("block 203.0.113.1", 0, "203.0.113.1"),
        ("explain 203.0.113.1", 0, ADA),
        ("explain 203.0.113.1 --at 2", 0, "not blocked"),
        ("settings webhook off", 0, "webhook"),
        ("customer add acme", 0, "added"),
        (
            "role add helpdesk --privilege user.read sip.read",
            0,
            "added",
        ),
        ("role show helpdesk", 0, "sip.read, user.read"),
        (
            "user add bob@example.com --role helpdesk --customer acme",
            0,
            laptop.server.as_str(),
        ),
        (
            "access explain --user bob@example.com --action sip.read",
            0,
            "denied:",
        ),
        (
            "user edit bob@example.com --customer acme system --last-name Brown",
            0,
            "acme,system",
        ),
        (
            "access explain --user bob@example.com --action sip.read",
            0,
            "allowed:",
        ),
        ("user link bob@example.com", 3, "an API token cannot"),
        ("user list", 0, "Brown"),
        ("customer remove acme", 3, "refused"),
        ("user remove bob@example.com", 0, "removed"),
        ("role remove helpdesk", 0, "removed"),
        ("customer remove acme", 0, "removed"),
        ("token create another", 3, "refused"),
        ("token list", 0, "laptop"),
    ] {
        laptop.check(line, code, expected_text);
    }
    let join_token = laptop.check("cluster token add", 0, "");
    assert!(cluster.join(join_token.trim(), 0, "host2").status.success());
    laptop.check("token remove --all", 0, ADA);
    laptop.check("blocks", 1, "401");
}

#[test]
fn options_win_over_the_environment_and_only_a_verified_host_gets_the_token() {
    let (cluster, laptop) = start();
    let file = cluster.folder(0).join("token").display().to_string();
    fs::write(
        &file,
        cluster.run(0, "token create script --read-only --for 7d"),
    )
    .unwrap();
    let config = cluster.hosts[0].configuration.display();
    laptop.check(
        &format!(
            "blocks --server {} --ca {} --token-file {file}",
            laptop.server, laptop.ca
        ),
        0,
        "",
    );
    laptop.check(
        &format!("block 203.0.113.1 --token-file {file}"),
        3,
        "refused",
    );
    laptop.check(
        &format!("block 203.0.113.1 --token-file {file} --config {config}"),
        3,
        "refused",
    );
    laptop.check(
        &format!("user add bob@example.com --role administrator --config {config}"),
        0,
        "added",
    );
    laptop.check(
        &format!("user link bob@example.com --config {config}"),
        0,
        &laptop.server,
    );
    laptop.check(
        &format!("token create script --config {config}"),
        2,
        "--user",
    );
    let other = Cluster::make(1);
    laptop.check(
        &format!("blocks --ca {}/ca.pem", other.folder(0).display()),
        1,
        "verify the host",
    );
    laptop.check(&format!("blocks --ca {file}"), 2, "holds no certificate");

    // The second token straddles the end of the first chunk that is read.
    let token = &laptop.token;
    let id = &laptop.token[5..13];
    fs::write(
        &file,
        format!("a={token}\n\n{}{token}", " ".repeat((1 << 20) - 100)),
    )
    .unwrap();
    let found = laptop.check(&format!("token scan {file}"), 1, "tokens found: 2");
    assert_eq!(
        found,
        format!("{file}:1: token {id}\n{file}:3: token {id}\n")
    );
    fs::write(other.folder(0).join("typo"), token.replace(id, "00000000")).unwrap();
    laptop.check(
        &format!("token scan {}", other.folder(0).display()),
        0,
        "no tokens",
    );
}

#[tokio::test]
async fn a_local_command_follows_a_renewal_of_the_certificate() {
    let (cluster, _) = start();
    let other = Cluster::make(1);
    let mut config = cluster.hosts[0].config.clone();
    let real_certificate = std::mem::replace(
        &mut config.cluster.certificate,
        other.folder(0).join("host.pem"),
    );
    let client = Client::new(&config).unwrap();
    fs::remove_file(&config.cluster.certificate).unwrap();
    std::os::unix::fs::symlink(real_certificate, &config.cluster.certificate).unwrap();
    assert_eq!(client.ask("GET", "/me", None).await.unwrap().status, 200);
}

/// A host with its console as `cluster init` sets it up, and the machine of its administrator.
fn start() -> (Cluster, Laptop) {
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| text.replace("plain = true\n", ""));
    cluster.restart(0);
    wait_until("the host leads", || {
        cluster.palisade(0, &["cluster", "status"]).status.success()
    });
    cluster.run(0, &format!("user add {ADA} --role administrator"));
    let laptop = Laptop {
        server: format!("https://{}", cluster.hosts[0].config.console.listen),
        ca: cluster.folder(0).join("ca.pem").display().to_string(),
        token: cluster.run(0, "token create laptop"),
    };
    (cluster, laptop)
}

struct Laptop {
    server: String,
    ca: String,
    token: String,
}

impl Laptop {
    /// Checks a command's exit code and a part of its output. Returns its standard output.
    fn check(&self, line: &str, code: i32, expected_text: &str) -> String {
        let Self { server, ca, token } = self;
        let variables = [
            ("PALISADE_SERVER", server),
            ("PALISADE_CA", ca),
            ("PALISADE_TOKEN", token),
        ];
        let output = Command::new(binary())
            .envs(variables)
            .args(line.split(' '))
            .output()
            .unwrap();
        let [out, errors] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let printed = format!("{out}{errors}");
        assert!(
            output.status.code() == Some(code) && printed.contains(expected_text),
            "{line}: {}: {printed}",
            output.status
        );
        assert!(!printed.contains(token), "{line} shows the token");
        out
    }
}
