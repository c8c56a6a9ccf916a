//! The forms in which users have their images, whole and damaged.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use engine_protocol::Contents;
use log_format::event::{ProblemCode, StoreKind};
use serde_json::{Value, json};

use crate::host::{Host, make_image, require_root};
use crate::image_files::{SMALL_ROOT, make_with_key};
use crate::layout::Layout;

/// Makes the layout `oci` with the tags `1` and `2`. umoci pads the last file of neither layer.
const TAGGED_LAYOUT: &str = "umoci init --layout oci
    for tag in 1 2; do
        echo $tag >root/version; umoci new --image oci:$tag; umoci insert --image oci:$tag root /
        umoci config --image oci:$tag --config.cmd /sbin/init
    done; chmod -R a+rX oci";

#[test]
fn a_root_file_system_is_taken_as_a_folder_and_as_any_archive() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.run_in_scratch(
        "mkdir -p root/lib/systemd; : >root/lib/systemd/systemd; ln root/numbers root/twin; chown 70:71 root/twin
        echo head >root/holes; truncate -s 20M root/holes; echo tail >>root/holes; truncate -s 30M root/holes
        tar -C root --sparse --format=pax -czf gzip .
        tar -C root --sparse --format=pax --sparse-version=0.0 -cJf xz .
        tar -C root --sparse --format=gnu -cf ./plain:1 .
        mkdir -p backup/container; cp -a root backup/container/rootfs; : >backup/index.yaml
        tar --sparse -czf incus-export backup
        mkdir incus; cp -a root incus/rootfs; : >incus/metadata.yaml
        tar -C incus --sparse --format=pax --sparse-version=0.1 -cf incus.tar metadata.yaml rootfs",
    );
    let incus = fs::File::open(host.scratch_path("incus.tar")).unwrap();
    fs::write(
        host.scratch_path("zstd"),
        zstd::encode_all(incus, 1).unwrap(),
    )
    .unwrap();
    host.run_in_scratch("chmod a+r zstd");
    let describe_script = format!(
        "cmp holes {}; du -m holes; stat -c %h twin; echo $(($(stat -c %u twin) % 65536)); head -1 etc/shadow
        readlink etc/systemd/system/sys-kernel-debug.mount; find .. -maxdepth 1 -name scratch",
        host.scratch_path("root/holes")
    );
    for (number, form) in (1..).zip(["root", "gzip", "xz", "plain:1", "zstd", "incus-export"]) {
        host.ok(host.make_from_image_request(number, form));
        let expected = "1\tholes\n2\n70\nroot:*:1::::::\n/dev/null\n";
        assert_eq!(
            host.run_in_volume(number, &describe_script),
            expected,
            "{form}"
        );
    }
    host.refuses(
        host.make_from_image_request(9, "gzip:1"),
        ProblemCode::Invalid,
        "has no tag '1'",
    );
    host.refuses(
        host.make_from_image_request(9, "absent:1"),
        ProblemCode::Invalid,
        "does not exist",
    );
    host.run_in_scratch("chmod 600 root/etc/shadow gzip");
    host.refuses(
        host.make_from_image_request(9, "root"),
        ProblemCode::Invalid,
        "may not read '/etc/shadow'",
    );
    host.refuses(
        host.make_from_image_request(9, "gzip"),
        ProblemCode::Invalid,
        "may not read",
    );
}

#[test]
fn a_file_that_no_container_can_have_is_adapted_and_listed_and_a_refusal_names_all_causes() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.run_in_scratch(
        r#"echo anna:x:1001:1::/:/bin/sh >>root/etc/passwd; ln -s /gone root/etc/NetworkManager
        tar -C root --format=pax -cf own.tar .
        mkdir -p odd/home/ana odd/etc/vzdump odd/$(printf 'd/%.0s' $(seq 130)); cd odd
        touch home/ana/note home/ana/tool etc/vzdump/pct.conf journal big first; ln first second
        chown -R 234401104:7 home/ana; chmod 4755 home/ana/tool
        add() { tar --format=pax -rf ../own.tar "$@"; }
        add home d first second; tar --delete -f ../own.tar first
        acl=$(printf '%s\n' user::rw- user:anna:r-- user:70000:r-- group::--- group:adm:r-- mask::r-- other::---)
        add journal --pax-option="SCHILY.acl.access:=$acl"
        add big --pax-option="SCHILY.xattr.user.big:=$(printf 'x%.0s' $(seq 60000))"
        cp ../own.tar ../dump.tar; tar -rf ../dump.tar etc/vzdump/pct.conf
        tar -Pcf ../bad.tar --transform='s,^journal,../out,;s,^big,first/below,' journal first big"#,
    );
    let describe_script = "stat -c '%a %u %g' home/ana/tool | awk '{ print $1, $2 % 65536, $3 % 65536 }'
        getfacl -nc journal | awk -F: '$2 != X { print $1, $2 % 65536 }'; cat var/lib/palisade/set-aside/changes.txt";
    let import_and_describe = |number, archive| {
        host.ok(host.make_from_image_request(number, archive));
        host.run_in_volume(number, describe_script)
    };
    let from_own_tar = import_and_describe(1, "own.tar");
    assert!(
        from_own_tar.starts_with("755 65534 7\nuser 1001\n/"),
        "{from_own_tar}"
    );
    for line in [
        "/home/ana and files in it: its owner 234401104:7 is not below 65536; now 65534:7 (nobody)\n",
        "/home/ana/tool: its owner 234401104:7 is not below 65536; now 65534:7 (nobody), without set-id bits\n",
        "/journal: its ACL has the rule 'user:70000:r--', whose id no container has",
        "/big: the pool has no room for its attribute 'user.big'",
        "/second: it is another name of a file that has not come; LEFT OUT\n",
        ": its path is too deep; LEFT OUT\n",
        "NOT ALL ADAPTED: '/etc/NetworkManager' is a link to nothing\n",
    ] {
        assert!(
            from_own_tar.contains(line),
            "{line} is not in {from_own_tar}"
        );
    }
    let dumped = import_and_describe(2, "dump.tar");
    assert!(dumped.starts_with("755 65534 7\ngroup 4\n/"), "{dumped}");
    assert!(
        dumped.contains("'user:anna:r--', whose name is one of the Proxmox host"),
        "{dumped}"
    );
    for cause in [
        "no root file system with /sbin/init",
        "'../out' of the image",
        "'first/below' of the image",
    ] {
        host.refuses(
            host.make_from_image_request(3, "bad.tar"),
            ProblemCode::Invalid,
            cause,
        );
    }
}

#[test]
fn an_image_keeps_its_own_units_and_does_not_wait_for_dhcp() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.run_in_scratch(
        "cd root; mkdir -p lib/systemd etc/systemd/system etc/systemd/network
        touch lib/systemd/systemd lib/systemd/systemd-networkd; echo mine >etc/systemd/system/tmp.mount
        printf '[Match]\\nName=eth0\\n[Network]\\nDHCP=true\\n' >etc/systemd/network/eth0.network",
    );
    host.ok(host.make_from_image_request(1, "root"));
    let units = host.run_in_volume(
        1,
        "cat etc/systemd/system/tmp.mount; readlink etc/*/*/dev-mqueue.mount",
    );
    assert_eq!(units, "mine\n/dev/null\n");
    let first = host.run_in_volume(1, "set -- etc/systemd/network/*.network; cat $1");
    assert!(
        first.contains("KeepConfiguration=yes") && !first.contains("DHCP="),
        "{first}"
    );
}

#[test]
fn a_damaged_archive_or_another_kind_of_file_is_refused_and_leaves_nothing() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.run_in_scratch(
        "tar -C root -cf tar sbin numbers etc; gzip <tar >gzip; xz <tar >xz; tar -C root -cf etc.tar etc",
    );
    let read = |name| fs::read(host.scratch_path(name)).unwrap();
    let tar = read("tar");
    let gzip = read("gzip");
    let xz = read("xz");
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
    encoder
        .include_checksum(true)
        .and_then(|()| encoder.write_all(&tar))
        .unwrap();
    let zstd = encoder.finish().unwrap();
    let flipped = |bytes: &[u8], offset: usize| {
        [&bytes[..offset], &[!bytes[offset]], &bytes[offset + 1..]].concat()
    };
    // The folder sbin and its one file take the first three blocks.
    let entry_boundary = 3 * 512;
    let cases = [
        (tar[..entry_boundary].to_vec(), "cut short"),
        (tar[..entry_boundary + 5_000].to_vec(), "cut short"),
        (flipped(&tar, entry_boundary), "wrong checksum"),
        (
            [
                &tar[..entry_boundary],
                &[0; 4_096],
                &tar[entry_boundary + 4_096..],
            ]
            .concat(),
            "more data follows",
        ),
        (gzip[..gzip.len() - 1].to_vec(), "cut short"),
        (flipped(&gzip, gzip.len() - 8), "damaged"),
        (xz[..xz.len() - 1].to_vec(), "damaged or cut short"),
        (flipped(&xz, xz.len() - 30), "damaged or cut short"),
        (zstd[..zstd.len() - 1].to_vec(), "cut short"),
        (flipped(&zstd, zstd.len() - 1), "damaged"),
        (Vec::new(), "not a tar archive"),
        (read("etc.tar"), "no root file system with /sbin/init"),
        (b"hsqs".to_vec(), "sqfs2tar"),
        (b"QFI\xfb".to_vec(), "store qcow2"),
        ([&[0; 0x8001][..], b"CD001"].concat(), "an ISO image"),
    ];
    host.run_in_scratch(": >bad");
    for (bytes, expected) in cases {
        fs::write(host.scratch_path("bad"), bytes).unwrap();
        host.refuses(
            host.make_from_image_request(1, "bad"),
            ProblemCode::Invalid,
            expected,
        );
    }
    assert_eq!(host.pool_entries("drafts volumes points incoming"), [""; 0]);
    assert_eq!(
        host.beside_service("find cache temporary-drafts -type f"),
        ""
    );
}

#[test]
fn a_tag_chooses_the_image_of_a_layout_an_archive_or_a_registry() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run_in_scratch(SMALL_ROOT);
    host.run_in_scratch(TAGGED_LAYOUT);
    host.run_in_scratch(
        "tar -C oci --owner=70000 -czf oci.tgz .
        skopeo copy -q oci:oci:2 docker-archive:docker.tar:acme/pbx:2; xz <docker.tar >docker.txz; chmod a+r docker.*
        mkdir altered; tar -C altered -xf docker.tar; sed -i s/8999/0000/ altered/*.tar",
    );
    write_new_docker_form(&host);
    let forms = [
        ("oci:1", 1),
        ("oci.tgz:2", 2),
        ("docker.tar", 2),
        ("docker.txz:acme/pbx:2", 2),
        ("new.tar:pbx", 1),
    ];
    for (number, (form, version)) in (1..).zip(forms) {
        host.ok(host.make_from_image_request(number, form));
        assert_eq!(
            host.run_in_volume(number, "cat version; find .. -maxdepth 1 -name scratch"),
            format!("{version}\n")
        );
    }
    host.refuses(
        host.make_from_image_request(9, "oci"),
        ProblemCode::Invalid,
        "PATH:1. The tags are 1, 2",
    );
    host.refuses(
        host.make_from_image_request(9, "docker.tar:3"),
        ProblemCode::Invalid,
        "The tags are docker.io/acme/pbx:2",
    );
    host.refuses(
        host.make_from_image_request(9, "altered"),
        ProblemCode::Invalid,
        "does not match its digest",
    );

    host.run("ip link set lo up");
    let listener = host.as_user(|| TcpListener::bind("127.0.0.1:5000").unwrap());
    let layout = host.scratch.0.join("oci");
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            answer_as_registry(client, &layout);
        }
    });
    host.run_in_scratch(
        "printf '[[registry]]\\nlocation = \"127.0.0.1:5000\"\\ninsecure = true\\n' >registries.conf",
    );
    host.beside_service(&format!(
        "mount --bind {} /etc/containers/registries.conf",
        host.scratch_path("registries.conf")
    ));
    let pull =
        |number, name: &str| make_with_key(number, Contents::Image(format!("docker://{name}")));
    host.ok(pull(6, "127.0.0.1:5000/pbx:2"));
    assert_eq!(
        host.run_in_volume(6, "cat version; find .. -maxdepth 1 -name scratch"),
        "2\n"
    );
    host.refuses(
        pull(9, "127.0.0.1:5000/pbx:3"),
        ProblemCode::EngineFailed,
        "cannot fetch 'docker://127.0.0.1",
    );
    host.refuses(
        pull(9, "two words"),
        ProblemCode::Invalid,
        "such as docker://debian:12",
    );
}

/// The digest of the manifest with this tag.
fn tagged_digest(layout: &Path, tag: &str) -> Option<String> {
    let index: Value =
        serde_json::from_slice(&fs::read(layout.join("index.json")).unwrap()).unwrap();
    let has_tag =
        |descriptor: &&Value| descriptor["annotations"]["org.opencontainers.image.ref.name"] == tag;
    Some(
        index["manifests"].as_array()?.iter().find(has_tag)?["digest"]
            .as_str()?
            .to_owned(),
    )
}

/// Makes `new.tar` as Docker 25 saves an image: an OCI layout with a `manifest.json` beside its
/// index.
fn write_new_docker_form(host: &Host) {
    let layout = host.scratch.0.join("oci");
    let path = |digest: &str| format!("blobs/{}", digest.replace(':', "/"));
    let manifest = fs::read(layout.join(path(&tagged_digest(&layout, "1").unwrap()))).unwrap();
    let manifest: Value = serde_json::from_slice(&manifest).unwrap();
    let [config, layer] = [&manifest["config"], &manifest["layers"][0]]
        .map(|blob| path(blob["digest"].as_str().unwrap()));
    let docker_manifest =
        json!([{"Config": config, "RepoTags": ["pbx:latest"], "Layers": [layer]}]);
    fs::write(
        host.scratch_path("manifest.json"),
        docker_manifest.to_string(),
    )
    .unwrap();
    host.run_in_scratch("tar -cf new.tar manifest.json -C oci .");
}

/// Answers one request for the registry's version, for a manifest or for a blob.
fn answer_as_registry(mut client: TcpStream, layout: &Path) {
    let mut request = BufReader::new(&client);
    // skopeo tries TLS first, and plain HTTP after that has failed.
    if !request
        .fill_buf()
        .is_ok_and(|start| start.starts_with(b"GET "))
    {
        return;
    }
    let lines: Vec<_> = request
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let name = lines[0]
        .split(' ')
        .nth(1)
        .unwrap()
        .rsplit('/')
        .next()
        .unwrap();
    let digest = tagged_digest(layout, name).unwrap_or_else(|| name.to_owned());
    let body = if name.is_empty() {
        Ok(Vec::new())
    } else {
        fs::read(layout.join("blobs").join(digest.replace(':', "/")))
    };
    let (status, body) = body.map_or(("404 Not Found", b"{}".to_vec()), |body| ("200 OK", body));
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/vnd.oci.image.manifest.v1+json\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    client
        .write_all(&[head.as_bytes(), &body].concat())
        .unwrap();
}

#[test]
fn the_user_of_an_image_has_its_groups_home_capabilities_and_acls() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    // The first byte of these two capabilities is a newline, which also ends a PAX record.
    host.run_in_scratch(
        "mkdir -p root/etc root/out root/opt; chmod 777 root/out; cp /bin/busybox root/opt/cat
        setcap cap_dac_override,cap_fowner+ep root/opt/cat; setfattr -n trusted.host -v 1 root/opt/cat
        echo pbx:x:70:70::/srv:/bin/sh >root/etc/passwd; echo voice:x:600:other,pbx >root/etc/group
        echo readable >root/secret; chmod 600 root/secret
        tar -C root --xattrs --xattrs-include='*' -cf layer.tar etc out opt
        tar -C root --format=pax -cf acl.tar secret \
            --pax-option='SCHILY.acl.access:=user::rw-\ngroup::---\ngroup:voice:r--\nmask::r--\nother::---'",
    );
    let script =
        "echo $(id -G) $HOME $(cat /secret) $(/opt/cat /proc/self/status | busybox grep CapEff) >/out/seen
        exec sleep 1000";
    let layout = Layout::of_busybox(json!({"User": "pbx", "Cmd": ["/bin/sh", "-c", script]}));
    let read = |name| fs::read(host.scratch_path(name)).unwrap();
    host.ok(make_image(
        1,
        &layout
            .with_layer(read("layer.tar"))
            .with_layer(read("acl.tar"))
            .write(&host.scratch.0),
    ));
    host.start(1);
    assert_eq!(
        host.read(1, "out/seen"),
        "70 600 /srv readable CapEff: 000000000000000a\n"
    );
    let attributes = host.run_in_volume(1, "getcap -n opt/cat; getfattr -m trusted opt/cat");
    assert_eq!(
        attributes,
        "opt/cat cap_dac_override,cap_fowner=ep [rootid=1879048192]\n"
    );
}
