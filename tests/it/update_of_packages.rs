//! The command of `server update --packages`, with the real apt and dpkg on a root file system in a
//! folder.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use api::packages::{UNCHANGED_EXIT_CODE, command};
use rustix::fs::{FlockOperation, fcntl_lock};

use crate::support::{Scratch, output_of};

/// Installs version 1 of a package, and edits its settings. `offer N` puts a version on the mirror.
const SETUP_SCRIPT: &str = r#"
offer() {
    mkdir -p package/DEBIAN package/etc; echo "setting = $1" >package/etc/pbx.conf; echo /etc/pbx.conf >package/DEBIAN/conffiles
    printf 'Package: trial-pbx\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: a trial\n' $1 >package/DEBIAN/control
    dpkg-deb -Znone --root-owner-group --build package mirror/$1.deb >/dev/null
    printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %s\n' $1 $(stat -c %s mirror/$1.deb) $(sha256sum <mirror/$1.deb | cut -c-64) |
        cat package/DEBIAN/control - >mirror/Packages
}
if [ ! -e root ]; then
    mkdir -p mirror root/etc/apt/apt.conf.d root/etc/apt/preferences.d root/var/log/apt root/var/lib/dpkg/updates \
        root/var/lib/apt/lists/partial root/var/cache/apt/archives/partial
    options="--root=$PWD/root --log=$PWD/root/log --force-not-root --force-unsafe-io"
    echo "Dir \"$PWD/root\"; APT::Sandbox::User \"$(id -un)\"; Acquire::Retries 0;" >apt.conf
    printf 'DPkg::Options:: "%s";\n' $options >>apt.conf
    : >root/var/lib/dpkg/status; offer 1; dpkg $options -i mirror/1.deb >/dev/null; echo 'own = yes' >>root/etc/pbx.conf
fi
"#;

struct System(Scratch);

impl System {
    fn shell(&self, line: &str) -> String {
        let script = format!("umask 022; PATH=$PATH:/usr/sbin:/sbin{SETUP_SCRIPT}{line}");
        output_of(
            Command::new("sh")
                .args(["-ec", &script])
                .current_dir(self.0.path()),
        )
    }

    fn upgrade(&self, timeout_seconds: u32) -> Command {
        let arguments = command(timeout_seconds);
        let mut upgrade = Command::new(&arguments[0]);
        upgrade
            .args(&arguments[1..])
            .env("APT_CONFIG", self.0.path().join("apt.conf"))
            .stdin(Stdio::null());
        upgrade
    }

    #[track_caller]
    fn assert_fails(&self, timeout_seconds: u32, code: u8, phrase: &str) {
        let output = self.upgrade(timeout_seconds).output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(code.into()) && errors.contains(phrase),
            "{output:?}"
        );
    }

    fn lock(&self, path: &str) -> File {
        let file = File::create(self.0.path().join("root/var/lib").join(path)).unwrap();
        fcntl_lock(&file, FlockOperation::LockExclusive).unwrap();
        file
    }
}

#[test]
fn apt_keeps_edited_settings_waits_for_its_locks_and_says_whether_a_failure_has_changed_anything() {
    let system = System(Scratch::new("apt"));
    system.shell(
        "offer 2; echo \"deb [trusted=yes] copy:$PWD/absent ./\" >root/etc/apt/sources.list",
    );
    system.assert_fails(
        600,
        UNCHANGED_EXIT_CODE,
        "The lists of packages were not renewed",
    );
    system.shell("sed -i s/absent/mirror/ root/etc/apt/sources.list; mv mirror/2.deb away");
    system.assert_fails(600, UNCHANGED_EXIT_CODE, "The packages were not downloaded");
    system.shell("mv away mirror/2.deb");

    let lock = system.lock("dpkg/lock-frontend");
    system.assert_fails(3, UNCHANGED_EXIT_CODE, "were not");
    let mut waiting = system.upgrade(600).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(waiting.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("Waiting for another program")));
    drop(lock);
    assert!(lines.any(|line| line.starts_with("Setting up trial-pbx (2)")));
    lines.for_each(drop);
    assert!(waiting.wait().unwrap().success());
    let settings = fs::read_to_string(system.0.path().join("root/etc/pbx.conf")).unwrap();
    assert_eq!(settings, "setting = 1\nown = yes\n");

    system.shell(
        "printf '#!/bin/sh\nexit 1\n' >package/DEBIAN/postinst; chmod 755 package/DEBIAN/postinst; offer 30",
    );
    system.assert_fails(600, 100, "The packages were not all installed");
}
