//! Sign-in with OAuth 2, and the limits of providers.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::server::{PASSWORD, SmtpServer};
use super::{NOC, assert_has};
use crate::cluster::Cluster;
use crate::cluster::secrets::files_with;
use crate::support::wait_until;

/// Sets the server with a secret, or with the stored one, and returns what the command says.
fn set_mail_server(
    cluster: &Cluster,
    server: &SmtpServer,
    options: &str,
    secret: Option<&str>,
) -> String {
    let port = server.ports[1];
    let file = server.file("secret");
    let mut line = format!(
        "mail set --host 127.0.0.1 --port {port} --user pbx@example.net --from {NOC} {options}"
    );
    if let Some(secret) = secret {
        fs::write(&file, secret).unwrap();
        line += &format!(" --secret-file {}", file.display());
    }
    output_of_command(cluster, &line)
}

fn output_of_command(cluster: &Cluster, line: &str) -> String {
    let output = cluster.palisade(0, &Vec::from_iter(line.split(' ')));
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn mail_signs_in_with_each_grant_and_waits_at_a_daily_limit() {
    let server = SmtpServer::start();
    let cluster = server.start_cluster(1);
    let key = Command::new("openssl")
        .args(["genpkey", "-algorithm", "RSA"])
        .output()
        .unwrap()
        .stdout;
    fs::write(server.file("account.pem"), &key).unwrap();
    let endpoint = format!("--token-url https://127.0.0.1:{}/token", server.token_port);
    let microsoft =
        format!("--oauth microsoft --client-id app {endpoint} --ehlo-name PBX.example.net");
    let google = format!("--oauth google {endpoint}");
    let user = json!({ "type": "authorized_user", "client_id": "app", "client_secret": PASSWORD, "refresh_token": "1//consent" });
    let key = String::from_utf8(key).unwrap();
    let account = json!({ "type": "service_account", "client_email": "palisade@project.example", "private_key": key });
    let test = || output_of_command(&cluster, "mail test");
    let accepted = "> AUTH XOAUTH2 (hidden)\n< 235";
    for (options, secret, expected_text) in [
        (
            &microsoft,
            "expired".to_owned(),
            "the token endpoint says invalid_client: The secret is wrong.\n",
        ),
        (&google, user.to_string(), accepted),
        (&google, format!("{account:#}"), accepted),
        (&microsoft, format!("{PASSWORD}\r\n"), accepted),
    ] {
        assert_has(
            &set_mail_server(&cluster, &server, options, Some(&secret)),
            &["mail server: 127.0.0.1"],
        );
        assert_has(&test(), &[expected_text]);
    }
    assert_eq!(server.mails().last().unwrap()["ehlo"], "pbx.example.net");
    assert_has(&test(), &[accepted]);
    let tokens = fs::read_to_string(server.file("tokens")).unwrap();
    assert_eq!(tokens.lines().count(), 3, "a token is used again");
    fs::write(server.file("tokens"), "").unwrap();
    assert_has(&test(), &["< 334", "the server says 535"]);
    assert_has(&test(), &[accepted]);

    assert_has(
        &set_mail_server(&cluster, &server, &google, Some(PASSWORD)),
        &["is not Google's JSON file"],
    );
    let elsewhere = microsoft.replace("/token", "/other");
    assert_has(
        &set_mail_server(&cluster, &server, &elsewhere, None),
        &["give the password again"],
    );
    assert_has(
        &set_mail_server(&cluster, &server, "--oauth microsoft --client-id app", None),
        &["is not a tenant's ID"],
    );
    let secrets =
        [PASSWORD, &key[100..140], &tokens[..40]].map(|secret| secret.as_bytes().to_vec());
    assert_eq!(files_with(cluster._folder.path(), &secrets), "");

    fs::write(server.file("limit"), "").unwrap();
    cluster.run(0, &format!("user add {NOC} --role viewer"));
    wait_until("the limit is met", || {
        cluster.output_text(0, &["doctor"]).contains("mails wait")
    });
    assert_has(&cluster.run(0, "mail queue"), &["550 5.4.5"]);
    fs::remove_file(server.file("limit")).unwrap();
    server.wait_for(NOC, "Your Log-in Details");
}
