//! Working inside a server, through a host that does not run it: commands, files, images,
//! snapshots.

use std::fs;
use std::io::{Read, Write};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use traffic::namespaces::DemoNamespace::{Host1, Host2, Host3};

use super::Lab;
use crate::support::{Scratch, output_of, wait_until};

/// A public key whose private one was never kept.
const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcH ada";

impl Lab {
    pub(super) fn shell_line(&self, name: &str, line: &str) -> Command {
        let mut command = self.command(Host3, &format!("server exec {name} --env WORD=given"));
        command.args(["--", "sh", "-c", line]);
        command
    }

    /// What a line of shell prints in a server.
    pub(super) fn shell_output(&self, name: &str, line: &str) -> String {
        output_of(&mut self.shell_line(name, line))
            .trim_end()
            .to_owned()
    }
}

/// Runs a command with this input.
fn with_input(mut command: Command, input: &[u8]) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input).unwrap());
        child.wait_with_output().unwrap()
    })
}

/// Packs a root file system whose first process prints a variable, and returns the archive.
fn pack_image(folder: &Path) -> String {
    let script = r#"mkdir -p root/bin root/sbin root/etc root/tmp && cp "$(command -v busybox)" root/bin
        for tool in $(busybox --list); do [ -e "root/bin/$tool" ] || ln -s busybox "root/bin/$tool"; done
        echo root:x:0:0::/root:/bin/sh >root/etc/passwd
        printf '#!/bin/sh\ntrap exit TERM PWR\necho "up with $GREETING"\nsleep 999 & wait\n' >root/sbin/init
        chmod 755 root/sbin/init && tar -C root -czf root.tar.gz . && head -c 100000 root.tar.gz >cut.tar.gz"#;
    output_of(Command::new("sh").args(["-ec", script]).current_dir(folder));
    folder.join("root.tar.gz").display().to_string()
}

#[test]
fn a_server_from_an_image_is_entered_copied_from_and_rolled_back_through_any_host() {
    let test = "a_server_from_an_image_is_entered_copied_from_and_rolled_back_through_any_host";
    let Some(lab) = Lab::start(test) else { return };
    let scratch = Scratch::new("inside");
    let archive = pack_image(scratch.path());
    let folder = scratch.path().display().to_string();
    lab.assert_refused(
        &format!("image add pbx {folder}/cut.tar.gz"),
        2,
        "cut short",
    );
    lab.run(&format!("image add pbx {archive}"));
    lab.assert_refused("server add pbx1 --image pbx", 2, "--ssh-key");
    fs::write(scratch.path().join("key"), format!("\u{feff}{KEY}\r\n")).unwrap();
    lab.run(&format!(
        "server add pbx1 --image pbx --on host2 --ssh-key {folder}/key --env GREETING=hello --grace 2"
    ));
    assert_eq!(
        lab.rows("image list")[0]["places"]
            .as_array()
            .unwrap()
            .len(),
        2,
        "the second host has fetched it"
    );
    lab.run("image remove pbx");
    assert_eq!(
        lab.shell_output("pbx1", "cat /root/.ssh/authorized_keys"),
        KEY
    );

    a_command_passes_its_input_its_output_and_its_exit_code(&lab);
    a_new_password_reaches_root_and_no_record(&lab);
    folders_travel_in_both_directions_and_links_stay_in_the_guest(&lab, scratch.path());
    a_snapshot_and_a_backup_bring_a_file_and_the_whole_server_back(&lab);
    assert_eq!(
        lab.run_at(Host3, "server logs pbx1")
            .matches("up with hello")
            .count(),
        4
    );
    assert!(lab.run("audit list").contains("vps.enter"));

    assert!(
        lab.run("server clone pbx1 copy --no-start")
            .contains("stopped")
    );
    assert!(lab.attempt(Host2, "server shell copy").1.contains("run"));
    assert!(lab.run("server restart copy").contains("copy runs on"));
    for line in [
        "server remove copy --purge",
        "server remove pbx1 --purge",
        "backup job remove nightly",
        "backup dataset remove vault --with-backups",
    ] {
        lab.run(line);
    }
    wait_until("both pools are empty", || {
        lab.subvolumes(Host1).is_empty() && lab.subvolumes(Host2).is_empty()
    });
}

fn a_command_passes_its_input_its_output_and_its_exit_code(lab: &Lab) {
    let input: Vec<u8> = (0..=u8::MAX).cycle().take(3 << 20).collect();
    let output = with_input(
        lab.shell_line("pbx1", "cat; echo $WORD >&2; exit 7"),
        &input,
    );
    assert!(output.stdout == input);
    assert_eq!(
        (output.status.code(), output.stderr.as_slice()),
        (Some(7), &b"given\n"[..])
    );
    assert_eq!(
        with_input(lab.command(Host2, "server shell pbx1"), b"hostname").stdout,
        b"pbx1\n"
    );

    let mut cut = lab
        .shell_line("pbx1", "echo; exec sleep 777")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    cut.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
    cut.kill().unwrap();
    cut.wait().unwrap();
    wait_until("the command ends with its session", || {
        lab.shell_output("pbx1", "pgrep -f 'sleep 7[7]7' || true")
            .is_empty()
    });
}

fn a_new_password_reaches_root_and_no_record(lab: &Lab) {
    let output = with_input(
        lab.command(Host3, "server password pbx1"),
        b"Vb7-kq2-Lm9x\r\n",
    );
    assert!(output.status.success(), "{output:?}");
    let hash = lab.shell_output("pbx1", "grep ^root: /etc/shadow | cut -d: -f2");
    let salt = hash.split('$').nth(2).unwrap();
    assert_eq!(
        lab.shell_output(
            "pbx1",
            &format!("mkpasswd -m sha512 -S '{salt}' Vb7-kq2-Lm9x")
        ),
        hash
    );
    let audit = lab.run("audit list");
    assert!(
        audit.contains("access: password") && !audit.contains("Vb7"),
        "{audit}"
    );
}

fn folders_travel_in_both_directions_and_links_stay_in_the_guest(lab: &Lab, folder: &Path) {
    fs::create_dir_all(folder.join("conf/deep")).unwrap();
    fs::write(folder.join("conf/deep/ä b"), "text").unwrap();
    let conf = folder.join("conf");
    let back = folder.join("back");
    lab.run_at(Host3, &format!("server cp {} pbx1:/tmp", conf.display()));
    lab.run_at(
        Host3,
        &format!("server cp pbx1:/tmp/conf {}", back.display()),
    );
    assert_eq!(fs::read_to_string(back.join("deep/ä b")).unwrap(), "text");
    lab.run(&format!("server cp {}/. pbx1:/tmp", conf.display()));
    lab.run(&format!("server cp pbx1:/tmp/deep/. {}", back.display()));
    assert_eq!(
        fs::read_to_string(back.join("ä b")).unwrap(),
        "text",
        "`/.` means what the folder holds"
    );

    lab.shell_output(
        "pbx1",
        &format!(
            "ln -s /etc/passwd /tmp/own; ln -s {} /tmp/hosts",
            folder.join("key").display()
        ),
    );
    assert_eq!(
        lab.run("server cp pbx1:/tmp/own -"),
        "root:x:0:0::/root:/bin/sh\n"
    );
    let before = fs::read_dir(folder).unwrap().count();
    lab.assert_refused(
        &format!("server cp pbx1:/tmp/hosts {}/got", folder.display()),
        3,
        "/tmp/hosts",
    );
    assert_eq!(fs::read_dir(folder).unwrap().count(), before);
}

fn a_snapshot_and_a_backup_bring_a_file_and_the_whole_server_back(lab: &Lab) {
    lab.run("backup dataset add vault --on host1");
    lab.run("backup job add nightly --dataset vault");
    lab.run("backup job pause nightly");
    for text in ["first", "second", "third"] {
        lab.shell_output("pbx1", &format!("echo {text} >/mark"));
        lab.run("backup job run nightly");
    }
    let before = lab.server("pbx1");
    lab.run("server snapshot pbx1 monday");
    lab.shell_output("pbx1", "echo broken >/mark");
    assert_eq!(lab.run("server cp pbx1:/mark - --from monday"), "third\n");
    assert!(
        lab.run("server rollback pbx1 monday --yes")
            .contains("before-rollback-1")
    );
    assert_eq!(lab.shell_output("pbx1", "cat /mark"), "third");
    assert_eq!(
        lab.run("server cp pbx1:/mark - --from before-rollback-1"),
        "broken\n"
    );

    // The server's own pool has dropped the oldest backup, which was the base of the second.
    let oldest = lab.rows("backup list")[2]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    assert_eq!(
        lab.run_at(Host3, &format!("server cp pbx1:/mark - --from {oldest}")),
        "first\n"
    );
    lab.run(&format!("backup restore {oldest} --replace"));
    assert_eq!(
        lab.shell_output("pbx1", "cat /mark; echo fourth >/mark"),
        "first"
    );
    let after = lab.server("pbx1");
    assert!(
        ["id", "address", "mac", "backup_jobs"]
            .iter()
            .all(|member| after[member] == before[member])
    );
    lab.run("backup job run nightly");
    let newest = lab.rows("backup list")[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    lab.run("server restart pbx1");
    assert_eq!(
        lab.run(&format!("server cp pbx1:/mark - --from {newest}")),
        "fourth\n"
    );
}
