//! Telephone systems in virtual machines move live during a call.

use std::fs;
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Office};

use super::{
    Call, CustomerWorkload, Lab, PBX, TOOLS, run_and_check_tasks, run_copy, take_over, wait,
};
use crate::servers::lab::EMULATION_STARVES_HOSTS;
use crate::servers::small_machine::{is_running, monitor};
use crate::support::{Scratch, output_of};

/// Starts the reference guest, which the cloud disk holds, in the machine's own network.
const USER_DATA: &str = r#"#cloud-config
write_files:
  - path: /etc/systemd/nspawn/pbx.nspawn
    content: "[Exec]\nPrivateUsers=no\n[Network]\nVirtualEthernet=no\n"
runcmd:
  - systemctl enable machines.target systemd-nspawn@pbx
  - systemctl start --no-block systemd-nspawn@pbx
"#;
const BARE_PBX: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 77, 0, 21));
/// Under emulation, the gaps of either side vary by a factor of three.
const ROUNDS: usize = 21;
/// The goal for the gap of a live move, as a multiple of that of a bare migration.
const GOAL: f64 = 1.2;

fn lab_for_machines(test: &str) -> Option<Lab> {
    let mut lab = Lab::bare_with_long_lease(test, "", EMULATION_STARVES_HOSTS)?;
    lab.without_default_copies(
        "A round would replace the copy whose rows are known, or lengthen a measured gap.",
    );
    for place in DemoNamespace::HOSTS {
        lab.start_engine_service(place, false);
        lab.run_at(place, "storage init --kind qcow2");
    }
    lab.run("network add LAN 10.77.0.0/24 --bridge br0");
    Some(lab)
}

fn create_pbx_machine(lab: &Lab, image: &str, options: &str) {
    let image = Path::new(TOOLS)
        .join(image)
        .canonicalize()
        .expect("`scripts/setup.sh hosting` builds it");
    let machine = "--engine qemu --allow-emulation --grace 300 --host host1";
    lab.run(&format!(
        "server add pbx {machine} --address {PBX} --image {} {options}",
        image.display()
    ));
}

fn in_office(lab: &Lab, work: impl FnOnce() + Send) {
    let office = lab.cluster.network.handle(Office).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| {
            office.enter().unwrap();
            work();
        });
    });
}

#[test]
#[ignore = "boots Debian three times under emulation"]
fn a_cloud_image_moves_live_is_taken_over_and_restored_with_whole_data() {
    let Some(lab) =
        lab_for_machines("a_cloud_image_moves_live_is_taken_over_and_restored_with_whole_data")
    else {
        return;
    };
    let folder = Scratch::new("cloud");
    let key = folder.path().join("key");
    let user_data = folder.path().join("user-data");
    output_of(
        Command::new("ssh-keygen")
            .args(["-q", "-N", "", "-t", "ed25519", "-f"])
            .arg(&key),
    );
    fs::write(&user_data, USER_DATA).unwrap();
    let firmware = std::env::var("PALISADE_FIRMWARE").unwrap_or_else(|_| "bios".to_owned());
    let public = key.with_extension("pub");
    let user_data = user_data.display();
    let options = format!(
        "--memory 768M --disk 2G --firmware {firmware} --ssh-key {} --user-data {user_data}",
        public.display()
    );
    create_pbx_machine(&lab, "cloud-disk/disk.qcow2", &options);
    in_office(&lab, || {
        let mut customer = CustomerWorkload::start();
        let mut ssh = Command::new("ssh");
        ssh.args([
            "-F",
            "/dev/null",
            "-oBatchMode=yes",
            "-oStrictHostKeyChecking=no",
            "-oUserKnownHostsFile=/dev/null",
        ]);
        assert_eq!(
            output_of(
                ssh.arg("-i")
                    .arg(&key)
                    .arg(format!("root@{PBX}"))
                    .arg("hostname")
            ),
            "pbx\n"
        );
        println!(
            "paused for {} ms",
            run_and_check_tasks(&lab, "server move pbx --to host3 --live")[0]["pause_ms"]
        );
        customer.assert_undisturbed();

        lab.run("replication add offsite --to host2 --every 24h --servers pbx --no-measure");
        lab.run("replication pause offsite");
        lab.run("backup dataset add vault --host host3 --keep-last 1");
        lab.run("backup job add nightly --dataset vault --every 24h --servers pbx");
        lab.run("backup job pause nightly");
        assert_eq!(run_copy(&lab, "replication run offsite")["sync"], "full");
        let backup =
            customer.rows_around_copy(|| drop(run_and_check_tasks(&lab, "backup job run nightly")));
        take_over(&lab, &mut customer);
        run_and_check_tasks(&lab, "server remove pbx");
        run_and_check_tasks(&lab, "backup restore pbx");
        customer.continue_from(backup);
    });
}

/// The reference guest in a QEMU that the test has started, with QEMU's defaults.
struct BareQemu<'a> {
    lab: &'a Lab,
    qemu: Child,
    folder: Scratch,
    place: DemoNamespace,
}

impl<'a> BareQemu<'a> {
    /// Starts QEMU. With `is_target`, it waits for an incoming migration, and has an empty disk.
    fn start(lab: &'a Lab, place: DemoNamespace, is_target: bool) -> Self {
        let folder = Scratch::new(&format!("bare-{place}"));
        let guest = Path::new(TOOLS).join("reference-machine");
        let disk = if is_target {
            "qemu-img create -q -f qcow2 disk.qcow2 768M"
        } else {
            "cp $0/disk.qcow2 ."
        };
        let incoming = if is_target {
            "-incoming tcp:0.0.0.0:4444"
        } else {
            ""
        };
        // With a round size, QEMU before version 9 corrupts the memory of an emulated machine.
        let is_old =
            output_of(Command::new("qemu-system-x86_64").arg("--version")).contains("version 7.");
        let memory = if is_old { "524296k" } else { "512M" };
        let script = format!(
            "{disk}; printf '#!/bin/sh\\nip link set $1 address fe:ff:ff:00:00:21 master br0 up' >up; chmod +x up
            exec setpriv --pdeathsig KILL qemu-system-x86_64 -nodefaults -display none -machine q35 -m {memory} {incoming} \\
                -qmp unix:qmp.sock,server=on,wait=off -drive if=none,id=disk,file=disk.qcow2 -device virtio-blk-pci,drive=disk \\
                -device virtio-rng-pci -netdev tap,id=net,script=./up,downscript=no -device virtio-net-pci,netdev=net,romfile= \\
                -kernel $0/vmlinuz -initrd $0/initrd -append 'quiet net.ifnames=0 ip={BARE_PBX}::10.77.0.1:255.255.255.0:'"
        );
        let mut shell = lab.cluster.network.command_in(place, "/bin/sh");
        shell
            .args(["-s"])
            .current_dir(folder.path())
            .stdin(Stdio::piped());
        let mut qemu = shell.spawn().unwrap();
        let script = script.replace("$0", &guest.display().to_string());
        writeln!(qemu.stdin.take().unwrap(), "PATH=$PATH:/usr/sbin; {script}").unwrap();
        wait("QEMU answers", || {
            monitor(folder.path(), "info status").is_some()
        });
        Self {
            lab,
            qemu,
            folder,
            place,
        }
    }

    fn ask(&self, line: &str) -> String {
        monitor(self.folder.path(), line).unwrap()
    }

    /// Migrates with a mirror of the disk, as QEMU's manual describes, and returns the target.
    fn migrate(&self) -> Self {
        let target = Self::start(
            self.lab,
            if self.place == Host1 { Host2 } else { Host1 },
            true,
        );
        let address = target.place.ipv4().unwrap();
        assert_eq!(target.ask("nbd_server_start -a -w 0.0.0.0:4445"), "");
        assert_eq!(
            self.ask(&format!(
                "drive_mirror -n -f disk nbd://{address}:4445/disk raw"
            )),
            ""
        );
        let [mut qmp, mut target_qmp] =
            [self, &target].map(|side| Qmp::connect(side.folder.path()));
        qmp.poll_until("query-jobs", "\"ready\"");
        qmp.ask(r#""migrate-set-capabilities", "arguments": {"capabilities": [{"capability": "pause-before-switchover", "state": true}]}"#);
        qmp.ask(&format!(
            r#""migrate", "arguments": {{"uri": "tcp:{address}:4444"}}"#
        ));
        qmp.poll_until("query-migrate", "pre-switchover");
        qmp.ask(r#""block-job-cancel", "arguments": {"device": "disk"}"#);
        qmp.poll_until("query-jobs", "[]");
        target_qmp.ask("\"nbd-server-stop\"");
        drop(target_qmp);
        qmp.ask(r#""migrate-continue", "arguments": {"state": "pre-switchover"}"#);
        qmp.poll_until("query-migrate", "\"completed\"");
        wait("it runs at the target", || is_running(target.folder.path()));
        target
    }
}

impl Drop for BareQemu<'_> {
    fn drop(&mut self) {
        let _ = self.qemu.kill().and_then(|()| self.qemu.wait());
    }
}

/// A connection that stays open, so that the test adds as little to the pause as it can.
struct Qmp(std::io::BufReader<std::os::unix::net::UnixStream>);

impl Qmp {
    fn connect(folder: &Path) -> Self {
        let mut qmp = Self(std::io::BufReader::new(
            std::os::unix::net::UnixStream::connect(folder.join("qmp.sock")).unwrap(),
        ));
        qmp.ask("\"qmp_capabilities\"");
        qmp
    }

    fn ask(&mut self, command: &str) -> String {
        self.0
            .get_ref()
            .write_all(format!("{{\"execute\": {command}}}\n").as_bytes())
            .unwrap();
        let mut lines = std::io::BufRead::lines(&mut self.0).map(Result::unwrap);
        let answer = lines
            .find(|line| line.starts_with("{\"return\"") || line.starts_with("{\"error\""))
            .unwrap();
        assert!(
            answer.starts_with("{\"return\"") && !answer.contains("\"failed\""),
            "{command}: {answer}"
        );
        answer
    }

    fn poll_until(&mut self, query: &str, expected: &str) {
        let mut rounds = (0..600_000).inspect(|_| thread::park_timeout(Duration::from_millis(1)));
        assert!(
            rounds.any(|_| self.ask(&format!("\"{query}\"")).contains(expected)),
            "{query} never says {expected}"
        );
    }
}

#[test]
#[ignore = "a benchmark of 42 live moves"]
fn the_gap_in_a_call_is_measured_beside_that_of_a_bare_migration() {
    let Some(lab) =
        lab_for_machines("the_gap_in_a_call_is_measured_beside_that_of_a_bare_migration")
    else {
        return;
    };
    create_pbx_machine(&lab, "reference-machine", "--memory 512M");
    in_office(&lab, || {
        let mut bare = BareQemu::start(&lab, Host1, false);
        let [mut palisade_gaps, mut bare_gaps] = [Vec::new(), Vec::new()];
        for round in 0..ROUNDS {
            let call = Call::to_the_echo(100);
            let line = format!("server move pbx --to host{} --live", 2 - round % 2);
            palisade_gaps.push(call.longest_gap_during(|| drop(lab.run(&line))));
            call.hang_up();
            lab.wait_until_tasks_end();
            let call = Call::to_the_echo_of(BARE_PBX, 100);
            bare_gaps.push(call.longest_gap_during(|| bare = bare.migrate()));
            call.hang_up();
            let pause = &lab.rows("tasks")[0]["pause_ms"];
            println!(
                "Palisade {:?} (paused {pause} ms), bare QEMU {:?}",
                palisade_gaps[round], bare_gaps[round]
            );
        }
        let [palisade_gaps, bare_gaps] =
            [palisade_gaps, bare_gaps].map(|mut gaps| *gaps.select_nth_unstable(ROUNDS / 2).1);
        let ratio = palisade_gaps.div_duration_f64(bare_gaps);
        println!(
            "median gap: Palisade {palisade_gaps:?}, bare QEMU {bare_gaps:?}, ratio {ratio:.2}, goal {GOAL}"
        );
    });
}
