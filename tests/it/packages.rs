//! Installing the tests' packages must not start services.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::support::{Scratch, output_of};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/packages.sh");

fn write_script(path: &Path, text: &str) {
    fs::write(path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn installing_packages_starts_no_services_and_keeps_the_policy() {
    let folder = Scratch::new("packages");
    let path = |name: &str| folder.path().join(name);
    // These replace the real programs: nothing is installed, and apt-get asks the policy as
    // Debian's packages do.
    write_script(
        &path("dpkg-query"),
        &format!("rm {} && echo ok installed", path("installed").display()),
    );
    write_script(&path("sudo"), "exec \"$@\"");
    let apt = format!(
        "[ \"$1\" = install ] || exit 0\n{0}/policy example start; echo \"$? $*\" >>{0}/asked\ntouch {0}/installed",
        folder.path().display()
    );
    write_script(&path("apt-get"), &apt);
    let search_path = format!(
        "{}:{}",
        folder.path().display(),
        std::env::var("PATH").unwrap()
    );
    let install = || {
        let mut command = Command::new(SCRIPT);
        command
            .arg("example")
            .env("PATH", &search_path)
            .env("POLICY_RC_D", path("policy"));
        output_of(&mut command);
        fs::read_to_string(path("asked")).unwrap()
    };
    let calls = install();
    assert!(
        calls.starts_with("101 install ") && calls.ends_with(" example\n"),
        "{calls}"
    );
    assert!(
        !path("policy").exists(),
        "the policy is removed after the installation"
    );
    write_script(&path("policy"), "exit 104");
    let calls = install();
    assert!(calls.lines().last().unwrap().starts_with("104 "), "{calls}");
    assert!(path("policy").exists(), "an existing policy is kept");
}

#[test]
fn a_package_that_apt_removes_for_another_is_installed_again() {
    let folder = Scratch::new("packages");
    let path = |name: &str| folder.path().join(name);
    write_script(
        &path("dpkg-query"),
        "test -e \"has-$3\" && echo ok installed",
    );
    write_script(&path("sudo"), "exec \"$@\"");
    let apt = "[ \"$1\" = install ] || exit 0\nshift 4\n[ \"$*\" != emulator ] || rm has-tools\ntouch \"has-$*\"";
    write_script(&path("apt-get"), apt);
    fs::write(path("has-tools"), "").unwrap();
    let search_path = format!(
        "{}:{}",
        folder.path().display(),
        std::env::var("PATH").unwrap()
    );
    let mut command = Command::new(SCRIPT);
    command
        .args(["emulator", "tools"])
        .env("PATH", search_path)
        .env("POLICY_RC_D", path("policy"));
    let printed = output_of(command.current_dir(folder.path()));
    assert!(
        printed.contains("with apt: emulator\n") && printed.contains("with apt: tools"),
        "{printed}"
    );
    assert!(path("has-emulator").exists() && path("has-tools").exists());
}
