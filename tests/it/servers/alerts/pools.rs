//! Pools that fill up, turn read-only or disappear, and the servers in them.

use std::fs;
use std::process::Command;

use traffic::namespaces::DemoNamespace::Host1;

use super::AlertFixture;
use crate::support::output_of;

fn run_in_mounts_of(process: u32, script: &str) -> String {
    output_of(Command::new("nsenter").args([
        "--target",
        &process.to_string(),
        "--mount",
        "sh",
        "-ec",
        script,
    ]))
}

#[test]
fn a_pool_that_fills_turns_read_only_or_goes_is_told_of() {
    let Some(site) = AlertFixture::with_pools("a_pool_that_fills_turns_read_only_or_goes", "512M")
    else {
        return;
    };
    site.lab
        .without_default_copies("A copy at work would keep the pool from being mounted read-only.");
    site.run("server add pbx1 --grace 1");
    let (service, mount) = site.lab.mount(Host1);
    let in_service = |script: &str| run_in_mounts_of(service, script);

    let full = [("pool-nearly-full", "")];
    site.fill_pool(Host1);
    assert!(
        site.wait_for_alerts(&full)["text"]
            .as_str()
            .unwrap()
            .contains("pbx1")
    );
    site.empty_pool(Host1);
    site.wait_for_alerts_to_end(&full);

    site.run("server stop pbx1");
    in_service(&format!("mount -o remount,ro {mount}"));
    site.wait_for_alerts(&[("pool-read-only", "")]);
    in_service(&format!("mount -o remount,rw {mount}"));
    site.wait_for_alerts_to_end(&[("pool-read-only", "")]);

    in_service(&format!("mount -t tmpfs none {mount}"));
    site.wait_for_alerts(&[("pool-gone", "")]);
    in_service(&format!("umount {mount}"));
    site.wait_for_alerts_to_end(&[("pool-gone", "")]);
}

#[test]
fn a_failed_disk_of_a_mirror_is_told_of_until_it_is_replaced() {
    let Some(site) = AlertFixture::with_pools("a_failed_disk_of_a_mirror", "512M") else {
        return;
    };
    let (service, _) = site.lab.mount(Host1);
    let in_service = |script: &str| run_in_mounts_of(service, script);
    // A loop device that is detached while in use disappears when its last user closes it.
    let second = in_service(
        "mount -t tmpfs -o mode=755 disks /mnt; cd /mnt; truncate -s 300M a b c; mkdir mirror
         a=$(losetup -f --show a); b=$(losetup -f --show b); mkfs.btrfs -d raid1 -m raid1 $a $b >/dev/null
         mount -o device=$b $a mirror; losetup -d $a $b; mkdir mirror/pool; echo $b",
    );
    site.run("storage init --name mirror --path /mnt/mirror/pool");

    let failing = [("pool-disk-failing", "")];
    in_service(&format!(
        "cd /mnt; truncate -s 1M b; losetup -c {}; date >mirror/x; sync -f mirror",
        second.trim()
    ));
    assert!(
        site.wait_for_alerts(&failing)["text"]
            .as_str()
            .unwrap()
            .contains("a disk of the pool mirror")
    );
    let third = in_service("losetup -f --show /mnt/c");
    site.run(&format!(
        "storage replace mirror {} {}",
        second.trim(),
        third.trim()
    ));
    in_service(&format!("losetup -d {third}"));
    site.run("storage scrub mirror");
    site.wait_for_alerts_to_end(&failing);
    // The kernel remembers the devices of a mirror, and could mistake another test's disk for one
    // of them.
    in_service(
        "btrfs balance start -f -dconvert=single -mconvert=single /mnt/mirror; btrfs device remove 2 /mnt/mirror",
    );
}

/// Boot code that makes the BIOS write one sector to cylinder 30, and then halts.
const WRITER: &[u8] = &[
    0x31, 0xc0, 0x8e, 0xc0, 0xbb, 0x00, 0x7c, // es:bx = this sector
    0xb8, 0x01, 0x03, 0xb9, 0x01, 30, 0xba, 0x80, 0x00, 0xcd, 0x13, // int 13h
    0xf4, 0xeb, 0xfd,
];

#[test]
fn a_machine_that_a_full_pool_has_paused_is_told_of_and_goes_on() {
    let Some(mut site) = AlertFixture::bare("a_machine_that_a_full_pool_has_paused") else {
        return;
    };
    site.lab.start_engine_service(Host1, false);
    site.run("storage init --kind qcow2 --loop 256M");
    site.run("network add LAN 10.77.0.0/24 --bridge br0");
    let disk = site.folder.path().join("disk").display().to_string();
    let mut bytes = vec![0; 16 << 20];
    bytes[..WRITER.len()].copy_from_slice(WRITER);
    bytes[510..512].copy_from_slice(b"\x55\xaa");
    fs::write(&disk, bytes).unwrap();
    site.shell(
        Host1,
        &format!("qemu-img convert -f raw -O qcow2 {disk} {disk}.qcow2"),
    );
    let options = "--engine qemu --allow-emulation --memory 64M --grace 1 --no-start";
    site.run(&format!("server add vm --image {disk}.qcow2 {options}"));
    let filler = site.lab.pool_named(Host1, "qcow2").join("others");
    site.shell(
        Host1,
        &format!(
            "! dd if=/dev/zero of={0} bs=1M && ! dd if=/dev/zero bs=1k >>{0}",
            filler.display()
        ),
    );
    site.lab.attempt(Host1, "server start vm");

    let paused = [("server-paused", "vm")];
    assert_eq!(
        site.wait_for_alerts(&paused)["text"],
        "vm is paused, since its pool qcow2 is full"
    );
    assert_eq!(site.lab.server("vm")["state"], "paused");
    fs::remove_file(filler).unwrap();
    site.wait_for_alerts_to_end(&paused);
    assert_eq!(site.kinds_about("vm"), ["server-paused"]);
}
