//! Servers leave the cluster as an archive, or stay behind in a pool, and come into another one.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2};

use super::Lab;
use super::lab::ELSEWHERE;
use crate::support::{Scratch, output_of, wait_until};

const ADDRESS: &str = "10.77.0.20";
/// Makes files that a careless archive would change.
const MAKE_FILES: &str = "mkdir /data; cd /data; echo kept > plain; chown 1234:56 plain; chmod 4750 plain; \
                          ln plain twin; ln -s /nowhere link; mkfifo pipe; mknod whiteout c 0 0; \
                          echo odd > \"$(printf 'a\\nb ä')\"; \
                          dd if=/dev/zero of=holes bs=1 count=1 seek=100M 2>/dev/null; touch -d '2020-02-02 02:02' plain .";
const LIST_FILES: &str =
    "cd /data; stat -c '%n %u %g %a %h %F %Y' *; stat -c %Y .; cat plain; sha256sum holes";

impl Lab {
    /// Moves the file of a pool out of a host that is off, as a technician moves a disk.
    pub(super) fn rescue_pool(&self, place: DemoNamespace, pool: &str) -> PathBuf {
        let old = self
            .engine_directory(place)
            .join("pools")
            .join(pool)
            .join("pool.img");
        let new = self
            .engine_directory(place)
            .with_file_name(format!("{pool}.img"));
        fs::rename(old, &new).unwrap();
        wait_until("the pool's loop device is free", || {
            output_of(Command::new("losetup").arg("-j").arg(&new)).is_empty()
        });
        new
    }

    fn names_at(&self, place: DemoNamespace) -> Vec<Value> {
        self.cluster
            .items(place, "/vps")
            .iter()
            .map(|server| server["name"].clone())
            .collect()
    }
}

#[test]
fn an_export_is_unpacked_by_tar_and_imported_through_a_pipe_into_another_kind_of_pool() {
    let test = "an_export_is_unpacked_by_tar_and_imported_through_a_pipe_into_another_kind_of_pool";
    let Some(mut lab) = Lab::start(test) else {
        return;
    };
    lab.run(&format!("server add pbx1 --grace 1 --address {ADDRESS}"));
    lab.shell_at(Host1, "pbx1", MAKE_FILES);
    rustix::fs::setxattr(
        lab.file("pbx1", "data/plain"),
        "user.note",
        b"mine",
        rustix::fs::XattrFlags::empty(),
    )
    .unwrap();
    let files = lab.shell_at(Host1, "pbx1", LIST_FILES);
    let mac = lab.server("pbx1")["mac"].clone();
    let folder = Scratch::new("export");
    let archive = folder.path().join("pbx1.tar.zst");
    lab.run_at(
        Host2,
        &format!("server export pbx1 --out {}", archive.display()),
    );
    check_with_tar(&archive);
    a_damaged_archive_makes_no_server(&lab, &archive);

    lab.run("server stop pbx1");
    lab.add_other_cluster(!Path::new("/sys/module/zfs").exists());
    lab.run_at(ELSEWHERE, "storage init --loop 1G --kind zfs");
    let mut export = lab
        .command(Host1, "server export pbx1 --out -")
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    output_of(
        lab.command(ELSEWHERE, "server import -")
            .stdin(export.stdout.take().unwrap()),
    );
    assert!(export.wait().unwrap().success());
    lab.ping(ADDRESS);
    assert_eq!(lab.rows_at(ELSEWHERE, "server list")[0]["mac"], mac);
    assert_eq!(lab.shell_at(ELSEWHERE, "pbx1", LIST_FILES), files);

    lab.run_at(
        ELSEWHERE,
        &format!("server export pbx1 --out {}.2", archive.display()),
    );
    lab.run(&format!(
        "server import {}.2 --as back --isolated",
        archive.display()
    ));
    assert_eq!(lab.shell_at(Host1, "back", LIST_FILES), files);
    lab.wait_until_nothing_is_left_over();
}

#[test]
fn a_root_moves_in_takes_a_second_pass_and_becomes_the_image_of_a_customer() {
    let test = "a_root_moves_in_takes_a_second_pass_and_becomes_the_image_of_a_customer";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    lab.start_engine_service(Host1, false);
    lab.run("storage init --loop 1G");
    let folder = Scratch::new("root");
    let shell = |line: &str| {
        output_of(
            Command::new("sh")
                .args(["-ec", line])
                .current_dir(folder.path()),
        )
    };
    let path = folder.path().display();
    lab.run("server add old --no-start");
    lab.run(&format!("server export old --out {path}/old.tar.zst"));
    shell(
        r"tar -xf old.tar.zst; cd rootfs; mkdir -p etc/palisade; echo 'UUID=1 /boot/efi vfat ro' >etc/fstab; touch gone
          mkdir -p etc/network; echo 'iface ens18 inet dhcp' >etc/network/interfaces; chown 70000 gone
          printf '#!/bin/sh\necho once >>/ran\n' >etc/palisade/first-boot; tar -czf ../first.tgz .
          rm gone; touch new; tar -cf ../last.tar .; head -c 1M ../last.tar >../cut.tar
          head -c 120M /dev/zero >large; tar --zstd -cf ../large.tar.zst .",
    );
    let too_large = "more than its disk of 100 MiB";
    lab.assert_refused(
        &format!("server import {path}/large.tar.zst --as large --disk 100M --isolated"),
        2,
        too_large,
    );
    let output = lab.run(&format!(
        "server import {path}/first.tgz --as moved --memory 64M --disk 100M --isolated"
    ));
    assert!(
        output.contains("keeps its name ens18") && output.contains("/gone: its owner 70000:"),
        "{output}"
    );
    lab.assert_refused(
        &format!("server import {path}/large.tar.zst --as moved --update"),
        2,
        too_large,
    );
    assert!(
        output.contains("set aside the mount of /boot/efi") && output.contains("stays stopped"),
        "{output}"
    );
    lab.assert_refused(
        &format!("server import {path}/cut.tar --as moved --update"),
        2,
        "cut short",
    );
    assert!(lab.file("moved", "gone").exists() && !lab.file("moved", "new").exists());
    lab.run(&format!(
        "server import {path}/last.tar --as moved --update --no-start"
    ));
    assert!(!lab.file("moved", "gone").exists() && lab.file("moved", "new").exists());

    lab.run("image add gold --from-server moved");
    lab.run(&format!("image add exported {path}/old.tar.zst"));
    for (customer, image) in [("bank", "gold"), ("shop", "exported")] {
        lab.run(&format!(
            "customer add {customer} --image {image} --server-memory 64M --server-cpus 0.5 --no-jobs"
        ));
        let server = lab.server(&format!("{customer}-pbx"));
        assert_eq!(
            (server["trunks"].as_str(), server["cpus"].as_f64()),
            (Some("off"), Some(0.5))
        );
    }
    let twin =
        format!("server add twin --image {path}/old.tar.zst --memory 64M --root-password-stdin");
    let (code, output) = lab.attempt_with(Host1, &twin, "a long password of root\n");
    assert!(
        code == 0 && output.contains("set twin --trunks on"),
        "{output}"
    );
    wait_until("the first-boot script has run", || {
        lab.file("bank-pbx", "ran").exists()
    });
}

#[test]
fn a_virtual_machine_is_exported_and_imported_with_its_disk() {
    let Some(mut lab) = Lab::bare("a_virtual_machine_is_exported_and_imported_with_its_disk")
    else {
        return;
    };
    lab.start_engine_service(Host1, false);
    lab.run("storage init --kind qcow2");
    let folder = Scratch::new("machine");
    let shell = |line: &str| {
        output_of(
            Command::new("sh")
                .args(["-ec", line])
                .current_dir(folder.path()),
        )
    };
    shell(
        "head -c 3M /dev/urandom > old.raw; truncate -s 64M old.raw; qemu-img convert -O qcow2 old.raw old.qcow2",
    );
    let path = folder.path().display();
    shell(
        r"printf '\357\273\277#cloud-config\r\nlocale: C\r\n' >user-data; echo 'locale: C' >bare",
    );
    let create =
        format!("server add vm --engine qemu --allow-emulation --grace 0 --image {path}/old.qcow2");
    lab.assert_refused(
        &format!("{create} --user-data {path}/bare"),
        2,
        "#cloud-config",
    );
    lab.run(&format!(
        "{create} --firmware uefi --disk 64M --user-data {path}/user-data"
    ));
    assert!(
        lab.run("server console vm")
            .contains("This is the serial console")
    );
    assert!(lab.run("server logs vm").contains("the server starts at"));
    assert!(lab.run("log dump").contains("access=console"));
    lab.assert_refused("server set vm --disk 32M", 2, "would shrink the disk");
    lab.run(&format!("server export vm --out {path}/vm.tar.zst"));
    shell(r"tar -xf vm.tar.zst; cmp old.raw disk.raw; test -s uefi-variables");
    shell(r##"grep -F '"#cloud-config\nlocale: C\n"' cloud-init.json"##);
    lab.run(&format!("server import {path}/vm.tar.zst --as twin"));
    assert_eq!(lab.server("twin")["firmware"], "uefi");
    let id = lab.server("twin")["id"].as_str().unwrap().to_owned();
    let disk = lab
        .engine_directory(Host1)
        .join(format!("pools/qcow2/palisade/volumes/{id}/disk.qcow2"));
    shell(&format!("qemu-img compare -U old.raw {}", disk.display()));
    for name in ["vm", "twin"] {
        lab.run(&format!("server stop {name}"));
    }
}

fn check_with_tar(archive: &Path) {
    let folder = archive.parent().unwrap();
    output_of(
        Command::new("tar")
            .args(["--numeric-owner", "--xattrs", "-xpf"])
            .arg(archive)
            .current_dir(folder),
    );
    let manifest: Value =
        serde_json::from_slice(&fs::read(folder.join("manifest.json")).unwrap()).unwrap();
    assert_eq!(
        manifest["cards"][0]["addresses"][0]["address"],
        format!("{ADDRESS}/24")
    );
    let [plain, holes] =
        ["plain", "holes"].map(|name| fs::metadata(folder.join("rootfs/data").join(name)).unwrap());
    assert_eq!(
        (
            plain.uid(),
            plain.gid(),
            plain.mode() & 0o7777,
            plain.nlink()
        ),
        (1_234, 56, 0o4750, 2)
    );
    assert!(holes.len() == (100 << 20) + 1 && holes.blocks() < 1_024);
    let mut note = [0; 4];
    rustix::fs::getxattr(folder.join("rootfs/data/plain"), "user.note", &mut note).unwrap();
    assert_eq!(&note, b"mine");
}

fn a_damaged_archive_makes_no_server(lab: &Lab, archive: &Path) {
    let intact = fs::read(archive).unwrap();
    let bad = archive.with_file_name("bad.tar.zst");
    let changed_at = |offset: usize| {
        let mut bytes = intact.clone();
        bytes[offset] ^= 0x10;
        bytes
    };
    let half = intact.len() / 2;
    let last = intact.len() - 1;
    for bytes in [
        intact[..half].to_vec(),
        intact[..last].to_vec(),
        changed_at(half),
        changed_at(last),
        b"text".to_vec(),
    ] {
        fs::write(&bad, bytes).unwrap();
        let (code, output) = lab.attempt(
            Host1,
            &format!("server import {} --as bad --isolated", bad.display()),
        );
        println!("{output}");
        assert!(
            code != 0
                && ["damaged", "cut", "export"]
                    .iter()
                    .any(|word| output.contains(word)),
            "{output}"
        );
        wait_until("no server is left of it", || {
            lab.names_at(Host1) == ["pbx1"]
        });
    }
}

#[test]
fn a_new_cluster_adopts_pools_with_and_without_manifests() {
    let Some(mut lab) = Lab::start("a_new_cluster_adopts_pools_with_and_without_manifests") else {
        return;
    };
    lab.without_default_copies(
        "Each server must be in only one of the two pools that are adopted.",
    );
    lab.run(&format!(
        "server add pbx1 --host host1 --template registrar --grace 1 --memory 96M --address {ADDRESS}"
    ));
    lab.run("server add old --host host2 --grace 1");
    lab.run("backup dataset add vault --host host1");
    lab.run("backup job add nightly --dataset vault --servers pbx1");
    lab.run("backup job pause nightly");
    for (name, text, line) in [
        ("pbx1", "snapshot", "server snapshot pbx1 before"),
        ("pbx1", "backup", "backup job run nightly"),
        ("old", "snapshot", "server snapshot old before"),
    ] {
        lab.shell_at(Host1, name, &format!("echo {text} > /mark"));
        lab.run(line);
        lab.shell_at(Host1, name, "echo newest > /mark; sync");
    }
    let manifests = |place| lab.pool(place).join("palisade/manifests");
    let count = || {
        output_of(
            Command::new("find")
                .arg(manifests(Host1))
                .args(["-name", "*.json"]),
        )
        .lines()
        .count()
    };
    wait_until("each copy has its manifest", || {
        count() == lab.subvolumes(Host1).len()
    });
    // Without the manifests, the pool looks like one that an earlier version has left.
    let of_earlier_version = manifests(Host2);
    lab.cluster.kill(Host2);
    fs::remove_dir_all(of_earlier_version).unwrap();
    lab.lose_hosts();
    let [described, bare] =
        [Host1, Host2].map(|place| lab.rescue_pool(place, "btrfs").display().to_string());
    lab.lose_disks(&DemoNamespace::HOSTS);

    lab.add_other_cluster(false);
    let (code, output) = lab.attempt(ELSEWHERE, "storage adopt --path /var/empty/none");
    assert!(code != 0 && output.contains("holds no pool"), "{output}");
    for _ in 0..2 {
        println!(
            "{}",
            lab.run_at(ELSEWHERE, &format!("storage adopt --path {described}"))
        );
    }
    lab.run_at(ELSEWHERE, "server start pbx1");
    lab.register_at(ADDRESS);
    assert_eq!(
        lab.rows_at(ELSEWHERE, "server list")[0]["memory_bytes"],
        96 << 20
    );
    assert_eq!(lab.shell_at(ELSEWHERE, "pbx1", "cat /mark"), "newest\n");
    let backup = lab.rows_at(ELSEWHERE, "backup list").remove(0);
    lab.run_at(
        ELSEWHERE,
        &format!(
            "backup restore {} --as restored --isolated",
            backup["id"].as_str().unwrap()
        ),
    );
    assert_eq!(lab.shell_at(ELSEWHERE, "restored", "cat /mark"), "backup\n");
    lab.run_at(ELSEWHERE, "server rollback pbx1 before");
    assert_eq!(lab.shell_at(ELSEWHERE, "pbx1", "cat /mark"), "snapshot\n");

    println!(
        "{}",
        lab.run_at(
            ELSEWHERE,
            &format!("storage adopt --path {bare} --memory 64M --isolated")
        )
    );
    lab.run_at(ELSEWHERE, "server start old");
    assert_eq!(lab.shell_at(ELSEWHERE, "old", "cat /mark"), "newest\n");
    assert!(
        lab.rows_at(ELSEWHERE, "backup list")
            .iter()
            .any(|backup| backup["vps"]["name"] == "old")
    );
}
