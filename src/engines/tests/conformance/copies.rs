//! Files and folders that are copied into a container and out of it.

use std::fs;
use std::io::Read;
use std::process::Command;

use engine_protocol::EngineRequest;
use engine_protocol::session::{Frame, GuestPath, SessionRequest};
use log_format::event::ProblemCode::{EngineFailed, Invalid, Missing, NoSpace};
use log_format::event::StoreKind;
use log_format::ids::RecoveryPointId;
use tar::EntryType::{Directory, Fifo, Link, Regular, Symlink};

use crate::host::{
    Host, POOL, epoch_token, epoch_token_in, make_template, output_of, point, require_root, server,
    wait_until,
};
use crate::layout::Layer;
use crate::session::script_request;

/// The id that root of a container has on the host.
const GUEST_ROOT_UID: u32 = 0x7000_0000;
const SETUP_SCRIPT: &str = "mkdir -p /srv/pbx/old /memory; cd /srv/pbx; echo one >sip.conf; echo kept >old/kept; \
    chmod 640 sip.conf; chmod 750 . old; chmod 600 old/kept; mkfifo pipe; ln -s /etc/passwd users; \
    touch -d @1700000000 sip.conf; ln -s pbx/sip.conf /srv/link; \
    mount -t tmpfs -o size=1m none /memory";

#[test]
fn files_are_copied_inside_the_container_whole_or_not_at_all() {
    require_root!();
    copy_in_both_directions(StoreKind::Btrfs);
}

#[test]
#[ignore = "ZFS takes long to make and remove its drafts"]
fn files_are_copied_on_zfs_too() {
    require_root!();
    copy_in_both_directions(StoreKind::Zfs);
}

fn copy_in_both_directions(kind: StoreKind) {
    let mut host = Host::new(kind);
    host.ok(make_template(epoch_token(1), "busybox"));
    assert_eq!(
        host.run_session(upload("/never-started", false), b"early")
            .end,
        Ok(0)
    );
    host.start(1);
    assert_eq!(
        run(
            &host,
            &format!("set -e; {SETUP_SCRIPT}; cat /never-started")
        ),
        "early"
    );
    // zfs-fuse lets only the host's root change an owner.
    for (file, uid, gid) in [("srv/pbx", 101, 102), ("srv/pbx/sip.conf", 5, 6)] {
        let owner = format!("{}:{}", GUEST_ROOT_UID + uid, GUEST_ROOT_UID + gid);
        output_of(
            Command::new("chown")
                .args(["-hR", &owner])
                .arg(host.inside(1, file)),
        );
    }
    downloads_show_the_guests_own_files(&host);
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    uploads_merge_like_cp(&host);
    failed_uploads_change_nothing(&host);
    if kind == StoreKind::Btrfs {
        an_upload_of_unknown_size_stops_before_the_pool_is_full(&host);
    } else {
        the_copies_of_hard_links_must_fit_into_the_pool(&host);
    }
    the_next_service_removes_what_a_killed_upload_left(&mut host);

    host.stop(1, 0);
    assert_eq!(
        host.run_session(download("/srv/link", false), b"").text(),
        "three"
    );
    an_upload_fails_once_a_move_has_stopped_its_server(&host);
    let late = host.open_session(upload("/late", false)).unwrap();
    host.ok(EngineRequest::Wipe(epoch_token_in(1, 2)));
    late.send(Frame::End);
    late.finish().assert_failed(Missing, "no volume");
    assert_eq!(host.download_from(1, "/srv/link", point(1)), b"one\n");
    let download_from_point =
        |point| SessionRequest::Download(path("/nothing", false), Some((POOL.to_owned(), point)));
    host.refuses_session(
        download_from_point(point(1)),
        Missing,
        "no file or folder '/nothing'",
    );
    host.refuses_session(download_from_point(point(2)), Missing, "no recovery point");
    assert_eq!(temporary_drafts(&host), 0);
    if kind == StoreKind::Zfs {
        a_snapshot_is_read_through_a_clone_that_does_not_keep_it(&host);
    }
}

fn a_snapshot_is_read_through_a_clone_that_does_not_keep_it(host: &Host) {
    let source = Some((POOL.to_owned(), point(1)));
    let session = host
        .open_session(SessionRequest::Download(path("/bin", true), source))
        .unwrap();
    let origins = host.run("zfs list -H -o origin");
    assert!(origins.contains(&format!("@{}", point(1))), "{origins}");
    // zfs-fuse refuses this while the clone is in use, and a host then asks again.
    let drop_snapshot = || EngineRequest::DropSnapshot {
        server: server(1),
        pool: POOL.to_owned(),
        point: point(1),
    };
    let _maybe_busy = host.execute(drop_snapshot());
    assert!(session.finish().bytes().len() > 1 << 20);
    host.ok(drop_snapshot());
    let datasets = host.run("zfs list -H -o name");
    assert!(
        !datasets.contains(&server(1).to_string()) && temporary_drafts(host) == 0,
        "{datasets}"
    );
}

fn downloads_show_the_guests_own_files(host: &Host) {
    assert_eq!(
        host.run_session(download("/srv/pbx/users", false), b"")
            .text(),
        run(host, "cat /etc/passwd")
    );
    assert_eq!(
        listing(host, "/srv/pbx/"),
        [
            "pbx 101:102 750 ",
            "pbx/old 101:102 750 ",
            "pbx/old/kept 101:102 600 kept\n",
            "pbx/sip.conf 5:6 640 one\n",
            "pbx/users 101:102 777 /etc/passwd"
        ]
    );
    assert_eq!(listing(host, "/srv/link"), ["link 5:6 640 one\n"]);
    let archive = host.run_session(download("/srv/link", true), b"").bytes();
    assert_eq!(
        tar::Header::from_byte_slice(&archive[..512])
            .mtime()
            .unwrap(),
        1_700_000_000
    );
    let root_listing = listing(host, "/");
    assert!(
        root_listing
            .iter()
            .any(|line| line.starts_with("root/proc "))
            && !root_listing
                .iter()
                .any(|line| line.starts_with("root/proc/"))
    );

    let secret = host.scratch.0.join("secret");
    fs::write(&secret, "of the host").unwrap();
    run(
        host,
        &format!(
            "ln -s {0} /absolute; ln -s ../../../../../../../..{0} /relative",
            secret.display()
        ),
    );
    for link in ["/absolute", "/relative"] {
        host.refuses_session(download(link, false), Missing, "no file or folder");
        host.refuses_session(upload(link, false), Missing, "no folder");
    }
    for special in [
        "/proc/version",
        "/dev/null",
        "/srv/pbx/pipe",
        "/sys",
        "/proc/1/root/etc/passwd",
    ] {
        host.refuses_session(download(special, true), Invalid, "/proc");
        host.refuses_session(upload(special, true), Invalid, "/proc");
    }
    host.refuses_session(download("/srv", false), Invalid, "is a folder");
    host.refuses_session(download("srv", true), Invalid, "not an absolute path");

    run(host, "truncate -s 64M /shrinks");
    let session = host.open_session(download("/shrinks", true)).unwrap();
    run(host, ": >/shrinks");
    session
        .finish()
        .assert_failed(EngineFailed, "became shorter");
}

fn uploads_merge_like_cp(host: &Host) {
    assert_eq!(
        host.run_session(upload("/srv/link", false), b"two").end,
        Ok(0)
    );
    assert_eq!(
        host.run_session(upload("/memory/new", false), b"in memory")
            .end,
        Ok(0)
    );
    assert_eq!(listing(host, "/memory/new"), ["new 0:0 644 in memory"]);
    assert_eq!(listing(host, "/srv/pbx/sip.conf"), ["sip.conf 5:6 640 two"]);
    let archive = Layer::default()
        .with_entry(Directory, "./pbx/", "")
        .file("pbx/sip.conf", "three")
        .with_owned_entry(9, 0o6711, Regular, "pbx/new/tool", b"tool")
        .with_entry(Link, "pbx/old/twin", "pbx/new/tool")
        .with_entry(Symlink, "pbx/users", "/nowhere")
        .into_tar();
    assert_eq!(host.run_session(upload("/srv", true), &archive).end, Ok(0));
    assert_eq!(
        listing(host, "/srv/pbx"),
        [
            "pbx 101:102 750 ",
            "pbx/new 101:102 755 ",
            "pbx/new/tool 101:102 711 tool",
            "pbx/old 101:102 750 ",
            "pbx/old/kept 101:102 600 kept\n",
            "pbx/old/twin 101:102 711 tool",
            "pbx/sip.conf 5:6 640 three",
            "pbx/users 101:102 777 /nowhere"
        ]
    );
    assert_eq!(
        host.run_session(upload("/memory/renamed", true), &archive)
            .end,
        Ok(0)
    );
    assert_eq!(
        run(host, "stat -c '%u %a' /memory/renamed/old/twin"),
        "0 711\n"
    );
    host.refuses_session(upload("/srv", false), Invalid, "is a folder");
    host.refuses_session(upload("/no/parent", true), Missing, "no folder '/no'");
}

fn failed_uploads_change_nothing(host: &Host) {
    let state = || (listing(host, "/srv"), listing(host, "/memory"));
    let before = state();
    let valid_prefix = || {
        Layer::default()
            .file("pbx/sip.conf", "lost")
            .file("pbx/more/file", "lost")
    };
    let mut huge = tar::Header::new_gnu();
    huge.set_path("huge").unwrap();
    huge.set_mode(0o644);
    huge.set_size(1 << 40);
    huge.set_cksum();
    for (archive, code, expected_text) in [
        (
            valid_prefix().file("pbx/../../etc/passwd", "").into_tar(),
            Invalid,
            "outside its top entry",
        ),
        (
            valid_prefix().file("other", "").into_tar(),
            Invalid,
            "outside its top entry",
        ),
        (
            valid_prefix()
                .with_entry(Symlink, "pbx/a", "/etc")
                .file("pbx/a/passwd", "")
                .into_tar(),
            Invalid,
            "below a file or a link",
        ),
        (
            valid_prefix().with_entry(Fifo, "pbx/fifo", "").into_tar(),
            Invalid,
            "no file, folder or link",
        ),
        (
            valid_prefix().file("pbx/old", "").into_tar(),
            Invalid,
            "is a folder",
        ),
        (
            valid_prefix().into_tar()[..1024].to_vec(),
            Invalid,
            "cut off",
        ),
        (vec![b'x'; 2048], Invalid, "damaged"),
        (huge.as_bytes().to_vec(), NoSpace, "does not fit"),
    ] {
        host.run_session(upload("/srv", true), &archive)
            .assert_failed(code, expected_text);
    }
    // The first file is staged before the second one fills the file system.
    let too_large = Layer::default()
        .file("renamed/sip.conf", "lost")
        .file("renamed/z/big", vec![1; 2 << 20]);
    host.run_session(upload("/memory", true), &too_large.into_tar())
        .assert_failed(NoSpace, "/memory/renamed/z");
    host.open_session(upload("/srv/link", false))
        .unwrap()
        .send_data(b"interrupted");
    wait_until("the interrupted upload is removed", || {
        temporary_drafts(host) == 0
    });
    assert_eq!(state(), before);
}

fn an_upload_of_unknown_size_stops_before_the_pool_is_full(host: &Host) {
    let filler = host.volume(1).with_file_name("filler");
    let fill = r#"sync -f "${0%/*}"; fallocate -l $(($(stat -fc '%a * %S' "${0%/*}") - (64 << 20))) "$0"
        sync -f "$0""#;
    output_of(Command::new("sh").args(["-ec", fill]).arg(&filler));
    host.run_session(upload("/large", false), &vec![1; 96 << 20])
        .assert_failed(NoSpace, "does not fit");
    fs::remove_file(&filler).unwrap();
    output_of(Command::new("sync").arg("-f").arg(host.volume(1)));
}

fn the_copies_of_hard_links_must_fit_into_the_pool(host: &Host) {
    let file = Layer::default().file("twins/0", vec![1; 16 << 20]);
    let twins = (1..70).fold(file, |layer, number| {
        layer.with_entry(Link, &format!("twins/{number}"), "twins/0")
    });
    host.run_session(upload("/srv", true), &twins.into_tar())
        .assert_failed(NoSpace, "does not fit");
}

fn the_next_service_removes_what_a_killed_upload_left(host: &mut Host) {
    let many = (0..1_000).fold(Layer::default(), |layer, number| {
        layer.file(&format!("many/{number}"), "")
    });
    let session = host.open_session(upload("/root", true)).unwrap();
    let folder = host.inside(1, "root");
    let names = || {
        fs::read_dir(&folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect::<Vec<_>>()
    };
    let earlier_names = names();
    session.send_data(&many.into_tar());
    session.send(Frame::End);
    wait_until("the upload is staged", || names() != earlier_names);
    host.kill_service();
    host.start_engine_service(&[]);
    assert_eq!(temporary_drafts(host), 0);
    // On a fast machine the upload is complete before the kill.
    let is_complete =
        || fs::read_dir(folder.join("many")).is_ok_and(|files| files.count() == 1_000);
    wait_until("nothing is staged", || {
        names().len() == earlier_names.len() + usize::from(is_complete())
    });
}

fn an_upload_fails_once_a_move_has_stopped_its_server(host: &Host) {
    let session = host.open_session(upload("/overtaken", false)).unwrap();
    host.ok(EngineRequest::Stop(epoch_token_in(1, 2), 0));
    session.send(Frame::End);
    session
        .finish()
        .assert_failed(EngineFailed, "was moved or rolled back");
    host.refuses_session(download("/overtaken", false), Missing, "no file or folder");
}

impl Host {
    /// The contents of a file in a snapshot.
    #[track_caller]
    pub(crate) fn download_from(&self, number: u8, path: &str, point: RecoveryPointId) -> Vec<u8> {
        let file = GuestPath {
            server: server(number),
            path: path.to_owned(),
            is_archive: false,
        };
        self.run_session(
            SessionRequest::Download(file, Some((POOL.to_owned(), point))),
            b"",
        )
        .bytes()
    }
}

fn path(path: &str, is_archive: bool) -> GuestPath {
    GuestPath {
        server: server(1),
        path: path.to_owned(),
        is_archive,
    }
}

fn download(text: &str, is_archive: bool) -> SessionRequest {
    SessionRequest::Download(path(text, is_archive), None)
}

fn upload(text: &str, is_archive: bool) -> SessionRequest {
    SessionRequest::Upload(path(text, is_archive))
}

#[track_caller]
fn run(host: &Host, text: &str) -> String {
    host.run_session(script_request(1, text), b"").text()
}

fn temporary_drafts(host: &Host) -> usize {
    fs::read_dir(host.client.directory().join("temporary-drafts"))
        .unwrap()
        .count()
}

/// One sorted line for each entry of a download: name, owner, mode, and contents or link target.
#[track_caller]
fn listing(host: &Host, path: &str) -> Vec<String> {
    let bytes = host.run_session(download(path, true), b"").bytes();
    let describe = |mut entry: tar::Entry<'_, &[u8]>| {
        let mut contents = entry.link_name_bytes().unwrap_or_default().into_owned();
        entry.by_ref().take(100).read_to_end(&mut contents).unwrap();
        let header = entry.header();
        let name = entry.path().unwrap();
        let uid = header.uid().unwrap();
        let gid = header.gid().unwrap();
        let mode = header.mode().unwrap();
        format!(
            "{} {uid}:{gid} {mode:o} {}",
            name.display(),
            String::from_utf8_lossy(&contents)
        )
    };
    let mut archive = tar::Archive::new(bytes.as_slice());
    let mut lines: Vec<_> = archive
        .entries()
        .unwrap()
        .map(|entry| describe(entry.unwrap()))
        .collect();
    lines.sort();
    lines
}
