//! An image is unpacked once for each pool, and travels between pools.

use engine_protocol::session::{Frame, SessionRequest};
use engine_protocol::{Contents, EngineRequest, EngineResponse};
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{Host, POOL, epoch_token, make, point, require_root, server, wait_until};
use crate::image_files::{SMALL_ROOT, add_image, image_id, make_with_key};

const IMAGE: u8 = 200;
/// Describes the files of [`RICH_ROOT`] that every store keeps.
const DESCRIBE_FILES: &str = "stat -c '%n %u:%g %a %h %s %Y' numbers twin holes; readlink link; stat -c %F pipe; cksum holes";
const ATTRIBUTES: &str = "getfattr -d -m - -e hex numbers";
/// A script that adds special files to [`SMALL_ROOT`]. Its ACL lets the user 72 read.
const RICH_ROOT: &str = "cd root; ln numbers twin; ln -s /etc/passwd link; mkfifo pipe; chown 70:71 numbers
    echo data >holes; truncate -s 1M holes; chmod 4755 numbers; setcap cap_net_raw+p numbers
    setfattr -n user.a=b -v 0x0a00 numbers
    setfattr -n system.posix_acl_access numbers \
        -v 0x0200000001000700ffffffff020004004800000004000500ffffffff10000500ffffffff20000500ffffffff";

fn export_request() -> SessionRequest {
    SessionRequest::ExportImage(image_id(IMAGE), POOL.to_owned())
}

fn import_request(number: u8) -> SessionRequest {
    SessionRequest::ImportImage(image_id(number), POOL.to_owned())
}

fn make_from_added_image(number: u8) -> EngineRequest {
    make_with_key(number, Contents::Added(image_id(IMAGE)))
}

fn drop_image() -> EngineRequest {
    let (server, point) = image_id(IMAGE).snapshot();
    EngineRequest::DropSnapshot {
        server,
        pool: POOL.to_owned(),
        point,
    }
}

#[test]
fn an_added_image_travels_between_stores_and_its_servers_outlive_it() {
    require_root!();
    let btrfs = Host::new(StoreKind::Btrfs);
    let zfs = Host::new(StoreKind::Zfs);
    btrfs.run_in_scratch(SMALL_ROOT);
    btrfs.run_in_scratch(RICH_ROOT);
    let bytes = btrfs
        .run_in_scratch("cd root; cat numbers holes sbin/* etc/* | wc -c")
        .trim()
        .parse()
        .unwrap();
    assert_eq!(
        btrfs.ok(add_image(IMAGE, btrfs.scratch_path("root"))),
        EngineResponse::Bytes(bytes)
    );
    assert_eq!(
        btrfs.ok(add_image(IMAGE, btrfs.scratch_path("gone"))),
        EngineResponse::Bytes(bytes)
    );
    assert_eq!(btrfs.pool_entries("drafts volumes points").len(), 1);
    let without_credentials = make(epoch_token(1), Contents::Added(image_id(IMAGE)), None);
    btrfs.refuses(
        without_credentials,
        ProblemCode::Invalid,
        "needs a root password or an SSH key",
    );
    btrfs.ok(make_from_added_image(1));
    btrfs.refuses(
        add_image(1, btrfs.scratch_path("root")),
        ProblemCode::Invalid,
        "has a volume with the id",
    );
    let facts = btrfs.run_in_volume(1, DESCRIBE_FILES);
    let attributes = btrfs.run_in_volume(1, ATTRIBUTES);
    assert!(
        facts.starts_with("numbers 1879048262:1879048263 4755 2 "),
        "{facts}"
    );
    assert!(
        attributes.contains("0200040048000070") && attributes.contains("=0x0a00"),
        "{attributes}"
    );

    let stream = btrfs.run_session(export_request(), &[]).bytes();
    zfs.refuses(
        make_from_added_image(1),
        ProblemCode::Missing,
        "does not have the image",
    );
    zfs.refuses_session(
        export_request(),
        ProblemCode::Missing,
        "does not have the image",
    );
    std::thread::scope(|scope| {
        scope.spawn(|| zfs.run_session(import_request(IMAGE), &stream).bytes());
        zfs.run_session(import_request(IMAGE), &stream).bytes();
    });
    zfs.ok(make_from_added_image(1));
    let origins = zfs.run("zfs list -H -o origin");
    assert!(
        origins.contains(&format!("@{}", image_id(IMAGE))),
        "{origins}"
    );

    btrfs.run_session(import_request(201), &stream).bytes();
    btrfs
        .run_session(
            import_request(202),
            &zfs.run_session(export_request(), &[]).bytes(),
        )
        .bytes();
    btrfs.ok(make_with_key(2, Contents::Added(image_id(201))));
    btrfs.ok(make_with_key(3, Contents::Added(image_id(202))));
    assert_eq!(
        (
            btrfs.run_in_volume(2, ATTRIBUTES),
            btrfs.run_in_volume(3, DESCRIBE_FILES)
        ),
        (attributes, facts.clone())
    );

    for host in [&btrfs, &zfs] {
        host.ok(drop_image());
        host.refuses(
            make_from_added_image(4),
            ProblemCode::Missing,
            "does not have the image",
        );
        assert_eq!(host.run_in_volume(1, DESCRIBE_FILES), facts);
    }
    zfs.ok(EngineRequest::Snapshot(epoch_token(1), point(9)));
    zfs.ok(EngineRequest::Wipe(epoch_token(1)));
    zfs.ok(make(
        epoch_token(2),
        Contents::Point {
            of: server(1),
            point: point(9),
        },
        None,
    ));
    assert_eq!(zfs.run_in_volume(2, DESCRIBE_FILES), facts);
    zfs.ok(EngineRequest::DropSnapshot {
        server: server(1),
        pool: POOL.to_owned(),
        point: point(9),
    });
    let datasets = zfs.run("zfs list -H -o name");
    assert!(
        !datasets.contains(&image_id(IMAGE).to_string()),
        "{datasets}"
    );
}

#[test]
fn an_import_that_is_damaged_cut_or_killed_leaves_nothing() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.ok(add_image(IMAGE, host.scratch_path("root")));
    let stream = host.run_session(export_request(), &[]).bytes();
    let text = String::from_utf8_lossy(&stream).into_owned();
    let (preamble, archive) = stream.split_at(text.find("}\n").unwrap() + 2);
    let injecting = String::from_utf8_lossy(preamble).replace("[]", r#"["A=1\nlxc.idmap ="]"#);
    let cases = [
        (b"something else".to_vec(), "not an image"),
        (stream[..stream.len() - 1].to_vec(), "cut short"),
        (
            [injecting.as_bytes(), archive].concat(),
            "not one line of NAME=value",
        ),
    ];
    for (bytes, expected) in cases {
        host.run_session(import_request(201), &bytes)
            .assert_failed(ProblemCode::Invalid, expected);
    }
    let begin = |host: &Host| {
        let session = host.open_session(import_request(201)).unwrap();
        session.send(Frame::Data(stream.clone()));
        wait_until("the import has a draft", || {
            !host.pool_entries("drafts").is_empty()
        });
        session
    };
    drop(begin(&host));
    wait_until("the draft is removed", || {
        host.beside_service("ls temporary-drafts").is_empty()
    });
    let _session = begin(&host);
    host.kill_service();
    host.start_engine_service(&[]);
    assert_eq!(host.pool_entries("drafts volumes incoming points").len(), 1);
}

#[test]
fn a_path_is_unpacked_again_only_after_a_change_and_old_entries_are_evicted() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.ok(host.make_from_image_request(1, "root"));
    host.run_in_volume(1, "echo changed >sbin/init");
    let first_points = host.pool_entries("points");
    host.ok(host.make_from_image_request(2, "root"));
    assert_eq!(
        (
            host.pool_entries("points"),
            host.run_in_volume(2, "cat sbin/init").as_str()
        ),
        (first_points.clone(), "init\n")
    );
    for number in 3..=10 {
        // Neither the size nor the time of the file shows the change.
        host.run_in_scratch(&format!(
            "echo {number:04} >root/sbin/init; touch -d @0 root/sbin/init"
        ));
        host.ok(host.make_from_image_request(number, "root"));
        assert_eq!(
            host.run_in_volume(number, "cat sbin/init"),
            format!("{number:04}\n")
        );
    }
    let points = host.pool_entries("points");
    assert!(
        points.len() == 8 && !points.contains(&first_points[0]),
        "{points:?}"
    );
    host.beside_service("touch -d '15 days ago' $(ls -d cache/unpacked/main/* | tail -n 7)");
    host.start_engine_service(&[]);
    assert_eq!(host.pool_entries("points").len(), 1);
    assert_eq!(host.run_in_volume(2, "cat sbin/init"), "init\n");
}

#[test]
fn the_cache_gives_way_to_a_new_image_and_one_larger_than_the_pool_leaves_it_free() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let name = "small".to_owned();
    let site = PoolSite::Loop(256 << 20);
    host.ok(EngineRequest::MakePool {
        name,
        kind: StoreKind::Btrfs,
        site,
    });
    let free = || {
        let EngineResponse::Space(pools) = host.ok(EngineRequest::Space) else {
            panic!("another answer")
        };
        pools[1].free_bytes
    };
    let before = free();
    let make_of_size = |number, bytes: u64| {
        host.run_in_scratch(&format!(
            "{SMALL_ROOT}; truncate -s {bytes} root/zeros; tar -C root -cf root.tar ."
        ));
        let mut request = host.make_from_image_request(number, "root.tar");
        if let EngineRequest::MakeVolume { pool, .. } = &mut request {
            "small".clone_into(pool);
        }
        request
    };
    host.ok(make_of_size(1, before / 2));
    host.ok(EngineRequest::Wipe(epoch_token(1)));
    host.ok(make_of_size(2, before / 2));
    host.ok(EngineRequest::Wipe(epoch_token(2)));
    host.refuses(
        make_of_size(3, before),
        ProblemCode::NoSpace,
        "does not fit into the pool",
    );
    assert_eq!(host.pool_entries("drafts volumes points incoming"), [""; 0]);
    assert!(free() > before / 4 * 3, "{} of {before}", free());
}
