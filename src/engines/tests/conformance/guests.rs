//! What a container is given: once when its volume is made, and at each start.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Child, Command, Stdio};

use engine_protocol::session::SessionRequest;
use engine_protocol::{
    ArchiveSession, Contents, EngineRequest, GuestSetup, Password, RunConfig, ServerSource,
    SipAccount,
};
use log_format::event::{EngineKind, ProblemCode, ServerOption, StoreKind};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tar::EntryType;

use crate::cloud_images::shell;
use crate::host::{
    Host, POOL, epoch_token, image, make_template, output_of, point, require_root, server,
    wait_until,
};
use crate::image_files::{add_image, image_id};
use crate::layout::{Layer, Layout};

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA a@b";
const MARK: &str = "# added by Palisade";
const IDENTITY_FILES: [&str; 4] = [
    "etc/machine-id",
    "etc/ssh/ssh_host_ed25519_key",
    "etc/ssh/ssh_host_ecdsa_key",
    "srv/host key",
];

fn make_with(number: u8, contents: Contents, setup: GuestSetup) -> EngineRequest {
    let password =
        matches!(contents, Contents::Image(_)).then(|| Password("a new pass phrase".to_owned()));
    EngineRequest::MakeVolume {
        epoch_token: epoch_token(number),
        pool: POOL.to_owned(),
        contents,
        password,
        setup,
    }
}

fn configured(host: &Host, number: u8, name_server: &str, zone: &str) -> RunConfig {
    let name_servers = vec![name_server.parse().unwrap()];
    let options = vec![ServerOption::TimeZone(zone.into())];
    RunConfig {
        name_servers,
        options,
        ..host.definition(number)
    }
}

fn file(host: &Host, number: u8, path: &str) -> String {
    String::from_utf8_lossy(&fs::read(host.volume(number).join("rootfs").join(path)).unwrap())
        .into_owned()
}

fn has_zone(host: &Host, number: u8, zone: &str) -> bool {
    let rules = fs::read(host.volume(number).join("rootfs/etc/localtime")).unwrap();
    rules == fs::read(format!("/usr/share/zoneinfo/{zone}")).unwrap()
        && file(host, number, "etc/timezone") == format!("{zone}\n")
}

#[test]
fn a_container_gets_its_basics_and_keeps_what_was_changed_by_hand() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    bad_values_are_refused(&host);
    a_new_server_replaces_what_its_image_brought(&host);
    a_running_server_follows_its_settings_until_a_change_by_hand(&host);
    a_clone_gets_its_own_identity_and_a_restored_server_does_not(&host);
    the_keys_that_it_was_given_reach_no_copy(&host);
    an_earlier_volume_only_gets_what_it_lacks_and_odd_files_do_no_harm(&host);
    the_first_process_has_its_groups_and_its_console(&host);
}

fn bad_values_are_refused(host: &Host) {
    let key = |text: &str| GuestSetup {
        ssh_keys: vec![text.into()],
        ..GuestSetup::default()
    };
    let variable = |text: &str| GuestSetup {
        environment: vec![text.into()],
        ..GuestSetup::default()
    };
    let account = |number: &str, password: &str| GuestSetup {
        accounts: vec![SipAccount {
            number: number.into(),
            password: Password(password.into()),
        }],
        ..GuestSetup::default()
    };
    for (setup, expected_text) in [
        (
            key("ssh-rsa AAAA"),
            "'ssh-rsa AAAA' is not a public SSH key",
        ),
        (key(&format!("{KEY}\n{KEY}")), "is not a public SSH key"),
        (
            key("-----BEGIN OPENSSH PRIVATE KEY-----"),
            "is a private one",
        ),
        (variable("HOME"), "'HOME' is not of the form NAME=value"),
        (variable("A=b\nc"), "'A' must be one line"),
        (account("100", "Kx7-100-vQ"), "is no telephone system"),
    ] {
        host.refuses(
            make_with(1, Contents::Template("busybox".into()), setup),
            ProblemCode::Invalid,
            expected_text,
        );
    }
    let asterisk = || Contents::Template("asterisk".into());
    for (contents, setup, expected_text) in [
        (
            asterisk(),
            account("1]", "Kx7-100-vQ"),
            "is no account number",
        ),
        (
            asterisk(),
            account("100", "Kx7 100 vQ"),
            "letters, digits and hyphens",
        ),
        (
            image(&host.scratch.0),
            account("100", "Kx7-100-vQ"),
            "only a template",
        ),
    ] {
        host.refuses(
            make_with(1, contents, setup),
            ProblemCode::Invalid,
            expected_text,
        );
    }
    let machine = RunConfig {
        engine: EngineKind::Qemu,
        ..configured(host, 1, "10.9.0.53", "UTC")
    };
    for (definition, expected_text) in [
        (
            configured(host, 1, "10.9.0.53", "../../etc"),
            "is not a time zone",
        ),
        (
            configured(host, 1, "0.0.0.0", "UTC"),
            "is not a name server's address",
        ),
        (machine, "time zone of a virtual machine"),
    ] {
        host.refuses(
            EngineRequest::Start(epoch_token(1), definition),
            ProblemCode::Invalid,
            expected_text,
        );
    }
}

fn a_new_server_replaces_what_its_image_brought(host: &Host) {
    let layer = Layer::default()
        .file("etc/passwd", "root:x:0:0::/root:/bin/sh\n")
        .file("etc/hostname", "builder\n")
        .file(
            "etc/hosts",
            "127.0.0.1 localhost\n127.0.1.1 builder\n192.0.2.7 pbx1 carrier\n",
        )
        .with_entry(
            EntryType::Symlink,
            "etc/resolv.conf",
            "../run/systemd/resolve/stub-resolv.conf",
        )
        .file("var/lib/dbus/machine-id", "public")
        .file("var/lib/systemd/random-seed", "public")
        .file("etc/ssh/ssh_host_rsa_key", "public")
        .file(
            "etc/ssh/sshd_config.d/keys.conf",
            "hostkey \"/srv/host key\"\n",
        );
    let layer = IDENTITY_FILES
        .iter()
        .fold(layer, |layer, path| layer.file(path, "public"));
    let config = json!({"Cmd": ["/bin/sh", "-c", "echo \"$A|$B|$C|\" >/seen; exec sleep 999"], "Env": ["A=old", "B=kept"]});
    let layout = Layout::of_busybox(config)
        .with_layer(layer.into_tar())
        .write(&host.scratch.0);
    let environment = vec!["A=new  ".into(), "C=\"quoted\"".into()];
    host.ok(make_with(
        1,
        image(&layout),
        GuestSetup {
            ssh_keys: vec![KEY.into()],
            environment,
            ..GuestSetup::default()
        },
    ));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        configured(host, 1, "10.9.0.53", "Europe/Berlin"),
    ));

    assert_eq!(host.read(1, "seen"), "new  |kept|\"quoted\"|\n");
    let modes = host.shell(
        1,
        "stat -c '%a %u' /root/.ssh /root/.ssh/* /etc/ssh/*_key /etc/hosts /dev/shm",
    );
    assert_eq!(modes, "700 0\n600 0\n600 0\n600 0\n644 0\n1777 0\n");
    assert_eq!(
        file(host, 1, "root/.ssh/authorized_keys"),
        format!("{KEY}\n")
    );
    assert_eq!(file(host, 1, "etc/hostname"), "pbx1\n");
    let hosts = format!(
        "127.0.0.1 localhost\n192.0.2.7 carrier\n::1 localhost {MARK}\n10.9.0.1 pbx1 {MARK}\n"
    );
    assert_eq!(file(host, 1, "etc/hosts"), hosts);
    assert!(file(host, 1, "etc/resolv.conf").ends_with(".\nnameserver 10.9.0.53\n"));
    assert!(has_zone(host, 1, "Europe/Berlin"));
    assert_eq!(file(host, 1, "etc/machine-id").len(), 33);
    assert_eq!(
        file(host, 1, "etc/machine-id"),
        file(host, 1, "var/lib/dbus/machine-id")
    );
    host.shell(
        1,
        "! ls /var/lib/systemd/random-seed && ! ls /etc/ssh/ssh_host_rsa_key && : <>/dev/net/tun",
    );
    assert_eq!(
        host.shell(1, "stat -c '%F %t:%T' /dev/net/tun"),
        "character special file a:c8\n"
    );
    for path in &IDENTITY_FILES[1..] {
        let key = host.volume(1).join("rootfs").join(path);
        let public = output_of(Command::new("ssh-keygen").arg("-yf").arg(key));
        assert_eq!(public, file(host, 1, &format!("{path}.pub")));
    }
}

fn a_running_server_follows_its_settings_until_a_change_by_hand(host: &Host) {
    let mut definition = configured(host, 1, "10.9.0.54", "Asia/Tokyo");
    let inodes = || {
        (
            host.shell(1, "ls -i /etc"),
            fs::metadata(host.volume(1).join("written.json"))
                .unwrap()
                .modified()
                .unwrap(),
        )
    };
    host.shell(1, "echo '192.0.2.8 trunk' >>/etc/hosts");
    definition.nic.as_mut().unwrap().address = "10.9.0.77/24".parse().unwrap();
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        definition.clone(),
    ));
    let hosts = file(host, 1, "etc/hosts");
    assert!(
        hosts.contains("192.0.2.8 trunk\n")
            && hosts.contains("10.9.0.77 pbx1")
            && !hosts.contains("10.9.0.1 ")
    );
    assert!(file(host, 1, "etc/resolv.conf").ends_with(".\nnameserver 10.9.0.54\n"));
    assert!(has_zone(host, 1, "Asia/Tokyo"));
    let before = inodes();
    host.ok(EngineRequest::Reconfigure(epoch_token(1), definition));
    assert_eq!(inodes(), before, "nothing is written while nothing changes");

    let resolved = "busybox ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf";
    host.shell(
        1,
        &format!("echo mine >/etc/hostname; echo mine >/etc/localtime; {resolved}"),
    );
    host.stop(1, 0);
    let renamed = RunConfig {
        name: "renamed".into(),
        nic: None,
        ..configured(host, 1, "10.9.0.55", "UTC")
    };
    host.ok(EngineRequest::Start(epoch_token(1), renamed));
    assert_eq!(
        host.shell(1, "cat /etc/hostname /etc/localtime /etc/timezone"),
        "mine\nmine\nAsia/Tokyo\n"
    );
    assert!(host.shell(1, "readlink /etc/resolv.conf").contains("stub"));
    assert!(
        file(host, 1, "etc/systemd/resolved.conf.d/palisade.conf")
            .ends_with("[Resolve]\nDNS=10.9.0.55\n")
    );
    let hosts = file(host, 1, "etc/hosts");
    assert!(
        hosts.contains("trunk") && hosts.contains("127.0.1.1 renamed") && !hosts.contains("pbx1"),
        "{hosts}"
    );
}

fn a_clone_gets_its_own_identity_and_a_restored_server_does_not(host: &Host) {
    host.shell(1, "echo '127.0.1.1 mine' >>/etc/hosts");
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    let snapshot = Contents::Point {
        of: server(1),
        point: point(1),
    };
    host.ok(make_with(
        2,
        snapshot.clone(),
        GuestSetup {
            is_clone: true,
            ..GuestSetup::default()
        },
    ));
    host.ok(make_with(3, snapshot, GuestSetup::default()));
    host.start(2);
    let identity = |number| IDENTITY_FILES.map(|path| file(host, number, path));
    let original = identity(1);
    let clone = identity(2);
    assert!(
        original
            .iter()
            .zip(&clone)
            .all(|(original_file, cloned_file)| original_file != cloned_file
                && original_file != "public")
    );
    assert_eq!(identity(3), original);
    assert_eq!(file(host, 2, "etc/hostname"), "pbx2\n");
    let hosts = file(host, 2, "etc/hosts");
    assert!(
        hosts.contains("trunk") && hosts.contains("10.9.0.2 pbx2") && !hosts.contains("127.0.1.1"),
        "{hosts}"
    );
}

/// Files as a certificate's installation, a program for reloads and a template leave them, and one
/// pair of the owner's.
const PUT_KEYS_SCRIPT: &str = r"
    pair() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -keyout $1 -out $2 2>/dev/null; }
    mkdir -p etc/palisade/tls etc/asterisk/tls etc/kamailio/tls opt/pbx
    pair etc/palisade/tls/key.pem etc/palisade/tls/certificate.pem
    cat etc/palisade/tls/key.pem etc/palisade/tls/certificate.pem >opt/pbx/combined.pem
    chmod 640 opt/pbx/combined.pem
    cp etc/palisade/tls/key.pem etc/copy
    (cd etc/asterisk/tls; pair key.pem.before certificate.pem.before
        sha256sum certificate.pem.before >self-signed.sha256
        ln -s /etc/palisade/tls/key.pem /etc/palisade/tls/certificate.pem .)
    (cd etc/kamailio/tls; pair key.pem certificate.pem; cp ../../asterisk/tls/self-signed.sha256 .)
    chown -hR --reference=. etc/palisade etc/asterisk etc/kamailio etc/copy opt";

fn the_keys_that_it_was_given_reach_no_copy(host: &Host) {
    let original = host.volume(1).join("rootfs");
    shell(&original, PUT_KEYS_SCRIPT);
    let key_paths = [
        "etc/palisade/tls/key.pem",
        "etc/asterisk/tls/key.pem.before",
        IDENTITY_FILES[1],
    ];
    let before = key_paths.map(|path| file(host, 1, path));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(2)));
    let snapshot = || Contents::Point {
        of: server(1),
        point: point(2),
    };
    host.ok(make_with(
        11,
        snapshot(),
        GuestSetup {
            is_clone: true,
            ..GuestSetup::default()
        },
    ));
    host.ok(make_with(
        12,
        snapshot(),
        GuestSetup {
            has_new_owner: true,
            ..GuestSetup::default()
        },
    ));
    host.ok(make_with(13, snapshot(), GuestSetup::default()));

    host.ok(add_image(
        14,
        ServerSource(server(1)).to_source_text("pbx1"),
    ));
    let image = host
        .run_session(
            SessionRequest::ExportImage(image_id(14), POOL.to_owned()),
            b"",
        )
        .bytes();
    fs::write(host.scratch.0.join("image.bin"), image).unwrap();
    shell(
        &host.scratch.0,
        "mkdir -p imaged/rootfs; tail -n +3 image.bin | tar -C imaged/rootfs --zstd -x",
    );
    let manifest = json!({
        "format": 1, "name": "pbx1", "id": server(1).to_string(), "point": point(2).to_string(),
        "taken_at": "2027-01-31T02:30:00Z", "cluster": server(1).to_string(), "label": null, "answers_sip": false,
        "partition": "system", "engine": "lxc", "origin": "", "memory_bytes": 0, "may_emulate": false,
        "grace_seconds": 0, "cards": [], "exclusion": "never", "options": [],
        "rules": log_format::event::OwnRules::default(),
    });
    let export = ArchiveSession::Export(POOL.to_owned(), serde_json::from_value(manifest).unwrap());
    let export = host
        .run_session(SessionRequest::Archive(export), b"")
        .bytes();
    fs::write(host.scratch.0.join("export.tar.zst"), export).unwrap();
    shell(
        &host.scratch.0,
        "mkdir exported; tar -C exported -xf export.tar.zst",
    );

    // The first line of a key's text is nearly the same in every key.
    let secrets = before.each_ref().map(|key| key.lines().nth(2).unwrap());
    let owners_key = file(host, 1, "etc/kamailio/tls/key.pem");
    let unpacked = ["imaged", "exported"].map(|folder| host.scratch.0.join(folder));
    for copy in [host.volume(11), host.volume(12)]
        .into_iter()
        .chain(unpacked)
    {
        let root = copy.join("rootfs");
        for secret in secrets {
            assert_eq!(
                shell(
                    &root,
                    &format!("grep -rlF -e '{secret}' etc opt srv || true")
                ),
                "",
                "{root:?}"
            );
        }
        let public_key = shell(
            &root,
            "openssl x509 -noout -pubkey -in etc/palisade/tls/certificate.pem",
        );
        for reader in [
            "pkey -pubout -in etc/copy",
            "x509 -noout -pubkey -in opt/pbx/combined.pem",
        ] {
            assert_eq!(
                shell(&root, &format!("openssl {reader}")),
                public_key,
                "{root:?}"
            );
        }
        let remaining_files = shell(
            &root,
            "stat -c %a opt/pbx/combined.pem; ls etc/asterisk/tls",
        );
        assert_eq!(remaining_files, "640\nself-signed.sha256\n");
        shell(&root, &format!("ssh-keygen -yf {}", IDENTITY_FILES[1]));
        assert_eq!(
            fs::read_to_string(root.join("etc/kamailio/tls/key.pem")).unwrap(),
            owners_key
        );
    }
    for number in [1, 13] {
        assert_eq!(key_paths.map(|path| file(host, number, path)), before);
    }
}

fn an_earlier_volume_only_gets_what_it_lacks_and_odd_files_do_no_harm(host: &Host) {
    let volume = host.volume(3);
    let outside = host.scratch.0.join("outside");
    let etc = volume.join("rootfs/etc");
    fs::write(&outside, "untouched").unwrap();
    for path in [
        volume.join("written.json"),
        etc.join("resolv.conf"),
        etc.join("localtime"),
    ] {
        fs::remove_file(path).unwrap();
    }
    fs::write(etc.join("hosts"), "127.0.0.1 localhost").unwrap();
    symlink(&outside, volume.join("written.new")).unwrap();
    symlink(&outside, etc.join(".palisade-new")).unwrap();
    host.start(3);
    assert_eq!(
        file(host, 3, "etc/hosts"),
        format!("127.0.0.1 localhost\n::1 localhost {MARK}\n10.9.0.3 pbx3 {MARK}\n")
    );
    assert_eq!(file(host, 3, "etc/hostname"), "mine\n");
    assert!(etc.join("resolv.conf").exists() && !etc.join("localtime").exists());

    let odd_files_script = format!(
        "mkdir hostname; busybox mkfifo hosts; busybox ln -s {} resolv.conf",
        outside.display()
    );
    host.shell(
        3,
        &format!("cd /etc; rm hostname hosts resolv.conf; {odd_files_script}"),
    );
    host.stop(3, 0);
    host.start(3);
    assert_eq!(
        host.shell(3, "cd /etc; stat -c %F hostname hosts resolv.conf"),
        "directory\nfifo\nsymbolic link\n"
    );
    assert_eq!(fs::read_to_string(outside).unwrap(), "untouched");
}

fn the_first_process_has_its_groups_and_its_console(host: &Host) {
    let script = "echo >/dev/stdout && : <>/dev/net/tun && echo $$ $LANG $A $(busybox grep -E \
                  '^(Uid|Gid|Groups|CapPrm)' /proc/1/status) >/dev/shm/seen; exec sleep 999";
    let launch = json!({
        "command": ["sh", "-c", script], "environment": ["LANG=xx=y", "A=b", "PERL5OPT=-Mmissing"], "uid": 5, "gid": 6, "groups": [7, 8]
    });
    host.stop(3, 0);
    fs::write(host.volume(3).join("launch.json"), launch.to_string()).unwrap();
    host.start(3);
    let seen = || host.shell(3, "cat /dev/shm/seen; :");
    wait_until("the first process has run", || seen().ends_with('\n'));
    let no_capabilities = "0".repeat(16);
    assert_eq!(
        seen(),
        format!("1 xx=y b Uid: 5 5 5 5 Gid: 6 6 6 6 Groups: 6 7 8 CapPrm: {no_capabilities}\n")
    );
}

/// An lxcfs that is killed when its test ends.
struct Lxcfs(Child);

impl Drop for Lxcfs {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_container_sees_its_own_memory_through_lxcfs_and_starts_without_it() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    let mut command = host.command("setpriv");
    command
        .args(["--pdeathsig", "KILL", "lxcfs", "--foreground", "--pidfile"])
        .arg(host.scratch.0.join("lxcfs.pid"));
    let mut lxcfs = Lxcfs(
        command
            .arg("/var/lib/lxcfs")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    wait_until("lxcfs is mounted", || {
        assert!(
            lxcfs.0.try_wait().unwrap().is_none(),
            "lxcfs has ended; is it installed?"
        );
        host.run("cat /proc/self/mounts").contains("fuse.lxcfs")
    });
    // Only a new service sees the new mount.
    host.start_engine_service(&[]);
    host.ok(make_template(epoch_token(1), "busybox"));
    let sees_own_memory = || {
        host.start(1);
        let total = host.shell(
            1,
            "head -1 /proc/meminfo; cd /proc; cat uptime cpuinfo stat loadavg swaps >/dev/null",
        );
        host.stop(1, 0);
        total.ends_with(" 65536 kB\n")
    };
    assert!(sees_own_memory());
    kill_process(Pid::from_child(&lxcfs.0), Signal::STOP).unwrap();
    assert!(!sees_own_memory(), "lxcfs hangs");
    drop(lxcfs);
    assert!(!sees_own_memory(), "lxcfs is dead");
}
