//! Backups in a repository, with the real restic.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::{Child, Command, Stdio};

use engine_protocol::session::{GuestPath, SessionRequest};
use engine_protocol::{
    EngineRequest, EngineResponse, Manifest, Password, RepositoryAccess, RepositoryRequest,
    RepositorySecrets, RepositorySession,
};
use log_format::event::{BackupExclusion, OwnRules, ProblemCode, StoreKind};
use log_format::ids::ClusterId;
use log_format::time::Timestamp;

use crate::host::{
    Host, POOL, epoch_token, epoch_token_in, image, make, make_template, output_of, point,
    require_root, server, wait_until,
};
use crate::machines;

const PASSWORD: &str = "open sesame";
/// Gives a running container files of every kind.
const FILL: &str =
    "set -e; mkdir -p /srv/deep; cd /srv; echo one >deep/a[1]; ln deep/a[1] twin; mkfifo pipe
    ln -s /srv/deep link; echo x >own; chmod 700 deep";
const LIST: &str = "cd srv; stat -c '%n %u:%g %a %F %Y' * deep/*; stat -c %h twin; cat twin";

/// A server for repositories, in a host's network.
struct RestServer(Child);

impl Drop for RestServer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn access(location: &str, password: &str, variables: &[(&str, &str)]) -> RepositoryAccess {
    let variables = variables
        .iter()
        .map(|(name, value)| ((*name).to_owned(), Password((*value).to_owned())));
    let secrets = RepositorySecrets {
        password: Password(password.to_owned()),
        variables: variables.collect(),
    };
    RepositoryAccess {
        location: location.to_owned(),
        secrets,
    }
}

fn folder_repository(host: &Host) -> RepositoryAccess {
    access(
        host.scratch.0.join("repository").to_str().unwrap(),
        PASSWORD,
        &[],
    )
}

fn manifest(host: &Host, backup: u8) -> Box<Manifest> {
    Box::new(Manifest {
        toll_options: Vec::new(),
        trunk_prefixes: Vec::new(),
        outside: None,
        certificate_names: Vec::new(),
        ports: None,
        format: Manifest::FORMAT,
        name: "pbx1".to_owned(),
        id: server(1),
        point: Some(point(backup)),
        taken_at: Timestamp::parse(&format!("2026-01-01T00:00:{backup:02}Z")).unwrap(),
        cluster: ClusterId::new([7; 16]),
        label: None,
        answers_sip: false,
        customer: "default".to_owned(),
        engine: host.definition(1).engine,
        origin: "busybox".to_owned(),
        memory_bytes: 64 << 20,
        may_emulate: true,
        grace_seconds: 1,
        nics: Vec::new(),
        exclusion: BackupExclusion::Never,
        rules: OwnRules::default(),
        options: Vec::new(),
    })
}

fn tidy_request(to: &RepositoryAccess, expired: &[u8], may_create: bool) -> EngineRequest {
    let expired = expired.iter().copied().map(point).collect();
    EngineRequest::Repository(
        to.clone(),
        RepositoryRequest::Tidy {
            expired,
            may_create,
            maintenance: Default::default(),
        },
    )
}

/// The manifests of the backups that are left after the expired ones are removed.
fn manifests_after_prune(host: &Host, to: &RepositoryAccess, expired: &[u8]) -> Vec<Manifest> {
    let EngineResponse::Backups(remaining) = host.ok(tidy_request(to, expired, true)) else {
        panic!("another answer")
    };
    remaining
        .into_iter()
        .map(|backup| backup.manifest)
        .collect()
}

/// Takes a snapshot of server 1, and returns the request that stores it as this backup.
fn snapshot_and_upload_request(host: &Host, to: &RepositoryAccess, backup: u8) -> EngineRequest {
    let snapshot = point(100 + backup);
    let manifest = manifest(host, backup);
    host.ok(EngineRequest::Snapshot(epoch_token(1), snapshot));
    let request = RepositoryRequest::Upload {
        pool: POOL.to_owned(),
        snapshot,
        manifest,
        limit_mbps: None,
    };
    EngineRequest::Repository(to.clone(), request)
}

fn restore_request(from: &RepositoryAccess, backup: u8, server: u8) -> EngineRequest {
    let request = RepositoryRequest::Restore {
        epoch_token: epoch_token(server),
        pool: POOL.to_owned(),
        point: point(backup),
        has_new_owner: false,
    };
    EngineRequest::Repository(from.clone(), request)
}

fn download(from: &RepositoryAccess, backup: u8, path: &str) -> SessionRequest {
    let file = GuestPath {
        server: server(1),
        path: path.to_owned(),
        is_archive: false,
    };
    SessionRequest::Repository(
        from.clone(),
        RepositorySession::Download(POOL.to_owned(), file, point(backup)),
    )
}

/// Runs a script in the host's scratch folder, in which restic needs no options.
fn run_restic_script(host: &Host, script: &str) -> String {
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", script])
        .current_dir(&host.scratch.0)
        .env("RESTIC_PASSWORD", PASSWORD);
    output_of(
        shell
            .env("RESTIC_REPOSITORY", "repository")
            .env("RESTIC_CACHE_DIR", "cache"),
    )
}

fn with_container(kind: StoreKind) -> Host {
    let host = Host::new(kind);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    host.shell(1, FILL);
    host
}

/// Starts `rclone serve` on port 8000, with the folder `repository`.
fn start_rclone(host: &Host, arguments: &[&str]) -> RestServer {
    let folder = host.scratch.0.join("repository");
    fs::create_dir_all(&folder).unwrap();
    host.run("ip link set lo up");
    let mut rclone = host.command(&std::env::var("RCLONE").unwrap_or_else(|_| "rclone".to_owned()));
    rclone
        .arg("serve")
        .args(arguments)
        .args(["--config=", "--addr=127.0.0.1:8000"])
        .arg(folder);
    let server = RestServer(rclone.stderr(Stdio::null()).spawn().unwrap());
    wait_until("rclone listens", || {
        host.run("ss -ltn").contains("127.0.0.1:8000")
    });
    server
}

#[test]
fn a_container_returns_from_a_repository_with_its_owners_also_by_restic_alone() {
    require_root!();
    let host = with_container(StoreKind::Btrfs);
    host.shell(1, "chown 1234:567 /srv/own; chmod 4750 /srv/own");
    let repository = folder_repository(&host);
    let files = host.shell(1, &format!("cd /; {LIST}"));
    fs::write(host.volume(1).join("rootfs/root/of-the-host"), "").unwrap();
    assert_eq!(manifests_after_prune(&host, &repository, &[]), []);
    let EngineResponse::Bytes(bytes) = host.ok(snapshot_and_upload_request(&host, &repository, 1))
    else {
        panic!("another answer")
    };
    assert!(bytes > 100_000, "{bytes}");

    host.ok(restore_request(&repository, 1, 2));
    host.ok(restore_request(&repository, 1, 2));
    host.start(2);
    assert_eq!(host.shell(2, &format!("cd /; {LIST}")), files);
    assert_ne!(
        fs::metadata(host.volume(2).join("rootfs/root/of-the-host"))
            .unwrap()
            .uid(),
        0
    );
    assert_eq!(
        run_restic_script(
            &host,
            &format!("restic -q restore latest -t out >&2; cd out/rootfs; {LIST}")
        ),
        files
    );
    assert!(
        fs::read_to_string(host.scratch.0.join("out/manifest.json"))
            .unwrap()
            .contains("\"pbx1\"")
    );
    assert_eq!(
        host.run_session(download(&repository, 1, "/srv/link/a[1]"), b"")
            .text(),
        "one\n"
    );
}

#[test]
#[ignore = "each call of restic takes a second"]
fn a_backup_in_a_repository_replaces_a_volume_whose_snapshots_stay() {
    require_root!();
    for kind in [StoreKind::Btrfs, StoreKind::Zfs] {
        let host = with_container(kind);
        let repository = folder_repository(&host);
        let ask = |request| EngineRequest::Repository(repository.clone(), request);
        let find = |backup| {
            ask(RepositoryRequest::Find {
                server: server(1),
                pool: POOL.to_owned(),
                point: point(backup),
            })
        };
        let replace = |backup| {
            ask(RepositoryRequest::Replace {
                epoch_token: epoch_token_in(1, 2),
                pool: POOL.to_owned(),
                point: point(backup),
            })
        };
        let contents = || fs::read_to_string(host.volume(1).join("rootfs/srv/twin")).unwrap();
        host.ok(tidy_request(&repository, &[], true));
        host.ok(snapshot_and_upload_request(&host, &repository, 1));
        host.shell(1, "echo two >/srv/twin");
        host.refuses(find(9), ProblemCode::Missing, "has no backup");
        host.ok(find(1));
        host.ok(EngineRequest::Stop(epoch_token_in(1, 2), 0));
        host.ok(EngineRequest::Snapshot(epoch_token_in(1, 2), point(50)));
        host.refuses(replace(9), ProblemCode::Missing, "has no backup");
        assert_eq!(contents(), "two\n");
        host.ok(replace(1));
        host.ok(replace(1));
        host.ok(EngineRequest::Start(
            epoch_token_in(1, 3),
            host.definition(1),
        ));
        assert_eq!(host.shell(1, "cat /srv/twin"), "one\n");
        host.ok(EngineRequest::Snapshot(epoch_token_in(1, 3), point(51)));
        host.ok(EngineRequest::Stop(epoch_token_in(1, 4), 0));
        host.ok(EngineRequest::ReplaceVolume {
            epoch_token: epoch_token_in(1, 4),
            pool: POOL.to_owned(),
            point: point(50),
        });
        assert_eq!(contents(), "two\n");
    }
}

#[test]
fn a_state_is_stored_only_if_it_is_whole() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let store = SessionRequest::Repository(folder_repository(&host), RepositorySession::StoreState);
    let state = format!(
        "palisade state 1 {}\n{}",
        ClusterId::new([7; 16]),
        "users\n".repeat(200_000)
    );
    host.ok(tidy_request(&folder_repository(&host), &[], true));
    let cut = host.open_session(store.clone()).unwrap();
    cut.send_data(state.as_bytes());
    cut.0.shutdown(std::net::Shutdown::Write).unwrap();
    assert!(cut.finish().end.is_err());
    host.run_session(store, state.as_bytes()).bytes();
    assert_eq!(
        run_restic_script(&host, "ls repository/snapshots | wc -l"),
        "1\n"
    );
    assert!(run_restic_script(&host, "restic dump --tag palisade-state latest state") == state);
}

#[test]
#[ignore = "each call of restic takes a second"]
fn a_repeated_upload_counts_once_and_tidying_frees_the_room_on_zfs() {
    require_root!();
    let host = with_container(StoreKind::Zfs);
    let repository = folder_repository(&host);
    let size = || run_restic_script(&host, "du -sm repository | cut -f1");
    host.refuses(
        tidy_request(&repository, &[], false),
        ProblemCode::Missing,
        "has no folder",
    );
    host.ok(tidy_request(&repository, &[], true));
    host.shell(1, "head -c 30000000 /dev/urandom >/large");
    assert_eq!(
        host.ok(snapshot_and_upload_request(&host, &repository, 1)),
        host.ok(snapshot_and_upload_request(&host, &repository, 1))
    );
    host.shell(1, "rm /large");
    host.ok(snapshot_and_upload_request(&host, &repository, 2));
    assert_eq!(
        manifests_after_prune(&host, &repository, &[]),
        [*manifest(&host, 1), *manifest(&host, 2)]
    );
    assert!(size().trim().parse::<u32>().unwrap() > 28);
    assert_eq!(
        manifests_after_prune(&host, &repository, &[1, 9]),
        [*manifest(&host, 2)]
    );
    assert!(size().trim().parse::<u32>().unwrap() < 10);
    host.refuses(
        restore_request(&repository, 1, 2),
        ProblemCode::Missing,
        "has no backup",
    );
    host.refuses_session(
        download(&repository, 2, "/large"),
        ProblemCode::Missing,
        "no file or folder",
    );
    host.ok(restore_request(&repository, 2, 2));
    host.start(2);
    assert_eq!(host.shell(2, "cat /srv/twin"), "one\n");
    let wrong_password = access(&repository.location, "another one", &[]);
    host.refuses(
        tidy_request(&wrong_password, &[2], true),
        ProblemCode::Invalid,
        "password does not open",
    );
    run_restic_script(&host, "restic check --read-data");
}

#[test]
#[ignore = "each call of restic takes a second"]
fn a_machine_returns_from_a_rest_server_that_wants_a_password() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let _server = start_rclone(&host, &["restic", "--user=ada", "--pass=p@ss/word"]);
    let access_with = |password| {
        let variables = [
            ("RESTIC_REST_USERNAME", "ada"),
            ("RESTIC_REST_PASSWORD", password),
        ];
        access("rest:http://127.0.0.1:8000/", PASSWORD, &variables)
    };
    let refusal = host
        .execute(tidy_request(&access_with("not this one"), &[], true))
        .unwrap_err()
        .detail;
    assert!(
        refusal.contains("refuses the keys") && !refusal.contains("this"),
        "{refusal}"
    );
    host.ok(make(
        epoch_token(1),
        image(&machines::empty_disk(&host.scratch.0, "disk", &[])),
        None,
    ));
    let disk = |number| host.volume(number).join("disk.qcow2");
    output_of(
        Command::new("qemu-io")
            .args(["-c", "write -P 7 1M 1M"])
            .arg(disk(1)),
    );
    host.ok(tidy_request(&access_with("p@ss/word"), &[], true));
    host.ok(snapshot_and_upload_request(
        &host,
        &access_with("p@ss/word"),
        1,
    ));
    host.ok(restore_request(&access_with("p@ss/word"), 1, 2));
    output_of(
        Command::new("qemu-img")
            .arg("compare")
            .args([disk(1), disk(2)]),
    );
}

#[test]
#[ignore = "each call of restic takes a second"]
fn an_sftp_server_is_used_only_with_its_own_host_key() {
    require_root!();
    let host = with_container(StoreKind::Btrfs);
    run_restic_script(
        &host,
        "for name in client server; do ssh-keygen -q -t ed25519 -N '' -f $name; done",
    );
    let path = |name: &str| host.scratch.0.join(name).display().to_string();
    let _server = start_rclone(
        &host,
        &[
            "sftp",
            "--key",
            &path("server"),
            "--authorized-keys",
            &path("client.pub"),
        ],
    );
    let access_with = |host_key: &str| {
        let key = run_restic_script(&host, "base64 -w0 client");
        let host_key = fs::read_to_string(path(host_key)).unwrap();
        let variables = [
            ("SFTP_PRIVATE_KEY", key.as_str()),
            ("SFTP_HOST_KEY", host_key.trim()),
        ];
        access("sftp://ada@127.0.0.1:8000//pbx", PASSWORD, &variables)
    };
    // restic cannot make a repository through rclone, whose SFTP sessions end without a status.
    run_restic_script(&host, "restic -r repository/pbx init");
    host.ok(tidy_request(&access_with("server.pub"), &[], true));
    host.ok(snapshot_and_upload_request(
        &host,
        &access_with("server.pub"),
        1,
    ));
    assert_eq!(
        host.run_session(download(&access_with("server.pub"), 1, "/srv/twin"), b"")
            .text(),
        "one\n"
    );
    host.refuses(
        tidy_request(&access_with("client.pub"), &[], true),
        ProblemCode::Invalid,
        "SFTP_HOST_KEY",
    );
}

#[test]
#[ignore = "waits two minutes for a silent server"]
fn a_full_or_silent_or_absent_server_fails_an_upload_and_loses_nothing() {
    require_root!();
    let host = with_container(StoreKind::Btrfs);
    let repository = folder_repository(&host);
    fs::create_dir(&repository.location).unwrap();
    host.beside_service(&format!(
        "mount -t tmpfs -o size=12m,mode=700 small {}",
        repository.location
    ));
    host.ok(tidy_request(&repository, &[], true));
    host.ok(snapshot_and_upload_request(&host, &repository, 1));
    host.shell(1, "head -c 30000000 /dev/urandom >/large");
    host.refuses(
        snapshot_and_upload_request(&host, &repository, 2),
        ProblemCode::NoSpace,
        "is full",
    );
    host.ok(restore_request(&repository, 1, 2));
    assert_eq!(
        manifests_after_prune(&host, &repository, &[]),
        [*manifest(&host, 1)]
    );

    let server = start_rclone(&host, &["restic"]);
    let remote = access("rest:http://127.0.0.1:8000/", PASSWORD, &[]);
    host.ok(tidy_request(&remote, &[], true));
    output_of(Command::new("kill").args(["-STOP", &server.0.id().to_string()]));
    host.refuses(
        snapshot_and_upload_request(&host, &remote, 3),
        ProblemCode::CopyTimeout,
        "has been silent",
    );
    drop(server);
    host.refuses(
        snapshot_and_upload_request(&host, &remote, 3),
        ProblemCode::TargetUnreachable,
        "cannot reach",
    );
}
