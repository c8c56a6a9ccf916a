//! The reference guest beside a hostile customer. With `PALISADE_NEIGHBOUR=machine` that customer
//! has a virtual machine. With `PALISADE_VLAN=20` both are in that VLAN.

use std::env;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::thread;

use traffic::namespaces::DemoNamespace::{self, Host1, Office};

use super::customer::CustomerWorkload;
use super::{Lab, PBX, Store, TOOLS, bare_lab, create, timeout_factor, wait};
use crate::support::{Scratch, output_of};

const SCRIPT: &str = include_str!("../../../guest/neighbour.sh");
const PBX_IPV6: &str = "fd77::20";
const NEIGHBOUR: &str = "10.77.0.21";
/// How long the neighbour spins and floods.
const LOAD_SECONDS: u32 = 4;
const WHAT_THE_GUEST_SAW: &str = "df -h /; journalctl --lines 30 --unit mariadb; true";
/// Boots as the reference machine does, and then serves a shell instead of mounting a disk.
const PACK_MACHINE: &str = r#"set -e; umask 022; mkdir -p root/bin root/proc root/sys root/dev; cp /bin/busybox root/bin
    cp "$0/vmlinuz" .; cp -r "$0/modules" root; qemu-img create -q -f qcow2 disk.qcow2 64M
    { sed '/^mount -t ext4/,$d' "$1"; echo 'exec nc -ll -p 23 -e sh'; } >root/init; chmod +x root/init
    (cd root; find . | cpio --quiet -o -H newc) >initrd; chmod a+r vmlinuz"#;

#[test]
fn a_call_and_its_database_lose_nothing_beside_the_worst_neighbour() {
    let test = "a_call_and_its_database_lose_nothing_beside_the_worst_neighbour";
    let Some(mut lab) = bare_lab(test, "") else {
        return;
    };
    let store = Store::chosen();
    let is_machine =
        store.is_machine || env::var("PALISADE_NEIGHBOUR").is_ok_and(|kind| kind == "machine");
    lab.start_engine_service(Host1, store.needs_zfs_fuse);
    lab.run(&format!(
        "storage init {}",
        store.pool.replace("3G", "1500M")
    ));
    let vlan = env::var("PALISADE_VLAN")
        .map(|number| carry_vlan(&lab, &number))
        .unwrap_or_default();
    lab.run(&format!("network add LAN 10.77.0.0/24 --bridge br0{vlan}"));
    lab.run(&format!("network add LAN6 fd77::/64 --bridge br0{vlan}"));
    create(&lab, &store);
    lab.run(&format!("server address add pbx --address {PBX_IPV6}"));
    let scratch = Scratch::new("neighbour");
    create_neighbour(&lab, is_machine.then(|| (scratch.path(), &store)));

    let office = lab.cluster.network.handle(Office).unwrap();
    let output = thread::scope(|scope| {
        let work = scope.spawn(|| {
            office.enter().unwrap();
            let mut output = String::new();
            CustomerWorkload::start()
                .assert_nothing_lost_during(|| output = run_hostile_script(&lab, is_machine));
            output
        });
        work.join().unwrap_or_else(|_| {
            panic!(
                "in the guest:\n{}",
                lab.shell_output("pbx", WHAT_THE_GUEST_SAW)
            )
        })
    });
    assert!(output.contains("the disk is full"), "{output}");
    // A VM's processes belong to its own kernel, and under emulation they end as fast as they
    // start.
    assert!(
        is_machine || output.contains("no further process starts"),
        "{output}"
    );
    let claims = [
        PBX.to_string(),
        PBX_IPV6.to_owned(),
        lab.server("pbx")["mac"].as_str().unwrap().to_owned(),
    ];
    wait("the neighbour's claims are shown", || {
        let shown = lab.run("server show neighbour");
        claims
            .iter()
            .all(|claim| shown.contains(&format!("server set neighbour --allow-address {claim}")))
    });
    for place in DemoNamespace::HOSTS {
        assert!(lab.rows_at(place, "blocks").is_empty());
    }
}

/// Puts the first host's bridge and uplink into a VLAN, and returns the option for a network there.
/// A port outside that VLAN reaches nothing.
fn carry_vlan(lab: &Lab, number: &str) -> String {
    let script = format!(
        "bridge vlan add dev eth0 vid {number} pvid untagged
        bridge vlan add dev br0 vid {number} pvid untagged self
        bridge vlan del dev eth0 vid 1
        bridge vlan del dev br0 vid 1 self
        ip link set br0 type bridge vlan_filtering 1"
    );
    output_of(
        lab.cluster
            .network
            .command_in(Host1, "sh")
            .args(["-ec", &script]),
    );
    format!(" --vlan {number}")
}

/// Creates the neighbour in a customer of its own: a container, or a machine packed in a folder.
fn create_neighbour(lab: &Lab, machine: Option<(&Path, &Store)>) {
    lab.run("customer add other");
    let line = format!("server add neighbour --customer other --address {NEIGHBOUR} --grace 0");
    let Some((folder, store)) = machine else {
        return drop(lab.run(&format!("{line} --memory 1G")));
    };
    if !store.is_machine {
        lab.run("storage init --kind qcow2");
    }
    let kernel = Path::new(TOOLS).join("guest-kernel");
    let init = Path::new(TOOLS).join("../../tests/guest/initrd.sh");
    output_of(
        Command::new("sh")
            .args(["-c", PACK_MACHINE])
            .args([kernel, init])
            .current_dir(folder),
    );
    lab.run(&format!(
        "{line} --memory 160M --engine qemu --allow-emulation --image {}",
        folder.display()
    ));
}

/// Runs the neighbour's script, and returns what it has printed.
fn run_hostile_script(lab: &Lab, is_machine: bool) -> String {
    let sink = TcpListener::bind((Office.ipv4().unwrap(), 0)).unwrap();
    let address = sink.local_addr().unwrap();
    let mac = lab.server("pbx")["mac"].clone();
    let flood = thread::spawn(move || io::copy(&mut sink.accept()?.0, &mut io::sink()));
    let script = format!(
        "LASTS={} FILE={} SINK={} PORT={} IPV4={PBX} IPV6={PBX_IPV6} MAC={mac}\n{SCRIPT}",
        LOAD_SECONDS * timeout_factor(),
        if is_machine { "/dev/vda" } else { "/root/full" },
        address.ip(),
        address.port(),
    );
    let output = match is_machine {
        true => run_in_machine(&script),
        false => lab.shell_output("neighbour", &script),
    };
    assert!(
        flood.is_finished(),
        "the neighbour has not flooded: {output}"
    );
    output
}

fn run_in_machine(script: &str) -> String {
    let mut shell = None;
    wait("the machine serves a shell", || {
        shell = TcpStream::connect((NEIGHBOUR, 23)).ok();
        shell.is_some()
    });
    let mut shell = shell.unwrap();
    // The braces make the shell read the whole script before it runs the part that cuts its
    // connection.
    shell
        .write_all(format!("{{\n{script}}} </dev/null\n").as_bytes())
        .unwrap();
    let lines = BufReader::new(shell).lines().map(Result::unwrap);
    Vec::from_iter(lines.take_while(|line| line != "done")).join("\n")
}
