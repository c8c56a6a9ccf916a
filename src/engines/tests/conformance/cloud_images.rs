//! The formats of disks, and a Debian that cloud-init sets up.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use engine_protocol::session::{Exec, SessionRequest};
use engine_protocol::{Contents, EngineRequest, GuestSetup, Password, RunConfig};
use log_format::event::{CpuModel, Cpus, ProblemCode, ServerOption, StoreKind};

use crate::host::{
    Host, WORKSPACE, epoch_token, image, make, output_of, point, require_root, server,
};
use crate::machines::disk_of;

/// How long an emulated Debian may take to boot on a busy machine.
const BOOT_DEADLINE: Duration = Duration::from_secs(900);

pub(crate) fn shell(folder: &Path, script: &str) -> String {
    output_of(
        Command::new("bash")
            .args(["-ec", &format!("umask 022; {script}")])
            .current_dir(folder),
    )
}

/// A host whose scratch folder has one disk in every format.
fn host_with_disks() -> Host {
    let host = Host::new(StoreKind::Qcow2);
    shell(
        &host.scratch.0,
        r"head -c 1M /dev/urandom >raw; printf '\0%.0s' {1..510} | dd of=raw conv=notrunc status=none
        printf '\125\252' | dd of=raw bs=1 seek=510 conv=notrunc status=none; truncate -s 32M raw
        for format in vmdk vhdx; do qemu-img convert -f raw -O $format raw $format; done
        qemu-img convert -f raw -O qcow2 -c raw qcow2
        qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw Disk1.vmdk
        echo '<Envelope/>' >pbx.ovf; tar cf ova pbx.ovf Disk1.vmdk",
    );
    host
}

fn make_with(
    number: u8,
    contents: Contents,
    password: Option<&str>,
    setup: GuestSetup,
) -> EngineRequest {
    let EngineRequest::MakeVolume { pool, .. } = make(epoch_token(number), contents.clone(), None)
    else {
        panic!()
    };
    let password = password.map(|word| Password(word.to_owned()));
    EngineRequest::MakeVolume {
        epoch_token: epoch_token(number),
        pool,
        contents,
        password,
        setup,
    }
}

#[test]
fn every_format_gives_the_same_disk_and_is_read_without_root() {
    require_root!();
    let host = host_with_disks();
    for (number, name) in (1..).zip(["raw", "qcow2", "vmdk", "vhdx", "ova"]) {
        host.ok(make(
            epoch_token(number),
            image(&host.scratch.0.join(name)),
            None,
        ));
        shell(
            &host.scratch.0,
            &format!(
                "qemu-img compare -f raw -F qcow2 raw {}",
                disk_of(&host, number).display()
            ),
        );
        assert_eq!(
            shell(&host.volume(number), "stat -c %n:%u *"),
            "cloud-init.json:0\ndisk.qcow2:0\nidentity.json:0\n"
        );
    }
    // This disk takes its data from a file that only root may read, so root's `qemu-img` opens it.
    let folder = &host.scratch.0;
    shell(folder, &with_extent("$PWD/secret"));
    shell(
        folder,
        "cp raw secret; chmod 600 secret; qemu-img info -f vmdk extent",
    );
    host.refuses(
        make(epoch_token(9), image(&folder.join("extent")), None),
        ProblemCode::Invalid,
        "Permission denied",
    );
}

/// The script that makes `extent`: a sparse VMDK without a size, whose description names a file.
fn with_extent(path: &str) -> String {
    format!(
        r#"cp vmdk extent; head -c 8 /dev/zero | dd of=extent bs=1 seek=12 conv=notrunc status=none
        printf 'version=1\nCID=1\nparentCID=ffffffff\ncreateType="monolithicFlat"\nRW 1 FLAT "%s" 0\n\0' "{path}" |
            dd of=extent bs=512 seek=1 conv=notrunc status=none"#
    )
}

#[test]
fn a_disk_that_names_another_path_is_refused_in_every_format() {
    require_root!();
    let host = host_with_disks();
    // The flag HasParent follows the block size in the first entry of a VHDX's metadata.
    let with_parent = r"cp vhdx bad; at=$(grep -obUa metadata bad | head -1 | cut -d: -f1)
        printf '\2' | dd of=bad bs=1 seek=$((at + 65536 + 4)) conv=notrunc status=none";
    for (script, expected_text) in [
        (
            "qemu-img create -q -f vmdk -b vmdk -F vmdk bad",
            "has a backing file",
        ),
        (
            "qemu-img create -q -f vmdk -o subformat=monolithicFlat bad 1M",
            "only names other files",
        ),
        (
            &format!("{}; mv extent bad", with_extent("/bin/sh")),
            "names other files",
        ),
        (with_parent, "needs other files"),
        (
            "qemu-img create -q -f qcow2 -b raw -F raw child.qcow2; tar cf bad child.qcow2",
            "has a backing file",
        ),
        (
            "qemu-img create -q -f vmdk -b vmdk -F vmdk child.vmdk; tar cf bad child.vmdk",
            "has a backing file",
        ),
        (
            "ln -s $PWD/vmdk link.vmdk; tar cf bad pbx.ovf link.vmdk",
            "holds no disk",
        ),
        (
            "cp vmdk two.vmdk; tar cf bad Disk1.vmdk two.vmdk",
            "a machine has one disk",
        ),
        ("head -c 500000 ova >bad", "cannot be read"),
        ("qemu-img create -q -f qed -b raw -F raw bad", "QED"),
        ("qemu-img convert -f raw -O vpc raw bad", "is a VHD"),
        ("xz <raw >bad", "unpack it first"),
        (": >bad", "no known format"),
    ] {
        shell(&host.scratch.0, &format!("rm -f bad; {script}"));
        host.refuses(
            make(epoch_token(1), image(&host.scratch.0.join("bad")), None),
            ProblemCode::Invalid,
            expected_text,
        );
    }
}

/// `ovf ATTRIBUTES…` writes a descriptor with a disk for each, and `mf` a manifest.
const OVA_TOOLS: &str = r#"rm -f given; ovf() { n=0; { echo '<o:Envelope xmlns:o="o">'; for file; do n=$((n + 1))
    echo "<o:File o:id='f$n' $file/><o:Disk o:fileRef='f$n'/>"; done; echo '</o:Envelope>'; } >pbx.ovf; }
    mf() { sha256sum --tag "$@" | sed 's/ (/(/; s/ =/=/; s/$/\r/' >pbx.mf; }"#;

#[test]
fn an_ova_is_read_through_its_descriptor() {
    require_root!();
    let host = host_with_disks();
    let scripts = [
        r#"gzip <vmdk >'a b'; ovf 'o:href="a%20b"'; mf pbx.ovf 'a b'; tar cf given pbx.ovf 'a b' pbx.mf Disk1.vmdk"#,
        r#"split -a9 -db 300K vmdk part.; ovf "href='part' size='$(wc -c <vmdk)'"; sha1sum part.* >pbx.mf; tar cf given ./pbx.* ./part.*"#,
        r#"ovf 'href="qcow2"'; iconv -t utf16 pbx.ovf >wide.OVF; tar cf given wide.OVF qcow2"#,
    ];
    for (number, script) in (1..).zip(scripts) {
        shell(&host.scratch.0, &format!("{OVA_TOOLS}; {script}"));
        host.ok(make(
            epoch_token(number),
            image(&host.scratch.0.join("given")),
            None,
        ));
        shell(
            &host.scratch.0,
            &format!(
                "qemu-img compare -f raw -F qcow2 raw {}",
                disk_of(&host, number).display()
            ),
        );
    }
}

#[test]
fn a_file_that_fails_a_proof_of_its_own_is_refused() {
    require_root!();
    let host = host_with_disks();
    for (script, expected_text) in [
        ("head -c 600K vmdk >given", "cut short"),
        ("head -c -512 vmdk >given", "cut short"),
        (
            "qemu-img convert -O qcow2 raw given; truncate -s -512 given",
            "cut short",
        ),
        ("head -c 600K Disk1.vmdk >given", "cut short"),
        ("head -c 8500K vhdx >given", "damaged"),
        (
            r"cp raw given; printf '\203\0\0\0\1\0\0\0\0\0\1' | dd of=given bs=1 seek=450 conv=notrunc status=none",
            "tables need 33554944",
        ),
        (
            "/usr/sbin/mke2fs -qt ext4 given 16M; truncate -s 9M given",
            "tables need 16777216",
        ),
        (
            "ovf href=\\'vmdk\\' href=\\'more\\'; tar cf given pbx.ovf vmdk",
            "lacks its part 'more'",
        ),
        (
            "ovf href=\\'vmdk\\' href=\\'qcow2\\'; tar cf given pbx.ovf vmdk qcow2",
            "has one disk",
        ),
        (
            "ovf \"href='vmdk' size='7'\"; tar cf given pbx.ovf vmdk",
            "its descriptor says 7",
        ),
        (
            "cp vmdk a.vmdk; mf a.vmdk; echo >>a.vmdk; tar cf given a.vmdk pbx.mf",
            "does not match its checksum",
        ),
        (
            "gzip <vmdk | head -c -4 >a.vmdk.gz; tar cf given a.vmdk.gz",
            "cannot be read",
        ),
        (
            "printf '<a>\\n</b>' >pbx.ovf; tar cf given pbx.ovf Disk1.vmdk",
            "damaged: line 2",
        ),
        ("printf 'VMA\\0' >given", "vma extract"),
    ] {
        shell(&host.scratch.0, &format!("{OVA_TOOLS}; {script}"));
        let problem = host
            .execute(make(
                epoch_token(1),
                image(&host.scratch.0.join("given")),
                None,
            ))
            .expect_err(script);
        assert!(
            problem.detail.contains(expected_text),
            "{script}: {problem}"
        );
    }
}

#[test]
fn only_a_clone_is_another_machine_also_from_a_snapshot_without_an_identity() {
    require_root!();
    let host = host_with_disks();
    let started = |number| {
        host.start(number);
        let line = fs::read_to_string(format!(
            "/proc/{}/cmdline",
            host.process(number, "qemu.pid")
        ))
        .unwrap();
        // Stop the machine, since its empty boot sector keeps a processor busy.
        host.stop(number, 0);
        let value = |flag| {
            line.split('\0')
                .skip_while(|word| *word != flag)
                .nth(1)
                .unwrap()
                .to_owned()
        };
        let id = value("-uuid").replace('-', "");
        assert!(shell(&host.folder(number), "cat cloud-init/files/meta-data").contains(&id));
        (id, value("-machine"), value("-cpu"))
    };
    let copy = |number, setup| {
        host.ok(make_with(
            number,
            Contents::Point {
                of: server(1),
                point: point(1),
            },
            None,
            setup,
        ));
        started(number)
    };
    host.ok(make(
        epoch_token(1),
        image(&host.scratch.0.join("raw")),
        None,
    ));
    shell(&host.volume(1), "sed -i s/7.2/7.1/ identity.json");
    host.ok(EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            options: vec![ServerOption::CpuModel(CpuModel::V3)],
            ..host.definition(1)
        },
    ));
    let first = started(1);
    assert!(
        first.0 == server(1).to_string() && first.1 == "pc-q35-7.1" && first.2.contains("avx2=on"),
        "{first:?}"
    );
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    assert_eq!(copy(2, GuestSetup::default()), first);
    assert_eq!(
        copy(
            3,
            GuestSetup {
                is_clone: true,
                ..GuestSetup::default()
            }
        ),
        (server(3).to_string(), first.1, first.2)
    );

    host.beside_service(r#"for file in pools/*/*/points/*/files/identity.json; do echo '{"machine_type": "pc-q35-99,a=b"}' >$file; done"#);
    assert!(!copy(4, GuestSetup::default()).1.contains("99"));
    host.beside_service("rm pools/*/*/points/*/files/identity.json");
    assert_eq!(copy(5, GuestSetup::default()).0, first.0);
    assert_eq!(
        copy(
            6,
            GuestSetup {
                id_at_source: Some(server(9)),
                ..GuestSetup::default()
            }
        )
        .0,
        server(9).to_string()
    );
}

#[test]
fn a_disk_grows_at_a_start_and_its_uefi_variables_are_in_its_snapshots() {
    require_root!();
    let host = host_with_disks();
    let raw = image(&host.scratch.0.join("raw"));
    let sized = |bytes| vec![ServerOption::Disk(bytes), ServerOption::Uefi(true)];
    let setup = |bytes| GuestSetup {
        options: sized(bytes),
        ..GuestSetup::default()
    };
    host.refuses(
        make_with(1, raw.clone(), None, setup(16 << 20)),
        ProblemCode::Invalid,
        "cannot shrink",
    );
    host.ok(make_with(1, raw, Some("a word for root"), setup(64 << 20)));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            options: sized(64 << 20),
            ..host.definition(1)
        },
    ));
    assert_eq!(host.usage(1).provisioned_bytes, 64 << 20);
    host.stop(1, 0);
    shell(
        &host.volume(1),
        "printf mark >>uefi-variables; grep -qF '$6$' cloud-init.json; ! grep 'a word' cloud-init.json",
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
    for name in ["uefi-variables", "cloud-init.json"] {
        assert!(
            fs::read(host.volume(1).join(name)).unwrap()
                == fs::read(host.volume(2).join(name)).unwrap()
        );
    }
}

/// Runs a script as root over SSH, once cloud-init is done.
fn over_ssh(host: &Host, address: &str, script: &str) -> String {
    let began = Instant::now();
    loop {
        let mut ssh = host.command("ssh");
        ssh.args([
            "-F",
            "/dev/null",
            "-oBatchMode=yes",
            "-oStrictHostKeyChecking=no",
            "-oConnectTimeout=30",
        ]);
        ssh.args(["-oUserKnownHostsFile=/dev/null", "-i"])
            .arg(host.scratch.0.join("key"))
            .arg(format!("root@{address}"));
        let output = ssh.arg(format!("cloud-init status --wait --long >&2 || {{ grep WARN /var/log/cloud-init.log; exit 1; }}; {script}")).output().unwrap();
        if output.status.success() {
            return String::from_utf8(output.stdout).unwrap();
        }
        let is_booting = output.status.code() == Some(255) && began.elapsed() < BOOT_DEADLINE;
        assert!(
            is_booting,
            "{output:?}\n{:?}",
            crate::liveness::wait_for_liveness(host, 1, |_| true).last_output
        );
        std::thread::park_timeout(Duration::from_secs(1));
    }
}

/// A host on which the server 1 is a Debian with these options.
fn start_debian(options: Vec<ServerOption>) -> (Host, RunConfig) {
    let host = Host::new(StoreKind::Qcow2);
    let disk = Path::new(WORKSPACE).join("target/tools/cloud-disk/disk.qcow2");
    let key = shell(
        &host.scratch.0,
        &format!(
            "cp {} .; ssh-keygen -q -N '' -t ed25519 -f key; cat key.pub",
            disk.display()
        ),
    );
    let user_data = "#cloud-config\nruncmd: ['echo once >>/root/ran']\n".to_owned();
    let setup = GuestSetup {
        ssh_keys: vec![key.trim().to_owned()],
        user_data,
        options: options.clone(),
        ..Default::default()
    };
    host.ok(make_with(
        1,
        image(&host.scratch.0.join("disk.qcow2")),
        Some("a word for root"),
        setup,
    ));
    let name_servers = vec!["10.9.0.53".parse().unwrap()];
    let definition = RunConfig {
        options,
        name_servers,
        memory_bytes: 512 << 20,
        ..host.definition(1)
    };
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    (host, definition)
}

#[test]
#[ignore = "boots Debian twice under emulation"]
fn cloud_init_sets_up_a_debian_by_bios_and_follows_a_new_name_and_address() {
    require_root!();
    let (host, mut definition) = start_debian(vec![ServerOption::Disk(2 << 30)]);
    let is_password =
        r#"perl -e '$hash = (getpwnam "root")[1]; print crypt("a word for root", $hash) eq $hash'"#;
    let script = format!(
        "hostname; cat ran; resolvectl dns eth0; ip route; df -BG --output=size /; {is_password}"
    );
    let output = over_ssh(&host, "10.9.0.1", &script);
    for part in [
        "pbx1\nonce\n",
        "10.9.0.53",
        "default via 10.9.0.254",
        " 2G\n1",
    ] {
        assert!(output.contains(part), "{part}: {output}");
    }
    crate::host::wait_until("the agent answers", || {
        host.open_session(crate::session::script_request(1, "true"))
            .is_ok()
    });
    let word = Password("another word".to_owned());
    host.run_session(SessionRequest::SetPassword(server(1), word), b"")
        .bytes();
    assert_eq!(
        over_ssh(
            &host,
            "10.9.0.1",
            &is_password.replace("a word for root", "another word")
        ),
        "1"
    );
    let as_user = Exec {
        command: vec!["whoami".to_owned()],
        user: Some("daemon".to_owned()),
        ..Exec::default()
    };
    assert_eq!(
        host.run_session(SessionRequest::Exec(server(1), as_user), b"")
            .text(),
        "daemon\n"
    );
    let unchanging = "cat ran /etc/ssh/ssh_host_ed25519_key.pub";
    let before = over_ssh(&host, "10.9.0.1", unchanging);
    assert!(host.stop(1, 300).unwrap().is_graceful);
    definition.name = "renamed".to_owned();
    definition.nic.as_mut().unwrap().address = "10.9.0.77/24".parse().unwrap();
    host.ok(EngineRequest::Start(epoch_token(1), definition));
    assert_eq!(
        over_ssh(&host, "10.9.0.77", &format!("hostname; {unchanging}")),
        format!("renamed\n{before}")
    );
}

#[test]
#[ignore = "boots Debian under emulation"]
fn cloud_init_sets_up_a_debian_by_uefi_with_two_processors() {
    require_root!();
    let (host, _) = start_debian(vec![
        ServerOption::Cpus(Cpus(200)),
        ServerOption::Uefi(true),
    ]);
    assert_eq!(
        over_ssh(
            &host,
            "10.9.0.1",
            "hostname; nproc; ls -d /sys/firmware/efi"
        ),
        "pbx1\n2\n/sys/firmware/efi\n"
    );
}
