//! Secrets are in no file in the clear, and their keys are only where they are needed.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::people::{ADA, Caller, PASSWORD};
use super::{Cluster, block_body};
use crate::files::files;
use crate::support::wait_until;
use crate::upgrade::unpack;

#[test]
fn no_byte_of_any_host_holds_a_secret() {
    let mut cluster = Cluster::make(3);
    for host in 0..3 {
        cluster.configure(host, |text| text + "\n[log]\nchapter_entries = 64\n");
        let mut serve = cluster.serve(host);
        serve.args(["--log", "trace"]);
        cluster.restart_as(host, serve);
    }
    cluster.wait_until_all_active();
    let secrets = use_secrets(&cluster);
    let mut number = 1;
    let before = cluster.sealed_chapters(0);
    wait_until("every host has sealed them in a chapter", || {
        number = number % 250 + 1;
        cluster.block(0, number);
        (0..3).all(|host| before < cluster.sealed_chapters(host))
    });
    let root = cluster._folder.path().to_owned();
    for format in ["jsonl", "csv", "cef", "ocsf"] {
        fs::write(
            root.join(format),
            cluster.run(0, &format!("audit export --format {format}")),
        )
        .unwrap();
    }
    fs::write(root.join("proof"), cluster.run(0, "audit export")).unwrap();
    for host in 0..3 {
        assert!(cluster.sigterm(host).success());
        fs::write(root.join(format!("dump{host}")), cluster.dump(host)).unwrap();
    }
    let mut packed = Vec::new();
    files(&root, &["zst"], &mut packed);
    for path in packed {
        let bytes = zstd::decode_all(fs::File::open(&path).unwrap()).unwrap();
        fs::write(path.with_extension("unpacked"), bytes).unwrap();
    }

    assert_eq!(files_with(&root, &secrets), "");
    // As a control, the same search finds a value that is no secret, in each kind of file.
    let public = files_with(&root, &[ADA.into()]);
    for kind in ["/wal/", ".unpacked", "/dump2", "/csv", "/proof"] {
        assert!(public.contains(kind), "{kind}: {public}");
    }
}

#[test]
fn keys_reach_the_hosts_that_may_vote_and_leave_with_their_user() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_for_leader(0);
    let down = (leader + 1) % 3;
    cluster.add_user(leader, ADA);
    wait_until("all have the key", || {
        (0..3).all(|host| has_one_key(&cluster, host))
    });
    let of_ada = secret_key_files(&cluster, leader);
    let mode = cluster
        .folder(down)
        .join("secrets.key")
        .metadata()
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o400);

    cluster.kill9(down);
    cluster.add_user(leader, "bob@example.com");
    cluster.run(leader, &format!("user remove {ADA}"));
    cluster.restart(down);
    for (host, role) in [(3, "sensor-only"), (4, "voter-capable")] {
        let token = cluster.run(leader, &format!("cluster token add --role {role}"));
        assert!(cluster.join(&token, leader, role).status.success());
        cluster.restart(host);
    }
    wait_until("those that may vote have only the other key", || {
        [0, 1, 2, 4]
            .into_iter()
            .all(|host| has_one_key(&cluster, host) && secret_key_files(&cluster, host) != of_ada)
    });
    wait_until("the sensor knows the user", || {
        cluster.output_text(3, &["user", "list"]).contains("bob@")
    });
    assert!(
        secret_key_files(&cluster, 3).is_empty() && !cluster.folder(3).join("secrets.key").exists()
    );
    cluster.sign_in(down, "bob@example.com", None).unwrap();
}

#[test]
fn passwords_survive_a_forced_recovery_and_a_lost_key_is_reported() {
    let mut cluster = Cluster::start(1);
    cluster.add_user(0, ADA);
    cluster.kill9(0);
    cluster.run(0, "recover --force-new-cluster");
    cluster.configure(0, |text| text);
    let [key, backup] = ["secrets.key", "backup"].map(|name| cluster.folder(0).join(name));
    fs::rename(&key, &backup).unwrap();
    cluster.restart(0);
    wait_until("the doctor reports it", || {
        cluster
            .output_text(0, &["doctor"])
            .contains("restore secrets.key")
    });
    cluster.sign_in(0, ADA, None).unwrap_err();
    fs::rename(&backup, &key).unwrap();
    cluster.sign_in(0, ADA, None).unwrap();
}

#[test]
fn password_second_factor_and_token_of_format_4_still_work() {
    let mut cluster = Cluster::make(0);
    let folder = cluster._folder.path().join("stored");
    fs::create_dir(&folder).unwrap();
    unpack("format-4.tar.gz", &folder);
    cluster.add_stopped_host("stored");
    cluster.configure(0, |text| {
        text.replace("[console]", "[console]\nplain = true")
    });
    cluster.restart(0);
    cluster.wait_until_all_active();
    let [code, token] = ["ada.recovery-code", "ada.token"]
        .map(|name| fs::read_to_string(folder.join(name)).unwrap());
    assert_eq!(
        cluster.sign_in(0, ADA, Some("0")).unwrap_err(),
        "wrong_code",
        "the seed opens"
    );
    cluster.sign_in(0, ADA, Some(code.trim())).unwrap();
    assert!(Caller::with_token(0, token.trim()).is_authenticated(&cluster));
}

/// Makes and uses a secret of each kind, also in wrong places, and returns them.
fn use_secrets(cluster: &Cluster) -> Vec<Vec<u8>> {
    let link = cluster.run(0, &format!("user add {ADA} --role operator --send-link"));
    let link = link.split_once('#').unwrap().1;
    Caller::default()
        .ask(
            cluster,
            "POST /password",
            &json!({ "link": link, "password": PASSWORD }),
        )
        .unwrap();
    let authenticator = cluster
        .sign_in(1, ADA, None)
        .unwrap()
        .enrol_second_factor(cluster);
    let session = cluster
        .sign_in(2, ADA, Some(&authenticator.recovery_codes[0]))
        .unwrap();
    let created = session
        .ask(cluster, "POST /me/tokens", &json!({ "name": "script" }))
        .unwrap();
    let token = created["token"].as_str().unwrap();
    Caller::with_token(2, token)
        .ask(cluster, "POST /blocks", &block_body(1))
        .unwrap();
    session
        .ask(cluster, &format!("DELETE /me/tokens/{token}"), &json!(null))
        .unwrap_err();
    cluster.sign_in(0, PASSWORD, None).unwrap_err();

    let mut secrets = vec![authenticator.seed()];
    secrets.extend(
        [
            PASSWORD.trim(),
            "$argon2",
            link,
            &token[14..57],
            &authenticator.secret,
        ]
        .map(Vec::from),
    );
    for code in &authenticator.recovery_codes {
        secrets.extend([code.clone(), code.replace('-', "")].map(String::into_bytes));
    }
    secrets
}

/// The files below a folder that hold one of the secrets, as bytes or as hexadecimal digits.
pub(super) fn files_with(folder: &Path, secrets: &[Vec<u8>]) -> String {
    let mut grep = Command::new("grep");
    for secret in secrets {
        // A random seed may hold the bytes at which grep ends a line.
        let part = secret
            .split(|byte| b"\n\0".contains(byte))
            .max_by_key(|part| part.len())
            .unwrap();
        let digits: String = secret.iter().map(|byte| format!("{byte:02x}")).collect();
        grep.args(["-e", &digits, "-e"])
            .arg(OsStr::from_bytes(part));
    }
    let found = grep
        .env("LC_ALL", "C")
        .arg("-rlF")
        .arg(folder)
        .output()
        .unwrap();
    assert!(matches!(found.status.code(), Some(0 | 1)), "{found:?}");
    String::from_utf8(found.stdout).unwrap()
}

fn has_one_key(cluster: &Cluster, host: usize) -> bool {
    matches!(secret_key_files(cluster, host).as_slice(), [only] if only.ends_with(".key"))
}

pub(super) fn secret_key_files(cluster: &Cluster, host: usize) -> Vec<String> {
    let files = fs::read_dir(cluster.data(host).join("secrets"))
        .into_iter()
        .flatten();
    files
        .map(|file| file.unwrap().file_name().into_string().unwrap())
        .collect()
}
