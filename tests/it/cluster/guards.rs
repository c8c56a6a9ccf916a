//! What a credential gives access to, and who can read it.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use log_format::event::LEVEL;

use super::membership::issue_token;
use super::{Cluster, free_address};
use crate::support::{KilledOnDrop, may_make_namespaces, output_of, wait_until};
use crate::wire_cluster::binary;

#[test]
fn a_sensor_only_host_reports_and_changes_nothing() {
    let mut cluster = Cluster::start(1);
    let token = cluster.output_text(0, &["cluster", "token", "add", "--role", "sensor-only"]);
    assert!(cluster.join(token.trim(), 0, "sensor").status.success());
    cluster.configure(1, |text| {
        text.replace("[console]\n", "[console]\nplain = true\n")
    });
    cluster.restart(1);
    wait_until("its own reports are taken", || {
        cluster.dump(0).matches("HostKeyAnnounced").count() == 2
    });
    wait_until("it knows the leader", || cluster.leader(1).is_some());
    for command_line in [
        "cluster token add",
        "settings mode watch",
        "host remove 1",
        "host exclude 1",
        "cluster authority rotate",
        "allow 203.0.113.0/24",
        "block 203.0.113.9",
    ] {
        let refused = cluster.palisade(1, &Vec::from_iter(command_line.split(' ')));
        assert_eq!(
            refused.status.code(),
            Some(3),
            "{command_line}: {refused:?}"
        );
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("host 2 is sensor-only"),
            "{refused:?}"
        );
    }
    assert!(!cluster.folder(1).join("ca.key").exists());

    let sessions = [0, 1].map(|host| super::sessions::sign_in(&cluster, host));
    wait_until("both sign-ins are in the log", || {
        cluster.dump(1).matches("SignedIn").count() == 2
    });
    for (session, host) in [(0, 0), (1, 1), (0, 1), (1, 0)] {
        let answer = super::sessions::send(
            &cluster,
            host,
            "GET /api/v1/session",
            &sessions[session],
            "",
        );
        assert_eq!(
            answer.starts_with("HTTP/1.1 200"),
            session == host,
            "{session} at {host}: {answer}"
        );
    }
}

#[test]
fn a_witness_is_the_third_vote_and_never_has_the_authoritys_key() {
    let mut cluster = Cluster::start(1);
    wait_until("the log knows witnesses", || {
        cluster.dump(0).contains(&format!("level={LEVEL}"))
    });
    for (host, name, options) in [(1, "witness", &["--witness"][..]), (2, "second", &[])] {
        let mut join = join(&cluster, name);
        let joined = join
            .args(["--token", &issue_token(&cluster, 0)])
            .args(options)
            .output()
            .unwrap();
        assert!(joined.status.success(), "{joined:?}");
        cluster.add_stopped_host(name);
        cluster.configure(host, |text| {
            text.replace("[console]\n", "[console]\nplain = true\n")
        });
        cluster.restart(host);
    }
    wait_until("all vote", || {
        cluster.folder(2).join("ca.key").exists()
            && cluster
                .output_text(0, &["cluster", "status"])
                .contains("follower (witness)")
    });
    let pools = cluster.output_text(0, &["storage", "list"]);
    assert!(
        pools.contains("second") && !pools.contains("witness"),
        "{pools}"
    );
    assert!(
        cluster
            .output_text(1, &["doctor"])
            .contains("needs no pool")
    );

    cluster.kill9(0);
    wait_until("the other host leads", || {
        cluster.leader(1) == Some(2) && cluster.leader(2) == Some(2)
    });
    let joined = cluster.join(&issue_token(&cluster, 2), 1, "third");
    assert!(joined.status.success(), "{joined:?}");
    assert!(!cluster.folder(1).join("ca.key").exists());
}

#[test]
fn a_join_token_comes_from_standard_input_or_a_file_and_an_argument_is_warned_of() {
    let cluster = Cluster::start(1);
    let file = cluster._folder.path().join("token");
    for token_source in ["input", "file", "argument"] {
        let token = issue_token(&cluster, 0);
        fs::write(&file, format!("{token}\r\n")).unwrap();
        chmod(&file, 0o600);
        let mut join = join(&cluster, token_source);
        match token_source {
            "input" => join.stdin(File::open(&file).unwrap()),
            "file" => join.arg("--token-file").arg(&file),
            _ => join.args(["--token", &token]),
        };
        let joined = join.output().unwrap();
        assert!(joined.status.success(), "{joined:?}");
        assert_eq!(
            joined.stderr.starts_with(b"warning"),
            token_source == "argument",
            "{joined:?}"
        );
    }
}

#[test]
fn a_joiner_gets_only_the_addresses_that_it_shows() {
    let cluster = Cluster::start(1);
    let mut join = join(&cluster, "host2");
    join.args([
        "--token",
        &issue_token(&cluster, 0),
        "--own-address",
        "203.0.113.8",
        "--own-address",
        "127.0.0.9",
    ]);
    let errors = String::from_utf8(join.output().unwrap().stderr).unwrap();
    let file = cluster._folder.path().join("host2/host.pem");
    let names = output_of(
        Command::new("openssl")
            .args(["x509", "-noout", "-ext", "subjectAltName", "-in"])
            .arg(file),
    );
    for foreign in ["203.0.113.8", "127.0.0.9"] {
        assert!(
            errors.contains(foreign) && !names.contains(foreign),
            "{errors}{names}"
        );
    }
    assert!(
        !errors.contains("127.0.0.1"),
        "its main address is proven: {errors}"
    );
    assert_eq!(cluster.block(0, 8), 201);
}

#[test]
fn a_service_prints_no_password_keeps_its_files_private_and_names_open_ones() {
    let mut cluster = Cluster::start(1);
    cluster.wait_for_own_key(0);
    assert!(cluster.sigterm(0).success());
    cluster.configure(0, |text| {
        text + "\n[outside]\nwebhook_key = \"0123456789abcdef0123456789abcdef\"\n"
    });
    let checkpoints = cluster.data(0).join("projections.sled");
    let log = File::create(&cluster.hosts[0].log).unwrap();
    // The folder is as an older version left it. The files in it are recreated.
    fs::remove_dir_all(&checkpoints).unwrap();
    fs::create_dir_all(&checkpoints).unwrap();
    chmod(&checkpoints, 0o755);
    let mut serve = Command::new("/bin/sh");
    serve
        .args(["-c", "umask 0; exec \"$@\" 2>&1", "sh"])
        .arg(binary())
        .args(cluster.serve(0).get_args());
    let _host = KilledOnDrop(serve.stdout(log).spawn().unwrap());
    wait_until("the host serves", || cluster.log(0).contains("serves"));
    assert!(
        !cluster.log(0).contains("one-time password:"),
        "{}",
        cluster.log(0)
    );
    assert_eq!(
        output_of(Command::new("find").arg(cluster.data(0)).args([
            "-ignore_readdir_race",
            "-mindepth",
            "1",
            "-perm",
            "/077"
        ])),
        ""
    );
    assert!(
        cluster
            .output_text(0, &["doctor"])
            .contains("good     secrets")
    );

    let exposed_files = ["host.key", "ca.key", "palisade.toml", "data/metrics-token"];
    for name in exposed_files.iter() {
        chmod(&cluster.folder(0).join(name), 0o644);
    }
    let doctor = cluster.output_text(0, &["doctor"]);
    assert!(
        exposed_files.iter().all(|name| doctor.contains(name)),
        "{doctor}"
    );
    wait_until("the host names them too", || {
        cluster.log(0).contains("chmod go= ")
    });
}

#[test]
fn no_thread_can_dump_its_core_or_gain_privileges() {
    const NET_ADMIN_RAW_MODULES_AND_SYS_ADMIN: u64 = 1 << 12 | 1 << 13 | 1 << 16 | 1 << 21;
    let cluster = Cluster::start(1);
    let process = format!("/proc/{}", cluster.hosts[0].process.as_ref().unwrap().id());
    let values = |text: &str, name: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(name))
            .unwrap()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(
        values(
            &fs::read_to_string(format!("{process}/limits")).unwrap(),
            "Max core file size"
        ),
        "0 0 bytes"
    );
    let threads = fs::read_dir(format!("{process}/task")).unwrap();
    let threads: Vec<_> = threads
        .filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("status")).ok())
        .collect();
    assert!(threads.len() > 3);
    for status in threads {
        assert_eq!(values(&status, "NoNewPrivs:"), "1");
        let capabilities = u64::from_str_radix(&values(&status, "CapPrm:"), 16).unwrap();
        assert_eq!(
            capabilities & NET_ADMIN_RAW_MODULES_AND_SYS_ADMIN,
            0,
            "this host neither captures nor drops"
        );
    }
}

#[test]
fn a_url_with_a_password_enters_no_log_and_an_inside_webhook_is_warned_of() {
    let cluster = Cluster::start(1);
    let unused = free_address();
    let url = format!("https://user:hunter2@{unused}/list");
    for arguments in [
        &["feeds", "add", "t1", &url][..],
        &["settings", "webhook", &url],
    ] {
        let printed = cluster.output_text(0, arguments);
        assert!(
            printed.contains("must not hold a user or password") && !printed.contains("hunter2"),
            "{printed}"
        );
    }
    assert!(!(cluster.dump(0) + &cluster.log(0)).contains("hunter2"));
    assert!(
        cluster
            .output_text(0, &["settings", "webhook", &format!("https://{unused}/")])
            .contains("outside.allow")
    );
    wait_until("the status says so", || {
        cluster
            .output_text(0, &["cluster", "status"])
            .contains("outside.allow")
    });
}

#[test]
fn panic_open_leaves_the_table_of_a_neighbour_alone() {
    if !may_make_namespaces("panic_open_leaves_the_table_of_a_neighbour_alone") {
        return;
    }
    let cluster = Cluster::start(1);
    let script =
        "nft add table inet palisade && \"$0\" panic-open --config \"$1\" && nft list tables";
    let mut isolated = Command::new("unshare");
    isolated
        .args(["--net", "sh", "-c", script])
        .arg(binary())
        .arg(&cluster.hosts[0].configuration);
    assert!(output_of(&mut isolated).contains("table inet palisade"));
}

fn join(cluster: &Cluster, name: &str) -> Command {
    cluster.join_command(
        0,
        name,
        cluster._folder.path().join(name),
        &free_address().to_string(),
    )
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}
