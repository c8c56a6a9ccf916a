//! OCI images, good and bad.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use engine_protocol::{Contents, EngineRequest};
use log_format::event::{ProblemCode, StoreKind};
use serde_json::json;
use tar::EntryType;

use crate::host::{
    Host, block_on, epoch_token, image, make, make_image, make_template, output_of, point,
    require_root, server,
};
use crate::layout::{Layer, Layout, blob_path};

fn sleeping_image() -> Layout {
    Layout::of_busybox(json!({"Cmd": ["sleep", "1000"]}))
}

fn password_hash(password: &str, salt: &str) -> String {
    output_of(Command::new("openssl").args(["passwd", "-6", "-salt", salt, password]))
        .trim()
        .to_owned()
}

#[test]
fn a_server_from_an_oci_image_needs_a_new_root_password() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let shadow = format!(
        "daemon:*:1::::::\nroot:{}:1:2:3:4:::\n",
        password_hash("changeme", "salt")
    );
    let users = Layer::default()
        .file("etc/passwd", "root::0:0::/root:/bin/sh\n")
        .file("etc/shadow", shadow);
    let contents = image(
        &sleeping_image()
            .with_layer(users.into_tar())
            .write(&host.scratch.0),
    );
    let make_with_password = |password| make(epoch_token(1), contents.clone(), password);
    host.refuses(
        make_with_password(None),
        ProblemCode::Invalid,
        "needs a root password",
    );
    host.refuses(
        make_with_password(Some("changeme")),
        ProblemCode::Invalid,
        "the image's own",
    );
    host.refuses(
        make_with_password(Some("")),
        ProblemCode::Invalid,
        "1 to 256 bytes",
    );
    host.refuses(
        make_with_password(Some("a\nb")),
        ProblemCode::Invalid,
        "no control characters",
    );
    host.ok(make_with_password(Some("it's $ecret: ä")));
    host.start(1);
    let shadow = host.read(1, "etc/shadow");
    let (stored, rest) = shadow
        .strip_prefix("root:")
        .unwrap()
        .split_once(':')
        .unwrap();
    let salt = stored
        .strip_prefix("$6$")
        .unwrap()
        .rsplit_once('$')
        .unwrap()
        .0;
    assert_eq!(stored, password_hash("it's $ecret: ä", salt));
    assert_eq!(rest, "1:2:3:4:::\ndaemon:*:1::::::\n");
    assert_eq!(host.read(1, "etc/passwd"), "root:x:0:0::/root:/bin/sh\n");
}

#[test]
fn layers_are_applied_in_order_and_the_configuration_travels_in_snapshots() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let lower = [
        "d/gone",
        "d/tree/leaf",
        "d/opaque/old",
        "d/opaque/sub/old",
        "d/now-a-folder",
        "d/kept",
    ];
    let lower = lower
        .into_iter()
        .fold(Layer::default(), |layer, path| layer.file(path, "lower\n"));
    let upper = Layer::default()
        .file("./d/.wh.gone", "")
        .file("d/.wh.tree", "")
        .file("d/absent/.wh.nothing", "")
        .file("d/opaque/sub/new", "")
        .file("d/opaque/.wh..wh..opq", "")
        .with_entry(EntryType::Directory, "d/now-a-folder/", "")
        .with_entry(EntryType::Link, "d/twin", "d/kept")
        .with_entry(EntryType::Block, "d/disk", "")
        .with_entry(EntryType::Fifo, "d/pipe", "")
        .with_owned_entry(70, 0o4750, EntryType::Regular, "d/owned", b"")
        .with_owned_entry(70, 0o755, EntryType::Directory, "srv", b"")
        .file("etc/passwd", "pbx:x:70:71::/srv:/bin/sh\n");
    let config = json!({
        "Entrypoint": ["sh", "-c"], "User": "pbx", "WorkingDir": "/srv", "Env": ["GREETING=a \"b\" # c"],
        "Cmd": ["echo \"$GREETING\" $(id -u):$(id -g) $(pwd) >seen; exec sleep 1000"],
    });
    let path = Layout::of_busybox(config)
        .with_layer(lower.gzip())
        .with_layer(upper.zstd())
        .write(&host.scratch.0);
    let mut reports = Vec::new();
    block_on(
        host.client
            .execute_with_progress(make_image(1, &path), |progress| reports.push(progress)),
    )
    .unwrap();
    assert_eq!(
        reports
            .last()
            .map(|last| Some(last.done_bytes) == last.total_bytes),
        Some(true)
    );
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    host.ok(make(
        epoch_token(2),
        Contents::Point {
            of: server(1),
            point: point(1),
        },
        None,
    ));
    host.start(2);
    assert_eq!(host.read(2, "srv/seen"), "a \"b\" # c 70:71 /srv\n");
    assert_eq!(
        host.shell(
            2,
            "cd /d; echo $(find . | sort); stat -c %h twin; stat -c '%u %a %Y' owned"
        ),
        ". ./kept ./now-a-folder ./opaque ./opaque/sub ./opaque/sub/new ./owned ./pipe ./twin\n2\n70 4750 1700000000\n"
    );
}

#[test]
fn no_path_and_no_link_of_an_image_leads_out_of_it() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let outside = host.scratch.0.join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("file"), "the host's\n").unwrap();
    let out = outside.to_str().unwrap();
    let linked = || Layer::default().with_entry(EntryType::Symlink, "out", out);
    let refused = [
        Layer::default().file("../../escaped", ""),
        Layer::default().file("a/.wh...", ""),
        Layer::default().with_entry(EntryType::Link, "twin", format!("{out}/file")),
        Layer::default().with_entry(EntryType::Link, "twin", "../launch.json"),
        Layer::default().with_owned_entry(65_536, 0o644, EntryType::Regular, "owner", b""),
        linked().file("out/file", "the image's\n"),
        linked().with_entry(EntryType::Link, "twin", "out/file"),
    ];
    for layer in refused {
        let path = sleeping_image()
            .with_layer(layer.into_tar())
            .write(&host.scratch.0);
        host.refuses(make_image(1, &path), ProblemCode::Invalid, "cannot unpack");
    }
    let confined = linked()
        .file("out/.wh.file", "")
        .with_entry(EntryType::Symlink, "up", "../../../..")
        .file("up/top", "inside\n")
        .with_entry(EntryType::Symlink, "over", format!("{out}/file"))
        .file("over", "inside\n")
        .with_entry(EntryType::Symlink, "etc/shadow", format!("{out}/file"));
    host.ok(make_image(
        1,
        &sleeping_image()
            .with_layer(confined.into_tar())
            .write(&host.scratch.0),
    ));
    host.start(1);
    assert_eq!(
        host.shell(1, "cat /top /over; wc -l </etc/shadow"),
        "inside\ninside\n1\n"
    );
    assert_eq!(
        fs::read_to_string(outside.join("file")).unwrap(),
        "the host's\n"
    );
    assert_eq!(fs::read_dir(outside).unwrap().count(), 1);
}

#[test]
fn a_bad_image_is_refused_with_the_reason() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let refuses = |layout: Layout, expected| {
        host.refuses(
            make_image(1, &layout.write(&host.scratch.0)),
            ProblemCode::Invalid,
            expected,
        );
    };
    let layout_with = |key: &str, value| Layout::new(json!({"Cmd": ["true"], key: value}));
    refuses(Layout::new(json!({})), "no usable command");
    refuses(
        layout_with("Env", json!(["A=1\nlxc.idmap ="])),
        "not one line of NAME=value",
    );
    refuses(
        layout_with("Env", json!(["HOME"])),
        "not one line of NAME=value",
    );
    refuses(layout_with("WorkingDir", json!("/a\nb")), "not a path");
    refuses(
        layout_with("StopSignal", json!("SIGNONE")),
        "'SIGNONE' is not a signal",
    );
    refuses(
        layout_with("StopSignal", json!("99")),
        "'99' is not a signal",
    );
    refuses(layout_with("User", json!("ghost")), "no such user");
    refuses(
        Layout {
            architecture: "mips",
            ..sleeping_image()
        },
        "'linux/mips'",
    );
    refuses(
        sleeping_image().with_layer(vec![7; 2_000]),
        "not a tar archive",
    );
    let long_name = Layer::default()
        .with_entry(EntryType::GNULongName, "name", vec![b'a'; 2 << 20])
        .file("a", "");
    refuses(
        sleeping_image().with_layer(long_name.zstd()),
        "more than 1 MiB of headers",
    );

    let layer = Layer::default().file("note", "right").into_tar();
    let path = sleeping_image()
        .with_layer(layer.clone())
        .write(&host.scratch.0);
    let blob = blob_path(&path, &layer);
    fs::write(&blob, Layer::default().file("note", "wrong").into_tar()).unwrap();
    host.refuses(
        make_image(1, &path),
        ProblemCode::Invalid,
        "does not match its digest",
    );
    // Root could read it, and the host's user cannot.
    let private = host.scratch.0.join("private");
    fs::write(&private, &layer).unwrap();
    fs::set_permissions(&private, Permissions::from_mode(0o640)).unwrap();
    fs::remove_file(&blob)
        .and_then(|()| symlink(&private, &blob))
        .unwrap();
    host.refuses(make_image(1, &path), ProblemCode::Invalid, "may not read");
    host.refuses(
        make_image(1, &host.scratch.0),
        ProblemCode::Invalid,
        "index.json",
    );
    host.refuses(
        make_image(1, "images/pbx".as_ref()),
        ProblemCode::Invalid,
        "needs a full path",
    );
    host.refuses(
        make_template(epoch_token(1), "../x"),
        ProblemCode::Invalid,
        "busybox, registrar, debian",
    );
    host.refuses(
        EngineRequest::Inspect(server(1)),
        ProblemCode::Missing,
        "has no volume",
    );

    host.ok(make_image(
        1,
        &layout_with("Cmd", json!(["/absent"])).write(&host.scratch.0),
    ));
    host.refuses(
        EngineRequest::Start(epoch_token(1), host.definition(1)),
        ProblemCode::EngineFailed,
        "/absent",
    );
}

#[test]
fn a_volume_from_another_host_is_checked_before_it_runs() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let volume = host.volume(1);
    let refuses = |expected| {
        host.refuses(
            EngineRequest::Start(epoch_token(1), host.definition(1)),
            ProblemCode::Invalid,
            expected,
        )
    };
    let launch = volume.join("launch.json");
    let rootfs = volume.join("rootfs");
    let valid_launch = fs::read_to_string(&launch).unwrap();
    fs::write(
        &launch,
        valid_launch.replace("[]", r#"["A=1\nlxc.idmap ="]"#),
    )
    .unwrap();
    refuses("not one line");
    fs::write(volume.join("other"), &valid_launch)
        .and_then(|()| fs::remove_file(&launch))
        .unwrap();
    symlink("other", &launch).unwrap();
    refuses("not a regular file");
    fs::rename(volume.join("other"), &launch)
        .and_then(|()| fs::rename(&rootfs, volume.join("other")))
        .unwrap();
    symlink("other", &rootfs).unwrap();
    refuses("no folder rootfs");
}
